//! Adds a group's positions to a producer's transaction. [`AddPositions`] has the rules.

use std::collections::BTreeMap;

use ticketrail_core::command::{AddPositions, NewPosition};
use ticketrail_core::{Command, GroupName, MemberRef, ProducerEpoch};
use tokio::time::Instant;

use super::GroupError;
use crate::broker::AuthorizedBroker;
use crate::partitions::{TransactionCall, TransactionError};

/// The positions that a transaction sets when it is committed.
#[derive(Clone, Debug)]
pub struct TransactionPositions<'a> {
    /// The group's own name.
    pub group: &'a str,
    /// The member whose positions these are, if the client tells.
    pub member: Option<MemberRef>,
    /// Positions by the names of their streams.
    pub positions: BTreeMap<String, Vec<NewPosition>>,
    /// The idle expiry of the groups that are created for them.
    pub idle_expiry_ms: Option<u64>,
}

impl From<GroupError> for TransactionError {
    fn from(error: GroupError) -> Self {
        match error {
            GroupError::Member(refusal) => Self::Member(refusal),
            GroupError::Problem(problem) => Self::Problem(problem),
        }
    }
}

impl AuthorizedBroker {
    /// Adds all of these positions to the open transaction, or none.
    ///
    /// # Errors
    /// The caller lacks a right of [`Self::commit_positions`]; the rejections of [`AddPositions`]; no leader in time; outcome unknown.
    pub async fn add_positions(
        &self,
        call: TransactionCall<'_>,
        producer: ProducerEpoch,
        positions: TransactionPositions<'_>,
        deadline: Instant,
    ) -> Result<(), TransactionError> {
        let group = GroupName::new(call.namespace, positions.group);
        for stream in positions.positions.keys() {
            self.require_to_commit(&group, stream, positions.member.is_some(), deadline)
                .await?;
        }
        if let Some(member) = &positions.member {
            self.renew_if_overdue(&group, member, deadline).await?;
        }
        let command = Command::AddPositions(AddPositions {
            id: self.own_transactional_id(call.namespace, call.name),
            producer,
            origin: call.origin,
            group: group.name,
            member: positions.member,
            positions: positions.positions,
            idle_expiry_ms: positions.idle_expiry_ms,
        });
        self.submit_for_id(call, command, deadline).await.map(drop)
    }
}
