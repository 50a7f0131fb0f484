//! Why a handler failed, and what is to become of its message.

use std::any::Any;
use std::error::Error as StdError;
use std::fmt;
use std::panic::Location;
use std::path::Path;
use std::time::Duration;

use crate::data::settlement::{DELAY_MAX, Settlement};

type Cause = Box<dyn StdError + Send + Sync>;

/// Why a handler failed, and what should happen to the message.
///
/// Every error converts into one with `?`, and so does text; the message is then retried after the queue's backoff, or dead-lettered after the
/// queue's `max_deliveries`. The cause goes to the log. Its first 256 bytes also go to the cluster, where operators see them with the message,
/// so keep secrets out of it. A queue with [`keep_results`](crate::QueueOptions::keep_results) gets all of it, as the traceback.
///
/// ```
/// use std::time::Duration;
/// use ticketrail_client::Failure;
///
/// fn work(body: &[u8]) -> Result<(), Failure> {
///     let table: u32 = std::str::from_utf8(body).map_err(Failure::reject)?.parse()?;
///     if table > 40 {
///         return Err(Failure::retry_after("that table is not laid yet", Duration::from_secs(60)));
///     }
///     Ok(())
/// }
///
/// assert!(work(b"7").is_ok());
/// assert_eq!(work(b"41").unwrap_err().to_string(), "that table is not laid yet");
/// assert_eq!(work(b"x").unwrap_err().to_string(), "invalid digit found in string");
/// ```
#[derive(Debug)]
pub struct Failure {
    cause: Cause,
    settlement: Settlement,
    location: Option<&'static Location<'static>>,
    traceback: Option<Box<str>>,
}

impl Failure {
    /// A failure that is retried after the queue's backoff.
    #[track_caller]
    pub fn new(cause: impl Into<Box<dyn StdError + Send + Sync>>) -> Self {
        Self::at_caller(cause.into(), Settlement::Nack(None))
    }

    /// A failure that is retried after this time (whole milliseconds, capped at a year) instead of the queue's backoff.
    #[track_caller]
    pub fn retry_after(cause: impl Into<Box<dyn StdError + Send + Sync>>, delay: Duration) -> Self {
        Self::at_caller(cause.into(), Settlement::Nack(Some(delay.min(DELAY_MAX))))
    }

    /// Postpones the message by `delay` (capped at a year). The delivery is not counted, since nothing failed. Use this for
    /// work that cannot begin yet, for example because its customer has another job running.
    ///
    /// While the cluster is being upgraded from release 0.1.0, the delay is ignored and the message is redelivered immediately.
    #[track_caller]
    pub fn not_now(why: impl Into<Box<dyn StdError + Send + Sync>>, delay: Duration) -> Self {
        Self::at_caller(why.into(), Settlement::ReleaseAfter(delay.min(DELAY_MAX)))
    }

    /// A permanent failure: the message is dead-lettered at once. If the queue has no dead-letter target, by default it is dropped and counted.
    #[track_caller]
    pub fn reject(cause: impl Into<Box<dyn StdError + Send + Sync>>) -> Self {
        Self::at_caller(cause.into(), Settlement::Reject)
    }

    /// Sets the traceback for the message's [status](crate::Client::message_status), in place of the chain of causes. Only a queue
    /// with [`keep_results`](crate::QueueOptions::keep_results) gets it.
    #[must_use]
    pub fn with_traceback(mut self, traceback: impl Into<String>) -> Self {
        self.traceback = Some(traceback.into().into());
        self
    }

