//! The status of a message: each of its kinds, how it follows the message through moves, and how the message is found.

use std::format;
use std::string::String;
use std::vec;
use std::vec::Vec;

use super::deduplication::{until_done, with_ids};
use super::keys::{ACK, NACK, REJECT, nack_for};
use super::lists::pop;
use super::routing::{bind, exchange, publish_to, run_to};
use super::streams::{for_ever, update};
use crate::command::*;
use crate::stories::script::*;
use crate::*;

pub(super) const HOUR_MS: u64 = 3_600_000;

/// These settings, with results kept for an hour.
pub(super) fn with_results(settings: QueueSettings) -> QueueSettings {
    QueueSettings {
        keep_results_ms: Some(HOUR_MS),
        ..settings
    }
}

pub(super) fn keep_results(queue: &str, ms: Option<u64>) -> Command {
    let changes = QueueChanges {
        keep_results_ms: Some(ms),
        ..QueueChanges::default()
    };
    update(queue, changes)
}

pub(super) fn publish_delayed(queue: &str, delay_ms: u64) -> Command {
    let mut run = run_to("", queue, 1);
    run.timing.delay_ms = delay_ms;
    publish_to(vec![run])
}

impl Script {
    /// Searches a queue to the end. Returns the result, and the number of steps.
    fn search(&self, queue: &str, key: StatusKey) -> (Search, usize) {
        let (queue, mut from) = (self.queue(queue).id, Offset(0));
        for steps in 1.. {
            match self.state.find_message(queue, key, from) {
                Search::Unfinished(next) => from = next,
                result => return (result, steps),
            }
        }
        unreachable!("the loop has no end")
    }

    pub(super) fn status_view(&self, queue: &str, id: u64) -> StatusView {
        let (Search::Found(offset), _) = self.search(queue, StatusKey::Id(MessageId(id))) else {
            panic!("message {id} is not found");
        };
        let queue = self.queue(queue).id;
        self.state.status(MovedTo { queue, offset }).unwrap()
    }

    /// The status of a message, such as `#1 ready in q 0`. A restored state must give the same one.
    pub(super) fn status(&self, queue: &str, id: u64) -> String {
        self.status_of(queue, StatusKey::Id(MessageId(id)))
    }

    fn status_by_deduplication_id(&self, queue: &str, id: u128) -> String {
        self.status_of(
            queue,
            StatusKey::DeduplicationId(DeduplicationHash::new(id)),
        )
    }

    fn status_of(&self, name: &str, key: StatusKey) -> String {
        let offset = match self.search(name, key).0 {
            Search::Found(offset) => offset,
            Search::Gone(id) => return format!("#{id} gone"),
            Search::NeverPublished | Search::Unfinished(_) => return "never published".into(),
        };
        let queue = self.queue(name).id;
        let view = self.state.status(MovedTo { queue, offset }).unwrap();
        let restored = State::restore(self.state.rows()).unwrap();
        assert_eq!(
            restored.status(MovedTo { queue, offset }),
            Some(view.clone())
        );
        let name = self.state.queue_by_id(view.place.queue).map(|it| it.name);
        let place = format!("in {} {}", name.unwrap_or_default(), view.place.offset);
        let words = match view.stage {
            Stage::Delayed(until) => format!("delayed until {until} {place}"),
            Stage::Ready => format!("ready {place}"),
            Stage::InFlight {
                cancel_requested, ..
            } => {
                let mark = if cancel_requested { ", cancelled" } else { "" };
                format!("attempt {} {place}{mark}", view.delivery_count)
            }
            Stage::Retrying(until) => format!("retry at {until} {place}"),
            Stage::Done { result: None, .. } => "done".into(),
            Stage::Done {
                result: Some(it), ..
            } => format!("done with {} B", it.bytes),
            Stage::Dead {
                reason, is_kept, ..
            } => format!("{reason:?} {}", if is_kept { &place } else { "and lost" }),
            Stage::Cancelled(_) => "cancelled".into(),
            Stage::Gone => "gone".into(),
        };
        let reason = view.failures.map(|it| format!(" `{}`", it.reason));
        let traceback = view.traceback.map(|it| format!(" +{} B", it.bytes));
        let (reason, traceback) = (reason.unwrap_or_default(), traceback.unwrap_or_default());
        format!("#{} {words}{reason}{traceback}", view.message_id)
    }

    /// Receives the next message, and returns the command that settles it with an output.
    pub(super) fn prepare_output(&mut self, queue: &str, kind: SettleKind, bytes: u32) -> Command {
        let attempt = format!("{}", self.state.applied_index());
        let grants = self.receive(queue, 1, &attempt);
        let Command::Settle(settle) = settle_because(&grants, kind, "why") else {
            unreachable!("a settle is one");
        };
        Command::SettleWithOutput(SettleWithOutput {
            settle,
            bytes,
            result_dropped: false,
        })
    }

    /// Receives the next message, and settles it with an output.
    pub(super) fn finish(&mut self, queue: &str, kind: SettleKind, bytes: u32) {
        let command = self.prepare_output(queue, kind, bytes);
        assert_eq!(self.exceptions(command), []);
    }

