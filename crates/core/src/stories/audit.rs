//! The audit log.

use std::vec;
use std::vec::Vec;

use super::auto_delete::{auto_delete, auto_delete_exchange};
use super::routing::{bind, exchange};
use crate::limits::{AUDIT_DETAIL_BYTES_MAX, AUDIT_ROWS_MAX};
use crate::stories::script::*;
use crate::*;

fn act(action: &str) -> Act {
    Act {
        user: "alice".into(),
        address: "192.0.2.7:5000".into(),
        node: NodeId(2),
        action: action.into(),
        ..Act::default()
    }
}

impl Script {
    /// Applies one entry at wall time 500. Each command is paired with the `Act` to record in the audit log.
    fn audited(&mut self, commands: Vec<(Command, Act)>) {
        let (commands, acts): (Vec<_>, Vec<_>) = commands.into_iter().unzip();
        let stamps = Stamps {
            lease_now: LeaseTime(0),
            wall_now: WallTime(500),
        };
        let acts = (0..).zip(acts).collect();
        self.apply(&Entry {
            stamps,
            commands,
            acts,
        });
    }

    fn actions(&self, before: u64) -> Vec<(u64, &str)> {
        let rows = self.state.audit(before);
        rows.map(|row| (row.number, &*row.act.action)).collect()
    }
}

#[test]
fn only_what_took_effect_becomes_a_row_in_the_same_entry() {
    let mut script = Script::newest();
    script.audited(vec![
        (create("q", QueueSettings::default()), act("made")),
        (create("q", QueueSettings::default()), act("declared")),
        (create("q", impatient()), act("rejected")),
        (publish("missing", 1), act("refused")),
        (Command::Note, act("Backup")),
    ]);
    assert_eq!(script.actions(u64::MAX), [(2, "Backup"), (1, "made")]);
    assert_eq!(script.actions(2), [(1, "made")]);
    let oldest = script.state.oldest_audit().unwrap();
    assert_eq!((oldest.time, &oldest.act), (WallTime(500), &act("made")));
}

#[test]
fn from_version_4_on_an_update_that_changes_nothing_has_no_row() {
    let pause = Command::UpdateQueue(command::UpdateQueue {
        namespace: "default".into(),
        queue: "q".into(),
        changes: QueueChanges {
            paused: Some(true),
            ..QueueChanges::default()
        },
        revision: None,
    });
    let limit = Command::SetQuota(command::SetQuota {
        namespace: "default".into(),
        max_queues: Some(9),
        ..Default::default()
    });
    for (version, rows) in [(3, 6), (4, 2)] {
        let mut script = Script::with_queues(&["q"]);
        script.run(Command::SetVersion(command::SetVersion { version }));
        script.audited(vec![(pause.clone(), act("PauseQueue")); 3]);
        script.audited(vec![(limit.clone(), act("SetQuota")); 3]);
        assert_eq!(script.actions(u64::MAX).len(), rows);
    }
}

#[test]
fn a_reply_queue_has_a_row_only_if_it_is_deleted_with_messages() {
    let idle = |ms| QueueSettings {
        idle_expiry_ms: Some(ms),
        ..QueueSettings::default()
    };
    let delete = |queue: &str| {
        Command::DeleteQueue(command::DeleteQueue {
            namespace: "default".into(),
            queue: queue.into(),
            if_empty: false,
            if_unused: false,
            ignores_leased: false,
        })
    };
    let mut script = Script::newest();
    script.audited(vec![
        (create("empty", idle(60_000)), act("made")),
        (create("full", idle(60_000)), act("made")),
        (create("daily", idle(86_400_000)), act("made daily")),
    ]);
    script.run(publish("full", 1));
    script.audited(
        ["empty", "full", "daily"]
            .map(|name| (delete(name), act(name)))
            .into(),
    );
    assert_eq!(
        script.actions(u64::MAX),
        [(3, "daily"), (2, "full"), (1, "made daily")]
    );
}

#[test]
fn what_deletes_itself_has_no_row_nor_have_the_bindings_to_it() {
    let mut script = Script::newest_with(impatient());
    script.run(exchange("e", ExchangeType::Fanout, None));
    let to = |name: &str| Destination::Queue(name.into());
    script.audited(vec![
        (create("brief", auto_delete()), act("queue")),
        (auto_delete_exchange("brief"), act("exchange")),
        (bind("brief", to("q"), ""), act("from")),
        (bind("e", to("brief"), ""), act("to")),
        (bind("e", to("q"), ""), act("lasting")),
    ]);
    assert_eq!(script.actions(u64::MAX), [(2, "lasting"), (1, "from")]);
    script.run(publish("brief", 1));
    let delete = Command::DeleteQueue(command::DeleteQueue {
        namespace: "default".into(),
        queue: "brief".into(),
        if_empty: false,
        if_unused: false,
        ignores_leased: false,
    });
    script.audited(vec![(delete, act("not empty"))]);
    assert_eq!(script.actions(u64::MAX)[0], (3, "not empty"));
}

#[test]
fn before_version_3_an_act_changes_no_row_and_no_digest() {
    let (mut with, mut without) = (Script::new(), Script::new());
    with.audited(vec![(create("q", impatient()), act("made"))]);
    let stamps = Stamps {
        lease_now: LeaseTime(0),
        wall_now: WallTime(500),
    };
    without.entry(stamps, vec![create("q", impatient())]);
    assert_eq!(with.state.rows(), without.state.rows());
}

#[test]
fn the_oldest_rows_are_dropped_and_the_numbers_go_on_after_a_restore() {
    let mut script = Script::newest();
    script.audited(vec![(Command::Note, act("Backup")); AUDIT_ROWS_MAX + 2]);
    script.state = State::restore(script.state.rows()).unwrap();
    script.audited(vec![(Command::Note, act("AddNode"))]);
    let actions = script.actions(u64::MAX);
    assert_eq!(actions.len(), AUDIT_ROWS_MAX);
    assert_eq!(actions[0], (AUDIT_ROWS_MAX as u64 + 3, "AddNode"));
    assert_eq!(script.state.oldest_audit().unwrap().number, 4);
}

#[test]
fn a_long_text_is_cut_between_characters() {
    let mut script = Script::newest();
    let long = Act {
        name: "ü".repeat(200),
        detail: "d".repeat(9_000),
        ..act("Backup")
    };
    script.audited(vec![(Command::Note, long)]);
    let kept = &script.state.oldest_audit().unwrap().act;
    assert_eq!(kept.name, "ü".repeat(127));
    assert_eq!(kept.detail.len(), AUDIT_DETAIL_BYTES_MAX);
}
