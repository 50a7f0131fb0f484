//! Per queue, stream and group, at every index: what arrived is somewhere.

use ticketrail_core::QueueView;

use super::Violation;

/// Whether a queue's counts add up.
///
/// # Errors
/// They do not.
pub fn conserved(index: u64, queue: &QueueView<'_>) -> Result<(), Violation> {
    let counters = queue.counters;
    let arrived =
        counters.published + counters.dead_lettered_in + counters.redriven_in + counters.replayed;
    let gone = [
        counters.acknowledged,
        counters.dead_lettered_out,
        counters.expired,
        counters.dropped,
        counters.purged,
        counters.moved,
        counters.cut,
        counters.skipped,
        counters.compacted,
        queue.stream.map_or(0, |stream| stream.aborted),
    ];
    let kept = queue.stream.map_or(0, |it| it.kept() + it.held_back);
    let there = [
        queue.ready,
        queue.delayed,
        queue.in_flight,
        queue.parked,
        kept,
    ];
    let accounted: u64 = gone.iter().chain(&there).sum();
    // A group with positions counts offsets, but its lag leaves out the gaps among them.
    let may_have_gaps = queue.group.is_some_and(|group| group.has_positions);
    if arrived == accounted || (may_have_gaps && arrived > accounted) {
        return Ok(());
    }
    Err(format!(
        "of queue `{}` {arrived} messages arrived and {accounted} are accounted for at entry {index}: {counters:?}, ready, \
         delayed, in flight, parked, kept: {there:?}",
        queue.name
    ))
}
