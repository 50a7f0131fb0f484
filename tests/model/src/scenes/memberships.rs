//! Groups with members: the timeout of each phase, and static members.

use ticketrail_core::GroupPhase::{self, Empty, Gathering, Joining, Stable, Syncing};
use ticketrail_core::command::{JoinGroup, SyncGroup};
use ticketrail_core::limits::{DEFAULT_NAMESPACE, EMPTY_MEMBERSHIP_MS};
use ticketrail_core::{Command, GroupName, MemberProfile, MemberRef, MemberRefusal, Outcome};

use super::Played;
use super::stage::Stage;

const GATHER_MS: u32 = 500;
const REBALANCE_MS: u32 = 2_000;
const SESSION_MS: u32 = 20_000;

/// Members join and then fall silent. Each phase ends to the millisecond.
pub(super) fn each_timeout() -> Played {
    let mut stage = Stage::new()?;
    stage.play(vec![join("a", None), join("b", None)])?;
    for (phase, members, lasts_ms) in [
        (Gathering, vec!["a", "b"], GATHER_MS.into()),
        (Syncing, vec!["a", "b"], REBALANCE_MS.into()),
        (Joining, vec!["b"], REBALANCE_MS.into()),
        (Empty, vec![], EMPTY_MEMBERSHIP_MS),
    ] {
        stage.sleep(lasts_ms - 1)?;
        assert_eq!(shown(&stage), (phase, members));
        stage.sleep(1)?;
    }
    assert!(stage.pair.model.memberships.is_empty());
    stage.end()
}

/// A static leader restarts without a rebalance, and fences its old id. It outlasts rebalances that it misses, until its session ends.
pub(super) fn static_member() -> Played {
    let mut stage = Stage::new()?;
    let sync = Command::SyncGroup(SyncGroup {
        group: name(),
        member: MemberRef {
            id: "old".to_owned(),
            instance: Some("host".to_owned()),
            generation: 1,
        },
        assignments: vec![("old".to_owned(), [7].into())],
    });
    stage.play(vec![join("old", Some("host")), join("late", None)])?;
    stage.sleep(GATHER_MS.into())?;
    let answers = stage.play(vec![sync.clone(), join("new", Some("host")), sync])?;
    let fenced = Outcome::Rejected(MemberRefusal::Fenced.into());
    assert_eq!(
        answers,
        [Outcome::Done, Outcome::Joined { generation: 1 }, fenced]
    );
    assert_eq!(shown(&stage), (Stable, vec!["late", "new"]));
    assert_eq!(
        *stage.pair.model.memberships[&name()].members["new"].assignment,
        [7]
    );
    stage.one(join("other", None))?;
    for after in [
        (Syncing, vec!["new", "other"]),
        (Joining, vec!["new"]),
        (Joining, vec!["new"]),
    ] {
        stage.sleep(REBALANCE_MS.into())?;
        assert_eq!(shown(&stage), after);
    }
    stage.sleep(SESSION_MS.into())?;
    assert_eq!(shown(&stage), (Empty, vec![]));
    stage.end()
}

/// The sessions of a large group end together, which takes two entries.
pub(super) fn many_expire() -> Played {
    let mut stage = Stage::new()?;
    let ids = (0..160).map(|k| format!("m{k}"));
    stage.play(ids.map(|id| join(&id, Some(&id))).collect())?;
    stage.sleep(SESSION_MS.into())?;
    assert_eq!(shown(&stage).0, Joining);
    stage.play(Vec::new())?;
    assert_eq!(shown(&stage).0, Empty);
    stage.end()
}

fn name() -> GroupName {
    GroupName::new(DEFAULT_NAMESPACE, "shop")
}

fn shown(stage: &Stage) -> (GroupPhase, Vec<&str>) {
    let group = &stage.pair.model.memberships[&name()];
    (
        group.row.phase,
        group.members.keys().map(String::as_str).collect(),
    )
}

fn join(id: &str, instance: Option<&str>) -> Command {
    let profile = MemberProfile {
        instance: instance.map(str::to_owned),
        rebalance_timeout_ms: REBALANCE_MS,
        protocols: vec![("range".to_owned(), id.into())],
        ..MemberProfile::default()
    };
    Command::JoinGroup(JoinGroup {
        group: name(),
        member: id.to_owned(),
        is_new: true,
        protocol_type: "consumer".to_owned(),
        profile: profile.into(),
        session_ms: SESSION_MS,
        gather_ms: GATHER_MS,
        connected_at: 1,
    })
}
