//! SIGHUP, as logrotate sends it: the file that the standard error was at the start is opened anew under its name.

use std::fs::{self, File};
use std::io;
use std::os::fd::{AsRawFd, RawFd};
use std::path::{Path, PathBuf};

use tokio::signal::unix::{SignalKind, signal};
use tokio::task::spawn_blocking;

/// Watches the signal from now on, for as long as the process lives.
pub(crate) fn watch() -> io::Result<()> {
    let mut hangups = signal(SignalKind::hangup())?;
    let file = file_of(libc::STDERR_FILENO);
    let outputs: &[RawFd] = match file_of(libc::STDOUT_FILENO) == file {
        true => &[libc::STDOUT_FILENO, libc::STDERR_FILENO],
        false => &[libc::STDERR_FILENO],
    };
    tokio::spawn(async move {
        while hangups.recv().await.is_some() {
            let Some(file) = file.clone() else {
                tracing::info!(
                    "SIGHUP changes nothing: the log goes to no file, and settings are read at the start"
                );
                continue;
            };
            // An error means that the process is exiting.
            let _ = spawn_blocking(move || match reopen(&file, outputs) {
                Ok(()) => tracing::info!(?file, "SIGHUP: the log file was opened anew"),
                Err(error) => {
                    tracing::warn!(?file, %error, "SIGHUP: the log stays in its old file")
                }
            })
            .await;
        }
    });
    Ok(())
}

/// The path of the file behind a descriptor. `None` for a pipe, a socket or a terminal.
fn file_of(output: RawFd) -> Option<PathBuf> {
    let path = fs::read_link(format!("/proc/self/fd/{output}")).ok()?;
    path.is_file().then_some(path)
}

fn reopen(path: &Path, outputs: &[RawFd]) -> io::Result<()> {
    let file = File::options().create(true).append(true).open(path)?;
    for output in outputs {
        // SAFETY: both are open, and `output` is so at every moment; no pointers are passed.
        if unsafe { libc::dup2(file.as_raw_fd(), *output) } == -1 {
            return Err(io::Error::last_os_error());
        }
    }
    Ok(())
}
