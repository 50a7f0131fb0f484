//! One snapshot of the cluster, as the pages get it: whole at first, then only what differs from the previous poll.

use std::time::{SystemTime, UNIX_EPOCH};

use serde::Serialize;
use serde_json::json;
use ticketrail_client::proto::{Exchange, Namespace};
use ticketrail_views::json::hex;
use ticketrail_views::json::node::role;
use ticketrail_views::overview::{NodeRow, NodeState, Overview, node_name};

use super::archive::Archive;
use super::needs::{Losses, Need, Needs, of_archive, of_nodes, of_quotas, of_tls};
use super::row::{Queue, millis};
use super::rows::Rows;
use super::tls::Tls;

/// The recorder's last poll must be this recent for a view to continue from it. With the most queues, it polls every 35 s.
const RECORDED_MS_MAX: u64 = 60_000;

/// A snapshot of the cluster, with its differences from the previous one.
#[derive(Debug, Default)]
pub(crate) struct Snapshot {
    /// Snapshots are numbered consecutively.
    pub(crate) version: u64,
    /// The time of the poll, by the cluster's clock, in milliseconds since 1970.
    pub(super) at: u64,
    pub(super) cluster: Cluster,
    pub(super) queues: Vec<Queue>,
    pub(super) groups: Vec<Queue>,
    /// What happened to the nodes since the previous poll.
    pub(super) events: Vec<NodeEvent>,
    needs: Needs,
    /// The update for pages that have the previous snapshot.
    changes: String,
}

/// The cluster and its nodes.
#[derive(Debug, Clone, Default, PartialEq, Serialize)]
pub(super) struct Cluster {
    id: String,
    pub(super) leader: Option<u64>,
    pub(super) term: u64,
    /// Absent if the cluster has only one.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    shards: Vec<Shard>,
    pub(super) nodes: Vec<Node>,
    /// The namespaces whose shard does not answer. Their queues are from an earlier poll.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    unavailable_namespaces: Vec<String>,
    /// Why the last poll failed. The data shown is then from an earlier poll.
    pub(super) error: Option<String>,
    /// Whether the cluster has more queues than a poll fetches.
    more_queues: bool,
    /// Whether the cluster has more consumer groups than a poll fetches.
    more_groups: bool,
    /// Why publishes are refused now, and at what point they resume.
    publishes_refused: Option<String>,
}

#[derive(Debug, Clone, PartialEq, Serialize)]
struct Shard {
    name: String,
    leader: Option<u64>,
    term: u64,
}

#[derive(Debug, Clone, PartialEq, Serialize)]
pub(super) struct Node {
    pub(super) id: u64,
    #[serde(skip_serializing_if = "String::is_empty")]
    shard: String,
    role: Option<&'static str>,
    pub(super) up: bool,
    /// A remark on the node's condition, if there is anything to note.
    remark: String,
    /// What is wrong with this node, if that makes it unsafe to stop another node now.
    why_not_well: Option<String>,
    address: String,
    version: String,
    applied_index: Option<u64>,
    lag_entries: Option<u64>,
    disk_taken_bytes: Option<u64>,
    disk_free_bytes: Option<u64>,
    /// Absent if the node has no certificate, or does not answer.
    #[serde(skip_serializing_if = "Option::is_none")]
    tls: Option<Tls>,
    /// Absent if there is no archive, or the node does not answer.
    #[serde(skip_serializing_if = "Option::is_none")]
    archive: Option<Archive>,
}

/// Something that happened to the nodes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub(crate) struct NodeEvent {
    pub(super) at: u64,
    kind: &'static str,
    text: String,
}

impl Snapshot {
    /// The number of queues and groups.
    pub(crate) fn queues(&self) -> usize {
        self.queues.len() + self.groups.len()
    }

    /// Returns the update for a page whose last snapshot had the version `told`.
    pub(super) fn since(&self, told: Option<u64>) -> String {
        if told.is_some_and(|told| told + 1 == self.version) {
            return self.changes.clone();
        }
        let whole = json!({
            "version": self.version,
            "at": self.at,
            "whole": true,
            "cluster": self.cluster,
            "queues": self.queues,
            "groups": self.groups,
            "needs": self.needs,
        });
        whole.to_string()
    }
}

/// Turns each poll into a [`Snapshot`], and remembers what it needs to compute the changes.
#[derive(Debug, Default)]
pub(super) struct Tracker {
    version: u64,
    cluster: Cluster,
    /// The time of the last snapshot.
    at: u64,
    rows: Rows,
    /// The exchanges with losses, if they were listed since the last poll.
    listed: Option<Vec<Exchange>>,
    losses: Losses,
    /// The namespaces with a quota, as last listed.
    pub(super) with_quota: Vec<Namespace>,
    /// The alerts for schedules that cannot publish, as last listed.
    pub(super) of_schedules: Vec<Need>,
}

