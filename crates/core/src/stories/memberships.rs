//! Members join, leave and expire, and their group rebalances.

use std::sync::Arc;
use std::vec;
use std::vec::Vec;

use crate::GroupPhase::{Empty, Gathering, Joining, Stable, Syncing};
use crate::command::*;
use crate::stories::partitions::topic;
use crate::stories::script::*;
use crate::stories::streams::for_ever;
use crate::*;

pub(super) fn g() -> GroupName {
    GroupName::new("default", "g")
}

pub(super) fn member(id: &str, generation: u32) -> MemberRef {
    MemberRef {
        id: id.into(),
        instance: None,
        generation,
    }
}

/// A join with a session of 30 s, a rebalance timeout of 10 s, and a wait of 3 s for further members.
pub(super) fn join(id: &str, instance: Option<&str>) -> Command {
    let profile = MemberProfile {
        instance: instance.map(Into::into),
        rebalance_timeout_ms: 10_000,
        protocols: vec![("range".into(), vec![])],
        streams: vec!["s".into()],
        ..MemberProfile::default()
    };
    Command::JoinGroup(JoinGroup {
        group: g(),
        member: id.into(),
        is_new: true,
        connected_at: 0,
        protocol_type: "consumer".into(),
        profile: Arc::new(profile),
        session_ms: 30_000,
        gather_ms: 3_000,
    })
}

pub(super) fn sync(leader: &str, generation: u32) -> Command {
    Command::SyncGroup(SyncGroup {
        group: g(),
        member: member(leader, generation),
        assignments: vec![("b".into(), [7].into())],
    })
}

/// Generation 1 of the leader `a` and the static member `b`, on a stream with two partitions.
pub(super) fn stable() -> Script {
    let mut script = topic(2, for_ever());
    script.run(join("a", None));
    script.pass(2_000);
    script.run(join("b", Some("pod")));
    script.pass(2_999);
    assert_eq!(script.group(), (Gathering, 0, vec!["a", "b"]));
    script.pass(1);
    assert_eq!(
        script.refused(sync("b", 1)),
        MemberRefusal::Rebalancing.into()
    );
    script.run(sync("a", 1));
    script
}

impl Script {
    fn group(&self) -> (GroupPhase, u32, Vec<&str>) {
        let row = self.state.membership(&g()).unwrap();
        (
            row.phase,
            row.generation,
            self.state.members(&g()).map(|(id, _)| id).collect(),
        )
    }
}

#[test]
fn a_generation_begins_when_all_have_joined_again() {
    let mut script = stable();
    assert_eq!(
        script.run(join("c", None)),
        Outcome::Joined { generation: 2 }
    );
    script.run(join("a", None));
    script.restart();
    assert_eq!(script.group().0, Joining);
    script.run(join("b", Some("pod")));
    assert_eq!(script.group(), (Syncing, 2, vec!["a", "b", "c"]));
}

#[test]
fn a_late_member_is_removed_unless_it_is_static_and_so_is_a_leader_that_does_not_assign() {
    let mut script = stable();
    script.run(join("c", None));
    script.pass(10_000);
    assert_eq!(script.group(), (Syncing, 2, vec!["b", "c"]));
    script.pass(10_000);
    assert_eq!(script.group(), (Joining, 2, vec!["b"]));
    script.pass(7_000);
    assert_eq!(script.group(), (Empty, 2, vec![]));
    script.pass(limits::EMPTY_MEMBERSHIP_MS);
    assert_eq!(
        (script.state.membership(&g()), script.state.next_deadline()),
        (None, None)
    );
}

#[test]
fn a_static_member_comes_back_without_a_rebalance_and_fences_its_former_self() {
    let mut script = stable();
    assert_eq!(
        script.run(join("b2", Some("pod"))),
        Outcome::Joined { generation: 1 }
    );
    assert_eq!(script.group(), (Stable, 1, vec!["a", "b2"]));
    assert_eq!(
        *script.state.member(&g(), "b2", None).unwrap().assignment,
        [7]
    );
    assert_eq!(
        script.state.member(&g(), "b", Some("pod")),
        Err(MemberRefusal::Fenced)
    );
}

#[test]
fn a_member_stays_as_long_as_its_session_is_renewed() {
    let mut script = stable();
    script.run(Command::RenewMember(RenewMember {
        group: g(),
        member: "a".into(),
        session_ms: 60_000,
    }));
    script.pass(27_000);
    assert_eq!(script.group(), (Joining, 1, vec!["a"]));
}
