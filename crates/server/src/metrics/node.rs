//! The numbers of the node itself: Raft, the disk, clients, the process.

use ticketrail_broker::{Admission, Bound, BrokerFigures, Health, has_quorum};
use ticketrail_core::{NodeId, State};
use ticketrail_raft::Status;
use tonic::Code;

use super::process::Process;
use super::scrape::MetricSources;
use super::text::Text;
use super::{losses, names as n, replica, tls};
use crate::host::data_folder::DataFolder;

const MS: f64 = 1e3;
const NS: f64 = 1e9;

/// The measurements that need system calls, taken on a thread that may block.
#[derive(Default)]
pub(super) struct Machine {
    pub(super) process: Process,
    pub(super) data: Option<DataFolder>,
}

/// Writes all metrics of the node.
pub(super) fn write(sources: &MetricSources, machine: &Machine, text: &mut Text) {
    let node = &sources.node;
    let replica = node.broker.replica();
    let status = replica.status();
    health_of(&sources.gateway.health(), text);
    raft(&status, text);
    peers(sources, &status, text);
    replica::write(replica, text);
    broker(&node.broker.figures(), text);
    losses::write(&node.broker.recent_losses(), text);
    bounds(node.broker.admission(), text);
    clients(sources, text);
    text.one(&n::OPEN, u8::from(node.is_open()));
    if let Some(report) = node.tls_report() {
        tls::write(&report, node.encryption.handshake_failures(), text);
    }
    disk(machine.data.as_ref(), text);
    text.one(&n::DISK_SHARED, replica.log_shortage().shared_bytes);
    text.one(
        &n::DISK_RECOVERIES,
        node.broker.admission().disk_recoveries(),
    );
    text.one(&n::LINES_LOST, crate::host::standard_error::lines_lost());
    process(sources, &machine.process, text);
}

fn health_of(health: &Health, text: &mut Text) {
    text.one(&n::SERVING, u8::from(health.serving));
    text.one(&n::READY, u8::from(health.unhealthy.is_none()));
    text.each(
        &n::UNWELL,
        health.unhealthy.iter().map(|why| (why.word(), 1)),
    );
}

fn raft(status: &Status, text: &mut Text) {
    let is_leader = status.leader == Some(status.node_id);
    // Report no leader without a quorum: such a leader cannot commit anything, and may already have been replaced.
    let leader = status.leader.filter(|_| has_quorum(status));
    let leads = leader == Some(status.node_id);
    text.one(&n::IS_LEADER, u8::from(leads));
    text.one(&n::LEADER_ID, leader.map_or(0, |leader| leader.0));
    text.one(&n::TERM, status.term);
    let index = Option::unwrap_or_default;
    text.one(&n::LAST_LOG_INDEX, index(status.last_log_index));
    text.one(&n::COMMIT_INDEX, index(status.committed_index));
    text.one(&n::APPLIED_INDEX, index(status.applied_index));
    text.one(&n::SNAPSHOT_INDEX, index(status.snapshot_index));
    text.one(&n::PURGED_INDEX, index(status.purged_index));
    let seconds = |ms: Option<u64>| ms.map(|ms| ms as f64 / MS);
    let contact = status.leader_contact_ms_ago.filter(|_| !is_leader);
    text.maybe(&n::LEADER_CONTACT_AGE, seconds(contact));
    let acked = status.quorum_ack_ms_ago.filter(|_| is_leader);
    text.maybe(&n::QUORUM_ACK_AGE, seconds(acked));
    let members = status.members.values();
    let voters = members.filter(|member| member.voter).count();
    let learners = status.members.len() - voters;
    text.each(&n::MEMBERS, [(true, voters), (false, learners)]);
}

