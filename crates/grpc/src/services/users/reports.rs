//! The audit log and the activity of logins, as clients get them.

use ticketrail_broker::{AccessCount, AuditPage, LoginActivity, SecretUse};
use ticketrail_core::{AuditRow, NodeId};
use ticketrail_proto::{public, v1};

use super::requests::BEFORE;
use crate::convert::timestamp;

pub(super) fn audit_page(page: AuditPage) -> v1::ListAuditEntriesResponse {
    let next = page.next_before.map(|number| format!("{BEFORE}{number}"));
    v1::ListAuditEntriesResponse {
        entries: page.rows.into_iter().map(audit_entry).collect(),
        next_page_token: next.unwrap_or_default(),
        kept_since: page.kept_since.map(timestamp),
    }
}

fn audit_entry(AuditRow { number, time, act }: AuditRow) -> v1::AuditEntry {
    v1::AuditEntry {
        number,
        time: Some(timestamp(time)),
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

pub(super) fn activity(node: NodeId, seen: LoginActivity) -> v1::GetLoginActivityResponse {
    v1::GetLoginActivityResponse {
        node_id: node.0,
        since: Some(timestamp(seen.since)),
        secret_uses: seen.secret_uses.into_iter().map(secret_use).collect(),
        anonymous_uses: seen.anonymous_uses.into_iter().map(count).collect(),
        refusals: seen.refusals.into_iter().map(count).collect(),
    }
}

fn secret_use(used: SecretUse) -> v1::SecretUse {
    v1::SecretUse {
        user: used.user,
        secret_id: public::secret_id(used.secret),
        last_at: Some(timestamp(used.last_at)),
        host: used.host,
    }
}

fn count(count: AccessCount) -> v1::AccessCount {
    v1::AccessCount {
        user: count.user,
        host: count.host,
        program: count.program,
        wanted: count.wanted.as_ref().map(public::permission),
        login_failure: count.login_failure.to_owned(),
        count: count.count,
        first_at: Some(timestamp(count.first_at)),
        last_at: Some(timestamp(count.last_at)),
    }
}
