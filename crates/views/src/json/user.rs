//! Permissions, and entries of the audit log.

use serde_json::{Value, json};
use ticketrail_client::proto::{AuditEntry, Permission};

use super::{text, time};

/// One right, and the names that it applies to.
pub fn permission_json(permission: &Permission) -> Value {
    json!({
        "right": permission.right().word(),
        "namespace": permission.namespace,
        "name": permission.name,
        "group": text(&permission.group),
    })
}

/// One entry of the audit log.
pub fn audit_entry_json(entry: &AuditEntry) -> Value {
    json!({
        "number": entry.number,
        "time": time(entry.time.as_ref()),
        "user": entry.user,
        "address": entry.address,
        "node_id": entry.node_id,
        "action": entry.action,
        "namespace": text(&entry.namespace),
        "name": text(&entry.name),
        "group": text(&entry.group),
        "detail": text(&entry.detail),
    })
}
