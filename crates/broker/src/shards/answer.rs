//! Answers the nodes of other shards, which are trusted like this shard's own.

use std::time::Duration;

use ticketrail_core::command::ChangeCatalog;
use ticketrail_core::shard::{CatalogRow, Shard, ShardId};
use ticketrail_core::{Row, State};
use ticketrail_proto::error::{Problem, Reason};
use ticketrail_proto::peer::ask_shard_request::Question;
use ticketrail_proto::peer::{AskShardRequest, AskShardResponse, ReadCatalog};
use ticketrail_proto::stored::encode_row;
use tokio::time::Instant;

use super::differences::Rows;
use super::{Shards, change, decode};
use crate::log::route::Urgency;
use crate::log::submit::not_proposed;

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
        match request.question {
            Some(Question::Describe(name)) => self.describe(name, deadline).await,
            _ if request.cluster_id[..] != own.to_be_bytes() => Err(Problem::wrong_cluster(
                format!("this is group {own:032x}, it is for another"),
            )),
            _ if request.hash_seed != seed => Err(Problem::wrong_cluster(
                "it is for an earlier group with this id; have its nodes lost their disks?",
            )),
            Some(Question::CatchUp(_)) => {
                self.log.read_barrier(deadline).await?;
                self.copy_catalog(deadline).await?;
                Ok(AskShardResponse::default())
            }
            Some(Question::Propose(command)) => {
                let stored = decode(command)?;
                let (act, command) = (stored.act.as_deref(), &stored.command);
                (self
                    .log
                    .submit_with(act, command, &[], Urgency::Now, deadline))
                .await?;
                Ok(AskShardResponse::default())
            }
            Some(Question::ReadCatalog(read)) => self.tell_catalog(read, deadline).await,
            None => Err(Problem::not_yet("this question of another shard")),
        }
    }

    async fn describe(&self, name: String, deadline: Instant) -> Result<AskShardResponse, Problem> {
        if self.name.as_ref() != Some(&name) {
            let has = self.name.as_ref();
            let has = has.map_or("no such setting".to_owned(), |it| format!("`{it}` there"));
            let message = format!(
                "the nodes of a new shard must begin with empty data directories and `--shard {name}`, but that node has {has}"
            );
            return Err(Problem::new(Reason::InvalidField, message));
        }
        self.log.read_barrier(deadline).await?;
        let own = Shard { name, ..self.own() };
        if own.nodes.is_empty() {
            return Err(not_proposed());
        }
        let copies = self.log.replica.with_state(|state| match own.id {
            ShardId::MAIN => state.is_unused().then_some(0),
            _ => state.catalog().map(|it| it.copies),
        });
        let copies = copies.ok_or_else(|| {
            let message = "those nodes have served clients as a cluster of their own; a new shard begins with empty data directories";
            Problem::new(Reason::InvalidField, message)
        })?;
        let row = CatalogRow {
            own: own.id,
            copies,
            shards: vec![own],
            ..CatalogRow::default()
        };
        Ok(AskShardResponse {
            description: encode_row(&Row::Catalog(row.into())).into(),
            ..AskShardResponse::default()
        })
    }

    async fn tell_catalog(
        &self,
        read: ReadCatalog,
        deadline: Instant,
    ) -> Result<AskShardResponse, Problem> {
        if let Some(news) = self.new_members() {
            self.log.submit(&change(news), deadline).await?;
        }
        self.log.read_barrier(deadline).await?;
        let (replica, asker) = (&self.log.replica, ShardId(read.shard));
        let revision = replica.with_state(|state| {
            let catalog = state.catalog()?;
            catalog.shard(asker).map(|_| catalog.revision)
        });
        let copy = read.known.map(|known| {
            let copy = replica.with_state(Rows::of).copy_for(asker, known);
            self.encode(None, change(ChangeCatalog::Copy(copy)))
        });
        Ok(AskShardResponse {
            revision: revision.unwrap_or_default(),
            copy: copy.unwrap_or_default(),
            is_removed: revision.is_none(),
            ..AskShardResponse::default()
        })
    }
}
