//! Tests of the guarantees of streams, one for each guarantee. Edge cases of retention are tested in `retention`.

use std::format;
use std::string::String;
use std::vec;
use std::vec::Vec;

use crate::command::*;
use crate::stories::script::*;
use crate::*;

/// The settings of a stream with retention by age (in ms), message count and bytes.
pub(super) fn keeping(age: Option<u64>, count: Option<u64>, bytes: Option<u64>) -> QueueSettings {
    QueueSettings {
        kind: QueueKind::Stream,
        max_age_ms: age,
        max_messages: count,
        max_bytes: bytes,
        ..QueueSettings::default()
    }
}

pub(super) fn for_ever() -> QueueSettings {
    keeping(None, None, None)
}

/// The internal queue name of a consumer group of the stream `s`.
pub(super) fn of_s(group: &str) -> String {
    join_group("s", group)
}

/// Makes a group of `s`.
pub(super) fn group(name: &str, start: StreamPosition, settings: QueueSettings) -> Command {
    Command::CreateGroup(CreateGroup {
        namespace: "default".into(),
        stream: "s".into(),
        group: name.into(),
        start,
        settings,
    })
}

/// A publish of `count` messages to `s`, with something changed.
pub(super) fn publish_with(count: u32, change: impl FnOnce(&mut PublishRun)) -> Command {
    let Command::Publish(mut publish) = publish("s", count) else {
        unreachable!("a publish is one");
    };
    change(&mut publish.runs[0]);
    Command::Publish(publish)
}

pub(super) fn update(queue: &str, changes: QueueChanges) -> Command {
    Command::UpdateQueue(UpdateQueue {
        namespace: "default".into(),
        queue: queue.into(),
        changes,
        revision: None,
    })
}

pub(super) fn purge(queue: &str, include_delayed: bool) -> Command {
    Command::PurgeQueue(PurgeQueue {
        namespace: "default".into(),
        queue: queue.into(),
        include_delayed,
        include_parked: false,
        include_leased: false,
        rest: None,
    })
}

pub(super) fn seek(group: &str, to: u64) -> Command {
    Command::SeekGroup(seek_of(group, to, false))
}

pub(super) fn seek_of(group: &str, to: u64, keeps_pending: bool) -> SeekGroup {
    SeekGroup {
        namespace: "default".into(),
        name: of_s(group),
        to: StreamPosition::Offset(Offset(to)),
        keeps_pending,
    }
}

impl Script {
    /// A cluster with the stream `s`, and groups that retry at once.
    pub(super) fn with_stream(settings: QueueSettings, groups: &[&str]) -> Self {
        let mut script = Self::newest();
        script.run(create("s", settings));
        for name in groups {
            script.run(group(name, StreamPosition::Earliest, impatient()));
        }
        script
    }

    /// The first offset that `s` keeps, and its end.
    pub(super) fn kept(&self) -> (u64, u64) {
        let stream = self.queue("s").stream.unwrap();
        (stream.first_offset.0, stream.end_offset.0)
    }

    /// What a peek at `s` shows: offset, id and time of each message.
    pub(super) fn look(&self) -> Vec<(u64, u64, u64)> {
        let peeked = self.state.peek(self.queue("s").id, None, Offset(0), 99);
        let told = |p: &Peeked| (p.offset.0, p.message_id.0, p.published_at.0);
        peeked.iter().map(told).collect()
    }

    /// The offsets that a group of `s` gets by one receive.
    pub(super) fn read(&mut self, group: &str, max: u32) -> Vec<u64> {
        let attempt = format!("{}", self.state.applied_index());
        let grants = self.receive(&of_s(group), max, &attempt);
        let offsets = |g: &Grant| g.first_offset.0..g.first_offset.0 + u64::from(g.count);
        grants.iter().flat_map(offsets).collect()
    }

    /// How many bodies are live.
    pub(super) fn live(&self) -> u64 {
        self.state.live_in(0, u64::MAX, usize::MAX).0.messages
    }

    fn lag(&self, group: &str) -> (u64, Option<WallTime>) {
        let group = self.queue(&of_s(group)).group.unwrap();
        (group.lag, group.oldest_pending_time)
    }
}

#[test]
fn offsets_go_from_0_without_gaps_and_are_never_used_twice() {
    let mut script = Script::with_stream(for_ever(), &[]);
    script.run(create("q", QueueSettings::default()));
    script.run(publish_runs(&[("s", 1), ("q", 1), ("s", 1)]));
    assert_eq!(script.look(), [(0, 1, 0), (1, 3, 0)]);
    assert_eq!(script.events, ["q1 ready", "q2 ready"]);
    script.run(purge("s", false));
    script.run(publish("s", 1));
    assert_eq!(script.look(), [(2, 4, 0)]);
}

