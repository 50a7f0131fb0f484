//! Lists: pushes, pops and trims by place, and the times at which lists and streams are deleted.

use std::cmp::Reverse;

use ticketrail_core::command::{
    CreateLabelled, CreateQueue, Creation, DeleteQueue, Expire, Pop, PopTarget, Publish,
    PublishRun, Push, Timing, TrimList,
};
use ticketrail_core::outcome::{Outcome, Rejection};
use ticketrail_core::{
    Destination, End, Exit, Happened, Labels, Located, Offset, Position, QueueId, QueueKind,
    QueueSettings, TimedOffset, Traced, limits,
};

use super::state::{Message, Model, Queue};
use super::{Answer, normal::invalid};

impl Model {
    pub(super) fn push(&mut self, position: Position, c: &Push) -> Answer {
        let (publish, has_runs) = (&c.publish, !c.publish.runs.is_empty());
        self.check_push(c)?;
        let (namespace, create) = (&publish.namespace, c.create.as_ref());
        self.finish_expiry(namespace, &c.queue)?;
        let (id, created) = self.open(position, (namespace, &c.queue), c.end, create)?;
        let was_empty = self.queues[&id].elements().is_empty();
        if c.only_if_filled && c.end.is_some() && was_empty && !created {
            return Err(not_found(namespace, &c.queue));
        }
        let (time, offset) = (self.wall_now, self.queues[&id].end());
        if has_runs
            && let Outcome::Published { accepted, refused } =
                self.publish_checked(position, publish)?
        {
            let mut reasons = refused.into_iter().map(|item| item.rejection);
            if let Some(reason) = reasons.find(|reason| *reason != Rejection::BatchRefused) {
                if created {
                    self.reached("push that deletes its queue again");
                    self.remove_queue(id);
                }
                return Err(reason);
            }
            self.accepted += accepted.len();
        }
        if was_empty {
            self.begin_list(id, c.end);
        }
        self.place_at(id, c.end, offset);
        Ok(Outcome::Pushed {
            created,
            first: TimedOffset { time, offset },
            length: self.queues[&id].elements().len() as u64,
        })
    }

    pub(super) fn check_push(&self, c: &Push) -> Result<(), Rejection> {
        if !is_plain(&c.publish, &c.queue) {
            return Err(invalid("publish"));
        }
        if !c.publish.runs.is_empty() {
            self.check_publish(&c.publish, limits::PLACES_PER_COMMAND_MAX)?;
        }
        Ok(())
    }

    /// Puts the messages from `first` on back, if they have arrived at the exit of a list.
    fn place_at(&mut self, id: QueueId, end: Option<End>, first: Offset) {
        let queue = self.queue_mut(id);
        if queue.entrance.is_some() && queue.entrance != end {
            for message in queue.messages.iter_mut().filter(|m| m.offset >= first) {
                message.priority = limits::PRIORITY_PUT_BACK;
            }
            self.reached("put back at the exit of a list");
        }
    }

    /// Steps 2 to 4 of a push: the queue, and whether it is new.
    fn open(
        &mut self,
        position: Position,
        (namespace, name): (&str, &str),
        end: Option<End>,
        create: Option<&Labels>,
    ) -> Result<(QueueId, bool), Rejection> {
        let (found, kind) = match end {
            Some(_) => (self.need_work_queue(namespace, name), QueueKind::Work),
            None => (self.need_named_stream(namespace, name), QueueKind::Stream),
        };
        let (Err(Rejection::QueueNotFound { .. }), Some(labels)) = (&found, create) else {
            let queue = &self.queues[&found?];
            let is_filled = queue.entrance.is_some() && !queue.elements().is_empty();
            return match is_filled && queue.entrance != end && self.version < 5 {
                true => Err(invalid("end")),
                false => Ok((queue.id, false)),
            };
        };
        if let Some(list) = self.target(namespace, name) {
            if !self.is_disposable(list) || self.is_bound(list) {
                return self.need_stream(namespace, name).map(|id| (id, false));
            }
            self.remove_queue(list.id);
            self.forget_labels();
            self.reached("empty list makes way for a stream");
        }
        let creation = Creation::Queue(CreateQueue {
            namespace: namespace.to_owned(),
            queue: name.to_owned(),
            settings: QueueSettings {
                kind,
                ..QueueSettings::default()
            },
        });
        let labels = labels.clone();
        self.create_labelled(position, &CreateLabelled { creation, labels })?;
        let id = QueueId(self.last_queue);
        self.queue_mut(id).entrance = end;
        self.follow_policies();
        Ok((id, true))
    }

