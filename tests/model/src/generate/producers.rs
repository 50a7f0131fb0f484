//! Producers: opened, with an expectation or without, and forgotten.

use ticketrail_core::command::{Command, DeleteProducer, OpenProducer, ProducerPast};
use ticketrail_core::{ProducerId, UserId};

use super::Generator;

impl Generator {
    pub(super) fn open_producer(&mut self) -> Command {
        let fresh_id = match self.dice.maybe(4, |_| ()) {
            Some(()) if !self.openers.is_empty() => *self.dice.pick(&self.openers),
            _ => ProducerId(u128::from(self.dice.bits())),
        };
        self.openers.push(fresh_id);
        let namespace = self.namespace();
        let name = match self.dice.below(3) {
            0 => None,
            _ => Some(self.producer_name()),
        };
        let may_expect = name.is_some() || self.wrong();
        let pasts = [ProducerPast::New, ProducerPast::Known];
        let expected = self.dice.maybe(3, |dice| *dice.pick(&pasts));
        Command::OpenProducer(OpenProducer {
            namespace,
            name,
            fresh_id,
            expected: expected.filter(|_| may_expect),
            user: UserId::ANONYMOUS,
            may_take_over: false,
        })
    }

    pub(super) fn delete_producer(&mut self) -> Command {
        Command::DeleteProducer(DeleteProducer {
            namespace: self.namespace(),
            name: self.producer_name(),
        })
    }
}
