//! How often things happened: a run in which too little did proves nothing.

use std::collections::BTreeMap;

use ticketrail_core::{Command, DeathReason, Event, JobId, Outcome};
use ticketrail_raft::AppliedEntry;

use super::network::Carried;

/// See the module.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Counts {
    /// Entries with commands that were committed.
    pub entries: u64,
    /// Calls confirmed to a client.
    pub confirmed: u64,
    /// Calls whose outcome no client learnt.
    pub unknown: u64,
    /// Messages confirmed as published.
    pub published: u64,
    /// Messages called surely not stored.
    pub refused: u64,
    /// Messages that came to a client.
    pub delivered: u64,
    /// Of these, grants from before an acknowledgement that came after it.
    pub late: u64,
    /// Messages confirmed as acknowledged.
    pub acked: u64,
    /// Old tokens that were tried again.
    pub stale_settles: u64,
    /// Bodies read back and compared.
    pub bodies: u64,
    /// Linearizable reads confirmed.
    pub reads: u64,
    /// Consumers attached.
    pub consumers: u64,
    /// Terms with a leader.
    pub leaders: u64,
    /// Crashes of a node, with what was not synced partly lost.
    pub crashes: u64,
    /// Processes that died while their machine went on.
    pub killed: u64,
    /// Clusters that were upgraded from release 0.1.0.
    pub upgraded_from_0_1_0: u64,
    /// Clusters that were upgraded from release 0.2.0.
    pub upgraded_from_0_2_0: u64,
    /// Clusters that were upgraded from release 0.3.0.
    pub upgraded_from_0_3_0: u64,
    /// Clusters that were upgraded from release 0.4.0.
    pub upgraded_from_0_4_0: u64,
    /// Nodes that stopped themselves for their disk.
    pub stopped: u64,
    /// Entries applied on the nodes, again after restarts.
    pub applied: u64,
    /// Nodes that had purged their logs at the end.
    pub purged: u64,
    /// Snapshots installed from a peer.
    pub installs: u64,
    /// Bodies in snapshots that were sent, compared.
    pub bodies_sent: u64,
    /// Changes of the members that were made.
    pub members_changed: u64,
    /// Changes of the members that were refused.
    pub members_refused: u64,
    /// Disks that were lost with all that was on them.
    pub disks_lost: u64,
    /// Nodes killed while they sent a snapshot.
    pub senders_killed: u64,
    /// Nodes killed while they received a snapshot.
    pub receivers_killed: u64,
    /// Nodes killed while they installed a snapshot.
    pub installers_killed: u64,
    /// Compactions of bodies that freed files.
    pub compactions: u64,
    /// Leases that ended by their time.
    pub expired: u64,
    /// Messages granted again.
    pub redelivered: u64,
    /// Messages given up and moved.
    pub dead_lettered: u64,
    /// Publishes recognized as stored before.
    pub duplicates: u64,
    /// Receives recognized as answered before.
    pub attempts_repeated: u64,
    /// Sessions that came back.
    pub sessions_resumed: u64,
    /// Settlements that renewed the leases behind them.
    pub renewals: u64,
    /// Acknowledgements that counted after their lease was over.
    pub late_acks: u64,
    /// Messages that were granted alone.
    pub alone: u64,
    /// Messages that were parked.
    pub parked: u64,
    /// Jobs on dead letters that clients began.
    pub jobs: u64,
    /// Jobs that another leader went on with.
    pub jobs_taken_over: u64,
    /// Entries after which more than one job ran.
    pub jobs_at_once: u64,
    /// Rounds of work in the second namespace.
    pub neighbour_rounds: u64,
    /// Dead letters that were sent back.
    pub redriven: u64,
    /// Of these, taken back.
    pub taken_back: u64,
    /// Dead letters that went through an exchange.
    pub through_exchange: u64,
    /// Messages that had waited for their time.
    pub time_came: u64,
    /// Of those that waited, cancelled.
    pub cancelled: u64,
    /// Messages that expired.
    pub out_of_time: u64,
    /// Messages that a queue gave up because it held too many.
    pub pushed_out: u64,
    /// Publishes that had to wait because a queue was full.
    pub held_up: u64,
    /// Leases that an operator ended.
    pub leases_ended: u64,
    /// Messages that their owner had removed, or wanted gone after some time or when the queue was full.
    pub removed: u64,
    /// Messages for consumers that want no receipts.
    pub at_once: u64,
    /// Consumers that broke at a message.
    pub broken: u64,
    /// Calls refused because the cluster was being upgraded.
    pub not_yet: u64,
    /// Exchanges and bindings that were declared, changed or removed.
    pub routing_changed: u64,
    /// Routes that were explained, and topologies that were read.
    pub explained: u64,
    /// Messages that more than one queue took.
    pub fanouts: u64,
    /// Deletions of a queue that removed bindings.
    pub unbound: u64,
    /// Messages confirmed as published with another priority than most.
    pub prioritized: u64,
    /// Times that a queue got a single active consumer.
    pub single_active: u64,
    /// Messages that came to a client of a group.
    pub delivered_in_groups: u64,
    /// Messages of a stream that were read without a group.
    pub read_from_stream: u64,
    /// Messages that a stream cut for their age.
    pub cut_by_age: u64,
    /// Messages that it cut because it had too many, or too many bytes.
    pub cut_by_size: u64,
    /// Messages that a group lost to a cut before it had granted them.
    pub cut_unread: u64,
    /// Messages that were cut while a group had leased them.
    pub cut_leased: u64,
    /// Seeks that gave a group messages again.
    pub replays: u64,
    /// Seeks that took messages from a group.
    pub skips: u64,
    /// Dead letters that went back to their group.
    pub back_in_group: u64,
    /// Transactions that a client knows to have taken effect at once.
    pub transactions: u64,
    /// Transactions that were answered as the first time.
    pub transactions_repeated: u64,
    /// Transactions that were refused, since a lease was lost.
    pub transactions_refused: u64,
    /// Messages that were not stored because of their deduplication id.
    pub deduplicated: u64,
    /// Times that a message began to wait for an earlier one of its key.
    pub waited_for_key: u64,
    /// Leases that ended with an earlier one of their key.
    pub recalled: u64,
    /// Times that a parked message held its key.
    pub held_keys: u64,
    /// Frames confirmed to a publisher without a producer.
    pub chained: u64,
    /// Messages that came to a bound session with `delivered_before`.
    pub delivered_before: u64,
    /// Fetches that were answered.
    pub fetches: u64,
    /// Consumers that became passive.
    pub consumers_cancelled: u64,
    /// Exclusive queues of connections.
    pub exclusive_queues: u64,
    /// Auto-delete queues that got a consumer.
    pub auto_delete_queues: u64,
    /// Results that were stored.
    pub results: u64,
    /// Results that a client read.
    pub results_read: u64,
    /// Results read from a node's disk and compared, after a snapshot or in the end.
    pub results_on_disk: u64,
    /// Deliveries that came with the progress of an earlier one.
    pub resumed: u64,
    /// Messages that were cancelled while they waited.
    pub cancelled_waiting: u64,
    /// Messages that were cancelled while a worker had them.
    pub cancelled_in_flight: u64,
    /// Occurrences of schedules that were published.
    pub occurrences: u64,
    /// Steps that skipped occurrences.
    pub occurrences_skipped: u64,
    /// Record batches that were stored.
    pub batches: u64,
    /// Of these, repetitions by a producer that is not idempotent.
    pub batches_stored_again: u64,
    /// Idempotent batches recognized as stored before.
    pub batches_repeated: u64,
    /// Entries with batches in snapshots, compared.
    pub batches_sent: u64,
    /// Reads of compacted entries with batches, compared.
    pub batches_compacted: u64,
    /// Records that were fetched from partitions.
    pub records_fetched: u64,
    /// Records that came to the worker of a group that leases.
    pub records_leased: u64,
    /// Keys of records that a leader loaded.
    pub keys_loaded: u64,
    /// Records that a stream cut because its partitions were trimmed.
    pub cut_by_trim: u64,
    /// Fetches of an offset that was trimmed.
    pub fetches_of_trimmed: u64,
    /// Assignments that came to members of a group.
    pub assignments: u64,
    /// Commits of positions that were confirmed.
    pub commits: u64,
    /// Commits that were tried after their generation.
    pub stale_commits: u64,
    /// Commits that were refused, since one on a newer connection had overtaken them.
    pub late_commits: u64,
    /// Members of a group whose session expired.
    pub group_members_expired: u64,
    /// Generations that began without some members.
    pub group_members_late: u64,
    /// Static members that restarted without a rebalance.
    pub group_members_replaced: u64,
    /// Transactions of Kafka's kind that were committed.
    pub kafka_commits: u64,
    /// Records that were removed because such a transaction was aborted.
    pub records_aborted: u64,
    /// Requests that came after the next transaction had begun, and changed nothing.
    pub late_requests: u64,
    /// Records that the leader's compactor removed.
    pub records_compacted: u64,
    /// Keys that it removed together with their tombstone.
    pub tombstones_gone: u64,
    /// Records that were fetched at `read_committed`.
    pub committed_fetched: u64,
    /// Pushes at the exit of a list.
    pub put_back: u64,
    /// Elements that were popped.
    pub elements_popped: u64,
    /// Elements that were moved to another list.
    pub elements_moved: u64,
    /// `MULTI`s that took effect.
    pub multis: u64,
    /// Entries that a named consumer claimed.
    pub claims: u64,
    /// Turns that blocked clients took.
    pub turns: u64,
    /// Answers with elements or entries that came before the faults ended.
    pub found_in_trouble: u64,
    /// What happened to messages between the nodes.
    pub carried: Carried,
    /// What the archive and its bucket have reached, by name.
    pub archive: BTreeMap<&'static str, u64>,
    /// Faults, by name.
    pub faults: BTreeMap<String, u64>,
    /// Virtual time of it all, in milliseconds.
    pub virtual_ms: u64,
}

