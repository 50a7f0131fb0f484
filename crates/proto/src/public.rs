//! Values of the core in the form that clients get.

use ticketrail_core as core;

use crate::v1;

const _: () = assert!(ticketrail_api::REASON_BYTES_MAX == core::limits::REASON_BYTES_MAX);

/// The encoded descriptor set of `ticketrail.v1` with its imports, for server reflection. The peer and
/// store packages are left out on purpose.
pub const PUBLIC_DESCRIPTORS: &[u8] =
    include_bytes!(concat!(env!("OUT_DIR"), "/ticketrail_v1.fds"));

/// The type of an exchange.
#[must_use]
pub fn exchange_type(kind: core::ExchangeType) -> v1::ExchangeType {
    match kind {
        core::ExchangeType::Direct => v1::ExchangeType::Direct,
        core::ExchangeType::Fanout => v1::ExchangeType::Fanout,
        core::ExchangeType::Topic => v1::ExchangeType::Topic,
        core::ExchangeType::Headers => v1::ExchangeType::Headers,
    }
}

/// What happens to a key whose message is given up.
#[must_use]
pub fn key_failure_policy(policy: core::OnKeyFailure) -> v1::KeyFailurePolicy {
    match policy {
        core::OnKeyFailure::GoOn => v1::KeyFailurePolicy::GoOn,
        core::OnKeyFailure::Hold => v1::KeyFailurePolicy::Hold,
    }
}

/// For how long a queue remembers deduplication ids.
#[must_use]
pub fn deduplication_mode(mode: core::Deduplication) -> v1::DeduplicationMode {
    match mode {
        core::Deduplication::Window => v1::DeduplicationMode::Window,
        core::Deduplication::UntilDone => v1::DeduplicationMode::UntilDone,
    }
}

/// How a delivery failed.
#[must_use]
pub fn failure_kind(kind: core::FailureKind) -> v1::FailureKind {
    match kind {
        core::FailureKind::Nacked => v1::FailureKind::Nacked,
        core::FailureKind::Rejected => v1::FailureKind::Rejected,
        core::FailureKind::LeaseExpired => v1::FailureKind::LeaseExpired,
        core::FailureKind::ConsumerLost => v1::FailureKind::ConsumerLost,
    }
}

/// The failed deliveries of a message.
#[must_use]
pub fn failures(failures: core::Failures) -> v1::Failures {
    v1::Failures {
        count: failures.count,
        kind: failure_kind(failures.kind).into(),
        reason: failures.reason,
    }
}

/// A user, without the verifiers of its secrets.
#[must_use]
pub fn user(user: &core::UserRow) -> v1::User {
    v1::User {
        name: user.name.clone(),
        description: user.description.clone(),
        disabled: user.disabled,
        permissions: user.permissions.iter().map(permission).collect(),
        secrets: user.secrets.iter().map(secret).collect(),
        max_connections: user.max_connections,
        created_at: (user.id != core::UserId::ANONYMOUS).then(|| timestamp(user.created_at)),
    }
}

/// A right on some names.
#[must_use]
pub fn permission(permission: &core::Permission) -> v1::Permission {
    v1::Permission {
        right: right(permission.right).into(),
        namespace: permission.namespace.clone(),
        name: permission.name.clone(),
        group: permission.group.clone(),
    }
}

/// A kind of access.
#[must_use]
pub fn right(right: core::Right) -> v1::Right {
    match right {
        core::Right::Watch => v1::Right::Watch,
        core::Right::Publish => v1::Right::Publish,
        core::Right::Consume => v1::Right::Consume,
        core::Right::Peek => v1::Right::Peek,
        core::Right::Configure => v1::Right::Configure,
        core::Right::Operate => v1::Right::Operate,
        core::Right::Admin => v1::Right::Admin,
        core::Right::Redrive => v1::Right::Redrive,
        core::Right::Pause => v1::Right::Pause,
        core::Right::Backup => v1::Right::Backup,
        core::Right::Audit => v1::Right::Audit,
    }
}

/// The id of a secret: 16 hexadecimal digits.
#[must_use]
pub fn secret_id(id: core::SecretId) -> String {
    format!("{:016x}", id.0)
}

fn secret(secret: &core::Secret) -> v1::Secret {
    let kind = match secret.kind {
        core::SecretKind::TOKEN => v1::SecretKind::Token,
        core::SecretKind::PASSWORD => v1::SecretKind::Password,
        core::SecretKind::CERTIFICATE => v1::SecretKind::Certificate,
        _ => v1::SecretKind::Unspecified,
    };
    v1::Secret {
        id: secret_id(secret.id),
        kind: kind.into(),
        created_at: Some(timestamp(secret.created_at)),
        ends_at: secret.ends_at.map(timestamp),
        session_of: secret.session_of.map(secret_id).unwrap_or_default(),
        certificate_name: match kind {
            v1::SecretKind::Certificate => String::from_utf8_lossy(&secret.verifier).into_owned(),
            _ => String::new(),
        },
    }
}

fn timestamp(time: core::WallTime) -> prost_types::Timestamp {
    prost_types::Timestamp {
        seconds: (time.0 / 1_000).cast_signed(),
        nanos: (time.0 % 1_000) as i32 * 1_000_000,
    }
}
