//! What clients of Service Bus need: keys with an owner, deferred messages, and writes that depend on a session.

use ticketrail_core::command::{
    AttachConsumer, Command, DetachConsumer, Fetch, Publish, PublishRun, Receive, RunOptions,
    Settle, SettleKind, SettleRange, Timing, Transact,
};
use ticketrail_core::version::KEY_OWNERS;
use ticketrail_core::{SessionId, SessionMode, UserId, limits};

use super::super::state::{Model, Queue};
use super::Generator;

impl Generator {
    /// Now and then one such command, for a queue that has messages with keys.
    pub(super) fn service_bus(&mut self, model: &Model) -> Option<Command> {
        if !self.habits.sqs || model.version < KEY_OWNERS {
            return None;
        }
        let has_keys = |queue: &&Queue| queue.messages.iter().any(|m| m.key.is_some());
        let queues = Vec::from_iter(model.queues.values().filter(has_keys));
        if queues.is_empty() {
            return None;
        }
        let queue = *self.dice.pick(&queues);
        match self.dice.below(8) {
            0 => self.own_a_key(model, queue),
            1 => self.defer(queue),
            2 => Some(self.receive_named(queue)),
            3..6 => self.as_owner(model),
            _ => None,
        }
    }

    fn own_a_key(&mut self, model: &Model, queue: &Queue) -> Option<Command> {
        let mode = SessionMode {
            bound: !self.wrong(),
            passive: true,
            key: Some(self.dice.pick(&queue.messages).key?),
            ..SessionMode::default()
        };
        Some(Command::AttachConsumer(AttachConsumer {
            namespace: queue.namespace.clone(),
            queue: queue.name.clone(),
            session: SessionId(u128::from(self.dice.below(u64::MAX)) << 32),
            owner: model.sessions.values().next()?.owner,
            prefetch: 0,
            prefetch_bytes: None,
            lease_ms: None,
            priority: 0,
            client: None,
            exclusive: false,
            consumer_name: String::new(),
            key_prefetch: 1,
            user: UserId::ANONYMOUS,
            mode,
            declaration: None,
            queue_owner: None,
        }))
    }

    fn defer(&mut self, queue: &Queue) -> Option<Command> {
        let grants = Vec::from_iter(queue.messages.iter().filter_map(|m| m.grant(queue.id)));
        let grant = (!grants.is_empty()).then(|| self.dice.pick(&grants))?;
        let range = SettleRange {
            queue: queue.id,
            first_offset: grant.first_offset,
            count: *self.dice.pick(&[1, 1, 2]),
            first_fence: grant.first_fence,
            kind: SettleKind::DEFER,
            reason: None,
        };
        Some(Command::Settle(Settle {
            session: None,
            owner: None,
            ranges: vec![range],
            reasons: Vec::new(),
        }))
    }

    fn receive_named(&mut self, queue: &Queue) -> Command {
        let deferred = queue.messages.iter().filter(|m| m.is_deferred()).take(2);
        let any = self.dice.pick(&queue.messages);
        Command::Receive(Receive {
            namespace: queue.namespace.clone(),
            queue: queue.name.clone(),
            max_messages: if self.wrong() { 1 } else { 3 },
            lease_ms: self.dice.maybe(2, |dice| *dice.pick(&[0, 700, 5_000])),
            attempt: self.dice.below(u64::MAX).to_le_bytes().into(),
            client: None,
            consumer_name: String::new(),
            key_prefetch: 1,
            offsets: deferred.chain([any]).map(|m| m.offset).collect(),
        })
    }

    fn as_owner(&mut self, model: &Model) -> Option<Command> {
        let owners = Vec::from_iter(
            model
                .sessions
                .iter()
                .filter(|(_, it)| it.mode.key.is_some()),
        );
        let (&session, state) = *(!owners.is_empty()).then(|| self.dice.pick(&owners))?;
        let (queue, owner) = (&model.queues[&state.queue], state.owner);
        let line = queue.line_of(state.mode.key?).into_iter();
        Some(match self.dice.below(8) {
            0 => Command::DetachConsumer(DetachConsumer {
                session,
                owner,
                release: self.dice.one_in(2),
                in_order: false,
            }),
            1 => Command::Transact(Transact {
                namespace: queue.namespace.clone(),
                request: None,
                settle: Settle {
                    session: Some(session),
                    owner: (!self.wrong()).then_some(owner),
                    ranges: Vec::new(),
                    reasons: Vec::new(),
                },
                publish: one_message(queue),
            }),
            choice => Command::Fetch(Fetch {
                session,
                owner,
                offsets: line
                    .skip(usize::from(choice == 2))
                    .take(3)
                    .map(|m| m.offset)
                    .collect(),
            }),
        })
    }
}

fn one_message(queue: &Queue) -> Publish {
    let run = PublishRun {
        exchange: String::new(),
        routing_key: queue.name.clone(),
        priority: limits::PRIORITY_DEFAULT,
        count: 1,
        bytes: 100,
        mandatory: false,
        timing: Timing::default(),
        options: RunOptions::NONE,
    };
    Publish {
        namespace: queue.namespace.clone(),
        producer: None,
        atomic: true,
        runs: vec![run],
        takes: None,
        request: None,
        keys: Vec::new(),
        deduplication_ids: Vec::new(),
        publisher: UserId::ANONYMOUS,
    }
}