impl Counts {
    /// Counts what an entry did of which no client is told. `job_terms` are those in which jobs made their last steps.
    pub(crate) fn see(&mut self, applied: &AppliedEntry<'_>, job_terms: &mut BTreeMap<JobId, u64>) {
        for event in applied.events {
            if let Event::GivenUp { count, reason, .. } = event {
                match reason {
                    DeathReason::Expired => self.out_of_time += count,
                    DeathReason::MaxLength => self.pushed_out += count,
                    DeathReason::Rejected | DeathReason::MaxDeliveries => {}
                }
            }
        }
        for (command, outcome) in applied.entry.commands.iter().zip(applied.outcomes) {
            if let (Command::AdvanceJob(step), Outcome::Moved { .. }) = (command, outcome) {
                let last = job_terms.insert(step.job, applied.term);
                let is_taken_over = last.is_some_and(|last| last != applied.term);
                self.jobs_taken_over += u64::from(is_taken_over);
            }
        }
    }

    pub(crate) fn reach(&mut self, in_archive: &'static str) {
        *self.archive.entry(in_archive).or_default() += 1;
    }

    /// All of these together.
    pub fn add(&mut self, other: &Self) {
        for (sum, more) in self.numbers().into_iter().zip(other.clone().numbers()) {
            *sum += *more;
        }
        for (what, times) in &other.archive {
            *self.archive.entry(what).or_default() += times;
        }
        for (fault, times) in &other.faults {
            *self.faults.entry(fault.clone()).or_default() += times;
        }
    }