#[test]
fn retention_is_by_age_bytes_or_count_whichever_comes_first() {
    let mut script = Script::with_stream(keeping(Some(5_000), Some(4), Some(100)), &[]);
    script.run(publish("s", 6));
    assert_eq!(script.kept(), (2, 6));
    script.pass(1_000);
    script.run(publish_with(1, |run| run.bytes = 80));
    assert_eq!(script.kept(), (4, 7));
    script.pass(4_000);
    assert_eq!(script.kept(), (6, 7));
    let stream = script.queue("s");
    assert_eq!((stream.counters.cut, stream.bytes), (6, 80));
    assert_eq!(script.live(), 1);
}

#[test]
fn a_stream_without_a_limit_keeps_for_ever() {
    let mut script = Script::with_stream(for_ever(), &[]);
    script.run(publish("s", 3));
    let stamps = Stamps {
        wall_now: WallTime(u64::MAX),
        ..Stamps::default()
    };
    script.entry(stamps, vec![]);
    assert_eq!(script.kept(), (0, 3));
    assert_eq!(script.state.next_deadline(), None);
}

#[test]
fn a_cut_is_a_function_of_replicated_time_also_without_traffic_and_never_early() {
    let mut script = Script::with_stream(keeping(Some(10_000), None, None), &[]);
    script.pass(100);
    script.run(publish("s", 2));
    assert_eq!(script.state.next_deadline(), Some(LeaseTime(10_250)));
    script.pass(9_999);
    assert_eq!(script.kept(), (0, 2));
    script.pass(1);
    assert_eq!((script.kept(), script.live()), ((2, 2), 0));
    assert_eq!(script.state.next_deadline(), None);
}

#[test]
fn inside_a_group_each_message_goes_to_one_member_and_across_groups_each_gets_all() {
    let mut script = Script::with_stream(for_ever(), &["a", "b"]);
    script.run(attach(&of_s("a"), 1, 2));
    script.run(attach(&of_s("a"), 2, 2));
    script.run(attach(&of_s("b"), 3, 9));
    script.run(publish("s", 4));
    let grants = ["s1 gets 0-1@1 x1", "s2 gets 2-3@3 x1", "s3 gets 0-3@1 x1"];
    assert_eq!(script.events[..3], grants);
}

#[test]
fn retries_dead_letters_rates_and_pause_are_those_of_queues() {
    let mut script = Script::with_stream(for_ever(), &["other"]);
    script.run(create("dead", QueueSettings::default()));
    let settings = QueueSettings {
        rate: Some(Rate(1_000)),
        ..dead_to("dead", 2)
    };
    script.run(group("a", StreamPosition::Earliest, settings));
    script.run(publish("s", 1));
    let nack = SettleKind::Nack { delay_ms: None };
    script.work(&of_s("a"), 1, nack, "first");
    assert_eq!(script.read("a", 9), [], "one a second");
    script.pass(1_000);
    script.work(&of_s("a"), 1, nack, "second");
    assert_eq!(script.counts("dead"), [1, 0, 0, 0]);
    script.run(publish("s", 1));
    script.pass(1_000);
    let pause = |paused| QueueChanges {
        paused: Some(paused),
        ..QueueChanges::default()
    };
    script.run(update(&of_s("a"), pause(true)));
    assert_eq!(script.read("a", 9), []);
    assert_eq!(script.read("other", 9), [0, 1]);
    script.run(update(&of_s("a"), pause(false)));
    assert_eq!(script.read("a", 9), [1]);
}

#[test]
fn an_ack_removes_nothing_from_the_stream() {
    let mut script = Script::with_stream(for_ever(), &["a"]);
    script.run(publish("s", 3));
    script.work(&of_s("a"), 3, SettleKind::Ack, "");
    assert_eq!((script.kept(), script.live()), ((0, 3), 3));
    assert_eq!(script.read("a", 9), []);
}

#[test]
fn a_group_starts_at_earliest_latest_an_offset_or_a_time() {
    let mut script = Script::with_stream(keeping(None, Some(4), None), &[]);
    for _ in 0..5 {
        script.pass(10);
        script.run(publish("s", 1));
    }
    let at_35 = script.state.offset_at_time("default", "s", WallTime(35));
    for (name, start, gets) in [
        ("earliest", StreamPosition::Earliest, vec![1, 2, 3, 4]),
        ("latest", StreamPosition::Latest, vec![]),
        ("offset", StreamPosition::Offset(Offset(2)), vec![2, 3, 4]),
        ("time", StreamPosition::Offset(at_35.unwrap()), vec![3, 4]),
    ] {
        script.run(group(name, start, impatient()));
        assert_eq!(script.read(name, 9), gets, "{name}");
    }
}

