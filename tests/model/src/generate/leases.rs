//! Receives, consumers and settles, rightful and not.

use std::net::SocketAddr;

use ticketrail_core::command::{
    AdmitNode, AttachConsumer, Command, DetachConsumer, NodeBooted, Receive, RetireNode,
    SessionsLost, SetPrefetch, Settle, SettleKind, SettleRange,
};
use ticketrail_core::{
    BootId, DiskId, Fence, NodeId, Offset, Owner, QueueId, SessionId, SessionMode, UserId, limits,
};

use super::super::state::{Model, Queue};
use super::Generator;

impl Generator {
    pub(super) fn receive(&mut self, model: &Model) -> Command {
        let (namespace, queue) = self.some_queue(model);
        let again = self.dice.below(8) == 0;
        let attempt = match again {
            true => self.attempts - self.dice.below(self.attempts.min(5) + 1),
            false => {
                self.attempts += 1;
                self.attempts
            }
        };
        let longest = limits::ATTEMPT_ID_BYTES_MAX;
        Command::Receive(Receive {
            namespace,
            queue,
            max_messages: match self.wrong() {
                true => *self.dice.pick(&[
                    0,
                    limits::RECEIVE_MESSAGES_MAX,
                    limits::RECEIVE_MESSAGES_MAX + 1,
                ]),
                false => u32::try_from(self.dice.between(1, self.habits.batch)).expect("few"),
            },
            lease_ms: match self.dice.below(4) {
                0 => Some(self.lease_ms()),
                _ => None,
            },
            attempt: match self.wrong() {
                true => vec![0; *self.dice.pick(&[0, longest, longest + 1])],
                false => attempt.to_be_bytes().to_vec(),
            },
            client: self.client(),
            consumer_name: String::new(),
            key_prefetch: 1,
            offsets: Vec::new(),
        })
    }

    /// Where a call comes from.
    fn client(&mut self) -> Option<SocketAddr> {
        let port = u16::try_from(self.dice.below(3)).expect("small");
        (port > 0).then(|| SocketAddr::from(([10, 0, 0, 7], port)))
    }

    fn lease_ms(&mut self) -> u64 {
        match self.wrong() {
            true => *self
                .dice
                .pick(&[0, limits::LEASE_MS_MAX, limits::LEASE_MS_MAX + 1, u64::MAX]),
            false => *self.dice.pick(&[1, 10, 400, 1_000, 2_500, 12_000]),
        }
    }

    fn session(&mut self) -> SessionId {
        SessionId(u128::from(self.dice.between(1, self.habits.names + 2)))
    }

    fn owner(&mut self) -> Owner {
        Owner {
            node: NodeId(self.dice.between(1, 3)),
            boot: BootId(self.dice.between(1, 3)),
            connection: self.dice.between(1, 3),
        }
    }

    fn prefetch(&mut self) -> u32 {
        match self.wrong() {
            true => *self
                .dice
                .pick(&[0, limits::PREFETCH_MAX, limits::PREFETCH_MAX + 1]),
            false => *self.dice.pick(&[1, 1, 2, 3, 10, 40]),
        }
    }

    fn prefetch_bytes(&mut self) -> Option<u64> {
        match (self.wrong(), self.dice.one_in(self.habits.choosy)) {
            (true, _) => Some(*self.dice.pick(&[0, 1, u64::MAX])),
            (_, true) => Some(*self.dice.pick(&[1, 1_500, 5_000, 20_000])),
            _ => None,
        }
    }

    fn consumer_priority(&mut self) -> i32 {
        let highest = limits::CONSUMER_PRIORITY_MAX;
        match (self.wrong(), self.dice.one_in(self.habits.choosy)) {
            (true, _) => *self
                .dice
                .pick(&[highest, highest + 1, -highest - 1, i32::MIN]),
            (_, true) => *self.dice.pick(&[-highest, 0, 1, 7]),
            _ => 0,
        }
    }