impl Tracker {
    /// Records the exchanges that have lost messages. The next poll reports them.
    pub(super) fn note_losing(&mut self, exchanges: Vec<Exchange>) {
        self.listed = Some(exchanges);
    }

    /// Takes over what `recorder` has seen of the queues, if it watches the cluster of `seen`, which must be noted next.
    pub(super) fn continue_from(&mut self, recorder: &Self, seen: &Overview) {
        let is_current = recorder.cluster.error.is_none()
            && now_ms(seen).abs_diff(recorder.at) < RECORDED_MS_MAX;
        if is_current && recorder.cluster.id == hex(&seen.cluster_id) {
            self.rows.continue_from(&recorder.rows);
        }
    }

    pub(super) fn note(&mut self, seen: Overview) -> Snapshot {
        let at = now_ms(&seen);
        self.version += 1;
        let cluster = cluster(&seen, at);
        let events = self.cluster.differences(&cluster, at);
        let passed_ms = at.saturating_sub(std::mem::replace(&mut self.at, at));
        let of_others = [
            of_nodes(&seen),
            of_tls(&seen, at),
            of_archive(&seen, at),
            of_quotas(&self.with_quota, &seen.queues),
            self.of_exchanges(&seen, at),
        ];
        let (queues, groups, changed) = self.rows.note(seen, at, passed_ms);
        let of_rows = queues.iter().chain(&groups).flat_map(|row| &row.needs);
        let of_others = of_others.iter().flatten().chain(&self.of_schedules);
        let needs = Needs::of(of_others.chain(of_rows));
        let changes = json!({
            "version": self.version,
            "at": at,
            "cluster": cluster,
            "queues": changed.queues,
            "groups": changed.groups,
            "gone": changed.gone,
            "events": events,
            "needs": needs,
        });
        self.cluster = cluster.clone();
        Snapshot {
            version: self.version,
            at,
            cluster,
            queues,
            groups,
            events,
            needs,
            changes: changes.to_string(),
        }
    }

    fn of_exchanges(&mut self, seen: &Overview, at: u64) -> Vec<Need> {
        // Record the losses only once a node has reported its clock. Until then, `at` is this machine's time, not the cluster's.
        if let Some(exchanges) = self.listed.take_if(|_| seen.clock.is_some()) {
            self.losses.note(exchanges, at);
        }
        self.losses.needs(at)
    }
}

impl Cluster {
    /// What happened between this and a later poll.
    fn differences(&self, later: &Self, at: u64) -> Vec<NodeEvent> {
        let event = |kind, text| NodeEvent { at, kind, text };
        let mut events = Vec::new();
        for node in &later.nodes {
            let known = self
                .nodes
                .iter()
                .find(|it| (&it.shard, it.id) == (&node.shard, node.id));
            let (kind, words) = match known.map(|known| (known.up, node.up)) {
                Some((true, false)) => ("down", "does not answer"),
                Some((false, true)) => ("up", "is back"),
                _ => continue,
            };
            let name = node_name(&node.shard, node.id);
            events.push(event(kind, format!("{name} {words}")));
        }
        let before = self.leaders();
        for Shard { name, leader, term } in later.leaders() {
            let known = before.iter().find(|it| it.name == name);
            let Some(known) = known.filter(|_| !self.nodes.is_empty()) else {
                continue;
            };
            match leader {
                Some(id) if (known.leader, known.term) != (leader, term) => {
                    let text = format!("{} is the leader in term {term}", node_name(&name, id));
                    events.push(event("leader", text));
                }
                None if known.leader.is_some() => events.push(match name.as_str() {
                    "" => event("lost", "the cluster has no leader".to_owned()),
                    name => event("lost", format!("shard {name} has no leader")),
                }),
                _ => {}
            }
        }
        events
    }

    /// The shards; or the whole cluster as one without a name.
    fn leaders(&self) -> Vec<Shard> {
        match self.shards.is_empty() {
            true => vec![Shard {
                name: String::new(),
                leader: self.leader,
                term: self.term,
            }],
            false => self.shards.clone(),
        }
    }
}

fn cluster(seen: &Overview, at: u64) -> Cluster {
    let shards = seen.shards.iter().map(|it| Shard {
        name: it.name.clone(),
        leader: it.leader_node_id,
        term: it.term,
    });
    Cluster {
        id: hex(&seen.cluster_id),
        leader: seen.leader_node_id,
        term: seen.term,
        shards: shards.collect(),
        unavailable_namespaces: seen.unavailable_namespaces.clone(),
        nodes: seen.nodes.iter().map(|row| node(row, at)).collect(),
        error: seen.error().map(|error| error.message().to_owned()),
        more_queues: seen.more_queues,
        more_groups: seen.more_groups,
        publishes_refused: (seen.publishes_refused.as_ref()).map(|refused| refused.message.clone()),
    }
}

