//! Tests of per-key ordering in a work queue: rules 1 to 7 of `group/keys.rs`. `keys_prefetch` and `keys_in_groups` test the other rules.

use std::format;
use std::string::String;
use std::vec;
use std::vec::Vec;

use crate::command::*;
use crate::row::StoredSpan;
use crate::stories::script::*;
use crate::stories::streams::{purge, update};
use crate::*;

pub(super) const ACK: SettleKind = SettleKind::Ack;
pub(super) const NACK: SettleKind = SettleKind::Nack { delay_ms: None };
pub(super) const REJECT: SettleKind = SettleKind::Reject;
pub(super) const NOTHING: [&str; 0] = [];

pub(super) fn nack_for(ms: u64) -> SettleKind {
    SettleKind::Nack { delay_ms: Some(ms) }
}

pub(super) fn hash(key: char) -> KeyHash {
    KeyHash::new(key.into())
}

/// A publish with one message per character of `keys`. The character is the message's key; `-` means no key.
pub(super) fn keyed(queue: &str, keys: &str) -> Command {
    keyed_with(queue, keys, |_| {})
}

pub(super) fn keyed_with(queue: &str, keys: &str, change: impl FnOnce(&mut Publish)) -> Command {
    let Command::Publish(mut publish) = publish(queue, keys.len() as u32) else {
        unreachable!("a publish is one");
    };
    let key = |key| (key != '-').then(|| hash(key));
    publish.keys = keys.chars().map(key).collect();
    change(&mut publish);
    Command::Publish(publish)
}

pub(super) fn holding(settings: QueueSettings) -> QueueSettings {
    QueueSettings {
        on_key_failure: OnKeyFailure::Hold,
        ..settings
    }
}

/// A cluster with the queue `q`.
pub(super) fn with_q(settings: QueueSettings) -> Script {
    let mut script = Script::newest();
    script.run(create("q", settings));
    script
}

impl Script {
    /// The offsets of what a `Receive` gets, in its order.
    pub(super) fn take(&mut self, queue: &str, max: u32) -> Vec<u64> {
        self.take_several(queue, max, 1)
    }

    pub(super) fn take_several(&mut self, queue: &str, max: u32, key_prefetch: u32) -> Vec<u64> {
        let attempt = format!("{}", self.state.applied_index());
        let mut command = receive(queue, max, &attempt);
        if let Command::Receive(receive) = &mut command {
            receive.key_prefetch = key_prefetch;
        }
        let Outcome::Received { grants } = self.run(command) else {
            panic!("not received");
        };
        let offsets =
            |grant: &Grant| grant.first_offset.0..grant.first_offset.0 + grant.count as u64;
        grants.iter().flat_map(offsets).collect()
    }

    /// Settles the current lease of a message.
    pub(super) fn end(&mut self, queue: &str, at: u64, kind: SettleKind) {
        let queue = self.queue(queue).id;
        let (first, lease) = self.state.queues[&queue]
            .group
            .lease_of(Offset(at))
            .unwrap();
        let fence = lease.first_fence.0 + at - first.0;
        let range = SettleRange {
            queue,
            ..range(at, 1, fence, kind)
        };
        assert_eq!(self.settle(vec![range]), NOTHING);
    }

    /// Receives and acknowledges one message after the other. Returns their offsets.
    pub(super) fn drain(&mut self, queue: &str) -> Vec<u64> {
        let mut order = Vec::new();
        while let [at] = self.take(queue, 1)[..] {
            self.end(queue, at, ACK);
            order.push(at);
        }
        order
    }

    /// Returns the queue's `[keys, waiting_for_key, held_keys]`, and asserts that a restored state reports the same counts.
    pub(super) fn key_counts(&self, queue: &str) -> [u64; 3] {
        let counts = |state: &State| {
            let view = state.queue("default", queue).unwrap();
            let waiting = state.waiting_keys(view.id, None, usize::MAX);
            ([view.keys, view.waiting_for_key, view.held_keys], waiting)
        };
        let restored = State::restore(self.state.rows()).unwrap();
        assert_eq!(counts(&restored), counts(&self.state));
        counts(&self.state).0
    }

    /// Simulates a restart by restoring the state from its rows.
    pub(super) fn restart(&mut self) {
        self.state = State::restore(self.state.rows()).unwrap();
    }

