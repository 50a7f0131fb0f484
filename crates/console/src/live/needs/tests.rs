//! Scenario tests for queues, exchanges and nodes. They simulate one poll per second, and check the texts of the alerts.

use std::time::{Duration, UNIX_EPOCH};

use prost_types::Timestamp;
use serde_json::{Value, json};
use ticketrail_client::Clock;
use ticketrail_client::proto::{
    Exchange, FailingMessage, FailureKind, Failures, QueueConsumer, QueueConsumers,
};
use ticketrail_views::overview::{NodeRow, NodeState, Overview, QueueRow};

use super::*;
use crate::live::snapshot::Tracker;

const NONE: [&str; 0] = [];

/// A queue, and a console that began to watch it at second 0.
struct Story {
    row: QueueRow,
    memory: QueueMemory,
    second: u64,
    needs: Vec<Need>,
}

impl Story {
    fn of(name: &str, workers: u32) -> Self {
        let mut row = QueueRow::default();
        (row.namespace, row.name) = ("default".to_owned(), name.to_owned());
        row.workers = Some(QueueConsumers::default());
        (row.consumers, row.stats.consumers) = (workers, workers);
        Self {
            row,
            memory: QueueMemory::default(),
            second: 0,
            needs: Vec::new(),
        }
    }

    /// Simulates `seconds` seconds. In each, `came` messages arrive and `done` are finished. Returns the alert texts of the last poll.
    fn after(&mut self, seconds: u64, came: u64, done: u64) -> Vec<String> {
        for _ in 0..seconds {
            let row = &mut self.row;
            row.ready = row.ready + came - done;
            row.stats.published += came;
            row.stats.granted += done;
            row.stats.acknowledged += done;
            let age = row.oldest_ready_age.unwrap_or_default() + Duration::from_secs(1);
            row.oldest_ready_age = (row.ready > 0).then_some(age);
            self.second += 1;
            self.needs = self.memory.note(row, 1_000 * self.second, 1_000);
        }
        sentences(&self.needs)
    }

    fn workers_leave(&mut self, last: &str) {
        (self.row.consumers, self.row.stats.consumers) = (0, 0);
        let until = Some(Timestamp::from(
            UNIX_EPOCH + Duration::from_secs(self.second),
        ));
        self.row.workers.as_mut().unwrap().last = Some(QueueConsumer {
            program: format!("{last} tonic/0.14"),
            until,
            ..QueueConsumer::default()
        });
    }

    fn label(&mut self, key: &str, text: &Value) {
        self.row.labels.insert(key.to_owned(), text.to_string());
    }

    fn put_aside(&self) -> Vec<bool> {
        self.needs.iter().map(|need| need.aside.is_some()).collect()
    }
}

fn sentences(needs: &[Need]) -> Vec<String> {
    needs.iter().map(|need| need.sentence.text()).collect()
}

#[test]
fn a_queue_that_grows_says_how_fast_and_what_its_workers_do() {
    let mut slow = Story::of("slow", 1);
    assert_eq!(slow.after(60, 10, 10), NONE);
    let told = "`slow` grows by 20 a second: its worker finishes 10 of 30";
    assert_eq!(slow.after(15, 30, 10), [told]);
    (slow.row.consumers, slow.row.settings.messages_per_second) = (4, Some(10.0));
    let told = "`slow` grows by 20 a second: its 4 workers finish 10 of 30, because of its delivery rate limit";
    assert_eq!(slow.after(1, 30, 10), [told]);
    assert_eq!(slow.after(10, 30, 40), NONE);
}

#[test]
fn a_queue_that_lost_its_workers_is_worse_than_one_that_never_had_any() {
    let mut new = Story::of("archive", 0);
    assert_eq!(new.after(4, 1_000, 0), NONE);
    let told = "`archive` has had no worker yet: 5,000 messages are waiting";
    assert_eq!(new.after(1, 1_000, 0), [told]);

    let mut left = Story::of("mail", 1);
    left.after(100, 1, 1);
    left.workers_leave("mailer");
    assert_eq!(left.after(50, 0, 0), NONE, "nothing waits");
    let told = "`mail` has lost its workers: 5 messages are waiting, and the last worker was `mailer`, until @100";
    assert_eq!(left.after(5, 1, 0), [told]);

    let needs = Needs::of(new.needs.iter().chain(&left.needs));
    let weights: Vec<_> = needs.lines.iter().map(|need| need.weight).collect();
    assert_eq!(weights, [Weight::Grave, Weight::Minor]);
}

