use bytes::Bytes;
use ticketrail_core::event::SessionEnd;
use ticketrail_core::{
    BodyRef, BootId, Entry, Event, Fence, Grant, LeaseTime, MessageId, NodeId, Offset, Outcome,
    Position, Stamps, WallTime,
};
use ticketrail_proto::stored::{Bodies, Origin};

use super::sessions::{Resynced, SessionSnapshot};
use super::*;

const OWNER: Owner = Owner {
    node: NodeId(1),
    boot: BootId(7),
    connection: 0,
};

fn apply(hub: &Hub, index: u64, term: u64, origins: &[Option<Origin>]) {
    let outcomes = vec![Outcome::Done; origins.len()];
    hub.applied(
        &State::new(),
        AppliedEntry {
            index,
            term,
            payload: &Bytes::new(),
            bodies: Bodies::default(),
            entry: &Entry {
                stamps: Stamps::default(),
                commands: Vec::new(),
                acts: Vec::new(),
            },
            origins,
            outcomes: &outcomes,
            events: &[],
            trace: &[],
            replaying: false,
        },
    );
}

/// Applies entry 10.
fn apply_events(hub: &Hub, events: &[Event], replaying: bool) {
    hub.applied(
        &State::new(),
        AppliedEntry {
            index: 10,
            term: 4,
            payload: &Bytes::new(),
            bodies: Bodies::default(),
            entry: &Entry {
                stamps: Stamps::default(),
                commands: Vec::new(),
                acts: Vec::new(),
            },
            origins: &[],
            outcomes: &[],
            events,
            trace: &[],
            replaying,
        },
    );
}

fn origin(boot: u64, correlation: u64) -> Option<Origin> {
    Some(Origin {
        node: NodeId(1),
        boot: BootId(boot),
        correlation,
    })
}

#[tokio::test]
async fn a_command_is_answered_by_its_own_applied_entry() {
    let hub = Hub::new(OWNER);
    let (correlation, answer) = hub.wait(None);
    assert!(hub.hand_over(correlation, 3));
    apply(
        &hub,
        10,
        3,
        &[None, origin(6, correlation), origin(7, correlation)],
    );
    match answer.await.unwrap() {
        Answer::Applied(applied) => {
            assert_eq!(
                applied.position,
                Position {
                    index: 10,
                    place: 2
                }
            );
        }
        Answer::Lost | Answer::Unknown => panic!("it was applied"),
    }
}

#[tokio::test]
async fn a_command_is_lost_only_when_a_later_term_comes_without_it() {
    let hub = Hub::new(OWNER);
    let (old, mut old_answer) = hub.wait(None);
    let (new, mut new_answer) = hub.wait(None);
    let (queued, mut queued_answer) = hub.wait(None);
    assert!(hub.hand_over(old, 3));
    assert!(hub.hand_over(new, 4));
    apply(&hub, 10, 3, &[]);
    assert!(
        old_answer.try_recv().is_err(),
        "the term may still bring it"
    );
    apply(&hub, 11, 4, &[]);
    assert!(matches!(old_answer.try_recv(), Ok(Answer::Lost)));
    assert!(
        new_answer.try_recv().is_err(),
        "its own term has just begun"
    );
    assert!(
        queued_answer.try_recv().is_err(),
        "it is not on its way yet"
    );
    assert!(!hub.hand_over(queued, 3), "that term is over");
    assert!(matches!(queued_answer.try_recv(), Ok(Answer::Lost)));
}

#[tokio::test]
async fn giving_up_tells_whether_it_may_have_been_proposed() {
    let hub = Hub::new(OWNER);
    let (queued, _answer) = hub.wait(None);
    assert!(hub.give_up(queued), "surely not proposed");
    assert!(!hub.hand_over(queued, 1), "nobody waits any more");
    let (handed, _answer) = hub.wait(None);
    assert!(hub.hand_over(handed, 1));
    assert!(!hub.give_up(handed), "may be proposed");
}

/// A restarted node's log may end in entries that no other node has. A new leader overwrites them with entries that look replayed,
/// but may concern consumers that have reconnected since the restart.
#[tokio::test]
async fn a_session_of_this_boot_hears_of_entries_that_look_replayed() {
    let hub = Hub::new(OWNER);
    let owner = Owner {
        connection: 3,
        ..OWNER
    };
    let mut events = hub.serve(SessionId(1), owner.connection, 4);
    let ended = Event::SessionEnded {
        session: SessionId(1),
        owner,
        why: SessionEnd::GraceOver,
    };
    apply_events(&hub, &[ended], true);
    let told = events.try_recv();
    assert!(matches!(told, Ok(SessionEvent::Ended(_))), "{told:?}");
}

#[tokio::test]
async fn a_snapshot_leaves_those_in_doubt_whose_entry_it_may_have_passed_over() {
    let hub = Hub::new(OWNER);
    let (handed, mut handed_answer) = hub.wait(None);
    let (later, mut later_answer) = hub.wait(None);
    let (_queued, mut queued_answer) = hub.wait(None);
    assert!(hub.hand_over(handed, 3));
    assert!(hub.hand_over(later, 4));
    let replaced = Replaced { index: 50, term: 3 };
    hub.replaced(&State::new(), replaced);
    assert!(matches!(handed_answer.try_recv(), Ok(Answer::Unknown)));
    assert!(later_answer.try_recv().is_err(), "its term comes after");
    assert!(
        queued_answer.try_recv().is_err(),
        "it was never handed over"
    );
    assert_eq!(hub.applied_term(), 3);
}

#[tokio::test]
async fn a_session_that_a_snapshot_does_not_know_is_told_so() {
    let hub = Hub::new(OWNER);
    let mut events = hub.serve(SessionId(5), 1, 4);
    hub.replaced(&State::new(), Replaced { index: 50, term: 3 });
    let gone = matches!(
        events.recv().await,
        Some(SessionEvent::Resynced(Resynced {
            index: 50,
            now: SessionSnapshot::Gone,
            ..
        }))
    );
    assert!(gone);
}

/// Whether the hub caches entry 10 if that entry grants `owner` a message that was published in entry `published_in`.
fn is_kept_decoded(owner: Owner, published_in: u64) -> bool {
    let position = Position {
        index: published_in,
        place: 0,
    };
    let grant = Grant {
        queue: QueueId(1),
        first_offset: Offset(1),
        count: 1,
        first_fence: Fence(1),
        first_message_id: MessageId(1),
        body: BodyRef { position, item: 0 },
        delivery_count: 1,
        deadline: LeaseTime(1_000),
        published_at: WallTime(0),
        deaths: Vec::new(),
        delivered_before: false,
    };
    let (hub, session) = (Hub::new(OWNER), SessionId(1));
    apply_events(
        &hub,
        &[Event::Delivered {
            session,
            owner,
            grant,
        }],
        false,
    );
    hub.recent.get(10).is_some()
}

#[tokio::test]
async fn an_entry_stays_decoded_only_where_its_messages_are_delivered() {
    let elsewhere = Owner {
        node: NodeId(2),
        ..OWNER
    };
    assert!(is_kept_decoded(OWNER, 10));
    assert!(!is_kept_decoded(elsewhere, 10));
    assert!(!is_kept_decoded(OWNER, 9));
}
