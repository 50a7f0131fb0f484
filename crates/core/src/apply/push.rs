//! `Push`, and the lookups of all commands on lists and streams. The tests are in `stories/lists.rs`.

use super::create_binding::Strictness;
use super::publish::check_push;
use super::{Answer, check};
use crate::command::{CreateQueue, Creation, Push, Timing};
use crate::data::exchange::MessageHeaders;
use crate::data::id::{Position, QueueId};
use crate::data::labels::Labels;
use crate::data::outcome::{Outcome, Rejection};
use crate::data::places::{End, TimedOffset};
use crate::data::settings::{QueueKind, QueueSettings};
use crate::data::version::PUSHES_AT_BOTH_ENDS;
use crate::messages::store::Source;
use crate::queue::Queue;
use crate::state::State;

impl State {
    pub(super) fn push(
        &mut self,
        at: Position,
        command: &Push,
        headers: &dyn MessageHeaders,
    ) -> Answer {
        check_publish(command, self.version())?;
        let (namespace, name) = (&command.publish.namespace, &command.queue);
        self.finish_expiry(namespace, name)?;
        if command.only_if_filled && command.end.is_some() {
            let found = self.find_work_queue(namespace, name);
            if found.is_ok_and(|queue| queue.group.ready.len() == 0) {
                return Err(not_found(namespace, name));
            }
        }
        let (id, created) = self.open_for(namespace, name, command.end, command.create.as_ref())?;
        let queue = self.queues.get(&id).ok_or(Rejection::MessageNotFound)?;
        let was_empty = queue.group.ready.len() == 0;
        let first = TimedOffset {
            time: self.context.wall_now,
            offset: self.context.messages[queue.kept.unwrap_or(queue.source)].next_offset,
        };
        if !command.publish.runs.is_empty()
            && let Outcome::Published { accepted, refused } =
                self.publish_checked(at, &command.publish, headers, None)?
        {
            let mut reasons = refused.into_iter().map(|item| item.rejection);
            if let Some(rejection) = reasons.find(|why| *why != Rejection::BatchRefused) {
                if created {
                    self.remove_with_all(id);
                }
                return Err(rejection);
            }
            self.shed_more_for(&accepted);
        }
        let mut length = 0;
        if let Some(end) = command.end
            && let Some((queue, context)) = self.change(id)
        {
            if was_empty {
                queue.begin_list(end, created, context);
            }
            queue.place_at(end, first.offset, context);
            length = queue.group.ready.len();
            if created {
                self.follow_policy(id);
            }
        }
        Ok(Outcome::Pushed {
            created,
            first,
            length,
        })
    }

    /// Finds or creates the queue that messages are pushed to, at an end or else as a stream. Returns whether it is new.
    pub(super) fn open_for(
        &mut self,
        namespace: &str,
        name: &str,
        end: Option<End>,
        create: Option<&Labels>,
    ) -> Result<(QueueId, bool), Rejection> {
        let found = match end {
            None => self.find_kept(namespace, name).map(|(id, _)| id),
            Some(end) => self.find_work_queue(namespace, name).and_then(|queue| {
                let is_empty = queue.group.ready.len() == 0;
                let fits = self.has(PUSHES_AT_BOTH_ENDS) || is_empty || !queue.is_exit(end);
                check(fits, "end", "be the end at which the list is filled").map(|()| queue.id)
            }),
        };
        let (Err(Rejection::QueueNotFound { .. }), Some(labels)) = (&found, create) else {
            return found.map(|id| (id, false));
        };
        if let Ok(list) = self.find_target(namespace, name) {
            if !self.is_disposable(list) {
                return self.find_stream(namespace, name).map(|(id, _)| (id, false));
            }
            self.remove_with_all(list);
        }
        let creation = Creation::Queue(CreateQueue {
            namespace: namespace.into(),
            queue: name.into(),
            settings: QueueSettings {
                kind: end.map_or(QueueKind::Stream, |_| QueueKind::Work),
                ..QueueSettings::default()
            },
        });
        self.create_with_labels(&creation, labels, Strictness::Lenient)?;
        Ok((self.find_target(namespace, name)?, true))
    }

    /// Finds a work queue that is not exclusive.
    pub(super) fn find_work_queue(&self, namespace: &str, name: &str) -> Result<&Queue, Rejection> {
        let queue = self.queues.get(&self.find_target(namespace, name)?);
        let queue = queue.ok_or_else(|| not_found(namespace, name))?;
        if queue.is_stream() {
            return Err(Rejection::GroupRequired {
                namespace: namespace.into(),
                stream: name.into(),
            });
        }
        queue.check_shared().map(|()| &**queue)
    }

    /// Like `find_stream`, but a list without elements does not exist.
    pub(super) fn find_kept(
        &self,
        namespace: &str,
        name: &str,
    ) -> Result<(QueueId, Source), Rejection> {
        self.find_stream(namespace, name).map_err(|rejection| {
            match self.find_work_queue(namespace, name) {
                Ok(queue) if queue.is_empty_list() => not_found(namespace, name),
                _ => rejection,
            }
        })
    }
}

pub(super) fn not_found(namespace: &str, name: &str) -> Rejection {
    Rejection::QueueNotFound {
        namespace: namespace.into(),
        queue: name.into(),
    }
}

pub(super) fn check_publish(command: &Push, version: u32) -> Result<(), Rejection> {
    let publish = &command.publish;
    let is_plain = publish.atomic
        && publish.producer.is_none()
        && publish.request.is_none()
        && publish.takes.is_none()
        && publish.keys.is_empty()
        && publish.deduplication_ids.is_empty()
        && publish.runs.iter().all(|run| {
            run.exchange.is_empty()
                && run.routing_key == command.queue
                && run.timing == Timing::default()
        });
    check(
        is_plain,
        "publish",
        "be a plain atomic publish to the queue",
    )?;
    match publish.runs.is_empty() {
        true => Ok(()),
        false => check_push(publish, version),
    }
}
