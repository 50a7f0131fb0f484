//! Commands on users and quotas. Nodes propose them from version 3 on; the state machine does not ask for the version.
//!
//! # Rules of all commands on users
//!
//! The state machine never asks who sends a command: the node that took the call has checked the right. Checks are made in the order in which
//! each command names them, and `LastAdmin` is the last one.
//!
//! * `anonymous` is always there. Until a command changes it, it is [`crate::UserRow::anonymous`] and has no row.
//! * A command *changes* a user if it leaves it different from before. Only then the user also loses the secrets that had ended before the
//!   command, by [`crate::Secret::has_ended`] at the wall time. A secret that the command itself ends stays until the next change.
//! * `LastAdmin`: the cluster had a *lasting administrator* before, and would have none. That is `anonymous` with `Admin`, or a user with
//!   `Admin` who is not disabled and has a secret without an end that is no access key.
//!
//! A list of permissions is checked one after the other, each in this order. All are `InvalidField`:
//!
//! | field | must |
//! | --- | --- |
//! | `permission.namespace`, then `permission.name` | `be a pattern of 1 to 256 bytes without control characters` |
//! | `permission.group`, unless it is empty | the same |
//! | `permission.group`, unless it is empty | ``be left out: only `consume` and `operate` can be limited to groups`` (and so can the parts of `operate`) |
//! | `permission.right`, for `Admin` and its parts | ``not be `admin` on some names: it holds for the whole cluster`` (both patterns must be `*`) |
//!
//! A [`NewSecret`] is checked in this order. All are `InvalidField`. A secret is *taken* while any user lists it, unless the command drops it
//! because it has ended.
//!
//! | field | must |
//! | --- | --- |
//! | `secret.verifier` | `be 1 to 1,024 bytes` |
//! | `secret.certificate_name`, the verifier of a certificate | `be 1 to 255 bytes of text without control characters` |
//! | `secret.valid_for_ms` | `be 1 ms to 100 years` |
//! | `secret.id` | `not be the id of another secret` |
//! | `secret.certificate_name`, for a certificate | `not be the name of a certificate that a user has already` |
//!
//! Then it is `SecretNotFound` if its `made_with` is not a password of the user that still works. A token with `made_with` becomes a *session* of
//! that password. After `AddSecret` and `EndSecret`, each session ends no later than its password, and at the wall time if that was dropped.

use alloc::string::String;
use alloc::vec::Vec;
use core::fmt;

use crate::data::id::SecretId;
use crate::data::permission::Permission;
use crate::data::user::NewSecret;

/// Creates a user with the next id; ids start at 1 and are never reused. The user and its secret get the wall time as `created_at`. The
/// checks, in order:
///
/// 1. `InvalidName` for `name`: it must ``be 1 to 128 bytes without `:` and control characters``.
/// 2. If the name is taken: `UserExists`. But if that user has this `key` and is not `anonymous`, the command is a retry. Then nothing
///    changes, and the answer is `UserChanged` with the user as it is, and `changed` false.
/// 3. `InvalidField` for `description`: it must `be up to 1,024 bytes`.
/// 4. The checks of `permissions`. Then `InvalidField` for `permissions` if more than [`crate::data::limits::PERMISSIONS_MAX`] of them are
///    different: they must `be up to 100 for a user`.
/// 5. The checks of `secret`.
/// 6. `NamespaceNotFound` for `home`, unless it is empty.
/// 7. `TooMany` `users` if there are [`crate::data::limits::USERS_MAX`] users besides `anonymous`.
///
/// Answer: `UserChanged`.
#[derive(Clone, PartialEq, Eq)]
pub struct CreateUser {
    /// The user's name.
    pub name: String,
    /// A human-readable description of the user.
    pub description: String,
    /// The user's permissions, in any order.
    pub permissions: Vec<Permission>,
    /// The user's first secret, if any.
    pub secret: Option<NewSecret>,
    /// See [`crate::UserRow::max_connections`].
    pub max_connections: u32,
    /// See [`crate::UserRow::home`]. Ignored before version 5.
    pub home: String,
    /// A random value from the node that received the call, by which a retry is recognised. See [`crate::UserRow::key`].
    pub key: u128,
}

/// Changes a user. Fields that are `None` are left unchanged. The permissions are first cleared if `replace_permissions` is set; then exact
/// matches of `disallow` are removed, and `allow` is added. The checks, in order:
///
/// 1. `UserNotFound`.
/// 2. `description`, as in [`CreateUser`].
/// 3. `InvalidField` for `disabled` if it would disable `anonymous`: it must ``not be set for `anonymous`: take its rights instead``.
/// 4. The checks of `allow`, then the count of the resulting permissions, as in [`CreateUser`]. `disallow` is not checked.
/// 5. For a `home` that is new and not empty: `InvalidField` for `anonymous`, and then `NamespaceNotFound`.
/// 6. `LastAdmin`.
///
/// Answer: `UserChanged`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct UpdateUser {
    /// The user's name.
    pub name: String,
    /// A new human-readable description of the user.
    pub description: Option<String>,
    /// See [`crate::UserRow::disabled`].
    pub disabled: Option<bool>,
    /// See [`crate::UserRow::max_connections`].
    pub max_connections: Option<u32>,
    /// As in [`CreateUser`].
    pub home: Option<String>,
    /// Whether to remove all of the user's permissions before adding `allow`.
    pub replace_permissions: bool,
    /// Permissions to remove.
    pub disallow: Vec<Permission>,
    /// Permissions to add.
    pub allow: Vec<Permission>,
}