    /// Step 6 of a push, for a queue that had no elements.
    fn begin_list(&mut self, id: QueueId, end: Option<End>) {
        let queue = self.queue_mut(id);
        if queue.entrance.is_some() {
            queue.entrance = end;
            self.lose_expiry(id);
        }
    }

    pub(super) fn pop(&mut self, position: Position, c: &Pop) -> Answer {
        if !(1..=limits::POP_QUEUES_MAX).contains(&c.queues.len()) {
            return Err(invalid("queues"));
        }
        check_count("count", c.count as usize)?;
        if c.to.is_some() && c.count != 1 {
            return Err(invalid("count"));
        }
        if let Some(to) = &c.to {
            self.finish_expiry(&c.namespace, &to.queue)?;
        }
        self.need_namespace(&c.namespace)?;
        for (queue, name) in (0..).zip(&c.queues) {
            let id = match self.need_work_queue(&c.namespace, name) {
                Err(Rejection::QueueNotFound { .. }) => continue,
                found => found?,
            };
            self.use_queue(id);
            let source = &self.queues[&id];
            let may_give = source.is_receivable() && !self.is_behind(source);
            let Some(first) = source.next_to_pop(c.end).filter(|_| may_give) else {
                continue;
            };
            let most = source.deliveries_allowed().min(c.count as usize);
            if self.is_unfetched(c, id, first) {
                return Err(invalid("fetched"));
            }
            let messages = match &c.to {
                Some(to) => vec![self.pop_into(position, id, first, to)?],
                None => (0..most).map_while(|_| self.pop_one(c, id)).collect(),
            };
            return Ok(Outcome::Popped { queue, messages });
        }
        let (queue, messages) = (0, Vec::new());
        Ok(Outcome::Popped { queue, messages })
    }

    fn is_unfetched(&self, c: &Pop, id: QueueId, offset: Offset) -> bool {
        let queue = &self.queues[&id];
        let message = queue.message(offset).expect("it is next").located();
        let packed_end = self.archive.row.as_ref().map_or(0, |row| row.packed_end);
        queue.tally.dead_lettered_in + queue.tally.redriven_in > 0
            && (message.body).is_some_and(|it| it.position.index < packed_end)
            && (c.fetched.as_ref()).is_some_and(|ids| !ids.contains(&message.id))
    }

    fn pop_one(&mut self, c: &Pop, id: QueueId) -> Option<Located> {
        let offset = self.queues[&id].next_to_pop(c.end);
        let offset = offset.filter(|it| !self.is_unfetched(c, id, *it))?;
        self.record_exits(id, &[offset], Exit::Acknowledged(None));
        let queue = self.queue_mut(id);
        queue.use_delivery();
        queue.tally.granted += 1;
        queue.tally.acknowledged += 1;
        let message = queue.take(offset);
        self.traced.push(Traced {
            first_message_id: Some(message.id),
            ..message.traced(id, Happened::Acknowledged)
        });
        self.reached(match message.key {
            Some(_) => "popped with a key",
            None => "popped",
        });
        Some(message.located())
    }

    fn pop_into(
        &mut self,
        position: Position,
        id: QueueId,
        offset: Offset,
        to: &PopTarget,
    ) -> Result<Located, Rejection> {
        let (namespace, create) = (
            self.queues[&id].namespace.clone(),
            to.create.then(Labels::default),
        );
        let (target, created) = self.open(
            position,
            (&namespace, &to.queue),
            Some(to.end),
            create.as_ref(),
        )?;
        let message = self.queues[&id].message(offset).expect("it is next");
        let (located, queue) = (message.located(), &self.queues[&target]);
        let first = queue.end();
        if target != id && !self.is_admitted && !queue.keeps_limits_with(message) {
            if created {
                self.remove_queue(target);
            }
            let (queue, never_fits) = (to.queue.clone(), false);
            return Err(Rejection::QueueFull { queue, never_fits });
        }
        if queue.elements().is_empty() {
            self.begin_list(target, Some(to.end));
        }
        self.reached(match target == id {
            true => "popped into its own queue",
            false => "popped into another queue",
        });
        self.queue_mut(id).use_delivery();
        self.move_message(id, offset, target);
        self.place_at(target, Some(to.end), first);
        Ok(located)
    }

