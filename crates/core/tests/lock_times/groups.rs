//! A stream with very many groups, and a group with very many leases.

use std::collections::BTreeMap;

use ticketrail_core::command::*;
use ticketrail_core::*;

use crate::bench::{Bench, size};
use crate::commands::*;

pub(crate) fn stream(shape: &'static str) -> Bench {
    let mut bench = Bench::new(shape);
    let stream = create_queue("q", |settings| {
        *settings = QueueSettings::default();
        settings.kind = QueueKind::Stream;
    });
    bench.apply("declare", [stream]);
    bench
}

pub(crate) fn name(group: u64) -> String {
    join_group("q", &group.to_string())
}

pub(crate) fn create_group(group: u64) -> Command {
    Command::CreateGroup(CreateGroup {
        namespace: NAMESPACE.into(),
        stream: "q".into(),
        group: group.to_string(),
        start: StreamPosition::Earliest,
        settings: QueueSettings {
            lease_ms: HOUR_MS,
            ..QueueSettings::default()
        },
    })
}

pub(crate) fn attach_to(group: u64, session: u64, prefetch: u64) -> Command {
    let mut command = attach(session, prefetch);
    if let Command::AttachConsumer(attach) = &mut command {
        attach.queue = name(group);
    }
    command
}

pub(crate) fn seek(to: StreamPosition) -> Command {
    Command::SeekGroup(seek_of(to))
}

fn seek_of(to: StreamPosition) -> SeekGroup {
    SeekGroup {
        namespace: NAMESPACE.into(),
        name: name(0),
        to,
        keeps_pending: false,
    }
}

#[test]
fn many_groups() {
    let groups = size().min(10_000);
    let mut bench = stream("10,000 groups");
    bench.apply("declare", (0..groups).map(create_group));
    bench.checkpoint();
    bench.apply("publish beside idle ones", publishes(size(), |_, _| {}));
    bench.apply("cut beside idle ones", [purge("q")]);
    assert_eq!(bench.state.changed_queues(), 1);
    bench.pass("free", 0);
    bench.apply("attach", (0..groups).map(|n| attach_to(n, n, 5)));
    bench.apply("wake all", publishes(10, |_, _| {}));
    bench.pass("wake all", 0);
    bench.checkpoint();
    bench.apply("cut what all have leased", [purge("q")]);
    bench.pass("cut what all have leased", 0);
    let page = |state: &mut State| state.groups(NAMESPACE, Some("q"), None).take(1_000).count();
    assert_eq!(bench.hold("list", page), 1_000);
    for group in bench.state.groups(NAMESPACE, None, None) {
        assert_eq!((group.in_flight, group.counters.cut), (5, size() + 5));
    }
    bench.repeat("delete the stream", &delete_queue("q"));
    bench.checkpoint();
    assert_eq!(
        (bench.state.queue_count(), bench.state.group_count()),
        (0, 0)
    );
    assert_eq!(bench.state.live_bodies(), []);
    bench.report();
}

/// Each entry leaves counts that add up, and rows from which a node can start.
#[test]
fn a_large_stream_is_deleted_in_parts() {
    const PART: u64 = limits::DELETED_PER_COMMAND_MAX as u64;
    let (groups, messages) = ((size() / 4).min(10_000), 3 * size().min(333_333));
    let mut bench = stream("a large stream with many groups");
    bench.apply("declare", (0..groups).map(create_group));
    bench.apply("publish", publishes(messages, |_, _| {}));
    let prefetch = |n| if n == 1 { 2 * PART + 1 } else { 2 };
    bench.apply("attach", (0..groups).map(|n| attach_to(n, n, prefetch(n))));
    bench.pass("attach", 0);
    bench.checkpoint();
    let mut stored: BTreeMap<RowKey, Row> = bench.state.rows().into_iter().collect();
    let (mut before, mut told) = (left_of(&bench), 0);
    loop {
        let outcome = bench.apply("delete", [delete_queue("q")]).remove(0);
        let (Outcome::PartlyDeleted { messages, .. } | Outcome::Deleted { messages, .. }) = outcome
        else {
            panic!("{outcome:?}");
        };
        told += messages;
        let [groups, leases, live] = left_of(&bench);
        assert_ne!([groups, leases, live], before, "each part does something");
        assert!(before[0] - groups <= PART / 5 && before[1] - leases <= 2 * PART);
        assert!(before[2] - live <= limits::FREED_RUNS_MAX as u64);
        assert!(groups == 0 || live == before[2], "groups go first");
        before = [groups, leases, live];
        if matches!(outcome, Outcome::Deleted { .. }) {
            break;
        }
        let stream = bench.queue("q");
        let kept = stream.stream.unwrap();
        assert_eq!(kept.groups, groups);
        assert_eq!(kept.kept() + stream.counters.purged, kept.end_offset.0);
        store(&mut bench, &mut stored);
        if size() <= 100_000 {
            let restored = State::restore(stored.clone()).unwrap();
            assert_eq!(restored.live_bodies(), bench.state.live_bodies());
        }
    }
    assert_eq!((told, before), (messages, [0; 3]));
    assert_eq!(bench.state.sessions().count(), 0);
    assert_eq!(bench.state.next_deadline(), None);
    store(&mut bench, &mut stored);
    assert_eq!(Vec::from_iter(stored), bench.state.rows());
    bench.report();
}

