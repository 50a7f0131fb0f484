//! The user-facing descriptions of exchanges and bindings, and the explanation of a message's route.

use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;

use crate::data::filter::{Field, FieldValues, Filter};

/// Defines an enum and its list `ALL`, which therefore cannot lack a variant.
macro_rules! with_list {
    ($(#[$meta:meta])* pub enum $name:ident { $($(#[$variant_meta:meta])* $variant:ident),* $(,)? }) => {
        $(#[$meta])*
        pub enum $name {
            $($(#[$variant_meta])* $variant,)*
        }

        impl $name {
            /// All variants. Generators and tests draw from this list.
            pub const ALL: &[Self] = &[$(Self::$variant),*];
        }
    };
}

with_list! {
    /// How an exchange chooses among its bindings.
    #[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
    pub enum ExchangeType {
        /// The bindings whose key equals the message's.
        #[default]
        Direct,
        /// All bindings.
        Fanout,
        /// The bindings whose pattern fits the message's key: words between dots, where `*` is any one and `#` any number of them. An empty key
        /// has no word.
        Topic,
        /// The bindings whose header values the message has.
        Headers,
    }
}

/// The settings of an exchange.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ExchangeSettings {
    /// How it chooses among its bindings.
    pub kind: ExchangeType,
    /// Name of the exchange that gets the messages that match no binding, if any.
    pub alternate_exchange: Option<String>,
    /// Whether the exchange is deleted once it has lost its last own binding, in whatever way. Requires state version 4.
    ///
    /// That happens after the entry's timers, unless the exchange has a binding again by then. Each step takes the oldest such exchange, and
    /// removes the first binding that leads to it (ordered as in `DeleteQueue`), or else the exchange itself. An entry makes up to
    /// [`crate::limits::DELETED_PER_COMMAND_MAX`] steps; if more are left, the next entry is due at once. There is no event.
    pub auto_delete: bool,
    /// Whether the exchange follows RabbitMQ's rules. Requires state version 4.
    ///
    /// * Its alternate exchange is only a name, which is looked up for each message. While no exchange has that name, there is no alternate.
    ///   The name never causes `RoutingCycle` or `ExchangeInUse`. A cycle through it is harmless: no exchange routes a message twice.
    /// * Its bindings are *lenient*. Any pattern is valid: the empty one has no word, a word may be empty, and `order*` is a literal word.
    ///   A binding of a headers exchange has 0 to [`crate::limits::LENIENT_BINDING_HEADERS_MAX`] headers (`binding.headers` must
    ///   "be up to 128"). Without headers it matches every message, or none if `any` is set.
    pub rabbitmq_rules: bool,
}

impl ExchangeSettings {
    /// The names of the fields in which `wanted` differs from these settings, in field order. A flag that is off in `wanted` fits any value.
    #[must_use]
    pub fn differences(&self, wanted: &Self) -> Vec<&'static str> {
        let fields = [
            ("kind", self.kind != wanted.kind),
            (
                "alternate_exchange",
                self.alternate_exchange != wanted.alternate_exchange,
            ),
            ("auto_delete", wanted.auto_delete && !self.auto_delete),
            (
                "rabbitmq_rules",
                wanted.rabbitmq_rules && !self.rabbitmq_rules,
            ),
        ];
        let differing = fields.into_iter().filter(|(_, differs)| *differs);
        differing.map(|(name, _)| name).collect()
    }
}

/// A rule by which an exchange sends messages on.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Binding {
    /// Name of the exchange.
    pub exchange: String,
    /// Where matching messages go.
    pub to: Destination,
    /// Which messages match.
    pub rule: BindingRule,
}

/// Where a binding leads to.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Destination {
    /// To the queue of this name.
    Queue(String),
    /// To the exchange of this name.
    Exchange(String),
}

/// Which messages a binding takes. A lenient binding has wider bounds: see [`ExchangeSettings::rabbitmq_rules`].
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct BindingRule {
    /// The routing key of a direct exchange or the pattern of a topic exchange, up to [`crate::data::limits::ROUTING_KEY_BYTES_MAX`] bytes; other
    /// types ignore it. A pattern has at least one word and no empty word, and uses `*` and `#` only as whole words.
    pub key: String,
    /// The headers to match, for a headers exchange only: 1..=[`crate::data::limits::BINDING_HEADERS_MAX`] headers with unique, non-empty names.
    /// Stored sorted by name. From version 5 on, a lenient binding of another type may have one header, [`BindingRule::ARGUMENTS`].
    pub headers: Vec<HeaderMatch>,
    /// Whether one matching header is enough.
    pub any: bool,
    /// A condition that a message must meet, too. With one, a binding of a headers exchange needs no headers. Its text has up to
    /// [`crate::limits::FILTER_TEXT_BYTES_MAX`] bytes, and its tree up to [`crate::limits::FILTER_NODES_MAX`] nodes in
    /// [`crate::limits::FILTER_DEPTH_MAX`] levels. It reads up to [`crate::limits::FILTER_FIELDS_MAX`] fields, whose names have up to
    /// [`crate::limits::FILTER_FIELD_BYTES_MAX`] bytes. Requires state version 5.
    pub filter: Option<Arc<Filter>>,
}

impl BindingRule {
    /// The name of a header that only tells bindings apart, as their arguments do in RabbitMQ. No message is compared with it.
    pub const ARGUMENTS: &str = "tr.arguments";
}

/// A header that a message must have.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct HeaderMatch {
    /// Its name.
    pub name: String,
    /// The bytes of its typed value; `None` = any value.
    pub value: Option<Vec<u8>>,
}

/// The headers of a message: name, and the bytes of the typed value.
pub type Headers = Vec<(String, Vec<u8>)>;

/// Supplies the headers of an entry's messages when a headers exchange needs them. This crate never sees message contents, so the caller
/// that applies the entry implements this trait. The result must be the same on every node.
pub trait MessageHeaders {
    /// The headers of an item of the publish at `place` in the entry; empty if there is no such message.
    fn headers(&self, place: u32, item: u32) -> Headers;

    /// A field of that item, for filters. By default it has none.
    fn field(&self, _place: u32, _item: u32, _field: &Field) -> FieldValues {
        FieldValues::default()
    }

    /// A digest of that item's content, for its [status record](crate::command::statuses). By default all messages are alike.
    fn content(&self, _place: u32, _item: u32) -> u64 {
        0
    }
}

/// No message has any headers.
impl MessageHeaders for () {
    fn headers(&self, _: u32, _: u32) -> Headers {
        Headers::new()
    }
}

/// The route of a message.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RouteExplanation {
    /// The edges that the message follows, in order; at most [`crate::limits::ROUTE_HOPS_TOLD_MAX`].
    pub steps: Vec<RouteStep>,
    /// The total number of steps.
    pub step_count: u64,
    /// The queues that get the message, in the order of their creation, with the same limit as `steps`.
    pub queues: Vec<String>,
    /// The total number of queues.
    pub queue_count: u64,
}

/// One edge of a route.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RouteStep {
    /// The exchange that it begins at; empty for the default one.
    pub exchange: String,
    /// Where it leads to.
    pub to: Destination,
    /// The rule of the binding that matched. None for an alternate exchange, and for the default one, which needs no binding.
    pub rule: Option<BindingRule>,
}
