//! What keys promise, checked on the core alone and without the exact rules.
//!
//! No key has two holders. No message is granted while an earlier one of its key is unfinished, unless its holder has that, too, and
//! asked for so many. It looks after each entry, at the queues that granted a message with a key.

use std::collections::{BTreeMap, BTreeSet};

use ticketrail_core::command::{
    AsConsumer, Command, DELAY_QUEUE_PREFIX, Entry, Holder, SettleKind,
};
use ticketrail_core::{
    Event, Fence, Grant, KeyHash, Located, MessageId, MessageState, Offset, Outcome, Peeked,
    QueueId, SessionId, State, join_group, split_group,
};

use super::normal;

/// What entries have told about keys.
#[derive(Debug, Default)]
pub struct KeyOrder {
    /// The version before the entry.
    version: u32,
    messages: BTreeMap<MessageId, Keyed>,
    /// The last lease of each message with a key.
    leases: BTreeMap<(QueueId, Offset), Lease>,
    /// The highest `key_prefetch` that each session ever asked for.
    sessions: BTreeMap<SessionId, u32>,
    /// The queues whose `delivery_delay_ms` somebody asked to change, by namespace and name. A cancel may break the order there.
    /// So may a pop into a queue with a delay, which is listed here too.
    changed_delays: BTreeSet<(String, String)>,
    /// The messages that were deferred once, which gives up their place in the order.
    deferred: BTreeSet<(QueueId, Offset)>,
}

/// A message with a key, as it was published.
#[derive(Clone, Copy, Debug)]
struct Keyed {
    key: KeyHash,
    /// It takes its place when it is due, so nothing waits for it before.
    is_delayed: bool,
    /// It replaces another one, and may have got that one's place.
    replaces: bool,
    /// It corrects one that a group has given up, under that one's offset.
    corrects: bool,
}

#[derive(Debug)]
struct Lease {
    fence: Fence,
    holder: Holder,
    key_prefetch: u32,
}

impl KeyOrder {
    /// The core has applied an entry. Answers how many keys were checked that have more than one message.
    ///
    /// # Errors
    /// A promise is broken.
    pub fn after(
        &mut self,
        state: &State,
        entry: &Entry,
        outcomes: &[Outcome],
        events: &[Event],
    ) -> Result<u64, String> {
        let mut queues = BTreeSet::new();
        for (command, outcome) in entry.commands.iter().zip(outcomes) {
            self.see_published(command, outcome);
            match (command, outcome) {
                (Command::AttachConsumer(c), Outcome::Attached { .. }) => {
                    let most = self.sessions.entry(c.session).or_default();
                    *most = c.mode.key.map_or(c.key_prefetch, |_| u32::MAX).max(*most);
                }
                (Command::Settle(c), _) => {
                    for range in c.ranges.iter().filter(|it| it.kind == SettleKind::DEFER) {
                        let offsets =
                            (0..range.count.min(1_000)).map(|k| range.first_offset.plus(k.into()));
                        self.deferred.extend(offsets.map(|at| (range.queue, at)));
                    }
                }
                (Command::Receive(c), Outcome::Received { grants }) => {
                    let holder = Holder::Attempt(c.attempt.clone());
                    for grant in grants {
                        queues.extend(self.see_grant(grant, &holder, c.key_prefetch));
                    }
                }
                (Command::UpdateQueue(c), _) if c.changes.delivery_delay_ms.is_some() => {
                    self.changed_delays
                        .insert((c.namespace.clone(), c.queue.clone()));
                }
                // What is popped into a queue skips its delay, and has no history that says so.
                (Command::Pop(c), Outcome::Popped { .. }) => {
                    let target =
                        c.to.as_ref()
                            .and_then(|to| state.queue(&c.namespace, &to.queue));
                    if let Some(queue) = target.filter(|it| it.settings.delivery_delay_ms.is_some())
                    {
                        self.changed_delays
                            .insert((c.namespace.clone(), queue.name.to_owned()));
                    }
                }
                // What leaves a delay queue has no history that says so, and takes its place only now.
                (Command::ForwardDeadLetters(c), _) => {
                    for letter in &c.letters {
                        let source = state.queue_by_id(letter.at.queue);
                        if source.is_none_or(|queue| queue.name.starts_with(DELAY_QUEUE_PREFIX))
                            && let Some(keyed) = self.messages.get_mut(&letter.at.message)
                        {
                            keyed.is_delayed = true;
                        }
                    }
                }
                (Command::AsConsumer(c), Outcome::Held { messages, .. }) => {
                    queues.extend(self.see_held(state, c, messages));
                }
                _ => {}
            }
        }
        for event in events {
            if let Event::Delivered { session, grant, .. } = event {
                let most = self.sessions.get(session).copied().unwrap_or(1);
                queues.extend(self.see_grant(grant, &Holder::Session(*session), most));
            }
        }
        self.version = state.version();
        queues.into_iter().map(|id| self.check(state, id)).sum()
    }

    fn see_published(&mut self, command: &Command, outcome: &Outcome) {
        let (Outcome::Published { accepted, .. } | Outcome::Transacted { accepted, .. }) = outcome
        else {
            return;
        };
        let Some(publish) = command.publish().filter(|_| self.version >= 3) else {
            return;
        };
        let is_repeated = matches!(
            outcome,
            Outcome::Transacted {
                duplicate: true,
                ..
            }
        );
        if publish.keys.is_empty() || is_repeated {
            return;
        }
        let runs = publish.runs.iter();
        let runs: Vec<_> = runs.flat_map(|run| vec![run; run.count as usize]).collect();
        for range in accepted.iter().filter(|range| !range.duplicate) {
            let items = range.first_item..range.first_item + range.count;
            for (item, id) in items.zip(range.first_message_id.0..) {
                let run = runs[item as usize];
                let waits_at_exchange = run.options.routing.iter().any(|extra| extra.delay_ms > 0);
                let keyed = publish.key(item).map(|key| Keyed {
                    key,
                    is_delayed: run.timing.delay_ms > 0
                        || run.timing.deliver_at.is_some()
                        || waits_at_exchange,
                    replaces: publish.takes.is_some(),
                    corrects: publish.takes.is_some()
                        && split_group(&publish.runs[0].routing_key).1.is_some(),
                });
                self.messages
                    .extend(keyed.map(|keyed| (MessageId(id), keyed)));
            }
        }
    }

