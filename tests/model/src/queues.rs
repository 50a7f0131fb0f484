//! The cluster's own commands, namespaces and queues.

use std::collections::{BTreeMap, BTreeSet};

use ticketrail_core::command::{
    Bootstrap, CreateNamespace, CreateQueue, DeleteNamespace, DeleteQueue, PurgeQueue, PurgeRest,
    SetVersion, UpdateQueue,
};
use ticketrail_core::event::{Event, SessionEnd};
use ticketrail_core::outcome::{Outcome, Rejection};
use ticketrail_core::row::Counters;
use ticketrail_core::version::PURGED_LEASES;
use ticketrail_core::{Exit, Offset, QueueId, QueueKind, QueueSettings, limits, split_group};

use super::settings::{
    check_group_settings, check_queue_settings, differences, filled_in, is_next_alone, overwrite,
};
use super::state::{Message, Model, Phase, Queue};
use super::streams::Stream;
use super::{Answer, normal::invalid};

/// Refuses a name that breaks the rules.
pub(super) fn check_name(field: &'static str, name: &str) -> Result<(), Rejection> {
    check_length(field, name)?;
    let good = !name.chars().any(char::is_control) && !name.starts_with(limits::RESERVED_PREFIX);
    if good {
        return Ok(());
    }
    Err(Rejection::InvalidName { field, must: "" })
}

pub(super) fn check_length(field: &'static str, name: &str) -> Result<(), Rejection> {
    match (1..=limits::NAME_BYTES_MAX).contains(&name.len()) {
        true => Ok(()),
        false => Err(Rejection::InvalidName { field, must: "" }),
    }
}

impl Model {
    pub(super) fn bootstrap(&mut self, c: &Bootstrap) -> Answer {
        let values = (c.cluster_id, c.hash_seed);
        match self.bootstrapped {
            Some(before) if before != values => Err(Rejection::AlreadyBootstrapped),
            Some(_) => Ok(Outcome::Done),
            None => {
                self.bootstrapped = Some(values);
                self.namespaces.push(limits::DEFAULT_NAMESPACE.to_owned());
                Ok(Outcome::Done)
            }
        }
    }

    pub(super) fn set_version(&mut self, c: &SetVersion) -> Answer {
        if c.version < self.version {
            let current = self.version;
            return Err(Rejection::VersionTooLow { current });
        }
        if !self.is_careful() {
            // So far nobody remembered how leases ended.
            let messages = self.queues.values_mut().flat_map(|q| &mut q.messages);
            for message in messages.filter(|m| !matches!(m.phase, Phase::Leased { .. })) {
                message.fence = None;
            }
        }
        self.version = c.version;
        Ok(Outcome::Done)
    }

    pub(super) fn need_namespace(&self, name: &str) -> Result<(), Rejection> {
        if self.namespaces.iter().any(|n| n == name) {
            return Ok(());
        }
        let namespace = name.to_owned();
        Err(Rejection::NamespaceNotFound { namespace })
    }

    pub(super) fn need_queue(&self, namespace: &str, name: &str) -> Result<&Queue, Rejection> {
        let ((stream, Some(group)), 3..) = (split_group(name), self.version) else {
            return self.need_target(namespace, name);
        };
        self.need_stream(namespace, stream)?;
        let found = self.queue(namespace, name);
        found.ok_or_else(|| Rejection::GroupNotFound {
            namespace: namespace.to_owned(),
            stream: stream.to_owned(),
            group: group.to_owned(),
        })
    }

    /// The same where it cannot be a group.
    pub(super) fn need_target(&self, namespace: &str, name: &str) -> Result<&Queue, Rejection> {
        self.need_namespace(namespace)?;
        let found = self.target(namespace, name);
        found.ok_or_else(|| Rejection::QueueNotFound {
            namespace: namespace.to_owned(),
            queue: name.to_owned(),
        })
    }

