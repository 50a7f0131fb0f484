//! `cluster status`: asks every endpoint what it sees.

mod of_shards;

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::time::{Duration, SystemTime};

use serde_json::{Value, json};
use ticketrail_client::Reason;
use ticketrail_client::proto::{DiskUse, GetClusterResponse, PublishesRefused};
use ticketrail_views::overview::{self, Answers, KnownNode, tls_policy};
use ticketrail_views::text::units::{count_of, show_bytes, show_count};

use super::openness;
use super::settings::{self, Difference};
use super::upgrade::Upgrade;
use crate::failure::{Failure, Result, tls_advice};
use crate::invocation::Context;
use crate::show::{self, archive, hex, node, tls};

/// How long one node may take: a node that hangs should be shown as such, soon.
const NODE_TIMEOUT: Duration = Duration::from_secs(2);

/// The refresh interval when watching a cluster.
const WATCH_EVERY: Duration = Duration::from_secs(1);

pub(super) async fn watch(context: &Context) -> Result {
    loop {
        show(context).await?;
        if !context.show.is_json() {
            context.show.line("")?;
        }
        tokio::time::sleep(WATCH_EVERY).await;
    }
}

pub(in crate::verbs) fn node_timeout(context: &Context) -> Duration {
    context.global.timeout.min(NODE_TIMEOUT)
}

/// Queries every endpoint for its view of the cluster.
pub(super) async fn ask_all(context: &Context) -> Answers {
    overview::ask_all(&context.client, node_timeout(context)).await
}

/// Asks each endpoint, and each other member that one of them reports.
pub(in crate::verbs) async fn ask_members(context: &Context) -> Answers {
    overview::ask_members(&context.client, node_timeout(context)).await
}

/// The endpoints that answer, sorted with followers first, and then by most entries applied.
pub async fn by_role(context: &Context) -> Result<Vec<String>> {
    let answers = ask_all(context).await;
    let mut there = Vec::new();
    let mut failed = None;
    for one in answers.iter() {
        match &one.answer {
            Ok(seen) => {
                let leads = seen.leader_node_id == seen.answering_node_id;
                there.push((leads, Reverse(seen.applied_index), one.endpoint.clone()));
            }
            Err(error) => failed = Some(error),
        }
    }
    match failed {
        Some(error) if there.is_empty() => Err(error.clone().into()),
        _ => {
            there.sort();
            Ok(there.into_iter().map(|(_, _, endpoint)| endpoint).collect())
        }
    }
}

/// The response of the most up-to-date node, or an error that explains why no node answered.
pub(in crate::verbs) fn newest(answers: &Answers) -> Result<&GetClusterResponse> {
    answers.newest().ok_or_else(|| {
        // Prefer a TLS or login error, which is more informative than an unreachable node.
        let mut errors = answers.iter().filter_map(|one| one.answer.as_ref().err());
        let refusal =
            errors.find(|error| tls_advice(error).is_some() || error.is(Reason::NotLoggedIn));
        let error = refusal.or(answers.first_error()).cloned();
        error.map_or_else(|| Failure::Usage("no endpoints".to_owned()), Failure::from)
    })
}

/// The failure for the case that no node answered: the first endpoint's error.
pub(in crate::verbs) fn no_answer(answers: &Answers) -> Failure {
    match answers.first_error() {
        Some(error) => error.clone().into(),
        None => Failure::Usage("--endpoints names no node".to_owned()),
    }
}

/// The time by the cluster's clock.
pub(in crate::verbs) fn now(seen: &GetClusterResponse) -> SystemTime {
    let told = seen.time_now.and_then(|time| time.try_into().ok());
    told.unwrap_or_else(SystemTime::now)
}

pub(super) async fn show(context: &Context) -> Result {
    let answers = ask_all(context).await;
    let newest = newest(&answers)?;
    let shards = super::shards::to_show(context).await;
    if !shards.is_empty() {
        return of_shards::show(context, &shards, &answers).await;
    }
    if context.show.is_json() {
        return Ok(context.show.json(&json(newest, &answers))?);
    }
    Ok(context
        .show
        .line(&text(context.client.shard(), newest, &answers))?)
}

