//! Tells a client in confirm mode which of its messages are stored.

use crate::shared::Output;
use crate::wire::Method;
use crate::wire::method::{BasicAck, BasicNack};

pub(super) struct Confirms<'a> {
    output: &'a Output,
    channel: u16,
    /// The number of messages before `confirm.select`, which have no tags.
    before: u64,
    /// The last tag that the client was told about.
    answered: u64,
}

impl<'a> Confirms<'a> {
    pub(super) fn new(output: &'a Output, channel: u16, before: u64) -> Self {
        Self {
            output,
            channel,
            before,
            answered: 0,
        }
    }

    /// Confirms what has no answer yet among the channel's first `count` messages.
    pub(super) fn ack_first(&mut self, count: u64) {
        let delivery_tag = count - self.before;
        if delivery_tag > self.answered {
            let multiple = delivery_tag > self.answered + 1;
            self.answered = delivery_tag;
            let ack = BasicAck {
                delivery_tag,
                multiple,
            };
            self.output.send(self.channel, Method::BasicAck(ack));
        }
    }

    /// Confirms the first `count` messages, and refuses the next one.
    pub(super) fn nack_after(&mut self, count: u64) {
        self.ack_first(count);
        self.answered += 1;
        let nack = BasicNack {
            delivery_tag: self.answered,
            ..Default::default()
        };
        self.output.send(self.channel, Method::BasicNack(nack));
    }
}
