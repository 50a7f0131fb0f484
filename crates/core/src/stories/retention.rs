//! Tests of stream retention: which messages a stream accepts, removes and frees.

use std::collections::VecDeque;
use std::vec;
use std::vec::Vec;

use crate::command::*;
use crate::stories::script::*;
use crate::stories::streams::{for_ever, keeping, of_s, publish_with, purge, update};
use crate::*;

fn invalid(field: &'static str, must: &'static str) -> Rejection {
    Rejection::InvalidField { field, must }
}

fn at_most(count: u64) -> Command {
    let changes = QueueChanges {
        max_messages: Some(Some(count)),
        ..QueueChanges::default()
    };
    update("s", changes)
}

/// Scans the live message bodies with `State::survey`, in the smallest steps, and returns their item numbers.
fn surveyed(state: &mut State) -> Vec<u32> {
    let (mut from, mut items) = (Some(crate::SurveyCursor::default()), Vec::new());
    while let Some(cursor) = from {
        let mut tell = |run: LiveRun| items.extend(run.body.item..run.body.item + run.count);
        from = state.survey(cursor, 1, &mut tell);
    }
    items
}

#[test]
fn a_stream_has_only_its_retention_and_only_from_version_3_on() {
    let until_upgraded = "be a work queue until the cluster is upgraded";
    let refusal = Script::new().refused(create("s", for_ever()));
    assert_eq!(refusal, invalid("settings.kind", until_upgraded));

    let mut script = Script::with_stream(for_ever(), &["a"]);
    let refusal = script.refused(create("t", keeping(Some(0), None, None)));
    assert_eq!(
        refusal,
        invalid("settings.max_age_ms", "be 1 s to 100 years")
    );
    let differs = vec!["kind"];
    let refusal = script.refused(create("s", QueueSettings::default()));
    assert_eq!(refusal, Rejection::QueueExists { differs });

    script.run(create("q", QueueSettings::default()));
    let (mut ttl, mut age, mut pause) = <(QueueChanges, QueueChanges, QueueChanges)>::default();
    ttl.message_ttl_ms = Some(Some(5));
    age.max_age_ms = Some(Some(5_000));
    pause.paused = Some(true);
    let a = of_s("a");
    for (queue, changes, field, must) in [
        (
            "s",
            &ttl,
            "settings.message_ttl_ms",
            "not be set on a stream",
        ),
        ("q", &age, "settings.max_age_ms", "be set only on a stream"),
        (&a, &age, "settings.max_age_ms", "not be set on a group"),
    ] {
        let refusal = script.refused(update(queue, changes.clone()));
        assert_eq!(refusal, invalid(field, must));
    }
    let refusal = script.refused(update("s", pause));
    assert!(matches!(refusal, Rejection::GroupRequired { .. }));
    let refusal = script.refused(purge(&a, false));
    assert_eq!(refusal, invalid("queue", "not be a group"));
}

#[test]
fn a_stream_is_never_full_and_keeps_a_newest_message_that_is_over_its_bytes() {
    let mut script = Script::with_stream(keeping(None, None, Some(25)), &[]);
    script.run(publish("s", 9));
    assert_eq!(script.kept(), (7, 9));
    script.run(publish_with(1, |run| run.bytes = u64::MAX));
    assert_eq!(script.kept(), (9, 10));
    script.run(publish("s", 1));
    assert_eq!((script.kept(), script.queue("s").bytes), ((10, 11), 10));
}

#[test]
fn a_lowered_limit_cuts_and_a_raised_one_brings_nothing_back() {
    let mut script = Script::with_stream(for_ever(), &[]);
    script.run(publish("s", 9));
    script.run(at_most(2));
    assert_eq!((script.kept(), script.live()), ((7, 9), 2));
    script.run(at_most(20));
    assert_eq!(script.kept(), (7, 9));
}

#[test]
fn a_large_cut_takes_effect_at_once_and_is_freed_by_several_entries() {
    let mut script = Script::with_stream(for_ever(), &["a"]);
    for _ in 0..5 {
        script.run(publish("s", 1_000));
    }
    script.run(at_most(1));
    assert_eq!(script.kept(), (4_999, 5_000));
    assert_eq!(script.live(), 5_000 - limits::FREED_MESSAGES_MAX);
    assert_eq!(script.state.next_deadline(), Some(LeaseTime(0)));
    assert_eq!(script.read("a", 9), [4_999]);
    script.pass(1);
    assert_eq!(script.live(), 1);
    assert!(script.state.next_deadline() > Some(LeaseTime(1)));
}

