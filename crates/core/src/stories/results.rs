//! Results, tracebacks and progress: when they are stored, what they count towards, and when they are forgotten.

use std::vec;
use std::vec::Vec;

use super::keys::{ACK, NACK, REJECT};
use super::quotas::set;
use super::statuses::{HOUR_MS, keep_results, with_results};
use super::streams::{for_ever, group, of_s};
use crate::command::*;
use crate::limits::{FORGOTTEN_STATUSES_PER_ENTRY_MAX, NOTE_BYTES_MAX, PROGRESS_WHOLE};
use crate::stories::script::*;
use crate::*;

const Q: QueueId = QueueId(1);

/// A report for the lease of a message in queue 1.
pub(super) fn report(at: u64, fence: u64, millionths: Option<u32>, note: Option<&str>) -> Command {
    let note = note.map(Into::into);
    Command::ReportProgress(ReportProgress {
        queue: Q,
        offset: Offset(at),
        fence: Fence(fence),
        progress: Progress { millionths, note },
    })
}

pub(super) fn reported(stored: bool, cancel_requested: bool) -> Outcome {
    Outcome::ProgressReported {
        stored,
        cancel_requested,
    }
}

impl Script {
    /// The field for which a command is refused.
    pub(super) fn invalid_field(&mut self, command: Command) -> &'static str {
        match self.refused(command) {
            Rejection::InvalidField { field, .. } | Rejection::InvalidName { field, .. } => field,
            other => panic!("no invalid field but {other:?}"),
        }
    }

    /// The sizes of all that a survey reports as live.
    fn surveyed(&self) -> Vec<u64> {
        let (mut sizes, mut at) = (Vec::new(), Some(SurveyCursor::default()));
        while let Some(from) = at {
            at = self.state.survey(from, 1, &mut |run| sizes.push(run.bytes));
        }
        sizes
    }
}

#[test]
fn acks_with_results_in_one_entry_are_followed_by_one_grant() {
    let mut script = Script::newest_with(with_results(impatient()));
    script.run(publish("q", 6));
    script.run(attach("q", 1, 3));
    let ack = |offset| {
        let Command::Settle(settle) = settle(vec![range(offset, 1, offset + 1, ACK)]) else {
            unreachable!("`settle` makes a Settle");
        };
        Command::SettleWithOutput(SettleWithOutput {
            settle,
            bytes: 100,
            result_dropped: false,
        })
    };
    script.entry(Stamps::default(), (0..3).map(ack).collect());
    assert_eq!(script.events.len(), 1, "{:?}", script.events);
    assert_eq!(script.counts("q"), [0, 0, 3, 0]);
}

#[test]
fn a_result_is_stored_once_and_a_late_one_counts() {
    let mut script = Script::newest_with(with_results(impatient()));
    script.run(publish("q", 1));
    let ack = script.prepare_output("q", ACK, 100);
    script.pass(limits::LEASE_MS_DEFAULT);
    assert_eq!(script.exceptions(ack.clone()), []);
    let done = script.status_view("q", 1);
    let Stage::Done { result, .. } = done.stage else {
        panic!("{done:?}");
    };
    assert_eq!(result.unwrap().index, script.state.applied_index());
    assert_eq!(script.exceptions(ack), [SettleStatus::AlreadySettled]);
    assert_eq!(script.status_view("q", 1), done);
}

#[test]
fn the_output_of_a_lost_lease_is_not_stored() {
    let mut script = Script::newest_with(with_results(impatient()));
    script.run(publish("q", 1));
    let ack = script.prepare_output("q", ACK, 100);
    script.pass(limits::LEASE_MS_DEFAULT);
    script.receive("q", 1, "another worker");
    assert_eq!(script.exceptions(ack), [SettleStatus::LeaseLost]);
    assert_eq!(script.state.kept_results(Q), (0, 0));
}

