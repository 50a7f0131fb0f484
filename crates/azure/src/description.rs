//! The attributes of one entity. Those that are settings of a queue are read from there, so that an operator's change shows. Labels keep
//! the others.

use std::collections::BTreeMap;
use std::time::Duration;

use ticketrail_api::v1;

use crate::attributes::*;
use crate::duration;
use crate::names::{DEAD_LETTERS, path_of};

/// The labels of a queue or an exchange.
pub type Labels = BTreeMap<String, String>;

/// The label that marks an entity. Its text is a [`Kind::word`].
pub const KIND_LABEL: &str = "tr.servicebus.kind";
/// Longer times to live and idle times count as none.
const TIME_MAX: Duration = Duration::from_secs(366 * 86_400);

/// The label for an attribute.
#[must_use]
pub fn label(attribute: &str) -> String {
    format!("tr.servicebus.{attribute}")
}

/// The attributes of a queue, a topic or a subscription.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Description {
    /// What it describes.
    pub kind: Kind,
    values: BTreeMap<&'static str, String>,
}

impl Description {
    /// The defaults.
    #[must_use]
    pub fn new(kind: Kind) -> Self {
        let default = |name| Some((name, attribute(name)?.0.to_owned()));
        let values = kind.elements().filter_map(default).collect();
        Self { kind, values }
    }

    /// Describes the queue `name`, or without `settings` an exchange.
    #[must_use]
    pub fn of(
        kind: Kind,
        name: &str,
        settings: Option<&v1::QueueSettings>,
        labels: &Labels,
    ) -> Self {
        let mut described = Self::new(kind);
        for (attribute, value) in &mut described.values {
            labels
                .get(&label(attribute))
                .into_iter()
                .for_each(|text| value.clone_from(text));
        }
        let Some(settings) = settings else {
            return described;
        };
        let target = settings.dead_letter.as_ref();
        let target = target.map(|it| {
            it.routing_key
                .clone()
                .filter(|_| it.exchange.is_empty())
                .unwrap_or(it.exchange.clone())
        });
        let target = target.filter(|it| *it != format!("{name}{DEAD_LETTERS}"));
        let deliveries = settings
            .max_deliveries
            .filter(|it| *it > 0)
            .unwrap_or(i32::MAX as u32);
        let keeps_expired = settings.dead_letter.is_some() && !settings.drop_expired;
        let spans = [
            (LOCK, settings.lease_duration),
            (TIME_TO_LIVE, settings.message_ttl),
            (IDLE, settings.idle_expiry),
            (WINDOW, settings.deduplication_window),
        ];
        let spans = spans.map(|(name, span)| Some((name, duration::write(span?.try_into().ok()?))));
        let others = [
            (DELIVERIES, deliveries.to_string()),
            (KEEPS_EXPIRED, keeps_expired.to_string()),
            (FORWARD_DEAD, target.unwrap_or_default()),
        ];
        for (name, text) in spans.into_iter().flatten().chain(others) {
            described
                .values
                .entry(name)
                .and_modify(|value| *value = text);
        }
        described
    }

    /// The value of an attribute; `None` if the entity has no such attribute.
    #[must_use]
    pub fn get(&self, attribute: &str) -> Option<&str> {
        self.values.get(attribute).map(String::as_str)
    }

    /// Sets an attribute. Returns `false` if the entity has no such attribute.
    ///
    /// # Errors
    /// The value is invalid, or asks for what we do not offer.
    pub fn set(&mut self, name: &str, text: &str) -> Result<bool, String> {
        let Some((value, (_, form))) = self.values.get_mut(name).zip(attribute(name)) else {
            return Ok(false);
        };
        *value = match name {
            FORWARD | FORWARD_DEAD => path_of(text),
            _ => form
                .check(text)
                .map_err(|must| format!("`{name}` must be {must}"))?,
        };
        if name == FORWARD && self.kind == Kind::Queue && !value.is_empty() {
            return Err("Ticketrail does not support `ForwardTo` on a queue; send to its target, or forward a subscription".to_owned());
        }
        Ok(true)
    }

    /// Refuses a change of what is fixed when an entity is created.
    ///
    /// # Errors
    /// It names that attribute.
    pub fn check_change_from(&self, before: &Self) -> Result<(), String> {
        match FIXED
            .into_iter()
            .find(|name| self.get(name) != before.get(name))
        {
            Some(name) => Err(format!(
                "`{name}` cannot be changed for an existing {}",
                self.kind.word()
            )),
            None => Ok(()),
        }
    }

