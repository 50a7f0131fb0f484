//! Many leases, each a range of its own.

use ticketrail_core::command::*;
use ticketrail_core::*;

use crate::bench::{Bench, size};
use crate::commands::*;

/// With a million messages each of them has nearly the largest prefetch.
const CONSUMERS: u64 = 16;

fn backlog(shape: &'static str) -> Bench {
    let mut bench = Bench::new(shape);
    let with_target = create_queue("q", |queue| queue.dead_letter = Some(to_queue("dead")));
    bench.apply("declare", [with_target, create_queue("dead", |_| {})]);
    bench.apply("publish", publishes(size(), in_pieces));
    bench
}

#[test]
fn of_receives() {
    let mut bench = backlog("leases of receives");
    bench.apply("receive", (0..size() / 1_000).map(receive));
    assert_eq!(bench.queue("q").in_flight, size());
    bench.apply("receive again", (0..size() / 2_000).map(receive));
    bench.look("q");
    bench.pass("attempts get old", 2 * limits::ATTEMPT_MEMORY_MS);
    bench.repeat("delete the queue", &delete_queue("q"));
    bench.checkpoint();
    assert_eq!(bench.state.live_bodies(), []);
    bench.report();
}

#[test]
fn of_few_consumers() {
    let mut bench = backlog("leases of 16 consumers");
    let all = || (0..CONSUMERS).map(|n| attach(n, size() / CONSUMERS));
    bench.apply("attach", all());
    bench.pass("attach", 0);
    assert_eq!(bench.queue("q").in_flight, size());
    bench.apply("attach again", all());
    bench.look("q");
    bench.apply(
        "declare",
        [update_queue("q", |queue| queue.paused = Some(true))],
    );
    let held =
        (0..4).map(|n| bench.hold("what a consumer holds", |state| state.held(SessionId(n))));
    let mut held: Vec<_> = held.collect();
    for grants in &mut held {
        grants.sort_by_key(|grant| grant.first_fence);
    }
    // The second settlement of each passes over all that the first one renewed.
    for at in [0, held[0].len() - 1] {
        bench.pass("renew", HOUR_MS / 8);
        bench.apply(
            "renew",
            held.iter()
                .flat_map(|grants| settles(&grants[at..=at], SettleKind::Ack)),
        );
    }
    let kinds = [
        ("ack", SettleKind::Ack),
        ("nack", SettleKind::Nack { delay_ms: Some(9) }),
        ("reject", SettleKind::Reject),
        ("extend", SettleKind::Extend { lease_ms: HOUR_MS }),
    ];
    for (grants, (what, kind)) in held.iter().zip(kinds) {
        bench.apply(what, settles(grants, kind));
        bench.apply("settle again", settles(grants, kind));
    }
    for n in 4..8 {
        bench.repeat("detach", &detach(n, true));
    }
    bench.apply("detach", (8..10).map(|n| detach(n, false)));
    bench.pass("sessions end", limits::SESSION_GRACE_MS);
    let end = EndLeases {
        namespace: NAMESPACE.into(),
        queue: "q".into(),
        holder: None,
    };
    bench.apply(
        "end leases",
        (0..size() / 5_000).map(|_| Command::EndLeases(end.clone())),
    );
    bench.pass("leases lapse", 2 * HOUR_MS);
    assert_eq!(bench.queue("q").in_flight, 0);
    bench.report();
}

#[test]
fn of_many_consumers() {
    let mut bench = backlog("leases of consumers that hold 10 each");
    let pause = |paused| update_queue("q", |queue| queue.paused = Some(paused));
    bench.apply("declare", [pause(true)]);
    bench.apply("attach", (0..size() / 10).map(|n| attach(n, 10)));
    bench.apply("resume", [pause(false)]);
    bench.pass("resume", 0);
    assert_eq!(bench.queue("q").in_flight, size());
    bench.look("q");
    let Owner { node, boot, .. } = OWNER;
    bench.apply(
        "lose their node",
        [Command::SessionsLost(SessionsLost { node, boot })],
    );
    bench.repeat("delete the queue", &delete_queue("q"));
    bench.checkpoint();
    assert_eq!(bench.state.sessions().count(), 0);
    bench.report();
}
