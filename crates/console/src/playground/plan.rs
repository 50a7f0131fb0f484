//! The ready-made topology for each type of exchange and for a stream, and the messages that go through it.

use serde_json::{Value, json};
use ticketrail_client::proto::{DeclaredExchange, DeclaredGroup, DeclaredQueue, Topology};
use ticketrail_client::{
    Binding, ExchangeSettings, ExchangeType, Message, OverflowPolicy, Publication, QueueKind,
    QueueSettings, RetryBackoff, StreamPosition, Target,
};

use super::names::DEAD;
use super::settings::{Overflow, Settings};
use crate::live::playground_label::labels_of;

/// The number of failed deliveries after which a message is dead-lettered.
pub(super) const MAX_DELIVERIES: u32 = 3;
/// The initial backoff before a failed message is redelivered.
pub(super) const BACKOFF_MS: u64 = 500;
/// The idle time after which queues expire, in case a killed console left them behind.
const IDLE_EXPIRY_MS: u64 = 60_000;
/// The stream's retention time.
pub(super) const KEPT_S: u64 = 60;
/// The maximum number of dead letters that are kept.
const DEAD_MAX: u64 = 5_000;

/// A ready-made topology, and the messages that go through it.
pub(super) struct Plan {
    /// The exchange's name; `None` is the default exchange.
    pub(super) exchange: Option<&'static str>,
    pub(super) kind: ExchangeType,
    pub(super) queues: &'static [&'static str],
    pub(super) stream: Option<Stream>,
    pub(super) bindings: &'static [Rule],
    /// The kinds of messages, published in rotation. The first kind always reaches a queue.
    pub(super) messages: &'static [Sent],
}

/// A stream, and the groups that read it.
pub(super) struct Stream {
    pub(super) name: &'static str,
    pub(super) groups: &'static [&'static str],
}

/// A source that workers consume from: a work queue, or a consumer group of a stream.
#[derive(Clone, Copy)]
pub(super) struct Reader {
    pub(super) queue: &'static str,
    /// The consumer group's name; empty for a work queue.
    pub(super) group: &'static str,
}

/// A binding: to which queue, and by which key or header.
pub(super) struct Rule {
    pub(super) queue: &'static str,
    pub(super) key: &'static str,
    pub(super) header: Option<(&'static str, &'static str)>,
}

/// A kind of message: its key and headers.
pub(super) struct Sent {
    pub(super) key: &'static str,
    pub(super) headers: &'static [(&'static str, &'static str)],
    /// Whether the message matches no binding, to show what becomes of unroutable messages.
    pub(super) is_lost: bool,
}

const fn rule(queue: &'static str, key: &'static str) -> Rule {
    Rule {
        queue,
        key,
        header: None,
    }
}

const fn sent(key: &'static str) -> Sent {
    Sent {
        key,
        headers: &[],
        is_lost: false,
    }
}

const fn with(headers: &'static [(&'static str, &'static str)]) -> Sent {
    Sent {
        headers,
        ..sent("")
    }
}

const fn lost(sent: Sent) -> Sent {
    Sent {
        is_lost: true,
        ..sent
    }
}

static DEFAULT: Plan = Plan {
    exchange: None,
    kind: ExchangeType::Direct,
    queues: &["orders"],
    stream: None,
    bindings: &[],
    messages: &[sent("orders")],
};

static DIRECT: Plan = Plan {
    exchange: Some("payments"),
    kind: ExchangeType::Direct,
    queues: &["cards", "invoices"],
    stream: None,
    bindings: &[rule("cards", "card"), rule("invoices", "invoice")],
    messages: &[
        sent("card"),
        sent("invoice"),
        sent("card"),
        lost(sent("cash")),
    ],
};

static FANOUT: Plan = Plan {
    exchange: Some("news"),
    kind: ExchangeType::Fanout,
    queues: &["mail", "search"],
    stream: None,
    bindings: &[rule("mail", ""), rule("search", "")],
    messages: &[sent("")],
};

static TOPIC: Plan = Plan {
    exchange: Some("logs"),
    kind: ExchangeType::Topic,
    queues: &["kernel", "errors"],
    stream: None,
    bindings: &[rule("kernel", "kern.#"), rule("errors", "*.error")],
    messages: &[
        sent("kern.info"),
        sent("kern.error"),
        sent("mail.error"),
        lost(sent("mail.info")),
    ],
};

static HEADERS: Plan = Plan {
    exchange: Some("pictures"),
    kind: ExchangeType::Headers,
    queues: &["png", "large"],
    stream: None,
    bindings: &[
        Rule {
            queue: "png",
            key: "",
            header: Some(("format", "png")),
        },
        Rule {
            queue: "large",
            key: "",
            header: Some(("size", "large")),
        },
    ],
    messages: &[
        with(&[("format", "png"), ("size", "small")]),
        with(&[("format", "jpeg"), ("size", "large")]),
        with(&[("format", "png"), ("size", "large")]),
        lost(with(&[("format", "jpeg"), ("size", "small")])),
    ],
};

static STREAM: Plan = Plan {
    exchange: Some("sales"),
    kind: ExchangeType::Fanout,
    queues: &["shipping"],
    stream: Some(Stream {
        name: "events",
        groups: &["billing", "audit"],
    }),
    bindings: &[rule("shipping", ""), rule("events", "")],
    messages: &[sent("")],
};

