//! Random producers, requests that come again, and queues of one consumer.

use ticketrail_core::command::*;
use ticketrail_core::*;

use super::Generator;

impl Generator {
    pub(super) fn producer(&mut self) -> Command {
        self.fresh += 1;
        let known = self.random.below(4);
        if self.random.one_in(20) {
            return Command::DeleteProducer(DeleteProducer {
                namespace: self.namespace(),
                name: known.to_string(),
            });
        }
        let (name, fresh_id) = match known {
            0 | 1 => (None, u128::from(known)),
            _ if self.random.one_in(2) => (Some(known.to_string()), u128::from(known)),
            _ => (Some(known.to_string()), self.fresh),
        };
        let pasts = [ProducerPast::New, ProducerPast::New, ProducerPast::Known];
        Command::OpenProducer(OpenProducer {
            namespace: self.namespace(),
            name,
            fresh_id: ProducerId(fresh_id),
            expected: self
                .random
                .one_in(if known < 2 { 4 } else { 2 })
                .then(|| self.random.pick(&pasts)),
            user: UserId::ANONYMOUS,
            may_take_over: false,
        })
    }

    /// A request that often repeats an earlier one, now and then with other messages.
    pub(super) fn request(&mut self) -> Option<PublishRequest> {
        self.random.one_in(2).then(|| PublishRequest {
            id: self.number(12).into(),
            digest: self.random.below(3) / 2,
        })
    }

    /// A name for the queue of one consumer.
    pub(super) fn exclusive_queue(&mut self) -> String {
        match self.random.below(4) {
            0 => self.queue(),
            n => format!("{}{n}", limits::EXCLUSIVE_PREFIX),
        }
    }
}
