//! Answers the nodes of other shards, which are trusted like this shard's own.

use std::sync::Arc;
use std::time::Duration;

use ticketrail_core::command::ChangeCatalog;
use ticketrail_core::shard::{Shard, ShardId};
use ticketrail_core::{Row, State};
use ticketrail_proto::error::{Problem, Reason};
use ticketrail_proto::peer::ask_shard_request::Question;
use ticketrail_proto::peer::{AskShardRequest, AskShardResponse, ReadCatalog};
use ticketrail_proto::stored::encode_row;
use tokio::time::Instant;

use super::differences::{Rows, take};
use super::{Shards, change, decode};
use crate::log::route::Urgency;
use crate::log::submit::not_proposed;
use crate::runtime::lock;

const WAIT_MAX: Duration = Duration::from_secs(60);

impl Shards {
    pub(crate) async fn answer(
        &self,
        request: AskShardRequest,
    ) -> Result<AskShardResponse, Problem> {
        let deadline = Instant::now() + Duration::from_millis(request.timeout_ms).min(WAIT_MAX);
        let identity = |state: &State| Some((state.cluster_id()?, state.hash_seed()));
        let (own, seed) = self
            .log
            .replica
            .with_state(identity)
            .ok_or_else(not_proposed)?;
        let asker = ShardId(request.from_shard);
        match request.question {
            Some(Question::Describe(name)) => return self.describe(name, deadline).await,
            _ if request.cluster_id[..] != own.to_be_bytes() => {
                let why = format!("this is group {own:032x}, it is for another");
                return Err(Problem::wrong_cluster(why));
            }
            _ if request.hash_seed != seed => {
                let why =
                    "it is for an earlier group with this id; have its nodes lost their disks?";
                return Err(Problem::wrong_cluster(why));
            }
            _ => self.log.read_barrier(deadline).await?,
        };
        let is_main = !self.follows_main();
        let is_gone = |state: &State| {
            let known = state.catalog().and_then(|it| it.shard(asker));
            is_main && known.is_none_or(|it| it.hash_seed != request.from_seed)
        };
        let mut answer = AskShardResponse::default();
        match request.question {
            _ if asker != ShardId::MAIN && self.log.replica.with_state(is_gone) => {
                answer.is_removed = true;
            }
            Some(Question::CatchUp(_)) => self.copy_catalog(deadline).await?,
            Some(Question::Propose(command)) => {
                let stored = decode(command)?;
                let (act, command) = (stored.act.as_deref(), &stored.command);
                (self
                    .log
                    .submit_with(act, command, &[], Urgency::Now, deadline))
                .await?;
            }
            Some(Question::ReadCatalog(read)) => {
                answer = self.tell_catalog(asker, read, deadline).await?;
            }
            // The gateway checks TLS, once this has shown that the question is for this group.
            Some(Question::IsAlive(_) | Question::CheckTls(_) | Question::Describe(_)) => {}
            None => return Err(Problem::not_yet("this question of another shard")),
        }
        Ok(answer)
    }

    async fn describe(&self, name: String, deadline: Instant) -> Result<AskShardResponse, Problem> {
        if self.name.as_ref() != Some(&name) {
            let has = self.name.as_ref();
            let has = has.map_or("no such setting".to_owned(), |it| format!("`{it}` there"));
            let message = format!(
                "the nodes of a new shard must begin with empty data directories and `--shard {name}`, but that node has {has}"
            );
            return Err(Problem::new(Reason::ShardNotReady, message));
        }
        self.log.read_barrier(deadline).await?;
        let own = Shard { name, ..self.own() };
        if own.nodes.is_empty() {
            return Err(not_proposed());
        }
        let described = self.log.replica.with_state(|state| {
            let known = state.catalog().cloned().unwrap_or_default();
            let may_join = known.own != ShardId::MAIN || state.is_unused();
            may_join.then(|| (known, state.namespaces().map(str::to_owned).collect()))
        });
        let (mut row, namespaces) = described.ok_or_else(|| {
            let message = "those nodes have served clients as a cluster of their own; a new shard begins with empty data directories";
            Problem::new(Reason::ShardNotReady, message)
        })?;
        row.shards.truncate(1);
        row.shards.push(own);
        Ok(AskShardResponse {
            description: encode_row(&Row::Catalog(row.into())).into(),
            namespaces,
            ..AskShardResponse::default()
        })
    }

    /// The catalog at this revision or a later one. It is hashed once for all the nodes that ask after a change.
    fn rows_since(&self, revision: u64) -> Arc<Rows> {
        let mut kept = lock(&self.hashed);
        kept.take_if(|it| it.revision() < revision);
        let hash = || Arc::new(Rows::of(self.log.replica.with_state(take)));
        Arc::clone(kept.get_or_insert_with(hash))
    }

    async fn tell_catalog(
        &self,
        asker: ShardId,
        read: ReadCatalog,
        deadline: Instant,
    ) -> Result<AskShardResponse, Problem> {
        if let Some(news) = self.new_members() {
            self.log.submit(&change(news), deadline).await?;
        }
        let replica = &self.log.replica;
        let revision = replica.with_state(|state| state.catalog().map_or(0, |it| it.revision));
        let copy = read.known.map(|known| {
            let copy = self.rows_since(revision).copy_for(asker, known);
            self.encode(None, change(ChangeCatalog::Copy(copy)))
        });
        Ok(AskShardResponse {
            revision,
            copy: copy.unwrap_or_default(),
            ..AskShardResponse::default()
        })
    }
}