#[test]
fn a_worker_may_restart() {
    let mut mail = Story::of("mail", 1);
    mail.row.ready = 500;
    mail.after(30, 1, 1);
    mail.workers_leave("mailer");
    assert_eq!(mail.after(4, 0, 0), NONE);
    assert_eq!(mail.after(60, 0, 0).len(), 1);
    (mail.row.consumers, mail.row.stats.consumers) = (1, 1);
    assert_eq!(mail.after(5, 0, 0), NONE, "it is not stuck either");
}

#[test]
fn deliveries_show_a_worker_where_the_cluster_cannot_tell() {
    let mut old = Story::of("old", 0);
    (old.row.workers, old.row.ready, old.row.stats.granted) = (None, 900, 7);
    old.row.oldest_ready_age = Some(Duration::from_secs(600));
    assert_eq!(old.after(1, 17, 17), NONE);
    assert_eq!(old.after(60, 17, 17), NONE);
    let told = "`old` has lost its workers: 900 messages are waiting";
    assert_eq!(old.after(30, 0, 0), [told]);
}

#[test]
fn workers_that_finish_nothing_are_stuck_unless_they_are_always_slow() {
    let mut video = Story::of("video", 2);
    video.row.ready = 50;
    assert_eq!(video.after(20, 0, 0), NONE);
    let told =
        "`video` is stuck: 50 messages are waiting, and its 2 workers have finished none for 1..";
    assert_eq!(video.after(40, 0, 0), [told]);
    for _ in 0..3 {
        assert_eq!(video.after(1, 0, 1), NONE);
        assert_eq!(video.after(70, 0, 0), NONE);
    }
    assert_eq!(video.after(200, 0, 0).len(), 1);
}

#[test]
fn the_first_poll_dates_a_stall_by_the_oldest_lease() {
    let found = |waited_s, delivered_per_second| {
        let mut video = Story::of("video", 1);
        (video.second, video.row.ready) = (199, 5);
        video.row.oldest_ready_age = Some(Duration::from_secs(waited_s));
        let workers = video.row.workers.as_mut().unwrap();
        workers.oldest_lease_age = Duration::from_secs(163).try_into().ok();
        workers.consumers.push(QueueConsumer {
            delivered_per_second,
            ..QueueConsumer::default()
        });
        video
    };
    let mut hung = found(45, 0.0);
    let told = "`video` is stuck: 5 messages are waiting, and its worker has left a message unfinished for 37..";
    assert_eq!(hung.after(1, 0, 0), [told]);
    assert_eq!(hung.after(1, 0, 1), NONE);
    assert_eq!(found(2, 0.0).after(1, 0, 0), NONE, "none has waited long");
    assert_eq!(found(45, 9.0).after(1, 0, 0), NONE, "it works on others");
}

#[test]
fn a_pause_explains_why_messages_wait() {
    let mut mail = Story::of("mail", 1);
    mail.row.paused = true;
    let told = "`mail` is paused: 1,800 messages are waiting";
    assert_eq!(mail.after(60, 30, 0), [told]);
}

#[test]
fn a_queue_at_its_limit_stays_full_until_it_shrinks() {
    let mut small = Story::of("small", 1);
    for second in 0..30_u64 {
        let room = second % 3;
        (small.row.full, small.row.ready) = (room == 0, 100 - room);
        small.row.stats.bytes = 10 * small.row.ready;
        assert!(small.after(1, 5, 5)[0].starts_with("`small` is full with"));
    }
    (small.row.full, small.row.ready, small.row.stats.bytes) = (false, 50, 500);
    assert_eq!(small.after(1, 5, 5), NONE);
}

#[test]
fn a_message_that_fails_for_ever_is_named_with_its_reason() {
    let mut orders = Story::of("orders", 1);
    let first = |kind: FailureKind, reason: &str| FailingMessage {
        message_id: 4_711,
        offset: 3,
        failures: Some(Failures {
            count: 6,
            kind: kind.into(),
            reason: reason.to_owned(),
        }),
    };
    orders.row.stats.failing = 1;
    orders.row.first_failing = Some(first(FailureKind::Nacked, "no such customer"));
    assert_eq!(orders.after(5, 0, 0), NONE, "it may be bad luck");
    let told = "`orders` has a message that fails repeatedly: message 4711 failed 6 times, most recently with \"no such customer\"";
    assert_eq!(orders.after(1, 0, 0), [told]);
    let link = json!({ "id": 4_711, "offset": 3 });
    assert_eq!(json!(orders.needs[0])["message"], link);

    orders.row.stats.failing = 2;
    orders.row.first_failing = Some(first(FailureKind::LeaseExpired, ""));
    let told = "`orders` has 2 messages that fail repeatedly: message 4711 failed 6 times, most recently because its lease expired";
    assert_eq!(orders.after(1, 0, 0), [told]);
    (orders.row.stats.failing, orders.row.first_failing) = (0, None);
    assert_eq!(orders.after(1, 0, 0), NONE);
}

