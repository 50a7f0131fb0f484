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
    ];
    let kept = queue.stream.map_or(0, |stream| stream.kept());
    let there = [
        queue.ready,
        queue.delayed,
        queue.in_flight,
        queue.parked,
        kept,
    ];
    let accounted: u64 = gone.iter().chain(&there).sum();
    if arrived == accounted {
        return Ok(());
    }
    Err(format!(
        "of queue `{}` {arrived} messages arrived and {accounted} are accounted for at entry {index}: {counters:?}, ready, \
         delayed, in flight, parked, kept: {there:?}",
        queue.name
    ))
}