    pub(super) fn attach(&mut self, model: &Model) -> Command {
        let session = self.session();
        let known = model.sessions.get(&session);
        let at = known.and_then(|s| model.queues.get(&s.queue));
        let mut exclusive = self.dice.one_in(self.habits.exclusive);
        let (namespace, queue) = match at {
            Some(queue) if !self.wrong() => (queue.namespace.clone(), queue.name.clone()),
            _ if exclusive && !self.wrong() => (self.namespace(), self.own_queue_name()),
            _ => self.some_queue(model),
        };
        exclusive |= self.wrong();
        let owner = match known {
            Some(known) if self.dice.one_in(3) => known.owner,
            Some(known) if self.dice.one_in(3) => Owner {
                connection: known.owner.connection + 1,
                ..known.owner
            },
            _ => self.owner(),
        };
        Command::AttachConsumer(AttachConsumer {
            namespace,
            queue,
            session,
            owner,
            prefetch: self.prefetch(),
            prefetch_bytes: self.prefetch_bytes(),
            lease_ms: match self.dice.below(3) {
                0 => Some(self.lease_ms()),
                _ => None,
            },
            priority: self.consumer_priority(),
            client: self.client(),
            exclusive,
            consumer_name: String::new(),
            key_prefetch: 1,
            user: UserId::ANONYMOUS,
            mode: SessionMode::default(),
            declaration: None,
            queue_owner: None,
        })
    }

    /// A session and who serves it, or who believes so.
    pub(super) fn served(&mut self, model: &Model) -> (SessionId, Owner) {
        let session = self.session();
        match model.sessions.get(&session) {
            Some(known) if !self.wrong() => (session, known.owner),
            _ => (session, self.owner()),
        }
    }

    pub(super) fn set_prefetch(&mut self, model: &Model) -> Command {
        let (session, owner) = self.served(model);
        let prefetch = self.prefetch();
        Command::SetPrefetch(SetPrefetch {
            session,
            owner,
            prefetch,
            prefetch_bytes: self.prefetch_bytes(),
            passive: false,
        })
    }

    pub(super) fn detach(&mut self, model: &Model) -> Command {
        let (mut session, mut owner) = self.served(model);
        let mut sessions = model.sessions.iter();
        let busy = sessions.find(|(id, s)| model.queues[&s.queue].held_by(**id).len() > 1);
        if let (Some((id, known)), true) = (busy, self.dice.one_in(2)) {
            // Only of these it matters how they leave.
            (session, owner) = (*id, known.owner);
        }
        let release = self.dice.one_in(2);
        Command::DetachConsumer(DetachConsumer {
            session,
            owner,
            release,
            in_order: self.dice.one_in(2),
        })
    }

    pub(super) fn node_booted(&mut self) -> Command {
        let Owner { node, boot, .. } = self.owner();
        Command::NodeBooted(NodeBooted { node, boot })
    }

    pub(super) fn known_node(&mut self) -> Command {
        let node = self.owner().node;
        if self.dice.one_in(6) {
            return Command::RetireNode(RetireNode { node });
        }
        let disk = DiskId(self.dice.below(3).into());
        Command::AdmitNode(AdmitNode { node, disk })
    }

    pub(super) fn sessions_lost(&mut self, model: &Model) -> Command {
        let (_, owner) = self.served(model);
        let Owner { node, boot, .. } = owner;
        Command::SessionsLost(SessionsLost { node, boot })
    }

    pub(super) fn settle(&mut self, model: &Model) -> Command {
        let hung = SessionId(self.habits.hung.into());
        let served = self.dice.one_in(3).then(|| self.served(model));
        let (session, owner) = served.filter(|(session, _)| *session > hung).unzip();
        let owner = owner.filter(|_| self.dice.one_in(8));
        let ranges = match self.dice.below(200) {
            0 => Vec::new(),
            _ if self.fresh > 0 && self.dice.one_in(self.habits.at_once) => self.ack_at_once(),
            _ => (0..self.dice.between(1, 4))
                .map(|_| self.settle_range(model))
                .collect(),
        };
        Command::Settle(Settle {
            session,
            owner,
            ranges,
            reasons: Vec::new(),
        })
    }