    /// Runs a command that settles. Returns the statuses of the leases that it did not settle.
    pub(super) fn exceptions(&mut self, command: Command) -> Vec<SettleStatus> {
        match self.run(command) {
            Outcome::Settled { exceptions, .. } => exceptions.iter().map(|it| it.status).collect(),
            other => panic!("not settled but {other:?}"),
        }
    }
}

#[test]
fn a_message_has_a_status_from_its_publish_to_its_result() {
    let mut script = Script::newest_with(with_results(impatient()));
    assert_eq!(script.status("q", 1), "never published");
    script.run(publish_delayed("q", 500));
    assert_eq!(script.status("q", 1), "#1 delayed until 500 in q 0");
    script.pass(500);
    assert_eq!(script.status("q", 1), "#1 ready in q 0");
    script.finish("q", nack_for(200), 30);
    assert_eq!(script.status("q", 1), "#1 retry at 700 in q 0 `why` +30 B");
    script.pass(200);
    let ack = script.prepare_output("q", ACK, 100);
    assert_eq!(script.status("q", 1), "#1 attempt 2 in q 0 `why` +30 B");
    script.run(ack);
    assert_eq!(script.status("q", 1), "#1 done with 100 B");
    assert_eq!(script.status("q", 2), "never published");
}

#[test]
fn a_message_in_flight_names_its_worker() {
    let mut script = Script::newest_with(impatient());
    let (client, until) = (
        "10.0.0.7:1".parse().ok(),
        LeaseTime(limits::LEASE_MS_DEFAULT),
    );
    script.run(publish("q", 3));
    script.receive("q", 1, "without an address");
    for mut command in [receive("q", 1, "second"), attach("q", 7, 1)] {
        if let Command::Receive(Receive { client: from, .. })
        | Command::AttachConsumer(AttachConsumer { client: from, .. }) = &mut command
        {
            *from = client;
        }
        script.run(command);
    }
    let workers = [(None, None), (None, client), (Some(SessionId(7)), client)];
    for (id, (session, client)) in (1..).zip(workers) {
        let stage = Stage::InFlight {
            until,
            session,
            client,
            cancel_requested: false,
        };
        assert_eq!(script.status_view("q", id).stage, stage);
    }
}

#[test]
fn a_message_without_a_dead_letter_queue_is_parked_or_lost() {
    let mut script = Script::newest_with(with_results(QueueSettings {
        max_deliveries: Some(1),
        message_ttl_ms: Some(100),
        on_reject: OnReject::Drop,
        ..impatient()
    }));
    script.run(publish("q", 3));
    script.finish("q", NACK, 30);
    script.finish("q", REJECT, 40);
    script.pass(100);
    assert_eq!(script.status("q", 1), "#1 MaxDeliveries in q 0 `why` +30 B");
    assert_eq!(script.status("q", 2), "#2 Rejected and lost `why` +40 B");
    assert_eq!(script.status("q", 3), "#3 Expired and lost");
}

#[test]
fn a_status_follows_through_a_dead_letter_queue_a_redrive_and_its_undo() {
    let mut script = Script::newest_with(with_results(dead_to("dead", 1)));
    script.run(create("dead", impatient()));
    script.run(publish("q", 1));
    script.finish("q", NACK, 30);
    assert_eq!(
        script.status("q", 1),
        "#1 MaxDeliveries in dead 0 `why` +30 B"
    );
    script.job("dead", redrive(None), 10);
    assert_eq!(script.status("q", 1), "#1 ready in q 1");
    script.job("dead", JobTask::Undo { job: JobId(1) }, 10);
    assert_eq!(
        script.status("q", 1),
        "#1 MaxDeliveries in dead 1 `why` +30 B"
    );
    script.job("dead", redrive(None), 10);
    script.finish("q", ACK, 100);
    assert_eq!(script.status("q", 1), "#1 done with 100 B");
    assert_eq!(script.status("dead", 1), "#1 done with 100 B");
}

#[test]
fn a_dead_letter_stays_dead_when_somebody_consumes_it() {
    let mut script = Script::newest_with(with_results(dead_to("dead", 1)));
    script.run(create("dead", impatient()));
    script.run(publish("q", 1));
    script.finish("q", REJECT, 30);
    script.work("dead", 1, ACK, "");
    assert_eq!(script.status("q", 1), "#1 Rejected and lost `why` +30 B");
}

#[test]
fn a_dead_letter_in_a_stream_leaves_its_traceback_behind() {
    let mut script = Script::newest_with(with_results(dead_to("s", 1)));
    script.run(create("s", for_ever()));
    script.run(publish("q", 1));
    script.finish("q", REJECT, 30);
    assert_eq!(script.status("q", 1), "#1 Rejected in s 0 `why` +30 B");
}

