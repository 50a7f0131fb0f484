//! The declaration of a queue or a stream.

pub(crate) mod arguments;

use std::time::Duration;

use serde_json::Value;
use ticketrail_api::v1::{self, QueueKind, QueueSettings};

use self::arguments::{
    CONSUMER_TIMEOUT, EFFECTIVE, MAX_PRIORITY, OVERFLOW, PRIORITY_DISTINCT_MAX, STORAGE_HINTS,
    TYPE, consumer_timeout_ms, from_settings, to_settings,
};
pub use self::arguments::{QueueType, parse_age};
use crate::declaration::{self, Arguments, Labels, Translation, check_same};
use crate::error::{Inequivalent, Refusal};

/// On a namespace, the type of the queues that are declared without one. On a queue, the default type under which it was declared
/// or imported: its programs may leave that type out.
pub const DEFAULT_TYPE_LABEL: &str = "tr.amqp.default_queue_type";
/// The `x-consumer-timeout` of an imported queue, in ms, if a policy has set or lowered it.
pub(crate) const CONSUMER_TIMEOUT_LABEL: &str = "tr.amqp.consumer_timeout_ms";

/// What the declaration of a queue asks of its consumers, beside its settings.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ConsumerRules {
    /// The type of the queue. `None` if AMQP did not declare it.
    pub queue_type: Option<QueueType>,
    /// How long a delivery may stay unsettled.
    pub timeout: Option<Duration>,
}

impl ConsumerRules {
    /// The rules of the queue with these labels.
    #[must_use]
    pub fn of(labels: &Labels) -> Self {
        let Some((_, _, arguments)) = declaration::from_labels(labels) else {
            return Self::default();
        };
        let of_policy = labels
            .get(CONSUMER_TIMEOUT_LABEL)
            .and_then(|ms| ms.parse().ok());
        let timeout_ms = of_policy.or(consumer_timeout_ms(&arguments).ok().flatten());
        Self {
            queue_type: Some(named_type(&arguments).unwrap_or_default()),
            timeout: timeout_ms.map(Duration::from_millis),
        }
    }
}

/// A queue as a client of RabbitMQ declares it.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Queue {
    /// Only compared: every queue survives a restart, unless it is exclusive.
    pub durable: bool,
    /// It belongs to one connection. The caller sees to that: it is no setting, and is not compared here.
    pub exclusive: bool,
    /// It is deleted when its last consumer leaves.
    pub auto_delete: bool,
    /// Its arguments.
    pub arguments: Arguments,
}

impl Queue {
    /// The declaration that made a queue. If AMQP did not declare it, a declaration that fits its settings.
    #[must_use]
    pub fn of(queue: &v1::Queue) -> Self {
        let (durable, auto_delete, arguments) = declaration::from_labels(&queue.labels)
            .unwrap_or_else(|| {
                let settings = own_settings(queue).cloned().unwrap_or_default();
                let mut arguments = from_settings(&settings);
                if settings.kind() == QueueKind::Stream {
                    arguments.insert(TYPE.to_owned(), QueueType::Stream.word().into());
                }
                (!queue.exclusive, settings.auto_delete, arguments)
            });
        Self {
            durable,
            exclusive: queue.exclusive,
            auto_delete,
            arguments,
        }
    }

    /// The type that the arguments name.
    #[must_use]
    pub fn queue_type(&self) -> QueueType {
        named_type(&self.arguments).unwrap_or_default()
    }

    /// This declaration with the default type of its namespace. `None` if it names a type, or does not suit that one.
    #[must_use]
    pub fn with_default_type(&self, word: &str) -> Option<Self> {
        let kind = QueueType::from_word(word).filter(|kind| *kind != QueueType::Classic)?;
        if self.arguments.contains_key(TYPE) || !self.is_durable() || self.auto_delete {
            return None;
        }
        let mut typed = self.clone();
        typed.arguments.insert(TYPE.to_owned(), kind.word().into());
        typed.translate().is_ok().then_some(typed)
    }

    /// What to create for this declaration.
    ///
    /// # Errors
    /// An argument is invalid or not supported, or does not suit the queue's type.
    pub fn translate(&self) -> Result<Translation<QueueSettings>, Refusal> {
        let settings = QueueSettings {
            auto_delete: self.auto_delete,
            ..to_settings(&self.arguments)?
        };
        if settings.kind() == QueueKind::Stream && (self.exclusive || self.auto_delete) {
            let flag = if self.exclusive {
                "exclusive"
            } else {
                "auto_delete"
            };
            return Err(Refusal::invalid(flag, "a stream cannot have this flag"));
        }
        consumer_timeout_ms(&self.arguments)?;
        let is_known = |name: &str| {
            [TYPE, CONSUMER_TIMEOUT].contains(&name) || compared().any(|known| known == name)
        };
        let ignored = self.arguments.keys().filter(|name| !is_known(name));
        Ok(Translation {
            settings,
            labels: declaration::to_labels(self.is_durable(), self.auto_delete, &self.arguments),
            ignored: ignored.cloned().collect(),
        })
    }

