//! Users, quotas and the audit log, in their commands and in their rows.

use ticketrail_core::command::{AddSecret, CreateUser, EndSecret, SetQuota, UpdateUser};
use ticketrail_core::{
    Act, AuditRow, NewSecret, NodeId, Permission, Right, Secret, SecretId, SecretKind, UserId,
    UserRow, WallTime,
};

use super::error::{DecodeError, required};
use super::parts::{id128, id128_from};
use crate::store;

pub(super) fn create_user(command: &CreateUser) -> store::CreateUser {
    store::CreateUser {
        name: command.name.clone(),
        description: command.description.clone(),
        permissions: permissions(&command.permissions),
        secret: command.secret.as_ref().map(new_secret),
        max_connections: command.max_connections,
        key: Some(id128(command.key)),
    }
}

pub(super) fn create_user_from(stored: store::CreateUser) -> Result<CreateUser, DecodeError> {
    Ok(CreateUser {
        name: stored.name,
        description: stored.description,
        permissions: permissions_from(stored.permissions)?,
        secret: stored.secret.as_ref().map(new_secret_from),
        max_connections: stored.max_connections,
        key: id128_from(required(stored.key, "CreateUser.key")?),
    })
}

pub(super) fn update_user(command: &UpdateUser) -> store::UpdateUser {
    store::UpdateUser {
        name: command.name.clone(),
        description: command.description.clone(),
        disabled: command.disabled,
        max_connections: command.max_connections,
        replace_permissions: command.replace_permissions,
        disallow: permissions(&command.disallow),
        allow: permissions(&command.allow),
    }
}

pub(super) fn update_user_from(stored: store::UpdateUser) -> Result<UpdateUser, DecodeError> {
    Ok(UpdateUser {
        name: stored.name,
        description: stored.description,
        disabled: stored.disabled,
        max_connections: stored.max_connections,
        replace_permissions: stored.replace_permissions,
        disallow: permissions_from(stored.disallow)?,
        allow: permissions_from(stored.allow)?,
    })
}

pub(super) fn add_secret(command: &AddSecret) -> store::AddSecret {
    store::AddSecret {
        user: command.user.clone(),
        secret: Some(new_secret(&command.secret)),
        end_others_after_ms: command.end_others_after_ms,
    }
}

pub(super) fn add_secret_from(stored: store::AddSecret) -> Result<AddSecret, DecodeError> {
    Ok(AddSecret {
        user: stored.user,
        secret: new_secret_from(&required(stored.secret, "AddSecret.secret")?),
        end_others_after_ms: stored.end_others_after_ms,
    })
}

pub(super) fn end_secret(command: &EndSecret) -> store::EndSecret {
    store::EndSecret {
        user: command.user.clone(),
        secret_id: command.secret.0,
        after_ms: command.after_ms,
    }
}

pub(super) fn end_secret_from(stored: store::EndSecret) -> EndSecret {
    EndSecret {
        user: stored.user,
        secret: SecretId(stored.secret_id),
        after_ms: stored.after_ms,
    }
}

pub(super) fn set_quota(command: &SetQuota) -> store::SetQuota {
    store::SetQuota {
        namespace: command.namespace.clone(),
        max_queues: command.max_queues,
        max_bytes: command.max_bytes,
        max_routes: command.max_routes,
    }
}

pub(super) fn set_quota_from(stored: store::SetQuota) -> SetQuota {
    SetQuota {
        namespace: stored.namespace,
        max_queues: stored.max_queues,
        max_bytes: stored.max_bytes,
        max_routes: stored.max_routes,
    }
}

pub(super) fn user(row: &UserRow) -> store::UserRow {
    let secrets = row.secrets.iter().map(|secret| store::Secret {
        id: secret.id.0,
        kind: secret.kind.0,
        verifier: secret.verifier.clone().into(),
        created_at_ms: secret.created_at.0,
        ends_at_ms: secret.ends_at.map(|time| time.0),
        session_of: secret.session_of.map(|id| id.0),
    });
    store::UserRow {
        id: row.id.0,
        name: row.name.clone(),
        description: row.description.clone(),
        disabled: row.disabled,
        permissions: permissions(&row.permissions),
        secrets: secrets.collect(),
        max_connections: row.max_connections,
        key: Some(id128(row.key)),
        created_at_ms: row.created_at.0,
    }
}