    pub(super) fn create_namespace(&mut self, c: &CreateNamespace) -> Answer {
        check_name("namespace", &c.namespace)?;
        if self.need_namespace(&c.namespace).is_ok() {
            return Ok(Outcome::Done);
        }
        if self.catalog.placed.contains_key(&c.namespace) {
            return Err(invalid("placement"));
        }
        if self.namespaces.len() >= limits::NAMESPACES_MAX {
            let limit = limits::NAMESPACES_MAX as u64;
            let what = "namespaces";
            return Err(Rejection::TooMany { what, limit });
        }
        self.namespaces.push(c.namespace.clone());
        self.catalog.changes();
        if self.serves_programs() {
            self.namespaces_made
                .insert(c.namespace.clone(), self.wall_now);
        }
        Ok(Outcome::Done)
    }

    pub(super) fn delete_namespace(&mut self, c: &DeleteNamespace) -> Answer {
        if c.namespace == limits::DEFAULT_NAMESPACE {
            return Err(invalid("namespace"));
        }
        self.need_namespace(&c.namespace)?;
        let queues = self.queues.values();
        let queues = queues.filter(|q| q.namespace == c.namespace && q.group.is_none());
        let queues = queues.count() as u64;
        let exchanges = self.exchanges.iter();
        let exchanges = exchanges.filter(|e| e.namespace == c.namespace).count() as u64;
        let schedules = self.schedules_in(&c.namespace);
        if queues > 0 || exchanges > 0 || schedules > 0 {
            return Err(Rejection::NamespaceNotEmpty {
                queues,
                exchanges,
                schedules,
            });
        }
        if let Some(part) = self.forget_some_producers(&c.namespace) {
            return Ok(part);
        }
        let before = self.producers.len();
        self.producers.retain(|_, p| p.namespace != c.namespace);
        if self.producers.len() < before {
            self.reached("producers forgotten with their namespace");
        }
        self.jobs.retain(|_, job| job.namespace != c.namespace);
        self.namespaces.retain(|n| *n != c.namespace);
        self.catalog.changes();
        self.namespaces_made.remove(&c.namespace);
        self.quotas.remove(&c.namespace);
        self.policies.remove(&c.namespace);
        self.used_at_quota.remove(&c.namespace);
        Ok(Outcome::Done)
    }

    /// Refuses a name that no queue, stream or group may have.
    pub(super) fn check_queue_name(
        &self,
        field: &'static str,
        name: &str,
    ) -> Result<(), Rejection> {
        let is_free = self.version >= 5 && !ticketrail_core::is_reserved(name);
        match name.strip_prefix("tr.").filter(|_| is_free) {
            Some(rest) => check_name(field, &format!("tr-{rest}")),
            None => check_name(field, name),
        }
    }

    pub(super) fn create_queue(&mut self, c: &CreateQueue) -> Answer {
        self.check_queue_name("queue", &c.queue)?;
        if c.settings.kind == QueueKind::Stream && self.version < 3 {
            return Err(invalid("settings.kind"));
        }
        check_queue_settings(&c.settings, self.version)?;
        self.need_namespace(&c.namespace)?;
        let settings = match self.is_careful() {
            true => c.settings.clone(),
            false => filled_in(c.settings.clone()),
        };
        if let Some(queue) = self.queue(&c.namespace, &c.queue) {
            return self.declare_again(queue.id, &settings);
        }
        self.check_one_more_queue(&c.namespace)?;
        let id = self.add_queue(&c.namespace, &c.queue, settings);
        Ok(queue_answer(&self.queues[&id], true))
    }

    pub(super) fn declare_again(&mut self, id: QueueId, settings: &QueueSettings) -> Answer {
        let queue = &self.queues[&id];
        let mut differs = differences(queue.own(), settings);
        differs.extend(queue.exclusive.map(|_| "exclusive"));
        if !differs.is_empty() {
            return Err(Rejection::QueueExists { differs });
        }
        self.keep_queue(id);
        Ok(queue_answer(&self.queues[&id], false))
    }