    pub(super) fn trim_list(&mut self, c: &TrimList) -> Answer {
        let id = self.need_work_queue(&c.namespace, &c.queue)?;
        let queue = &self.queues[&id];
        let staying = queue.elements_at(c.start, c.stop).into_iter();
        let staying: std::collections::BTreeSet<Offset> = staying.map(|m| m.offset).collect();
        let ready = queue.messages.iter().filter(|m| m.is_ready());
        let going: Vec<Offset> = ready
            .map(|m| m.offset)
            .filter(|at| !staying.contains(at))
            .collect();
        let messages = going.len() as u64;
        if messages > limits::TRIMMED_PER_COMMAND_MAX && !self.is_admitted {
            return Err(invalid("start"));
        }
        if messages > 0 && !staying.is_empty() {
            self.reached("list trimmed");
        }
        self.withdraw_ids(id, &going);
        self.record_exits(id, &going, Exit::Deleted);
        let queue = self.queue_mut(id);
        queue.take_all(&going);
        queue.tally.purged += messages;
        Ok(Outcome::Purged {
            messages,
            rest: None,
        })
    }

    pub(super) fn set_expiry(&mut self, c: &Expire) -> Answer {
        if c.after_ms > Some(limits::AGE_MS_MAX) {
            return Err(invalid("after_ms"));
        }
        self.finish_expiry(&c.namespace, &c.queue)?;
        let queue = self.need_target(&c.namespace, &c.queue)?;
        if queue.is_empty_list() {
            return Err(not_found(&c.namespace, &c.queue));
        }
        if !queue.may_expire() {
            return Err(invalid("queue"));
        }
        let (id, new) = (queue.id, c.after_ms.map(|ms| self.lease_now.plus_ms(ms)));
        let changed = match queue.expires_at {
            None => c.when.unset,
            Some(old) if new.is_none_or(|new| new > old) => c.when.later,
            Some(_) => c.when.sooner,
        };
        if changed {
            self.queue_mut(id).expires_at = new;
            self.use_queue(id);
        }
        Ok(Outcome::ExpirySet { changed })
    }

    pub(super) fn finish_expiry(&mut self, namespace: &str, name: &str) -> Result<(), Rejection> {
        let at = self.target(namespace, name).and_then(|it| it.expires_at);
        if at.is_none_or(|at| at > self.lease_now) {
            return Ok(());
        }
        let deleted = self.delete_queue(&DeleteQueue {
            namespace: namespace.to_owned(),
            queue: name.to_owned(),
            if_empty: false,
            if_unused: false,
            ignores_leased: false,
        })?;
        self.forget_labels();
        match deleted {
            Outcome::Deleted { .. } => Ok(()),
            _ => Err(invalid("queue")),
        }
    }

    fn lose_expiry(&mut self, id: QueueId) {
        if self.queue_mut(id).expires_at.take().is_some() {
            self.reached("empty list loses its expiry");
            self.use_queue(id);
        }
    }

    /// At the end of an entry. To a list that the entry has not changed, this does nothing.
    pub(super) fn time_lists(&mut self) {
        let lists = self
            .queues
            .values()
            .filter(|queue| queue.entrance.is_some());
        for id in Vec::from_iter(lists.map(|queue| queue.id)) {
            if self.queues[&id].messages.is_empty() {
                self.lose_expiry(id);
            }
            let is_disposable = self.is_disposable(&self.queues[&id]);
            let new = self.lease_now.plus_ms(limits::EMPTY_LIST_MS);
            let list = self.queue_mut(id);
            list.disposed_at = is_disposable.then(|| list.disposed_at.unwrap_or(new));
        }
    }

    /// The time of a disposable list is over. True if it stays all the same.
    pub(super) fn spare_list(&mut self, id: QueueId) -> bool {
        let list = &self.queues[&id];
        let stays = self.is_bound(list) || !self.is_disposable(list);
        self.queue_mut(id).disposed_at = None;
        self.reached(match stays {
            true => "empty list spared",
            false => "empty list deleted",
        });
        stays
    }

    pub(super) fn is_disposable(&self, list: &Queue) -> bool {
        list.messages.is_empty()
            && self.sessions_on(list.id).is_empty()
            && *list.own() == QueueSettings::default()
    }

