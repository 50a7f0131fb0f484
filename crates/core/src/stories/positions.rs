//! Groups that commit positions: who may commit, and their lag.

use std::string::String;
use std::vec;

use crate::command::*;
use crate::stories::memberships::*;
use crate::stories::partitions::*;
use crate::stories::script::*;
use crate::stories::streams::*;
use crate::*;

pub(super) fn commit(member: Option<MemberRef>, partition: u32, offset: u64) -> Command {
    let positions = vec![NewPosition {
        partition,
        offset,
        metadata: String::new(),
        epoch: None,
    }];
    let connected_at = if member.is_some() { 0 } else { u64::MAX };
    Command::CommitPositions(CommitPositions {
        group: g(),
        member,
        stream: "s".into(),
        positions,
        idle_expiry_ms: None,
        connected_at,
    })
}

#[test]
fn only_a_member_of_the_newest_generation_commits() {
    let mut script = stable();
    assert_eq!(
        script.refused(commit(None, 0, 1)),
        MemberRefusal::Unknown.into()
    );
    script.run(join("c", None));
    assert_eq!(
        script.run(commit(Some(member("a", 1)), 0, 1)),
        Outcome::Done
    );
    assert!(matches!(
        script.refused(seek("g", 0)),
        Rejection::QueueInUse { consumers: 3, .. }
    ));
    script.pass(10_000);
    for (id, generation, refusal) in [
        ("a", 1, MemberRefusal::Unknown),
        ("b", 1, MemberRefusal::OtherGeneration),
        ("c", 2, MemberRefusal::Rebalancing),
    ] {
        assert_eq!(
            script.refused(commit(Some(member(id, generation)), 0, 2)),
            refusal.into()
        );
    }
    script.run(sync("c", 2));
    assert_eq!(
        script.run(commit(Some(member("c", 2)), 0, 2)),
        Outcome::Done
    );
}

#[test]
fn the_lag_follows_commits_cuts_and_seeks() {
    let mut script = topic(2, for_ever());
    script.produce(batch(0, 10));
    script.produce(batch(1, 10));
    // Each step with the lag, the oldest pending offset, and the counts of acknowledged and cut messages.
    for (command, expected) in [
        (commit(None, 1, 4), [6, 14, 0, 0]),
        (commit(None, 0, 2), [14, 2, 0, 0]),
        (trim(0, 5), [11, 5, 0, 3]),
        (commit(None, 0, 99), [6, 14, 5, 3]),
        (seek("g", 8), [12, 8, 5, 3]),
    ] {
        script.run(command);
        let QueueView {
            group: Some(group),
            counters,
            ..
        } = script.queue(&of_s("g"))
        else {
            panic!()
        };
        assert_eq!(
            [
                group.lag,
                group.oldest_pending_offset.0,
                counters.acknowledged,
                counters.cut
            ],
            expected
        );
    }
}

#[test]
fn a_group_either_leases_or_has_positions() {
    let mut script = Script::with_stream(for_ever(), &["g"]);
    assert!(matches!(
        script.refused(commit(None, 0, 0)),
        Rejection::WrongGroupType {
            has_positions: false,
            ..
        }
    ));
    let mut script = topic(1, for_ever());
    script.run(commit(None, 0, 0));
    let (g, pause) = (
        of_s("g"),
        QueueChanges {
            paused: Some(true),
            ..QueueChanges::default()
        },
    );
    for command in [
        receive(&g, 1, "a"),
        attach(&g, 1, 1),
        update(&g, pause),
        group("g", StreamPosition::Latest, QueueSettings::default()),
    ] {
        assert!(matches!(
            script.refused(command),
            Rejection::WrongGroupType {
                has_positions: true,
                ..
            }
        ));
    }
}

#[test]
fn a_request_from_an_old_connection_undoes_nothing() {
    let mut script = stable();
    let on = |connected_at, offset| match commit(Some(member("b", 1)), 0, offset) {
        Command::CommitPositions(commit) => Command::CommitPositions(CommitPositions {
            connected_at,
            ..commit
        }),
        _ => unreachable!(),
    };
    script.run(on(9, 900));
    for late in [on(0, 100), join("b", Some("pod")), join("b0", Some("pod"))] {
        assert_eq!(script.refused(late), MemberRefusal::OldConnection.into());
    }
    assert_eq!(script.run(on(9, 100)), Outcome::Done);
}

#[test]
fn positions_outlast_the_last_member_by_their_whole_idle_expiry() {
    let mut script = stable();
    script.run(commit(Some(member("a", 1)), 0, 0));
    script.run(update(
        &of_s("g"),
        QueueChanges {
            idle_expiry_ms: Some(Some(30_000)),
            ..QueueChanges::default()
        },
    ));
    // The last session ends after 27 s.
    assert_eq!(script.pass(56_999), [""; 0]);
    assert_eq!(script.pass(1), [std::format!("q2 `{}` deleted", of_s("g"))]);
}

#[test]
fn a_stream_whose_positions_fill_the_cap_stops_neither_its_own_commits_nor_other_streams() {
    let mut script = topic(6, for_ever());
    script.run(create("t", for_ever()));
    let with = |stream: &str, partition, offset, bytes| {
        let Command::CommitPositions(mut commit) = commit(None, partition, offset) else {
            unreachable!()
        };
        commit.stream = stream.into();
        commit.positions[0].metadata = "m".repeat(bytes);
        Command::CommitPositions(commit)
    };
    let most = limits::POSITION_METADATA_BYTES_MAX;
    for partition in 0..5 {
        assert_eq!(script.run(with("s", partition, 0, most)), Outcome::Done);
    }
    let (what, limit) = ("bytes of positions", limits::POSITIONS_COST_MAX as u64);
    let too_many = Rejection::TooMany { what, limit };
    assert_eq!(script.refused(with("s", 5, 0, most)), too_many);
    assert_eq!(script.run(with("t", 0, 0, 2_000)), Outcome::Done);

    script.state = State::restore(script.state.rows()).unwrap();
    assert_eq!(script.refused(with("s", 5, 0, 0)), too_many);
    assert_eq!(script.run(with("s", 0, 7, most)), Outcome::Done);
}

#[test]
fn the_check_of_first_positions_foretells_their_commit() {
    let mut script = topic(600, for_ever());
    let settings = QueueSettings {
        partitions: Some(100),
        ..for_ever()
    };
    script.run(create("t", settings));
    let [s, t] = ["s", "t"].map(|name| script.state.find_stream_id("default", name).unwrap());
    // Each fits alone, but `s` does not fit after `t`.
    assert!(script.state.check_first_positions(&[s, t]).is_err());
    for (name, stream, id, fits) in [
        ("a", "s", s, true),
        ("b", "s", s, false),
        ("b", "t", t, true),
        ("c", "t", t, false),
    ] {
        let Command::CommitPositions(mut first) = commit(None, 0, 0) else {
            unreachable!()
        };
        let position = |partition| NewPosition {
            partition,
            ..first.positions[0].clone()
        };
        first.positions = (0..script.state.partition_count(id))
            .map(position)
            .collect();
        (first.group.name, first.stream) = (name.into(), stream.into());
        let foretold = script.state.check_first_positions(&[id]);
        assert_eq!(foretold.is_ok(), fits, "{name} in {stream}");
        assert_eq!(
            script.run(Command::CommitPositions(first)),
            foretold.map_or_else(Outcome::Rejected, |()| Outcome::Done)
        );
    }
}
