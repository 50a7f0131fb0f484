//! Runs a verb that concerns one group of nodes once for each shard.

use std::time::Duration;

use ticketrail_client::Code;
use ticketrail_views::overview::{KnownShard, ask_all, find_shards};

use super::Context;
use crate::failure::{Failure, Result};
use crate::show;

/// How long the nodes may take to list the shards.
const LIST_WAIT_MAX: Duration = Duration::from_secs(4);
/// How long a shard's own nodes may take to answer, before its calls go through the given endpoints.
const DIRECT_WAIT_MAX: Duration = Duration::from_secs(2);

impl Context {
    /// The shard that this context is for; `None` in a cluster with one.
    pub fn shard(&self) -> Option<&str> {
        Some(self.client.shard()).filter(|it| !it.is_empty())
    }

    /// A context for each shard with `main` first, or for the shard `only`. A cluster with one shard gets a copy of this one.
    pub async fn of_each_shard(&self, only: Option<&str>) -> Result<Vec<Self>> {
        let wait = self.global.timeout.min(LIST_WAIT_MAX);
        let mut shards = match (find_shards(&self.client, wait).await, only) {
            (Ok(shards), _) => shards,
            // If no node answers, the verb's own call says why, or waits for one.
            (Err(_), None) if ask_all(&self.client, wait).await.newest().is_none() => Vec::new(),
            (Err(_), Some(name)) => {
                return Ok(vec![self.with_client(self.client.with_shard(name))]);
            }
            (Err(error), None) => return Err(Failure::before_change(error)),
        };
        if shards.is_empty() && only.is_none_or(|it| it == "main") {
            return Ok(vec![self.with_client(self.client.clone())]);
        }
        shards.retain(|it| only.is_none_or(|name| it.name() == name));
        if shards.is_empty() {
            let name = show::name(only.unwrap_or_default());
            let text = format!("shard `{name}` not found; `ticketrail shard list` shows all");
            return Err(Failure::of_reason(Code::NotFound, "SHARD_NOT_FOUND", text));
        }
        let all = shards.iter().map(|shard| self.of_shard(shard));
        Ok(futures::future::join_all(all).await)
    }

    /// Runs `verb` in [each shard](Self::of_each_shard), also after it has failed in one.
    pub(crate) async fn in_each_shard<T>(
        &self,
        only: Option<&str>,
        verb: impl AsyncFn(&Self) -> Result<T>,
    ) -> Result<Vec<T>> {
        let (mut results, mut failed) = (Vec::new(), None);
        for context in self.of_each_shard(only).await? {
            match verb(&context).await {
                Ok(result) => results.push(result),
                Err(failure) => {
                    if let Some(earlier) = failed.replace(context.naming_shard(failure)) {
                        let _ = earlier.report(self.global.output);
                    }
                }
            }
        }
        failed.map_or(Ok(results), Err)
    }

    /// Adds to a failure which shard it is about.
    pub fn naming_shard(&self, failure: Failure) -> Failure {
        match (self.shard(), failure) {
            (None, failure) => failure,
            (Some(name), Failure::Unwell(text)) => {
                Failure::Unwell(format!("shard `{name}`: {text}"))
            }
            (Some(name), failure) => failure.hint(format!("this is about shard `{name}`")),
        }
    }

    /// Uses the shard's own nodes if they can be reached from here, so that a verb can choose among them.
    pub(crate) async fn of_shard(&self, shard: &KnownShard) -> Self {
        let wait = self.global.timeout.min(DIRECT_WAIT_MAX);
        self.with_client(shard.reach(wait).await)
    }

    pub(crate) fn with_client(&self, client: ticketrail_client::Client) -> Self {
        let (show, global) = (self.show, self.global.clone());
        Self {
            client,
            show,
            global,
        }
    }
}
