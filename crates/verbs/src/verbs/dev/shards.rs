//! The shards of `dev` beside `main`: their start, their roles, and their end after `shard remove`.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use futures::future::join_all;
use ticketrail_client::proto::GetClusterResponse;
use ticketrail_client::{Client, Error};

use super::{Cluster, START_TIMEOUT, banner, say, status_probe};
use crate::failure::{Failure, Result};

const LIST_TIMEOUT: Duration = Duration::from_secs(5);

impl Cluster {
    /// Starts and adds all shards that were not removed. `main` must be up, since only it knows which were.
    pub(super) async fn start_shards(&mut self) -> Result {
        let mut started = Vec::new();
        for id in self.plan.ids() {
            let is_first = id == *self.plan.ids_beside(id).start();
            let Some(name) = self.plan.shard_of(id).filter(|_| is_first) else {
                continue;
            };
            self.note_removal(id).await;
            if self.removed.contains(&id) {
                say(&format!(
                    "going on without shard `{name}`, which was removed"
                ))?;
                continue;
            }
            self.start_shard_of(id)?;
            let mut running = self.running.range(self.plan.ids_beside(id));
            started.extend(running.next().map(|(id, _)| (name, *id)));
        }
        for (name, id) in started {
            // For a shard of an earlier start, this only waits for its leader.
            let main = self.owner_of_main(START_TIMEOUT)?;
            if let Err(error) = main.create_shard(&name, self.plan.peer_address(id)).await {
                say(&format!("going on without shard `{name}`: {error}"))?;
                continue;
            }
            let file = self.added_file(&name);
            std::fs::write(&file, "").map_err(|error| Failure::local(file.display(), error))?;
        }
        Ok(())
    }

    /// Finds out whether the shard of this node was removed: it has been added once, and `main` no longer lists it.
    pub(super) async fn note_removal(&mut self, id: u64) {
        if let Some(name) = self.plan.shard_of(id)
            && self.added_file(&name).exists()
            && let Ok(main) = self.owner_of_main(LIST_TIMEOUT)
            && let Ok(shards) = main.shards().await
            && shards.iter().all(|it| it.name != name)
        {
            self.removed.extend(self.plan.ids_beside(id));
        }
    }

    /// Why this node can never run again.
    pub(super) fn why_gone(&self, id: u64) -> Option<String> {
        let name = self
            .plan
            .shard_of(id)
            .filter(|_| self.removed.contains(&id))?;
        Some(format!("its shard `{name}` was removed"))
    }

    /// The table of all nodes. `of_main` is the view of a node of `main`, and each node of another shard is asked for its own.
    pub(super) async fn table(&self, of_main: &GetClusterResponse) -> String {
        let asked = self
            .running
            .keys()
            .map(async |&id| match self.plan.shard_of(id) {
                Some(_) => {
                    let seen = self.probe.of_node(&self.plan, id, LIST_TIMEOUT);
                    Some((id, seen.await.ok()?))
                }
                None => Some((id, of_main.clone())),
            });
        let views = BTreeMap::from_iter(join_all(asked).await.into_iter().flatten());
        banner::table(&self.plan, &views, &self.running, &self.removed)
    }

    /// The socket also works once `anonymous` has lost its permissions.
    fn owner_of_main(&self, timeout: Duration) -> Result<Client, Error> {
        let running = self.running.range(self.plan.ids_beside(1)).next();
        status_probe::as_owner(&self.plan, running.map_or(1, |(id, _)| *id), timeout)
    }

    fn added_file(&self, shard: &str) -> PathBuf {
        self.plan.data_dir().join(format!("{shard}.added"))
    }
}