#[test]
fn a_group_seeks_back_and_forth_at_any_time_also_while_it_works() {
    let mut script = Script::with_stream(for_ever(), &["a"]);
    script.run(publish("s", 9));
    script.work(&of_s("a"), 4, SettleKind::Ack, "");
    assert_eq!(script.read("a", 2), [4, 5]);
    script.run(seek("a", 1));
    assert_eq!(script.read("a", 2), [1, 2]);
    script.run(seek("a", 7));
    assert_eq!(script.read("a", 9), [7, 8]);
    let counters = script.queue(&of_s("a")).counters;
    assert_eq!((counters.replayed, counters.skipped), (3, 6));
}

#[test]
fn positions_do_not_expire() {
    let mut script = Script::with_stream(for_ever(), &["a"]);
    script.run(publish("s", 3));
    script.work(&of_s("a"), 2, SettleKind::Ack, "");
    let stamps = Stamps {
        wall_now: WallTime(limits::AGE_MS_MAX),
        ..Stamps::default()
    };
    script.entry(stamps, vec![]);
    assert_eq!(script.state.next_deadline(), None);
    assert_eq!(script.read("a", 9), [2]);
}

#[test]
fn what_retention_took_before_a_group_had_read_it_is_counted_and_told() {
    let mut script = Script::with_stream(keeping(None, Some(3), None), &["fast", "slow"]);
    script.run(publish("s", 3));
    script.work(&of_s("fast"), 3, SettleKind::Ack, "");
    script.run(publish("s", 2));
    let cut = |name| script.queue(&of_s(name)).counters.cut;
    assert_eq!((cut("fast"), cut("slow")), (0, 2));
    assert_eq!(script.read("slow", 9), [2, 3, 4]);
}

#[test]
fn the_lag_of_each_group_is_exact_in_messages_and_in_seconds() {
    let mut script = Script::with_stream(for_ever(), &["a", "b"]);
    for _ in 0..3 {
        script.pass(1_000);
        script.run(publish("s", 2));
    }
    script.work(&of_s("a"), 3, SettleKind::Ack, "");
    assert_eq!(script.read("a", 2), [3, 4]);
    assert_eq!(script.lag("a"), (3, Some(WallTime(2_000))));
    assert_eq!(script.lag("b"), (6, Some(WallTime(1_000))));
    script.work(&of_s("b"), 6, SettleKind::Ack, "");
    assert_eq!(script.lag("b"), (0, None));
}

#[test]
fn many_groups_never_copy_the_messages_and_an_idle_one_costs_a_publish_nothing() {
    let mut script = Script::with_stream(keeping(None, Some(3), None), &["a", "b", "c"]);
    let of_groups = |script: &Script| {
        let rows = script.state.rows().into_iter();
        let is_own = |key: &RowKey| match key {
            RowKey::Meta | RowKey::KeptRuns(..) => true,
            other => *other == RowKey::Queue(QueueId(1)),
        };
        rows.filter(|(key, _)| !is_own(key)).collect::<Vec<_>>()
    };
    let before = of_groups(&script);
    script.run(publish("s", 5));
    assert_eq!(of_groups(&script), before);
    for name in ["a", "b", "c"] {
        assert_eq!(script.read(name, 9), [2, 3, 4]);
    }
    assert_eq!(script.live(), 3);
}

#[test]
fn priorities_mean_nothing_in_a_stream() {
    let mut script = Script::with_stream(for_ever(), &["a"]);
    script.run(publish("s", 1));
    script.run(publish_with(1, |run| run.priority = 9));
    assert_eq!(script.read("a", 1), [0]);
    assert_eq!(script.read("a", 1), [1]);
}

#[test]
fn a_delayed_message_gets_its_offset_when_it_is_due() {
    let mut script = Script::with_stream(keeping(None, Some(2), None), &["a"]);
    script.run(publish_with(1, |run| run.timing.delay_ms = 2_000));
    assert_eq!(script.events, [""; 0]);
    script.run(publish("s", 2));
    assert_eq!((script.kept(), script.queue("s").delayed), ((0, 2), 1));
    assert_eq!(script.pass(2_000), ["q1 ready"]);
    assert_eq!(script.look(), [(1, 3, 0), (2, 1, 2_000)]);
    assert_eq!(script.read("a", 9), [1, 2]);
}