fn peers(sources: &MetricSources, status: &Status, text: &mut Text) {
    let is_leader = status.leader == Some(status.node_id);
    let last = status.last_log_index.unwrap_or_default();
    let is_follower = |id: NodeId| is_leader && id != status.node_id;
    let followers = || status.members.iter().filter(|(id, _)| is_follower(**id));
    let broker = &sources.node.broker;
    let absent = status.went_on_without.iter().map(|id| (id.0, 1));
    text.each(&n::WENT_ON_WITHOUT, absent);
    text.begin(&n::PEER_LAG);
    for (id, member) in followers() {
        let lag = last.saturating_sub(member.matched_index.unwrap_or_default());
        text.sample(&n::PEER_LAG, &[&id.0.to_string()], lag);
    }
    let overdue = followers().map(|(id, _)| (id.0, broker.overdue_entries(status, *id)));
    text.each(&n::PEER_OVERDUE, overdue);
    let silences = broker.silences().into_iter();
    let ages = silences.map(|(id, silence)| (id.0, silence.as_secs_f64()));
    text.each(&n::PEER_ANSWER_AGE, ages);
    // Followers hear only from their leader, so one follower's view of another is meaningless.
    let view = broker.cluster();
    let hears = |id: NodeId| is_leader || status.leader == Some(id);
    let heard = view.nodes.iter().filter(|node| hears(node.node));
    let silent = heard.filter_map(|node| Some((node.node.0, node.silent_ms? as f64 / MS)));
    text.each(&n::PEER_SILENCE, silent);
}

fn broker(figures: &BrokerFigures, text: &mut Text) {
    text.histogram(&n::CONFIRM_SECONDS, &figures.publishes, NS);
    text.histogram(&n::SETTLE_SECONDS, &figures.settles, NS);
    text.histogram(&n::COMMAND_SECONDS, &figures.other_commands, NS);
    text.histogram(&n::ENTRY_COMMANDS, &figures.entry_commands, 1.0);
    text.histogram(&n::ENTRY_BYTES, &figures.entry_bytes, 1.0);
    text.one(&n::CLOCK_ALARM, u8::from(figures.clock_alarm));
    text.one(&n::WAITING_COMMANDS, figures.waiting_commands);
    text.one(&n::WAITING_BYTES, figures.waiting_bytes);
    text.one(&n::SESSIONS, figures.sessions);
    text.one(&n::LONG_POLLS, figures.long_polls);
    text.histogram(&n::OCCURRENCE_DELAY, &figures.occurrences, NS);
    text.each(
        &n::OCCURRENCES_SKIPPED,
        figures.skipped_occurrences.iter().copied(),
    );
    text.one(&n::MESSAGES_CANCELLED, figures.cancelled_messages);
}

fn bounds(admission: &Admission, text: &mut Text) {
    let levels = || {
        let all = Bound::ALL.iter();
        all.filter_map(|bound| Some((*bound, admission.level(*bound)?)))
    };
    let used = levels().map(|(bound, level)| (bound.word(), level.used));
    text.each(&n::BOUND_USED, used);
    let max = levels().map(|(bound, level)| (bound.word(), level.max));
    text.each(&n::BOUND_MAX, max);
    let refusals = |bound: &Bound| (bound.word(), admission.refusals().of(*bound));
    text.each(&n::BOUND_REFUSALS, Bound::ALL.iter().map(refusals));
    let watermarks = || levels().filter(|(bound, _)| bound.is_watermark());
    let short = watermarks().map(|(bound, level)| (bound.word(), u8::from(level.short)));
    text.each(&n::SHORT, short);
    let blocked = admission.blocked().borrow().map(|blocked| blocked.bound);
    let blocks = watermarks().map(|(bound, _)| (bound.word(), u8::from(blocked == Some(bound))));
    text.each(&n::PUBLISHES_BLOCKED, blocks);
}

