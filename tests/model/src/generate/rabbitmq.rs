//! What clients of RabbitMQ need. In an episode that has it, commands are drawn as ever, and then get modes, flags and wider bounds.

use ticketrail_core::command::{
    AttachConsumer, Command, Declare, Fetch, QueueDeclaration, UpdateQueue,
};
use ticketrail_core::version::{FETCHED_OFFSETS, RABBITMQ_RULES, RUN_OPTIONS};
use ticketrail_core::{
    BindingRule, DeadLetter, HeaderMatch, QueueKind, QueueSettings, SessionId, SessionMode, limits,
};

use super::super::dice::Dice;
use super::super::state::Model;
use super::labels::{creation, labels};
use super::{Generator, run_options};

impl Generator {
    /// The command, and now and then another one behind it.
    pub(super) fn with_rabbitmq(&mut self, model: &Model, mut command: Command) -> Vec<Command> {
        if !self.habits.rabbitmq || model.version < RABBITMQ_RULES {
            return vec![command];
        }
        self.widen(model, &mut command);
        if let Some(creation) = creation(&command).filter(|_| self.dice.one_in(3)) {
            let labels = labels(&mut self.dice, false);
            command = Command::Declare(Declare { creation, labels });
        }
        let more = match self.dice.below(16) {
            0 | 1 if !model.sessions.is_empty() => {
                let (session, owner) = self.served(model);
                let queue = model
                    .sessions
                    .get(&session)
                    .map(|it| &model.queues[&it.queue]);
                let names = model.version >= FETCHED_OFFSETS && self.dice.one_in(2);
                let messages = queue
                    .filter(|_| names)
                    .into_iter()
                    .flat_map(|it| &it.messages);
                let named = messages.rev().take(12).filter(|_| self.dice.one_in(3));
                let offsets = named.map(|message| message.offset).collect();
                Some(Command::Fetch(Fetch {
                    session,
                    owner,
                    offsets,
                }))
            }
            2 if !model.forwarding().is_empty() => Some(self.forward(model)),
            _ => None,
        };
        let mut commands = Vec::from_iter([command].into_iter().chain(more));
        for command in commands.iter_mut().filter(|_| model.version >= RUN_OPTIONS) {
            run_options::add_to(&mut self.dice, model, command);
        }
        commands
    }

    fn widen(&mut self, model: &Model, command: &mut Command) {
        match command {
            Command::CreateQueue(c) => {
                let is_new = model.queue(&c.namespace, &c.queue).is_none();
                if is_new && c.settings.kind == QueueKind::Work || self.dice.one_in(4) {
                    self.widen_settings(&mut c.settings);
                }
            }
            Command::UpdateQueue(c) if self.dice.one_in(2) => self.widen_update(c),
            Command::DeleteQueue(c) => {
                c.if_unused = self.dice.one_in(2);
                c.ignores_leased = !c.if_unused;
            }
            Command::CreateExchange(c) => {
                c.settings.auto_delete = self.dice.one_in(2);
                c.settings.rabbitmq_rules = self.dice.one_in(2);
            }
            Command::DeleteExchange(c) => c.with_sources = self.dice.one_in(2),
            Command::CreateBinding(c) if self.dice.one_in(3) => {
                self.widen_rule(&mut c.binding.rule)
            }
            Command::AttachConsumer(c) => self.widen_attach(model, c),
            Command::SetPrefetch(c) => c.passive = self.dice.one_in(3),
            Command::Publish(c) if !c.runs.is_empty() && self.wrong() => {
                c.runs[0].timing.ttl_ms = Some(self.extreme_ms())
            }
            _ => {}
        }
    }

    fn widen_settings(&mut self, settings: &mut QueueSettings) {
        settings.auto_delete = self.dice.one_in(3);
        settings.max_priority = self.dice.maybe(3, |dice| *dice.pick(&[4, 5, 9, 31]));
        settings.rabbitmq_rules = !self.dice.one_in(4);
        match self.dice.below(16) {
            0 => settings.max_messages = Some(0),
            1 => settings.max_bytes = Some(0),
            2 => settings.message_ttl_ms = Some(self.extreme_ms()),
            3 => settings.idle_expiry_ms = Some(self.extreme_ms()),
            4..=7 => {
                settings.dead_letter = Some(DeadLetter {
                    exchange: String::new(),
                    routing_key: None,
                })
            }
            _ => {}
        }
    }

    fn extreme_ms(&mut self) -> u64 {
        let longest = limits::LONG_TTL_MS_MAX;
        *self.dice.pick(&[1, 300, longest, longest + 1])
    }

    fn widen_update(&mut self, c: &mut UpdateQueue) {
        let mut settings = QueueSettings::default();
        self.widen_settings(&mut settings);
        c.changes.auto_delete = self.dice.maybe(2, |_| settings.auto_delete);
        c.changes.max_priority = self.dice.maybe(2, |_| settings.max_priority);
        c.changes.rabbitmq_rules = self.dice.maybe(2, |_| settings.rabbitmq_rules);
    }

    fn widen_rule(&mut self, rule: &mut BindingRule) {
        if rule.headers.is_empty() {
            let patterns = ["", ".", "a.", "a..b", "a*", "#a.b", "#..*", ".#"];
            rule.key = self.dice.pick(&patterns).to_string();
            return;
        }
        let (strict, lenient) = (
            limits::BINDING_HEADERS_MAX,
            limits::LENIENT_BINDING_HEADERS_MAX,
        );
        let count = *self.dice.pick(&[0, 0, 0, strict + 1, lenient, lenient + 1]);
        rule.headers.extend((0..count).map(|k| HeaderMatch {
            name: k.to_string(),
            value: None,
        }));
        rule.headers.truncate(count);
    }

    fn widen_attach(&mut self, model: &Model, c: &mut AttachConsumer) {
        c.mode = mode(&mut self.dice);
        if self.dice.one_in(10) {
            c.prefetch = 0;
        }
        if c.exclusive && !self.dice.one_in(4) {
            let (mut settings, labels) = (self.settings(), labels(&mut self.dice, false));
            self.widen_settings(&mut settings);
            c.declaration = Some(Box::new(QueueDeclaration { settings, labels }));
            c.mode.passive = !self.dice.one_in(4);
        }
        c.queue_owner = match self.dice.one_in(6) {
            true => self.dice.maybe(2, |dice| SessionId(dice.below(5).into())),
            false => model
                .queue(&c.namespace, &c.queue)
                .and_then(|queue| queue.exclusive),
        };
    }
}

pub(super) fn mode(dice: &mut Dice) -> SessionMode {
    SessionMode {
        bound: dice.one_in(2),
        plain_turns: dice.one_in(2),
        sole: dice.one_in(8),
        passive: dice.one_in(5),
        key: None,
    }
}
