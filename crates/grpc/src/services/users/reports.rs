//! The audit log and the activity of logins, as clients get them.

use ticketrail_broker::{AccessCount, AuditPage, AuditQuery, LoginActivity, SecretUse, check};
use ticketrail_core::{AuditRow, NodeId};
use ticketrail_proto::{public, v1};

use crate::convert::{self, Checked};

/// The prefix before the number in a page token of the audit log.
const BEFORE: &str = "before:";

pub(super) fn audit_query(request: v1::ListAuditEntriesRequest) -> Checked<AuditQuery> {
    let time = |given: Option<prost_types::Timestamp>, field: &str| {
        let checked = given.map(|time| check::wall_time((time.seconds, time.nanos), field));
        checked.transpose()
    };
    let before_number = match request.page_token.as_str() {
        "" => None,
        token => {
            let number = token
                .strip_prefix(BEFORE)
                .and_then(|rest| rest.parse().ok());
            Some(number.ok_or_else(convert::bad_token)?)
        }
    };
    Ok(AuditQuery {
        since: time(request.since, "since")?,
        until: time(request.until, "until")?,
        user: request.user,
        namespace: request.namespace,
        name: request.name,
        action: request.action,
        after_number: request.after_number,
        before_number,
    })
}

pub(super) fn audit_page(page: AuditPage) -> v1::ListAuditEntriesResponse {
    let next = page.next_before.map(|number| format!("{BEFORE}{number}"));
    v1::ListAuditEntriesResponse {
        entries: page.rows.into_iter().map(audit_entry).collect(),
        next_page_token: next.unwrap_or_default(),
        kept_since: page.kept_since.map(public::timestamp),
    }
}

fn audit_entry(AuditRow { number, time, act }: AuditRow) -> v1::AuditEntry {
    v1::AuditEntry {
        number,
        time: Some(public::timestamp(time)),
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
        since: Some(public::timestamp(seen.since)),
        secret_uses: seen.secret_uses.into_iter().map(secret_use).collect(),
        anonymous_uses: seen.anonymous_uses.into_iter().map(count).collect(),
        refusals: seen.refusals.into_iter().map(count).collect(),
    }
}

fn secret_use(used: SecretUse) -> v1::SecretUse {
    v1::SecretUse {
        user: used.user,
        secret_id: public::secret_id(used.secret),
        last_at: Some(public::timestamp(used.last_at)),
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
        first_at: Some(public::timestamp(count.first_at)),
        last_at: Some(public::timestamp(count.last_at)),
    }
}
