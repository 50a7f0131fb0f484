//! Reading the audit log.

use ticketrail_core::{AuditRow, Right, State, WallTime, pattern_matches};
use ticketrail_proto::error::Problem;
use tokio::time::Instant;

use crate::access::Resource;
use crate::broker::AuthorizedBroker;
use crate::input::valid::PageSize;

/// The maximum number of audit rows scanned for one page, since the scan blocks applying log entries.
const LOOKED_AT_MAX: usize = 10_000;

/// A filter for audit log rows. An empty string field matches every row.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct AuditQuery {
    /// Who acted.
    pub user: String,
    /// A pattern of namespaces.
    pub namespace: String,
    /// A pattern of names.
    pub name: String,
    /// The name of the call.
    pub action: String,
    /// At or after this time.
    pub since: Option<WallTime>,
    /// Before this time.
    pub until: Option<WallTime>,
    /// Only rows with a higher number.
    pub after_number: u64,
    /// Only rows with a lower number: [`AuditPage::next_before`] of the previous page.
    pub before_number: Option<u64>,
}

/// One page of the audit log, newest row first.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct AuditPage {
    /// The rows.
    pub rows: Vec<AuditRow>,
    /// Where the next page begins; none on the last one.
    pub next_before: Option<u64>,
    /// The time of the oldest row, if older ones were dropped.
    pub kept_since: Option<WallTime>,
}

impl AuthorizedBroker {
    /// A page of the audit log.
    ///
    /// # Errors
    /// No leader in time.
    pub async fn audit_page(
        &self,
        query: &AuditQuery,
        size: PageSize,
        deadline: Instant,
    ) -> Result<AuditPage, Problem> {
        self.caller()
            .require(Right::Audit, Resource::CLUSTER)
            .await?;
        self.broker()
            .read(deadline, |state| page(state, query, size.get()))
            .await
    }
}

fn page(state: &State, query: &AuditQuery, count: usize) -> AuditPage {
    let oldest = state.oldest_audit().filter(|row| row.number > 1);
    let mut page = AuditPage {
        kept_since: oldest.map(|row| row.time),
        ..AuditPage::default()
    };
    // Rows come newest first, and replicated time never goes back, so the scan can stop at the first row below either bound.
    let is_new_enough = |row: &&AuditRow| {
        row.number > query.after_number && query.since.is_none_or(|since| row.time >= since)
    };
    let rows = state.audit(query.before_number.unwrap_or(u64::MAX));
    for (looked_at, row) in rows.take_while(is_new_enough).enumerate() {
        let is_wanted = query.matches(row);
        if looked_at == LOOKED_AT_MAX || (is_wanted && page.rows.len() == count) {
            page.next_before = Some(row.number + 1);
            break;
        }
        if is_wanted {
            page.rows.push(row.clone());
        }
    }
    page
}

impl AuditQuery {
    fn matches(&self, row: &AuditRow) -> bool {
        let is = |wanted: &str, found: &str| wanted.is_empty() || wanted == found;
        let fits = |pattern: &str, name: &str| pattern.is_empty() || pattern_matches(pattern, name);
        is(&self.user, &row.act.user)
            && is(&self.action, &row.act.action)
            && fits(&self.namespace, &row.act.namespace)
            && fits(&self.name, &row.act.name)
            && self.until.is_none_or(|until| row.time < until)
    }
}
