//! Edge cases of consumer groups: names, waking, seeks, times to live and deletion. Dead letters are tested in `group_letters`.

use std::format;
use std::sync::Arc;
use std::vec;
use std::vec::Vec;

use crate::command::*;
use crate::stories::script::*;
use crate::stories::streams::*;
use crate::*;

const ACK: SettleKind = SettleKind::Ack;
const NOTHING: [&str; 0] = [];

/// Like `range`, but for the first consumer group of the stream `s`.
pub(super) fn of_first(first: u64, count: u32, fence: u64, kind: SettleKind) -> SettleRange {
    SettleRange {
        queue: QueueId(2),
        ..range(first, count, fence, kind)
    }
}

/// Queue settings that park rejected messages.
pub(super) fn parking() -> QueueSettings {
    QueueSettings {
        on_reject: OnReject::Park,
        ..QueueSettings::default()
    }
}

pub(super) fn delete(queue: &str) -> Command {
    Command::DeleteQueue(DeleteQueue {
        namespace: "default".into(),
        queue: queue.into(),
        if_empty: false,
        if_unused: false,
        ignores_leased: false,
    })
}

fn sought(offset: u64, previous: u64, replayed: u64, skipped: u64) -> Outcome {
    Outcome::PositionMoved {
        offset: Offset(offset),
        previous: Offset(previous),
        replayed,
        skipped,
    }
}

/// Ticks without time passing until no work is left over. Returns the number of ticks.
pub(super) fn catch_up(script: &mut Script) -> usize {
    let (lease_now, wall_now) = (script.state.lease_now(), script.state.wall_now());
    let mut ticks = 0;
    while script.state.next_deadline() == Some(lease_now) {
        script.entry(
            Stamps {
                lease_now,
                wall_now,
            },
            vec![],
        );
        ticks += 1;
    }
    ticks
}

#[test]
fn a_misspelt_group_is_refused_and_never_made() {
    let mut script = Script::with_stream(for_ever(), &["g"]);
    script.run(create("q", QueueSettings::default()));
    let mut refused = |name: &str| format!("{:?}", script.refused(receive(name, 1, "a")));
    assert!(refused(&of_s("gg")).starts_with("GroupNotFound"));
    assert!(refused("s").starts_with("GroupRequired"));
    assert!(refused(&join_group("q", "g")).starts_with("NotAStream"));
    let no_stream = refused(&join_group("t", "g"));
    assert!(no_stream.starts_with("QueueNotFound") && no_stream.contains("\"t\""));
    assert_eq!(script.state.group_count(), 1);
}

#[test]
fn a_group_is_listed_apart_and_nothing_is_sent_to_it() {
    let mut script = Script::with_stream(for_ever(), &["b", "a"]);
    script.run(create("s2", for_ever()));
    script.run(Command::CreateGroup(CreateGroup {
        namespace: "default".into(),
        stream: "s2".into(),
        group: "a".into(),
        start: StreamPosition::Latest,
        settings: QueueSettings::default(),
    }));
    let state = &script.state;
    assert_eq!(
        state.queue_names("default", None).collect::<Vec<_>>(),
        ["s", "s2"]
    );
    assert_eq!(
        state.group_names("default", "s").collect::<Vec<_>>(),
        ["a", "b"]
    );
    let ids = |stream, after: Option<&str>| {
        let groups = state.groups("default", stream, after);
        groups.map(|view| view.id.0).collect::<Vec<_>>()
    };
    assert_eq!(ids(None, None), [3, 2, 5]);
    assert_eq!(ids(Some("s"), Some(&of_s("a"))), [2]);
    assert_eq!(ids(Some("s2"), Some(&of_s("a"))), [5]);
    script.run(publish(&of_s("a"), 1));
    assert_eq!((script.kept(), script.counts(&of_s("a"))), ((0, 0), [0; 4]));
}

#[test]
fn no_publish_takes_a_single_message_of_a_stream_or_a_group() {
    let mut script = Script::with_stream(for_ever(), &["g"]);
    script.run(publish_with(1, |run| run.timing.delay_ms = 2_000));
    script.run(publish("s", 1));
    script.run(attach(&of_s("g"), 1, 1));
    script.run(detach(1, true));
    for (queue, message) in [(1, 1), (1, 2), (2, 2)] {
        let Command::Publish(mut publish) = publish("s", 1) else {
            unreachable!("a publish is one");
        };
        publish.takes = Some(Taken::Message(MessageAt {
            queue: QueueId(queue),
            offset: Offset(0),
            message: MessageId(message),
        }));
        let refused = script.refused(Command::Publish(publish));
        assert_eq!(refused, Rejection::MessageNotFound);
    }
}

