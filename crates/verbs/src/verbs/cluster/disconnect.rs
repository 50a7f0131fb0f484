//! `cluster disconnect`: closes a client's connection, on whichever node has it.

use std::net::SocketAddr;

use futures::future::join_all;
use ticketrail_client::proto::Client;
use ticketrail_client::{Code, Error, Reason};
use ticketrail_views::json;
use ticketrail_views::overview::{KnownNode, node_name};

use super::{shards, status};
use crate::failure::{Failure, Result};
use crate::invocation::Context;
use crate::show::{self, name, or_dash};

pub(super) async fn run(context: &Context, address: SocketAddr, only: Option<u64>) -> Result {
    let shards = shards::ask_each(context).await;
    if let [(_, answers)] = shards.as_slice() {
        status::newest(answers)?;
    }
    let (mut nodes, mut failures) = (Vec::new(), Vec::new());
    for (there, answers) in &shards {
        nodes.extend(answers.nodes().into_iter().map(|node| (there, node)));
        if answers.newest().is_none() {
            let who = format!("shard {}", name(there.client.shard()));
            failures.push((who.clone(), not_asked(&who, address)));
        }
    }
    nodes.retain(|(_, node)| only.is_none_or(|id| id == node.node_id));
    if let (Some(id), true) = (only, nodes.is_empty()) {
        let (reason, sentence) = (Reason::NodeNotFound, format!("node {id} not found"));
        return Err(Failure::of_reason(
            Code::NotFound,
            reason.as_str(),
            sentence,
        ));
    }
    let outcomes = join_all(
        nodes
            .iter()
            .map(|(there, node)| close(there, node, address)),
    )
    .await;
    let mut is_found = false;
    for ((there, node), outcome) in nodes.iter().zip(outcomes) {
        match outcome {
            Ok(closed) => {
                is_found |= !closed.is_empty();
                for client in &closed {
                    report(there, node.node_id, client)?;
                }
            }
            Err(failure) => failures.push((named(there, node.node_id), failure)),
        }
    }
    if is_found {
        // An address is nearly always that of one connection, so a node that is down must not turn the success into a failure.
        for (node, _) in failures {
            show::remark(&format!(
                "{node} did not say whether it has a connection from {address}, too"
            ));
        }
        return Ok(());
    }
    // An unknown outcome has the highest of these exit codes, and must not be hidden by a certain one.
    let worst = failures.into_iter().map(|(_, failure)| failure);
    Err(worst
        .max_by_key(Failure::exit_code)
        .unwrap_or_else(|| not_found(address, only)))
}

/// Returns the connections that `node` has closed.
async fn close(
    context: &Context,
    node: &KnownNode<'_>,
    address: SocketAddr,
) -> Result<Vec<Client>> {
    let who = named(context, node.node_id);
    let Some(endpoint) = node.own.and(node.endpoint) else {
        return Err(not_asked(&who, address));
    };
    let failed = |error: Error| {
        let hint = match error.is(Reason::NotYet) {
            true => format!("{who} runs an older release, and may have the connection"),
            false => format!("this error is from {who}"),
        };
        Failure::from(error).hint(hint)
    };
    let client = context.client_of(endpoint, context.global.timeout)?;
    let answer = client.close_connection(address.to_string()).await;
    Ok(answer.map_err(failed)?.closed)
}

fn report(context: &Context, node: u64, client: &Client) -> Result {
    let sentence = format!(
        "closed the connection from {} to {} (protocol {}, user {})",
        client.address,
        named(context, node),
        or_dash(name(&client.protocol)),
        or_dash(name(&client.user)),
    );
    let object = json::node::in_shard(json::client::json(node, client), context.client.shard());
    context.done(&sentence, &object)
}

fn named(context: &Context, node: u64) -> String {
    node_name(&name(context.client.shard()), node)
}

fn not_asked(who: &str, address: SocketAddr) -> Failure {
    Failure::Unwell(format!(
        "{who} could not be asked, and may have the connection from {address}\n  \
         `ticketrail cluster status` shows which nodes are up"
    ))
}

fn not_found(address: SocketAddr, only: Option<u64>) -> Failure {
    let nobody_has = match only {
        Some(id) => format!("node {id} has no"),
        None => "no node has a".to_owned(),
    };
    Failure::Refused(format!(
        "{nobody_has} connection from {address}\n  `ticketrail cluster clients` lists the connections"
    ))
}