    /// The queue, if the grant has a new lease of a message with a key.
    fn see_grant(&mut self, grant: &Grant, holder: &Holder, key_prefetch: u32) -> Option<QueueId> {
        let mut queue = None;
        for one in normal::grants(grant) {
            let (at, fence) = ((one.queue, one.first_offset), one.first_fence);
            let is_new = fence > self.leases.get(&at).map_or(Fence(0), |last| last.fence);
            if is_new && self.messages.contains_key(&one.first_message_id) {
                let holder = holder.clone();
                let lease = Lease {
                    fence,
                    holder,
                    key_prefetch,
                };
                self.leases.insert(at, lease);
                queue = Some(one.queue);
            }
        }
        queue
    }

    /// The group, if it is still there. A named consumer learns no fences, so any later grant counts as new.
    fn see_held(&mut self, state: &State, c: &AsConsumer, messages: &[Located]) -> Option<QueueId> {
        let id = state
            .queue(&c.namespace, &join_group(&c.stream, &c.group))?
            .id;
        for message in messages {
            let lease = Lease {
                fence: Fence(0),
                holder: Holder::Attempt(c.consumer.clone().into()),
                key_prefetch: 1,
            };
            self.leases.insert((id, message.at.offset), lease);
        }
        Some(id)
    }

    fn check(&self, state: &State, id: QueueId) -> Result<u64, String> {
        let mut keys: BTreeMap<KeyHash, Vec<Peeked>> = BTreeMap::new();
        let is_ordered = state
            .queue_by_id(id)
            .is_some_and(|it| !it.settings.ignore_keys);
        for message in state.peek(id, None, Offset(0), usize::MAX) {
            if let Some(keyed) = self.messages.get(&message.message_id)
                && is_ordered
                && !self.deferred.contains(&(id, message.offset))
            {
                keys.entry(keyed.key).or_default().push(message);
            }
        }
        keys.retain(|_, messages| messages.len() > 1);
        for (key, messages) in &keys {
            let checked =
                self.check_holder(id, messages)
                    .and_then(|()| match self.has_owner(id, messages) {
                        // It keeps the later messages when it returns an earlier one.
                        true => Ok(()),
                        false => self.check_order(state, id, messages),
                    });
            checked.map_err(|what| format!("{key:?} of queue {id} {what}"))?;
        }
        Ok(keys.len() as u64)
    }

    fn has_owner(&self, id: QueueId, messages: &[Peeked]) -> bool {
        let in_flight = messages.iter().find(|m| m.state == MessageState::InFlight);
        let lease = in_flight.and_then(|m| self.leases.get(&(id, m.offset)));
        lease.is_some_and(|lease| lease.key_prefetch == u32::MAX)
    }

    /// `messages` are those of one key, by offset.
    fn check_holder(&self, id: QueueId, messages: &[Peeked]) -> Result<(), String> {
        let in_flight = messages
            .iter()
            .filter(|m| m.state == MessageState::InFlight);
        let leases = in_flight.map(|m| self.leases.get(&(id, m.offset)));
        let leases: Option<Vec<&Lease>> = leases.collect();
        let leases = leases.ok_or("has a message in flight that nobody got")?;
        if leases.iter().any(|lease| lease.holder != leases[0].holder) {
            return Err(format!("has two holders: {leases:?}"));
        }
        if leases
            .iter()
            .any(|l| leases.len() > l.key_prefetch as usize)
        {
            return Err(format!("has more in flight than was asked for: {leases:?}"));
        }
        Ok(())
    }

    /// `messages` are those of one key, by offset.
    fn check_order(&self, state: &State, id: QueueId, messages: &[Peeked]) -> Result<(), String> {
        let queue = state.queue_by_id(id).ok_or("is in no queue")?;
        if self
            .changed_delays
            .contains(&(queue.namespace.to_owned(), queue.name.to_owned()))
        {
            return Ok(());
        }
        // What a queue does not delay overtakes what it does.
        let skips_delay = |m: &Peeked| {
            queue.settings.delivery_delay_ms.is_some()
                && (!m.deaths.is_empty()
                    || m.redriven_by.is_some()
                    || self.messages[&m.message_id].is_delayed)
        };
        // What was given up once has lost its place, unless it held its key.
        let is_unfinished = |m: &&Peeked| {
            matches!(m.state, MessageState::Ready | MessageState::Delayed)
                && m.deaths.is_empty()
                && m.redriven_by.is_none()
                && !self.messages[&m.message_id].corrects
                && !self.messages[&m.message_id].is_delayed
        };
        let Some(first) = messages.iter().find(is_unfinished) else {
            return Ok(());
        };
        let mut later = messages
            .iter()
            .filter(|m| m.state == MessageState::InFlight && m.offset > first.offset);
        match later.find(|m| !self.messages[&m.message_id].replaces && !skips_delay(m)) {
            Some(later) => Err(format!("has {later:?} in flight before {first:?}")),
            None => Ok(()),
        }
    }
}