    pub(super) fn note_declaration(&mut self, c: &CreateQueue) -> Answer {
        let id = self.need_queue(&c.namespace, &c.queue)?.id;
        let all = &mut self.queue_mut(id).declarations;
        if !all.is_empty() && !all.contains(&c.settings) {
            all.push(c.settings.clone());
        }
        if all.len() > limits::DECLARATIONS_MAX {
            all.remove(1);
        }
        Ok(Outcome::Done)
    }

    /// Makes a queue that is not there yet.
    pub(super) fn add_queue(
        &mut self,
        namespace: &str,
        name: &str,
        settings: QueueSettings,
    ) -> QueueId {
        self.last_queue += 1;
        let mut queue = Queue {
            id: QueueId(self.last_queue),
            namespace: namespace.to_owned(),
            name: name.to_owned(),
            stream: (settings.kind == QueueKind::Stream).then(Stream::default),
            group: None,
            positions: BTreeMap::new(),
            settings,
            declarations: Vec::new(),
            policy: None,
            revision: 1,
            created_at: (self.version >= 2).then_some(self.wall_now),
            exclusive: None,
            has_lost_owner: false,
            abandoned: None,
            used_at: self.lease_now,
            entrance: None,
            disposed_at: None,
            expires_at: None,
            messages: Vec::new(),
            next_offset: 0,
            last_fence: 0,
            settled: Vec::new(),
            attempts: Vec::new(),
            window: Vec::new(),
            records: BTreeMap::new(),
            line: Vec::new(),
            active: None,
            alone_next: false,
            last_delayed_with_key: None,
            owned: Vec::new(),
            kept_free: None,
            kept_free_until: None,
            allowed: 0,
            slowed_until: None,
            tally: Counters::default(),
            became_ready: false,
        };
        queue.allowed = queue.allowed_at_most();
        let id = queue.id;
        self.queues.insert(id, queue);
        id
    }

    pub(super) fn update_queue(&mut self, c: &UpdateQueue) -> Answer {
        let queue = self.need_queue(&c.namespace, &c.queue)?;
        let mut settings = queue.own().clone();
        overwrite(&mut settings, c.changes.clone());
        if !self.is_careful() {
            settings = filled_in(settings);
        }
        if c.revision.is_some_and(|wanted| wanted != queue.revision) {
            let current = queue.revision;
            return Err(Rejection::RevisionMismatch { current });
        }
        if settings.paused {
            queue.refuse_stream()?;
        }
        match split_group(&queue.name) {
            (stream, Some(_)) => check_group_settings(stream, &settings, self.version)?,
            (_, None) => check_queue_settings(&settings, self.version)?,
        }
        if settings.partitions.unwrap_or(1) < queue.partition_count().into() {
            return Err(invalid("settings.partitions"));
        }
        if settings.ignore_keys != queue.own().ignore_keys {
            return Err(invalid("settings.ignore_keys"));
        }
        let with_new_expiry = QueueSettings {
            idle_expiry_ms: settings.idle_expiry_ms,
            ..queue.own().clone()
        };
        if settings != with_new_expiry {
            queue.need_positions(false)?;
        }
        if queue.stream.is_none() {
            queue.check_limits(queue.own(), &settings)?;
            self.check_limits_in_effect(queue, &settings)?;
        }
        let (id, keeps_declarations) = (queue.id, self.version >= 4);
        let queue = self.queue_mut(id);
        let before = queue.own().clone();
        queue.revision += u64::from(before != settings);
        if keeps_declarations && before != settings && queue.declarations.is_empty() {
            queue.declarations.push(before);
        }
        self.set_own(id, settings);
        Ok(queue_answer(&self.queues[&id], false))
    }