fn node(row: &NodeRow, at: u64) -> Node {
    let remark = match &row.state {
        NodeState::Fetching(progress) => {
            let share = progress.bytes_done as f64 / progress.bytes_total.max(1) as f64;
            format!("fetching a snapshot, {:.0} %", share * 100.0)
        }
        NodeState::Down(error) => error.message().to_owned(),
        NodeState::Silent => "does not answer".to_owned(),
        NodeState::NotAsked => "its address cannot be queried".to_owned(),
        _ => String::new(),
    };
    Node {
        id: row.node_id,
        shard: row.shard.clone(),
        role: row.role.map(role),
        up: row.state.is_up(),
        remark,
        why_not_well: row.why_not_well.clone(),
        address: row.client_address.clone(),
        version: row.server_version.clone(),
        applied_index: row.applied_index,
        lag_entries: row.lag_entries,
        disk_taken_bytes: row.disk_taken_bytes,
        disk_free_bytes: row.disk_free_bytes,
        tls: row.tls.as_ref().map(|tls| Tls::new(tls, at)),
        archive: row.archive.as_ref().map(Archive::new),
    }
}

/// The cluster's time, or this machine's until a node has answered.
fn now_ms(seen: &Overview) -> u64 {
    let now = seen.clock.map_or_else(SystemTime::now, |clock| clock.now());
    let now = now.duration_since(UNIX_EPOCH);
    now.map(millis).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use serde_json::Value;
    use ticketrail_views::overview::QueueRow;

    use super::*;

    fn row(incarnation: u64, ready: u64) -> QueueRow {
        let mut row = QueueRow::default();
        (row.name, row.incarnation, row.ready) = (format!("q{incarnation}"), incarnation, ready);
        row
    }

    fn seen(leader: u64, queues: Vec<QueueRow>) -> Overview {
        let node = |id| {
            let mut node = NodeRow::default();
            (node.node_id, node.state) = (id, NodeState::Up);
            node
        };
        let mut seen = Overview::default();
        (seen.leader_node_id, seen.term, seen.queues) = (Some(leader), leader, queues);
        seen.nodes = vec![node(1), node(2)];
        seen
    }

    fn told(look: &Snapshot, since: Option<u64>) -> Value {
        serde_json::from_str(&look.since(since)).unwrap()
    }

    #[test]
    fn a_page_is_told_what_changed_and_else_all() {
        let mut table = Tracker::default();
        let first = table.note(seen(1, vec![row(1, 5), row(2, 0)]));
        assert_eq!(told(&first, None)["queues"].as_array().unwrap().len(), 2);
        let second = table.note(seen(1, vec![row(1, 6), row(3, 0)]));
        let changes = told(&second, Some(first.version));
        let names: Vec<&Value> = changes["queues"]
            .as_array()
            .unwrap()
            .iter()
            .map(|queue| &queue["name"])
            .collect();
        assert_eq!(names, ["q1", "q3"]);
        assert_eq!(changes["gone"], json!([2]));
        assert_eq!(told(&second, Some(0))["whole"], true);
    }

    #[test]
    fn times_are_those_of_the_cluster() {
        let day = Duration::from_secs(86_400);
        let mut waiting = row(1, 5);
        waiting.oldest_ready_age = Some(day);
        let mut seen = seen(1, vec![waiting]);
        seen.clock = Some(ticketrail_client::Clock::showing(UNIX_EPOCH + 3 * day));
        let look = Tracker::default().note(seen);
        assert_eq!(look.at / millis(day), 3);
        assert_eq!(look.queues[0].oldest_at, Some(look.at - millis(day)));
    }

    #[test]
    fn what_happens_to_nodes_is_told_once() {
        let mut table = Tracker::default();
        assert_eq!(table.note(seen(1, vec![])).events, []);
        let mut lost = seen(2, vec![]);
        lost.nodes[0].state = NodeState::Silent;
        let kinds = |look: Snapshot| {
            look.events
                .iter()
                .map(|event| event.kind)
                .collect::<Vec<_>>()
        };
        assert_eq!(kinds(table.note(lost.clone())), ["down", "leader"]);
        assert_eq!(kinds(table.note(lost)), Vec::<&str>::new());
        assert_eq!(kinds(table.note(seen(2, vec![]))), ["up"]);
    }
}
