//! Keeps this shard's copy of the catalog current. Whichever node first sees a newer revision proposes the differences.

use ticketrail_core::State;
use ticketrail_core::command::{ChangeCatalog, Placed};
use ticketrail_core::shard::{Shard, ShardId};
use ticketrail_proto::error::{Problem, Reason};
use ticketrail_proto::peer::ask_shard_request::Question;
use ticketrail_proto::peer::{AskShardResponse, KnownCatalog, ReadCatalog};
use tokio::time::Instant;

use super::differences::{Rows, take};
use super::{Shards, change, decode};
use crate::log::submit::RETRY_AFTER;

impl Shards {
    /// Waits until this node's state has every change of the catalog that was confirmed before this call. Call it behind a read barrier.
    pub(crate) async fn copy_catalog(&self, deadline: Instant) -> Result<(), Problem> {
        let (main, replica) = (self.main()?, &self.log.replica);
        let deleted = replica.with_state(deleted).into_iter();
        for news in deleted
            .map(ChangeCatalog::Release)
            .chain(self.new_members())
        {
            self.propose(&main, None, change(news), deadline).await?;
        }
        let wanted = self.read_catalog(&main, None, deadline).await?.revision;
        while replica.with_state(|state| state.catalog().is_none_or(|it| it.revision < wanted)) {
            let known = Rows::of(replica.with_state(take)).into_known();
            let answer = self.read_catalog(&main, Some(known), deadline).await?;
            self.log
                .submit(&decode(answer.copy)?.command, deadline)
                .await?;
        }
        Ok(())
    }

    /// Fails until a cluster has taken this shard.
    pub(crate) fn main(&self) -> Result<Shard, Problem> {
        let is_taken = self.log.replica.with_state(State::own_shard) != ShardId::MAIN;
        self.known(ShardId::MAIN).filter(|_| is_taken).ok_or_else(|| {
            let name = self.name.as_deref().unwrap_or_default();
            let message = format!(
                "this node is for shard `{name}`, which no cluster has yet: run `ticketrail shard create` at the cluster, or if its data was lost, restore it first"
            );
            Problem::new(Reason::NoLeader, message).retry_after(RETRY_AFTER)
        })
    }

    async fn read_catalog(
        &self,
        main: &Shard,
        known: Option<KnownCatalog>,
        deadline: Instant,
    ) -> Result<AskShardResponse, Problem> {
        let question = Question::ReadCatalog(ReadCatalog { known });
        self.ask(main, question, deadline).await
    }
}

fn deleted(state: &State) -> Vec<Placed> {
    let placed = |namespace: &String| {
        Some(Placed {
            namespace: namespace.clone(),
            placement: state.placement(namespace)?,
        })
    };
    let names = state.catalog().into_iter().flat_map(|it| &it.deleted);
    names.filter_map(placed).collect()
}