/// A stream `s` in which messages 0 to 2 are past the maximum age, and message 3 is not. Group `a` has leased message 0 and released 1.
/// Retention has not reached `s` yet: other streams use up the budget of this entry and the next two.
fn overdue() -> Script {
    let aging = || keeping(Some(1_000), None, None);
    let mut script = Script::with_stream(aging(), &["a", "b"]);
    for n in 0..3 * limits::AGED_STREAMS_PER_ENTRY_MAX {
        let name = std::format!("other-{n}");
        script.run(create(&name, aging()));
        script.run(publish(&name, 1));
    }
    script.pass(1);
    script.run(publish("s", 3));
    assert_eq!(script.read("a", 2), [0, 1]);
    let group = script.queue(&of_s("a")).id;
    let release = SettleRange {
        queue: group,
        ..range(1, 1, 2, SettleKind::Release { delay_ms: 0 })
    };
    script.run(settle(vec![release]));
    script.pass(500);
    script.run(publish("s", 1));
    script.pass(500);
    assert_eq!(script.kept(), (0, 4));
    script
}

#[test]
fn streams_that_come_of_age_together_are_cut_by_several_entries_and_show_nothing_old_meanwhile() {
    let mut script = overdue();
    assert_eq!(script.look(), [(3, 13, 501)]);
    let peeked = script.state.peek(QueueId(2), None, Offset(0), 9);
    let offsets: Vec<u64> = peeked.iter().map(|message| message.offset.0).collect();
    assert_eq!(offsets, [0, 3]);
    for _ in 0..3 {
        assert_eq!(script.kept(), (0, 4));
        assert_eq!(script.state.next_deadline(), Some(script.state.lease_now()));
        script.pass(1);
    }
    assert_eq!((script.kept(), script.live()), ((3, 4), 2));
    assert!(script.state.next_deadline() > Some(script.state.lease_now()));
}

#[test]
fn a_stream_that_waits_for_its_cut_by_age_delivers_nothing_old() {
    for group in ["a", "b"] {
        let mut script = overdue();
        assert_eq!(script.read(group, 9), [3]);
        assert_eq!(script.kept(), (3, 4));

        let mut script = overdue();
        script.run(attach(&of_s(group), 1, 9));
        let held = script.state.held(SessionId(1));
        assert_eq!((held.len(), held[0].first_offset), (1, Offset(3)));
        assert_eq!(script.kept(), (3, 4));
    }
}

#[test]
fn a_leased_message_outlasts_its_cut_alone_and_until_its_last_lease_ends() {
    let mut script = Script::with_stream(keeping(Some(1_000), None, None), &["a", "b"]);
    script.run(publish("s", 5));
    let of_a = script.receive(&of_s("a"), 2, "a");
    let of_b = script.receive(&of_s("b"), 1, "b");
    script.pass(1_000);
    assert_eq!((script.kept(), script.look()), ((5, 5), vec![]));
    assert_eq!(surveyed(&mut script.state), [0, 1]);
    assert_eq!(script.queue("s").bytes, 0);
    let is_live = |queue| script.state.is_live(queue, Offset(0));
    assert!(is_live(of_a[0].queue) && !is_live(QueueId(1)));

    script.run(settle_because(&of_a, SettleKind::Ack, ""));
    assert_eq!(surveyed(&mut script.state), [0]);
    let nack = SettleKind::Nack { delay_ms: None };
    script.run(settle_because(&of_b, nack, ""));
    assert_eq!(script.live(), 0);
    let [a, b] = ["a", "b"].map(|name| script.queue(&of_s(name)).counters);
    assert_eq!((a.acknowledged, a.cut, b.cut), (2, 3, 5));
}

