//! Tests that need many polls: rates between samples, the expiry of samples after an hour, and the limit on events.

use serde_json::{Value, json};
use ticketrail_client::proto::StreamState;
use ticketrail_views::overview::{GroupRow, NodeRow, NodeState, Overview, QueueRow};

use super::history::{HOUR_MS, History};
use super::snapshot::Tracker;

/// A console whose clock the test sets.
#[derive(Default)]
struct Watching {
    table: Tracker,
    history: History,
}

impl Watching {
    fn look(&mut self, second: u64, seen: Overview) {
        let mut look = self.table.note(seen);
        look.at = 1_000 * second;
        self.history.note(&look);
    }

    /// When the samples were taken.
    fn seconds(&self, queue: Option<u64>) -> Vec<u64> {
        let samples = self.history.over(queue, HOUR_MS);
        samples.iter().map(|sample| sample.0 / 1_000).collect()
    }
}

/// A queue with one message in flight. Every queue built here is named `orders`, as if each were in its own namespace.
fn queue(incarnation: u64, published: u64, acknowledged: u64) -> QueueRow {
    let mut row = QueueRow::default();
    (row.name, row.incarnation) = ("orders".to_owned(), incarnation);
    (row.stats.published, row.stats.acknowledged) = (published, acknowledged);
    (row.ready, row.in_flight) = (published - acknowledged - 1, 1);
    row
}

fn seen(queues: Vec<QueueRow>) -> Overview {
    let mut node = NodeRow::default();
    (node.node_id, node.state) = (1, NodeState::Up);
    let mut seen = Overview::default();
    (seen.leader_node_id, seen.nodes, seen.queues) = (Some(1), vec![node], queues);
    seen
}

#[test]
fn each_queue_has_its_own_rates_since_its_last_sample() {
    let mut console = Watching::default();
    console.look(100, seen(vec![queue(1, 10, 0), queue(2, 500, 400)]));
    console.look(105, seen(vec![queue(1, 90, 0), queue(2, 500, 400)]));
    console.look(110, seen(vec![queue(1, 110, 20), queue(2, 530, 410)]));
    let second = |queue| console.history.over(queue, HOUR_MS)[1];
    assert_eq!(second(Some(1)), (110_000, 89, 1, 10.0, 2.0, 0));
    assert_eq!(second(Some(2)), (110_000, 119, 1, 3.0, 1.0, 0));
    assert_eq!(second(None), (110_000, 208, 2, 13.0, 3.0, 0));

    // Queue 2 is recreated as incarnation 3, which starts without a history.
    console.look(130, seen(vec![queue(1, 130, 20), queue(3, 900, 0)]));
    assert_eq!(console.history.over(Some(1), HOUR_MS)[2].3, 1.0);
    assert!(console.seconds(Some(2)).is_empty());
    let new = console.history.over(Some(3), HOUR_MS);
    assert_eq!(new, [(130_000, 899, 1, 0.0, 0.0, 0)]);
}

#[test]
fn a_user_gets_the_recorded_past_of_what_she_may_watch_and_of_nothing_else() {
    let mut record = Watching::default();
    for second in [10, 20, 30, 40] {
        let (growing, idle) = (queue(1, second + 1, 0), queue(2, 6, 0));
        record.look(
            second,
            seen(vec![growing, idle, queue(3, 901, 0), queue(4, 701, 0)]),
        );
    }
    // The user may not watch queue 3. After a restore, incarnation 4 now belongs to a different queue.
    let mut other = queue(4, 1, 0);
    other.name = "mails".to_owned();
    let mut look = Tracker::default().note(seen(vec![queue(1, 36, 0), queue(2, 6, 0), other]));
    look.at = 35_000;
    let mut own = History::sparse();
    own.note(&look);
    let ready = |queue| -> Value {
        let told = own.after(&record.history, &look, queue, u64::MAX);
        let samples = told["samples"].as_array().unwrap().iter();
        samples.map(|sample| sample[1].clone()).collect()
    };
    assert_eq!(ready(Some(1)), json!([10, 20, 30, 35]));
    assert_eq!(ready(None), json!([15, 25, 35, 40]));
    assert_eq!(ready(Some(3)), json!([]));
    assert_eq!(ready(Some(4)), json!([0]));
    assert_eq!(ready(Some(0)), json!([40]), "0 stands for all queues");
}

#[test]
fn the_last_hour_is_kept_also_while_no_node_is_known() {
    let mut console = Watching::default();
    for second in (10..=7_200).step_by(5) {
        console.look(second, seen(vec![queue(1, second, 0)]));
    }
    console.look(7_300, Overview::default());
    let hour: Vec<u64> = (3_600..=7_200).step_by(10).collect();
    assert_eq!(console.seconds(Some(1)), hour);
    assert_eq!(console.seconds(None), hour);
}

#[test]
fn thousands_of_queues_have_fewer_samples() {
    let mut console = Watching::default();
    for second in [10, 20, 30] {
        let queues = (1..=2_000).map(|id| queue(id, second, 0));
        console.look(second, seen(queues.collect()));
    }
    assert_eq!(console.seconds(Some(2_000)), [10, 30]);
}

#[test]
fn of_ten_thousand_groups_a_page_gets_only_changes_and_the_worst_troubles() {
    // Each group has lost one message. The first group is `lag` messages behind.
    let with_groups = |lag| {
        let mut stream = queue(1, 1, 0);
        stream.stream = Some(StreamState::default());
        let group = |id: u64| {
            let mut group = GroupRow::default();
            (group.name, group.row.name) = (id.to_string(), stream.name.clone());
            (group.row.incarnation, group.row.stats.cut) = (id, 1);
            group
        };
        let groups = (2..10_002).map(group).collect();
        let mut all = seen(vec![stream]);
        (all.groups, all.more_groups) = (groups, true);
        all.groups[0].lag = lag;
        all
    };
    let mut table = Tracker::default();
    let (first, second) = (table.note(with_groups(0)), table.note(with_groups(5)));
    assert_eq!(second.queues(), 10_001);
    let told: Value = serde_json::from_str(&second.since(Some(first.version))).unwrap();
    let count = |list: &Value| list.as_array().unwrap().len();
    assert_eq!(count(&told["groups"]), 1);
    assert_eq!(count(&told["needs"]["lines"]), 100);
    assert_eq!(told["needs"]["more"], 9_900);
    assert_eq!(told["cluster"]["more_groups"], true);
}

#[test]
fn of_many_events_the_newest_are_kept() {
    let mut console = Watching::default();
    for term in 1..=600 {
        let mut elected = seen(Vec::new());
        elected.term = term;
        console.look(term, elected);
    }
    let events = json!(console.history.events());
    assert_eq!(events[0]["text"], "node 1 is the leader in term 101");
    assert_eq!(events[499]["text"], "node 1 is the leader in term 600");
    assert_eq!(events[500], Value::Null);
}

#[test]
fn who_missed_a_look_is_told_the_queues_that_did_not_change_too() {
    let mut table = Tracker::default();
    let mut look = |published| table.note(seen(vec![queue(1, published, 0), queue(2, 1, 0)]));
    let (first, second, third) = (look(1), look(2), look(3));
    let queues = |since| {
        let told: Value = serde_json::from_str(&third.since(Some(since))).unwrap();
        told["queues"].as_array().unwrap().len()
    };
    assert_eq!((queues(second.version), queues(first.version)), (1, 2));
}
