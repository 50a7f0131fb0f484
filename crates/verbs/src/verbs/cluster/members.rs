//! Commands that change the cluster's membership, with their output and advice.

use std::time::{Duration, Instant};

use serde_json::json;
use ticketrail_client::{Error, Reason};
use ticketrail_views::text::units::show_count;
use tokio::time::sleep;

use crate::failure::{Failure, Result};
use crate::invocation::Context;
use crate::show;

const LOOK_EVERY: Duration = Duration::from_millis(500);
/// A learner has caught up if it lags by at most this many entries. The servers allow a larger lag.
const LAG_NONE: u64 = 1_000;
/// The maximum number of attempts at a leadership transfer, if other nodes keep winning the election.
const TRANSFERS_MAX: u32 = 3;

pub(super) async fn add(
    context: &Context,
    node: u64,
    client: &str,
    peer: &str,
    wait: bool,
) -> Result {
    let before = context.client.cluster().await;
    let is_member = before.is_ok_and(|seen| seen.nodes.iter().any(|one| one.node_id == node));
    let added = context.client.add_node(node, client, peer).await;
    let added = added.map_err(|error| with_hint(error, node))?;
    let sentence = match added.unchanged {
        true => format!("node {node} is a member already"),
        false if is_member => {
            format!("node {node} has new addresses: {peer} for nodes, {client} for clients")
        }
        false => {
            format!("node {node} is a learner: it follows, and has no vote until it is promoted")
        }
    };
    let (unchanged, warnings) = (added.unchanged, &added.warnings);
    report(context, "added", node, unchanged, &sentence, warnings)?;
    if wait {
        caught_up(context, node).await?;
    }
    Ok(())
}

pub(super) async fn promote(context: &Context, node: u64, wait: bool) -> Result {
    let until = Instant::now() + context.global.timeout;
    if wait {
        caught_up(context, node).await?;
    }
    let mut is_told = false;
    let promoted = loop {
        match context.client.promote_node(node).await {
            Err(error) if wait && is_too_early(&error) && Instant::now() < until => {
                if !is_told {
                    show::remark(&format!("waiting: {}", error.message()));
                    is_told = true;
                }
                sleep(LOOK_EVERY).await;
            }
            other => break other,
        }
    };
    let promoted = promoted.map_err(|error| with_hint(error, node))?;
    let sentence = match promoted.unchanged {
        true => format!("node {node} votes already"),
        false => format!("node {node} votes"),
    };
    let (unchanged, warnings) = (promoted.unchanged, &promoted.warnings);
    report(context, "promoted", node, unchanged, &sentence, warnings)
}

pub(super) async fn demote(context: &Context, node: u64) -> Result {
    let demoted = context.client.demote_node(node).await;
    let demoted = demoted.map_err(|error| with_hint(error, node))?;
    let sentence = match demoted.unchanged {
        true => format!("node {node} is a learner already"),
        false => format!("node {node} follows, and votes no more"),
    };
    let (unchanged, warnings) = (demoted.unchanged, &demoted.warnings);
    report(context, "demoted", node, unchanged, &sentence, warnings)
}

pub(super) async fn remove(context: &Context, node: u64) -> Result {
    let removed = context.client.remove_node(node).await;
    let removed = removed.map_err(|error| with_hint(error, node))?;
    let sentence = match removed.unchanged {
        true => format!("node {node} was removed before"),
        false => format!(
            "node {node} is removed; stop it if it runs, its data folder is of no use any more"
        ),
    };
    let (unchanged, warnings) = (removed.unchanged, &removed.warnings);
    report(context, "removed", node, unchanged, &sentence, warnings)
}

pub(super) async fn transfer(context: &Context, node: Option<u64>) -> Result {
    let mut tries = 1;
    let transferred = loop {
        match context.client.transfer_leadership(node.unwrap_or(0)).await {
            // Retry: another node won the election instead of the requested one.
            Err(error)
                if error.is(Reason::TransferFailed) && node.is_some() && tries < TRANSFERS_MAX =>
            {
                tries += 1;
            }
            other => break other,
        }
    };
    let transferred = transferred.map_err(|error| with_hint(error, node.unwrap_or_default()))?;
    let leader = transferred.leader_node_id;
    let sentence = match transferred.unchanged {
        true => format!("node {leader} leads already"),
        false => format!("node {leader} leads"),
    };
    let unchanged = transferred.unchanged;
    report(context, "leader", leader, unchanged, &sentence, &[])
}

fn report(
    context: &Context,
    done: &str,
    node: u64,
    unchanged: bool,
    sentence: &str,
    warnings: &[String],
) -> Result {
    let object =
        json!({ "done": done, "node_id": node, "unchanged": unchanged, "warnings": warnings });
    context.done(sentence, &object)?;
    for warning in warnings {
        context.show.note(&format!("warning: {warning}"));
    }
    Ok(())
}

/// Waits until the leader reports that a node has nearly caught up, and shows its progress.
async fn caught_up(context: &Context, node: u64) -> Result {
    let until = Instant::now() + context.global.timeout;
    let mut told = None;
    loop {
        let lag = super::status::ask_all(context).await.lag_entries(node);
        if lag.is_some_and(|lag| lag <= LAG_NONE) {
            return Ok(());
        }
        if Instant::now() >= until {
            let behind = match lag {
                Some(lag) => format!("node {node} is still {} entries behind", show_count(lag)),
                None => format!("the leader does not report the progress of node {node}"),
            };
            return Err(Failure::Refused(format!(
                "{behind}; it is still catching up: check again with `ticketrail cluster status`, or wait longer with --timeout"
            )));
        }
        if lag.is_some() && lag != told {
            let lag = lag.unwrap_or_default();
            show::remark(&format!("node {node}: {} entries behind", show_count(lag)));
        }
        told = lag;
        sleep(LOOK_EVERY).await;
    }
}

/// A small lag is not enough for a vote: the node may still be starting, fetching a snapshot, or asking for the vote itself.
fn is_too_early(error: &Error) -> bool {
    error.is(Reason::NodeLags)
        || error.is(Reason::NodeUnreachable)
        || error.is(Reason::ChangeInProgress)
}

/// What to do about a refusal.
fn with_hint(error: Error, node: u64) -> Failure {
    let hint = match error.reason() {
        "NODE_LAGS" => &format!("wait for it with: ticketrail cluster promote {node} --wait"),
        "NO_MAJORITY" => "see the members and their state: ticketrail cluster status",
        "CHANGE_IN_PROGRESS" | "TRANSFER_FAILED" => "run the same command again in a moment",
        _ => return error.into(),
    };
    Failure::from(error).hint(hint)
}