#[test]
fn a_purge_cuts_all_for_all_groups_and_takes_delayed_messages_only_if_asked() {
    let mut script = Script::with_stream(for_ever(), &["a"]);
    script.run(publish("s", 3));
    script.run(publish_with(2, |run| run.timing.delay_ms = 9_000));
    assert_eq!(surveyed(&mut script.state), [0, 1, 0, 1, 2]);
    let rest = None;
    let outcome = script.run(purge("s", false));
    assert_eq!(outcome, Outcome::Purged { messages: 3, rest });
    assert_eq!(script.queue(&of_s("a")).counters.cut, 3);
    script.run(publish("s", 1));
    let outcome = script.run(purge("s", true));
    assert_eq!(outcome, Outcome::Purged { messages: 3, rest });
    assert_eq!((script.queue("s").counters.purged, script.live()), (6, 0));
}

#[test]
fn a_delayed_message_can_be_seen_and_cancelled_and_lives_from_when_it_is_due() {
    let mut script = Script::with_stream(for_ever(), &[]);
    script.run(publish_with(2, |run| {
        (run.timing.delay_ms, run.timing.ttl_ms) = (1_000, Some(500));
        run.priority = 9;
    }));
    let peek = |script: &Script, only| script.state.peek(QueueId(1), only, Offset(0), 9);
    assert_eq!(peek(&script, Some(MessageState::Delayed)).len(), 2);
    let outcome = script.run(Command::CancelDelayed(CancelDelayed {
        namespace: "default".into(),
        queue: None,
        messages: vec![MessageId(1)],
    }));
    assert_eq!(outcome, Outcome::Cancelled { missing: vec![] });
    script.pass(2_000);
    assert_eq!(script.look(), [(0, 2, 1_000)]);
    assert_eq!(peek(&script, None)[0].expires_at, Some(WallTime(1_500)));
    assert_eq!(script.state.next_deadline(), None);
}

#[test]
fn a_dead_letter_and_a_moved_message_get_the_time_at_which_they_come() {
    let mut script = Script::with_stream(keeping(None, Some(2), None), &["a"]);
    script.run(create("q", dead_to("s", 1)));
    script.run(publish("q", 2));
    script.pass(100);
    script.run(publish("s", 2));
    script.pass(100);
    script.work("q", 1, SettleKind::Reject, "bad");
    script.run(Command::RemoveMessages(RemoveMessages {
        namespace: "default".into(),
        queue: "q".into(),
        messages: vec![MessageRef {
            offset: Offset(1),
            message: MessageId(2),
        }],
        to_queue: Some("s".into()),
    }));
    assert_eq!(script.trace, ["q3 1 #2 moved to q1 3"]);
    assert_eq!(script.look(), [(2, 1, 200), (3, 2, 200)]);
    let grants = script.receive(&of_s("a"), 9, "a");
    assert_eq!(in_words(&grants), ["2@1 x1 q:Rejected*1", "3@2 x1"]);
}

#[test]
fn a_stream_shares_a_body_with_the_queues_of_the_same_exchange() {
    let mut script = Script::with_stream(for_ever(), &[]);
    script.run(create("q", QueueSettings::default()));
    script.run(Command::CreateExchange(CreateExchange {
        namespace: "default".into(),
        exchange: "x".into(),
        settings: ExchangeSettings::default(),
    }));
    for queue in ["s", "q"] {
        let binding = Binding {
            exchange: "x".into(),
            to: Destination::Queue(queue.into()),
            rule: BindingRule {
                key: "s".into(),
                ..BindingRule::default()
            },
        };
        let namespace = "default".into();
        script.run(Command::CreateBinding(CreateBinding { namespace, binding }));
    }
    script.run(publish_with(3, |run| run.exchange = "x".into()));
    assert_eq!((script.kept(), script.live()), ((0, 3), 3));
    script.work("q", 2, SettleKind::Ack, "");
    assert_eq!(script.live(), 3);
    script.run(purge("s", false));
    assert_eq!(script.live(), 1);
}