/// The status of one shard. `shard` is empty if the cluster has no other.
fn text(shard: &str, newest: &GetClusterResponse, answers: &Answers) -> String {
    let mut parts = vec![headline(shard, newest), table(answers)];
    parts.extend(disks(answers));
    parts.extend(remarks(newest, answers).into_iter().map(|it| match shard {
        "" => it,
        shard => super::shards::advice_for(shard, &it),
    }));
    parts.join("\n\n")
}

fn headline(shard: &str, seen: &GetClusterResponse) -> String {
    let subject = match shard {
        "" => "cluster".to_owned(),
        shard => format!("shard {}   id", show::name(shard)),
    };
    let leader = match seen.leader_node_id {
        0 => "no leader".to_owned(),
        node => format!("node {node} leads"),
    };
    format!(
        "{subject} {}   term {}   {leader}   committed {}   state version {}",
        hex(&seen.cluster_id),
        seen.term,
        show_count(seen.commit_index),
        seen.state_machine_version
    )
}

fn table(answers: &Answers) -> String {
    let titles = [
        "#NODE",
        "ROLE",
        "CLIENTS",
        "PEERS",
        "#TERM",
        "#COMMITTED",
        "#APPLIED",
        "#BEHIND",
        "VERSION",
        "TLS",
        "STATE",
    ];
    let has_tls = answers.seen().any(|seen| seen.tls.is_some());
    let mut rows = Vec::new();
    for row in answers.nodes() {
        // For a node that is down, the known role is out of date.
        let role = if row.error.is_some() {
            "-"
        } else {
            node::role(row.role())
        };
        let own = |text: &dyn Fn(&GetClusterResponse) -> String| {
            row.own.map_or_else(|| "-".to_owned(), text)
        };
        rows.push([
            row.node_id.to_string(),
            role.to_owned(),
            row.node
                .map_or_else(String::new, |node| node.client_address.clone()),
            row.node
                .map_or_else(String::new, |node| node.peer_address.clone()),
            own(&|seen| seen.term.to_string()),
            own(&|seen| show_count(seen.commit_index)),
            own(&|seen| show_count(seen.applied_index)),
            answers
                .lag_entries(row.node_id)
                .map_or_else(|| "-".to_owned(), show_count),
            own(&|seen| seen.server_version.clone()),
            match row.tls() {
                Some(own) => tls_policy(own.policy()).to_owned(),
                None if has_tls => own(&|_| "no certificate".to_owned()),
                None => String::new(),
            },
            node::state_cell(&row.state(), row.why_not_well),
        ]);
    }
    show::table_of(&titles, &rows, &["TLS"])
}

/// The disk usage of each node that answers; `None` if none reports it.
fn disks(answers: &Answers) -> Option<String> {
    let mut table = show::table(&[
        "#NODE",
        "#LOG",
        "#LIVE",
        "#DEAD",
        "#LIVE+DEAD AT MOST",
        "#SPARE",
        "#CHECKPOINT",
        "#SNAPSHOTS",
        "#FREE",
        "#OF",
    ]);
    let said = answers
        .seen()
        .filter_map(|seen| Some((seen.answering_node_id, seen.disk.as_ref()?)));
    let said: BTreeMap<u64, &DiskUse> = said.collect();
    for (id, disk) in &said {
        let numbers = [
            disk.log_bytes,
            disk.live_body_bytes,
            disk.dead_body_bytes,
            disk.body_bytes_max,
            disk.spare_bytes,
            disk.checkpoint_bytes,
            disk.snapshot_bytes,
            disk.free_bytes,
            disk.size_bytes,
        ];
        let cells = numbers.into_iter().map(show_bytes);
        table.add_row([id.to_string()].into_iter().chain(cells));
    }
    (!said.is_empty()).then(|| show::lines(&table))
}