/// Appends a secret to a user's secrets. The checks, in order:
///
/// 1. `UserNotFound`.
/// 2. `InvalidField` for `user`: it must ``not be `anonymous`, who has no secrets``.
/// 3. If the user has a secret with this id, kind and verifier, the command is a retry. Nothing changes, and `changed` is false.
/// 4. `InvalidField` for `end_others_after_ms` over [`crate::data::limits::SECRET_MS_MAX`]: it must `be up to 100 years`.
/// 5. The checks of `secret`.
/// 6. `TooMany` `secrets` if the user has [`crate::data::limits::SECRETS_MAX`] unexpired secrets. From version 4 on, login sessions are not
///    counted, and neither a session nor a command with `end_others_after_ms` is refused.
/// 7. `LastAdmin`.
///
/// If the user has twice `SECRETS_MAX` unexpired secrets of the new secret's kind, the oldest of them is dropped. Login sessions count as a
/// separate kind here.
///
/// Answer: `UserChanged`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AddSecret {
    /// The user's name.
    pub user: String,
    /// The secret.
    pub secret: NewSecret,
    /// If set, the user's other secrets of the same kind expire this many ms from now (wall time), unless they already expire earlier.
    pub end_others_after_ms: Option<u64>,
}

/// Sets when a secret expires, replacing its current expiry. An expired secret is left unchanged. The checks, in order:
///
/// 1. `UserNotFound`.
/// 2. `InvalidField` for `after_ms` over [`crate::data::limits::SECRET_MS_MAX`]: it must `be up to 100 years`.
/// 3. `SecretNotFound` if the user has no such secret.
/// 4. `LastAdmin`.
///
/// Answer: `UserChanged`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EndSecret {
    /// The user's name.
    pub user: String,
    /// The secret.
    pub secret: SecretId,
    /// The secret expires this many ms from now (wall time); 0 means immediately.
    pub after_ms: u64,
}

/// Removes a user; for `anonymous`, only removes all permissions. The user's sessions and producers are untouched, and are ended by the
/// nodes that serve them. Fails with `UserNotFound` or `LastAdmin`. Answer: `Done`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeleteUser {
    /// The user's name.
    pub name: String,
}

/// Sets a namespace's quota. `None` leaves a limit unchanged, and 0 removes it. A limit below the current usage deletes nothing. The quota is
/// deleted with its namespace. Fails with `NamespaceNotFound`. Answer: `Done`. [`crate::QuotaUse`] says what is counted.
///
/// # Counts
///
/// Creating a queue, stream, group or exclusive queue fails with `QuotaExceeded` if the namespace already has `max_queues` or more.
/// `max_routes` limits exchanges, bindings and schedules in the same way. The quota is checked directly after the cluster's own limit
/// (`TooMany` `queues`, `exchanges` or `bindings`), so redeclaring an existing resource is never refused.
///
/// `max_deduplication_ids` takes the place of the namespace's default limit: see [`super::Publish`]. What it has above that default is added
/// to [`crate::Cap::DeduplicationIds`].
///
/// # Bytes
///
/// Only published messages, results and tracebacks are checked. Dead letters, redrives, moves and corrections in a group are not, but they
/// count towards the usage afterwards, so the usage may exceed the limit.
///
/// * A command's *room* is `max_bytes` minus the usage at its start (at least 0), plus the bytes that it frees in work queues: those of the
///   message that it replaces (`takes`), and of the messages that its valid settlements ack. Messages that a queue will evict, or that a
///   stream's retention will remove, add no room.
/// * A message uses room once per queue or stream that stores it. The messages of a run share its bytes as they do for a queue's limit.
/// * The room is checked after the limits of the queues. Consecutive messages are accepted as long as they fit both. The rest are refused
///   with `QuotaFull` only if the room is the tighter limit. `never_fits` means that the messages which must be stored together exceed
///   `max_bytes`, counting all copies.
/// * The *allowance* is as large as `max_bytes`, and at most [`crate::limits::QUOTA_ALLOWANCE_BYTES_MAX`]. It lets workers publish results
///   before they acknowledge. For messages that [have a part of it](super::Allowance), the room is counted from that part plus
///   `max_bytes`, or plus the usage at the last `SetQuota` with a `max_bytes` in version 5 or later, if that is higher.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SetQuota {
    /// The namespace.
    pub namespace: String,
    /// See [`crate::Quota::max_queues`].
    pub max_queues: Option<u64>,
    /// See [`crate::Quota::max_bytes`].
    pub max_bytes: Option<u64>,
    /// See [`crate::Quota::max_routes`].
    pub max_routes: Option<u64>,
    /// See [`crate::Quota::max_deduplication_ids`]. Ignored before version 5.
    pub max_deduplication_ids: Option<u64>,
}

impl fmt::Debug for CreateUser {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("CreateUser")
            .field("name", &self.name)
            .field("description", &self.description)
            .field("permissions", &self.permissions)
            .field("secret", &self.secret)
            .field("max_connections", &self.max_connections)
            .field("home", &self.home)
            .finish_non_exhaustive()
    }
}
