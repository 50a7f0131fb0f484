//! Makes one push of a pipeline that pushes to one key, which costs the cluster much less.
//!
//! Only a whole batch is merged. If the merged push is refused, its commands can then be repeated one by one in their order, so that each
//! gets the reply that it would have got.

use ticketrail_broker::{Action, Answer, Operation};
use ticketrail_core::TimedOffset;
use ticketrail_proto::v1;

use crate::commands::Outcome;

/// Commands that differ only in their messages. Each is one push.
pub(super) struct Merged<'a>(&'a [&'a [Operation]]);

impl<'a> Merged<'a> {
    pub(super) fn of(commands: &'a [&'a [Operation]]) -> Option<Self> {
        let is_alike = |pair: &[&[Operation]]| are_alike(pair[0], pair[1]);
        (commands.len() > 1 && commands.windows(2).all(is_alike)).then_some(Self(commands))
    }

    pub(super) fn operations(&self) -> Vec<Operation> {
        let mut operations = self.0[0].to_vec();
        if let Action::Push { messages, .. } = &mut operations[0].action {
            messages.extend(self.0[1..].iter().flat_map(|it| messages_of(it)).cloned());
        }
        operations
    }

    /// The outcomes of all commands' operations; `None` if the push was refused.
    pub(super) fn split(&self, merged: Vec<Outcome>) -> Option<Vec<Outcome>> {
        let Some(&Ok(Answer::Pushed { first, length })) = merged.first() else {
            return None;
        };
        let count = |command| messages_of(command).len() as u64;
        let total: u64 = self.0.iter().map(|command| count(command)).sum();
        let (mut outcomes, mut done) = (Vec::new(), 0);
        for command in self.0 {
            let offset = first.offset.plus(done);
            done += count(command);
            outcomes.push(Ok(Answer::Pushed {
                first: TimedOffset { offset, ..first },
                // A queue that drops its head may be shorter than the push.
                length: length.saturating_sub(total - done).max(length.min(done)),
            }));
        }
        Some(outcomes)
    }
}

fn messages_of(command: &[Operation]) -> &[v1::Message] {
    match &command[0].action {
        Action::Push { messages, .. } => messages,
        _ => &[],
    }
}

fn are_alike(one: &[Operation], other: &[Operation]) -> bool {
    let shape = |command: &[Operation]| match command {
        // With a limit, one trim would cut less than many.
        [
            Operation {
                action:
                    Action::Push {
                        end,
                        messages,
                        create,
                        trim: trim @ (None | Some((_, u64::MAX))),
                    },
                ..
            },
        ] if !messages.is_empty() => Some((*end, *create, *trim)),
        _ => None,
    };
    shape(one).is_some() && shape(one) == shape(other) && one[0].name == other[0].name
}
