//! Very long lists, streams with very many deleted messages, and a named consumer with very many pending ones.

use ticketrail_core::command::*;
use ticketrail_core::limits::{PLACES_PER_COMMAND_MAX as MOST, TRIMMED_PER_COMMAND_MAX};
use ticketrail_core::*;

use crate::bench::{Bench, size};
use crate::commands::*;
use crate::groups::{create_group, name, stream};

#[test]
fn a_long_list() {
    let mut bench = Bench::new("a list with many priorities");
    let pop = |end| {
        Command::Pop(Pop {
            namespace: NAMESPACE.into(),
            queues: vec!["q".into()],
            end,
            count: MOST as u32,
            to: None,
            fetched: None,
        })
    };
    for (what, end) in [
        ("pop the newest", End::Left),
        ("pop the oldest", End::Right),
    ] {
        fill(&mut bench);
        bench.apply(what, vec![pop(end); (size() as usize).div_ceil(MOST)]);
        assert_eq!(bench.live(), 0);
    }
    fill(&mut bench);
    let (id, middle) = (bench.queue("q").id, size().cast_signed() / 2);
    bench.hold("read", |state| state.elements(id, middle, -1, 1_000));
    bench.look("q");
    let trim = TrimList {
        namespace: NAMESPACE.into(),
        queue: "q".into(),
        start: TRIMMED_PER_COMMAND_MAX.cast_signed(),
        stop: -1,
    };
    while bench.queue("q").ready > 0 {
        bench.apply("trim", [Command::TrimList(trim.clone())]);
    }
    fill(&mut bench);
    expire(&mut bench);
    bench.report();
}

#[test]
fn many_pending_and_deleted() {
    let mut bench = stream("every second pending message deleted");
    bench.apply("publish", publishes(size(), |_, _| {}));
    bench.apply("declare", [create_group(0)]);
    let (count, acknowledge) = (MOST as u32, false);
    let (id, group, from) = (
        bench.queue("q").id,
        bench.queue(&name(0)).id,
        TimedOffset::default(),
    );
    let read = act("ann", ConsumerAction::Read { count, acknowledge });
    bench.apply("read", vec![read; (size() as usize).div_ceil(MOST)]);
    let every = |step, first| -> Vec<TimedOffset> {
        let offsets = (first..size()).step_by(step).map(Offset);
        offsets
            .map(|offset| TimedOffset { offset, ..from })
            .collect()
    };
    for some in every(2, 1).chunks(MOST) {
        let delete = DeleteFromStream {
            namespace: NAMESPACE.into(),
            stream: "q".into(),
            messages: some.into(),
        };
        bench.apply("delete", [Command::DeleteFromStream(delete)]);
    }
    bench.hold("list", |state| {
        state.stream_range(id, from..=TimedOffset::MAX, true, 1_000)
    });
    bench.apply(
        "reread",
        [act("ann", ConsumerAction::Reread { from, count })],
    );
    let claim = Claim {
        among: Among::From { from, count },
        idle_ms_min: 0,
        idle_ms: 0,
        deliveries: Deliveries::OneMore,
    };
    for idle_ms_min in [0, HOUR_MS] {
        let claim = Claim {
            idle_ms_min,
            ..claim.clone()
        };
        bench.apply("claim", [act("bob", ConsumerAction::Claim(claim))]);
    }
    for some in every(4, 2).chunks(MOST) {
        let acknowledge = AcknowledgePending {
            namespace: NAMESPACE.into(),
            stream: "q".into(),
            group: "0".into(),
            messages: some.into(),
        };
        bench.apply("acknowledge", [Command::AcknowledgePending(acknowledge)]);
    }
    bench.hold("list", |state| {
        state.pending(group, None, from).take(1_000).count()
    });
    bench.look(&name(0));
    let trim = TrimStream {
        namespace: NAMESPACE.into(),
        stream: "q".into(),
        keep: Keep::Newest(10),
        limit: u64::MAX,
    };
    bench.apply("trim", [Command::TrimStream(trim)]);
    bench.pass("trim", 0);
    bench.repeat("leave", &act("ann", ConsumerAction::Leave));
    expire(&mut bench);
    bench.report();
}

fn fill(bench: &mut Bench) {
    let push = |command: Command| {
        Command::Push(Push {
            queue: "q".into(),
            end: Some(End::Left),
            create: Some(Labels::default()),
            only_if_filled: false,
            publish: Publish {
                atomic: true,
                ..command.publish().unwrap().clone()
            },
        })
    };
    bench.apply("push", publishes(size(), in_pieces).map(push));
}

fn act(consumer: &str, action: ConsumerAction) -> Command {
    Command::AsConsumer(AsConsumer {
        namespace: NAMESPACE.into(),
        stream: "q".into(),
        group: "0".into(),
        consumer: consumer.into(),
        action,
    })
}

fn expire(bench: &mut Bench) {
    let expire = Expire {
        namespace: NAMESPACE.into(),
        queue: "q".into(),
        after_ms: Some(1),
        when: ExpireWhen {
            unset: true,
            later: true,
            sooner: true,
        },
    };
    bench.apply("expire", [Command::Expire(expire)]);
    bench.pass("expire", 1);
    assert_eq!((bench.state.queue_count(), bench.live()), (0, 0));
    bench.checkpoint();
}
