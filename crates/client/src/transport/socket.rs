//! Connects to a Unix socket, such as a node's `admin.sock`.

use std::io;
use std::path::{Path, PathBuf};

use hyper_util::rt::TokioIo;
use tonic::transport::{Channel, Endpoint, Uri};

/// A channel that connects when first used.
pub(crate) fn channel(transport: &Endpoint, path: PathBuf) -> Channel {
    transport.connect_with_connector_lazy(tower::service_fn(move |_: Uri| {
        let path = path.clone();
        async move { connect(&path).await.map(TokioIo::new) }
    }))
}

#[cfg(unix)]
async fn connect(path: &Path) -> io::Result<tokio::net::UnixStream> {
    use std::os::fd::AsRawFd;
    use tokio::net::UnixStream;

    let connected = UnixStream::connect(path).await;
    match (connected, path.parent(), path.file_name()) {
        // The path may exceed the 107 bytes of a socket address. Shorten it through `/proc/self/fd`, as the node does when it binds.
        (Err(error), Some(folder), Some(name))
            if cfg!(target_os = "linux") && error.kind() == io::ErrorKind::InvalidInput =>
        {
            let folder = std::fs::File::open(folder)?;
            let short = PathBuf::from(format!("/proc/self/fd/{}", folder.as_raw_fd()));
            UnixStream::connect(short.join(name)).await
        }
        (connected, ..) => connected,
    }
}

#[cfg(not(unix))]
async fn connect(_: &Path) -> io::Result<tokio::net::TcpStream> {
    Err(io::Error::other("this system has no Unix sockets"))
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_socket_is_reached_in_a_folder_with_a_long_path() {
        let home = tempfile::tempdir().unwrap();
        let [short, long] = ["d", &"d".repeat(120)].map(|name| home.path().join(name));
        std::fs::create_dir(&short).unwrap();
        let _listener = tokio::net::UnixListener::bind(short.join("admin.sock")).unwrap();
        std::fs::rename(&short, &long).unwrap();
        connect(&long.join("admin.sock")).await.unwrap();
    }
}