fn clients(sources: &MetricSources, text: &mut Text) {
    let (calls, totals) = (&sources.gateway.calls, sources.node.broker.totals());
    text.begin(&n::CALLS);
    for (method, _, ended) in calls.methods() {
        for (code, count) in (0..).zip(ended).filter(|(_, count)| *count > 0) {
            let code = format!("{:?}", Code::from_i32(code));
            text.sample(&n::CALLS, &[method, &code], count);
        }
    }
    let open = calls.methods().map(|(method, open, _)| (method, open));
    text.each(&n::CALLS_IN_FLIGHT, open);
    // Write all reasons from the start: a first refusal must be seen as a rise from 0.
    let refusals = calls.refusals();
    let refusals =
        refusals.map(|(why, count)| (why.as_str(), count + totals.streamed_refusals(why)));
    text.each(&n::REFUSALS, refusals);
    text.one(&n::MISSING_QUEUE_DROPS, calls.dropped());
    text.each(&n::TRANSACTIONS, totals.transactions());
    text.begin(&n::CLIENT_MESSAGES);
    for (protocol, counts) in sources.gateway.message_counts() {
        for (result, count) in counts.each() {
            text.sample(&n::CLIENT_MESSAGES, &[protocol, result], count);
        }
    }
    let full = totals.full_queues.each();
    text.begin(&n::FULL_QUEUE_REFUSALS);
    for ((namespace, queue), count) in &full {
        if let Some(queue) = queue {
            text.sample(&n::FULL_QUEUE_REFUSALS, &[namespace, queue], count);
        }
    }
    text.begin(&n::QUOTA_REFUSALS);
    for ((namespace, _), count) in full.iter().filter(|((_, queue), _)| queue.is_none()) {
        text.sample(&n::QUOTA_REFUSALS, &[namespace], count);
    }
    let listeners = [
        ("clients", sources.clients.counts()),
        ("peers", sources.peers.counts()),
        ("metrics", sources.scrapers.counts()),
    ];
    let open = listeners.map(|(listener, (open, ..))| (listener, open));
    text.each(&n::CONNECTIONS, open);
    text.each(&n::CLIENT_CONNECTIONS, sources.gateway.connection_counts());
    let accepted = listeners.map(|(listener, (_, accepted, _))| (listener, accepted));
    text.each(&n::CONNECTIONS_ACCEPTED, accepted);
    let refused = listeners.map(|(listener, (.., refused))| (listener, refused));
    text.each(&n::CONNECTIONS_REFUSED, refused);
}

fn disk(data: Option<&DataFolder>, text: &mut Text) {
    let folders = data.map_or(&[][..], |data| &data.folders);
    let used = folders.iter().map(|one| (&one.name, one.used_bytes));
    text.each(&n::DISK_USED, used);
    let ages = folders
        .iter()
        .filter_map(|one| Some((&one.name, one.newest_age?.as_secs_f64())));
    text.each(&n::DISK_NEWEST_AGE, ages);
    text.maybe(&n::DISK_FREE, data.map(|data| data.space.free_bytes));
    text.maybe(&n::DISK_SIZE, data.map(|data| data.space.total_bytes));
}

fn process(sources: &MetricSources, process: &Process, text: &mut Text) {
    let node = &sources.node;
    let labels = [
        env!("CARGO_PKG_VERSION"),
        &format!("{:032x}", node.cluster_id),
        &node.id.0.to_string(),
    ];
    text.begin(&n::BUILD_INFO);
    text.sample(&n::BUILD_INFO, &labels, 1);
    if let Some(shard) = node.broker.replica().with_state(own_shard) {
        text.each(&n::SHARD_INFO, [(shard, 1)]);
    }
    let ahead_ms = node.peers.wall_ms() as f64 - node.broker.wall_median_ms() as f64;
    text.one(&n::CLOCK_AHEAD, ahead_ms / MS);
    text.maybe(&n::LAST_BACKUP, node.last_backup.seconds());
    text.maybe(&n::PROCESS_CPU, process.cpu_seconds);
    text.maybe(&n::PROCESS_MEMORY, process.resident_bytes);
    text.maybe(&n::PROCESS_START, process.start_seconds);
    text.maybe(&n::PROCESS_FDS, process.open_fds);
    text.maybe(&n::PROCESS_FDS_MAX, process.max_fds);
}

/// The name of this node's shard, if the cluster has several.
fn own_shard(state: &State) -> Option<String> {
    let catalog = state.catalog().filter(|_| state.has_shards())?;
    Some(catalog.shard(catalog.own)?.name.clone())
}
