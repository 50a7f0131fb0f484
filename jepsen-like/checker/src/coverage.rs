//! How much a run exercised. A run that exercised too little proves nothing.

use std::collections::BTreeSet;

use crate::history::{Action, Evidence, JobState, Micros, Outcome};
use crate::index::{Index, Message, Queue, Schedule};
use crate::pipeline::Pipeline;
use crate::tenancy::has_changed_shards;

/// The acks that count as [`Evidence::Acks`], and the results that count as [`Evidence::Results`].
const ACKS_MIN: usize = 20;
/// The occurrences of each schedule that count as [`Evidence::Occurrences`].
const OCCURRENCES_MIN: u64 = 3;
/// The crashes from which [`Evidence::Interruption`] is required. Fewer may all miss a queue's producers by chance.
const CRASHES_MIN: usize = 10;

/// How much happened in a run.
#[derive(Clone, Copy, Debug, Default)]
pub struct Totals {
    /// The time from the start of the first fault to the end of the last one.
    pub fault_time: Micros,
    /// Operations of all kinds.
    pub operations: usize,
    /// Operations with the outcome `info`.
    pub unknown: usize,
    /// Messages whose publish was confirmed.
    pub confirmed: usize,
    /// Messages whose ack was confirmed, counted in each group.
    pub acknowledged: usize,
    /// Messages that were delivered more than once.
    pub redelivered: usize,
    /// Faults that were injected.
    pub faults: usize,
    /// Terms with a leader, after the first of each shard.
    pub elections: usize,
}

impl Totals {
    pub(crate) fn of(index: &Index) -> Self {
        let mut totals = Self {
            operations: index.operations.len(),
            ..Self::default()
        };
        let mut terms = BTreeSet::new();
        let (mut first, mut last) = (Micros::MAX, 0);
        for operation in index.operations {
            totals.unknown += usize::from(operation.outcome == Outcome::Info);
            match operation.action {
                Action::Fault { .. } if operation.is_ok() => {
                    totals.faults += 1;
                    (first, last) = (first.min(operation.start), last.max(operation.end));
                }
                Action::Status {
                    term, leader: 1.., ..
                } => terms.extend([(operation.shard, term)]),
                _ => {}
            }
        }
        totals.fault_time = last.saturating_sub(first);
        let shards = BTreeSet::from_iter(terms.iter().map(|(shard, _)| shard));
        totals.elections = terms.len() - shards.len();
        for (_, _, message) in index.messages() {
            totals.confirmed += usize::from(message.confirm().is_some());
            totals.acknowledged += usize::from(message.confirmed_ack().is_some());
            totals.redelivered += usize::from(message.deliveries.len() > 1);
        }
        totals
    }
}

/// The reasons why the run is void.
pub(crate) fn missing(index: &Index) -> Vec<String> {
    let mut planned = None;
    let mut injected = BTreeSet::new();
    let (mut last_fault, mut last_recovery) = (None, None);
    for operation in index
        .operations
        .iter()
        .filter(|operation| operation.is_ok())
    {
        match &operation.action {
            Action::Plan { nemeses, .. } => planned = Some(nemeses),
            Action::Fault { nemesis, .. } => {
                injected.insert(nemesis);
                last_fault = last_fault.max(Some(operation.end));
            }
            Action::Recover => last_recovery = last_recovery.max(Some(operation.end)),
            _ => {}
        }
    }
    let Some(planned) = planned.filter(|_| !index.queues.is_empty()) else {
        return vec!["the history has no plan, or no queue".to_owned()];
    };
    let absent = planned.iter().filter(|nemesis| !injected.contains(nemesis));
    let mut missing: Vec<_> = absent
        .map(|nemesis| format!("the nemesis `{nemesis}` never occurred"))
        .collect();
    if last_recovery < last_fault {
        missing.push("the history ends before the recovery from its last fault".to_owned());
    }
    let mut actions = index.operations.iter().map(|operation| &operation.action);
    if actions.any(|action| matches!(action, Action::Place { .. })) && !has_changed_shards(index) {
        missing.push("no namespace was used on one shard and then on another".to_owned());
    }
    for (name, queue) in &index.queues {
        let rules = &queue.rules;
        let needs_drain = rules.retains.is_none() && rules.from.is_none() && !rules.pipeline;
        if needs_drain && queue.drained.is_none() {
            missing.push(format!(
                "`{name}` was not drained, so a loss would go unnoticed"
            ));
        }
        let lacks = queue
            .rules
            .expects
            .iter()
            .filter_map(|evidence| lack(index, name, queue, *evidence));
        missing.extend(lacks.map(|lack| format!("`{name}` had {lack}")));
    }
    missing
}

