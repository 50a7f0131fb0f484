//! Keeps this shard's copy of the catalog current. Whichever node first sees a newer revision proposes the differences.

use ticketrail_core::State;
use ticketrail_core::command::{ChangeCatalog, Placed};
use ticketrail_core::shard::{Shard, ShardId};
use ticketrail_proto::error::{Problem, Reason};
use ticketrail_proto::peer::ask_shard_request::Question;
use ticketrail_proto::peer::{AskShardResponse, KnownCatalog, ReadCatalog};
use tokio::time::Instant;

use super::differences::Rows;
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
            let known = replica.with_state(Rows::of).into_known();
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
                "this node is for shard `{name}`, which no cluster has yet: run `ticketrail shard create` at the cluster"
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
        let shard = self.log.replica.with_state(State::own_shard).0;
        let question = Question::ReadCatalog(ReadCatalog { shard, known });
        let answer = self.ask(main, question, deadline).await?;
        if answer.is_removed {
            let why = "this node's shard was removed from the cluster; to use the machine again, empty its data directory";
            self.log.replica.fail(why);
            return Err(Problem::new(Reason::ShuttingDown, why));
        }
        Ok(answer)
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
