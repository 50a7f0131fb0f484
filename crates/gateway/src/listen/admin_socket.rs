//! The socket in the data folder, on which every caller is an administrator. Anyone who can read that folder has all messages anyway.
//! With the socket, a lost password does not mean a lost cluster.

use std::fs::{self, File, Permissions};
use std::io;
use std::os::fd::AsRawFd;
use std::os::unix::fs::{FileTypeExt, MetadataExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use futures::StreamExt;
use ticketrail_broker::Source;
use tokio::net::{UnixListener, UnixStream};
use tokio::sync::Semaphore;

use super::{Accepted, Acceptor, Connection, Incoming};
use crate::access::Login;
use crate::limits;
use crate::runtime::Cancellable;
use crate::tls::Protection;

const FILE: &str = "admin.sock";
const ROOT: u32 = 0;

/// The admin socket of a running node. Dropping it removes its file.
pub struct AdminSocket {
    listener: UnixListener,
    path: PathBuf,
    /// The user of this process.
    owner: u32,
}

impl AdminSocket {
    /// Removes the socket that a killed process or a copy of the folder has left. The caller holds the folder's lock.
    pub fn remove_stale(folder: &Path) {
        let path = folder.join(FILE);
        // Some tools copy a socket as an empty file.
        let is_left = |found: fs::Metadata| found.file_type().is_socket() || found.len() == 0;
        if fs::symlink_metadata(&path).is_ok_and(is_left) {
            // If the file stays, creating the new socket fails, and that is reported.
            let _ = fs::remove_file(path);
        }
    }

    /// Creates the socket in the data folder.
    pub fn bind(folder: &Path) -> io::Result<Self> {
        let path = folder.join(FILE);
        let listener = match UnixListener::bind(&path) {
            // A socket's path is limited to 107 bytes. On Linux, reach the folder through its short `/proc/self/fd` path instead.
            Err(error) if error.kind() == io::ErrorKind::InvalidInput => {
                let open = File::open(folder)?;
                UnixListener::bind(format!("/proc/self/fd/{}/{FILE}", open.as_raw_fd()))?
            }
            bound => bound?,
        };
        let socket = Self {
            listener,
            owner: fs::symlink_metadata(&path)?.uid(),
            path,
        };
        fs::set_permissions(&socket.path, Permissions::from_mode(0o600))?;
        Ok(socket)
    }

    /// Accepts connections. They have a limit of their own, so that clients cannot lock an administrator out.
    pub(crate) fn accept(self, acceptor: &Arc<Acceptor>) -> Incoming {
        let slots = Arc::new(Semaphore::new(limits::ADMIN_CONNECTIONS_MAX));
        let port = (self, slots, Arc::clone(acceptor));
        let connections = futures::stream::unfold(port, |port| async move {
            let (socket, slots, acceptor) = &port;
            let slot = Arc::clone(slots).acquire_owned().await.ok()?;
            let (stream, kill) = (socket.next_of_owner().await, acceptor.kill.child_token());
            let stream = Cancellable::new(stream, Some(kill), "this node is stopping");
            let connection = Connection {
                from: None,
                to: None,
                publish: acceptor.config.publish_budget(),
                client: None,
                protection: Protection::Exempt,
                login: Login::new(Source::admin_socket(), false),
                relaying: Default::default(),
            };
            Some((Accepted::local(stream, connection, slot), port))
        });
        connections.boxed()
    }

    /// Accepts the next connection of the owner or root. The file's mode is not enough, since it is set only after the socket is bound.
    async fn next_of_owner(&self) -> UnixStream {
        loop {
            match self.listener.accept().await {
                Ok((stream, _)) => {
                    let user = stream.peer_cred().map(|peer| peer.uid());
                    if user.is_ok_and(|user| user == self.owner || user == ROOT) {
                        return stream;
                    }
                }
                Err(error) => {
                    tracing::warn!(%error, "a connection to the admin socket cannot be accepted");
                    tokio::time::sleep(limits::ACCEPT_PAUSE).await;
                }
            }
        }
    }
}

impl Drop for AdminSocket {
    fn drop(&mut self) {
        // A file that remains is removed at the next start.
        let _ = fs::remove_file(&self.path);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_long_path_gets_its_socket_in_place_of_a_stale_one() {
        let top = tempfile::tempdir().unwrap();
        let folder = top.path().join("long".repeat(40));
        fs::create_dir(&folder).unwrap();
        std::mem::forget(AdminSocket::bind(&folder).unwrap());
        AdminSocket::remove_stale(&folder);
        let socket = AdminSocket::bind(&folder).unwrap();
        let mode = fs::metadata(folder.join(FILE)).unwrap().mode();
        assert_eq!(mode & 0o777, 0o600);
        drop(socket);
        assert!(!folder.join(FILE).exists());
    }
}
