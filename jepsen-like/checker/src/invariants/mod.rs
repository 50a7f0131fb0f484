//! The promises of `docs/guarantees.md`, as far as clients can observe them. An unknown outcome always counts in the broker's favour.

mod atomicity;
mod cluster;
mod counts;
mod exactly_once;
mod jobs;
mod leases;
mod messages;
mod order;
mod owners;
mod partitions;
mod schedules;
mod streams;
mod topology;

use crate::history::{Action, Item, Micros, Operation, Rules};
use crate::index::Index;

/// A promise, and the search for its violations.
#[derive(Debug)]
pub struct Invariant {
    /// The name of its violations.
    pub name: &'static str,
    /// What must hold.
    pub promise: &'static str,
    check: fn(&Index, &mut Findings),
}

/// A broken promise.
#[derive(Debug)]
pub struct Violation {
    /// The name of the [`Invariant`].
    pub invariant: &'static str,
    /// What happened.
    pub text: String,
    /// The lines of the history that show it, in order.
    pub lines: Vec<usize>,
}

/// Everything that is checked.
#[rustfmt::skip]
pub const INVARIANTS: &[Invariant] = &[
    invariant("lost", messages::lost, "A confirmed message is delivered until it is acknowledged or cancelled."),
    invariant("phantom", messages::phantom, "A delivered message was published to that queue, with those bytes and that key, and was not refused."),
    invariant("duplicated", messages::duplicated, "A retried publish is stored once, and no id or offset is used twice."),
    invariant("unique-job", messages::unique_jobs, "Exactly one message is stored for each deduplication id."),
    invariant("reordered", order::offsets, "Messages are stored and handed out in the order in which they were published."),
    invariant("key-order", order::keys, "A message waits until the one before it with its ordering key is acknowledged."),
    invariant("two-holders", leases::one_holder, "A message is not delivered while another consumer's lease lasts."),
    invariant("after-ack", leases::ack_is_final, "A confirmed ack is final, and an outdated receipt acknowledges nothing."),
    invariant("unmarked", leases::repeats_are_marked, "Only a message's first delivery says that it is new."),
    invariant("dead-letter", leases::dead_letters, "A message leaves its queue when it is rejected, or after its last delivery."),
    invariant("torn", atomicity::all_or_nothing, "A batch or transaction takes effect as a whole, or not at all."),
    invariant("stale-count", counts::linearizable, "A queue's counters include all that was confirmed, nothing else, and never go back."),
    invariant("stream", streams::positions, "A stream has no gaps, retention is never early, and a seek is exact."),
    invariant("position", partitions::positions, "A group's position is its last commit, and a fenced member commits nothing."),
    invariant("stale-end", partitions::ends, "The end of a partition includes all that was confirmed."),
    invariant("exactly-once", exactly_once::one_output, "Each reader gets exactly one output of a confirmed input, and at most one of any other."),
    invariant("aborted-read", exactly_once::only_committed, "No reader gets a record of a transaction that was aborted."),
    invariant("torn-transaction", exactly_once::all_or_nothing, "The records and the positions of a worker's transaction all take effect, or none does."),
    invariant("lost-last-value", exactly_once::last_values, "A compacted topic has the last committed value of each key."),
    invariant("stale-topology", topology::takes_effect, "A confirmed change of a binding or a permission applies on every node."),
    invariant("status", jobs::statuses, "A message is done after its ack, cancelled only after a cancel, and stays so on every node."),
    invariant("result", jobs::results, "A result is that of the ack that counted, and never changes."),
    invariant("after-cancel", jobs::cancel_is_final, "A confirmed cancel is followed by no new delivery."),
    invariant("occurrence", schedules::occurrences, "A schedule publishes only at its times: each once, in order, and not early."),
    invariant("schedule-count", schedules::tallies, "Each occurrence before a schedule's next time has arrived, or is counted as skipped for a reason."),
    invariant("second-owner", owners::one_shard, "While a namespace has a queue on one shard, no other shard has that namespace."),
    invariant("former-owner", owners::is_found, "Every node finds a queue, also if another shard had its namespace before."),
    invariant("split-brain", cluster::agrees, "A term of a shard has one leader, and all its nodes compute the same outcomes."),
    invariant("crash", cluster::stays_up, "A member with an intact disk does not exit."),
    invariant("client-error", cluster::raises_no_error, "A client gets only the errors after which its program would try again, unless its node has a damaged disk."),
    invariant("no-recovery", cluster::recovers, "After the faults end, every member serves and every queue can be drained."),
];

