//! Tracks a producer's or consumer's failed attempts to open a stream, since it last had one.

use std::time::Duration;

use crate::client::Client;
use crate::error::{CONNECT_FAILED, Error, TIMED_OUT};

/// How long opening a stream may take before another node is asked.
const OPEN_TIMEOUT: Duration = Duration::from_secs(3);
/// The timeout for opening a stream with a TLS handshake, which a busy node delays for 5 s.
const BUSY_OPEN_TIMEOUT: Duration = Duration::from_secs(8);

#[derive(Debug, Default)]
pub(crate) struct FailedStreams {
    /// The last failure at a node that is running, with the index of that node.
    answer: Option<(usize, Error)>,
    has_timed_out: bool,
}

impl FailedStreams {
    pub(crate) fn note(&mut self, index: usize, error: &Error) {
        self.has_timed_out |= error.reason() == TIMED_OUT;
        if !error.is_silence() {
            self.answer = Some((index, error.clone()));
        } else if error.reason() == CONNECT_FAILED {
            self.answer.take_if(|(node, _)| *node == index);
        }
    }

    /// Picks the error to report: `last`, unless that is just a missing response and a running node returned an error earlier.
    pub(crate) fn cause(&self, last: &Error) -> Error {
        match &self.answer {
            Some((_, answer)) if last.is_silence() => answer.clone(),
            _ => last.clone(),
        }
    }

    /// The timeout for opening a stream. It starts short, in case a node is frozen; after a timeout it allows for a slow TLS handshake.
    pub(crate) fn open_timeout(&self, client: &Client) -> Duration {
        match self.has_timed_out && client.is_encrypted() {
            true => client.timeout.clamp(OPEN_TIMEOUT, BUSY_OPEN_TIMEOUT),
            false => OPEN_TIMEOUT,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::error::TLS_FAILED;

    #[test]
    fn a_dead_node_does_not_hide_what_a_running_one_says() {
        let mut failed = FailedStreams::default();
        for (index, reason, cause) in [
            (0, CONNECT_FAILED, CONNECT_FAILED),
            (1, "NO_LEADER", "NO_LEADER"),
            (0, CONNECT_FAILED, "NO_LEADER"),
            (1, TIMED_OUT, "NO_LEADER"),
            (1, TLS_FAILED, TLS_FAILED),
            (0, CONNECT_FAILED, TLS_FAILED),
            (1, CONNECT_FAILED, CONNECT_FAILED),
        ] {
            let error = Error::new(tonic::Code::Unavailable, reason, "");
            failed.note(index, &error);
            assert_eq!(failed.cause(&error).reason(), cause);
        }
    }

    #[tokio::test]
    async fn a_handshake_gets_more_time_after_a_timeout() {
        let client = Client::connect_lazy("https://127.0.0.1:1").unwrap();
        let mut failed = FailedStreams::default();
        assert_eq!(failed.open_timeout(&client), OPEN_TIMEOUT);
        failed.note(0, &Error::timed_out("a", OPEN_TIMEOUT));
        assert_eq!(failed.open_timeout(&client), BUSY_OPEN_TIMEOUT);
    }
}
