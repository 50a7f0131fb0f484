//! The resource that a permission check is about.

use ticketrail_core::split_group;

use crate::input::namespace::namespace_or_default;

/// A queue, an exchange or a consumer group. The default value names no resource, and is used for rights such as `admin`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Resource<'a> {
    /// The namespace; empty means the default namespace.
    pub namespace: &'a str,
    /// The queue, stream or exchange.
    pub name: &'a str,
    /// The stream's consumer group; empty if none.
    pub group: &'a str,
}

impl<'a> Resource<'a> {
    /// The resource for a cluster-wide right.
    pub const CLUSTER: Self = Self {
        namespace: "*",
        name: "*",
        group: "",
    };

    /// A queue, stream or exchange.
    #[must_use]
    pub fn name(namespace: &'a str, name: &'a str) -> Self {
        Self::group(namespace, name, "")
    }

    /// A consumer group of a stream.
    #[must_use]
    pub fn group(namespace: &'a str, stream: &'a str, group: &'a str) -> Self {
        Self {
            namespace,
            name: stream,
            group,
        }
    }

    /// A queue, or a consumer group if `name` combines a stream name and a group name.
    pub(crate) fn queue(namespace: &'a str, name: &'a str) -> Self {
        let (name, group) = split_group(name);
        Self::group(namespace, name, group.unwrap_or_default())
    }

    /// Returns the resource with an empty namespace replaced by the default namespace.
    pub(super) fn in_full(self) -> Self {
        Self {
            namespace: namespace_or_default(self.namespace),
            ..self
        }
    }
}
