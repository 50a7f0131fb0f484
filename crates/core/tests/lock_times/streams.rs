//! Very many streams whose messages reach their maximum age at once.

use ticketrail_core::command::*;
use ticketrail_core::*;

use crate::bench::{Bench, size};
use crate::commands::*;

#[test]
fn many_come_of_age() {
    let streams = size().min(100_000);
    let mut bench = Bench::new("100,000 streams");
    let create = |n: u64| {
        create_queue(&n.to_string(), |settings| {
            *settings = QueueSettings::default();
            (settings.kind, settings.max_age_ms) = (QueueKind::Stream, Some(1_000));
        })
    };
    bench.apply("declare", (0..streams).map(create));
    let to_each = |n: u64, run: &mut PublishRun| run.routing_key = n.to_string();
    bench.apply("publish", publishes(streams, to_each));
    bench.checkpoint();
    bench.step(1_000);
    let last = bench.queue(&(streams - 1).to_string()).id;
    let mut left = streams;
    while left > 0 {
        bench.apply("cut", []);
        left = left.saturating_sub(limits::AGED_STREAMS_PER_ENTRY_MAX as u64);
        assert_eq!(bench.live(), left);
        assert_eq!(bench.state.peek(last, None, Offset(0), 1), []);
        let goes_on = (left > 0).then_some(bench.state.lease_now());
        assert_eq!(bench.state.next_deadline(), goes_on);
    }
    let all = bench.state.queues(NAMESPACE, None);
    assert_eq!(all.map(|stream| stream.counters.cut).sum::<u64>(), streams);
    bench.checkpoint();
    bench.report();
}
