//! Names as types. A request names its subject with a [`Namespace`], a [`Name`], a [`GroupRef`] or a [`QueueRef`], whose constructors check
//! it. An answer has a [`QueueName`].
//!
//! The state machine knows a consumer group by a joined name ([`join_group`]). These types keep that name inside the broker.

use std::borrow::Cow;
use std::fmt;

use ticketrail_core::limits::EXCLUSIVE_PREFIX;
use ticketrail_core::{QueueView, join_group, split_group};
use ticketrail_proto::error::Problem;
use ticketrail_proto::receipt::queue_tag;

use crate::input::check;
use crate::input::namespace::namespace_or_default;

/// The kinds of queue names that a node makes up. Each has a prefix, which 128 random bits follow.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ServerName {
    /// For the exclusive queue of a consumer.
    Exclusive,
    /// For a queue that an AMQP client declares without a name.
    Unnamed,
    /// For AMQP's direct reply-to.
    DirectReply,
}

impl ServerName {
    /// What the names of this kind begin with.
    #[must_use]
    pub const fn prefix(self) -> &'static str {
        match self {
            Self::Exclusive => EXCLUSIVE_PREFIX,
            Self::Unnamed => "amq.gen-",
            Self::DirectReply => "amq.rabbitmq.reply-to.",
        }
    }

    /// The name of this kind with these bits.
    #[must_use]
    pub fn with(self, random: u128) -> String {
        format!("{}{random:032x}", self.prefix())
    }
}

/// Whether a queue has a [`ServerName`], which nobody can guess or grant a permission on beforehand.
#[must_use]
pub fn is_server_named(queue: &str) -> bool {
    // Only AMQP reserves `amq.`, so the prefix alone does not rule out a name that a user chose.
    let is_random = |rest: &str| rest.len() == 32 && rest.bytes().all(|c| c.is_ascii_hexdigit());
    let is = |kind: ServerName| queue.strip_prefix(kind.prefix()).is_some_and(is_random);
    queue.starts_with(EXCLUSIVE_PREFIX) || is(ServerName::Unnamed) || is(ServerName::DirectReply)
}

/// A valid name of a namespace.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Namespace<'a>(pub(crate) &'a str);

impl<'a> Namespace<'a> {
    /// Validates a request's `namespace` field. Empty means the default namespace.
    ///
    /// # Errors
    /// The name is invalid.
    pub fn new(text: &'a str) -> Result<Self, Problem> {
        Self::required(namespace_or_default(text), "namespace")
    }

    /// Validates a namespace name that must not be empty. Errors refer to it as `field`.
    ///
    /// # Errors
    /// The name is empty or invalid.
    pub fn required(text: &'a str, field: &str) -> Result<Self, Problem> {
        check::name(text, field).map(|()| Self(text))
    }

    /// Validates the `name` field of a request that creates a namespace.
    ///
    /// # Errors
    /// The name is invalid or reserved.
    pub fn to_create(text: &'a str) -> Result<Self, Problem> {
        check::new_name(text, "name").map(|()| Self(text))
    }
}

/// A valid name of a queue, a stream or an exchange, with its namespace.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Name<'a> {
    namespace: &'a str,
    name: &'a str,
}

impl<'a> Name<'a> {
    /// Validates a namespace and a name. Errors refer to the name as `field`.
    ///
    /// # Errors
    /// A name is invalid.
    pub fn new(namespace: &'a str, name: &'a str, field: &str) -> Result<Self, Problem> {
        let Namespace(namespace) = Namespace::new(namespace)?;
        check::name(name, field).map(|()| Self { namespace, name })
    }

    /// Validates the `namespace` and `name` fields of a request that creates a resource.
    ///
    /// # Errors
    /// A name is invalid or reserved.
    pub fn to_create(namespace: &'a str, name: &'a str) -> Result<Self, Problem> {
        let Namespace(namespace) = Namespace::new(namespace)?;
        check::new_name(name, "name").map(|()| Self { namespace, name })
    }

    /// Like [`Self::to_create`], for a queue, a stream or a group of another broker's client, which knows nothing of our prefix.
    ///
    /// # Errors
    /// A name is invalid, or [one that we use](ticketrail_core::is_reserved).
    pub fn foreign(namespace: &'a str, name: &'a str) -> Result<Self, Problem> {
        let Namespace(namespace) = Namespace::new(namespace)?;
        check::foreign_name(name, "name").map(|()| Self { namespace, name })
    }

    pub(crate) fn parts(self) -> (&'a str, &'a str) {
        (self.namespace, self.name)
    }
}

/// The valid names of a consumer group, its stream and its namespace.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct GroupRef<'a>(pub(crate) QueueRef<'a>);

