//! Users and their secrets. The state only keeps them; the node that takes a call finds its user and checks the right.

use alloc::string::String;
use alloc::vec::Vec;
use core::fmt;

use crate::data::id::{SecretId, UserId, WallTime};
use crate::data::permission::{Permission, Right};

/// The name of the user who makes the calls that have no login.
pub const ANONYMOUS: &str = "anonymous";

/// A person or a program. `Debug` shows neither its key nor what verifies its secrets.
#[derive(Clone, PartialEq, Eq)]
pub struct UserRow {
    /// Its id.
    pub id: UserId,
    /// Its name.
    pub name: String,
    /// Text for people.
    pub description: String,
    /// A disabled user cannot log in, but keeps its permissions and secrets.
    pub disabled: bool,
    /// What it may do: ascending, each once.
    pub permissions: Vec<Permission>,
    /// Its secrets, the oldest first.
    pub secrets: Vec<Secret>,
    /// Its maximum number of connections on each node; 0 means no limit of its own.
    pub max_connections: u32,
    /// A random key, never sent to a client, with which nodes sign the user's receipts. 0 for `anonymous`.
    pub key: u128,
    /// When it was created. 0 for `anonymous`.
    pub created_at: WallTime,
}

/// One way for a user to log in.
#[derive(Clone, PartialEq, Eq)]
pub struct Secret {
    /// Its id.
    pub id: SecretId,
    /// Its kind.
    pub kind: SecretKind,
    /// What a node compares a login with: a hash, or the name of a certificate.
    pub verifier: Vec<u8>,
    /// When it was added.
    pub created_at: WallTime,
    /// The first time at which the secret no longer works; none if it never expires.
    pub ends_at: Option<WallTime>,
    /// The password that this token was [made with](NewSecret::made_with). Such a token is a *session*, and ends no later than its password.
    pub session_of: Option<SecretId>,
}

/// A secret to add. Nodes hash before they propose, so no token or password is ever in the log.
#[derive(Clone, PartialEq, Eq)]
pub struct NewSecret {
    /// Random, from the node that took the call.
    pub id: SecretId,
    /// Its kind.
    pub kind: SecretKind,
    /// See [`Secret::verifier`]: 1 to [`crate::data::limits::VERIFIER_BYTES_MAX`] bytes.
    pub verifier: Vec<u8>,
    /// How long after its commit the secret expires, 1..=[`crate::data::limits::SECRET_MS_MAX`] ms of wall time; none means never.
    pub valid_for_ms: Option<u64>,
    /// The password with which the user asks for this secret itself. It must still work. Not known before version 4.
    pub made_with: Option<SecretId>,
}

/// A kind of secret. Other numbers than these are stored as they are, so a new kind needs no new version of the state machine.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct SecretKind(pub u32);

impl SecretKind {
    /// Random bits that the cluster chose.
    pub const TOKEN: Self = Self(1);
    /// Text that somebody chose.
    pub const PASSWORD: Self = Self(2);
    /// A client certificate with a certain name.
    pub const CERTIFICATE: Self = Self(3);
}

impl UserRow {
    /// `anonymous` before anybody has changed it: it has each right on everything.
    #[must_use]
    pub fn anonymous() -> Self {
        Self {
            id: UserId::ANONYMOUS,
            name: ANONYMOUS.into(),
            description: String::new(),
            disabled: false,
            permissions: Right::BROAD.map(Permission::everywhere).into(),
            secrets: Vec::new(),
            max_connections: 0,
            key: 0,
            created_at: WallTime(0),
        }
    }

    /// The first permission that gives the right on a name, also if the user is disabled. An empty `group` means none.
    #[must_use]
    pub fn permission_for(
        &self,
        right: Right,
        namespace: &str,
        name: &str,
        group: &str,
    ) -> Option<&Permission> {
        let mut permissions = self.permissions.iter();
        permissions.find(|permission| permission.allows(right, namespace, name, group))
    }

    /// Whether it has the right on a name. A disabled user has no right, here and below.
    #[must_use]
    pub fn may(&self, right: Right, namespace: &str, name: &str, group: &str) -> bool {
        self.has(|permission| permission.allows(right, namespace, name, group))
    }

    /// Whether it has the right on any name of the namespace.
    #[must_use]
    pub fn may_somewhere(&self, right: Right, namespace: &str) -> bool {
        self.has(|permission| permission.allows_somewhere(right, namespace))
    }

    /// Whether one permission gives it the right on all names of the namespace, and on all groups.
    #[must_use]
    pub fn may_everywhere(&self, right: Right, namespace: &str) -> bool {
        self.has(|permission| permission.allows_everywhere(right, namespace))
    }

    /// Whether it has the right `admin`.
    #[must_use]
    pub fn is_admin(&self) -> bool {
        self.has(|permission| permission.right == Right::Admin)
    }

    /// Whether the user is an administrator whose login does not expire.
    pub(crate) fn is_lasting_admin(&self) -> bool {
        let has_lasting_secret = self.secrets.iter().any(|secret| secret.ends_at.is_none());
        self.is_admin() && (self.id == UserId::ANONYMOUS || has_lasting_secret)
    }

    fn has(&self, allows: impl Fn(&Permission) -> bool) -> bool {
        !self.disabled && self.permissions.iter().any(allows)
    }
}

impl Secret {
    /// Whether the secret has expired at this time.
    #[must_use]
    pub fn has_ended(&self, now: WallTime) -> bool {
        self.ends_at.is_some_and(|end| end <= now)
    }
}

impl fmt::Debug for UserRow {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("UserRow")
            .field("id", &self.id)
            .field("name", &self.name)
            .field("description", &self.description)
            .field("disabled", &self.disabled)
            .field("permissions", &self.permissions)
            .field("secrets", &self.secrets)
            .field("max_connections", &self.max_connections)
            .field("created_at", &self.created_at)
            .finish_non_exhaustive()
    }
}

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Secret")
            .field("id", &self.id)
            .field("kind", &self.kind)
            .field("created_at", &self.created_at)
            .field("ends_at", &self.ends_at)
            .field("session_of", &self.session_of)
            .finish_non_exhaustive()
    }
}

impl fmt::Debug for NewSecret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("NewSecret")
            .field("id", &self.id)
            .field("kind", &self.kind)
            .field("valid_for_ms", &self.valid_for_ms)
            .field("made_with", &self.made_with)
            .finish_non_exhaustive()
    }
}
