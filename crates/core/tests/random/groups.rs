//! What must hold of streams and their groups at every log index, by what their views and answers say.

use std::collections::BTreeMap;

use ticketrail_core::*;

/// What a run with streams must have reached.
pub(crate) const WANTED: &str = "
    outcome PositionMoved, event PositionMoved, rejected GroupNotFound, rejected GroupRequired, rejected NotAStream,
    rejected PositionOutOfRange, row KeptRuns, row KeptDeaths, row KeptExpirySpans, row KeptKeySpans, row AsideSpans, row Held,
    group cut, group replayed, group skipped, group expired, group dead letter, group parked, group redriven,
    group moved, group holds what is cut, outcome Held, outcome Produced, outcome Joined, row Pieces, row PartitionStart,
    row UnloadedKeySpans, row LoadedKeySpans, row Sequence, row Position, row Membership, row Member, waits for keys, assigned,
    outcome ProducerInitialized, rejected Transactional, rejected KeyRequired, row GapSpans, row Transactional, group compacted,
    group held back, group behind an abort";

/// What the answers said of each group so far.
#[derive(Default)]
pub(crate) struct Ledger {
    /// How many messages each group's seeks replayed and skipped.
    sought: BTreeMap<QueueId, (u64, u64)>,
    /// How many messages were deleted in all. Those of named consumers that left count as skipped, too.
    left: u64,
    /// The first kept offset of its stream before the entry.
    first_kept: BTreeMap<QueueId, Offset>,
    /// How many offsets of its stream each group has not counted.
    start: BTreeMap<QueueId, u64>,
}

impl Ledger {
    /// Checks all groups after an entry, and names what they went through.
    pub(crate) fn check(
        &mut self,
        state: &State,
        applied: &EntryEffects,
        at: &str,
    ) -> Vec<&'static str> {
        self.note(applied, at);
        let mut reached = Vec::new();
        for view in state.queues_in_order(None) {
            let stream = view.group.and_then(|group| state.queue_by_id(group.stream));
            let compacted = stream.as_ref().map_or(0, |it| it.counters.compacted);
            let stream = stream.and_then(|it| it.stream);
            let gaps_max = compacted + stream.map_or(0, |it| it.deleted + it.aborted);
            check_counts(&view, gaps_max, at);
            let Some(group) = view.group.filter(|group| !group.has_positions) else {
                continue;
            };
            let (stream, c) = (stream.expect("a group has its stream"), view.counters);
            let start = stream.end_offset.0 - c.published;
            // No group counts aborted records.
            let before = self.start.insert(view.id, start).unwrap_or(start);
            assert!((before..=before + stream.aborted).contains(&start), "{at}");
            let sought = self.sought.get(&view.id).copied().unwrap_or_default();
            assert_eq!(c.replayed, sought.0, "{at}");
            assert!(
                (sought.1..=sought.1 + self.left).contains(&c.skipped),
                "{at}"
            );
            assert_eq!(
                group.lag,
                view.ready + view.delayed + view.in_flight,
                "{at}"
            );
            let tail = stream.end_offset.0 - group.next_offset.0;
            assert!(
                tail <= stream.kept() + stream.deleted && tail <= view.ready + stream.deleted,
                "{at}"
            );
            self.first_kept.insert(view.id, stream.first_offset);
            let counts = [
                ("cut", c.cut),
                ("replayed", c.replayed),
                ("skipped", c.skipped),
                ("expired", c.expired),
                ("dead letter", c.dead_lettered_out),
                ("parked", view.parked),
                ("redriven", c.redriven_in),
                ("moved", c.moved),
                ("compacted", c.compacted),
                ("held back", stream.held_back),
                ("behind an abort", stream.aborted),
                (
                    "holds what is cut",
                    (group.oldest_pending_offset < stream.first_offset).into(),
                ),
            ];
            reached.extend(counts.iter().filter(|(_, n)| *n > 0).map(|(name, _)| *name));
        }
        reached
    }

    fn note(&mut self, applied: &EntryEffects, at: &str) {
        for outcome in &applied.outcomes {
            if let Outcome::Deleted { messages, .. } = outcome {
                self.left += messages;
            }
        }
        let mut answers = applied.outcomes.iter().filter_map(|outcome| match outcome {
            Outcome::PositionMoved {
                replayed, skipped, ..
            } => Some((replayed, skipped)),
            _ => None,
        });
        for event in &applied.events {
            if let Event::PositionMoved { queue } = event {
                let (replayed, skipped) = answers.next().expect("each seek is answered");
                let sum = self.sought.entry(*queue).or_default();
                *sum = (sum.0 + replayed, sum.1 + skipped);
            }
        }
        for traced in &applied.trace {
            let first_kept = self.first_kept.get(&traced.queue);
            let is_cut = first_kept.is_some_and(|first| traced.first_offset < *first);
            let is_granted = matches!(traced.what, Happened::Delivered { .. });
            assert!(!(is_cut && is_granted), "{at}: {traced:?} was cut");
        }
    }
}

