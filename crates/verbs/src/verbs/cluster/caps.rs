//! `cluster caps`: how much of what all namespaces share is used, and by whom.

use std::time::Duration;

use futures::future::join_all;
use ticketrail_client::proto::Cap;
use ticketrail_views::json::node;
use ticketrail_views::overview::several_shards;
use ticketrail_views::text::units::{show_bytes, show_count};
use tokio::time::timeout;

use super::shards::require_all;
use crate::failure::Result;
use crate::invocation::Context;
use crate::show::{self, name};

/// How long one of several shards may take. It outlasts an election.
const SHARD_TIMEOUT: Duration = Duration::from_secs(5);

pub(super) async fn run(context: &Context) -> Result {
    let near = context.client.caps().await?.caps;
    let shards = match context.shard().is_none() {
        true => several_shards(&context.client).await?,
        false => Vec::new(),
    };
    let (mut caps, mut silent) = (Vec::new(), Vec::new());
    if shards.is_empty() {
        caps.extend(near.into_iter().map(|cap| ("", cap)));
    }
    let clients = Vec::from_iter(shards.iter().map(|it| context.client.with_shard(&it.name)));
    let answers = join_all(clients.iter().map(|it| timeout(SHARD_TIMEOUT, it.caps()))).await;
    for (shard, answer) in shards.iter().zip(answers) {
        match answer {
            Ok(Ok(found)) => caps.extend(found.caps.into_iter().map(|cap| (&*shard.name, cap))),
            _ => silent.push(&shard.name),
        }
    }
    if context.show.is_json() {
        let objects = caps
            .iter()
            .map(|(shard, cap)| node::in_shard(node::cap(cap), shard));
        context.json_lines(objects)?;
    } else {
        let rows = Vec::from_iter(caps.iter().map(|(shard, cap)| row(shard, cap)));
        let titles = ["SHARD", "CAP", "#USED", "#LIMIT", "MOST HELD BY"];
        context
            .show
            .line(&show::table_of(&titles, &rows, &["SHARD"]))?;
    }
    require_all(silent)
}

fn row(shard: &str, cap: &Cap) -> [String; 5] {
    let shown = |amount: u64| match cap.name.starts_with("bytes") {
        true => show_bytes(amount),
        false => show_count(amount),
    };
    let holders = cap.holders.iter().map(|holder| {
        let (namespace, used) = (name(&holder.namespace), shown(holder.used));
        match holder.stream.as_str() {
            "" => format!("{namespace} ({used})"),
            stream => format!("{} in {namespace} ({used})", name(stream)),
        }
    });
    let holders = holders.collect::<Vec<_>>().join(", ");
    [
        name(shard),
        name(&cap.name),
        shown(cap.used),
        shown(cap.limit),
        holders,
    ]
}