#[test]
fn declaring_a_group_again_does_not_move_it_nor_look_at_its_start() {
    let mut script = Script::with_stream(keeping(None, Some(2), None), &["g"]);
    script.run(publish("s", 5));
    let cut = StreamPosition::Offset(Offset(0));
    let again = script.run(group("g", cut, impatient()));
    assert!(matches!(again, Outcome::Queue { created: false, .. }));
    let differs = vec!["on_reject"];
    let other = script.refused(group("g", cut, parking()));
    assert_eq!(other, Rejection::QueueExists { differs });
    let out_of_range = Rejection::PositionOutOfRange {
        first_offset: Offset(3),
        end_offset: Offset(5),
    };
    assert_eq!(script.refused(group("h", cut, impatient())), out_of_range);
    assert_eq!(script.refused(seek("g", 6)), out_of_range);
    assert_eq!(script.read("g", 9), [3, 4]);
}

#[test]
fn groups_that_one_entry_cannot_wake_come_first_in_the_next() {
    let mut script = Script::with_stream(for_ever(), &[]);
    let groups = limits::WOKEN_PER_ENTRY_MAX * 3 / 4;
    for n in 0..groups {
        script.run(group(&format!("{n}"), StreamPosition::Latest, impatient()));
        script.run(attach(&of_s(&format!("{n}")), n, 9));
    }
    let served = |script: &Script| {
        let groups = script.state.groups("default", None, None);
        groups.filter(|view| view.in_flight > 0).count() as u64
    };
    script.run(publish("s", 1));
    assert!(served(&script) < groups);
    script.run(publish("s", 1));
    assert_eq!(served(&script), groups);
    assert!(catch_up(&mut script) > 0);
    let mut all = script.state.groups("default", None, None);
    assert!(all.all(|view| view.in_flight == 2));
}

#[test]
fn whoever_waits_for_the_rate_of_an_idle_group_is_woken() {
    let mut script = Script::with_stream(for_ever(), &[]);
    let settings = QueueSettings {
        rate: Some(Rate(1_000)),
        ..QueueSettings::default()
    };
    script.run(group("g", StreamPosition::Earliest, settings));
    script.run(publish("s", 1));
    assert_eq!(script.read("g", 1), [0]);
    script.run(publish("s", 1));
    assert!(!script.queue(&of_s("g")).receivable);
    assert_eq!(script.pass(1_000), ["q2 ready"]);
}

#[test]
fn a_receipt_from_before_a_seek_does_not_settle_the_replay() {
    let mut script = Script::with_stream(for_ever(), &["g"]);
    script.run(publish("s", 3));
    script.run(attach(&of_s("g"), 1, 9));
    script.settle(vec![of_first(0, 1, 1, ACK)]);
    assert_eq!(script.run(seek("g", 0)), sought(0, 1, 1, 0));
    assert_eq!(
        script.events,
        ["q2 sought", "s1 loses 1-2", "s1 gets 0-2@4 x1"]
    );
    let old = script.settle_as(Some(1), vec![of_first(0, 3, 1, ACK)]);
    assert_eq!(old, ["0 AlreadySettled", "1-2 LeaseLost"]);
    assert_eq!(script.settle(vec![of_first(0, 2, 4, ACK)]), NOTHING);
    assert_eq!(
        script.settle(vec![of_first(0, 2, 4, ACK)]),
        ["0-1 AlreadySettled"]
    );
    assert_eq!(script.run(seek("g", 3)), sought(3, 2, 0, 1));
    let skipped = script.settle(vec![of_first(2, 2, 6, ACK)]);
    assert_eq!(skipped, ["2 LeaseLost", "3 NotFound"]);
}

