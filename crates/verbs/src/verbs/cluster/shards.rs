//! Which shards a command is about. Node ids count within a shard, so a command that names a node must also name its shard.

use futures::future::join_all;
use ticketrail_views::overview::{Answers, KnownShard, MAIN, find_shards, several_shards};

use super::status::{ask_members, node_timeout};
use crate::failure::{Failure, Result};
use crate::invocation::Context;
use crate::show::{self, name, quoted};

/// Refuses to go on if the cluster has several shards, and none was chosen.
pub(super) async fn require_choice(context: &Context) -> Result {
    if context.shard().is_some() {
        return Ok(());
    }
    let shards = several_shards(&context.client).await;
    let shards = shards.map_err(Failure::before_change)?;
    let names = Vec::from_iter(shards.iter().map(|it| name(&it.name)));
    match names.is_empty() {
        true => Ok(()),
        false => Err(Failure::Usage(format!(
            "the cluster has several shards, and node ids count within each: add --shard with one of {}",
            names.join(", ")
        ))),
    }
}

/// The shards to show, if there are several and none was chosen. Call it once a node has answered, so that a refusal is not repeated.
pub(in crate::verbs) async fn to_show(context: &Context) -> Vec<KnownShard> {
    if context.shard().is_some() {
        return Vec::new();
    }
    let shards = find_shards(&context.client, node_timeout(context)).await;
    shards.unwrap_or_else(|error| {
        show::remark(&format!("warning: this may be incomplete: {error}"));
        Vec::new()
    })
}

/// The answers of all members, shard by shard. Each comes with a context for its shard.
pub(in crate::verbs) async fn ask_each(context: &Context) -> Vec<(Context, Answers)> {
    let near = ask_members(context).await;
    let shards = match near.newest() {
        Some(_) => to_show(context).await,
        None => Vec::new(),
    };
    if shards.is_empty() {
        return vec![(context.with_client(context.client.clone()), near)];
    }
    let asked = shards.iter().map(async |shard| {
        let there = context.of_shard(shard).await;
        let answers = ask_members(&there).await;
        (there, answers)
    });
    join_all(asked).await
}

/// What tells a node's files from those of the node with its id in another shard.
pub(in crate::verbs) fn label(shard: Option<&str>, id: u64) -> String {
    let other = shard.filter(|it| *it != MAIN);
    other.map_or(id.to_string(), |name| format!("{name}-{id}"))
}

/// Makes the commands that `text` suggests concern this shard.
pub(in crate::verbs) fn advice_for(shard: &str, text: &str) -> String {
    let there = format!("ticketrail cluster --shard {} ", quoted(shard));
    text.replace("ticketrail cluster ", &there)
}

/// The failure of a command that has shown all but these shards.
pub(in crate::verbs) fn require_all(silent: impl IntoIterator<Item: AsRef<str>>) -> Result {
    let names = silent.into_iter();
    let names = Vec::from_iter(names.map(|it| format!("shard `{}`", name(it.as_ref()))));
    match names.is_empty() {
        true => Ok(()),
        false => Err(Failure::Unwell(format!(
            "this is incomplete: {} did not answer; see `ticketrail cluster status`",
            names.join(" and ")
        ))),
    }
}
