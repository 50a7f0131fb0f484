//! What `dev` shows when its cluster is up.

use std::collections::{BTreeMap, BTreeSet};

use ticketrail_client::parse_endpoints;
use ticketrail_client::proto::{GetClusterResponse, NodeRole};
use ticketrail_views::text::units::plural;

use super::gateway_ports;
use super::node::Process;
use super::plan::Plan;
use crate::contexts;
use crate::file_set::quoted_path;
use crate::show;

pub(super) const KEYS: &str =
    "k 2 kills node 2, r 2 starts it again, s shows the nodes, q quits; each with Enter";

/// The banner. `console` is the line with the console's address, or with the reason why it did not start.
pub(super) fn text(
    plan: &Plan,
    table: String,
    running: &BTreeMap<u64, Process>,
    console: &str,
) -> String {
    let program = program();
    let count = *plan.ids().end();
    let mut lines = vec![
        format!(
            "Ticketrail {}: {count} node{} on this machine, data and logs in {}",
            env!("CARGO_PKG_VERSION"),
            plural(count),
            plan.data_dir().display()
        ),
        String::new(),
        table,
        String::new(),
        console.to_owned(),
        String::new(),
    ];
    lines.extend(other_protocols(plan, running));
    let is_elsewhere = |endpoints: &str| parse_endpoints(endpoints).ok() != Some(plan.endpoints());
    let context = contexts::current().filter(|(_, endpoints)| is_elsewhere(endpoints));
    let context = context.map(|(name, _)| name);
    let endpoints = (!plan.is_default() || context.is_some()).then(|| plan.endpoints_short());
    let exports = plan.secure().into_iter().flat_map(|files| {
        [
            ("TICKETRAIL_CA", files.ca()),
            ("TICKETRAIL_TOKEN_FILE", files.token()),
        ]
    });
    let exports: Vec<_> = exports.collect();
    let mut variables = contexts::overriding_variables();
    variables.retain(|name| exports.iter().all(|(exported, _)| exported != name));
    lines.extend(way_here(
        context.as_deref(),
        &variables,
        endpoints.as_deref(),
    ));
    for (name, file) in exports {
        // Print an absolute path: the user pastes this line into another terminal, which may be in another folder.
        let file = std::path::absolute(&file).unwrap_or(file);
        lines.push(format!("  export {name}={}", quoted_path(&file)));
    }
    for line in [
        "queue create hello",
        "publish hello 'first message'",
        "receive hello --ack",
        "cluster status",
    ] {
        lines.push(format!("  {program} {line}"));
    }
    lines.extend([String::new(), format!("Here: {KEYS}.")]);
    lines.join("\n")
}

/// The paragraph about the ports for other brokers' clients; empty if there are none.
fn other_protocols(plan: &Plan, running: &BTreeMap<u64, Process>) -> Vec<String> {
    let ports: Vec<_> = running
        .values()
        .flat_map(|node| &node.gateway_ports)
        .collect();
    if ports.is_empty() {
        return Vec::new();
    }
    let mut lines = gateway_ports::urls(&ports, plan.secure().is_some());
    lines.extend(gateway_ports::service_bus_line(
        &ports,
        plan.secure().is_some(),
    ));
    lines.extend(plan.secure().map(|files| {
        let ca = files.ca();
        format!(
            "These need the CA in {}, the user `admin`, and its token as the password (for SQS, as AWS_SESSION_TOKEN)",
            ca.display()
        )
    }));
    lines.extend(running.iter().flat_map(|(id, node)| node.warnings(*id)));
    lines.push(String::new());
    lines
}

/// Shell lines that point later commands at this cluster. `context` is the current context's name, if it points to another cluster.
fn way_here(context: Option<&str>, variables: &[&str], endpoints: Option<&str>) -> Vec<String> {
    let mut lines = Vec::from_iter(context.map(|name| {
        format!("Warning: commands go to the current context `{name}`, not here, unless you set the variable below.")
    }));
    lines.push("Try in another terminal:".to_owned());
    let unwanted = variables
        .iter()
        .filter(|name| **name != "TICKETRAIL_ENDPOINTS");
    lines.extend(unwanted.map(|name| format!("  unset {name}")));
    lines.extend(endpoints.map(|list| format!("  export TICKETRAIL_ENDPOINTS={list}")));
    lines
}

/// `views` has, for each node, the status of its shard.
pub(super) fn table(
    plan: &Plan,
    views: &BTreeMap<u64, GetClusterResponse>,
    running: &BTreeMap<u64, Process>,
    removed: &BTreeSet<u64>,
) -> String {
    let mut rows = Vec::new();
    for id in plan.ids() {
        let role = match views.get(&id) {
            _ if removed.contains(&id) => "removed",
            _ if !running.contains_key(&id) => "down",
            Some(seen) => role(seen, id),
            None => "unknown",
        };
        let main = || if plan.has_shards() { "main" } else { "" }.to_owned();
        rows.push([
            id.to_string(),
            plan.shard_of(id).unwrap_or_else(main),
            role.to_owned(),
            running
                .get(&id)
                .map_or_else(|| "-".to_owned(), |node| node.pid.to_string()),
            plan.endpoint(id),
            plan.peer_address(id),
            plan.metrics_address(id),
            plan.log_file(id).display().to_string(),
        ]);
    }
    let titles = [
        "NODE", "SHARD", "ROLE", "#PID", "CLIENTS", "PEERS", "METRICS", "LOG",
    ];
    show::table_of(&titles, &rows, &["SHARD"])
}

fn role(seen: &GetClusterResponse, id: u64) -> &'static str {
    let node = seen.nodes.iter().find(|node| node.node_id == id);
    match node.map(|node| node.role()) {
        _ if seen.leader_node_id == id => "leader",
        Some(NodeRole::Candidate) => "candidate",
        Some(NodeRole::Learner) => "learner",
        _ => "follower",
    }
}

/// How this program was called, so that the lines can be pasted.
fn program() -> String {
    let called = std::env::args().next().unwrap_or_default();
    if called.contains('/') {
        called
    } else {
        "ticketrail".to_owned()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_would_lead_commands_elsewhere_is_undone_first() {
        let heading = "Try in another terminal:";
        assert_eq!(way_here(None, &["TICKETRAIL_ENDPOINTS"], None), [heading]);
        let lines = way_here(Some("prod"), &["TICKETRAIL_CA"], Some("a:1"));
        assert!(lines[0].contains("context `prod`"), "{lines:?}");
        let typed = ["  unset TICKETRAIL_CA", "  export TICKETRAIL_ENDPOINTS=a:1"];
        assert_eq!(lines[2..], typed);
    }
}