    fn at(&self, offset: u64) -> MessageAt {
        let (queue, offset) = (self.queue("q").id, Offset(offset));
        let message = self.state.peek(queue, None, offset, 1)[0].message_id;
        MessageAt {
            queue,
            offset,
            message,
        }
    }

    /// Deletes a message of `q`, or moves it.
    pub(super) fn remove(&mut self, offset: u64, to: Option<&str>) {
        let MessageAt {
            offset, message, ..
        } = self.at(offset);
        let outcome = self.run(Command::RemoveMessages(RemoveMessages {
            namespace: "default".into(),
            queue: "q".into(),
            messages: vec![MessageRef { offset, message }],
            to_queue: to.map(String::from),
        }));
        let outcomes = vec![Removal::Done];
        assert_eq!(outcome, Outcome::Removed { outcomes });
    }

    /// Publishes to `q` in the place of one of its messages.
    pub(super) fn correct(&mut self, offset: u64, keys: &str) {
        let takes = Some(Taken::Message(self.at(offset)));
        let outcome = self.run(keyed_with("q", keys, |publish| publish.takes = takes));
        assert!(matches!(outcome, Outcome::Published { refused, .. } if refused.is_empty()));
    }
}

/// A queue `q` with the dead-letter target `dead` and messages keyed `aaab`. The first was rejected and parked, and blocks key `a`.
fn with_held() -> Script {
    let mut script = with_q(holding(dead_to("dead", 2)));
    script.run(create("dead", impatient()));
    script.run(keyed("q", "aaab"));
    assert_eq!(script.take("q", 1), [0]);
    script.end("q", 0, REJECT);
    assert_eq!(script.events[0], "q1 gives up 1: Rejected, Parked");
    script
}

#[test]
fn one_message_of_each_key_is_granted_and_those_without_one_pass() {
    let mut script = with_q(impatient());
    script.run(keyed("q", "aab-ba-"));
    assert_eq!(
        (script.queue("q").ready, script.key_counts("q")),
        (7, [2, 3, 0])
    );
    assert_eq!(script.take("q", 9), [0, 2, 3, 6]);
    assert!(!script.queue("q").receivable);
    script.run(keyed("q", "a"));
    assert_eq!(script.events, NOTHING);
    script.end("q", 2, ACK);
    assert_eq!(script.events, ["q1 ready"]);
    script.end("q", 0, ACK);
    assert_eq!(script.drain("q"), [1, 4, 5, 7]);
    assert_eq!(script.key_counts("q"), [0, 0, 0]);
    assert!(script.queue("q").receivable);
}

#[test]
fn any_consumer_gets_the_next_one() {
    let mut script = with_q(impatient());
    script.run(attach("q", 1, 5));
    script.run(attach("q", 2, 5));
    script.run(keyed("q", "aaa"));
    assert_eq!(script.events, ["s1 gets 0@1 x1"]);
    script.end("q", 0, ACK);
    assert_eq!(script.events, ["s2 gets 1@2 x1"]);
    script.run(detach(2, true));
    assert_eq!(
        script.events,
        ["s2 loses 1", "s2 ends Closed", "s1 gets 1@3 x1"]
    );
}

#[test]
fn a_key_stays_busy_across_retries_lapses_and_restarts() {
    let mut script = with_q(impatient());
    script.run(keyed("q", "aa"));
    script.take("q", 9);
    script.end("q", 0, nack_for(2_000));
    script.restart();
    assert_eq!(script.take("q", 9), []);
    script.pass(2_000);
    assert_eq!(script.take("q", 9), [0]);
    script.pass(limits::LEASE_MS_DEFAULT);
    assert_eq!(script.key_counts("q"), [1, 1, 0]);
    // The message has not been delivered to anyone else, so a late ack is accepted.
    assert_eq!(script.settle(vec![range(0, 1, 2, ACK)]), NOTHING);
    assert_eq!(script.drain("q"), [1]);
}

#[test]
fn order_beats_priority_and_a_key_ranks_by_its_head() {
    let mut script = with_q(impatient());
    for (keys, priority) in [("a", 1), ("a", 9), ("b", 5), ("-", 0), ("b", 0)] {
        script.run(keyed_with("q", keys, |p| p.runs[0].priority = priority));
    }
    assert_eq!(script.drain("q"), [2, 0, 1, 3, 4]);
}

