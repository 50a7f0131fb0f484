//! Sessions and producers belong to their users.

use std::vec;

use super::users::{create as create_user, delete};
use crate::command::*;
use crate::stories::script::*;
use crate::*;

const SHOP: UserId = UserId(1);
const STRANGER: UserId = UserId(2);

/// A cluster with the users `shop` and `stranger`, and the queue `q`.
fn with_users() -> Script {
    let mut script = Script::newest();
    script.run(create("q", QueueSettings::default()));
    script.run(create_user("shop", 1, &[]));
    script.run(create_user("stranger", 2, &[]));
    script
}

fn attach_as(user: UserId, connection: u64) -> Command {
    let Command::AttachConsumer(attach) = attach("q", 1, 9) else {
        unreachable!("an attach is one");
    };
    Command::AttachConsumer(AttachConsumer {
        user,
        owner: owner(connection),
        ..attach
    })
}

fn open(user: UserId, fresh_id: u128, may_take_over: bool) -> Command {
    Command::OpenProducer(OpenProducer {
        namespace: "default".into(),
        name: Some("importer".into()),
        fresh_id: ProducerId(fresh_id),
        expected: None,
        user,
        may_take_over,
    })
}

impl Script {
    /// The user and the epoch of producer 1.
    fn importer(&self) -> (UserId, u32) {
        let producer = self.state.producer("default", ProducerId(1)).unwrap();
        (producer.user, producer.epoch)
    }

    /// Why the first message of producer 1 is refused, if it is.
    fn publish_as(&mut self, user: UserId, epoch: u32) -> Option<Rejection> {
        let mut publish = publish("q", 1).publish().unwrap().clone();
        publish.producer = Some(ProducerSequence {
            id: ProducerId(1),
            epoch,
            first_sequence: 1,
            digests: vec![7],
            former_digests: vec![],
            user,
        });
        match self.run(Command::Publish(publish)) {
            Outcome::Published { mut refused, .. } => refused.pop().map(|item| item.rejection),
            other => panic!("{other:?}"),
        }
    }
}

#[test]
fn only_its_user_resumes_a_session() {
    let mut script = with_users();
    script.run(publish("q", 2));
    script.run(attach_as(SHOP, 1));
    for other in [STRANGER, UserId::ANONYMOUS] {
        assert_eq!(
            script.refused(attach_as(other, 2)),
            Rejection::SessionNotFound
        );
    }
    let outcome = script.run(attach_as(SHOP, 2));
    assert!(matches!(outcome, Outcome::Attached { resumed: true, .. }));
    let session = script.state.session(SessionId(1)).unwrap();
    assert_eq!((session.user, session.held), (SHOP, 2));
}

#[test]
fn another_user_can_neither_fence_a_producer_nor_publish_with_it() {
    let mut script = with_users();
    script.run(open(SHOP, 1, false));
    for other in [STRANGER, UserId::ANONYMOUS] {
        let name = "importer".into();
        assert_eq!(
            script.refused(open(other, 2, false)),
            Rejection::ProducerOfOtherUser { name }
        );
        assert_eq!(
            script.publish_as(other, 1),
            Some(Rejection::UnknownProducer)
        );
    }
    assert_eq!(script.publish_as(SHOP, 1), None);
    assert_eq!(
        script.publish_as(STRANGER, 1),
        Some(Rejection::UnknownProducer)
    );
}

#[test]
fn a_name_passes_on_from_anonymous_from_a_deleted_user_and_by_a_take_over() {
    let mut script = with_users();
    script.run(open(UserId::ANONYMOUS, 1, false));
    script.run(open(SHOP, 2, false));
    assert_eq!(script.importer(), (SHOP, 2));
    let fenced = Rejection::ProducerFenced { current_epoch: 2 };
    assert_eq!(script.publish_as(UserId::ANONYMOUS, 1), Some(fenced));
    script.run(open(STRANGER, 3, true));
    assert_eq!(script.importer(), (STRANGER, 3));
    script.run(delete("stranger"));
    script.run(open(SHOP, 4, false));
    assert_eq!(script.importer(), (SHOP, 4));
}
