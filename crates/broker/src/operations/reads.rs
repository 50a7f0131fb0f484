//! Answers operations from the state alone. The state is locked meanwhile, so a refusal stays a [`Rejection`] until later.

use std::ops::RangeInclusive;
use std::sync::Arc;
use std::time::Duration;

use ticketrail_core::command::ConsumerAction;
use ticketrail_core::row::LabelsOf;
use ticketrail_core::version::CONSUMER_NAMES;
use ticketrail_core::{
    LeaseTime, Located, PendingView, QueueView, Rejection, State, TimedOffset, join_group,
    split_group,
};

use super::found::FoundMessages;
use super::load::{ANSWERED_MAX, READ_MESSAGES_MAX};
use super::types::*;
use crate::bodies::Bodies;
use crate::broker::authorized::AuthorizedBroker;
use crate::contents::group_type::has_positions;
use crate::hub::lines::takeable;
use crate::log::visibility::Visibility;

const TOO_LONG: Rejection = Rejection::InvalidField {
    field: "range",
    must: "have at most 100,000 messages, and all ranges of a call 1,000,000; read them in pages",
};

/// The label of a stream that a push has created. A list needs none, since it has an entrance.
pub(super) const PUSHED_LABEL: (&str, &str) = ("tr.redis", "true");
/// A named consumer that finds nothing writes to the log this often, so that it does not seem idle.
const SEEN_EVERY: Duration = Duration::from_secs(5);

/// Whether a push has created a list or stream, rather than a declaration.
pub(super) fn is_made_by_push(state: &State, view: &QueueView<'_>) -> bool {
    let has_label = || {
        state
            .labels(&LabelsOf::Queue(view.id))
            .iter()
            .any(|label| label == PUSHED_LABEL)
    };
    view.entrance.is_some() || (view.stream.is_some() && has_label())
}

/// Reads for one call.
pub(super) struct Reader {
    pub(super) namespace: String,
    pub(super) visibility: Visibility,
    bodies: Arc<Bodies>,
    /// How far the state's lease time is behind.
    pub(super) behind: Duration,
    /// How many more messages the call may read.
    left: usize,
    /// How many of them one operation may read.
    each_max: u64,
}

impl Reader {
    pub(super) fn new(broker: &AuthorizedBroker, namespace: &str) -> Self {
        Self {
            namespace: namespace.to_owned(),
            visibility: broker.visibility(),
            bodies: Arc::clone(broker.broker().browsed()),
            behind: Duration::ZERO,
            left: ANSWERED_MAX,
            each_max: READ_MESSAGES_MAX,
        }
    }

    /// For reads that were within the bounds a moment ago, and that must not fail now: the writes beside them would take effect.
    pub(super) fn with_headroom(self) -> Self {
        Self {
            left: 2 * ANSWERED_MAX,
            each_max: ANSWERED_MAX as u64,
            ..self
        }
    }

    /// Answers an operation that only reads. For one that writes, returns what its outcome will not say: what was there before.
    pub(super) fn read(
        &mut self,
        state: &State,
        operation: &Operation,
    ) -> Result<Answer, Rejection> {
        let name = &operation.name;
        match &operation.action {
            &Action::ReadList { start, stop } => {
                let list = self.list(state, name)?.id;
                let found = self.bounded(None, |max| state.elements(list, start, stop, max))?;
                Ok(self.messages(state, &found))
            }
            Action::ReadStream {
                range,
                is_reversed,
                count,
            } => {
                let stream = self.stream(state, name)?.id;
                let read = |max| state.stream_range(stream, range.clone(), *is_reversed, max);
                let found = self.bounded(*count, read)?;
                Ok(self.messages(state, &found))
            }
            Action::ListGroups => self.groups(state, name),
            Action::Group { group, action } => {
                let group = self.group(state, name, group)?;
                match action {
                    GroupAction::ListConsumers => self.consumers(state, &group),
                    GroupAction::ListPending {
                        range,
                        consumer,
                        idle_min,
                        count,
                    } => self.pending(state, &group, range, consumer.as_deref(), *idle_min, *count),
                    _ => Ok(Answer::Count(0)),
                }
            }
            // These two come here if they have no messages.
            Action::Remove(_) => Ok(Answer::Count(0)),
            Action::Push { end, .. } => {
                let view = match end {
                    Some(_) => self.list(state, name)?,
                    None => self.stream(state, name)?,
                };
                Ok(Answer::Pushed {
                    first: TimedOffset::default(),
                    length: view.ready,
                })
            }
            _ => {
                let summary = self.summary(state, &self.queue(state, name)?);
                summary
                    .map(Answer::Summary)
                    .ok_or_else(|| self.not_found(name))
            }
        }
    }