#[test]
fn an_output_that_cannot_be_kept_is_refused() {
    let mut script = Script::newest_with(impatient());
    script.run(create("s", for_ever()));
    script.run(group("g", StreamPosition::Earliest, impatient()));
    script.run(publish_runs(&[("q", 4), ("s", 1)]));
    for (queue, kind, bytes, field) in [
        ("q", SettleKind::Release { delay_ms: 0 }, 1, "settle.ranges"),
        ("q", NACK, 0, "bytes"),
        ("q", NACK, limits::OUTPUT_BYTES_MAX + 1, "bytes"),
        ("q", ACK, 1, "result"),
        (&of_s("g"), NACK, 1, "queue"),
    ] {
        let command = script.prepare_output(queue, kind, bytes);
        assert_eq!(script.invalid_field(command), field);
    }
}

#[test]
fn each_failure_replaces_the_traceback_of_the_one_before() {
    let mut script = Script::newest_with(impatient());
    script.run(publish("q", 1));
    script.finish("q", NACK, 30);
    script.finish("q", NACK, 40);
    assert_eq!(script.surveyed(), [10, 40]);
    script.work("q", 1, NACK, "again");
    assert_eq!(script.status("q", 1), "#1 ready in q 0 `again`");
    script.finish("q", NACK, 50);
    script.work("q", 1, ACK, "");
    assert!(!script.state.body_is_live(0, u64::MAX));
    assert!(!script.state.has_statuses(Q));
}

#[test]
fn a_survey_learns_of_a_traceback_that_moves_behind_its_back() {
    let mut script = Script::newest_with(dead_to("dead", 1));
    script.run(create("dead", impatient()));
    script.run(publish("q", 1));
    script.finish("q", REJECT, 30);
    let traceback = script.status_view("dead", 1).traceback.unwrap();
    script.state.begin_survey(crate::Surveyor::Compaction);
    script.job("dead", redrive(None), 10);
    let moved = script
        .state
        .end_survey(crate::Surveyor::Compaction)
        .unwrap();
    assert!(moved.contains(&traceback.body()), "{moved:?}");
}

#[test]
fn outputs_count_towards_the_quota_until_they_are_forgotten() {
    let mut script = Script::newest_with(with_results(impatient()));
    script.run(set(None, Some(100), None));
    script.run(publish("q", 3));
    let full = |never_fits| Rejection::QuotaFull {
        namespace: "default".into(),
        limit: 100,
        never_fits,
    };
    let too_large = script.prepare_output("q", ACK, 101);
    assert_eq!(script.refused(too_large), full(true));
    // The ack frees the 10 bytes of its message, and a nack does not.
    script.finish("q", ACK, 80);
    let traceback = script.prepare_output("q", NACK, 1);
    assert_eq!(script.refused(traceback), full(false));
    assert_eq!(script.state.quota("default").unwrap().1.bytes, 100);
    script.leap(HOUR_MS);
    assert_eq!(script.state.quota("default").unwrap().1.bytes, 20);
}

#[test]
fn a_full_quota_has_room_for_why_a_result_was_dropped() {
    let mut script = Script::newest_with(with_results(impatient()));
    script.run(set(None, Some(10), None));
    script.run(publish("q", 1));
    let mut command = script.prepare_output("q", ACK, 80);
    assert!(matches!(
        script.refused(command.clone()),
        Rejection::QuotaFull { .. }
    ));
    if let Command::SettleWithOutput(output) = &mut command {
        output.result_dropped = true;
    }
    assert_eq!(script.exceptions(command), []);
    assert_eq!(script.status("q", 1), "#1 done with 80 B");
}

impl Script {
    /// Advances the wall time in one entry.
    fn leap(&mut self, ms: u64) {
        let stamps = Stamps {
            lease_now: self.state.lease_now(),
            wall_now: self.state.wall_now().plus_ms(ms),
        };
        self.entry(stamps, vec![]);
    }
}

