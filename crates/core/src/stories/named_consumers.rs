//! Consumers of a group that have a name and no connection.

use std::format;
use std::vec::Vec;

use crate::command::*;
use crate::limits::CONSUMER_NAMES_MAX;
use crate::stories::lists::*;
use crate::stories::script::*;
use crate::*;

/// A stream `s` with so many messages, and its group `g`.
fn with_messages(count: u32) -> Script {
    let mut script = Script::newest();
    script.run(push("s", None, count));
    script.run(Command::CreateGroup(CreateGroup {
        namespace: "default".into(),
        stream: "s".into(),
        group: "g".into(),
        start: StreamPosition::From(TimedOffset::default()),
        settings: QueueSettings::default(),
    }));
    script
}

fn acting(consumer: &str, action: ConsumerAction) -> Command {
    Command::AsConsumer(AsConsumer {
        namespace: "default".into(),
        stream: "s".into(),
        group: "g".into(),
        consumer: consumer.into(),
        action,
    })
}

fn read(count: u32) -> ConsumerAction {
    let acknowledge = false;
    ConsumerAction::Read { count, acknowledge }
}

fn claim(count: u32, idle_ms_min: u64) -> ConsumerAction {
    let from = TimedOffset::default();
    ConsumerAction::Claim(Claim {
        among: Among::From { from, count },
        idle_ms_min,
        idle_ms: 0,
        deliveries: Deliveries::OneMore,
    })
}

impl Script {
    fn held(&mut self, consumer: &str, action: ConsumerAction) -> Vec<Located> {
        match self.run(acting(consumer, action)) {
            Outcome::Held { messages, .. } => messages,
            other => panic!("{other:?}"),
        }
    }

    fn own_group(&self) -> QueueView<'_> {
        self.queue(&join_group("s", "g"))
    }

    fn has_name(&self, consumer: &str) -> bool {
        self.state
            .named_consumer(self.own_group().id, consumer)
            .is_some()
    }

    /// The offset, consumer and delivery count of each pending message.
    fn pending(&self) -> Vec<(u64, &str, u32)> {
        let all = (self.state).pending(self.own_group().id, None, TimedOffset::default());
        all.map(|one| (one.at.offset.0, one.consumer, one.delivery_count))
            .collect()
    }
}

#[test]
fn anybody_acknowledges_pending_messages_but_no_other_lease() {
    let mut script = with_messages(5);
    assert_eq!(offsets(&script.held("ann", read(2))), [0, 1]);
    script.receive(&join_group("s", "g"), 1, "a");
    assert_eq!(offsets(&script.held("bob", read(9))), [3, 4]);
    let mut messages = script.places(&[0, 1, 2, 3, 3, 4]);
    messages[5].time.0 += 1;
    let acknowledge = Command::AcknowledgePending(AcknowledgePending {
        namespace: "default".into(),
        stream: "s".into(),
        group: "g".into(),
        messages,
    });
    assert_eq!(script.count(acknowledge), 3);
    assert_eq!(script.pending(), [(4, "bob", 1)]);
}

#[test]
fn a_claim_takes_only_idle_messages() {
    let mut script = with_messages(3);
    script.held("ann", read(2));
    script.pass(1_000);
    script.held("ann", read(1));
    assert_eq!(offsets(&script.held("bob", claim(9, 1_000))), [0, 1]);
    assert_eq!(script.held("ann", claim(9, 1_000)), []);
    assert_eq!(
        script.pending(),
        [(0, "bob", 2), (1, "bob", 2), (2, "ann", 1)]
    );
}

#[test]
fn a_message_that_is_claimed_again_and_again_is_failing() {
    let mut script = with_messages(1);
    script.held("ann", read(1));
    script.held("bob", claim(1, 0));
    assert_eq!(script.own_group().failing, 0);
    let (from, count) = (TimedOffset::default(), 1);
    script.held("bob", ConsumerAction::Reread { from, count });
    let first = script.own_group().first_failing.unwrap();
    assert_eq!((first.count, first.kind), (2, FailureKind::LeaseExpired));
    assert_eq!(script.pending(), [(0, "bob", 3)]);
    assert_eq!(script.count(acting("bob", ConsumerAction::Leave)), 1);
    assert_eq!(script.own_group().failing, 0);
}