    /// The answer of an operation that writes, if its command would find nothing and change nothing that matters.
    pub(super) fn in_vain(&self, state: &State, operation: &Operation) -> Option<Answer> {
        let name = &operation.name;
        // Only a command counts as a use of the queue.
        let is_dry =
            |view: &QueueView<'_>| takeable(view) == 0 && view.settings.idle_expiry_ms.is_none();
        let nothing = || FoundMessages::new(&self.bodies, state, &[]);
        match &operation.action {
            Action::Delete => self.queue(state, name).is_err().then_some(Answer::Count(0)),
            Action::Pop { others, .. } => {
                let names = [name].into_iter().chain(others);
                let mut lists = names.filter_map(|name| state.queue(&self.namespace, name));
                let are_dry =
                    lists.all(|view| view.stream.is_none() && !view.exclusive && is_dry(&view));
                are_dry.then(|| Answer::Popped {
                    name: name.clone(),
                    messages: nothing(),
                })
            }
            Action::Group {
                group,
                action:
                    GroupAction::As {
                        consumer,
                        action: ConsumerAction::Read { .. },
                    },
            } => {
                let group = self.group(state, name, group).ok().filter(is_dry)?;
                // A group with positions always looks dry, but its command is refused.
                if has_positions(&group) {
                    return None;
                }
                let changes_nothing = match state.named_consumer(group.id, consumer) {
                    Some(known) => self.since(state, known.named.seen_at) < SEEN_EVERY,
                    None => state.version() >= CONSUMER_NAMES,
                };
                changes_nothing.then(|| Answer::Held {
                    created: false,
                    messages: nothing(),
                    next: None,
                })
            }
            _ => None,
        }
    }

    /// `None` for a work queue without elements, and for a group.
    pub(super) fn summary(&self, state: &State, view: &QueueView<'_>) -> Option<Summary> {
        if view.group.is_some() || (view.stream.is_none() && view.ready == 0) {
            return None;
        }
        let until = |at: LeaseTime| Duration::from_millis(at.0.saturating_sub(state.lease_now().0));
        let expires_at = view.unused_at.filter(|_| view.expires);
        Some(Summary {
            length: view.stream.map_or(view.ready, |stream| stream.kept()),
            expires_in: expires_at.map(|at| until(at).saturating_sub(self.behind)),
            is_made_by_push: is_made_by_push(state, view),
            stream: view.stream.map(|stream| StreamSummary {
                last: state.timed_offset_before(view.id, stream.end_offset),
                added: stream.end_offset.0,
                groups: stream.groups,
            }),
        })
    }

