//! What the nodes of all shards remember of logins and refusals.

use std::time::Duration;

use futures::future::join_all;
use serde_json::Value;
use ticketrail_client::proto::GetLoginActivityResponse;
use ticketrail_client::{Client, Error};
use tokio::time::timeout;

use crate::overview::{find_shards, node_name};

const FIND_TIMEOUT: Duration = Duration::from_secs(3);
/// Long enough for a shard in which one node hangs.
const SHARD_TIMEOUT: Duration = Duration::from_secs(12);

/// The login activity of all nodes.
#[derive(Debug, Default)]
pub struct Logins {
    /// The answer of each node.
    pub nodes: Vec<GetLoginActivityResponse>,
    /// The nodes that did not answer, as (shard, id). The shard is empty if the cluster has only one.
    pub silent: Vec<(String, u64)>,
}

impl Logins {
    /// Asks every node about one user, or about all if `user` is empty.
    pub async fn ask(client: &Client, user: &str) -> Result<Self, Error> {
        // This comes first, so that a refusal is an error and does not look like the silence of all shards.
        let near = client.login_activity(user).await?;
        let shards = find_shards(client, FIND_TIMEOUT).await?;
        if shards.is_empty() {
            let silent = near.silent.into_iter().map(|id| (String::new(), id));
            return Ok(Self {
                nodes: near.nodes,
                silent: silent.collect(),
            });
        }
        let clients = Vec::from_iter(shards.iter().map(|shard| shard.direct()));
        let asked = clients.iter().map(|it| it.login_activity(user));
        let answers = join_all(asked.map(|it| timeout(SHARD_TIMEOUT, it))).await;
        let mut all = Self::default();
        for (shard, answer) in shards.iter().zip(answers) {
            let silent = match answer {
                Ok(Ok(activity)) => {
                    all.nodes.extend(activity.nodes);
                    activity.silent
                }
                _ => Vec::from_iter(shard.listed.nodes.iter().map(|it| it.node_id)),
            };
            all.silent
                .extend(silent.into_iter().map(|id| (shard.name().to_owned(), id)));
        }
        Ok(all)
    }

    /// The names of the nodes that did not answer.
    pub fn silent_names(&self) -> Vec<String> {
        Vec::from_iter(self.silent.iter().map(|(shard, id)| node_name(shard, *id)))
    }

    /// Adds the nodes that did not answer to an object.
    pub fn with_silent(&self, object: Value) -> Value {
        crate::json::node::with_silent(object, &self.silent)
    }
}