    /// As for consumers that want no receipts.
    fn ack_at_once(&self) -> Vec<SettleRange> {
        let fresh = self.history.len().saturating_sub(self.fresh);
        let grants = self.history[fresh..].iter();
        let ack = |&(queue, first_offset, first_fence): &_| SettleRange {
            queue,
            first_offset,
            count: 1,
            first_fence,
            kind: SettleKind::Ack,
            reason: None,
        };
        grants.map(ack).collect()
    }

    pub(super) fn settle_range(&mut self, model: &Model) -> SettleRange {
        let kind = self.settle_kind();
        let current = match self.wrong() {
            true => None,
            false => self.current_leases(model),
        };
        let (queue, first_offset, first_fence, count) = match current {
            Some(lease) => lease,
            None => self.stale_leases(),
        };
        SettleRange {
            queue,
            first_offset,
            count,
            first_fence,
            kind,
            reason: None,
        }
    }

    fn current_leases(&mut self, model: &Model) -> Option<(QueueId, Offset, Fence, u32)> {
        let hung = SessionId(self.habits.hung.into());
        let queues = model.queues.values();
        let queues = queues.map(|queue| (queue.id, leases(queue, hung)));
        let queues = queues.filter(|(_, leases)| !leases.is_empty());
        let queues: Vec<_> = queues.collect();
        if queues.is_empty() {
            return None;
        }
        let (queue, leases) = self.dice.pick(&queues);
        // Most work in order.
        let place = match self.dice.one_in(2) {
            true => 0,
            false => self.dice.below(leases.len() as u64),
        };
        let place = usize::try_from(place).expect("a place");
        let (offset, fence) = leases[place];
        let most = self.dice.between(1, self.habits.batch);
        let row = (1..most).zip(&leases[place + 1..]);
        let row = row.take_while(|(k, (o, f))| o.0 == offset.0 + k && f.0 == fence.0 + k);
        let count = 1 + u32::try_from(row.count()).expect("few");
        Some((*queue, offset, fence, count))
    }

    fn stale_leases(&mut self) -> (QueueId, Offset, Fence, u32) {
        let count = self.dice.between(1, 3);
        let count = u32::try_from(count).expect("few");
        if self.history.is_empty() {
            return (QueueId(1), Offset(0), Fence(1), count);
        }
        let (queue, offset, fence) = *self.dice.pick(&self.history);
        match self.dice.below(20) {
            0 => (queue, offset, fence, 0),
            1 => (queue, offset, fence, u32::MAX),
            2 => (queue, Offset(u64::MAX), fence, count),
            3 => (queue, offset, Fence(u64::MAX), count),
            4 => (queue, offset, Fence(0), count),
            5 => (queue, offset, Fence(fence.0 + 1), count),
            6 => (queue, Offset(offset.0 + 1_000_000), fence, count),
            7 => (QueueId(queue.0 + 1), offset, fence, count),
            8 => (QueueId(0), offset, fence, count),
            _ => (queue, offset, fence, count),
        }
    }

    fn delay_ms(&mut self) -> Option<u64> {
        let longest = limits::DELAY_MS_MAX;
        match self.dice.below(4) {
            0 if self.wrong() => Some(*self.dice.pick(&[longest, longest + 1])),
            0 => Some(0),
            1 => Some(self.dice.between(1, 4_000)),
            _ => None,
        }
    }

    pub(super) fn settle_kind(&mut self) -> SettleKind {
        match self.dice.below(12) {
            0..=3 => SettleKind::Ack,
            4..=6 => SettleKind::Nack {
                delay_ms: self.delay_ms(),
            },
            7 | 8 => SettleKind::Reject,
            9 => SettleKind::Release {
                delay_ms: self.delay_ms().unwrap_or(0),
            },
            _ => SettleKind::Extend {
                lease_ms: self.lease_ms(),
            },
        }
    }
}

/// All leases but those of consumers that hang.
fn leases(queue: &Queue, hung: SessionId) -> Vec<(Offset, Fence)> {
    let held = queue.messages.iter();
    let held = held.filter(|m| m.holder().is_none_or(|holder| holder > hung));
    let held = held.filter_map(|m| Some((m.offset, m.grant(queue.id)?.first_fence)));
    held.collect()
}