#[test]
fn a_reread_shows_deleted_and_cut_messages_and_a_claim_drops_them() {
    let mut script = with_messages(4);
    script.held("ann", read(3));
    script.delete_from_stream(&[2]);
    script.run(trim_stream(Keep::Newest(2)));
    let is_there = |messages: Vec<Located>| -> Vec<bool> {
        messages.iter().map(|one| one.body.is_some()).collect()
    };
    let (from, count) = (TimedOffset::default(), 9);
    let again = script.held("ann", ConsumerAction::Reread { from, count });
    assert_eq!(is_there(again), [false, true, false]);
    assert_eq!(
        is_there(script.held("bob", claim(9, 0))),
        [false, true, false]
    );
    assert_eq!(script.pending(), [(1, "bob", 3)]);
    let counters = script.own_group().counters;
    assert_eq!((counters.cut, counters.expired), (1, 1));
}

#[test]
fn a_consumer_outlives_every_node_and_takes_its_messages_along_when_it_leaves() {
    let mut script = with_messages(3);
    script.held("ann", read(2));
    let (node, boot) = Default::default();
    script.run(Command::SessionsLost(SessionsLost { node, boot }));
    script.pass(2 * limits::SESSION_GRACE_MS);
    assert_eq!(script.count(acting("ann", ConsumerAction::Leave)), 2);
    assert_eq!(
        script.state.named_consumers(script.own_group().id).count(),
        0
    );
    assert_eq!(offsets(&script.held("bob", read(9))), [2]);
}

#[test]
fn only_a_join_a_read_of_the_history_or_a_delivery_creates_a_name() {
    let mut script = with_messages(1);
    let reread = |from| ConsumerAction::Reread { from, count: 1 };
    for (consumer, action, is_created) in [
        ("reads", read(1), true),
        ("reads nothing", read(1), false),
        ("claims nothing", claim(1, 1_000), false),
        ("claims", claim(1, 0), true),
        ("waits", reread(TimedOffset::MAX), false),
        ("rereads", reread(TimedOffset::default()), true),
        ("joins", ConsumerAction::Join, true),
    ] {
        script.held(consumer, action);
        assert_eq!(script.has_name(consumer), is_created, "{consumer}");
    }
}

#[test]
fn at_the_cap_the_name_that_has_been_idle_longest_makes_room() {
    let mut script = with_messages(2);
    script.held("busy", read(1));
    script.held("done", read(1));
    for number in 2..CONSUMER_NAMES_MAX {
        script.held(&format!("c{number}"), ConsumerAction::Join);
    }
    let messages = script.places(&[1]);
    script.pass(1);
    script.held("c2", read(1));
    script.held("reads nothing", read(1));
    script.held("new", ConsumerAction::Join);
    let left = ["busy", "done", "c2", "c3", "c4"].map(|name| script.has_name(name));
    assert_eq!(left, [true, true, true, false, true]);

    script.state = State::restore(script.state.rows()).unwrap();
    let acknowledge = Command::AcknowledgePending(AcknowledgePending {
        namespace: "default".into(),
        stream: "s".into(),
        group: "g".into(),
        messages,
    });
    script.run(acknowledge);
    script.held("newer", ConsumerAction::Join);
    let left = ["busy", "done", "c4"].map(|name| script.has_name(name));
    assert_eq!(left, [true, false, true]);
}

#[test]
fn names_with_pending_messages_are_never_forgotten() {
    let mut script = with_messages(CONSUMER_NAMES_MAX as u32);
    for number in 0..CONSUMER_NAMES_MAX {
        script.held(&format!("c{number}"), read(1));
    }
    let (what, limit) = ("consumer names", CONSUMER_NAMES_MAX as u64);
    let refusal = script.refused(acting("late", ConsumerAction::Join));
    assert_eq!(refusal, Rejection::TooMany { what, limit });
    assert_eq!(script.state.context.session_counts.attached.total(), 0);
}
