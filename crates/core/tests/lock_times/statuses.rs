//! Very many status records that are made, closed, searched and forgotten, and very many schedules that are due at once.

use ticketrail_core::command::*;
use ticketrail_core::*;

use crate::bench::{Bench, size};
use crate::commands::*;

fn keeping(settings: &mut QueueSettings) {
    settings.keep_results_ms = Some(HOUR_MS);
}

#[test]
fn records_end_at_once_or_with_their_queue() {
    let mut bench = Bench::new("status records");
    bench.apply("declare", [create_queue("q", keeping)]);
    let id = bench.queue("q").id;
    bench.apply("publish", publishes(size(), |_, _| {}));
    bench.apply("attach", [attach(1, limits::PREFETCH_MAX.into())]);
    bench.pass("hand out", 0);
    let held = bench.state.held(SessionId(1));
    bench.apply("detach", [detach(1, false)]);
    bench.apply("ack", settles(&held, SettleKind::Ack));
    bench.look("q");
    let kept = bench
        .queue("q")
        .ready
        .saturating_sub(limits::TRIMMED_PER_COMMAND_MAX);
    let trim = TrimList {
        namespace: NAMESPACE.into(),
        queue: "q".into(),
        start: 1,
        stop: kept.cast_signed(),
    };
    bench.apply("trim", [Command::TrimList(trim)]);
    bench.repeat("purge", &purge("q"));
    assert_eq!(bench.state.kept_results(id).0, size());
    bench.checkpoint();
    bench.pass("forget", HOUR_MS);
    assert_eq!(bench.state.kept_results(id).0, 0);
    bench.checkpoint();

    bench.apply("publish", publishes(size(), |_, _| {}));
    bench.checkpoint();
    bench.purge_and_delete("q");
    bench.checkpoint();
    bench.report();
}

#[test]
fn a_search_passes_all_dead_letters() {
    let mut bench = Bench::new("dead letters without records");
    let expiring = |settings: &mut QueueSettings| settings.dead_letter = Some(to_queue("dead"));
    bench.apply(
        "declare",
        [create_queue("q", expiring), create_queue("dead", |_| {})],
    );
    // The newest message expires first, so the ids fall and a binary search fails.
    let reversed = |n, run: &mut PublishRun| run.timing.ttl_ms = Some(size() - n);
    bench.apply("publish", publishes(size(), reversed));
    bench.pass("expire", size());
    let (id, key) = (bench.queue("dead").id, StatusKey::Id(MessageId(1)));
    let mut search = Search::Unfinished(Offset(0));
    while let Search::Unfinished(from) = search {
        search = bench.hold("search", |state| state.find_message(id, key, from));
    }
    assert_eq!(search, Search::Found(Offset(size() - 1)));
    bench.report();
}

#[test]
fn all_schedules_are_due_at_once() {
    let mut bench = Bench::new("schedules");
    bench.apply("declare", [create_queue("q", keeping)]);
    let count = size().min(limits::SCHEDULES_MAX as u64);
    let create = |n| {
        Command::CreateSchedule(CreateSchedule {
            schedule: ScheduleName::new(NAMESPACE, &format!("schedule {n}")),
            settings: Box::new(ScheduleSettings {
                recurrence: Recurrence::Interval { ms: HOUR_MS },
                exchange: String::new(),
                routing_key: "q".into(),
                message: [0; 100].into(),
                on_missed: OnMissed::Once,
                skip_overlapping: true,
            }),
            first: WallTime(0),
        })
    };
    bench.apply("create", (0..count).map(create));
    bench.checkpoint();
    let mandatory = |_, run: &mut PublishRun| run.mandatory = true;
    let publish = Box::new(Publish {
        atomic: true,
        ..publishes(1, mandatory)
            .next()
            .unwrap()
            .publish()
            .unwrap()
            .clone()
    });
    let advance = |(name, row): (&ScheduleName, &ScheduleRow)| {
        Command::AdvanceSchedule(AdvanceSchedule {
            schedule: name.clone(),
            revision: row.revision,
            due: WallTime(0),
            step: ScheduleStep::Publish(publish.clone()),
            next: Some(WallTime(HOUR_MS)),
        })
    };
    let steps: Vec<_> = bench.state.schedules(NAMESPACE, "").map(advance).collect();
    bench.apply("advance", steps);
    assert_eq!(bench.queue("q").ready, count);
    bench.checkpoint();
    bench.report();
}
