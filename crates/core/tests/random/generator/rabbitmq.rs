//! Random session modes, fetches and declarations by RabbitMQ's rules.

use ticketrail_core::command::*;
use ticketrail_core::*;

use super::Generator;

impl Generator {
    /// Fills in the entry's fields of version 4, and sometimes adds a `Fetch`.
    pub(super) fn add_rabbitmq(&mut self, state: &State, entry: &mut Entry) {
        for command in &mut entry.commands {
            self.widen(state, command);
        }
        let sessions: Vec<SessionView> = state.sessions().collect();
        if !sessions.is_empty() && self.random.one_in(5) {
            let SessionView { session, owner, .. } = self.random.pick(&sessions);
            let found = state.session(session).map(|it| it.queue);
            let messages = state.peek(found.unwrap_or(QueueId(0)), None, Offset(0), 20);
            let names = state.version() >= version::FETCHED_OFFSETS && self.random.one_in(2);
            let named = messages.iter().filter(|_| names && self.random.one_in(3));
            let offsets = named.map(|message| message.offset).collect();
            entry.commands.push(Command::Fetch(Fetch {
                session,
                owner,
                offsets,
            }));
        }
    }

    fn widen(&mut self, state: &State, command: &mut Command) {
        match command {
            Command::AttachConsumer(c) => self.widen_attach(state, c),
            Command::SetPrefetch(c) => c.passive = self.random.one_in(2),
            Command::CreateQueue(c) if c.settings.kind == QueueKind::Work => {
                self.widen_settings(&mut c.settings)
            }
            Command::DeleteQueue(c) => {
                c.if_unused = self.random.one_in(2);
                c.ignores_leased = !c.if_unused;
            }
            Command::CreateExchange(c) => {
                c.settings.auto_delete = self.random.one_in(2);
                c.settings.rabbitmq_rules = self.random.one_in(2);
            }
            Command::DeleteExchange(c) => c.with_sources = self.random.one_in(2),
            Command::CreateLabelled(c) if self.random.one_in(2) => {
                let CreateLabelled { creation, labels } = c.clone();
                *command = Command::Declare(Declare { creation, labels });
            }
            _ => {}
        }
    }

    fn widen_settings(&mut self, settings: &mut QueueSettings) {
        settings.auto_delete = self.random.one_in(4);
        settings.rabbitmq_rules = !self.random.one_in(4);
        settings.max_priority = self.random.one_in(3).then(|| self.from(4, 8));
        settings.delivery_delay_ms = self.random.one_in(5).then(|| self.from(1, 3_000));
        settings.no_isolation = self.random.one_in(5);
        if self.random.one_in(3) {
            settings.max_bytes = Some(self.number(20_000));
        }
    }

    fn widen_attach(&mut self, state: &State, c: &mut AttachConsumer) {
        c.mode = SessionMode {
            bound: self.random.one_in(2),
            plain_turns: self.random.one_in(2),
            sole: self.random.one_in(4),
            passive: self.random.one_in(4),
            key: None,
        };
        if c.exclusive && self.random.one_in(2) {
            let mut settings = self.settings();
            self.widen_settings(&mut settings);
            let labels = Labels::from_iter([("a", "b")]);
            c.declaration = Some(Box::new(QueueDeclaration { settings, labels }));
        }
        let owned = state.queues("default", None).find(|queue| queue.exclusive);
        if let Some(queue) = owned.filter(|_| self.random.one_in(3)) {
            (c.queue, c.queue_owner) = (queue.name.into(), queue.owner);
        }
    }
}
