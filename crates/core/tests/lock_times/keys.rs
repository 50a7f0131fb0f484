//! Very many messages behind stuck keys, and very many keys, in a work queue and in a group of a stream.

use ticketrail_core::command::*;
use ticketrail_core::*;

use crate::bench::{Bench, size};
use crate::commands::*;
use crate::groups::{attach_to, create_group, name, seek, stream};

/// `count` messages for `q`. `key` maps each message's number to its key.
fn keyed(count: u64, key: impl Fn(u64) -> u64) -> impl Iterator<Item = Command> {
    let publishes = publishes(count, |_, _| {}).zip((0..).step_by(100));
    publishes.map(move |(mut command, first)| {
        if let Command::Publish(publish) = &mut command {
            let hash = |n| Some(KeyHash::new(digest::word(1, key(n))));
            publish.keys = (first..count.min(first + 100)).map(hash).collect();
        }
        command
    })
}

/// No two neighbours have the same key.
fn two_keys(n: u64) -> u64 {
    n % 2
}

/// Half as many keys as messages, so that each has one that waits.
fn pairs(n: u64) -> u64 {
    n % (size() / 2)
}

fn list_keys(bench: &mut Bench, name: &str) {
    let view = bench.queue(name);
    let (id, mut left, mut after) = (view.id, view.waiting_for_key, None);
    while left > 0 {
        let page = bench.hold("list keys", |state| state.waiting_keys(id, after, 1_000));
        left -= page.iter().map(|key| key.waiting).sum::<u64>();
        after = Some(page.last().unwrap().key);
    }
}

fn work_queue(shape: &'static str) -> Bench {
    let mut bench = Bench::new(shape);
    bench.apply("declare", [create_queue("q", |_| {})]);
    bench
}

#[test]
fn other_keys_pass_those_that_are_stuck() {
    let mut bench = work_queue("messages behind two stuck keys");
    bench.apply("publish", keyed(size(), two_keys));
    bench.apply("receive", [receive(0)]);
    let others = size() / 10;
    bench.apply("publish", keyed(others, |n| 2 + n));
    for attempt in 1..=others.div_ceil(1_000) {
        let Outcome::Received { grants } = bench.apply("receive", [receive(attempt)]).remove(0)
        else {
            panic!("not received");
        };
        bench.apply("ack", settles(&grants, SettleKind::Ack));
    }
    let view = bench.queue("q");
    assert_eq!(
        (view.counters.acknowledged, view.ready),
        (others, size() - 2)
    );
    list_keys(&mut bench, "q");
    bench.look("q");
    bench.repeat("purge", &purge("q"));
    assert_eq!((bench.queue("q").ready, bench.queue("q").keys), (0, 2));
    bench.checkpoint();
    bench.report();
}

#[test]
fn many_keys_are_purged_and_deleted() {
    let mut bench = work_queue("keys with a message that waits");
    bench.apply("publish", keyed(size(), pairs));
    list_keys(&mut bench, "q");
    bench.look("q");
    bench.repeat("purge", &purge("q"));
    assert_eq!(bench.queue("q").keys, 0);
    bench.apply("publish", keyed(size(), |n| n));
    bench.checkpoint();
    bench.purge_and_delete("q");
    bench.checkpoint();
    assert_eq!(bench.live(), 0);
    bench.report();
}

#[test]
fn many_followers_come_back() {
    let mut bench = work_queue("1,000 followers for each key");
    let count = size().min(200_000);
    bench.apply("publish", keyed(count, |n| n % (count / 1_000)));
    let several = |attempt| match receive(attempt) {
        Command::Receive(receive) => Command::Receive(Receive {
            key_prefetch: limits::KEY_PREFETCH_MAX,
            ..receive
        }),
        other => other,
    };
    let mut consumer = attach(1, limits::PREFETCH_MAX.into());
    if let Command::AttachConsumer(attach) = &mut consumer {
        attach.key_prefetch = limits::KEY_PREFETCH_MAX;
    }
    bench.apply("attach", [consumer]);
    bench.pass("attach", 0);
    let held = count.min(count / 1_000 + limits::LEASED_FOLLOWERS_MAX);
    assert_eq!(bench.queue("q").in_flight, held);
    bench.look("q");
    bench.repeat("close", &detach(1, true));
    assert_eq!(bench.queue("q").in_flight, 0);
    bench.apply("receive", [several(0)]);
    assert_eq!(bench.queue("q").in_flight, 1_000);
    bench.pass("lapse", HOUR_MS);
    assert_eq!(bench.queue("q").counters.leases_expired, count / 1_000);
    bench.report();
}

/// A group whose consumer has the heads of two keys, and has passed all behind them.
fn stuck_group(shape: &'static str) -> Bench {
    let mut bench = stream(shape);
    bench.apply("declare", [create_group(0)]);
    bench.apply("publish", keyed(size(), two_keys));
    bench.apply("pass over", [attach_to(0, 1, 5)]);
    bench.pass("pass over", 0);
    assert_eq!(bench.queue(&name(0)).waiting_for_key, size() - 2);
    bench.look(&name(0));
    bench
}

#[test]
fn a_group_with_stuck_keys_seeks() {
    let mut bench = stuck_group("a group with stuck keys that seeks");
    for (to, waiting) in [
        (StreamPosition::Earliest, size() - 2),
        (StreamPosition::Latest, 0),
    ] {
        bench.apply("seek", [seek(to)]);
        bench.pass("seek", 0);
        assert_eq!(bench.queue(&name(0)).waiting_for_key, waiting);
        bench.checkpoint();
    }
    bench.report();
}

#[test]
fn a_group_with_stuck_keys_is_cut() {
    let mut bench = stuck_group("a group with stuck keys that is cut");
    bench.apply("cut", [purge("q")]);
    bench.pass("cut", 0);
    let view = bench.queue(&name(0));
    assert_eq!(
        (view.counters.cut, view.keys, bench.live()),
        (size() - 2, 2, 2)
    );
    bench.checkpoint();
    bench.report();
}

#[test]
fn a_group_with_stuck_keys_is_deleted() {
    let mut bench = stuck_group("a group with stuck keys that is deleted");
    bench.repeat("delete", &delete_queue("q"));
    bench.checkpoint();
    assert_eq!(bench.live(), 0);
    bench.report();
}