pub(in crate::verbs) fn refused_json(refused: &PublishesRefused) -> Value {
    let refused_for = show::duration(refused.refused_for.as_ref());
    json!({
        "bound": refused.bound,
        "setting": refused.setting,
        "short_node_id": refused.short_node_id,
        "refused_for_seconds": refused_for.map(|time| time.as_secs_f64()),
        "message": refused.message,
    })
}

fn disk_json(disk: &DiskUse) -> Value {
    json!({
        "log_bytes": disk.log_bytes,
        "live_body_bytes": disk.live_body_bytes,
        "dead_body_bytes": disk.dead_body_bytes,
        "body_bytes_max": disk.body_bytes_max,
        "spare_bytes": disk.spare_bytes,
        "checkpoint_bytes": disk.checkpoint_bytes,
        "snapshot_bytes": disk.snapshot_bytes,
        "snapshot_index": disk.snapshot_index,
        "free_bytes": disk.free_bytes,
        "size_bytes": disk.size_bytes,
        "free_bytes_min": disk.free_bytes_min,
        "free_bytes_again": disk.free_bytes_again,
    })
}

/// What the table does not show: endpoints that are no known node, why nodes are unhealthy, and a missing majority.
fn remarks(newest: &GetClusterResponse, answers: &Answers) -> Vec<String> {
    let rows = answers.nodes();
    let shown: Vec<_> = rows.iter().filter_map(|row| row.endpoint).collect();
    let mut remarks = Vec::new();
    for one in answers.iter() {
        match &one.answer {
            Err(error) if !shown.contains(&one.endpoint.as_str()) => {
                remarks.push(error.to_string())
            }
            _ => {}
        }
    }
    for row in &rows {
        remarks.extend(row.why_not_well.map(|why| node::not_well(row.node_id, why)));
    }
    remarks.extend(newest.went_on_without_node_ids.iter().map(|id| {
        format!(
            "warning: the cluster went on without node {id} after a restart of machines. Nothing is lost unless a disk was put back to an \
             older state. Start node {id}, which checks that; if it is gone for good: ticketrail cluster remove {id}"
        )
    }));
    if newest.changing_voters {
        remarks.push("the voters are being changed".to_owned());
    }
    let voters = rows
        .iter()
        .filter(|row| row.node.is_some_and(|node| node.voter));
    let all_have_answered = voters.clone().all(|row| row.own.is_some());
    let all = voters.clone().count();
    let up = voters.filter(|row| row.error.is_none()).count();
    if all > 0 && 2 * up <= all {
        remarks.push(format!(
            "only {up} of {all} voters answer: nothing can be stored"
        ));
    }
    if all > 1 && all_have_answered && newest.leader_node_id == 0 {
        let told = "all voters are up, but none leads. If that lasts, check that they reach each other's peer addresses, \
            and that `election_timeout_ms` is at least ten times the round trip between them";
        remarks.push(told.to_owned());
    }
    remarks.extend(
        answers
            .publishes_refused()
            .map(|refused| refused.message.clone()),
    );
    remarks.extend(rows.iter().flat_map(archive::remarks));
    remarks.extend(Upgrade::of(newest, answers).map(|upgrade| upgrade.to_string()));
    remarks.extend(settings::remark(&differences(answers)));
    remarks.extend(tls_remarks(newest, &rows));
    remarks.extend(
        openness::of(newest, answers)
            .as_ref()
            .and_then(openness::remark),
    );
    remarks
}

fn differences(answers: &Answers) -> Vec<Difference> {
    settings::differences(&settings::of_members(answers))
}

