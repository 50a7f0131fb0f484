//! Remembers the topics whose creation was refused, so that their first use does not create them with other settings.
//!
//! The audit log is the memory: all nodes have it, it is bounded, and it tells an operator why a topic is missing.

use ticketrail_core::{AuditRow, State};
use ticketrail_proto::error::Problem;
use tokio::time::Instant;

use crate::broker::AuthorizedBroker;
use crate::input::names::Name;

const ACTION: &str = "RefuseTopic";
/// How long a refusal holds after the last attempt to create or use its topic.
const MEMORY_MS: u64 = 24 * 3_600_000;
/// How far back a refusal is looked for.
const ROWS_MAX: usize = 10_000;
/// An attempt renews a refusal that has used up this part of its time or its rows.
const RENEWAL_PART: u64 = 10;

/// A refusal that still holds.
struct Refusal {
    why: String,
    is_fresh: bool,
}

impl AuthorizedBroker {
    /// Records why a topic was not created. The caller must be allowed to create it, and this node must have caught up.
    ///
    /// # Errors
    /// No leader in time; outcome unknown.
    pub async fn note_refused_topic(
        &self,
        topic: Name<'_>,
        why: &str,
        deadline: Instant,
    ) -> Result<(), Problem> {
        let known = self.replica().with_state(|state| refusal(state, topic));
        if known.is_some_and(|it| it.is_fresh) {
            return Ok(());
        }
        let (namespace, name) = topic.parts();
        let act = self.act(ACTION, namespace, name, why.to_owned());
        self.note(act, deadline).await
    }

    /// Why a topic's creation was refused, if that holds. It then goes on holding. The conditions are those of [`Self::note_refused_topic`].
    ///
    /// # Errors
    /// No leader in time; outcome unknown.
    pub async fn recall_refused_topic(
        &self,
        topic: Name<'_>,
        deadline: Instant,
    ) -> Result<Option<String>, Problem> {
        let known = self.replica().with_state(|state| refusal(state, topic));
        if known.as_ref().is_some_and(|it| !it.is_fresh) {
            self.note_refused_topic(topic, "a client still asks for it", deadline)
                .await?;
        }
        Ok(known.map(|it| it.why))
    }
}

fn refusal(state: &State, topic: Name<'_>) -> Option<Refusal> {
    let age_ms = |row: &AuditRow| state.wall_now().0.saturating_sub(row.time.0);
    let is_about_it = |AuditRow { act, .. }: &AuditRow| {
        (act.namespace.as_str(), act.name.as_str()) == topic.parts()
            && matches!(act.action.as_str(), ACTION | "CreateQueue" | "DeleteQueue")
    };
    let rows = state.audit(u64::MAX).take(ROWS_MAX);
    let (place, row) = rows
        .take_while(|row| age_ms(row) < MEMORY_MS)
        .enumerate()
        .find(|(_, row)| is_about_it(row))?;
    (row.act.action == ACTION).then(|| Refusal {
        why: row.act.detail.clone(),
        is_fresh: age_ms(row) < MEMORY_MS / RENEWAL_PART
            && place < ROWS_MAX / RENEWAL_PART as usize,
    })
}