#[test]
fn a_seek_keeps_what_is_parked_before_it_and_forgets_all_failures_after_it() {
    let mut script = Script::with_stream(for_ever(), &[]);
    script.run(group("g", StreamPosition::Earliest, parking()));
    script.run(publish("s", 5));
    script.read("g", 4);
    let later = SettleKind::Nack { delay_ms: Some(9) };
    let kinds = [SettleKind::Reject, later, SettleKind::Reject, later];
    script.settle(
        (0..)
            .zip(kinds)
            .map(|(at, kind)| of_first(at, 1, at + 1, kind))
            .collect(),
    );
    assert_eq!(script.counts(&of_s("g")), [1, 2, 0, 2]);
    let preview = script.state.preview_seek(&seek_of("g", 2, false));
    assert_eq!(preview, Ok(sought(2, 1, 0, 1)));
    assert_eq!(Ok(script.run(seek("g", 2))), preview);
    assert_eq!(script.counts(&of_s("g")), [3, 0, 0, 1]);
    let failed = |at| script.state.failures(QueueId(2), Offset(at)).is_some();
    assert_eq!([0, 1, 2, 3].map(failed), [true, false, false, false]);
    assert_eq!(in_words(&script.receive(&of_s("g"), 9, "a")), ["2-4@5 x1"]);
}

#[test]
fn a_seek_of_many_leases_counts_at_once_and_grants_nothing_until_it_is_done() {
    let mut script = Script::with_stream(for_ever(), &["g"]);
    let many = 3 * limits::SWEPT_PER_ENTRY_MAX;
    script.run(publish("s", many as u32));
    script.run(attach(&of_s("g"), 1, many as u32));
    assert_eq!(script.run(seek("g", 10)), sought(10, 0, 0, 10));
    assert_eq!(script.events, ["q2 sought", "s1 loses 0-299"]);
    let last = script.settle(vec![of_first(many - 1, 1, many, ACK)]);
    assert_eq!(last, ["899 LeaseLost"]);
    assert_eq!(script.events, ["q2 sought", "s1 loses 300-599"]);
    catch_up(&mut script);
    assert_eq!(script.events, ["q2 sought", "s1 gets 10-899@901 x1"]);
    assert_eq!(script.queue(&of_s("g")).counters.skipped, 10);
}

#[test]
fn a_state_is_restored_while_a_seek_replays_pages_behind_a_pending_message() {
    struct Only(PageContents);
    impl PageSource for Only {
        fn read(&self, page: &PageRef) -> Arc<Page> {
            Arc::new(Page::new(self.0.clone(), page).unwrap())
        }
    }
    let (mut script, group) = (Script::with_stream(for_ever(), &["g"]), of_s("g"));
    let many = 2 * limits::SWEPT_PER_ENTRY_MAX as u32;
    for count in (0..400).map(|k| 1 + k % 2).chain([many]) {
        script.run(publish("s", count));
    }
    let (pending, nack) = (
        script.receive(&group, 1, "first"),
        SettleKind::Nack { delay_ms: None },
    );
    script.work(&group, 599, ACK, "");
    script.work(&group, many, nack, "");
    script.run(settle_because(&pending, nack, ""));
    let first = script.state.find_page(PageCursor::default(), 1, u64::MAX);
    let second = script.state.find_page(first.unwrap().next, 1, u64::MAX);
    let (page, contents) = second.unwrap().found.unwrap();
    script
        .state
        .read_pages_from(&(Arc::new(Only(contents)) as _));
    assert_eq!(script.run(Command::PageIndex(page)), Outcome::Done);
    script.run(Command::SeekGroup(seek_of("g", 1, true)));
    assert!(catch_up(&mut script) > 0);
    assert_eq!(script.counts(&group)[0], u64::from(600 + many));
}

#[test]
fn a_seek_that_keeps_pending_messages_ends_only_the_leases_behind_its_target() {
    let mut script = Script::with_stream(for_ever(), &["g"]);
    let many = 3 * limits::SWEPT_PER_ENTRY_MAX;
    script.run(publish("s", many as u32 + 10));
    script.run(attach(&of_s("g"), 1, many as u32));
    let keeping = |to| Command::SeekGroup(seek_of("g", to, true));
    assert_eq!(script.run(keeping(many + 4)), sought(many + 4, 0, 0, 4));
    assert_eq!(script.events, ["q2 sought", "q2 ready"]);
    assert_eq!(script.counts(&of_s("g")), [6, 0, many, 0]);

    assert_eq!(script.run(keeping(10)), sought(10, 0, 4, 0));
    assert_eq!(script.events, ["q2 sought", "s1 loses 10-309"]);
    // A second seek does not bring back what the first has begun to clear.
    assert_eq!(script.run(keeping(20)), sought(20, 0, 4, 10));
    catch_up(&mut script);
    assert_eq!(script.counts(&of_s("g")), [0, 0, many, 0]);
    assert_eq!(script.settle(vec![of_first(0, 10, 1, ACK)]), [""; 0]);
    assert_eq!(script.queue(&of_s("g")).counters.acknowledged, 10);
}

