//! `cluster status` of a cluster with several shards: the status of each, one after the other.

use futures::future::join_all;
use serde_json::{Value, json};
use ticketrail_views::json::node::in_shard;
use ticketrail_views::overview::{Answers, KnownShard};

use super::node_timeout;
use crate::failure::Result;
use crate::invocation::Context;
use crate::show::{self, name};

/// `given` has the answers of the command's own endpoints.
pub(super) async fn show(context: &Context, shards: &[KnownShard], given: &Answers) -> Result {
    let answers = join_all(shards.iter().map(|it| it.ask(node_timeout(context)))).await;
    let each = shards.iter().zip(&answers);
    if context.show.is_json() {
        let objects = each.map(|(shard, answers)| object(shard, answers));
        let all = json!({ "shards": Value::from_iter(objects) });
        return Ok(context.show.json(&all)?);
    }
    let mut parts = Vec::from_iter(each.map(|(shard, answers)| match answers.newest() {
        Some(newest) => super::text(shard.name(), newest, answers),
        None => silent_text(shard, answers),
    }));
    let shown = || answers.iter().flat_map(Answers::iter);
    let strangers = given.iter();
    let strangers = strangers.filter(|one| shown().all(|it| it.endpoint != one.endpoint));
    parts.extend(strangers.filter_map(|one| Some(one.answer.as_ref().err()?.to_string())));
    Ok(context.show.line(&parts.join("\n\n"))?)
}

fn silent_text(shard: &KnownShard, answers: &Answers) -> String {
    let rows = Vec::from_iter(shard.listed.nodes.iter().map(|node| {
        [
            node.node_id.to_string(),
            name(&node.client_address),
            name(&node.peer_address),
            "does not answer".to_owned(),
        ]
    }));
    let headline = format!("shard {}   no node answers", name(shard.name()));
    let table = show::table_of(&["#NODE", "CLIENTS", "PEERS", "STATE"], &rows, &[]);
    let mut parts = vec![headline, table];
    parts.extend(answers.first_error().map(ToString::to_string));
    parts.join("\n\n")
}

fn object(shard: &KnownShard, answers: &Answers) -> Value {
    let nodes = shard.listed.nodes.iter().map(|it| {
        json!({ "node_id": it.node_id, "up": false, "client_address": it.client_address, "peer_address": it.peer_address })
    });
    let object = match answers.newest() {
        Some(newest) => super::json(newest, answers),
        None => json!({
            "leader_node_id": 0,
            "error": answers.first_error().map(|error| error.reason()),
            "nodes": Value::from_iter(nodes),
        }),
    };
    in_shard(object, shard.name())
}
