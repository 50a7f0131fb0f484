//! Reads the archived messages of a call's answers before any is given, since a protocol cannot take back a part of its reply.
//!
//! An answer whose messages cannot be read becomes an error. What a group's read has leased and cannot hand over is released.

use std::collections::BTreeSet;

use futures::future::join_all;
use ticketrail_core::command::{AcknowledgePending, ConsumerAction};
use ticketrail_core::{Command, Fence, Located, join_group};
use ticketrail_proto::error::Problem;
use tokio::time::Instant;

use super::fetched::{Fetched, NotFetched};
use super::types::{Action, Answer, GroupAction, Operation, Terms};
use crate::broker::authorized::AuthorizedBroker;
use crate::consuming::deliver::split;
use crate::consuming::unseen::Unseen;
use crate::log::submit::not_proposed;

/// An operation that takes messages for its caller alone.
pub(super) enum Take {
    Pop,
    /// A named consumer's read of ready messages.
    Read {
        stream: String,
        group: String,
        consumer: String,
        acknowledge: bool,
    },
}

impl Take {
    pub(super) fn of(operation: &Operation) -> Option<Self> {
        match &operation.action {
            Action::Pop { .. } => Some(Self::Pop),
            Action::Group {
                group,
                action:
                    GroupAction::As {
                        consumer,
                        action: ConsumerAction::Read { acknowledge, .. },
                    },
            } => Some(Self::Read {
                stream: operation.name.clone(),
                group: group.clone(),
                consumer: consumer.clone(),
                acknowledge: *acknowledge,
            }),
            _ => None,
        }
    }
}

impl AuthorizedBroker {
    /// `takes` has an item for each answer.
    pub(super) async fn hand_over(
        &self,
        namespace: &str,
        terms: &Terms<'_>,
        (takes, answers): (&[Option<Take>], &mut [Result<Answer, Problem>]),
        mut fetched: Fetched,
        deadline: Instant,
    ) {
        fetched.renew(deadline);
        let packed_end = self.replica().with_state(|state| state.packed_end());
        let (last_take, mut acks) = (takes.iter().rposition(Option::is_some), Vec::new());
        for (nth, (take, answer)) in takes.iter().zip(answers).enumerate() {
            let Ok(
                Answer::Popped { messages, .. }
                | Answer::Held { messages, .. }
                | Answer::Messages(messages),
            ) = answer
            else {
                continue;
            };
            let end = match take {
                Some(Take::Pop) => 0,
                Some(Take::Read { .. }) => packed_end,
                None => self.offloaded_end(),
            };
            let stop = messages.fetch(&mut fetched, end).await.err();
            let Some(Take::Read {
                stream,
                group,
                consumer,
                acknowledge,
            }) = take
            else {
                match stop {
                    // The rest is read on demand. If that fails, the answers after it are lost.
                    Some((_, NotFetched::NoRoom)) if last_take < Some(nth) => {}
                    Some((_, why)) => *answer = Err(why.into_problem()),
                    None => {}
                }
                continue;
            };
            let mut stop = stop.map(|(count, why)| (count, why.into_problem()));
            // The client may have given up while the bucket was slow.
            if *acknowledge && terms.is_wanted.as_ref().is_some_and(|it| !it()) {
                stop = Some((0, not_proposed()));
            }
            if let Some((count, problem)) = stop {
                let (group, rest) = (join_group(stream, group), &messages.located()[count..]);
                self.release(namespace, &group, consumer, rest, deadline)
                    .await;
                messages.truncate(count);
                if count == 0 {
                    *answer = Err(problem);
                    continue;
                }
            }
            if *acknowledge && !messages.located().is_empty() {
                acks.push(Command::AcknowledgePending(AcknowledgePending {
                    namespace: namespace.to_owned(),
                    stream: stream.clone(),
                    group: group.clone(),
                    messages: messages.located().iter().map(|it| it.at).collect(),
                }));
            }
        }
        // After a failure, the messages are handed over and also stay pending.
        join_all(acks.iter().map(|ack| self.log().submit(ack, deadline))).await;
    }

    /// The log index before which this node's disk may lack bodies.
    pub(super) fn offloaded_end(&self) -> u64 {
        match self.replica().archiver().is_offloaded() {
            true => self.replica().with_state(|state| state.packed_end()),
            false => 0,
        }
    }

    async fn release(
        &self,
        namespace: &str,
        group: &str,
        consumer: &str,
        messages: &[Located],
        deadline: Instant,
    ) {
        let offsets = BTreeSet::from_iter(messages.iter().map(|it| it.at.offset));
        let held = self.replica().with_state(|state| {
            let consumer = state.named_consumer(state.queue(namespace, group)?.id, consumer)?;
            Some(state.held(consumer.session))
        });
        let unseen = held.into_iter().flatten().flat_map(|grant| {
            let (first, first_fence) = (grant.first_offset, grant.first_fence);
            let offset = |fence: Fence| first.plus(fence.0 - first_fence.0);
            split(grant, |fence| offsets.get(&offset(fence)).map(drop))
        });
        let unseen = Vec::from_iter(unseen.map(|(grant, ())| grant));
        let unseen = Unseen::of(self.broker().deliverer(), &unseen, false);
        unseen.give_back(deadline).await;
    }
}
