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
//!   `Admin` who is not disabled and has a secret without an end.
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

/// Makes a user. It gets the next id, counted from 1 and never used twice, and the wall time as its `created_at` and that of its secret.
///
/// 1. `InvalidName` for `name`: it must ``be 1 to 128 bytes without `:` and control characters``.
/// 2. If the name is taken: `UserExists`. But a user other than `anonymous` that has this `key` was made by the same call. Then nothing changes,
///    and the answer is `UserChanged` with the user as it is, and `changed` false.
/// 3. `InvalidField` for `description`: it must `be up to 1,024 bytes`.
/// 4. The checks of `permissions`. Then `InvalidField` for `permissions` if more than [`crate::data::limits::PERMISSIONS_MAX`] of them are
///    different: they must `be up to 100 for a user`.
/// 5. The checks of `secret`.
/// 6. `TooMany` `users` if there are [`crate::data::limits::USERS_MAX`] beside `anonymous`.
///
/// Answer: `UserChanged`.
#[derive(Clone, PartialEq, Eq)]
pub struct CreateUser {
    /// Its name.
    pub name: String,
    /// Text for people.
    pub description: String,
    /// What it may do, in any order.
    pub permissions: Vec<Permission>,
    /// Its first secret.
    pub secret: Option<NewSecret>,
    /// See [`crate::UserRow::max_connections`].
    pub max_connections: u32,
    /// See [`crate::UserRow::key`]. Random, from the node that took the call.
    pub key: u128,
}

/// Changes a user. What is `None` stays. Of its permissions, first all are removed if `replace_permissions` says so, then those that are equal
/// to one of `disallow`, and then `allow` is added.
///
/// 1. `UserNotFound`.
/// 2. `description`, as in [`CreateUser`].
/// 3. `InvalidField` for `disabled` if it would disable `anonymous`: it must ``not be set for `anonymous`: take its rights instead``.
/// 4. The checks of `allow`, then the count of the resulting permissions, as in [`CreateUser`]. `disallow` is not checked.
/// 5. `LastAdmin`.
///
/// Answer: `UserChanged`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct UpdateUser {
    /// Its name.
    pub name: String,
    /// Text for people.
    pub description: Option<String>,
    /// See [`crate::UserRow::disabled`].
    pub disabled: Option<bool>,
    /// See [`crate::UserRow::max_connections`].
    pub max_connections: Option<u32>,
    /// Remove all its permissions first.
    pub replace_permissions: bool,
    /// Permissions to remove.
    pub disallow: Vec<Permission>,
    /// Permissions to add.
    pub allow: Vec<Permission>,
}

/// Gives a user another secret, behind those that it has.
///
/// 1. `UserNotFound`.
/// 2. `InvalidField` for `user`: it must ``not be `anonymous`, who has no secrets``.
/// 3. If the user lists a secret with this id, kind and verifier, the same call has added it. Nothing changes, and `changed` is false.
/// 4. `InvalidField` for `end_others_after_ms` over [`crate::data::limits::SECRET_MS_MAX`]: it must `be up to 100 years`.
/// 5. The checks of `secret`.
/// 6. `TooMany` `secrets` if the user has [`crate::data::limits::SECRETS_MAX`] that have not ended. From version 4 on, sessions are not counted,
///    and neither a session nor a command with `end_others_after_ms` is refused.
/// 7. `LastAdmin`.
///
/// If the user has twice that many of the new secret's kind that have not ended, the oldest of them is dropped. Sessions are a kind of their own here.
///
/// Answer: `UserChanged`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AddSecret {
    /// The user's name.
    pub user: String,
    /// The secret.
    pub secret: NewSecret,
    /// The user's other secrets of the same kind expire this many ms after the wall time, unless they expire earlier.
    pub end_others_after_ms: Option<u64>,
}

/// Sets when a secret expires, replacing its current expiry. An expired secret stays as it is.
///
/// 1. `UserNotFound`.
/// 2. `InvalidField` for `after_ms` over [`crate::data::limits::SECRET_MS_MAX`]: it must `be up to 100 years`.
/// 3. `SecretNotFound` unless the user lists it.
/// 4. `LastAdmin`.
///
/// Answer: `UserChanged`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EndSecret {
    /// The user's name.
    pub user: String,
    /// The secret.
    pub secret: SecretId,
    /// The secret expires this many ms after the wall time; 0 is at once.
    pub after_ms: u64,
}

/// Removes a user. `anonymous` stays, and loses all its permissions. The user's sessions and producers stay as they are: the nodes that serve
/// them end them. `UserNotFound`; `LastAdmin`. Answer: `Done`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeleteUser {
    /// Its name.
    pub name: String,
}

/// Sets how much a namespace may hold. A limit that is `None` stays, and 0 removes it. A limit below the use removes nothing. The quota goes
/// with its namespace. `NamespaceNotFound`. Answer: `Done`. [`crate::QuotaUse`] says what is counted.
///
/// # Counts
///
/// A command that would make a queue, a stream, a group or an exclusive queue is `QuotaExceeded` with `max_queues` while the namespace has that
/// many or more. So is one that would make an exchange or a binding, with `max_routes`. The check comes directly after that of the cluster's cap
/// (`TooMany` `queues`, `exchanges` or `bindings`), so declaring what is there is never refused.
///
/// # Bytes
///
/// Only the messages of a `Publish` or a `Transact` are judged. Dead letters, redrives, moves and corrections in a group never are, though they
/// count afterwards: the use may be over the limit.
///
/// * A command has *room* for `max_bytes` less the use when it begins, or for 0 if the use is higher. To that is added what it frees in
///   work queues: the bytes of the message that it `takes`, and those of the messages that its valid settlements ack. Nothing is added for
///   what a queue will give up or a stream will cut.
/// * Messages take their bytes of the room once for each queue or stream that stores them. Neighbours share their bytes as for a queue's limit.
/// * The room is checked after the limits of the queues. Of consecutive messages, as many are accepted as fit both. The rest are
///   `QuotaFull` only if the room is the tighter limit. `never_fits` says that the messages which must be stored together exceed
///   `max_bytes`, counting all copies.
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
}

impl fmt::Debug for CreateUser {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("CreateUser")
            .field("name", &self.name)
            .field("description", &self.description)
            .field("permissions", &self.permissions)
            .field("secret", &self.secret)
            .field("max_connections", &self.max_connections)
            .finish_non_exhaustive()
    }
}