#[test]
fn a_time_is_refused_only_if_its_message_was_cut() {
    let mut script = Script::with_stream(keeping(None, Some(2), None), &[]);
    script.run(create("q", QueueSettings::default()));
    let at = |script: &Script, name, ms| script.state.offset_at_time("default", name, WallTime(ms));
    assert_eq!(at(&script, "s", 0), Ok(Offset(0)));
    for _ in 0..3 {
        script.pass(10);
        script.run(publish("s", 1));
    }
    let cut = Err(Rejection::PositionOutOfRange {
        first_offset: Offset(1),
        end_offset: Offset(3),
    });
    assert_eq!(at(&script, "s", 10), cut);
    let found = [11, 20, 21, 31].map(|ms| at(&script, "s", ms).unwrap().0);
    assert_eq!(found, [1, 1, 2, 3]);
    let refusal = at(&script, "q", 0);
    assert!(matches!(refusal, Err(Rejection::NotAStream { .. })));
}

#[test]
fn a_backup_tells_what_is_past_its_age_and_can_keep_it() {
    let mut script = Script::with_stream(keeping(Some(5_000), None, None), &[]);
    script.run(publish("s", 2));
    script.pass(1_000);
    script.run(publish("s", 1));
    assert_eq!(script.state.overdue(WallTime(5_000)).cut, 2);
    script.state.keep_overdue(WallTime(4_999));
    assert_eq!(script.queue("s").settings.max_age_ms, Some(5_000));
    script.state.keep_overdue(WallTime(5_000));
    script.pass(9_000);
    assert_eq!((script.kept(), script.queue("s").revision), ((0, 3), 2));
}

/// A restored stream has its search marks at other offsets than the original. Both must remove the same messages as a naive list does.
#[test]
fn long_streams_cut_exactly_and_a_restored_one_alike() {
    let mut state = Script::with_stream(for_ever(), &[]).state;
    let mut restored = State::restore(state.rows()).unwrap();
    let (mut list, mut bytes) = (VecDeque::<(u64, u64)>::new(), 0);
    let (mut limits, mut now) = ([u64::MAX; 3], 0);
    let mut seed = SEED;
    let mut below = |bound: u64| {
        seed = digest::word(seed, 1);
        seed % bound
    };
    for step in 1..=12_000_u64 {
        now += below(4) + if step % 2_500 == 0 { 1_500 } else { 0 };
        let (count, size) = (1 + below(5), below(100));
        let mut commands = vec![publish_with(count as u32, |run| run.bytes = size)];
        let sizes = (0..count).map(|k| size * (k + 1) / count - size * k / count);
        list.extend(sizes.map(|size| (now, size)));
        bytes += size;
        let mut cut = |[age, count, most]: [u64; 3]| {
            while let Some((time, size)) = list.front().copied()
                && (now - time >= age
                    || list.len() as u64 > count
                    || bytes > most && list.len() > 1)
            {
                list.pop_front();
                bytes -= size;
            }
        };
        cut(limits);
        if step % 1_000 == 0 {
            limits = [limits::AGE_MS_MAX, u64::MAX, u64::MAX];
            let which = (step / 1_000 % 3) as usize;
            limits[which] = [1_000 + below(1_000), 1 + below(3_000), 1 + below(50_000)][which];
            let changes = QueueChanges {
                max_age_ms: Some(Some(limits[0])),
                max_messages: Some(Some(limits[1])),
                max_bytes: Some(Some(limits[2])),
                ..QueueChanges::default()
            };
            commands.push(update("s", changes));
            cut(limits);
        }
        let stamps = Stamps {
            wall_now: WallTime(now),
            ..Stamps::default()
        };
        let (index, entry) = (
            state.applied_index() + 1,
            Entry {
                stamps,
                commands,
                acts: Vec::new(),
            },
        );
        let time = now - below(1_000).min(now);
        for state in [&mut state, &mut restored] {
            state.apply(index, &entry, &()).unwrap();
            let view = state.queue("default", "s").unwrap().stream.unwrap();
            assert_eq!((view.kept(), view.bytes), (list.len() as u64, bytes));
            assert_eq!(view.first_time, Some(WallTime(list[0].0)), "step {step}");
            let older = list.partition_point(|(at, _)| *at < time) as u64;
            match state.offset_at_time("default", "s", WallTime(time)) {
                Ok(found) => assert_eq!(found, view.first_offset.plus(older)),
                Err(_) => assert_eq!(older, 0),
            }
        }
        if step % 667 == 0 {
            assert_eq!(restored.rows(), state.rows());
            restored = State::restore(state.rows()).unwrap();
        }
    }
}
