//! Converts audit log requests and entries from and to their public form.

use ticketrail_broker::{AuditPage, AuditQuery, check};
use ticketrail_core::AuditRow;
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