pub(super) fn user_from(row: store::UserRow) -> Result<UserRow, DecodeError> {
    let secrets = row.secrets.iter().map(|secret| Secret {
        id: SecretId(secret.id),
        kind: SecretKind(secret.kind),
        verifier: secret.verifier.to_vec(),
        created_at: WallTime(secret.created_at_ms),
        ends_at: secret.ends_at_ms.map(WallTime),
        session_of: secret.session_of.map(SecretId),
    });
    Ok(UserRow {
        id: UserId(row.id),
        name: row.name,
        description: row.description,
        disabled: row.disabled,
        permissions: permissions_from(row.permissions)?,
        secrets: secrets.collect(),
        max_connections: row.max_connections,
        key: id128_from(required(row.key, "UserRow.key")?),
        created_at: WallTime(row.created_at_ms),
    })
}

pub(super) fn audit(row: &AuditRow) -> store::AuditRow {
    store::AuditRow {
        number: row.number,
        time_ms: row.time.0,
        act: Some(act(row.act.clone())),
    }
}

pub(super) fn audit_from(row: store::AuditRow) -> Result<AuditRow, DecodeError> {
    Ok(AuditRow {
        number: row.number,
        time: WallTime(row.time_ms),
        act: act_from(required(row.act, "AuditRow.act")?),
    })
}

pub(super) fn act(act: Act) -> store::Act {
    store::Act {
        user: act.user,
        address: act.address,
        node_id: act.node.0,
        action: act.action,
        namespace: act.namespace,
        name: act.name,
        group: act.group,
        detail: act.detail,
    }
}

pub(super) fn act_from(stored: store::Act) -> Act {
    Act {
        user: stored.user,
        address: stored.address,
        node: NodeId(stored.node_id),
        action: stored.action,
        namespace: stored.namespace,
        name: stored.name,
        group: stored.group,
        detail: stored.detail,
    }
}

fn new_secret(secret: &NewSecret) -> store::NewSecret {
    store::NewSecret {
        id: secret.id.0,
        kind: secret.kind.0,
        verifier: secret.verifier.clone().into(),
        valid_for_ms: secret.valid_for_ms,
        made_with: secret.made_with.map(|id| id.0),
    }
}

fn new_secret_from(stored: &store::NewSecret) -> NewSecret {
    NewSecret {
        id: SecretId(stored.id),
        kind: SecretKind(stored.kind),
        verifier: stored.verifier.to_vec(),
        valid_for_ms: stored.valid_for_ms,
        made_with: stored.made_with.map(SecretId),
    }
}

fn permissions(all: &[Permission]) -> Vec<store::Permission> {
    let stored = all.iter().map(|permission| store::Permission {
        right: right(permission.right) as i32,
        namespace: permission.namespace.clone(),
        name: permission.name.clone(),
        group: permission.group.clone(),
    });
    stored.collect()
}

fn permissions_from(all: Vec<store::Permission>) -> Result<Vec<Permission>, DecodeError> {
    let permissions = all.into_iter().map(|stored| {
        Ok(Permission {
            right: right_from(stored.right)?,
            namespace: stored.namespace,
            name: stored.name,
            group: stored.group,
        })
    });
    permissions.collect()
}

fn right(right: Right) -> store::Right {
    match right {
        Right::Watch => store::Right::Watch,
        Right::Publish => store::Right::Publish,
        Right::Consume => store::Right::Consume,
        Right::Peek => store::Right::Peek,
        Right::Configure => store::Right::Configure,
        Right::Operate => store::Right::Operate,
        Right::Admin => store::Right::Admin,
        Right::Redrive => store::Right::Redrive,
        Right::Pause => store::Right::Pause,
        Right::Backup => store::Right::Backup,
        Right::Audit => store::Right::Audit,
        Right::Impersonate => store::Right::Impersonate,
    }
}

/// Decodes a right. An unknown value is an error, since falling back to a default could grant access that nobody gave.
fn right_from(stored: i32) -> Result<Right, DecodeError> {
    let mut rights = Right::ALL.into_iter();
    let known = rights.find(|known| right(*known) as i32 == stored);
    known.ok_or(DecodeError::OutOfRange {
        field: "Permission.right",
    })
}