    fn numbers(&mut self) -> [&mut u64; 129] {
        [
            &mut self.entries,
            &mut self.confirmed,
            &mut self.unknown,
            &mut self.published,
            &mut self.refused,
            &mut self.delivered,
            &mut self.late,
            &mut self.acked,
            &mut self.stale_settles,
            &mut self.bodies,
            &mut self.reads,
            &mut self.consumers,
            &mut self.leaders,
            &mut self.crashes,
            &mut self.killed,
            &mut self.upgraded_from_0_1_0,
            &mut self.upgraded_from_0_2_0,
            &mut self.upgraded_from_0_3_0,
            &mut self.upgraded_from_0_4_0,
            &mut self.stopped,
            &mut self.applied,
            &mut self.purged,
            &mut self.installs,
            &mut self.bodies_sent,
            &mut self.members_changed,
            &mut self.members_refused,
            &mut self.disks_lost,
            &mut self.senders_killed,
            &mut self.receivers_killed,
            &mut self.installers_killed,
            &mut self.compactions,
            &mut self.expired,
            &mut self.redelivered,
            &mut self.dead_lettered,
            &mut self.duplicates,
            &mut self.attempts_repeated,
            &mut self.sessions_resumed,
            &mut self.renewals,
            &mut self.late_acks,
            &mut self.alone,
            &mut self.parked,
            &mut self.jobs,
            &mut self.jobs_taken_over,
            &mut self.jobs_at_once,
            &mut self.neighbour_rounds,
            &mut self.redriven,
            &mut self.taken_back,
            &mut self.through_exchange,
            &mut self.time_came,
            &mut self.cancelled,
            &mut self.out_of_time,
            &mut self.pushed_out,
            &mut self.held_up,
            &mut self.leases_ended,
            &mut self.removed,
            &mut self.at_once,
            &mut self.broken,
            &mut self.not_yet,
            &mut self.routing_changed,
            &mut self.explained,
            &mut self.fanouts,
            &mut self.unbound,
            &mut self.prioritized,
            &mut self.single_active,
            &mut self.delivered_in_groups,
            &mut self.read_from_stream,
            &mut self.cut_by_age,
            &mut self.cut_by_size,
            &mut self.cut_unread,
            &mut self.cut_leased,
            &mut self.replays,
            &mut self.skips,
            &mut self.back_in_group,
            &mut self.transactions,
            &mut self.transactions_repeated,
            &mut self.transactions_refused,
            &mut self.deduplicated,
            &mut self.waited_for_key,
            &mut self.recalled,
            &mut self.held_keys,
            &mut self.chained,
            &mut self.delivered_before,
            &mut self.fetches,
            &mut self.consumers_cancelled,
            &mut self.exclusive_queues,
            &mut self.auto_delete_queues,
            &mut self.results,
            &mut self.results_read,
            &mut self.results_on_disk,
            &mut self.resumed,
            &mut self.cancelled_waiting,
            &mut self.cancelled_in_flight,
            &mut self.occurrences,
            &mut self.occurrences_skipped,
            &mut self.batches,
            &mut self.batches_stored_again,
            &mut self.batches_repeated,
            &mut self.batches_sent,
            &mut self.batches_compacted,
            &mut self.records_fetched,
            &mut self.records_leased,
            &mut self.keys_loaded,
            &mut self.cut_by_trim,
            &mut self.fetches_of_trimmed,
            &mut self.assignments,
            &mut self.commits,
            &mut self.stale_commits,
            &mut self.late_commits,
            &mut self.group_members_expired,
            &mut self.group_members_late,
            &mut self.group_members_replaced,
            &mut self.kafka_commits,
            &mut self.records_aborted,
            &mut self.late_requests,
            &mut self.records_compacted,
            &mut self.tombstones_gone,
            &mut self.committed_fetched,
            &mut self.put_back,
            &mut self.elements_popped,
            &mut self.elements_moved,
            &mut self.multis,
            &mut self.claims,
            &mut self.turns,
            &mut self.found_in_trouble,
            &mut self.carried.sent,
            &mut self.carried.lost,
            &mut self.carried.duplicated,
            &mut self.carried.late,
            &mut self.virtual_ms,
        ]
    }
}
