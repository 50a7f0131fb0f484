//! `ticketrail cluster`: look at the nodes, change who belongs to them.

mod can_stop;
mod caps;
pub(super) mod clients;
mod disconnect;
mod members;
mod openness;
mod restart_check;
pub(super) mod settings;
pub(super) mod shards;
pub(super) mod status;
mod tls;
mod upgrade;

use crate::args::{Cluster, InShard};
use crate::failure::Result;
use crate::invocation::Context;

pub use status::by_role;
pub(super) use status::{ask_members, no_answer, refused_json};

pub(super) async fn run(context: &Context, InShard { shard, verb }: InShard) -> Result {
    let Some(shard) = shard else {
        return dispatch(context, verb).await;
    };
    let chosen = context.of_each_shard(Some(&shard)).await?;
    let done = dispatch(&chosen[0], verb).await;
    done.map_err(|failure| failure.with_advice(|text| shards::advice_for(&shard, text)))
}

async fn dispatch(context: &Context, verb: Cluster) -> Result {
    // `can-stop` checks this itself, because it may wait for a cluster that is down.
    if let Cluster::Add { .. }
    | Cluster::Promote { .. }
    | Cluster::Demote { .. }
    | Cluster::Remove { .. }
    | Cluster::Transfer { .. }
    | Cluster::Disconnect { node: Some(_), .. } = verb
    {
        shards::require_choice(context).await?;
    }
    match verb {
        Cluster::Status { watch: false } => status::show(context).await,
        Cluster::Status { watch: true } => status::watch(context).await,
        Cluster::CanStop {
            node,
            wait,
            ignore_files,
        } => can_stop::run(context, node, wait, ignore_files).await,
        Cluster::Caps => caps::run(context).await,
        Cluster::Clients {
            queue,
            publishes_to,
        } => clients::run(context, queue.as_deref(), publishes_to.as_deref()).await,
        Cluster::Disconnect { address, node } => disconnect::run(context, address, node).await,
        Cluster::Tls { change } => tls::run(context, change).await,
        Cluster::Add {
            node,
            peer,
            client,
            wait,
        } => members::add(context, node, &client, &peer, wait).await,
        Cluster::Promote { node, wait } => members::promote(context, node, wait).await,
        Cluster::Demote { node } => members::demote(context, node).await,
        Cluster::Remove { node } => members::remove(context, node).await,
        Cluster::Transfer { node } => members::transfer(context, node).await,
    }
}
