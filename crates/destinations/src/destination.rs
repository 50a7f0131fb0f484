//! The names of destinations, and what they are here.
//!
//! | ActiveMQ | here |
//! | --- | --- |
//! | queue | the work queue of that name |
//! | topic | a routing key of `amq.topic` |
//! | temporary queue | an exclusive queue, named by a hash |
//! | temporary topic | such a queue, which only marks its life, and that name as a routing key of `amq.direct` |

use std::fmt;

use ticketrail_broker::{ServerName, is_server_named};
use xxhash_rust::xxh3::xxh3_128;

use crate::limits::COMPOSITE_MAX;
use crate::refusal::{Refusal, RefusalKind};

/// The exchange of all topics.
pub const TOPICS: &str = "amq.topic";
/// Temporary topics have their own exchange, so that no wildcard matches them.
pub(crate) const TEMPORARY_TOPICS: &str = "amq.direct";
pub(crate) const DEAD_LETTERS: &str = "ActiveMQ.DLQ";

/// ActiveMQ answers or fills these destinations itself.
const OF_THE_BROKER: [(&str, &str); 3] = [
    ("ActiveMQ.Advisory.", "advisory topics"),
    ("ActiveMQ.Statistics.", "statistics queries"),
    ("ActiveMQ.Scheduler.Management", "scheduler management"),
];

/// A queue or a topic.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Destination {
    /// Its kind.
    pub kind: DestinationKind,
    /// Its name, without a prefix.
    pub name: String,
}

/// The kinds of destinations.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum DestinationKind {
    /// Each message goes to one consumer.
    Queue,
    /// Each message goes to all subscribers.
    Topic,
    /// A queue that ends with its connection.
    TemporaryQueue,
    /// A topic that ends with its connection.
    TemporaryTopic,
}

use DestinationKind::{Queue, TemporaryQueue, TemporaryTopic, Topic};

impl DestinationKind {
    fn scheme(self) -> &'static str {
        match self {
            Queue => "queue://",
            Topic => "topic://",
            TemporaryQueue => "temp-queue://",
            TemporaryTopic => "temp-topic://",
        }
    }

    /// A destination of this kind.
    pub fn named(self, name: impl Into<String>) -> Destination {
        let name = name.into();
        Destination { kind: self, name }
    }

    /// Reads a name that may have a scheme, such as `topic://`. Without one it is of this kind.
    #[must_use]
    pub fn or_qualified(self, name: &str) -> Destination {
        let all = [Queue, Topic, TemporaryQueue, TemporaryTopic].into_iter();
        let mut qualified = all.filter_map(|it| Some(it.named(name.strip_prefix(it.scheme())?)));
        qualified.next().unwrap_or_else(|| self.named(name))
    }
}

impl Destination {
    /// Whether it ends with a connection.
    #[must_use]
    pub fn is_temporary(&self) -> bool {
        matches!(self.kind, TemporaryQueue | TemporaryTopic)
    }

    /// Whether each message goes to all subscribers.
    #[must_use]
    pub fn is_topic(&self) -> bool {
        matches!(self.kind, Topic | TemporaryTopic)
    }

    /// Splits a composite destination such as `a,topic://b`, and refuses those of the broker.
    pub(crate) fn parts(&self) -> Result<Vec<Self>, Refusal> {
        let names = self.name.split(',').map(str::trim);
        let names = names
            .filter(|name| !name.is_empty())
            .take(COMPOSITE_MAX + 1);
        let mut parts = Vec::from_iter(names.map(|name| self.kind.or_qualified(name)));
        if !(1..=COMPOSITE_MAX).contains(&parts.len()) {
            let text = format!("a destination must have 1 to {COMPOSITE_MAX} names");
            return Err(Refusal::new(RefusalKind::Destination, text));
        }
        for (prefix, what) in OF_THE_BROKER {
            if parts.iter().any(|part| part.name.starts_with(prefix)) {
                let remedy = "use its metrics or its command line";
                return Err(Refusal::unsupported(what, remedy).with_kind(RefusalKind::Destination));
            }
        }
        parts.sort();
        parts.dedup();
        Ok(parts)
    }

    /// Refuses wildcards, which only the subscribers of topics may have. A queue of a virtual topic passes its own on to that topic.
    pub(crate) fn check_plain(&self) -> Result<(), Refusal> {
        let is_wild = self.name.split('.').any(|word| word == "*" || word == ">");
        if is_wild && self.virtual_topic().is_none() {
            let what = format!("wildcards here, as in `{self}`");
            let refusal =
                Refusal::unsupported(&what, "name each destination, or subscribe to a topic");
            return Err(refusal.with_kind(RefusalKind::Destination));
        }
        Ok(())
    }

    /// The queue that it is, or that marks the life of a temporary topic.
    #[must_use]
    pub fn queue(&self) -> String {
        match self.is_temporary() {
            true => hashed_name(&self.to_string()),
            false => self.name.clone(),
        }
    }

    /// Whether a send must not create it. That includes the reply queues of other protocols.
    pub(crate) fn has_owner(&self) -> bool {
        self.is_temporary() || self.kind == Queue && is_server_named(&self.name)
    }

    /// The exchange and the routing key of its messages.
    pub(crate) fn route(&self) -> (&'static str, String) {
        let exchange = match self.kind {
            Queue | TemporaryQueue => "",
            Topic => TOPICS,
            TemporaryTopic => TEMPORARY_TOPICS,
        };
        (exchange, self.queue())
    }

    /// The exchange and the key of a subscriber's binding. As in ActiveMQ, `a.>` matches `a`, too.
    pub(crate) fn pattern(&self) -> Result<(&'static str, String), Refusal> {
        let (exchange, key) = self.route();
        let mut words = Vec::new();
        for word in key.split('.') {
            match word {
                "#" => {
                    let text =
                        format!("`#` cannot be a word of `{self}`; the wildcards are `*` and `>`");
                    return Err(Refusal::new(RefusalKind::Destination, text));
                }
                ">" => {
                    words.push("#");
                    break;
                }
                word => words.push(word),
            }
        }
        Ok((exchange, words.join(".")))
    }

    /// The topic that fills a queue named `Consumer.A.VirtualTopic.X`.
    pub(crate) fn virtual_topic(&self) -> Option<Self> {
        let name = self.name.strip_prefix("Consumer.")?;
        let (_, topic) = name.split_once('.')?;
        (self.kind == Queue && topic.starts_with("VirtualTopic.")).then(|| Topic.named(topic))
    }
}

impl fmt::Display for Destination {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}", self.kind.scheme(), self.name)
    }
}

/// The name of an exclusive queue that all nodes derive alike, and that needs no permission of its own.
pub(crate) fn hashed_name(of: &str) -> String {
    ServerName::Unnamed.with(xxh3_128(of.as_bytes()))
}

/// The queue of a durable subscription. No two pairs of names have the same.
#[must_use]
pub fn subscription_queue(client_id: &str, name: &str) -> String {
    let client_id = client_id.replace('%', "%25").replace(':', "%3A");
    format!("subscription:{client_id}:{name}")
}