#[test]
fn a_delayed_message_joins_when_due_behind_the_head_and_before_later_ones() {
    let mut script = with_q(impatient());
    script.run(keyed_with("q", "ab", |p| p.runs[0].timing.delay_ms = 500));
    assert_eq!(script.key_counts("q"), [0, 0, 0]);
    script.run(keyed("q", "aa"));
    script.pass(500);
    assert_eq!(script.key_counts("q"), [2, 2, 0]);
    assert_eq!(script.drain("q"), [1, 2, 0, 3]);
}

#[test]
fn what_waits_expires_and_an_expired_head_frees_its_key() {
    let mut script = with_q(holding(impatient()));
    for (keys, ttl_ms) in [("a", None), ("ab", Some(500)), ("ab", None)] {
        script.run(keyed_with("q", keys, |p| p.runs[0].timing.ttl_ms = ttl_ms));
    }
    assert_eq!(script.take("q", 1), [0]);
    script.pass(500);
    assert_eq!(script.queue("q").counters.expired, 2);
    assert_eq!(script.key_counts("q"), [2, 1, 0]);
    assert_eq!(script.drain("q"), [4]);
}

#[test]
fn what_waits_is_shown_deleted_moved_and_purged_as_ready() {
    let mut script = with_q(impatient());
    script.run(create("other", impatient()));
    script.run(keyed("other", "a"));
    script.run(keyed("q", "aaaaabb"));
    assert_eq!(script.take("q", 1), [0]);
    let ready = Some(MessageState::Ready);
    assert_eq!(script.state.peek(QueueId(1), ready, Offset(0), 9).len(), 6);
    script.remove(2, None);
    script.remove(3, Some("other"));
    assert_eq!(script.key_counts("other"), [1, 1, 0]);
    assert_eq!(script.key_counts("q"), [2, 3, 0]);
    script.run(purge("q", false));
    assert_eq!(
        (script.counts("q"), script.key_counts("q")),
        ([0, 0, 1, 0], [1, 0, 0])
    );
    script.run(keyed("q", "ab"));
    assert_eq!(script.take("q", 9), [8]);
}

#[test]
fn a_limit_drops_the_oldest_though_it_waits() {
    let mut script = with_q(QueueSettings {
        max_messages: Some(3),
        overflow: Overflow::DropHead,
        ..impatient()
    });
    script.run(keyed("q", "aab"));
    assert_eq!(script.take("q", 1), [0]);
    script.run(keyed("q", "a"));
    script.end("q", 0, ACK);
    assert_eq!(script.drain("q"), [2, 3]);
}

#[test]
fn by_default_a_key_goes_on_and_its_dead_letters_keep_their_order() {
    let mut script = with_q(dead_to("dead", 1));
    script.run(keyed("q", "aaa"));
    for (at, kind) in [(0, REJECT), (1, NACK)] {
        assert_eq!(script.take("q", 9), [at]);
        script.end("q", at, kind);
    }
    assert_eq!(
        (script.counts("q"), script.key_counts("q")),
        ([1, 0, 0, 2], [1, 0, 0])
    );
    script.run(create("dead", impatient()));
    assert_eq!(script.key_counts("dead"), [1, 1, 0]);
    assert_eq!(script.job("dead", redrive(None), 9), (2, 0));
    assert_eq!(script.drain("q"), [2, 3, 4]);
}

#[test]
fn a_parked_message_that_is_redriven_joins_behind_the_head() {
    let mut script = with_q(dead_to("missing", 1));
    script.run(keyed("q", "aaa"));
    script.take("q", 9);
    script.end("q", 0, REJECT);
    script.job("q", redrive(None), 9);
    assert_eq!(script.drain("q"), [1, 0, 2]);
}

#[test]
fn a_held_message_keeps_its_key_until_it_is_redriven() {
    let mut script = with_held();
    assert_eq!(script.key_counts("q"), [2, 2, 1]);
    assert_eq!(script.drain("q"), [3]);
    script.job("q", redrive(None), 9);
    assert_eq!(script.key_counts("q"), [1, 2, 0]);
    script.job("q", JobTask::Undo { job: JobId(1) }, 9);
    assert_eq!(
        (script.counts("dead"), script.key_counts("q")),
        ([0; 4], [1, 2, 1])
    );
    script.job("q", redrive(None), 9);
    assert_eq!(script.drain("q"), [0, 1, 2]);
}

