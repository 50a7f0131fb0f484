//! The calls on users: their rights and secrets, the audit log, and what this node has seen of logins. `access` enforces what they set.
//!
//! Start at `changes`.

pub(crate) mod audit;
pub(crate) mod changes;
pub(crate) mod explain;
pub(crate) mod requests;
pub(crate) mod secrets;

use std::sync::Arc;
use std::time::Duration;

use ticketrail_core::{Rejection, Right, UserRow};
use ticketrail_proto::error::Problem;
use ticketrail_proto::v1;
use tokio::time::{Instant, timeout};

use crate::access::Resource;
use crate::broker::AuthorizedBroker;
use crate::input::limits::USER_NAME_BYTES_MAX;
use crate::input::valid::PageSize;

/// How long `who_am_i` waits for this node to catch up before it answers from local state, for example when there is no leader.
const CATCH_UP_MAX: Duration = Duration::from_millis(500);

impl AuthorizedBroker {
    /// Returns the caller's own user record. Requires no right.
    ///
    /// # Errors
    /// The caller's login is no longer valid.
    pub async fn who_am_i(&self) -> Result<Arc<UserRow>, Problem> {
        // If catching up fails, answer from what this node knows.
        let _ = timeout(CATCH_UP_MAX, self.broker().access().catch_up_briefly()).await;
        if !self.caller().is_anonymous() {
            self.caller().check_login()?;
        }
        Ok(self.caller().row())
    }

    /// Whether a client without a login has any right.
    #[must_use]
    pub fn is_cluster_open(&self) -> bool {
        !self.broker().anonymous().permissions.is_empty()
    }

    /// A user.
    ///
    /// # Errors
    /// No such user; no leader in time.
    pub async fn user(&self, name: &str, deadline: Instant) -> Result<Arc<UserRow>, Problem> {
        self.caller().require_admin().await?;
        self.read_user(name, "name", deadline).await
    }

    /// Lists one page of the users whose names sort after `after`, plus the first user of the next page.
    ///
    /// # Errors
    /// No leader in time.
    pub async fn users(
        &self,
        after: &str,
        size: PageSize,
        deadline: Instant,
    ) -> Result<Vec<Arc<UserRow>>, Problem> {
        self.caller().require_admin().await?;
        let read = self.broker().read(deadline, |state| {
            state.users(after).take(size.get() + 1).cloned().collect()
        });
        read.await
    }

    /// The login activity that this node has recorded for `user`, or for all users if `user` is empty.
    ///
    /// # Errors
    /// The caller lacks the right `audit`.
    pub async fn login_activity(
        &self,
        user: &str,
    ) -> Result<v1::GetLoginActivityResponse, Problem> {
        self.caller()
            .require(Right::Audit, Resource::CLUSTER)
            .await?;
        let (activity, log) = (&self.broker().access().activity, self.log());
        Ok(activity.report(user, log.node(), log.wall_now()))
    }

    async fn read_user(
        &self,
        name: &str,
        field: &str,
        deadline: Instant,
    ) -> Result<Arc<UserRow>, Problem> {
        check_user_name(name, field)?;
        let found = self
            .broker()
            .read(deadline, |state| state.user(name).cloned());
        found.await?.ok_or_else(|| {
            let user = name.to_owned();
            self.problem_for(&Rejection::UserNotFound { user })
        })
    }
}

fn check_user_name(name: &str, field: &str) -> Result<(), Problem> {
    let is_wrong = |letter: char| letter == ':' || letter.is_control();
    if (1..=USER_NAME_BYTES_MAX).contains(&name.len()) && !name.contains(is_wrong) {
        return Ok(());
    }
    let must = format!("1 to {USER_NAME_BYTES_MAX} bytes without `:` and control characters");
    Err(Problem::invalid_field(field, must))
}
