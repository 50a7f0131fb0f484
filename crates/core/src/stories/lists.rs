//! Lists, and the trimming, deletion and expiry of streams.

use std::vec;
use std::vec::Vec;

use crate::End::{Left, Right};
use crate::command::*;
use crate::stories::script::*;
use crate::*;

const ALWAYS: ExpireWhen = ExpireWhen {
    unset: true,
    later: true,
    sooner: true,
};

pub(super) fn push(queue: &str, end: Option<End>, count: u32) -> Command {
    let Command::Publish(publish) = publish(queue, count) else {
        unreachable!()
    };
    Command::Push(Push {
        queue: queue.into(),
        end,
        create: Some(Labels::default()),
        only_if_filled: false,
        publish,
    })
}

pub(super) fn pop(queues: &[&str], end: End, count: u32, to: Option<(&str, End)>) -> Command {
    Command::Pop(Pop {
        namespace: "default".into(),
        queues: queues.iter().map(|name| (*name).into()).collect(),
        end,
        count,
        to: to.map(|(queue, end)| PopTarget {
            queue: queue.into(),
            end,
            create: true,
        }),
        fetched: None,
    })
}

fn expire(queue: &str, after_ms: Option<u64>, when: ExpireWhen) -> Command {
    Command::Expire(Expire {
        namespace: "default".into(),
        queue: queue.into(),
        after_ms,
        when,
    })
}

pub(super) fn trim_stream(keep: Keep) -> Command {
    Command::TrimStream(TrimStream {
        namespace: "default".into(),
        stream: "s".into(),
        keep,
        limit: u64::MAX,
    })
}

pub(super) fn offsets(messages: &[Located]) -> Vec<u64> {
    messages.iter().map(|message| message.at.offset.0).collect()
}

impl Script {
    fn popped(&mut self, command: Command) -> Vec<u64> {
        match self.run(command) {
            Outcome::Popped { messages, .. } => offsets(&messages),
            other => panic!("{other:?}"),
        }
    }

    fn list(&self, name: &str, start: i64, stop: i64) -> Vec<u64> {
        offsets(&self.state.elements(self.queue(name).id, start, stop, 100))
    }

    fn exists(&self, name: &str) -> bool {
        self.state.queue("default", name).is_some()
    }

    fn undeleted(&self, is_reversed: bool, max: usize) -> Vec<u64> {
        let (id, all) = (
            self.queue("s").id,
            TimedOffset::default()..=TimedOffset::MAX,
        );
        offsets(&self.state.stream_range(id, all, is_reversed, max))
    }

    /// The places of messages that the stream has got at the present time.
    pub(super) fn places(&self, offsets: &[u64]) -> Vec<TimedOffset> {
        let (time, offsets) = (self.state.wall_now(), offsets.iter().copied().map(Offset));
        offsets.map(|offset| TimedOffset { time, offset }).collect()
    }

    pub(super) fn delete_from_stream(&mut self, offsets: &[u64]) -> u64 {
        self.count(Command::DeleteFromStream(DeleteFromStream {
            namespace: "default".into(),
            stream: "s".into(),
            messages: self.places(offsets),
        }))
    }

    pub(super) fn count(&mut self, command: Command) -> u64 {
        match self.run(command) {
            Outcome::Purged { messages, .. } | Outcome::Deleted { messages, .. } => messages,
            other => panic!("{other:?}"),
        }
    }
}

#[test]
fn a_list_takes_its_entrance_from_its_first_push() {
    let mut script = Script::newest();
    script.run(push("q", Some(Left), 5));
    assert_eq!(script.list("q", 0, -1), [4, 3, 2, 1, 0]);
    assert_eq!(script.list("q", -2, 7), [1, 0]);
    assert_eq!(script.popped(pop(&["none", "q"], Right, 2, None)), [0, 1]);
    assert_eq!(script.popped(pop(&["q"], Left, 9, None)), [4, 3, 2]);
    assert_eq!(script.queue("q").counters.acknowledged, 5);
    script.run(push("q", Some(Right), 2));
    assert_eq!(script.list("q", 0, -1), [5, 6]);
}

#[test]
fn elements_that_are_put_back_leave_first() {
    let mut script = Script::newest();
    for end in [Left, Right, Left, Right] {
        script.run(push("q", Some(end), 2));
    }
    assert_eq!(script.list("q", 0, -1), [5, 4, 1, 0, 2, 3, 6, 7]);
    assert_eq!(script.list("q", 3, -3), [0, 2, 3]);
    assert_eq!(script.popped(pop(&["q"], Right, 2, None)), [7, 6]);
    assert_eq!(script.receive("q", 1, "a")[0].first_offset, Offset(2));
    assert_eq!(script.popped(pop(&["q"], Left, 9, None)), [5, 4, 1, 0, 3]);
}