#[test]
fn the_last_delivery_holds_too_and_others_go_to_the_target_past_it() {
    let mut script = with_q(holding(dead_to("dead", 1)));
    script.run(keyed("q", "a-a"));
    assert_eq!(script.take("q", 9), [0, 1]);
    script.pass(limits::LEASE_MS_DEFAULT);
    script.run(create("dead", impatient()));
    assert_eq!(
        (script.counts("q"), script.counts("dead")),
        ([1, 0, 0, 1], [1, 0, 0, 0])
    );
    assert_eq!(script.state.next_deadline(), None);
    assert!(script.state.is_held(QueueId(1), Offset(0)));
    // A late ack from the slow worker removes the parked message and unblocks its key.
    assert_eq!(script.settle(vec![range(0, 1, 1, ACK)]), NOTHING);
    assert_eq!(script.drain("q"), [2]);
}

#[test]
fn a_held_message_that_is_deleted_or_moved_frees_its_key() {
    for to in [None, Some("dead")] {
        let mut script = with_held();
        script.remove(0, to);
        assert_eq!(script.key_counts("q"), [2, 1, 0]);
        assert_eq!(script.drain("q"), [1, 2, 3]);
    }
}

#[test]
fn a_correction_with_the_same_key_takes_the_place_of_the_held_message() {
    let mut script = with_held();
    script.correct(0, "baa");
    assert_eq!(script.take("q", 9), [3, 5]);
    script.end("q", 5, NACK);
    script.restart();
    assert_eq!(script.drain("q"), [5, 1, 2, 6]);

    let mut script = with_held();
    script.correct(0, "c");
    assert_eq!(script.drain("q"), [1, 2, 3, 4]);
}

#[test]
fn going_on_applies_to_later_failures_only() {
    let mut script = with_held();
    let changes = QueueChanges {
        on_key_failure: Some(OnKeyFailure::GoOn),
        ..QueueChanges::default()
    };
    script.run(update("q", changes));
    assert_eq!(script.key_counts("q"), [2, 2, 1]);
    script.job("q", redrive(None), 9);
    assert_eq!(script.take("q", 1), [0]);
    script.end("q", 0, REJECT);
    assert_eq!(
        (script.queue("dead").ready, script.key_counts("q")),
        (1, [2, 1, 0])
    );
}

#[test]
fn keys_that_wait_are_listed_in_pages() {
    let mut script = with_q(holding(impatient()));
    script.run(keyed("q", "abcd"));
    script.take("q", 1);
    script.pass(100);
    script.end("q", 0, REJECT);
    script.pass(100);
    script.run(keyed("q", "cdc"));
    let view = |key, head, waiting, since: Option<u64>, is_held| KeyView {
        key: hash(key),
        head: Offset(head),
        waiting,
        since: since.map(WallTime),
        is_held,
    };
    let (state, q) = (&script.state, QueueId(1));
    let first = [
        view('a', 0, 0, Some(100), true),
        view('c', 2, 2, Some(200), false),
    ];
    assert_eq!(state.waiting_keys(q, None, 2), first);
    let rest = [view('d', 3, 1, Some(200), false)];
    assert_eq!(state.waiting_keys(q, Some(hash('c')), 2), rest);
    assert_eq!(state.key(q, hash('b')), Some(view('b', 1, 0, None, false)));
    assert_eq!(state.key(q, hash('e')), None);
}

#[test]
fn a_deleted_queue_leaves_no_row_of_its_keys() {
    let mut script = with_held();
    script.run(keyed("q", "b"));
    assert_eq!(script.take_several("q", 9, 2), [3, 4]);
    script.run(crate::stories::groups::delete("q"));
    assert_eq!(script.state.live_bodies(), []);
}

#[test]
fn rows_with_two_heads_of_a_key_or_with_none_are_no_state() {
    let mut script = with_q(impatient());
    script.run(keyed("q", "aba"));
    for keys in [[1, 1, 1], [1, 2, 3]] {
        let span = |at: u8| StoredSpan {
            at,
            count: 1,
            value: keys[usize::from(at)],
        };
        let rows = script.state.rows().into_iter().map(|(key, row)| match key {
            RowKey::KeySpans(..) => (key, Row::Spans((0..3).map(span).collect())),
            _ => (key, row),
        });
        assert!(State::restore(rows).is_err());
    }
}
