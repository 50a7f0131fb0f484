//! `ticketrail shard ...`

use serde_json::{Value, json};
use ticketrail_client::proto;

use super::archive;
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
        Shard::Remove { name, lost } => {
            match lost {
                true => context.client.remove_lost_shard(&name).await?,
                false => context.client.remove_shard(&name).await?,
            }
            let sentence = format!("shard `{}` removed; its nodes stop", show::name(&name));
            context.done(&sentence, &json!({ "shard": name }))
        }
    }
}

async fn create(context: &Context, name: &str, peer: &str) -> Result {
    let answer = context.client.create_shard(name, peer).await?;
    let (existed, is_back) = (answer.already_existed, answer.attached_again);
    let what = match (existed, is_back) {
        (_, true) => "is attached again",
        (true, _) => "exists already",
        _ => "created",
    };
    let object = json!({ "shard": name, "already_existed": existed, "attached_again": is_back });
    context.done(&format!("shard `{}` {what}", show::name(name)), &object)?;
    let extended = archive::extend_to(&context.client, name).await;
    let remedy = "the shard is there, but lacks the cluster's archive: correct that, and run this command again";
    if let Some(url) = extended.map_err(|failure| failure.hint(remedy))? {
        context.advise(&format!("it archives to {}, too", show::name(&url)));
    }
    if !existed && !is_back {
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
            match endpoints.is_empty() {
                true => "not attached since a restore".to_owned(),
                false => show::name(&endpoints.join(",")),
            },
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
