//! Which shard serves a call.

use std::sync::atomic::Ordering;

use ticketrail_core::State;
use ticketrail_core::shard::{Shard, ShardId};
use ticketrail_proto::error::{Problem, Reason};
use ticketrail_proto::peer::{AskShardRequest, AskShardResponse};
use tokio::time::Instant;

use super::Broker;
use crate::input::namespace::namespace_or_default;

/// What decides the shard of a call.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Subject<'a> {
    /// A namespace; empty for the default one. One that does not exist belongs to `main`, which would create it.
    Namespace(&'a str),
    /// A shard, as that of a receipt's queue.
    Shard(ShardId),
}

impl Broker {
    /// Whether the cluster has more than one shard, as far as this node knows.
    #[must_use]
    #[inline]
    pub fn has_shards(&self) -> bool {
        self.access().shards.are_many.load(Ordering::Relaxed)
    }

    /// The other shard that serves this subject; `None` for this one. It catches up first if the subject is new to this node, or if
    /// `is_expected_here` and the subject seems to be elsewhere.
    ///
    /// # Errors
    /// It must catch up, and cannot in time.
    pub async fn locate(
        &self,
        subject: Subject<'_>,
        is_expected_here: bool,
        deadline: Instant,
    ) -> Result<Option<ShardId>, Problem> {
        let look = |state: &State| (state.own_shard(), owner(state, subject));
        let (mut own, mut found) = self.replica().with_state(look);
        if found.is_none_or(|found| is_expected_here && found != own) {
            self.access().catch_up(deadline).await?;
            (own, found) = self.replica().with_state(look);
        }
        Ok(Some(found.unwrap_or(ShardId::MAIN)).filter(|it| *it != own))
    }

    /// The other shard that has this namespace, as far as this node knows.
    #[must_use]
    pub fn other_owner(&self, namespace: &str) -> Option<ShardId> {
        let subject = Subject::Namespace(namespace);
        let look = |state: &State| owner(state, subject).filter(|it| *it != state.own_shard());
        self.replica().with_state(look)
    }

    /// A shard, as this node knows it.
    #[must_use]
    pub fn shard(&self, id: ShardId) -> Option<Shard> {
        self.access().shards.known(id)
    }

    /// Answers a node of another shard.
    ///
    /// # Errors
    /// The question is for another group; no leader in time; its command is rejected.
    pub async fn answer_shard(
        &self,
        request: AskShardRequest,
    ) -> Result<AskShardResponse, Problem> {
        self.access().shards.answer(request).await
    }

    /// Refuses what would cover only one of several shards.
    ///
    /// # Errors
    /// `NOT_YET` in a cluster with shards.
    pub fn check_one_shard(&self, what: &str) -> Result<(), Problem> {
        match self.has_shards() || self.access().shards.follows_main() {
            true => Err(Problem::new(
                Reason::NotYet,
                format!("a cluster with several shards cannot have {what} yet"),
            )),
            false => Ok(()),
        }
    }
}

fn owner(state: &State, subject: Subject<'_>) -> Option<ShardId> {
    match subject {
        Subject::Namespace(name) => Some(state.placement(namespace_or_default(name))?.shard),
        Subject::Shard(id) => state.catalog()?.shard(id).map(|it| it.id),
    }
}