#[test]
fn a_result_is_kept_for_the_time_that_held_when_its_message_left() {
    let mut script = Script::newest_with(with_results(impatient()));
    script.run(publish("q", 3));
    script.finish("q", ACK, 100);
    script.run(keep_results("q", Some(1_500)));
    script.finish("q", ACK, 200);
    script.run(keep_results("q", None));
    script.work("q", 1, ACK, "");
    assert_eq!(script.status("q", 3), "#3 gone");
    assert_eq!(script.state.next_deadline(), Some(LeaseTime(2_000)));
    script.pass(1_499);
    assert_eq!(script.surveyed(), [100, 200]);
    script.pass(1);
    assert_eq!(script.status("q", 2), "#2 gone");
    assert_eq!(script.state.kept_results(Q), (1, 100));
    script.leap(HOUR_MS);
    assert!(!script.state.body_is_live(0, u64::MAX));
    assert_eq!(script.state.next_deadline(), None);
}

#[test]
fn many_records_are_forgotten_in_several_entries() {
    let mut script = Script::newest_with(with_results(impatient()));
    let count = FORGOTTEN_STATUSES_PER_ENTRY_MAX as u32 + 1;
    script.run(publish("q", count));
    script.work("q", count, ACK, "");
    script.leap(HOUR_MS);
    assert_eq!(script.state.kept_results(Q), (1, 0));
    assert_eq!(script.state.next_deadline(), Some(script.state.lease_now()));
    script.leap(0);
    assert_eq!(script.state.kept_results(Q), (0, 0));
}

#[test]
fn a_queue_with_many_records_is_deleted_in_parts() {
    let mut script = Script::newest_with(with_results(impatient()));
    for _ in 0..=limits::DELETED_PER_COMMAND_MAX / 1_000 {
        script.run(publish("q", 1_000));
    }
    script.finish("q", ACK, 100);
    let delete = Command::DeleteQueue(DeleteQueue {
        namespace: "default".into(),
        queue: "q".into(),
        if_empty: false,
        if_unused: false,
        ignores_leased: false,
    });
    assert!(matches!(
        script.run(delete.clone()),
        Outcome::PartlyDeleted { .. }
    ));
    assert!(matches!(script.run(delete), Outcome::Deleted { .. }));
    assert!(!script.state.body_is_live(0, u64::MAX));
}

#[test]
fn the_next_attempt_gets_the_last_progress() {
    let mut script = Script::newest_with(impatient());
    script.run(publish("q", 1));
    script.receive("q", 1, "first");
    assert_eq!(
        script.run(report(0, 1, Some(10), Some("page 3"))),
        reported(true, false)
    );
    script.run(report(0, 1, Some(20), None));
    script.pass(limits::LEASE_MS_DEFAULT);
    assert_eq!(
        script.run(report(0, 1, Some(30), None)),
        reported(false, false)
    );
    script.restart();
    script.receive("q", 1, "second");
    let progress = Some(Progress {
        millionths: Some(20),
        note: Some("page 3".into()),
    });
    assert_eq!(
        script.state.delivery_status(Q, Offset(0)).progress,
        progress
    );
    assert_eq!(script.status_view("q", 1).progress, progress);
    script.end("q", 0, ACK);
    assert!(!script.state.has_statuses(Q));
}

#[test]
fn progress_is_bounded() {
    let mut script = Script::newest_with(impatient());
    script.run(publish("q", 3));
    script.receive("q", 3, "all");
    let (longest, too_long) = ("n".repeat(NOTE_BYTES_MAX), "n".repeat(NOTE_BYTES_MAX + 1));
    let too_far = report(0, 1, Some(PROGRESS_WHOLE + 1), None);
    assert_eq!(script.invalid_field(too_far), "progress.fraction");
    assert_eq!(
        script.invalid_field(report(0, 1, None, Some(&too_long))),
        "progress.note"
    );
    let note = |at| report(at, at + 1, None, Some(&longest));
    for at in [0, 1, 1] {
        assert_eq!(script.run(note(at)), reported(true, false));
    }
    assert!(matches!(script.refused(note(2)), Rejection::TooMany { .. }));
    script.end("q", 0, ACK);
    assert_eq!(script.run(note(2)), reported(true, false));
}