    pub(super) fn is_bound(&self, queue: &Queue) -> bool {
        let to = Destination::Queue(queue.name.clone());
        let here = self
            .exchanges
            .iter()
            .filter(|e| e.namespace == queue.namespace);
        here.flat_map(|e| &e.bindings)
            .any(|binding| binding.to == to)
    }

    pub(super) fn need_work_queue(
        &self,
        namespace: &str,
        name: &str,
    ) -> Result<QueueId, Rejection> {
        let queue = self.need_target(namespace, name)?;
        queue.refuse_stream()?;
        queue.refuse_others(None)?;
        Ok(queue.id)
    }

    /// As `need_stream`, for the commands to which an empty list is missing.
    pub(super) fn need_named_stream(
        &self,
        namespace: &str,
        name: &str,
    ) -> Result<QueueId, Rejection> {
        match self.need_target(namespace, name)?.is_empty_list() {
            true => Err(not_found(namespace, name)),
            false => self.need_stream(namespace, name),
        }
    }
}

impl Queue {
    /// Its elements from left to right; none unless it is a work queue.
    pub(super) fn elements(&self) -> Vec<&Message> {
        let mut all: Vec<&Message> = self.messages.iter().collect();
        all.retain(|m| m.is_ready() && self.group.is_none());
        all.sort_by_key(|m| match m.is_put_back() {
            true => -1 - i128::from(m.offset.0),
            false => m.offset.0.into(),
        });
        if self.entrance == Some(End::Left) {
            all.reverse();
        }
        all
    }

    pub(super) fn elements_at(&self, start: i64, stop: i64) -> Vec<&Message> {
        let all = self.elements();
        let wanted = places(all.len(), start, stop).into_iter();
        wanted.map(|place| all[place]).collect()
    }

    pub(super) fn may_expire(&self) -> bool {
        self.stream.is_some() || self.entrance.is_some() && self.abandoned.is_none()
    }

    pub(super) fn is_empty_list(&self) -> bool {
        self.entrance.is_some() && self.elements().is_empty()
    }

    fn next_to_pop(&self, end: End) -> Option<Offset> {
        let ready = self.messages.iter().filter(|m| m.is_ready());
        let next = match self.entrance == Some(end) || ready.clone().any(Message::is_put_back) {
            true if end == End::Left => self.elements().first().copied(),
            true => self.elements().pop(),
            false => ready
                .filter(|m| !m.is_aside())
                .min_by_key(|m| (Reverse(m.priority), m.offset)),
        };
        next.map(|m| m.offset)
    }
}

impl Message {
    pub(super) fn is_put_back(&self) -> bool {
        self.priority == limits::PRIORITY_PUT_BACK
    }

    pub(super) fn timed_offset(&self) -> TimedOffset {
        let (time, offset) = (self.published_at, self.offset);
        TimedOffset { time, offset }
    }

    pub(super) fn located(&self) -> Located {
        let (at, id, body) = (self.timed_offset(), self.id, Some(self.body));
        Located { at, id, body }
    }
}

/// The places `start..=stop` that a list of this length has.
pub(super) fn places(length: usize, start: i64, stop: i64) -> Vec<usize> {
    let [start, stop] = [start, stop].map(|at| if at < 0 { at + length as i64 } else { at });
    let is_wanted = |at: &usize| (start..=stop).contains(&(*at as i64));
    (0..length).filter(is_wanted).collect()
}

/// Refuses a number of messages that one command may not take or name.
pub(super) fn check_count(field: &'static str, count: usize) -> Result<(), Rejection> {
    match (1..=limits::PLACES_PER_COMMAND_MAX).contains(&count) {
        true => Ok(()),
        false => Err(invalid(field)),
    }
}

fn is_plain(c: &Publish, queue: &str) -> bool {
    let is_direct = |run: &PublishRun| {
        run.exchange.is_empty() && run.routing_key == queue && run.timing == Timing::default()
    };
    let is_anonymous = c.producer.is_none() && c.request.is_none() && c.takes.is_none();
    let has_no_hashes = c.keys.is_empty() && c.deduplication_ids.is_empty();
    c.atomic && is_anonymous && has_no_hashes && c.runs.iter().all(is_direct)
}

pub(super) fn not_found(namespace: &str, name: &str) -> Rejection {
    let (namespace, queue) = (namespace.to_owned(), name.to_owned());
    Rejection::QueueNotFound { namespace, queue }
}
