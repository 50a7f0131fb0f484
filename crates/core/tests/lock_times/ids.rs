//! Very many deduplication ids that end at once, or with their queue, and the largest transactions.

use ticketrail_core::command::*;
use ticketrail_core::*;

use crate::bench::{Bench, scattered, size};
use crate::commands::*;

/// [`size`] messages for `q`, each with an id of its own.
fn with_ids() -> impl Iterator<Item = Publish> {
    let all = publishes(size(), |_, _| {}).zip((0..).step_by(100));
    all.map(|(command, first)| {
        let mut publish = command.publish().unwrap().clone();
        let id = |n| Some(DeduplicationHash::new(u128::from(scattered(n)) + 1));
        publish.deduplication_ids = (first..).take(publish.runs.len()).map(id).collect();
        publish
    })
}

#[test]
fn windows_end_at_once_or_with_their_queue() {
    let mut bench = Bench::new("ids for a window");
    bench.apply("declare", [create_queue("q", |_| {})]);
    bench.apply("publish", with_ids().map(Command::Publish));
    bench.apply("publish again", with_ids().map(Command::Publish));
    assert_eq!(bench.queue("q").counters.deduplicated, size());
    bench.checkpoint();
    bench.pass("forget", limits::DEDUPLICATION_WINDOW_MS_DEFAULT);
    assert_eq!(bench.state.deduplication_ids(), 0);
    bench.apply("publish", with_ids().map(Command::Publish));
    bench.checkpoint();
    bench.purge_and_delete("q");
    assert_eq!(bench.state.deduplication_ids(), 0);
    bench.checkpoint();
    bench.report();
}

#[test]
fn transactions_free_ids_and_a_purge_frees_the_rest() {
    let mut bench = Bench::new("ids until done");
    let unique = |settings: &mut QueueSettings| {
        settings.deduplication = Deduplication::UntilDone;
        settings.max_messages = Some(size());
    };
    bench.apply("declare", [create_queue("q", unique)]);
    bench.apply("publish", with_ids().map(Command::Publish));
    for (publish, attempt) in with_ids().zip(0..5) {
        let Outcome::Received { grants } = bench.apply("receive", [receive(attempt)]).remove(0)
        else {
            unreachable!("a receive is answered so");
        };
        let Command::Settle(settle) = settles(&grants, SettleKind::Ack).remove(0) else {
            unreachable!("a settle is one");
        };
        let transact = Command::Transact(Transact {
            namespace: NAMESPACE.into(),
            request: None,
            settle,
            publish: Publish {
                atomic: true,
                ..publish
            },
        });
        let outcome = bench.apply("transact", [transact]).remove(0);
        assert!(matches!(outcome, Outcome::Transacted { .. }), "{outcome:?}");
    }
    assert_eq!(bench.state.deduplication_ids(), bench.queue("q").ready);
    bench.checkpoint();
    bench.repeat("purge", &purge("q"));
    assert_eq!(bench.state.deduplication_ids(), 0);
    bench.checkpoint();
    bench.report();
}
