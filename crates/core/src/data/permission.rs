//! Rights, and the names on which a user has them. Permissions only add up: none forbids anything.

use alloc::string::String;

use crate::data::reserved::PLACEHOLDER_PREFIX;

/// The pattern that matches every name.
const EVERYTHING: &str = "*";

/// A kind of access. Some [include](Right::includes) others.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Right {
    /// See that a queue or exchange exists, its settings and its counts.
    Watch,
    /// Publish messages.
    Publish,
    /// Receive and settle messages; bind something to an exchange.
    Consume,
    /// Read messages without taking them.
    Peek,
    /// Create, change and delete queues, exchanges and bindings.
    Configure,
    /// Purge, pause, redrive and the like; create, move and delete consumer groups.
    Operate,
    /// Everything, in the whole cluster.
    Admin,
    /// The part of `Operate` that redrives dead letters.
    Redrive,
    /// The part of `Operate` that pauses and resumes deliveries, and ends leases.
    Pause,
    /// The part of `Admin` that makes backups.
    Backup,
    /// The part of `Admin` that reads the audit log and the activity of logins.
    Audit,
    /// The part of `Admin` that publishes messages whose `user_id` names another user.
    Impersonate,
}

/// A right on the names that match some patterns: see [`pattern_matches`].
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Permission {
    /// The right.
    pub right: Right,
    /// A pattern of namespaces; never empty, and `*` for a cluster-wide right.
    pub namespace: String,
    /// A pattern of queues and exchanges; never empty, and `*` for a cluster-wide right.
    pub name: String,
    /// A pattern of consumer groups, if the right [takes one](Right::takes_groups). It limits the right to the matching groups, and grants `Watch`
    /// on those groups and their stream. Empty means the queue itself and all its groups.
    pub group: String,
}

/// Whether `name` matches `pattern`: exactly, or by prefix if the pattern ends in `*`. A `*` elsewhere is an ordinary character.
#[must_use]
pub fn pattern_matches(pattern: &str, name: &str) -> bool {
    match pattern.as_bytes() {
        [b'*'] => true,
        [beginning @ .., b'*'] => name.as_bytes().starts_with(beginning),
        _ => pattern == name,
    }
}

impl Right {
    /// All rights, ascending.
    pub const ALL: [Self; 12] = [
        Self::Watch,
        Self::Publish,
        Self::Consume,
        Self::Peek,
        Self::Configure,
        Self::Operate,
        Self::Admin,
        Self::Redrive,
        Self::Pause,
        Self::Backup,
        Self::Audit,
        Self::Impersonate,
    ];

    /// The rights that exist in version 3, ascending. Every newer right is included in one of them.
    pub const BROAD: [Self; 7] = [
        Self::Watch,
        Self::Publish,
        Self::Consume,
        Self::Peek,
        Self::Configure,
        Self::Operate,
        Self::Admin,
    ];

    /// The right's user-facing name, such as `publish`.
    #[must_use]
    pub const fn word(self) -> &'static str {
        match self {
            Self::Watch => "watch",
            Self::Publish => "publish",
            Self::Consume => "consume",
            Self::Peek => "peek",
            Self::Configure => "configure",
            Self::Operate => "operate",
            Self::Admin => "admin",
            Self::Redrive => "redrive",
            Self::Pause => "pause",
            Self::Backup => "backup",
            Self::Audit => "audit",
            Self::Impersonate => "impersonate",
        }
    }

    /// Whether the right applies to the whole cluster, and so takes no pattern.
    #[must_use]
    pub const fn is_cluster_wide(self) -> bool {
        matches!(
            self,
            Self::Admin | Self::Backup | Self::Audit | Self::Impersonate
        )
    }

    /// Whether it can be limited to some consumer groups.
    #[must_use]
    pub const fn takes_groups(self) -> bool {
        matches!(
            self,
            Self::Consume | Self::Operate | Self::Redrive | Self::Pause
        )
    }

    /// Whether a user with this right also has the other one, on the same names.
    #[must_use]
    pub fn includes(self, other: Self) -> bool {
        match (self, other) {
            (Self::Admin, _) | (Self::Operate, Self::Redrive | Self::Pause) => true,
            (_, Self::Watch) => !self.is_cluster_wide(),
            _ => self == other,
        }
    }
}

impl Permission {
    /// The right on all names of all namespaces.
    #[must_use]
    pub fn everywhere(right: Right) -> Self {
        Self {
            right,
            namespace: EVERYTHING.into(),
            name: EVERYTHING.into(),
            group: String::new(),
        }
    }

    /// Whether it gives the right on a name. An empty `group` means none.
    #[must_use]
    pub fn allows(&self, right: Right, namespace: &str, name: &str, group: &str) -> bool {
        let name = name.strip_prefix(PLACEHOLDER_PREFIX).unwrap_or(name);
        self.allows_somewhere(right, namespace)
            && pattern_matches(&self.name, name)
            && self.covers_group(right, group)
    }

    pub(crate) fn allows_somewhere(&self, right: Right, namespace: &str) -> bool {
        self.right.includes(right) && pattern_matches(&self.namespace, namespace)
    }

    pub(crate) fn allows_everywhere(&self, right: Right, namespace: &str) -> bool {
        let all_groups = self.group.is_empty() || right == Right::Watch && self.group == EVERYTHING;
        self.allows_somewhere(right, namespace) && self.name == EVERYTHING && all_groups
    }

    fn covers_group(&self, right: Right, group: &str) -> bool {
        match (self.group.is_empty(), group.is_empty()) {
            (true, _) => true,
            (false, true) => right == Right::Watch,
            (false, false) => pattern_matches(&self.group, group),
        }
    }
}
