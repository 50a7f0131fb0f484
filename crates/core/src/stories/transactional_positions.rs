//! The positions that a transaction sets when it is committed.

use std::string::String;
use std::vec;

use crate::TransactionalRefusal::*;
use crate::command::*;
use crate::stories::groups::delete;
use crate::stories::memberships::{member, stable};
use crate::stories::partitions::*;
use crate::stories::positions::commit;
use crate::stories::script::*;
use crate::stories::streams::*;
use crate::stories::transactional::*;
use crate::*;

impl Producer {
    /// A position of the group `g` in partition 0.
    fn position(&mut self, member: Option<MemberRef>, offset: u64) -> Command {
        let position = NewPosition {
            partition: 0,
            offset,
            metadata: String::new(),
            epoch: None,
        };
        Command::AddPositions(AddPositions {
            id: self.id.clone(),
            producer: self.own,
            origin: self.next_origin(),
            group: "g".into(),
            member,
            positions: [("s".into(), vec![position])].into(),
            idle_expiry_ms: None,
        })
    }
}

impl Script {
    /// That position, and whether another one is pending; `None` without the group.
    fn position(&self) -> Option<(Option<u64>, bool)> {
        let group = self.state.find_queue("default", &of_s("g")).ok()?;
        let set = self.state.position(group, 0).map(|row| row.offset);
        Some((set, self.state.has_pending_position(group, 0)))
    }
}

/// A transaction that has the position 5.
fn pending() -> (Script, Producer) {
    let mut script = topic(2, for_ever());
    let mut producer = Producer::start(&mut script, "a");
    script.run_all([producer.add(&[]), producer.position(None, 5)]);
    (script, producer)
}

#[test]
fn the_commit_sets_the_last_position_and_an_abort_none() {
    let (mut script, mut producer) = pending();
    script.run(producer.position(None, 6));
    script.restart();
    assert_eq!(script.position(), Some((None, true)));
    script.run(producer.end(true));
    assert_eq!(script.position(), Some((Some(6), false)));
    script.run_all([producer.add(&[]), producer.position(None, 9)]);
    script.run(producer.end(false));
    assert_eq!(script.position(), Some((Some(6), false)));
}

#[test]
fn the_last_abort_deletes_a_group_that_has_no_position() {
    let (mut script, mut first) = pending();
    let mut second = Producer::start(&mut script, "b");
    script.run_all([second.add(&[]), second.position(None, 7), first.end(false)]);
    assert_eq!(script.position(), Some((None, true)));
    script.run(second.end(false));
    assert_eq!(script.position(), None);
}

#[test]
fn a_commit_passes_over_a_newer_position_and_a_deleted_group() {
    for (meanwhile, position) in [
        (commit(None, 0, 2), Some((Some(2), false))),
        (delete(&of_s("g")), None),
    ] {
        let (mut script, mut producer) = pending();
        script.run_all([meanwhile, producer.end(true)]);
        assert_eq!(script.position(), position);
    }
}

#[test]
fn positions_must_be_announced_and_come_from_the_newest_generation() {
    let mut script = stable();
    let mut producer = Producer::start(&mut script, "a");
    assert_eq!(script.refused(producer.position(None, 1)), NotOpen.into());
    script.run(producer.add(&[0]));
    assert_eq!(script.refused(producer.position(None, 1)), NotAdded.into());
    script.run(producer.add(&[]));
    for (member, refusal) in [
        (member("x", 1), MemberRefusal::Unknown),
        (member("a", 0), MemberRefusal::OtherGeneration),
    ] {
        let zombie = producer.position(Some(member), 1);
        assert_eq!(script.refused(zombie), refusal.into());
    }
    script.run_all([producer.position(Some(member("a", 1)), 1)]);
}

#[test]
fn a_group_that_leases_or_exceeds_the_quota_is_refused_before_the_commit() {
    let mut script = topic(2, for_ever());
    let mut producer = Producer::start(&mut script, "a");
    script.run_all([producer.add(&[]), super::quotas::set(Some(1), None, None)]);
    assert!(matches!(
        script.refused(producer.position(None, 1)),
        Rejection::QuotaExceeded { .. }
    ));
    script.run_all([
        super::quotas::set(Some(2), None, None),
        group("g", StreamPosition::Earliest, impatient()),
    ]);
    assert!(matches!(
        script.refused(producer.position(None, 1)),
        Rejection::WrongGroupType { .. }
    ));
}

#[test]
fn late_positions_do_not_reach_the_next_transaction() {
    for is_sent_again in [true, false] {
        let mut script = topic(2, for_ever());
        let mut producer = Producer::start(&mut script, "a");
        script.run(producer.add(&[]));
        // Clients send positions on a connection of their own.
        let mut other = producer.clone();
        other.reconnect(&script);
        let late = other.position(None, 5);
        if is_sent_again {
            script.pass(1);
            other.reconnect(&script);
            script.run_all([other.position(None, 5)]);
        }
        script.run_all([producer.end(false), producer.add(&[])]);
        assert_eq!(script.refused(late), OldRequest.into());
        other.reconnect(&script);
        script.run_all([other.position(None, 1), producer.end(true)]);
        assert_eq!(script.position(), Some((Some(1), false)));
    }
}

#[test]
fn repeated_positions_do_not_reach_the_next_transaction() {
    let (mut script, mut producer) = pending();
    let twice = producer.position(None, 6);
    script.run_all([twice.clone(), producer.end(false), producer.add(&[])]);
    script.run_all([twice, producer.end(true)]);
    assert_eq!(script.position(), None);
}
