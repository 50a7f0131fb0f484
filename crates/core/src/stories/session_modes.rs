//! Sessions that are bound, sole or passive, take plain turns, or fetch single messages.

use std::vec;

use crate::command::*;
use crate::stories::script::*;
use crate::*;

/// Attaches session `id` to `q` with a prefetch of 10, after `change` has edited the command.
pub(super) fn attach_with(id: u64, change: impl FnOnce(&mut AttachConsumer)) -> Command {
    let mut command = attach("q", id, 10);
    if let Command::AttachConsumer(attach) = &mut command {
        change(attach);
    }
    command
}

pub(super) fn cancel(id: u64) -> Command {
    Command::SetPrefetch(SetPrefetch {
        session: SessionId(id.into()),
        owner: owner(id),
        prefetch: 0,
        prefetch_bytes: None,
        passive: true,
    })
}

fn fetch(id: u64) -> Command {
    fetch_at(id, &[])
}

fn fetch_at(id: u64, offsets: &[u64]) -> Command {
    Command::Fetch(Fetch {
        session: SessionId(id.into()),
        owner: owner(id),
        offsets: offsets.iter().copied().map(Offset).collect(),
    })
}

#[test]
fn a_bound_session_keeps_its_leases_exactly_as_long_as_its_connection() {
    let mut script = Script::newest_with(impatient());
    let bound = attach_with(1, |c| c.mode.bound = true);
    script.run(bound.clone());
    script.run(publish("q", 2));
    assert!(script.pass(3 * limits::LEASE_MS_DEFAULT).is_empty());
    assert!(matches!(
        script.run(bound),
        Outcome::Attached { resumed: true, .. }
    ));
    let elsewhere = attach_with(1, |c| c.owner = owner(2));
    assert_eq!(script.refused(elsewhere), Rejection::SessionNotFound);
    script.run(detach(1, false));
    assert_eq!(
        script.events,
        ["s1 loses 0-1", "s1 ends GraceOver", "q1 ready"]
    );
    assert_eq!(in_words(&script.receive("q", 2, "a")), ["0-1@3 x2"]);
}

#[test]
fn plain_turns_have_one_message_while_few_are_ready() {
    let mut script = Script::newest_with(impatient());
    for id in [1, 2] {
        script.run(attach_with(id, |c| c.mode.plain_turns = true));
    }
    script.run(publish("q", 3));
    assert_eq!(
        script.events,
        ["s1 gets 0@1 x1", "s2 gets 1@2 x1", "s1 gets 2@3 x1"]
    );
    script.run(publish("q", 17));
    assert_eq!(script.events, ["s2 gets 3-11@4 x1", "s1 gets 12-19@13 x1"]);
}

#[test]
fn isolation_does_not_hold_up_plain_turns() {
    let mut script = Script::newest_with(impatient());
    script.run(publish("q", 3));
    script.isolate("q", 3);
    script.run(attach_with(1, |c| c.mode.plain_turns = true));
    script.run(publish("q", 1));
    assert_eq!(script.counts("q"), [0, 0, 4, 0]);
}

#[test]
fn a_sole_consumer_excludes_others_until_it_is_cancelled() {
    let mut script = Script::newest_with(impatient());
    let in_use = Rejection::QueueInUse {
        queue: "q".into(),
        consumers: 1,
    };
    script.run(attach_with(1, |c| c.mode.sole = true));
    script.state = State::restore(script.state.rows()).unwrap();
    assert_eq!(script.refused(attach("q", 2, 1)), in_use);
    script.run(cancel(1));
    script.run(attach("q", 2, 1));
    assert_eq!(
        script.refused(attach_with(3, |c| c.mode.sole = true)),
        in_use
    );
    let delete = Command::DeleteQueue(DeleteQueue {
        namespace: "default".into(),
        queue: "q".into(),
        if_empty: false,
        if_unused: true,
        ignores_leased: false,
    });
    assert_eq!(script.refused(delete.clone()), in_use);
    script.run(cancel(2));
    assert!(matches!(script.run(delete), Outcome::Deleted { .. }));
}

#[test]
fn the_next_single_active_consumer_begins_when_the_cancelled_one_has_settled() {
    let mut script = Script::newest_with(QueueSettings {
        single_active_consumer: true,
        ..impatient()
    });
    script.run(publish("q", 2));
    script.run(attach("q", 1, 1));
    script.run(attach("q", 2, 1));
    script.run(cancel(1));
    assert_eq!(script.counts("q"), [1, 0, 1, 0]);
    script.settle(vec![range(0, 1, 1, SettleKind::Ack)]);
    assert_eq!(script.events, ["s2 gets 1@2 x1"]);
}