#[test]
fn a_queue_that_drops_much_says_so_and_one_that_drops_little_does_not() {
    let mut prices = Story::of("prices", 1);
    let mut run = |seconds, expired, done| {
        let looks = (0..seconds).map(|_| {
            prices.row.stats.expired += expired;
            prices.after(1, done, done)
        });
        looks.collect::<Vec<_>>().pop().unwrap()
    };
    assert_eq!(run(21, 1, 100), NONE);
    let told =
        "`prices` has dropped 300 messages since @21: they expire before a worker takes them";
    assert_eq!(run(15, 20, 10), [told]);
    assert_eq!(run(20, 0, 10), NONE);
}

#[test]
fn dead_letters_do_not_wait_for_a_worker_and_are_work_where_there_is_one() {
    let mut late = Story::of("late", 0);
    (late.row.ready, late.row.stats.dead_lettered_in) = (3, 3);
    let told = "`late` has 3 dead letters: messages that failed permanently";
    assert_eq!(late.after(60, 0, 0), [told]);
    late.row.consumers = 1;
    assert_eq!(late.after(1, 0, 0), NONE);
}

#[test]
fn a_line_is_put_aside_until_its_end_and_other_troubles_still_show() {
    let mut night = Story::of("night", 0);
    let aside = json!({ "note": "fills until 6:00", "until": "1970-01-01T01:01:00+01:00" });
    night.label("tr.aside.no_worker", &aside);
    night.after(58, 1, 0);
    assert_eq!(json!(night.needs[0])["aside"], aside);
    night.row.full = true;
    night.after(1, 0, 0);
    assert_eq!(night.put_aside(), [false, true]);
    night.after(1, 0, 0);
    assert_eq!(night.put_aside(), [false, false]);
}

#[test]
fn the_worst_comes_first_and_lines_put_aside_crowd_out_none() {
    let mut all = Vec::new();
    for number in 0..250 {
        let mut story = Story::of(&format!("q{number:03}"), 0);
        story.row.ready = 1 + number;
        if number >= 120 {
            story.label("tr.aside.no_worker", &json!({}));
        }
        story.after(5, 0, 0);
        all.append(&mut story.needs);
    }
    let mut slow = Story::of("slow", 1);
    slow.after(15, 3, 1);
    let needs = Needs::of(all.iter().chain(&slow.needs));
    assert_eq!((needs.more, needs.more_aside), (21, 30));
    let told = sentences(&needs.lines);
    assert!(told[0].starts_with("`slow` grows"), "{}", told[0]);
    assert!(told[1].starts_with("`q127`"), "{}", told[1]);
    let open = needs.lines.iter().filter(|need| need.aside.is_none());
    assert_eq!((open.count(), told.len()), (100, 200));
}

fn exchange(name: &str, unroutable: u64) -> Exchange {
    Exchange {
        namespace: "default".to_owned(),
        name: name.to_owned(),
        unroutable,
        ..Exchange::default()
    }
}

#[test]
fn losses_are_told_with_their_time_as_far_as_that_is_known() {
    let mut losses = Losses::default();
    losses.note(vec![exchange("old", 12)], 100_000);
    let told = "The exchange `old` lost 12 messages that reached no queue, before this console began to watch at @100";
    assert_eq!(sentences(&losses.needs(100_000)), [told]);
    assert_eq!(losses.needs(100_000)[0].weight, Weight::Notable);

    for at in [110_000, 120_000] {
        losses.note(vec![exchange("new", 1), exchange("old", 15)], at);
    }
    assert_eq!(
        sentences(&losses.needs(120_000)),
        [
            "The exchange `new` lost 1 message that reached no queue, the last at @110",
            "The exchange `old` lost 15 messages that reached no queue: 3 since @100, the last at @110",
        ]
    );
    assert_eq!(losses.needs(120_000)[1].weight, Weight::Grave);
    assert_eq!(losses.needs(500_000)[1].weight, Weight::Notable);
}

