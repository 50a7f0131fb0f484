//! The shard that new nodes found or join.

use ticketrail_views::overview::{MAIN, find_shards};

use super::cluster::Cluster;
use super::{Node, PEERS_ABOVE, quoted_in_toml};
use crate::args::Init;
use crate::failure::Result;
use crate::invocation::Context;
use crate::show::quoted;
use crate::verbs::host::quoted_address;

/// The nodes' setting `shard`.
pub(super) fn name(args: &Init) -> Option<&str> {
    args.shard.as_deref().filter(|it| *it != MAIN)
}

/// Asks the nodes of the shard, or those of `main` if the cluster has no such shard yet.
pub(super) async fn ask(context: &Context, args: &Init) -> Result<Cluster> {
    let found = find_shards(&context.client, context.global.timeout).await;
    // If no node answers, the next question says why.
    let shards = found.unwrap_or_default();
    let own = shards.iter().find(|it| Some(it.name()) == name(args));
    let to_restore = "to restore a shard that is lost, leave out --join: see docs/scaling.md";
    let mut cluster = match own.or(shards.first()) {
        Some(shard) => {
            let asked = Cluster::ask(&context.of_shard(shard).await).await;
            asked.map_err(|failure| failure.hint(to_restore))?
        }
        None => Cluster::ask(context).await?,
    };
    cluster.gets_new_shard = name(args).is_some() && own.is_none();
    cluster.shard = own.or(shards.first()).map(|it| it.name().to_owned());
    Ok(cluster)
}

pub(super) fn setting(args: &Init) -> String {
    let line = |name| format!("# The node's shard.\nshard = {}\n", quoted_in_toml(name));
    name(args).map(line).unwrap_or_default()
}

/// The step that makes the founders of a shard a part of the cluster.
pub(super) fn how_to_add(name: &str, first: &Node) -> String {
    let (name, peer) = (quoted(name), quoted_address(&first.at(PEERS_ABOVE)));
    format!(
        "then, with the endpoints of the cluster:\n  ticketrail shard create {name} --peer {peer}"
    )
}
