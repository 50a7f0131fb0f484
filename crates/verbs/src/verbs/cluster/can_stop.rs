//! `cluster can-stop`: whether a node may be stopped now, for people and for the scripts that restart nodes one after the other.

use std::time::{Duration, Instant};

use serde_json::json;
use ticketrail_client::proto::Node;
use ticketrail_views::overview::Answers;
use ticketrail_views::text::units::show_count;
use tokio::time::sleep;

use super::restart_check;
use crate::failure::{Failure, Result};
use crate::invocation::Context;
use crate::show;

const LOOK_EVERY: Duration = Duration::from_millis(500);
/// How long to wait for a node to recheck its settings and certificates. After that, its previous result is used.
const CHECK_WAIT_MAX: Duration = Duration::from_secs(10);
/// A node that has not contacted the leader for this long counts as down.
const SILENCE_MAX: Duration = Duration::from_secs(2);
/// A node that lags by more log entries than this does not count towards the remaining majority.
const LAG_MAX: u64 = 1_000;
/// The maximum number of unapplied entries with which a node can serve clients.
const BEHIND_MAX: u64 = 10_000;

/// What becomes of the cluster without the node.
#[derive(Debug, PartialEq, Eq)]
enum Verdict {
    /// The cluster stays available. `next`: it would also survive the loss of one more node.
    Yes { next: bool },
    /// The cluster would not stay available, for this reason.
    No(String),
    /// There is no such node; these are the existing ones.
    NoSuchNode(Vec<u64>),
}

pub(super) async fn run(context: &Context, node: u64, wait: bool, ignore_files: bool) -> Result {
    let began = Instant::now();
    let until = began + context.global.timeout;
    let (mut told, mut is_shard_clear) = (None, false);
    loop {
        let waited = began.elapsed();
        let answers = super::status::ask_members(context).await;
        if answers.newest().is_none()
            && let Some(error) = answers.first_error()
            && (!wait || Instant::now() >= until)
        {
            return Err(Failure::before_change(error.clone()));
        }
        if answers.newest().is_some() && !std::mem::replace(&mut is_shard_clear, true) {
            super::shards::require_choice(context).await?;
        }
        let mut verdict = verdict(&answers, node);
        if let Verdict::Yes { .. } = verdict
            && !ignore_files
            && let Some(own) = answers.seen().find(|seen| seen.answering_node_id == node)
        {
            // Wait for a fresh check, because a script may have replaced the node's files just now.
            if !restart_check::is_checked_within(own, waited) && waited < CHECK_WAIT_MAX {
                sleep(LOOK_EVERY).await;
                continue;
            }
            if let Some(why) = restart_check::why_not(own, answers.seen()) {
                verdict = Verdict::No(format!(
                    "its files would cut it off at a restart (--ignore-files skips this check): {why}"
                ));
            }
        }
        match verdict {
            Verdict::Yes { next } => return yes(context, node, next),
            Verdict::NoSuchNode(members) => {
                let members: Vec<String> = members.iter().map(u64::to_string).collect();
                let members = members.join(", ");
                return Err(Failure::Refused(format!(
                    "node {node} is not a member of this cluster; its members are {members}"
                )));
            }
            Verdict::No(why) if !wait || Instant::now() >= until => return no(context, node, why),
            Verdict::No(why) => {
                if told.as_ref() != Some(&why) {
                    show::remark(&format!("node {node} must stay: {why}"));
                    told = Some(why);
                }
            }
        }
        sleep(LOOK_EVERY).await;
    }
}

fn yes(context: &Context, node: u64, next: bool) -> Result {
    let after = match next {
        true => "",
        false => "; until it is back, no other may fail",
    };
    let sentence = format!("node {node} can be stopped: the others go on without it{after}");
    let object = json!({ "node_id": node, "can_stop": true, "bears_another_loss": next });
    context.done(&sentence, &object)
}

fn no(context: &Context, node: u64, why: String) -> Result {
    if context.show.is_json() {
        let object = json!({ "node_id": node, "can_stop": false, "why": why });
        context.show.json(&object)?;
    }
    Err(Failure::Unwell(format!("node {node} must stay: {why}")))
}

fn verdict(answers: &Answers, node: u64) -> Verdict {
    let leaders = answers
        .seen()
        .filter(|seen| seen.leader_node_id == seen.answering_node_id);
    let Some(leader) = leaders.max_by_key(|seen| seen.term) else {
        return Verdict::No("no leader answers: see `ticketrail cluster status`".to_owned());
    };
    let Some(asked) = leader.nodes.iter().find(|member| member.node_id == node) else {
        return Verdict::NoSuchNode(leader.nodes.iter().map(|member| member.node_id).collect());
    };
    if leader.changing_voters {
        return Verdict::No("the voters are being changed; ask again in a moment".to_owned());
    }
    let voters: Vec<&Node> = leader.nodes.iter().filter(|member| member.voter).collect();
    let others = voters.iter().filter(|member| member.node_id != node);
    let missing: Vec<String> = others
        .clone()
        .filter_map(|member| why_missing(member, answers))
        .collect();
    let (needed, there) = (voters.len() / 2 + 1, others.count() - missing.len());
    if !asked.voter || there >= needed {
        return Verdict::Yes {
            next: there > needed || (!asked.voter && there >= needed),
        };
    }
    Verdict::No(match missing.as_slice() {
        [] if voters.len() == 1 => "it is the only voter".to_owned(),
        [] => format!("{needed} of {} voters must stay up", voters.len()),
        some => some.join("; "),
    })
}

/// Why `member` cannot be counted towards a majority right now; `None` if it can.
fn why_missing(member: &Node, answers: &Answers) -> Option<String> {
    let id = member.node_id;
    let own = answers.seen().find(|seen| seen.answering_node_id == id);
    let unwell = answers.why_not_well(id);
    let unwell = unwell.map(|why| show::node::not_well(id, why));
    let silence = show::duration(member.last_contact.as_ref());
    if silence.is_none_or(|silence| silence >= SILENCE_MAX) {
        let silent = format!("node {id} does not answer its leader");
        return own.and(unwell).or(Some(silent));
    }
    if unwell.is_some() {
        return unwell;
    }
    let lag = member.lag_entries.unwrap_or_default();
    if member.fetching.is_some() || lag > LAG_MAX {
        return Some(format!("node {id} is {} entries behind", show_count(lag)));
    }
    let Some(own) = own else {
        // Do not count a node that cannot be queried: only the node itself knows whether it can reach the leader.
        let address = &member.client_address;
        return Some(format!(
            "node {id} cannot be asked at `{address}` whether it is well; if it is reached elsewhere, name that in --endpoints"
        ));
    };
    // Check the apply lag here, because nodes up to release 0.2.0 do not report that they are unhealthy.
    let behind = own.commit_index.saturating_sub(own.applied_index);
    (behind > BEHIND_MAX).then(|| {
        format!(
            "node {id} has {} entries to apply before it serves clients",
            show_count(behind)
        )
    })
}