    pub(super) fn put_into_effect(&mut self, id: QueueId, settings: QueueSettings) {
        if self.queues[&id].settings.idle_expiry_ms != settings.idle_expiry_ms {
            self.use_queue(id);
        }
        if self.queues[&id].settings.paused && !settings.paused {
            self.came_at_last(id);
        }
        if self.queues[&id].abandoned.is_some()
            && self.queues[&id].settings.auto_delete
            && !settings.auto_delete
        {
            self.keep_queue(id);
        }
        let queue = self.queue_mut(id);
        let is_changed = queue.settings != settings;
        let has_new_rate = queue.settings.rate != settings.rate;
        let may_receive = (queue.settings.paused && !settings.paused)
            || (queue.settings.single_active_consumer && !settings.single_active_consumer)
            || has_new_rate;
        queue.became_ready |= may_receive;
        queue.settings = settings;
        if has_new_rate {
            queue.allowed = queue.allowed_at_most();
            queue.slowed_until = None;
        }
        if is_changed {
            self.cut(id);
        }
    }

    pub(super) fn delete_queue(&mut self, c: &DeleteQueue) -> Answer {
        let queue = self.need_queue(&c.namespace, &c.queue)?;
        let (id, messages) = (queue.id, queue.size() as u64 + self.lag_of_positions(queue));
        let leased = queue
            .messages
            .iter()
            .filter(|m| matches!(m.phase, Phase::Leased { .. }));
        let counts_as_empty = c.ignores_leased && leased.count() as u64 == messages;
        if c.if_unused {
            self.refuse_used(id)?;
        }
        if c.if_empty && messages > 0 && !counts_as_empty {
            return Err(Rejection::QueueNotEmpty { messages });
        }
        Ok(self.delete_in_parts(id))
    }

    /// Deletes a queue with its groups, or as much of them as one command may.
    pub(super) fn delete_in_parts(&mut self, id: QueueId) -> Outcome {
        let queue = &self.queues[&id];
        let messages = queue.size() as u64 + self.lag_of_positions(queue);
        for group in self.groups_of(id) {
            if self.delete_part_of_queue(group).is_some() {
                let (messages, bindings) = (0, 0);
                return Outcome::PartlyDeleted { messages, bindings };
            }
            self.reached("group gone with its stream");
            self.remove_queue(group);
        }
        if let Some(part) = self.delete_part_of_queue(id) {
            return part;
        }
        let bindings = self.remove_queue(id);
        Outcome::Deleted { messages, bindings }
    }

    /// Removes a queue with all that is on it; how many bindings led to it.
    pub(super) fn remove_queue(&mut self, id: QueueId) -> u64 {
        for session in self.sessions_on(id) {
            self.tell_lost(session);
            self.forget_session(session, SessionEnd::QueueDeleted);
        }
        if self.version >= 5 && self.queues[&id].settings.kind == QueueKind::Stream {
            self.sequence_losses.stream_deleted_at = Some(self.wall_now);
        }
        let Queue {
            namespace, name, ..
        } = self.queues.remove(&id).expect("the caller saw the queue");
        let bindings = self.unbind_queue(&namespace, &name);
        if bindings > 0 {
            self.reached("bindings gone with their queue");
        }
        self.events.push(Event::QueueDeleted {
            queue: id,
            namespace,
            name,
        });
        bindings
    }