#[test]
fn a_trim_counts_places_around_leased_messages() {
    let mut script = Script::newest();
    script.run(push("q", Some(Right), 8));
    script.receive("q", 3, "a");
    script.settle(vec![range(0, 1, 1, SettleKind::Release { delay_ms: 0 })]);
    let trim = Command::TrimList(TrimList {
        namespace: "default".into(),
        queue: "q".into(),
        start: 2,
        stop: -2,
    });
    assert_eq!(script.count(trim), 3);
    assert_eq!(script.list("q", 0, -1), [4, 5, 6]);
    assert_eq!(script.counts("q"), [3, 0, 2, 0]);
}

#[test]
fn a_move_creates_its_target_and_may_rotate_a_list() {
    let mut script = Script::newest();
    script.run(push("q", Some(Left), 3));
    script.popped(pop(&["q"], Right, 1, Some(("q", Left))));
    assert_eq!(script.list("q", 0, -1), [3, 2, 1]);
    script.popped(pop(&["q"], Right, 1, Some(("busy", Left))));
    assert_eq!(script.queue("busy").entrance, Some(Left));
    script.popped(pop(&["q"], Right, 1, Some(("busy", Right))));
    assert_eq!(script.list("busy", 0, -1), [0, 1]);
    script.popped(pop(&["none"], Right, 1, Some(("unused", Left))));
    assert!(!script.exists("unused"));
}

#[test]
fn only_an_empty_list_that_nobody_needs_is_deleted() {
    let mut script = Script::newest();
    for name in ["empty", "filled", "consumed", "polled"] {
        script.run(push(name, Some(Left), 1));
        script.popped(pop(&[name], Right, 1, None));
    }
    script.pass(limits::EMPTY_LIST_MS - 1);
    script.run(publish("filled", 1));
    script.run(attach("consumed", 1, 1));
    script.receive("polled", 1, "a");
    assert_eq!(script.pass(1), ["q1 `empty` deleted"]);
    script.run(publish("polled", 1));
    assert_eq!(script.state.next_deadline(), None);
}

#[test]
fn a_stream_takes_the_name_of_an_empty_list() {
    let mut script = Script::newest();
    script.run(push("s", Some(Left), 1));
    let refused = script.refused(push("s", None, 1));
    assert!(matches!(refused, Rejection::NotAStream { .. }));
    script.popped(pop(&["s"], Right, 1, None));
    script.run(push("s", None, 2));
    assert_eq!(script.undeleted(false, 9), [0, 1]);
}

#[test]
fn an_expiry_is_not_moved_by_use_and_ends_with_the_last_element() {
    let mut script = Script::newest();
    for (name, end) in [("q", Some(Left)), ("emptied", Some(Left)), ("s", None)] {
        script.run(push(name, end, 1));
        script.run(expire(name, Some(2_000), ALWAYS));
    }
    let only_later = ExpireWhen {
        sooner: false,
        ..ALWAYS
    };
    let unchanged = Outcome::ExpirySet { changed: false };
    assert_eq!(script.run(expire("q", Some(1), only_later)), unchanged);
    script.pass(1_000);
    script.popped(pop(&["emptied"], Right, 1, None));
    script.run(push("emptied", Some(Left), 1));
    script.run(push("q", Some(Left), 1));
    script.pass(1_000);
    let exist = ["q", "emptied", "s"].map(|name| script.exists(name));
    assert_eq!(exist, [false, true, false]);
}

#[test]
fn a_push_after_the_expiry_begins_a_new_list() {
    let mut script = Script::newest();
    for _ in 0..3 {
        script.run(push("q", Some(Left), 10_000));
    }
    script.run(expire("q", Some(0), ALWAYS));
    assert_eq!(script.counts("q"), [20_000, 0, 0, 0], "it goes in parts");
    script.run(push("q", Some(Right), 1));
    script.pass(1_000);
    assert_eq!(script.list("q", 0, -1), [0]);
}

#[test]
fn deleted_messages_keep_their_offsets_until_they_are_at_the_front() {
    let mut script = Script::newest();
    script.run(push("s", None, 8));
    assert_eq!(script.delete_from_stream(&[1, 2, 2, 5, 9]), 3);
    assert_eq!(script.undeleted(false, 3), [0, 3, 4]);
    assert_eq!(script.undeleted(true, 4), [7, 6, 4, 3]);
    assert_eq!(script.delete_from_stream(&[0]), 1);
    assert_eq!(script.queue("s").stream.unwrap().first_offset, Offset(3));
    assert_eq!(script.count(trim_stream(Keep::Newest(2))), 2);
    let stream = script.queue("s").stream.unwrap();
    assert_eq!((stream.first_offset, stream.kept()), (Offset(6), 2));
}