    /// Refuses to promise larger messages than a node takes. The default promises nothing.
    ///
    /// # Errors
    /// It names the setting to raise.
    pub fn check_message_size(&self, bytes_max: usize) -> Result<(), String> {
        let given = self
            .get(MESSAGE_SIZE)
            .filter(|it| Some(*it) != Self::new(self.kind).get(MESSAGE_SIZE));
        let most = bytes_max / 1_024;
        match given.and_then(|it| it.parse::<usize>().ok()) > Some(most) {
            true => Err(format!(
                "`{MESSAGE_SIZE}` may be {most}; raise `limits.body_bytes_max` for more"
            )),
            false => Ok(()),
        }
    }

    /// Where a subscription's messages go in place of its queue.
    #[must_use]
    pub fn forward_to(&self) -> Option<&str> {
        self.get(FORWARD).filter(|it| !it.is_empty())
    }

    /// Where dead letters go in place of the entity's own dead-letter queue.
    #[must_use]
    pub fn forward_dead_letters_to(&self) -> Option<&str> {
        self.get(FORWARD_DEAD).filter(|it| !it.is_empty())
    }

    /// A duration; `None` if it is too long to have an effect.
    #[must_use]
    pub fn span(&self, attribute: &str) -> Option<Duration> {
        duration::parse(self.get(attribute)?).filter(|span| *span <= TIME_MAX)
    }

    /// A topic's exchange, which keeps the labels that it has.
    #[must_use]
    pub fn exchange(&self, name: &str, labels: Labels) -> v1::DeclaredExchange {
        let settings = v1::ExchangeSettings {
            r#type: v1::ExchangeType::Fanout.into(),
            ..Default::default()
        };
        v1::DeclaredExchange {
            name: name.to_owned(),
            settings: Some(settings),
            labels: self.labels(labels, &[]),
        }
    }

    /// The queue of a queue or a subscription, as a change of what is `there`. Only a new one comes with its dead-letter queue.
    /// A subscription detects duplicates for as long as its `topic` says.
    #[must_use]
    pub fn queues(
        &self,
        name: &str,
        there: Option<(v1::QueueSettings, Labels)>,
        topic: Option<&Self>,
        is_topic: impl Fn(&str) -> bool,
    ) -> Vec<v1::DeclaredQueue> {
        let plain = v1::QueueSettings {
            retry_backoff: Some(v1::RetryBackoff {
                base: Duration::ZERO.try_into().ok(),
                ..Default::default()
            }),
            no_isolation: true,
            max_priority: Some(4),
            ignore_keys: self.get(SESSIONS) != Some("true"),
            ..Default::default()
        };
        let span = |of: &Self, name| of.span(name).and_then(|it| it.try_into().ok());
        let own_target = format!("{name}{DEAD_LETTERS}");
        let dead_letters = there.is_none().then(|| v1::DeclaredQueue {
            name: own_target.clone(),
            settings: Some(v1::QueueSettings {
                lease_duration: span(self, LOCK),
                on_reject: v1::RejectPolicy::Park.into(),
                ignore_keys: true,
                ..plain.clone()
            }),
            ..Default::default()
        });
        let (exchange, routing_key) = match self.forward_dead_letters_to() {
            Some(topic) if is_topic(topic) => (topic.to_owned(), None),
            queue => (String::new(), Some(queue.map_or(own_target, str::to_owned))),
        };
        let (settings, labels) = there.unwrap_or((plain, Labels::new()));
        let settings = v1::QueueSettings {
            lease_duration: span(self, LOCK),
            max_deliveries: self.get(DELIVERIES).and_then(|it| it.parse().ok()),
            dead_letter: Some(v1::DeadLetterTarget {
                exchange,
                routing_key,
            }),
            on_reject: Default::default(),
            message_ttl: span(self, TIME_TO_LIVE),
            drop_expired: self.get(KEEPS_EXPIRED) != Some("true"),
            idle_expiry: span(self, IDLE),
            deduplication_window: span(topic.unwrap_or(self), WINDOW),
            ..settings
        };
        let mut in_settings = vec![LOCK, DELIVERIES, KEEPS_EXPIRED, FORWARD_DEAD, WINDOW];
        in_settings.extend(
            [TIME_TO_LIVE, IDLE]
                .into_iter()
                .filter(|it| self.span(it).is_some()),
        );
        let queue = v1::DeclaredQueue {
            name: name.to_owned(),
            settings: Some(settings),
            labels: self.labels(labels, &in_settings),
            ..Default::default()
        };
        dead_letters.into_iter().chain([queue]).collect()
    }

    fn labels(&self, mut labels: Labels, in_settings: &[&str]) -> Labels {
        let defaults = Self::new(self.kind);
        for (name, value) in &self.values {
            let value = if in_settings.contains(name) {
                &defaults.values[name]
            } else {
                value
            };
            if *value != defaults.values[name] || labels.contains_key(&label(name)) {
                labels.insert(label(name), value.clone());
            }
        }
        labels.insert(KIND_LABEL.to_owned(), self.kind.word().to_owned());
        labels
    }
}
