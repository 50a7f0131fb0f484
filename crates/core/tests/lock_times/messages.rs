//! Many messages that wait, expire, or are too many.

use ticketrail_core::command::*;
use ticketrail_core::*;

use crate::bench::{Bench, scattered, size};
use crate::commands::*;

#[test]
fn that_expire_at_once() {
    let mut bench = Bench::new("messages that expire at once");
    bench.apply(
        "declare",
        [create_queue("q", |queue| {
            queue.dead_letter = Some(to_queue("dead"))
        })],
    );
    bench.apply(
        "publish",
        publishes(size(), |n, run| run.timing.ttl_ms = Some(1 + scattered(n))),
    );
    bench.pass("expire", size());
    assert_eq!(bench.queue("q").parked, size());
    bench.look("q");
    bench.apply("unpark", [create_queue("dead", |_| {})]);
    bench.pass("unpark", 0);
    bench.look("dead");
    redrive_some(&mut bench);
    bench.apply("purge", (0..size() / 1_000).map(|_| purge("dead")));
    assert_eq!(bench.queue("dead").ready, 0);
    bench.checkpoint();
    bench.report();
}

fn redrive_some(bench: &mut Bench) {
    let start = StartJob {
        namespace: NAMESPACE.into(),
        queue: "dead".into(),
        task: JobTask::Redrive { to: None },
        filter: Vec::new(),
        rate: None,
    };
    bench.apply("redrive", [Command::StartJob(start)]);
    let (queue, offset) = (bench.queue("dead").id, Offset(0));
    let letter = |peeked: &Peeked| Letter {
        at: MessageAt {
            queue,
            offset: peeked.offset,
            message: peeked.message_id,
        },
        routing_key: String::new(),
        headers: Vec::new(),
        fields: Default::default(),
        routing: None,
        ttl_ms: None,
    };
    let from = JobPlace { queue, offset };
    let step = |some: &[Peeked]| {
        Command::AdvanceJob(AdvanceJob {
            job: JobId(1),
            from,
            to: Some(from),
            letters: some.iter().map(letter).collect(),
        })
    };
    let found = bench.state.peek(queue, None, offset, size() as usize / 10);
    bench.apply(
        "redrive",
        found.chunks(limits::MOVED_PER_COMMAND_MAX).map(step),
    );
    assert_eq!(bench.queue("q").ready, size() / 10);
}

#[test]
fn that_fail_each_for_a_reason_of_its_own() {
    let mut bench = Bench::new("messages with reasons of their own");
    bench.apply(
        "declare",
        [create_queue("q", |_| {}), create_queue("other", |_| {})],
    );
    bench.apply("publish", publishes(size(), in_pieces));
    let received = bench.apply("receive", (0..size() / 1_000).map(receive));
    let grants = received.into_iter().flat_map(|outcome| match outcome {
        Outcome::Received { grants } => grants,
        other => panic!("{other:?}"),
    });
    let grants: Vec<Grant> = grants.collect();
    let delay_ms = Some(HOUR_MS);
    let mut nacks = settles(&grants, SettleKind::Nack { delay_ms });
    for nack in &mut nacks {
        let Command::Settle(Settle {
            ranges, reasons, ..
        }) = nack
        else {
            unreachable!("a settle is one");
        };
        for (range, index) in ranges.iter_mut().zip(0..) {
            range.reason = Some(index);
            reasons.push(format!("{:0256}", range.first_offset.0));
        }
    }
    bench.apply("nack", nacks);
    assert_eq!(bench.queue("q").delayed, size());
    bench.look("q");
    let remove = |first| {
        let named = |n| MessageRef {
            offset: Offset(scattered(n)),
            message: MessageId(1 + scattered(n)),
        };
        Command::RemoveMessages(RemoveMessages {
            namespace: NAMESPACE.into(),
            queue: "q".into(),
            messages: (first..first + 1_000).map(named).collect(),
            to_queue: Some("other".into()),
        })
    };
    bench.apply("move", (0..size() / 6).step_by(1_000).map(remove));
    assert!(bench.queue("other").ready >= size() / 6);
    bench.repeat("purge", &purge("q"));
    bench.checkpoint();
    bench.report();
}

#[test]
fn that_are_delayed() {
    let mut bench = Bench::new("messages with one delay");
    bench.apply("declare", [create_queue("q", |_| {})]);
    bench.apply(
        "publish",
        publishes(size(), |_, run| run.timing.delay_ms = 1),
    );
    bench.pass("become ready", 1);
    assert_eq!(bench.queue("q").ready, size());
    bench.report();
}

#[test]
fn that_are_delayed_far_from_their_neighbours() {
    let mut bench = Bench::new("messages with scattered delays");
    bench.apply("declare", [create_queue("q", |_| {})]);
    bench.apply(
        "publish",
        publishes(size(), |n, run| run.timing.delay_ms = 1 + scattered(n)),
    );
    bench.look("q");
    let cancel = |first| {
        let messages = (first..first + 1_000)
            .map(|n| MessageId(1 + scattered(n)))
            .collect();
        Command::CancelDelayed(CancelDelayed {
            namespace: NAMESPACE.into(),
            queue: Some("q".into()),
            messages,
        })
    };
    bench.apply("cancel", (0..size() / 20).step_by(1_000).map(cancel));
    bench.pass("become ready", size());
    assert_eq!(bench.queue("q").delayed, 0);
    bench.report();
}

#[test]
fn that_a_large_one_pushes_out() {
    let mut bench = Bench::new("messages over a limit");
    let bytes = size() * 110;
    let limited = create_queue("q", |queue| {
        queue.max_bytes = Some(bytes);
        queue.overflow = Overflow::DeadLetterHead;
        queue.dead_letter = Some(to_queue("dead"));
    });
    bench.apply(
        "declare",
        [
            limited,
            create_queue("dead", |queue| queue.idle_expiry_ms = Some(1_000)),
        ],
    );
    bench.apply("publish", publishes(size(), in_pieces));
    bench.apply(
        "give up",
        publishes(1, |_, run| {
            (run.bytes, run.priority) = (bytes / 4, limits::PRIORITY_MAX)
        }),
    );
    bench.pass("give up", 0);
    assert!(bench.queue("q").bytes <= bytes);
    bench.pass("an unused queue ends", 1_000);
    assert_eq!(bench.state.queue_count(), 1);
    bench.report();
}
