//! Log rotation: on SIGHUP, as sent by logrotate, reopens the path that standard error pointed to at startup.

use std::fs::{self, File};
use std::io;
use std::os::fd::AsRawFd;
use std::path::{Path, PathBuf};

use rustix::stdio::{dup2_stderr, dup2_stdout};
use tokio::signal::unix::{SignalKind, signal};
use tokio::task::spawn_blocking;

/// Spawns a task that reopens the log file on every SIGHUP, for the life of the process.
pub(crate) fn watch() -> io::Result<()> {
    let mut hangups = signal(SignalKind::hangup())?;
    let file = file_of(io::stderr());
    let with_stdout = file_of(io::stdout()) == file;
    tokio::spawn(async move {
        while hangups.recv().await.is_some() {
            let Some(file) = file.clone() else {
                tracing::info!(
                    "SIGHUP changes nothing: the log goes to no file, and settings are read at the start"
                );
                continue;
            };
            // Ignore a join error: it only means that the process is exiting.
            let _ = spawn_blocking(move || match reopen(&file, with_stdout) {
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
fn file_of(output: impl AsRawFd) -> Option<PathBuf> {
    let path = fs::read_link(format!("/proc/self/fd/{}", output.as_raw_fd())).ok()?;
    path.is_file().then_some(path)
}

fn reopen(path: &Path, with_stdout: bool) -> io::Result<()> {
    let file = File::options().create(true).append(true).open(path)?;
    if with_stdout {
        dup2_stdout(&file)?;
    }
    Ok(dup2_stderr(&file)?)
}