#[test]
fn a_cut_of_many_exceptions_grants_none_of_them_meanwhile() {
    let mut script = Script::with_stream(for_ever(), &["g"]);
    let many = 3 * limits::SWEPT_PER_ENTRY_MAX as u32;
    script.run(publish("s", many));
    script.work(&of_s("g"), many, SettleKind::Nack { delay_ms: None }, "");
    script.run(purge("s", false));
    assert_eq!(script.state.peek(QueueId(2), None, Offset(0), 9), []);
    let (lease_now, wall_now) = (script.state.lease_now(), script.state.wall_now());
    let commands = vec![publish("s", 1), attach(&of_s("g"), 1, 9)];
    script.entry(
        Stamps {
            lease_now,
            wall_now,
        },
        commands,
    );
    assert_eq!(script.events, ["q1 ready"]);
    assert_eq!(catch_up(&mut script), 1);
    assert_eq!(script.events, ["s1 gets 900@901 x1"]);
    assert_eq!(script.queue(&of_s("g")).counters.cut, u64::from(many));
    assert_eq!(script.live(), 1);
}

#[test]
fn a_group_passes_over_what_has_expired_and_the_stream_keeps_it() {
    let mut script = Script::with_stream(for_ever(), &["g", "early"]);
    let short_lived = || publish_with(2, |run| run.timing.ttl_ms = Some(500));
    for command in [
        short_lived(),
        publish("s", 1),
        short_lived(),
        publish("s", 1),
    ] {
        script.run(command);
    }
    assert_eq!(script.read("early", 1), [0]);
    script.pass(500);
    let Command::Receive(mut look) = receive(&of_s("g"), 9, "a") else {
        unreachable!("a receive is one");
    };
    look.lease_ms = Some(0);
    let Outcome::Received { grants } = script.run(Command::Receive(look)) else {
        panic!("nothing is shown");
    };
    assert_eq!(in_words(&grants), ["2@0 x1", "5@0 x1"]);
    assert_eq!(script.read("g", 9), [2, 5]);
    // The lease lapses, and its message has expired by then.
    script.pass(limits::LEASE_MS_DEFAULT);
    script.run(attach(&of_s("early"), 1, 9));
    assert_eq!(script.events, ["s1 gets 2@2 x1", "s1 gets 5@3 x1"]);
    let expired = |group| script.queue(&of_s(group)).counters.expired;
    assert_eq!(
        (expired("g"), expired("early"), script.kept()),
        (4, 4, (0, 6))
    );
}

#[test]
fn a_deleted_group_leaves_the_stream_and_lets_go_of_what_was_cut() {
    let mut script = Script::with_stream(keeping(None, Some(2), None), &["g"]);
    script.run(attach(&of_s("g"), 1, 1));
    script.run(publish("s", 2));
    script.run(publish("s", 2));
    assert_eq!(script.live(), 3);
    let (messages, bindings) = (3, 0);
    assert_eq!(
        script.run(delete(&of_s("g"))),
        Outcome::Deleted { messages, bindings }
    );
    assert_eq!(script.events[..2], ["s1 loses 0", "s1 ends QueueDeleted"]);
    assert_eq!((script.live(), script.kept()), (2, (2, 4)));
    assert_eq!(script.queue("s").stream.unwrap().groups, 0);
}

#[test]
fn a_stream_is_deleted_with_its_groups() {
    let mut script = Script::with_stream(for_ever(), &["b", "a"]);
    script.run(publish("s", 2));
    script.read("a", 1);
    let (messages, bindings) = (2, 0);
    assert_eq!(
        script.run(delete("s")),
        Outcome::Deleted { messages, bindings }
    );
    let deleted: Vec<_> = script.events.iter().map(|event| &event[..2]).collect();
    assert_eq!(deleted, ["q3", "q2", "q1"]);
    assert_eq!((script.state.queue_count(), script.live()), (0, 0));
    assert_eq!(script.state.next_deadline(), None);
}

#[test]
fn an_idle_group_ends_if_its_owner_said_so_however_far_it_lags() {
    let mut script = Script::with_stream(for_ever(), &[]);
    let settings = QueueSettings {
        idle_expiry_ms: Some(2_000),
        ..QueueSettings::default()
    };
    script.run(group("g", StreamPosition::Earliest, settings));
    script.pass(1_000);
    script.run(publish("s", 5));
    assert_eq!(script.pass(1_000), [format!("q2 `{}` deleted", of_s("g"))]);
    assert_eq!((script.kept(), script.live()), ((0, 5), 5));
}
