//! When this process is asked to end: Ctrl-C, SIGTERM, or the end of its terminal (SIGHUP).

use std::io;
use std::sync::OnceLock;
use std::time::Duration;

use ticketrail_client::CancellationToken;
use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio::time::{Instant, timeout_at};

/// The exit code of a process that exits without a graceful shutdown.
pub const EXIT_AT_ONCE: u8 = 5;

/// Signals within this time count as one request: `timeout` signals both its command and the process group.
const ONE_REQUEST: Duration = Duration::from_millis(300);

/// The first stop signal that [`watch`] received.
static FIRST: OnceLock<SignalKind> = OnceLock::new();

/// Resolves at the first request to end. The signals are watched from the first poll on.
pub(crate) async fn to_stop() {
    stop_signal().await;
}

/// Resolves to the signal of the first request to end.
pub async fn stop_signal() -> SignalKind {
    match watched() {
        Some(mut signals) => signals.next().await,
        None => std::future::pending().await,
    }
}

/// Like [`to_stop`], but a second signal exits the process at once. As in a crash, no confirmed data is lost.
pub(crate) async fn to_stop_or_end() {
    watch_strictly().cancelled().await;
}

/// Like [`watch`], but a second signal exits however soon it follows the first.
pub(crate) fn watch_strictly() -> CancellationToken {
    watch_for(watched(), Duration::ZERO, || ())
}

/// Like `to_stop_or_end`, for a node: SIGHUP does not stop it, and `last` runs before an immediate exit.
pub async fn to_stop_node(last: impl FnOnce() + Send + 'static) {
    let signals = watched().map(|signals| Watched {
        hangup: None,
        ..signals
    });
    watch_for(signals, Duration::ZERO, last).cancelled().await;
}

/// Returns a token that is cancelled at the first request to stop. A second request runs `last` and exits at once.
/// The signals are watched from now on.
pub(crate) fn watch(last: impl FnOnce() + Send + 'static) -> CancellationToken {
    watch_for(watched(), ONE_REQUEST, last)
}

/// The signal that cancelled the token of [`watch`], if one has.
pub(crate) fn first() -> Option<SignalKind> {
    FIRST.get().copied()
}

fn watch_for(
    signals: Option<Watched>,
    one_request: Duration,
    last: impl FnOnce() + Send + 'static,
) -> CancellationToken {
    let stop = CancellationToken::new();
    if let Some(mut signals) = signals {
        let asked = stop.clone();
        tokio::spawn(async move {
            let by = signals.next().await;
            FIRST.get_or_init(|| by);
            asked.cancel();
            // Both the shell and the kernel send SIGHUP when a terminal closes: that is not a second request.
            signals.hangup = None;
            let moment = Instant::now() + one_request;
            while Instant::now() < moment && timeout_at(moment, signals.next()).await.is_ok() {}
            signals.next().await;
            tracing::warn!(target: "ticketrail::signals", "asked to stop again: exiting immediately");
            last();
            std::process::exit(EXIT_AT_ONCE.into());
        });
    }
    stop
}

/// The signals that ask this process to end.
struct Watched {
    interrupt: Signal,
    terminate: Signal,
    /// `None` if SIGHUP does not count as a request to stop.
    hangup: Option<Signal>,
}

impl Watched {
    fn new() -> io::Result<Self> {
        Ok(Self {
            interrupt: signal(SignalKind::interrupt())?,
            terminate: signal(SignalKind::terminate())?,
            hangup: match is_ignored(SignalKind::hangup()) {
                true => None,
                false => Some(signal(SignalKind::hangup())?),
            },
        })
    }

    async fn next(&mut self) -> SignalKind {
        let hung_up = async {
            match &mut self.hangup {
                Some(hangup) => hangup.recv().await,
                None => std::future::pending().await,
            }
        };
        tokio::select! {
            _ = self.interrupt.recv() => SignalKind::interrupt(),
            _ = self.terminate.recv() => SignalKind::terminate(),
            _ = hung_up => SignalKind::hangup(),
        }
    }
}

fn watched() -> Option<Watched> {
    let watched = Watched::new();
    watched
        .inspect_err(|error| {
            // The default action of the signals still ends the process, less gently.
            crate::show::remark(&format!("signals cannot be watched: {error}"));
        })
        .ok()
}

/// Whether the parent made this process ignore the signal, as `nohup` does. That lasts until the signal is watched.
fn is_ignored(signal: SignalKind) -> bool {
    // SAFETY: a zeroed `sigaction` is valid, and with a null new action the call only writes the current action into `action`.
    unsafe {
        let mut action: libc::sigaction = std::mem::zeroed();
        let read = libc::sigaction(signal.as_raw_value(), std::ptr::null(), &raw mut action);
        read == 0 && action.sa_sigaction == libc::SIG_IGN
    }
}

/// Terminates this process by raising `signal` with its default action. A calling shell then stops its loop, too, and a service
/// manager records no failure.
pub(crate) fn end_by(signal: SignalKind) {
    let number = signal.as_raw_value();
    // SAFETY: neither touches memory of ours; the default action needs no handler.
    unsafe {
        libc::signal(number, libc::SIG_DFL);
        libc::raise(number);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_was_ignored_from_the_start_is_known() {
        // Every Rust program ignores SIGPIPE.
        assert!(is_ignored(SignalKind::pipe()));
        assert!(!is_ignored(SignalKind::user_defined2()));
    }
}
