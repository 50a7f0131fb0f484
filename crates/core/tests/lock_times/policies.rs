//! A policy for very many queues, and the patterns that take longest to match.

use ticketrail_core::command::*;
use ticketrail_core::*;

use crate::bench::{Bench, size};
use crate::commands::*;

fn set(name: &str, pattern: &str) -> Command {
    let policy = Policy {
        name: name.into(),
        pattern: pattern.into(),
        settings: QueueChanges {
            max_messages: Some(Some(10)),
            ..QueueChanges::default()
        },
        ..Policy::default()
    };
    Command::ChangePolicies(ChangePolicies {
        namespace: NAMESPACE.into(),
        set: vec![policy],
        remove: Vec::new(),
    })
}

fn limited(bench: &Bench) -> u64 {
    let all = bench.state.queues(NAMESPACE, None);
    all.filter(|queue| queue.settings.has_limit()).count() as u64
}

#[test]
fn a_policy_reaches_very_many_queues_and_leaves_them() {
    let mut bench = Bench::new("queues under a policy");
    let count = size() / 2;
    let queues = (0..count).map(|n| create_queue(&format!("jobs.{n}"), |_| {}));
    bench.apply("declare", queues);
    for (pattern, matching) in [(r"^jobs\.\d+$", count), ("^mail", 0)] {
        bench.apply("set policy", [set("p", pattern)]);
        bench.pass("apply policy", 0);
        assert_eq!(limited(&bench), matching);
        bench.checkpoint();
    }
    bench.report();
}

#[test]
fn the_largest_patterns_meet_the_longest_names() {
    let mut bench = Bench::new("the slowest patterns");
    let slow = (0..8).map(|n| set(&format!("p{n}"), ".{0,4000}x"));
    bench.apply("set policy", slow);
    let count = 1 + size() / 100_000;
    let queues = (0..count).map(|n| create_queue(&format!("{n:0255}"), |_| {}));
    bench.apply("declare", queues);
    bench.apply("set policy", [set("q", "")]);
    bench.pass("apply policy", 0);
    assert_eq!(limited(&bench), count);
    bench.report();
}