#[test]
fn a_status_follows_a_correction_and_a_move_to_a_queue_without_results() {
    let mut script = Script::newest_with(with_results(impatient()));
    script.run(create("other", impatient()));
    script.run(publish("q", 1));
    script.correct(0, "-");
    assert_eq!(script.status("q", 1), "#2 ready in q 1");
    script.remove(1, Some("other"));
    assert_eq!(script.status("q", 1), "#2 ready in other 0");
    assert!(
        script
            .state
            .delivery_status(QueueId(2), Offset(0))
            .keeps_result
    );
    script.finish("other", ACK, 100);
    assert_eq!(script.status("q", 1), "#2 done with 100 B");
    assert_eq!(script.status("q", 2), "#2 done with 100 B");
}

#[test]
fn each_copy_of_a_message_has_its_own_status() {
    let mut script = Script::newest_with(with_results(impatient()));
    script.run(create("other", with_results(impatient())));
    script.run(exchange("x", ExchangeType::Fanout, None));
    for queue in ["q", "other"] {
        script.run(bind("x", Destination::Queue(queue.into()), ""));
    }
    script.run(publish_to(vec![run_to("x", "", 1)]));
    script.finish("q", ACK, 100);
    assert_eq!(script.status("q", 1), "#1 done with 100 B");
    assert_eq!(script.status("other", 1), "#1 ready in other 0");
}

#[test]
fn a_pop_counts_as_done_and_a_trim_as_cancelled() {
    let mut script = Script::newest_with(with_results(impatient()));
    script.run(publish("q", 3));
    script.run(pop(&["q"], End::Right, 1, None));
    script.run(pop(&["q"], End::Right, 1, Some(("working", End::Left))));
    script.run(Command::TrimList(TrimList {
        namespace: "default".into(),
        queue: "q".into(),
        start: 1,
        stop: 0,
    }));
    let statuses = [1, 2, 3].map(|id| script.status("q", id));
    assert_eq!(
        statuses,
        ["#1 done", "#2 ready in working 0", "#3 cancelled"]
    );
}

#[test]
fn a_second_publisher_of_a_unique_message_may_read_its_result() {
    let mut script = Script::newest_with(with_results(until_done(impatient())));
    let by = |user| Publish {
        publisher: UserId(user),
        ..with_ids("q", [7])
    };
    assert_eq!(script.status_by_deduplication_id("q", 7), "never published");
    let most = limits::OTHER_PUBLISHERS_MAX as u64;
    for user in [1, 1, 2].into_iter().chain(2..=most + 2) {
        script.store_all(by(user));
    }
    script.finish("q", ACK, 100);
    assert_eq!(
        script.status_by_deduplication_id("q", 7),
        "#1 done with 100 B"
    );
    let place = script.status_view("q", 1).place;
    let may_read = |user| script.state.is_published_by(place, UserId(user));
    assert_eq!(
        [0, 1, 2, most + 1, most + 2].map(may_read),
        [false, true, true, true, false]
    );

    assert_eq!(script.store_all(by(3)), "2");
    assert_eq!(script.status_by_deduplication_id("q", 7), "#2 ready in q 1");
}

#[test]
fn a_deduplication_id_means_its_newest_message_even_if_an_older_one_is_redriven() {
    let mut script = Script::newest_with(with_results(until_done(dead_to("dead", 1))));
    script.run(create("dead", impatient()));
    for kind in [REJECT, ACK] {
        script.store_all(with_ids("q", [7]));
        script.finish("q", kind, 100);
    }
    script.job("dead", redrive(None), 10);
    assert_eq!(
        script.status_by_deduplication_id("q", 7),
        "#2 done with 100 B"
    );
}

#[test]
fn a_queue_without_results_knows_a_message_only_while_it_has_it() {
    let mut script = Script::newest_with(impatient());
    script.run(create("other", impatient()));
    script.run(publish_runs(&[("q", 2), ("other", 1), ("q", 2)]));
    script.store_all(with_ids("q", [7]));
    script.work("q", 1, ACK, "");
    let statuses = [1, 2, 3, 5, 7].map(|id| script.status("q", id));
    let ready = ["#2 ready in q 1", "#5 ready in q 3"];
    assert_eq!(
        statuses,
        ["#1 gone", ready[0], "#3 gone", ready[1], "never published"]
    );
    assert_eq!(script.status_by_deduplication_id("q", 7), "#6 ready in q 4");
    assert!(!script.state.has_statuses(QueueId(1)));

    script.run(keep_results("q", Some(HOUR_MS)));
    script.finish("q", ACK, 100);
    assert_eq!(script.status("q", 2), "#2 done with 100 B");
}

#[test]
fn a_search_among_moved_messages_takes_bounded_steps() {
    let mut script = Script::newest_with(dead_to("dead", 1));
    script.run(create("dead", impatient()));
    script.run(publish("q", 1));
    for _ in 0..=limits::ROWS_PER_HOLD / 1_000 {
        // Messages of different sizes are runs of their own.
        let run = |k: u64| PublishRun {
            bytes: 10 + k % 2,
            ..run_to("", "dead", 1)
        };
        script.run(publish_to((0..1_000).map(run).collect()));
    }
    script.work("q", 1, REJECT, "");
    let last = Offset(script.queue("dead").next_offset.0 - 1);
    let search = script.search("dead", StatusKey::Id(MessageId(1)));
    assert_eq!(search, (Search::Found(last), 2));
}