    /// A work queue that has elements.
    pub(super) fn list<'a>(
        &self,
        state: &'a State,
        name: &str,
    ) -> Result<QueueView<'a>, Rejection> {
        match self.queue(state, name)? {
            view if view.stream.is_some() => Err(Rejection::GroupRequired {
                namespace: self.namespace.clone(),
                stream: name.to_owned(),
            }),
            view if view.ready == 0 => Err(self.not_found(name)),
            view => Ok(view),
        }
    }

    fn stream<'a>(&self, state: &'a State, name: &str) -> Result<QueueView<'a>, Rejection> {
        match self.queue(state, name)? {
            view if view.stream.is_some() => Ok(view),
            view if view.entrance.is_some() && view.ready == 0 => Err(self.not_found(name)),
            _ => Err(Rejection::NotAStream {
                namespace: self.namespace.clone(),
                queue: name.to_owned(),
            }),
        }
    }

    fn group<'a>(
        &self,
        state: &'a State,
        stream: &str,
        group: &str,
    ) -> Result<QueueView<'a>, Rejection> {
        if let Some(view) = state.queue(&self.namespace, &join_group(stream, group)) {
            return Ok(view);
        }
        self.stream(state, stream)?;
        Err(Rejection::GroupNotFound {
            namespace: self.namespace.clone(),
            stream: stream.to_owned(),
            group: group.to_owned(),
        })
    }

    fn queue<'a>(&self, state: &'a State, name: &str) -> Result<QueueView<'a>, Rejection> {
        state
            .queue(&self.namespace, name)
            .ok_or_else(|| self.not_found(name))
    }

    fn not_found(&self, name: &str) -> Rejection {
        Rejection::QueueNotFound {
            namespace: self.namespace.clone(),
            queue: name.to_owned(),
        }
    }

    fn since(&self, state: &State, at: LeaseTime) -> Duration {
        Duration::from_millis(state.lease_now().0.saturating_sub(at.0)) + self.behind
    }

    /// Reads up to `count` items, and refuses an answer that is too long. `read` gets the number to stop at.
    fn bounded<T>(
        &mut self,
        count: Option<u64>,
        read: impl FnOnce(usize) -> Vec<T>,
    ) -> Result<Vec<T>, Rejection> {
        let max = self.each_max.min(self.left as u64);
        let found = read(count.unwrap_or(u64::MAX).min(max + 1) as usize);
        self.charge(found.len())?;
        match found.len() as u64 <= max {
            true => Ok(found),
            false => Err(TOO_LONG),
        }
    }

    /// Counts items that were looked at. The state is locked meanwhile, so all reads of a call share one limit.
    fn charge(&mut self, items: usize) -> Result<(), Rejection> {
        let left = self.left.checked_sub(items);
        self.left = left.unwrap_or(0);
        left.map(drop).ok_or(TOO_LONG)
    }

    fn messages(&self, state: &State, found: &[Located]) -> Answer {
        Answer::Messages(FoundMessages::new(&self.bodies, state, found))
    }

    fn groups(&mut self, state: &State, stream: &str) -> Result<Answer, Rejection> {
        self.stream(state, stream)?;
        let groups = state.groups(&self.namespace, Some(stream), None);
        let seen = groups.filter(|view| self.visibility.sees(view.namespace, view.name));
        let summary = |view: QueueView<'_>| {
            Some(GroupSummary {
                name: split_group(view.name).1?.to_owned(),
                consumers: view.consumers + state.named_consumers(view.id).count() as u64,
                pending: view.in_flight,
                last_delivered: state.timed_offset_before(view.id, view.group?.next_offset),
                ready: view.ready,
            })
        };
        let groups: Vec<_> = seen.filter_map(summary).take(self.left + 1).collect();
        let consumers: u64 = groups.iter().map(|group| group.consumers).sum();
        self.charge(groups.len() + consumers as usize)?;
        Ok(Answer::Groups(groups))
    }

    fn consumers(&mut self, state: &State, group: &QueueView<'_>) -> Result<Answer, Rejection> {
        self.charge(state.named_consumers(group.id).take(self.left + 1).count())?;
        let consumers = state.named_consumers(group.id).map(|view| ConsumerSummary {
            name: view.named.name.to_string(),
            pending: view.held,
            idle: self.since(state, view.named.seen_at),
        });
        let oldest = state.pending(group.id, None, TimedOffset::default()).next();
        let ends = oldest.zip(state.last_pending(group.id));
        Ok(Answer::Consumers {
            consumers: consumers.collect(),
            pending: ends.map(|(oldest, newest)| oldest.at..=newest),
        })
    }

    fn pending(
        &mut self,
        state: &State,
        group: &QueueView<'_>,
        range: &RangeInclusive<TimedOffset>,
        consumer: Option<&str>,
        idle_min: Duration,
        count: u64,
    ) -> Result<Answer, Rejection> {
        let session = match consumer.map(|name| state.named_consumer(group.id, name)) {
            Some(None) => return Ok(Answer::Pending(Vec::new())),
            found => found.flatten().map(|view| view.session),
        };
        let now = state.lease_now().plus_ms(self.behind.as_millis() as u64);
        let idle =
            |view: &PendingView<'_>| Duration::from_millis(now.0.saturating_sub(view.granted_at.0));
        let all = state.pending(group.id, session, *range.start());
        let all = all.take_while(|view| view.at <= *range.end());
        let mut looked = 0;
        let all = all.take(self.left + 1).inspect(|_| looked += 1);
        let wanted = all
            .filter(|view| idle(view) >= idle_min)
            .map(|view| PendingMessage {
                at: view.at,
                consumer: view.consumer.to_owned(),
                idle: idle(&view),
                deliveries: view.delivery_count,
            });
        let found = self.bounded(Some(count), |max| wanted.take(max).collect::<Vec<_>>())?;
        self.charge(looked - found.len())?;
        Ok(Answer::Pending(found))
    }
}