#[test]
fn losses_that_were_put_aside_come_back_with_the_next_one() {
    let mut losses = Losses::default();
    let mut is_aside = |lost| {
        let mut sales = exchange("sales", lost);
        let (key, text) = ("tr.aside.unroutable", r#"{"note":"bound now","lost":12}"#);
        sales.labels.insert(key.to_owned(), text.to_owned());
        losses.note(vec![sales], 0);
        losses.needs(0)[0].aside.is_some()
    };
    assert_eq!([is_aside(12), is_aside(13)], [true, false]);
}

fn cluster(leader: Option<u64>, states: [NodeState; 3]) -> Overview {
    let nodes = states.into_iter().zip(1..).map(|(state, id)| {
        let mut node = NodeRow::default();
        (node.node_id, node.state) = (id, state);
        node
    });
    let mut seen = Overview::default();
    (seen.leader_node_id, seen.nodes) = (leader, nodes.collect());
    seen
}

#[test]
fn a_cluster_without_a_leader_comes_before_its_nodes() {
    use NodeState::{Silent, Up};
    assert_eq!(sentences(&of_nodes(&Overview::default())), NONE);
    assert_eq!(sentences(&of_nodes(&cluster(Some(1), [Up, Up, Up]))), NONE);
    let needs = Needs::of(&of_nodes(&cluster(None, [Silent, Up, Silent])));
    assert_eq!(
        sentences(&needs.lines),
        [
            "`The cluster` has no leader, so nothing can be published or delivered: 1 of 3 nodes answers",
            "`node 1` does not answer",
            "`node 3` does not answer",
        ]
    );
}

#[test]
fn each_look_has_the_lines_and_old_counts_make_no_queue_stuck() {
    let mut busy = Story::of("busy", 1).row;
    busy.ready = 5;
    let error = ticketrail_client::parse_endpoints("").unwrap_err();
    let mut table = Tracker::default();
    table.note_losing(vec![exchange("sales", 2)]);
    let mut kinds_at = |second: u64, is_answered: bool| {
        let mut seen = cluster(Some(1), [NodeState::Up, NodeState::Up, NodeState::Up]);
        seen.clock = Some(Clock::showing(UNIX_EPOCH + Duration::from_secs(second)));
        seen.queues = vec![busy.clone()];
        seen.queues_error = (!is_answered).then(|| error.clone());
        let look = table.note(seen);
        let [whole, changes] = [None, Some(look.version - 1)]
            .map(|told| serde_json::from_str::<Value>(&look.since(told)).unwrap());
        assert_eq!(whole["needs"], changes["needs"]);
        let lines = whole["needs"]["lines"].as_array().unwrap().iter();
        Value::from_iter(lines.map(|line| line["kind"].clone()))
    };
    for second in 0..100 {
        let is_answered = !(5..95).contains(&second);
        assert_eq!(kinds_at(second, is_answered), json!(["unroutable"]));
    }
    assert_eq!(kinds_at(112, true), json!(["stuck", "unroutable"]));
}

#[test]
fn the_first_page_after_a_login_has_what_the_recorder_saw_of_the_users_queues() {
    let poll = |second: u64, queues: u64| {
        let mut seen = cluster(Some(1), [NodeState::Up, NodeState::Up, NodeState::Up]);
        seen.clock = Some(Clock::showing(UNIX_EPOCH + Duration::from_secs(second)));
        for id in 1..=queues {
            let mut row = Story::of(&format!("q{id}"), 1).row;
            (row.incarnation, row.ready) = (id, 5);
            seen.queues.push(row);
        }
        seen
    };
    let mut recorder = Tracker::default();
    for second in (100..=145).step_by(5) {
        recorder.note(poll(second, 2));
    }
    let first_page = |seen: Overview| -> Vec<String> {
        let mut view = Tracker::default();
        view.continue_from(&recorder, &seen);
        let look = view.note(seen);
        let rows = look.queues.iter();
        rows.flat_map(|row| sentences(&row.needs)).collect()
    };
    let told = "`q1` is stuck: 5 messages are waiting, and its worker has finished none for 100..";
    assert_eq!(first_page(poll(147, 1)), [told]);

    let mut finished = poll(147, 1);
    finished.queues[0].stats.acknowledged = 1;
    assert_eq!(first_page(finished), NONE);
    let mut restored = poll(147, 1);
    restored.cluster_id = vec![7].into();
    assert_eq!(first_page(restored), NONE);
    assert_eq!(first_page(poll(900, 1)), NONE, "the recorder has stopped");
}

#[test]
fn a_held_key_is_one_line_and_its_idle_workers_are_not_stuck() {
    let mut story = Story::of("jobs", 2);
    (story.row.ready, story.row.stats.waiting_for_key) = (5, 5);
    (story.row.parked, story.row.stats.held_keys) = (1, 1);
    let held = "`jobs` has a blocked ordering key: its message failed permanently, and later ones wait until an operator intervenes";
    assert_eq!(story.after(60, 0, 0), [held]);
}