/// TLS details that the status table omits: full handshake errors, certificate warnings, and the number of plain connections.
fn tls_remarks(newest: &GetClusterResponse, rows: &[KnownNode<'_>]) -> Vec<String> {
    let errors = rows.iter().filter_map(|row| row.error);
    let errors = errors.filter(|error| tls_advice(error).is_some());
    let mut remarks: Vec<String> = errors.map(ToString::to_string).collect();
    let with_tls = || {
        rows.iter()
            .filter_map(|row| Some((row.node_id, row.tls()?)))
    };
    remarks.extend(tls::remarks(with_tls(), now(newest)));
    let plain: u64 = with_tls()
        .map(|(_, own)| u64::from(own.plain_client_count))
        .sum();
    if plain > 0 {
        remarks.push(format!(
            "{} without TLS: see `ticketrail cluster tls`",
            count_of(plain, "client connection")
        ));
    }
    remarks
}

/// Whether every node was presumably queried. A failed endpoint that matches no node may be a node under another name, so this is true
/// if there are at least as many such endpoints as nodes without an endpoint.
fn were_all_asked(answers: &Answers, rows: &[KnownNode<'_>]) -> bool {
    let is_known = |endpoint: &str| rows.iter().any(|row| row.endpoint == Some(endpoint));
    let failed = answers.iter().filter(|one| one.answer.is_err());
    let strangers = failed.filter(|one| !is_known(&one.endpoint));
    strangers.count() >= rows.iter().filter(|row| row.endpoint.is_none()).count()
}

fn json(newest: &GetClusterResponse, answers: &Answers) -> Value {
    let rows = answers.nodes();
    let all_asked = were_all_asked(answers, &rows);
    let nodes: Vec<Value> = rows
        .iter()
        .map(|row| {
            let asked = all_asked || row.endpoint.is_some();
            let object = json!({
                "node_id": row.node_id,
                "role": node::role(row.role()),
                "asked": asked,
                "up": asked.then_some(row.own.is_some()),
                "why_not_well": row.why_not_well,
                "error": row.error.map(|error| error.reason()),
                "endpoint": row.endpoint,
                "client_address": row.node.map(|node| &node.client_address),
                "peer_address": row.node.map(|node| &node.peer_address),
                "voter": row.node.map(|node| node.voter),
                "lag_entries": answers.lag_entries(row.node_id),
                "term": row.own.map(|seen| seen.term),
                "commit_index": row.own.map(|seen| seen.commit_index),
                "applied_index": row.own.map(|seen| seen.applied_index),
                "digest": row.own.and_then(|seen| seen.digest.as_ref()).map(|digest| json!({
                    "index": digest.index, "value": format!("{:016x}", digest.value),
                })),
                "lease_now_ms": row.own.map(|seen| seen.lease_now_ms),
                "disk": row.own.and_then(|seen| seen.disk.as_ref()).map(disk_json),
                "fetching": row.fetching().map(|progress| json!({
                    "bytes_done": progress.bytes_done, "bytes_total": progress.bytes_total,
                })),
                "server_version": row.own.map(|seen| &seen.server_version),
                "archive_failures": archive::failures_json(row),
            });
            tls::with_json(object, row.tls())
        })
        .collect();
    let upgrade = Upgrade::of(newest, answers).map(|upgrade| {
        let waits_for = upgrade.waits_for.iter();
        let waits_for = waits_for.map(|(id, why)| json!({"node_id": id, "why": why}));
        json!({
            "to_state_machine_version": upgrade.to,
            "waits_for": waits_for.collect::<Vec<_>>(),
        })
    });
    let openness = openness::of(newest, answers);
    let openness = openness.as_ref();
    json!({
        "cluster_id": hex(&newest.cluster_id),
        "leader_node_id": newest.leader_node_id,
        "term": newest.term,
        "commit_index": newest.commit_index,
        "state_machine_version": newest.state_machine_version,
        "upgrade": upgrade,
        "changing_voters": newest.changing_voters,
        "went_on_without_node_ids": newest.went_on_without_node_ids,
        "publishes_refused": answers.publishes_refused().map(refused_json),
        "open": openness.is_none_or(|openness| !openness.anonymous_rights.is_empty()),
        "anonymous_rights": openness.map(|openness| &openness.anonymous_rights),
        "reachable_by_others": openness.map(|openness| openness.reachable_by_others),
        "differing_settings": Value::from_iter(differences(answers).iter().map(Difference::json)),
        "nodes": nodes,
    })
}