    /// The cause, if it has this type.
    pub fn downcast_ref<E: StdError + 'static>(&self) -> Option<&E> {
        self.cause.downcast_ref()
    }

    #[track_caller]
    fn at_caller(cause: Cause, settlement: Settlement) -> Self {
        let caller = Location::caller();
        // With `map_err(Failure::reject)` the caller's location is inside the standard library. That is useless, so discard it.
        let is_known = !Path::new(caller.file()).ends_with("core/src/ops/function.rs");
        Self {
            cause,
            settlement,
            location: is_known.then_some(caller),
            traceback: None,
        }
    }

    /// A failure without a source location, such as a timeout or a panic.
    pub(super) fn without_location(reason: String) -> Self {
        Self {
            cause: reason.into(),
            settlement: Settlement::Nack(None),
            location: None,
            traceback: None,
        }
    }

    /// Converts a handler's own error type. It downcasts, because no single trait bound covers `anyhow::Error` and both boxed error types.
    pub(crate) fn from_any<E: fmt::Display + 'static>(error: E) -> Self {
        let any: &dyn Any = &error;
        if let Some(failure) = any.downcast_ref::<Self>() {
            return Self {
                cause: failure.chain().into(),
                traceback: failure.traceback.clone(),
                ..*failure
            };
        }
        let boxed = any.downcast_ref::<Box<dyn StdError>>();
        Self::without_location(match (boxed, any.downcast_ref::<Cause>()) {
            (Some(boxed), _) => chain(&**boxed),
            (_, Some(boxed)) => chain(&**boxed),
            // The alternate format `{:#}` makes anyhow and eyre print the whole chain of causes.
            (None, None) => format!("{error:#}"),
        })
    }

    pub(super) fn settlement(&self) -> Settlement {
        self.settlement
    }

    /// Where the program created the failure, with `?` or a constructor.
    pub(super) fn location(&self) -> Option<&'static Location<'static>> {
        self.location
    }

    /// The error and its chain of sources as text, which is logged and sent to the cluster.
    pub(super) fn chain(&self) -> String {
        chain(&*self.cause)
    }

    /// The traceback that the handler has set, or else the whole `reason` and the place where it arose.
    pub(super) fn traceback(&self, reason: &str) -> String {
        match (&self.traceback, self.location) {
            (Some(traceback), _) => traceback.to_string(),
            (None, Some(location)) => format!("{reason}\n  at {location}"),
            (None, None) => reason.to_owned(),
        }
    }
}

fn chain(error: &dyn StdError) -> String {
    let mut text = error.to_string();
    let mut source = error.source();
    while let Some(error) = source {
        text = format!("{text}: {error}");
        source = error.source();
    }
    text
}

impl<E: Into<Box<dyn StdError + Send + Sync>>> From<E> for Failure {
    #[track_caller]
    fn from(cause: E) -> Self {
        Self::new(cause)
    }
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.cause.fmt(f)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io;

    #[test]
    fn what_becomes_of_the_message_is_said_by_the_constructor() {
        let second = Duration::from_secs(1);
        assert_eq!(Failure::from("x").settlement(), Settlement::Nack(None));
        let later = Failure::retry_after("x", second);
        assert_eq!(later.settlement(), Settlement::Nack(Some(second)));
        let not_now = Failure::not_now("x", second);
        assert_eq!(not_now.settlement(), Settlement::ReleaseAfter(second));
        assert_eq!(Failure::reject("x").settlement(), Settlement::Reject);
    }

    #[test]
    fn a_delay_without_end_becomes_the_longest_that_is_allowed() {
        let settlement = Failure::retry_after("x", Duration::MAX).settlement();
        assert_eq!(settlement, Settlement::Nack(Some(DELAY_MAX)));
        settlement.check().unwrap();
        let not_now = Failure::not_now("x", Duration::MAX).settlement();
        not_now.check().unwrap();
    }

    #[test]
    fn the_log_gets_all_causes() {
        #[derive(Debug, thiserror::Error)]
        #[error("the oven is off")]
        struct Off(#[source] io::Error);
        let failure = Failure::from(Off(io::Error::other("no gas")));
        assert_eq!(failure.chain(), "the oven is off: no gas");
        assert_eq!(failure.to_string(), "the oven is off");

        let off = || Off(io::Error::other("no gas"));
        for failure in [
            Failure::from_any(anyhow::anyhow!("no gas").context("the oven is off")),
            Failure::from_any(Box::<dyn StdError>::from(off())),
            Failure::from_any(Cause::from(off())),
            Failure::from_any(Failure::new(off())),
        ] {
            assert_eq!(failure.chain(), "the oven is off: no gas");
        }
        let hopeless = Failure::from_any(Failure::reject("x"));
        assert_eq!(hopeless.settlement(), Settlement::Reject);
    }

    #[test]
    fn a_failure_knows_the_line_of_the_program_or_none() {
        let parse = |text: &str| -> Result<u32, Failure> { Ok(text.parse::<u32>()? + 1) };
        let line = line!() - 1;
        let location = parse("x").unwrap_err().location().unwrap();
        assert_eq!((location.file(), location.line()), (file!(), line));
        let passed = "x".parse::<u32>().map_err(Failure::reject);
        assert_eq!(passed.unwrap_err().location(), None);
    }
}