const fn invariant(
    name: &'static str,
    check: fn(&Index, &mut Findings),
    promise: &'static str,
) -> Invariant {
    Invariant {
        name,
        promise,
        check,
    }
}

pub(crate) fn check(index: &Index) -> Vec<Violation> {
    let violations = |invariant: &Invariant| {
        let mut findings = Findings {
            invariant: invariant.name,
            violations: Vec::new(),
        };
        (invariant.check)(index, &mut findings);
        findings.violations
    };
    INVARIANTS.iter().flat_map(violations).collect()
}

pub(crate) fn untested(index: &Index) -> Vec<&'static str> {
    let in_queue = |has: fn(&Rules) -> bool| index.queues.values().any(|queue| has(&queue.rules));
    let in_message = |has: fn(&Item) -> bool| {
        let mut publishes = index
            .messages()
            .flat_map(|(_, _, message)| &message.publishes);
        publishes.any(|(_, item)| has(item))
    };
    let has_lookups = index
        .messages()
        .any(|(_, _, message)| !message.lookups.is_empty());
    let has_pipeline = in_queue(|rules| rules.pipeline);
    let has_tenants = in_queue(|rules| rules.namespace.is_some());
    let features = [
        ("second-owner", has_tenants),
        ("former-owner", has_tenants),
        ("exactly-once", has_pipeline),
        ("aborted-read", has_pipeline),
        ("torn-transaction", has_pipeline),
        ("lost-last-value", has_pipeline),
        ("status", has_lookups),
        ("result", has_lookups),
        (
            "after-cancel",
            index
                .messages()
                .any(|(_, _, message)| !message.cancels.is_empty()),
        ),
        ("occurrence", !index.schedules.is_empty()),
        ("schedule-count", !index.schedules.is_empty()),
        ("unique-job", in_message(|item| item.job.is_some())),
        ("key-order", in_message(|item| item.key.is_some())),
        ("stale-topology", in_message(|item| item.needs.is_some())),
        (
            "dead-letter",
            in_queue(|rules| rules.max_deliveries.is_some()),
        ),
        (
            "stream",
            in_queue(|rules| rules.retains.is_some() || rules.partition),
        ),
        ("position", in_queue(|rules| rules.partition)),
        (
            "stale-end",
            index
                .operations
                .iter()
                .any(|read| matches!(read.action, Action::End { .. })),
        ),
        (
            "unmarked",
            index
                .messages()
                .any(|(_, _, message)| message.deliveries.iter().any(|(_, one)| one.first)),
        ),
    ];
    let unused = features.into_iter().filter(|(_, is_used)| !is_used);
    unused.map(|(name, _)| name).collect()
}

struct Findings {
    invariant: &'static str,
    violations: Vec<Violation>,
}

impl Findings {
    fn add<'a>(&mut self, text: String, proof: impl IntoIterator<Item = &'a Operation>) {
        let mut lines: Vec<_> = proof.into_iter().map(|operation| operation.line).collect();
        lines.sort_unstable();
        lines.dedup();
        self.violations.push(Violation {
            invariant: self.invariant,
            text,
            lines,
        });
    }
}

/// Something that happened between two times, and that the broker gave a place in an order.
struct Ranked<T> {
    rank: u64,
    start: Micros,
    end: Micros,
    subject: T,
}

/// The pairs in which the first ended before the second started, and yet has the higher rank.
fn inversions<T: Copy>(mut events: Vec<Ranked<T>>) -> Vec<(T, T)> {
    // Within one rank the starts ascend, so equal ranks never form a pair.
    events.sort_by_key(|event| (event.rank, event.start));
    let mut pairs = Vec::new();
    let mut latest: Option<&Ranked<T>> = None;
    for event in &events {
        match latest {
            Some(lower) if event.end < lower.start => pairs.push((event.subject, lower.subject)),
            Some(lower) if event.start <= lower.start => {}
            _ => latest = Some(event),
        }
    }
    pairs
}
