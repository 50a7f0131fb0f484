//! The sequences of a publisher's messages.

use ticketrail_core::{Rejection, State};
use ticketrail_proto::error::Problem;
use tokio::time::Instant;

use crate::broker::AuthorizedBroker;
use crate::input::limits;
use crate::input::namespace::namespace_or_default;
use crate::publishing::publish::Producer;

/// The sequence number expected next from a publisher, and whether it may resend earlier ones.
pub(super) struct NextSequence {
    next: u64,
    may_repeat: bool,
    /// The sequence of a producer's invalid message. All later messages are refused until another message takes that sequence.
    open: Option<u64>,
}

impl NextSequence {
    /// Reads a producer's next sequence from the state, and checks that the producer exists, is not fenced, and belongs to the caller.
    pub(super) async fn read(
        broker: &AuthorizedBroker,
        namespace: &str,
        producer: Option<Producer>,
    ) -> Result<Self, Problem> {
        let namespace = namespace_or_default(namespace);
        let last_sequence = |state: &State| {
            if !state.has_namespace(namespace) {
                return Err(Problem::namespace_not_found(namespace));
            }
            let Some(claimed) = producer else {
                return Ok(0);
            };
            let unknown = || Problem::from(&Rejection::UnknownProducer);
            let known = state.producer(namespace, claimed.id).ok_or_else(unknown)?;
            let current_epoch = known.epoch;
            if claimed.epoch < current_epoch {
                Err(Problem::from(&Rejection::ProducerFenced { current_epoch }))
            } else if known.user != broker.caller().user() {
                Err(unknown())
            } else if claimed.epoch > current_epoch {
                Err(Producer::wrong_epoch().inside("open"))
            } else {
                Ok(known.last_sequence)
            }
        };
        let deadline = Instant::now() + limits::STREAM_COMMAND_WAIT_MAX;
        Ok(Self {
            next: broker.broker().read(deadline, last_sequence).await?? + 1,
            may_repeat: producer.is_some(),
            open: None,
        })
    }

    pub(super) fn next(&self) -> u64 {
        self.next
    }

    pub(super) fn take(&mut self, first: u64, count: u64) -> Result<(), Problem> {
        let fits = if self.may_repeat {
            first <= self.next
        } else {
            first == self.next
        };
        if first == 0 || !fits {
            let or_less = if self.may_repeat {
                ", or one that is sent again"
            } else {
                ""
            };
            let must = format!("{}, the next one{or_less}; it is {first}", self.next);
            return Err(Problem::invalid_field("batch.first_sequence", must));
        }
        let end = first.checked_add(count);
        let end = end.ok_or_else(|| Problem::invalid_field("batch.first_sequence", "smaller"))?;
        self.next = self.next.max(end);
        self.open = self.open.filter(|open| *open < first);
        Ok(())
    }

    pub(super) fn leave_open(&mut self, sequence: u64) {
        if self.may_repeat {
            self.open.get_or_insert(sequence);
        }
    }

    /// Refuses messages that follow the sequence gap left by an invalid message. The state machine's own check is not enough: if another
    /// stream filled the gap, the messages would be stored even though this client was notified of the gap.
    pub(super) fn check_open(&self) -> Result<(), Problem> {
        match self.open {
            Some(expected) => Err(Problem::from(&Rejection::OutOfSequence { expected })),
            None => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sequences_go_on_or_repeat_but_never_skip() {
        let mut next = NextSequence {
            next: 5,
            may_repeat: true,
            open: None,
        };
        assert!(next.take(6, 1).is_err() && next.take(0, 1).is_err());
        assert!(next.take(u64::MAX, 1).is_err());
        assert!(next.take(5, 3).is_ok() && next.take(2, 2).is_ok());
        assert_eq!(next.next, 8);
        next.leave_open(6);
        assert!(next.take(8, 1).is_ok() && next.check_open().is_err());
        assert!(next.take(6, 1).is_ok() && next.check_open().is_ok());
        let mut strict = NextSequence {
            next: 1,
            may_repeat: false,
            open: None,
        };
        assert!(strict.take(1, 2).is_ok() && strict.take(1, 2).is_err());
        assert!(strict.take(3, u64::MAX).is_err());
        strict.leave_open(2);
        assert!(strict.check_open().is_ok());
    }
}
