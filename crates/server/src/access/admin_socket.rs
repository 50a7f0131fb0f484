//! The socket in the data folder, on which every caller is an administrator. Anyone who can read that folder has all messages anyway.
//! With the socket, a lost password does not mean a lost cluster.

use std::fs::{self, File, Permissions};
use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::os::fd::AsRawFd;
use std::os::unix::fs::{FileTypeExt, MetadataExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use futures::Stream;
use ticketrail_broker::{PublishBudget, Source};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::{UnixListener, UnixStream};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio_util::sync::{CancellationToken, WaitForCancellationFutureOwned};
use tonic::transport::server::Connected;

use super::Login;
use crate::limits;
use crate::listen::Connection;
use crate::tls::Protection;
use crate::when_woken::WhenWoken;

const FILE: &str = "admin.sock";
const ROOT: u32 = 0;

/// The admin socket of a running node. Dropping it removes its file.
pub(crate) struct AdminSocket {
    listener: UnixListener,
    path: PathBuf,
    /// The user of this process.
    owner: u32,
}

/// A connection to it, which ends when `kill` is cancelled.
pub(crate) struct Local {
    stream: UnixStream,
    killed: WhenWoken<WaitForCancellationFutureOwned>,
    connection: Connection,
    _slot: OwnedSemaphorePermit,
}

impl AdminSocket {
    /// Removes the socket that a killed process or a copy of the folder has left. The caller holds the folder's lock.
    pub(crate) fn remove_stale(folder: &Path) {
        let path = folder.join(FILE);
        // Some tools copy a socket as an empty file.
        let is_left = |found: fs::Metadata| found.file_type().is_socket() || found.len() == 0;
        if fs::symlink_metadata(&path).is_ok_and(is_left) {
            // If the file stays, creating the new socket fails, and that is reported.
            let _ = fs::remove_file(path);
        }
    }

    pub(crate) fn bind(folder: &Path) -> io::Result<Self> {
        let path = folder.join(FILE);
        let listener = match UnixListener::bind(&path) {
            // The path of a socket has 107 bytes at most. Linux has a short one for each open folder.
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

    /// Accepts connections, each with its own byte budget for publishes in flight.
    pub(crate) fn accept(
        self,
        connection_bytes_max: u32,
        kill: CancellationToken,
    ) -> impl Stream<Item = io::Result<Local>> {
        let slots = Arc::new(Semaphore::new(limits::ADMIN_CONNECTIONS_MAX));
        futures::stream::unfold(self, move |socket| {
            let (slots, kill) = (Arc::clone(&slots), kill.child_token());
            async move {
                let slot = slots.acquire_owned().await.ok()?;
                let local = Local {
                    stream: socket.next_of_owner().await,
                    killed: WhenWoken::new(kill.cancelled_owned()),
                    connection: Connection {
                        from: SocketAddr::from((Ipv4Addr::UNSPECIFIED, 0)),
                        publish: PublishBudget::new(connection_bytes_max),
                        client: None,
                        protection: Protection::Exempt,
                        login: Login::new(Source::admin_socket(), false),
                    },
                    _slot: slot,
                };
                Some((Ok(local), socket))
            }
        })
    }

    /// The file's mode is not enough: for a moment it had that of the umask.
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
        // What stays is removed at the next start.
        let _ = fs::remove_file(&self.path);
    }
}

impl Local {
    fn stream(&mut self, cx: &mut Context<'_>) -> io::Result<Pin<&mut UnixStream>> {
        match Pin::new(&mut self.killed).poll(cx) {
            Poll::Ready(()) => Err(io::ErrorKind::ConnectionAborted.into()),
            Poll::Pending => Ok(Pin::new(&mut self.stream)),
        }
    }
}

impl AsyncRead for Local {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        self.stream(cx)?.poll_read(cx, buf)
    }
}

impl AsyncWrite for Local {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.stream(cx)?.poll_write(cx, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}

impl Connected for Local {
    type ConnectInfo = Connection;

    fn connect_info(&self) -> Self::ConnectInfo {
        self.connection.clone()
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