/// The sum that the public proto promises.
fn check_counts(view: &QueueView<'_>, gaps_max: u64, at: &str) {
    let (c, kept) = (
        view.counters,
        view.stream.map_or(0, |it| it.kept() + it.held_back),
    );
    let aborted = view.stream.map_or(0, |it| it.aborted);
    let came = c.published + c.dead_lettered_in + c.redriven_in + c.replayed;
    let there = view.ready + view.delayed + view.in_flight + view.parked + kept;
    let done = c.acknowledged + c.dead_lettered_out + c.moved;
    let lost = c.expired + c.dropped + c.purged + c.cut + c.skipped + c.compacted + aborted;
    // A group with positions counts offsets, but its lag has no gaps.
    let gaps = match view.group.is_some_and(|group| group.has_positions) {
        true => came.saturating_sub(there + done + lost).min(gaps_max),
        false => 0,
    };
    assert_eq!(came, there + done + lost + gaps, "{at}: {view:?}");
}

/// A group's oldest pending message is the first one that a peek shows, of those that are not parked.
pub(crate) fn check_lag(view: &QueueView<'_>, messages: &[Peeked], seed: u64) {
    let Some(group) = view.group else {
        return;
    };
    let oldest = messages
        .iter()
        .find(|message| message.state != MessageState::Parked);
    let offset = oldest.map_or(group.next_offset, |message| message.offset);
    let time = oldest.map(|message| message.published_at);
    let shown = (group.oldest_pending_offset, group.oldest_pending_time);
    assert_eq!(shown, (offset, time), "seed {seed}, group {}", view.id);
}

/// The bodies of messages that are cut and that groups have leased, once for each stream.
pub(crate) fn held_bodies(state: &State) -> impl Iterator<Item = BodyRef> {
    let mut held = BTreeMap::new();
    for view in state.queues_in_order(None) {
        let Some(stream) = view.group.map(|group| group.stream) else {
            continue;
        };
        let leased = state.peek(view.id, Some(MessageState::InFlight), Offset(0), usize::MAX);
        let cut = leased
            .iter()
            .filter(|message| !state.is_live(stream, message.offset));
        held.extend(cut.map(|message| ((stream, message.offset), message.body)));
    }
    held.into_values()
}

/// The bodies of the messages behind the readable ends of streams.
pub(crate) fn held_back_bodies(state: &State) -> Vec<BodyRef> {
    let mut bodies = Vec::new();
    for view in state.queues_in_order(None) {
        let Some(stream) = view.stream.filter(|it| it.held_back > 0) else {
            continue;
        };
        // One by one, since a wild run has any number of bytes.
        let runs = (0..state.partition_count(view.id)).flat_map(|k| {
            let at = move |from| state.partition_runs(view.id, k, from..u64::MAX, 1, 1).pop();
            std::iter::successors(at(0), move |run| at(run.offset + u64::from(run.count)))
        });
        for run in runs.filter(|run| run.stream_offset >= stream.end_offset) {
            let body = run.body.expect("no such message can be deleted");
            let items = body.item..body.item + run.count;
            bodies.extend(items.map(|item| BodyRef { item, ..body }));
        }
    }
    bodies
}