    pub(super) fn purge_queue(&mut self, c: &PurgeQueue) -> Answer {
        let queue = self.need_queue(&c.namespace, &c.queue)?;
        if queue.group.is_some() {
            return Err(invalid("queue"));
        }
        let id = queue.id;
        let kept = match c.rest {
            None => self.purge_below(id, Offset(u64::MAX), "cut by a purge"),
            Some(_) => 0,
        };
        let queue = &self.queues[&id];
        let now = PurgeRest {
            queue: id,
            below: Offset(queue.next_offset),
        };
        let rest = c.rest.unwrap_or(now);
        let mut wanted = Vec::new();
        if rest.queue == id {
            let include_parked = c.include_parked && self.is_careful();
            wanted = queue.to_purge(c.include_delayed, include_parked);
            wanted.retain(|m| m.offset < rest.below);
        }
        let first = queue.first_to_purge(&wanted);
        let mut all = first.len() == wanted.len();
        if !all {
            self.reached("purges that leave a rest");
        }
        let mut messages = kept + self.remove_purged(id, &first);
        if all && rest.queue == id && c.include_leased && self.version >= PURGED_LEASES {
            let offsets = |model: &Self, is_wanted: fn(&Message) -> bool| -> Vec<Offset> {
                let wanted = model.queues[&id].messages.iter().filter(|m| is_wanted(m));
                wanted
                    .map(|m| m.offset)
                    .filter(|at| *at < rest.below)
                    .collect()
            };
            let (ended, more) = self.take_from_holders(id, offsets(self, Message::is_leased));
            if ended > 0 {
                self.reached("purges of messages in flight");
            }
            messages += self.remove_purged(id, &offsets(self, |m| m.phase == Phase::Ready));
            if c.include_delayed {
                messages += self.remove_purged(id, &offsets(self, Message::is_deferred));
            }
            all = !more;
        }
        let rest = (!all).then_some(rest);
        Ok(Outcome::Purged { messages, rest })
    }

    fn remove_purged(&mut self, id: QueueId, offsets: &[Offset]) -> u64 {
        self.withdraw_ids(id, offsets);
        self.record_exits(id, offsets, Exit::Deleted);
        let queue = self.queue_mut(id);
        queue.take_all(offsets);
        queue.tally.purged += offsets.len() as u64;
        offsets.len() as u64
    }
}

impl Queue {
    /// What a purge removes, in its order.
    pub(super) fn to_purge(&self, include_delayed: bool, include_parked: bool) -> Vec<&Message> {
        let is_ready = |m: &&Message| m.phase == Phase::Ready;
        let is_delayed = |m: &&Message| matches!(m.phase, Phase::Delayed { .. });
        let is_scheduled = |m: &&Message| matches!(m.phase, Phase::Scheduled { .. });
        let all = || self.messages.iter();
        let mut wanted: Vec<&Message> = all().filter(is_ready).collect();
        if include_delayed {
            wanted.extend(all().filter(is_delayed));
            wanted.extend(all().filter(is_scheduled));
        }
        if include_parked {
            wanted.extend(all().filter(|m| m.is_parked()));
        }
        wanted
    }

    /// Those that one command removes, in their order: so many at most, in so many neighbourhoods of one kind. Each parked one is alone.
    /// A neighbourhood ends with its first key, and a message that has become the head meanwhile counts as one.
    pub(super) fn first_to_purge(&self, wanted: &[&Message]) -> Vec<Offset> {
        let (mut first, mut gone) = (Vec::new(), BTreeSet::new());
        let mut neighbourhoods = 0;
        let (mut before, mut key_before) = (None, None);
        for message in wanted {
            let line = message.key.filter(|_| message.is_aside());
            let line = line.map_or_else(Vec::new, |key| self.line_of(key));
            let mut ahead = line.iter().take_while(|m| m.offset != message.offset);
            let is_aside = ahead.any(|m| !gone.contains(&m.offset));
            let moved_up = message.is_aside() && !is_aside;
            let alone = message.alone || moved_up && is_next_alone(&self.settings, message);
            let ready = message
                .is_ready()
                .then_some((message.priority, alone, is_aside));
            let kind = |offset: u64| Some((offset, message.phase, ready));
            let has_ended = key_before.is_some() && (key_before != message.key || moved_up);
            if before != kind(message.offset.0) || message.is_parked() || has_ended {
                neighbourhoods += 1;
            }
            let enough = first.len() as u64 == limits::PURGE_MESSAGES_MAX;
            if enough || neighbourhoods > limits::PURGE_SPANS_MAX {
                break;
            }
            first.push(message.offset);
            gone.extend(message.key.map(|_| message.offset));
            (before, key_before) = (kind(message.offset.0 + 1), message.key);
        }
        first
    }
}

pub(super) fn queue_answer(queue: &Queue, created: bool) -> Outcome {
    Outcome::Queue {
        id: queue.id,
        revision: queue.revision,
        created,
    }
}