fn lack(index: &Index, name: &str, queue: &Queue, evidence: Evidence) -> Option<&'static str> {
    let mut messages = queue.messages.values();
    let mut actions = index.operations.iter().map(|operation| &operation.action);
    let (found, lack) = match evidence {
        Evidence::Acks => (
            messages.filter_map(Message::confirmed_ack).count() >= ACKS_MIN,
            "too few acks",
        ),
        Evidence::Expiry => (messages.any(was_abandoned), "no expired lease"),
        Evidence::Redelivery => (
            messages.any(|message| message.deliveries.len() > 1),
            "no redelivery",
        ),
        Evidence::Fencing => (
            actions.any(|action| matches!(action, Action::Commit { fenced: true, .. })),
            "no commit of a fenced member",
        ),
        Evidence::Retry => (messages.any(was_retried), "no retry after a lost answer"),
        Evidence::Interruption => {
            // A group's messages are published to its stream.
            let stream = queue.rules.stream.as_deref();
            let target = stream.and_then(|name| index.queues.get(name));
            let messages = target.unwrap_or(queue).messages.values();
            let mut publishes = messages.flat_map(|message| &message.publishes);
            let found = publishes.any(|(publish, _)| publish.outcome == Outcome::Info);
            (
                found || crashes(index) < CRASHES_MIN,
                "no publish that a fault interrupted",
            )
        }
        Evidence::Redrive => (messages.any(was_redriven), "no redriven dead letter"),
        Evidence::Refusal => {
            let mut publishes = messages.flat_map(|message| &message.publishes);
            (
                publishes.any(|(_, item)| item.refused),
                "no refused message",
            )
        }
        Evidence::Trimming => {
            let found = actions.any(
                |action| matches!(action, Action::Read { queue, first: 1.., .. } if queue == name),
            );
            (found, "no message deleted by retention")
        }
        Evidence::Replay => {
            let mut groups = index
                .queues
                .values()
                .filter(|group| group.rules.stream.as_deref() == Some(name));
            let found = groups.any(|group| {
                group.rules.from.is_some() && group.drained.is_some() && !group.messages.is_empty()
            });
            (found, "no replay after a seek")
        }
        Evidence::Outage => {
            let mut refused = index
                .operations
                .iter()
                .filter(|it| it.error == "OVERLOADED");
            let found =
                refused.any(|it| matches!(&it.action, Action::Read { queue, .. } if queue == name));
            (found, "no read that the bucket held up")
        }
        Evidence::Results if messages.clone().any(has_unknown_end) => {
            (false, "a message whose end nobody read")
        }
        Evidence::Results => (
            messages.filter(|one| has_result(one)).count() >= ACKS_MIN,
            "too few results",
        ),
        Evidence::Cancel => {
            let mut lookups = messages.flat_map(|message| &message.lookups);
            (
                lookups.any(|(_, lookup)| lookup.state == JobState::Cancelled),
                "no cancelled message",
            )
        }
        Evidence::Occurrences => (
            !index.schedules.is_empty() && index.schedules.values().all(has_recurred),
            "a schedule with too few occurrences, or none at all",
        ),
        Evidence::Skip => {
            let mut tallies = index
                .schedules
                .values()
                .flat_map(|schedule| &schedule.tallies);
            (
                tallies.any(|(_, tally)| tally.skipped > 0),
                "no skipped occurrence",
            )
        }
        Evidence::Commit => (has_transaction(index, Outcome::Ok), "no commit"),
        Evidence::Abort => (has_transaction(index, Outcome::Fail), "no abort"),
        Evidence::Compaction => (Pipeline::of(index).was_compacted(), "no compaction"),
        Evidence::Readers => (was_read(index), "a reader that did not finish, or none"),
    };
    (!found).then_some(lack)
}

fn has_transaction(index: &Index, outcome: Outcome) -> bool {
    let mut all = index.operations.iter();
    all.any(|one| one.outcome == outcome && matches!(one.action, Action::Transform(_)))
}

fn was_read(index: &Index) -> bool {
    let pipeline = Pipeline::of(index);
    let has_reader = |of_table| pipeline.complete_readers(of_table).next().is_some();
    has_reader(false) && has_reader(true) && pipeline.readers.values().all(|one| one.end.is_some())
}

fn crashes(index: &Index) -> usize {
    let done = index.operations.iter().filter(|one| one.is_ok());
    done.filter(|one| match &one.action {
        Action::Fault { nemesis, .. } => ["kill", "power-cut", "reboot"].contains(&&**nemesis),
        _ => false,
    })
    .count()
}

fn was_abandoned(message: &Message) -> bool {
    let is_settled = |lease| message.settles_of(lease).next().is_some();
    message.confirmed_ack().is_some()
        && message
            .deliveries
            .iter()
            .any(|(_, delivery)| !is_settled(delivery.lease))
}

fn has_unknown_end(message: &Message) -> bool {
    let mut lookups = message.lookups.iter();
    message.confirm().is_some() && !lookups.any(|(_, lookup)| lookup.state.is_final())
}

fn has_result(message: &Message) -> bool {
    message
        .lookups
        .iter()
        .any(|(_, lookup)| lookup.result.is_some())
}

fn has_recurred(schedule: &Schedule) -> bool {
    schedule
        .tallies
        .iter()
        .any(|(_, tally)| tally.total() >= OCCURRENCES_MIN)
}

fn was_retried(message: &Message) -> bool {
    message.confirm().is_some() && message.first_attempt().is_some_and(|first| !first.is_ok())
}

fn was_redriven(message: &Message) -> bool {
    let offset = message.offset();
    let mut sightings = message.sightings.iter();
    sightings.any(|(_, seen)| seen.offset != offset)
}
