//! Which shard serves a call.

use std::sync::atomic::Ordering;

use ticketrail_core::State;
use ticketrail_core::shard::{MAIN, Shard, ShardId};
use ticketrail_proto::error::Problem;
use ticketrail_proto::peer::{AskShardRequest, AskShardResponse};
use tokio::time::Instant;

use super::Broker;
use crate::input::namespace::namespace_or_default;
use crate::shards::no_shard;

/// What decides the shard of a call.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Subject<'a> {
    /// A namespace; empty for the default one. One that does not exist belongs to `main`, which would create it.
    Namespace(&'a str),
    /// A shard, as that of a receipt's queue.
    Shard(ShardId),
    /// The shard that the call names.
    Named(&'a str),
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
    /// It must catch up, and cannot in time; it names a shard that does not exist.
    pub async fn locate(
        &self,
        subject: Subject<'_>,
        is_expected_here: bool,
        deadline: Instant,
    ) -> Result<Option<ShardId>, Problem> {
        let shards = &self.access().shards;
        // A cluster with one shard has no catalog that could know this name.
        if subject == Subject::Named(MAIN) && !shards.follows_main() {
            return Ok(None);
        }
        let look = |state: &State| (state.own_shard(), owner(state, subject));
        let (mut own, mut found) = self.replica().with_state(look);
        if found.is_none_or(|found| is_expected_here && found != own) {
            self.access().catch_up(deadline).await?;
            (own, found) = self.replica().with_state(look);
        }
        if let (None, Subject::Named(name)) = (found, subject) {
            return Err(no_shard(name));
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

    /// The shard of this node.
    #[must_use]
    pub fn own_shard(&self) -> ShardId {
        self.replica().with_state(State::own_shard)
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
}

fn owner(state: &State, subject: Subject<'_>) -> Option<ShardId> {
    match subject {
        Subject::Namespace(name) => {
            let name = namespace_or_default(name);
            let shard = state.placement(name)?.shard;
            // A name that this shard has deleted may have a new owner already.
            (shard != state.own_shard() || state.has_namespace(name)).then_some(shard)
        }
        Subject::Shard(id) => state.catalog()?.shard(id).map(|it| it.id),
        Subject::Named(name) => state.catalog()?.named(name).map(|it| it.id),
    }
}