    /// A warning, if the declaration asks for more priorities than a queue has.
    #[must_use]
    pub fn missing_priorities(&self) -> Option<String> {
        let asked = self.arguments.get(MAX_PRIORITY).and_then(Value::as_u64)?;
        (asked > PRIORITY_DISTINCT_MAX).then(|| {
            format!(
                "`{MAX_PRIORITY}` is {asked}, but the priorities from {PRIORITY_DISTINCT_MAX} on are equal; use 0 to {PRIORITY_DISTINCT_MAX}"
            )
        })
    }

    /// Checks that this declaration, which [`translate`](Self::translate) has accepted, fits an existing queue.
    ///
    /// If AMQP declared the queue, each argument must equal that declaration, or the current setting if it has been changed.
    /// Any other queue must have each value that this declaration names: in `settings`, or in one of the `earlier` settings
    /// that an operator has changed since.
    ///
    /// # Errors
    /// The first flag or argument that differs.
    pub fn check_fits(
        &self,
        settings: &QueueSettings,
        earlier: &[QueueSettings],
        labels: &Labels,
    ) -> Result<(), Inequivalent> {
        let Some((durable, auto_delete, arguments)) = declaration::from_labels(labels) else {
            return self.check_settings(settings, earlier);
        };
        Inequivalent::check("durable", self.is_durable(), durable)?;
        Inequivalent::check("auto_delete", self.auto_delete, auto_delete)?;
        let current = named_type(&arguments).unwrap_or_default();
        let is_implied = !self.arguments.contains_key(TYPE)
            && labels
                .get(DEFAULT_TYPE_LABEL)
                .is_some_and(|word| word == current.word());
        if !is_implied {
            Inequivalent::check(TYPE, self.queue_type().word(), current.word())?;
        }
        let (wanted, declared) = (normalized(&self.arguments), normalized(&arguments));
        let now = from_settings(settings);
        compared()
            .filter(|name| {
                now.get(*name) == declared.get(*name) || now.get(*name) != wanted.get(*name)
            })
            .try_for_each(|name| check_same(name, &self.arguments, &arguments))
    }

    /// The first flag or argument in which an existing queue differs from an imported one: in its declaration, or in its effect.
    #[must_use]
    pub fn difference(imported: &v1::DeclaredQueue, existing: &v1::Queue) -> Option<&'static str> {
        let (durable, auto_delete, arguments) = declaration::from_labels(&imported.labels)?;
        let declared = Self {
            durable,
            exclusive: false,
            auto_delete,
            arguments,
        };
        let settings = own_settings(existing)?;
        if let Err(inequivalent) = declared.check_fits(settings, &[], &existing.labels) {
            return Some(inequivalent.name);
        }
        let (wanted, current) = (
            from_settings(imported.settings.as_ref()?),
            from_settings(settings),
        );
        EFFECTIVE
            .into_iter()
            .find(|name| wanted.get(*name) != current.get(*name))
    }

    fn check_settings(
        &self,
        settings: &QueueSettings,
        earlier: &[QueueSettings],
    ) -> Result<(), Inequivalent> {
        let current = match (settings.kind(), self.queue_type()) {
            (QueueKind::Stream, _) => QueueType::Stream,
            (_, QueueType::Stream) => QueueType::Classic,
            (_, either) => either,
        };
        Inequivalent::check(TYPE, self.queue_type().word(), current.word())?;
        let all = || earlier.iter().chain([settings]);
        if self.auto_delete {
            Inequivalent::check("auto_delete", true, all().any(|one| one.auto_delete))?;
        }
        let mut wanted = normalized(&self.arguments);
        wanted.extend(
            self.arguments
                .get(OVERFLOW)
                .map(|policy| (OVERFLOW.to_owned(), policy.clone())),
        );
        let provides = |one: &QueueSettings, name: &str| match from_settings(one).get(name) {
            // A queue without a limit never overflows.
            None if name == OVERFLOW => true,
            // Such a queue tells all priorities apart.
            None if name == MAX_PRIORITY && !one.rabbitmq_rules => true,
            value => value == wanted.get(name),
        };
        let mut named = EFFECTIVE
            .into_iter()
            .filter(|name| self.arguments.contains_key(*name));
        match named.find(|name| !all().any(|one| provides(one, name))) {
            Some(name) => check_same(name, &self.arguments, &from_settings(settings)),
            None => Ok(()),
        }
    }

    /// RabbitMQ overlooks `durable` on an exclusive queue.
    fn is_durable(&self) -> bool {
        self.durable && !self.exclusive
    }
}

/// The settings of a queue without the values of its policy.
fn own_settings(queue: &v1::Queue) -> Option<&QueueSettings> {
    match &queue.policy {
        Some(policy) => policy.own_settings.as_ref(),
        None => queue.settings.as_ref(),
    }
}

/// Gives each value one spelling, such as `60s` for `1m`.
fn normalized(arguments: &Arguments) -> Arguments {
    from_settings(&to_settings(arguments).unwrap_or_default())
}

fn named_type(arguments: &Arguments) -> Option<QueueType> {
    QueueType::named_in(arguments).ok().flatten()
}

fn compared() -> impl Iterator<Item = &'static str> {
    EFFECTIVE.into_iter().chain(STORAGE_HINTS)
}