/// How many groups, leases and live bodies there are.
fn left_of(bench: &Bench) -> [u64; 3] {
    let mut leases = 0;
    for group in bench.state.groups(NAMESPACE, None, None) {
        let (counters, has) = (group.counters, group.ready + group.in_flight);
        assert_eq!(counters.published, has + counters.purged);
        leases += group.in_flight;
    }
    [bench.state.group_count() as u64, leases, bench.live()]
}

fn store(bench: &mut Bench, stored: &mut BTreeMap<RowKey, Row>) {
    bench.state.drain_changes(|key, row| match row {
        Some(row) => drop(stored.insert(key, row)),
        None => assert!(stored.remove(&key).is_some(), "{key:?} was never stored"),
    });
}

#[test]
fn a_checkpoint_unpacks_a_bounded_number_of_runs_at_once() {
    const ROWS: usize = 20;
    let mut bench = stream("a stream of single messages");
    bench.apply("publish", publishes(5_000, |_, _| {}));
    let mut series = Vec::new();
    bench.state.drain_some_changes(ROWS, |_, row| {
        if let Some(Row::Runs(runs)) = row {
            series.push(runs.len());
        }
    });
    let (_, before_last) = series.split_last().unwrap();
    assert!(before_last.iter().sum::<usize>() <= ROWS * limits::SERIES_PER_HELD_ROW);
}

/// Consumers of the group 0 hold every other message of the stream, each as a range of its own.
fn lease_every_other(bench: &mut Bench) {
    const CONSUMERS: u64 = 16;
    let attach = |n| attach_to(0, n, size() / CONSUMERS);
    bench.apply("attach", (0..CONSUMERS).map(attach));
    bench.pass("attach", 0);
    let rest = |n: u64| {
        Command::SetPrefetch(SetPrefetch {
            session: SessionId(n.into()),
            owner: OWNER,
            prefetch: 0,
            prefetch_bytes: None,
            passive: false,
        })
    };
    bench.apply("attach", (0..CONSUMERS).map(rest));
    for n in 0..CONSUMERS {
        let mut held = bench.state.held(SessionId(n.into()));
        held.retain(|grant| grant.first_offset.0 % 2 == 1);
        bench.apply("ack", settles(&held, SettleKind::Ack));
    }
    assert_eq!(bench.queue(&name(0)).in_flight, size() / 2);
}

#[test]
fn many_leases() {
    let mut bench = stream("a group with many leases");
    bench.apply("declare", [create_group(0)]);
    bench.apply("publish", publishes(size(), |_, _| {}));
    lease_every_other(&mut bench);
    bench.look(&name(0));
    let (half, quarter) = (size() / 2, size() / 4);
    let sought = Outcome::PositionMoved {
        offset: Offset(half),
        previous: Offset(0),
        replayed: quarter,
        skipped: quarter,
    };
    let to = StreamPosition::Offset(Offset(half));
    let preview = |state: &mut State| state.preview_seek(&seek_of(to));
    assert_eq!(bench.hold("count for a seek", preview), Ok(sought.clone()));
    assert_eq!(bench.apply("seek", [seek(to)]), [sought]);
    bench.pass("seek", 0);
    let group = bench.queue(&name(0));
    let (replayed, skipped) = (group.counters.replayed, group.counters.skipped);
    assert_eq!((group.ready, replayed, skipped), (half, quarter, quarter));
    bench.apply("seek", [seek(StreamPosition::Earliest)]);
    lease_every_other(&mut bench);
    bench.apply("cut", [purge("q")]);
    bench.pass("cut", 0);
    assert_eq!(bench.live(), half);
    bench.look(&name(0));
    bench.repeat("delete the group", &delete_queue(&name(0)));
    bench.checkpoint();
    assert_eq!(bench.state.live_bodies(), []);
    bench.report();
}