impl Plan {
    pub(super) fn of(settings: &Settings) -> &'static Self {
        match settings.exchange.0 {
            _ if settings.stream => &STREAM,
            ExchangeType::Unspecified => &DEFAULT,
            ExchangeType::Direct => &DIRECT,
            ExchangeType::Fanout => &FANOUT,
            ExchangeType::Topic => &TOPIC,
            ExchangeType::Headers => &HEADERS,
        }
    }

    /// The plan's queues, and then its groups. The page and the tally name each by its index here.
    pub(super) fn readers(&self) -> Vec<Reader> {
        let queues = self.queues.iter().map(|queue| Reader { queue, group: "" });
        let groups = self.stream.iter().flat_map(|stream| {
            let queue = stream.name;
            stream
                .groups
                .iter()
                .map(move |group| Reader { queue, group })
        });
        queues.chain(groups).collect()
    }

    pub(super) fn topology(&self, namespace: &str, settings: &Settings) -> Topology {
        let queue = |name: &str, settings| DeclaredQueue {
            name: name.to_owned(),
            settings: Some(settings),
            labels: labels_of(namespace),
            groups: Vec::new(),
        };
        let mut queues = vec![queue(DEAD, dead())];
        queues.extend(self.queues.iter().map(|name| queue(name, work(settings))));
        queues.extend(self.stream.as_ref().map(|stream| DeclaredQueue {
            groups: Vec::from_iter(stream.groups.iter().map(|name| group(name))),
            ..queue(stream.name, kept(settings))
        }));
        let exchanges = self.exchange.map(|name| DeclaredExchange {
            name: name.to_owned(),
            settings: Some(ExchangeSettings {
                r#type: self.kind.into(),
                ..ExchangeSettings::default()
            }),
            labels: labels_of(namespace),
        });
        let bindings = self.bindings.iter().map(|rule| {
            let binding = Binding::to_queue(self.exchange.unwrap_or_default(), rule.queue);
            match rule.header {
                Some((key, value)) => binding.header(key, value),
                None => binding.key(rule.key),
            }
        });
        Topology {
            queues,
            exchanges: exchanges.into_iter().collect(),
            bindings: bindings.map(Into::into).collect(),
            ..Topology::default()
        }
    }

    pub(super) fn publication(
        &self,
        key: &str,
        headers: &[(&str, &str)],
        message: Message,
    ) -> Publication {
        let message = headers.iter().fold(message, |message, (key, value)| {
            message.header(*key, *value)
        });
        match self.exchange {
            None => Publication::to_queue(key, message),
            Some(exchange) => Publication::to_exchange(exchange, key, message).optional(),
        }
    }

    /// What the page needs to draw the plan: the binding of each queue, and the labels of the messages.
    pub(super) fn picture(&self) -> Value {
        let rule = |queue: &&str| match self.bindings.iter().find(|rule| rule.queue == *queue) {
            Some(rule) => label(rule.key, rule.header.as_slice()),
            None => (*queue).to_owned(),
        };
        let mut labels = Vec::new();
        for label in self.messages.iter().map(Sent::label) {
            if !labels.contains(&label) {
                labels.push(label);
            }
        }
        json!({
            "exchange": self.exchange,
            "type": self.exchange.map_or("default", |_| self.kind.word()),
            "queues": self.queues,
            "rules": Vec::from_iter(self.queues.iter().map(rule)),
            "stream": self.stream.as_ref().map(|stream| json!({ "name": stream.name, "groups": stream.groups })),
            "labels": labels,
        })
    }
}

impl Sent {
    pub(super) fn label(&self) -> String {
        label(self.key, self.headers)
    }
}

/// Formats a routing key and headers as the caption of a message or binding: `kern.error`, or `format=png, size=large`.
pub(super) fn label(key: &str, headers: &[(&str, &str)]) -> String {
    let key = (!key.is_empty()).then(|| key.to_owned());
    let headers = headers.iter().map(|(key, value)| format!("{key}={value}"));
    Vec::from_iter(key.into_iter().chain(headers)).join(", ")
}

fn millis(millis: u64) -> Option<prost_types::Duration> {
    std::time::Duration::from_millis(millis).try_into().ok()
}

/// The settings of a queue with workers.
fn work(settings: &Settings) -> QueueSettings {
    let overflow = match settings.overflow {
        Overflow::Reject => OverflowPolicy::RejectPublish,
        Overflow::Drop => OverflowPolicy::DropHead,
        Overflow::DeadLetter => OverflowPolicy::DeadLetterHead,
    };
    QueueSettings {
        message_ttl: settings.ttl_ms.and_then(millis),
        max_messages: settings.limit,
        overflow: settings.limit.map_or(0, |_| overflow.into()),
        ..deliveries()
    }
}

/// The delivery settings that work queues and consumer groups share.
fn deliveries() -> QueueSettings {
    QueueSettings {
        max_deliveries: Some(MAX_DELIVERIES),
        dead_letter: Some(Target::queue(DEAD).into()),
        retry_backoff: Some(RetryBackoff {
            base: millis(BACKOFF_MS),
            ..RetryBackoff::default()
        }),
        idle_expiry: millis(IDLE_EXPIRY_MS),
        ..QueueSettings::default()
    }
}

fn kept(settings: &Settings) -> QueueSettings {
    QueueSettings {
        kind: QueueKind::Stream.into(),
        max_age: millis(KEPT_S * 1_000),
        max_messages: settings.limit,
        ..QueueSettings::default()
    }
}

fn group(name: &str) -> DeclaredGroup {
    DeclaredGroup {
        name: name.to_owned(),
        start: Some(StreamPosition::Earliest.into()),
        settings: Some(deliveries()),
    }
}

fn dead() -> QueueSettings {
    QueueSettings {
        max_messages: Some(DEAD_MAX),
        overflow: OverflowPolicy::DropHead.into(),
        idle_expiry: millis(IDLE_EXPIRY_MS),
        ..QueueSettings::default()
    }
}
