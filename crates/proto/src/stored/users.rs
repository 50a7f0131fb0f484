//! Users, quotas and the audit log, in their commands and in their rows.

use ticketrail_core::command::{
    AddSecret, CreateUser, DeleteUser, EndSecret, SetQuota, UpdateUser,
};
use ticketrail_core::{Act, AuditRow, NewSecret, Permission, Right, Secret, UserRow};

use super::field::{Decoded, Field, convert};
use crate::store;

convert! {
    struct CreateUser => store::CreateUser {
        name, description, permissions, secret, max_connections, home, key,
    }
    struct UpdateUser => store::UpdateUser {
        name, description, disabled, max_connections, home, replace_permissions, disallow, allow,
    }
    struct DeleteUser => store::DeleteUser { name }
    struct AddSecret => store::AddSecret { user, secret, end_others_after_ms }
    struct EndSecret => store::EndSecret { user, secret => secret_id, after_ms }
    struct NewSecret => store::NewSecret { id, kind, verifier, valid_for_ms, made_with }
    struct Permission => store::Permission { right, namespace, name, group }

    struct UserRow => store::UserRow {
        id, name, description, disabled, permissions, secrets, max_connections, home, key,
        created_at => created_at_ms,
    }
    struct Secret => store::Secret {
        id, kind, verifier, created_at => created_at_ms, ends_at => ends_at_ms, session_of,
    }
    struct AuditRow => store::AuditRow { number, time => time_ms, act }
    struct Act => store::Act {
        user, address, node => node_id, action, namespace, name, group, detail,
    }
}

// An unknown right is an error, since falling back to a default could grant access that nobody gave.
convert! {
    enum Right => store::Right {
        Watch, Publish, Consume, Peek, Configure, Operate, Admin, Redrive, Pause, Backup, Audit,
        Impersonate,
    }
}

pub(super) fn set_quota(command: &SetQuota) -> store::SetQuota {
    store::SetQuota {
        namespace: command.namespace.clone(),
        max_queues: command.max_queues,
        max_bytes: command.max_bytes,
        max_routes: command.max_routes,
        max_deduplication_ids: command.max_deduplication_ids,
    }
}

pub(super) fn set_quota_from(stored: store::SetQuota) -> SetQuota {
    SetQuota {
        namespace: stored.namespace,
        max_queues: stored.max_queues,
        max_bytes: stored.max_bytes,
        max_routes: stored.max_routes,
        max_deduplication_ids: stored.max_deduplication_ids,
    }
}
