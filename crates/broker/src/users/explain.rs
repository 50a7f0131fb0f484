//! Why a user may do something, or may not.

use ticketrail_core::{Permission, UserRow, pattern_matches};
use ticketrail_proto::error::Problem;
use ticketrail_proto::{public, v1};
use tokio::time::Instant;

use crate::broker::AuthorizedBroker;
use crate::input::valid::Valid;

impl AuthorizedBroker {
    /// Explains whether a user has a right. `wanted` has names, not patterns.
    ///
    /// # Errors
    /// No such user; no leader in time.
    pub async fn explain_access(
        &self,
        user: &str,
        wanted: &Valid<Permission>,
        deadline: Instant,
    ) -> Result<v1::ExplainAccessResponse, Problem> {
        self.caller().require_admin().await?;
        let row = self.read_user(user, "user", deadline).await?;
        Ok(explain(&row, wanted))
    }
}

fn explain(row: &UserRow, wanted: &Permission) -> v1::ExplainAccessResponse {
    let found = row.permission_for(wanted.right, &wanted.namespace, &wanted.name, &wanted.group);
    // `max_by_key` returns the last maximum, so iterate backwards to get the first.
    let all = row.permissions.iter().rev();
    let nearest = || all.max_by_key(|permission| likeness(permission, wanted));
    v1::ExplainAccessResponse {
        allowed: found.is_some() && !row.disabled,
        permission: found.or_else(nearest).map(public::permission),
        disabled: row.disabled,
    }
}

/// Scores how close `permission` is to `wanted`, as (matches among right, namespace and name; length of the names' common prefix).
fn likeness(permission: &Permission, wanted: &Permission) -> (usize, usize) {
    let fits = [
        permission.right.includes(wanted.right),
        pattern_matches(&permission.namespace, &wanted.namespace),
        pattern_matches(&permission.name, &wanted.name),
    ];
    let letters = permission.name.chars().zip(wanted.name.chars());
    (
        fits.into_iter().filter(|fits| *fits).count(),
        letters.take_while(|(one, other)| one == other).count(),
    )
}
