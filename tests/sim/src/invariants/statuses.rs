//! A message that has ended keeps its status and its result, whichever node is asked. A cancelled message is not granted again.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use ticketrail_core::{Fence, MessageId};

use super::Violation;

/// How a message ended for good.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Ending {
    /// It was acknowledged with this result.
    Done(Bytes),
    /// It was cancelled.
    Cancelled,
}

/// What clients were told about messages, and what the log says of their cancellation.
#[derive(Default)]
pub struct Statuses {
    sent: BTreeSet<(MessageId, Bytes)>,
    endings: BTreeMap<MessageId, Ending>,
    /// For each cancelled message, the last fence that its queue had given then.
    cancelled: BTreeMap<MessageId, Fence>,
}

impl Statuses {
    /// A worker is about to acknowledge a message with this result.
    pub fn sends(&mut self, id: MessageId, result: Bytes) {
        self.sent.insert((id, result));
    }

    /// Whether a client was told that the message has ended.
    #[must_use]
    pub fn has_ended(&self, id: MessageId) -> bool {
        self.endings.contains_key(&id)
    }

    /// A client is told how a message ended, or that it has not. `had_ended` is [`Self::has_ended`] from before its call began.
    ///
    /// # Errors
    /// The status went back, or differs from an earlier one; no worker sent this result; nobody cancelled the message.
    pub fn told(
        &mut self,
        id: MessageId,
        had_ended: bool,
        ending: Option<Ending>,
    ) -> Result<(), Violation> {
        let has_cause = match &ending {
            None => !had_ended,
            Some(Ending::Done(result)) => self.sent.contains(&(id, result.clone())),
            Some(Ending::Cancelled) => self.cancelled.contains_key(&id),
        };
        let before = self.endings.get(&id);
        if !has_cause || ending.is_some() && before.is_some() && before != ending.as_ref() {
            return Err(format!(
                "the ending of message {id} is told as {ending:?}, and was {before:?}"
            ));
        }
        self.endings.extend(ending.map(|ending| (id, ending)));
        Ok(())
    }

    /// The log cancels a message, in a queue that has given the fences up to `last`.
    pub fn cancelled(&mut self, id: MessageId, last: Fence) {
        self.cancelled.entry(id).or_insert(last);
    }

    /// The log grants a message.
    ///
    /// # Errors
    /// It was cancelled before.
    pub fn granted(&self, id: MessageId, fence: Fence) -> Result<(), Violation> {
        match self.cancelled.get(&id) {
            Some(last) if fence > *last => Err(format!(
                "message {id} was granted again ({fence:?}) after it was cancelled"
            )),
            _ => Ok(()),
        }
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    const ID: MessageId = MessageId(1);

    #[test]
    fn a_status_that_goes_back_and_another_result_are_told() {
        let done = |result: &'static str| Some(Ending::Done(result.into()));
        let mut statuses = Statuses::default();
        assert!(statuses.told(ID, false, done("first")).is_err());
        assert!(statuses.told(ID, false, Some(Ending::Cancelled)).is_err());
        statuses.sends(ID, "first".into());
        statuses.sends(ID, "second".into());
        statuses.told(ID, false, done("first")).unwrap();
        statuses.told(ID, false, None).unwrap();
        assert!(statuses.told(ID, statuses.has_ended(ID), None).is_err());
        assert!(statuses.told(ID, false, done("second")).is_err());
    }

    #[test]
    fn a_grant_after_a_cancel_is_told() {
        let mut statuses = Statuses::default();
        statuses.cancelled(ID, Fence(4));
        statuses.granted(ID, Fence(4)).unwrap();
        assert!(statuses.granted(ID, Fence(5)).is_err());
    }
}
