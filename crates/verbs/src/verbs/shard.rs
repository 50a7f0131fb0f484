//! `ticketrail shard ...`

use serde_json::{Value, json};
use ticketrail_client::proto;

use crate::args::Shard;
use crate::failure::Result;
use crate::invocation::Context;
use crate::show::{self, quoted};

/// How many namespaces a row of the table names. JSON has all.
const NAMESPACES_SHOWN_MAX: usize = 5;

pub(super) async fn run(context: &Context, verb: Shard) -> Result {
    match verb {
        Shard::Create { name, peer } => create(context, &name, &peer).await,
        Shard::List => list(context).await,
        Shard::Remove { name } => {
            context.client.remove_shard(&name).await?;
            let sentence = format!("shard `{}` removed; its nodes stop", show::name(&name));
            context.done(&sentence, &json!({ "shard": name }))
        }
    }
}

async fn create(context: &Context, name: &str, peer: &str) -> Result {
    let existed = context
        .client
        .create_shard(name, peer)
        .await?
        .already_existed;
    let what = if existed { "exists already" } else { "created" };
    let object = json!({ "shard": name, "already_existed": existed });
    context.done(&format!("shard `{}` {what}", show::name(name)), &object)?;
    if !existed {
        context.remark(&format!(
            "give it a namespace: ticketrail namespace create NAME --shard {}",
            quoted(name)
        ));
    }
    Ok(())
}

async fn list(context: &Context) -> Result {
    let shards = context.client.shards().await?;
    if context.show.is_json() {
        return context.json_lines(shards.iter().map(object));
    }
    let rows = Vec::from_iter(shards.iter().map(|shard| {
        let endpoints = Vec::from_iter(shard.nodes.iter().map(|it| &*it.client_address));
        let shown = shard.namespaces.iter().take(NAMESPACES_SHOWN_MAX);
        let mut names = Vec::from_iter(shown.map(|it| show::name(it)));
        if let more @ 1.. = shard.namespaces.len() - names.len() {
            names.push(format!("and {more} more"));
        }
        let names = show::or_dash(names.join(", "));
        [
            show::name(&shard.name),
            show::name(&endpoints.join(",")),
            names,
        ]
    }));
    let table = show::table_of(&["NAME", "ENDPOINTS", "NAMESPACES"], &rows, &[]);
    Ok(context.show.line(&table)?)
}

fn object(shard: &proto::Shard) -> Value {
    let node = |it: &proto::ShardNode| json!({ "node_id": it.node_id, "client_address": it.client_address, "peer_address": it.peer_address });
    let nodes = Vec::from_iter(shard.nodes.iter().map(node));
    json!({ "name": shard.name, "nodes": nodes, "namespaces": shard.namespaces })
}