impl<'a> GroupRef<'a> {
    /// Validates a request's `namespace`, `stream` and `name` fields.
    ///
    /// # Errors
    /// A name is invalid.
    pub fn new(namespace: &'a str, stream: &'a str, group: &'a str) -> Result<Self, Problem> {
        let queue = Name::new(namespace, stream, "stream")?;
        check::name(group, "name").map(|()| Self(QueueRef { queue, group }))
    }

    /// Like [`Self::new`], for a group that is to be created.
    ///
    /// # Errors
    /// A name is invalid or reserved.
    pub fn to_create(namespace: &'a str, stream: &'a str, group: &'a str) -> Result<Self, Problem> {
        let valid = Self::new(namespace, stream, group)?;
        check::new_name(group, "name").map(|()| valid)
    }

    pub(crate) fn parts(self) -> (&'a str, &'a str, &'a str) {
        (self.0.namespace(), self.0.queue(), self.0.group)
    }
}

/// The valid names of a queue or of a consumer group, for the calls that work on both.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct QueueRef<'a> {
    queue: Name<'a>,
    group: &'a str,
}

impl<'a> QueueRef<'a> {
    /// Validates a request's `namespace`, `queue` and `group` fields. An empty `group` means the queue itself.
    ///
    /// # Errors
    /// A name is invalid.
    pub fn new(namespace: &'a str, queue: &'a str, group: &'a str) -> Result<Self, Problem> {
        let queue = Name::new(namespace, queue, "queue")?;
        if !group.is_empty() {
            check::name(group, "group")?;
        }
        Ok(Self { queue, group })
    }

    /// The namespace; never empty.
    #[must_use]
    pub fn namespace(self) -> &'a str {
        self.queue.namespace
    }

    /// The queue, or the group's stream.
    #[must_use]
    pub fn queue(self) -> &'a str {
        self.queue.name
    }

    /// The consumer group's name; `None` for a queue.
    #[must_use]
    pub fn group(self) -> Option<&'a str> {
        Some(self.group).filter(|group| !group.is_empty())
    }

    /// A hash of the names, which ties a page token to them.
    #[must_use]
    pub fn tag(self) -> u32 {
        queue_tag(self.namespace(), &self.joined())
    }

    /// The error for a queue or group that was deleted during a call.
    #[must_use]
    pub fn not_found(self) -> Problem {
        Problem::queue_not_found(self.namespace(), &*self.joined())
    }

    pub(crate) fn joined(self) -> Cow<'a, str> {
        match self.group() {
            Some(group) => join_group(self.queue(), group).into(),
            None => self.queue().into(),
        }
    }
}

impl<'a> From<Name<'a>> for QueueRef<'a> {
    fn from(queue: Name<'a>) -> Self {
        Self { queue, group: "" }
    }
}

impl<'a> From<GroupRef<'a>> for QueueRef<'a> {
    fn from(group: GroupRef<'a>) -> Self {
        group.0
    }
}

/// The name of a queue or of a consumer group in an answer. Names sort by queue, then by group.
#[derive(Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct QueueName(pub(crate) String);

impl QueueName {
    /// The name of a queue or group in the state.
    #[must_use]
    pub fn of(view: &QueueView<'_>) -> Self {
        Self(view.name.to_owned())
    }

    /// The queue, or the group's stream.
    #[must_use]
    pub fn queue(&self) -> &str {
        split_group(&self.0).0
    }

    /// The consumer group's name; `None` for a queue.
    #[must_use]
    pub fn group(&self) -> Option<&str> {
        split_group(&self.0).1
    }

    /// The queue and the group as fields of an answer. The group is empty for a queue.
    #[must_use]
    pub fn into_fields(mut self) -> (String, String) {
        let group = self.group().unwrap_or_default().to_owned();
        self.0.truncate(self.queue().len());
        (self.0, group)
    }
}

impl fmt::Display for QueueName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.group() {
            Some(group) => write!(f, "group {group} of {}", self.queue()),
            None => write!(f, "queue {}", self.queue()),
        }
    }
}

impl fmt::Debug for QueueName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// `one == other`, for a loop over messages, whose exchange is mostly empty. With AVX-512, `memcmp` takes hundreds of cycles for the
/// dangling pointer of an empty string.
#[inline]
pub(crate) fn is_same_name(one: &str, other: &str) -> bool {
    one.len() == other.len() && (one.is_empty() || one == other)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_joined_name_is_neither_accepted_nor_shown() {
        let joined = join_group("events", "billing");
        assert!(QueueRef::new("", &joined, "").is_err());
        assert_eq!(
            QueueRef::new("", "events", "billing").unwrap().joined(),
            joined
        );
        let name = QueueName(joined);
        assert_eq!(name.to_string(), "group billing of events");
        assert_eq!(format!("{name:?}"), name.to_string());
        assert_eq!(name.into_fields(), ("events".into(), "billing".into()));
    }
}