#[test]
fn a_higher_priority_with_plain_turns_becomes_active_when_the_other_has_settled() {
    for (plain_turns, next) in [(false, "s1 gets 1@2 x1"), (true, "s2 gets 1@2 x1")] {
        let mut script = Script::newest_with(QueueSettings {
            single_active_consumer: true,
            ..impatient()
        });
        script.run(publish("q", 2));
        script.run(attach("q", 1, 1));
        script.run(attach_with(2, |c| {
            (c.mode.plain_turns, c.priority) = (plain_turns, 1)
        }));
        assert_eq!(script.counts("q"), [1, 0, 1, 0]);
        script.settle(vec![range(0, 1, 1, SettleKind::Ack)]);
        assert_eq!(script.events, [next]);
    }
}

#[test]
fn a_passive_session_gets_only_what_it_fetches() {
    let mut script = Script::newest_with(impatient());
    let fetched = |granted, ready| Outcome::Fetched { granted, ready };
    script.run(attach_with(1, |c| c.mode.passive = true));
    assert_eq!(script.run(fetch(1)), fetched(false, 0));
    script.run(publish("q", 3));
    script.run(prefetch(1, 5));
    assert_eq!(script.run(fetch(1)), fetched(true, 2));
    assert_eq!(script.events, ["s1 gets 0@1 x1"]);
    assert_eq!(script.queue("q").consumers, 0);
    assert_eq!(script.refused(fetch(2)), Rejection::SessionNotFound);
}

#[test]
fn a_fetch_by_offsets_passes_other_messages_and_keeps_the_order_of_keys() {
    let mut script = Script::newest_with(impatient());
    let fetched = |granted, ready| Outcome::Fetched { granted, ready };
    script.run(attach_with(1, |c| c.mode.passive = true));
    script.run(crate::stories::keys::keyed("q", "aa--"));
    assert_eq!(script.run(fetch_at(1, &[3, 1, 3, 9])), fetched(true, 3));
    assert_eq!(script.events, ["s1 gets 3@1 x1"]);
    assert_eq!(script.run(fetch_at(1, &[3])), fetched(false, 3));
    let fetchable = |from| script.state.fetchable(script.queue("q").id, Offset(from));
    assert_eq!(fetchable(1), Some(Offset(2)..Offset(3)));
    assert_eq!(fetchable(3), None);
    let refused = script.refused(fetch_at(1, &[0; limits::FETCH_OFFSETS_MAX + 1]));
    assert!(matches!(refused, Rejection::InvalidField { .. }));
}

#[test]
fn a_bound_session_keeps_the_other_messages_of_a_key_when_it_rejects_one() {
    let mut script = Script::newest_with(impatient());
    script.run(attach_with(1, |c| {
        (c.mode.bound, c.key_prefetch) = (true, 9)
    }));
    script.run(crate::stories::keys::keyed("q", "aaaa"));
    let reject = |at| range(at, 1, at + 1, SettleKind::Reject);
    assert!(script.settle(vec![reject(0), reject(2)]).is_empty());
    assert_eq!(script.counts("q"), [0, 0, 2, 0]);
    let ack = |at| range(at, 1, at + 1, SettleKind::Ack);
    assert!(script.settle(vec![ack(1), ack(3)]).is_empty());
}

#[test]
fn a_fetch_ends_the_wait_for_an_isolated_message() {
    let mut script = Script::newest_with(impatient());
    script.run(publish("q", 1));
    script.isolate("q", 1);
    script.run(attach("q", 1, 10));
    script.run(publish("q", 2));
    assert_eq!(script.counts("q"), [2, 0, 1, 0]);
    script.run(fetch(1));
    assert_eq!(script.counts("q"), [0, 0, 3, 0]);
}

#[test]
fn a_released_message_was_delivered_before() {
    let mut script = Script::newest_with(impatient());
    script.run(publish("q", 3));
    script.work("q", 2, SettleKind::Release { delay_ms: 0 }, "");
    let grants = script.receive("q", 3, "a");
    assert_eq!(in_words(&grants), ["0-1@3 x1", "2@5 x1"]);
    assert!(grants[0].delivered_before && !grants[1].delivered_before);
    assert_eq!(script.receive("q", 3, "a"), grants);
}
