//! Dead letters: what an operator asks of them, and what the leader does by itself.

use std::time::Duration;

use ticketrail_broker::internals::Delivery;
use ticketrail_broker::{
    ClientInfo, JobRequest, MessageFilter, NewMessage, PageSize, PeekFilter, ReceiveRequest,
    Replacement, Trace, Valid, internals,
};
use ticketrail_core::command::{Holder, JobChange, SettleKind, SettleRange};
use ticketrail_core::view::QueueView;
use ticketrail_core::{
    Binding, BindingRule, DeadLetter, DeathReason, Destination, ExchangeSettings, ExchangeType,
    JobId, JobTask, MessageId, MessageState, Offset, OnReject, QueueChanges, QueueSettings, Rate,
    WallTime,
};
use ticketrail_proto::v1::header_value::Value;
use ticketrail_proto::{public, v1};
use tokio::time::Instant;

use crate::{
    Node, ack, batch_of, eventually, in_an_hour, names, receive_one, soon, with_properties,
};

pub(crate) const ALL: JobTask = JobTask::Redrive { to: None };

/// A message with the header `half`, which is 0 or 1.
pub(crate) fn halved(exchange: &str, key: &str, number: usize) -> NewMessage {
    let value = Some(Value::Integer(number as i64 % 2).into());
    let message = v1::Message {
        body: format!("number {number}").into(),
        headers: vec![v1::Header {
            key: "half".to_owned(),
            value,
            ..Default::default()
        }],
        properties: None,
    };
    let (exchange, key) = (exchange.to_owned(), key.to_owned());
    NewMessage::new(exchange, key, true, &message, &Trace::default(), 100).unwrap()
}

pub(crate) fn header(half: &str) -> MessageFilter {
    let value = Some(Value::Text(half.to_owned()).into());
    let header = v1::Header {
        key: "half".to_owned(),
        value,
        ..Default::default()
    };
    let filter = v1::MessageFilter {
        headers: vec![header],
        ..v1::MessageFilter::default()
    };
    MessageFilter::new(Some(filter)).unwrap()
}

impl Node {
    /// Starts a node with a queue `dead`, which has `count` messages that consumers of `q` rejected.
    pub(crate) async fn with_letters(count: usize) -> Self {
        let node = Self::start().await;
        node.create("dead", QueueSettings::default()).await;
        node.change(QueueChanges {
            dead_letter: Some(Some(DeadLetter::queue("dead"))),
            ..QueueChanges::default()
        })
        .await;
        let all: Vec<_> = (0..count).map(|n| halved("", "q", n)).collect();
        node.reject(all).await;
        assert_eq!(node.see("dead", |queue| queue.ready), count as u64);
        node
    }

    pub(crate) async fn create(&self, queue: &str, settings: QueueSettings) {
        let created = self
            .broker
            .create_queue(
                names::name("", queue),
                self.broker.valid(settings),
                Valid::no_labels(),
                soon(),
            )
            .await;
        created.unwrap();
    }

    pub(crate) async fn change(&self, changes: QueueChanges) {
        let changed = self.broker.update_queue(
            names::queue("", "q"),
            self.broker.valid(changes),
            None,
            soon(),
        );
        changed.await.unwrap();
    }

    /// Has a consumer of `q` reject these messages.
    pub(crate) async fn reject(&self, messages: Vec<NewMessage>) {
        for some in messages.chunks(1_000) {
            let published = self.broker.publish(batch_of(some.to_vec()), soon()).await;
            assert!(published.unwrap().refused.is_empty());
            let request = v1::ReceiveRequest {
                max_messages: Some(1_000),
                ..receive_one()
            };
            let (_, received) = internals::lease(&self.broker, request, soon())
                .await
                .unwrap();
            assert_eq!(received.len(), some.len());
            let reject = |delivery: &Delivery| SettleRange {
                kind: SettleKind::Reject,
                ..ack(delivery)
            };
            let rejected = received.iter().map(reject).collect();
            let settled = self.settle(rejected).await;
            assert!(settled.unwrap().exceptions.is_empty());
        }
    }

    pub(crate) fn see<T>(&self, queue: &str, count: impl Fn(&QueueView<'_>) -> T) -> T {
        let replica = self.broker.node.replica();
        replica.with_state(|state| count(&state.queue("default", queue).unwrap()))
    }

    /// Waits until a queue has `count` messages ready.
    pub(crate) async fn until_ready(&self, queue: &str, count: u64) {
        eventually("messages", async || {
            (self.see(queue, |queue| queue.ready) == count).then_some(())
        })
        .await;
    }

    pub(crate) async fn start_job(&self, task: JobTask, filter: &MessageFilter) -> JobId {
        let started = self
            .broker
            .start_job(
                names::queue("", "dead"),
                self.broker.valid(JobRequest { task, rate: None }),
                filter,
                soon(),
            )
            .await;
        started.unwrap().value
    }

    /// Waits until a job is done.
    pub(crate) async fn done(&self, job: JobId) -> v1::Job {
        eventually("the end of a job", async || {
            let job = self
                .broker
                .job(names::namespace(""), job, soon())
                .await
                .unwrap();
            (job.state() == v1::JobState::Done).then_some(job)
        })
        .await
    }
}

#[tokio::test]
async fn letters_that_fit_go_back_and_can_be_taken_back() {
    let node = Node::with_letters(2_500).await;
    let redrive = node.start_job(ALL, &header("1")).await;
    let job = node.done(redrive).await;
    assert_eq!((job.moved, job.left), (1_250, 0));
    assert_eq!(node.counts().1, 1_250);
    assert_eq!(node.see("dead", |queue| queue.ready), 1_250);
    let undo = node
        .broker
        .undo_redrive(names::namespace(""), redrive, soon())
        .await;
    let undone = node.done(undo.unwrap().value).await;
    assert_eq!(undone.moved, 1_250);
    assert_eq!(node.see("dead", |queue| queue.ready), 2_500);
    let jobs = node
        .broker
        .jobs(
            names::namespace(""),
            None,
            PageSize::new(None, 9).unwrap(),
            soon(),
        )
        .await
        .unwrap();
    let ids: Vec<JobId> = jobs.iter().map(|job| JobId(job.id)).collect();
    assert_eq!(ids, [JobId(2), JobId(1)]);
    let older = node
        .broker
        .jobs(
            names::namespace(""),
            Some(JobId(2)),
            PageSize::new(None, 9).unwrap(),
            soon(),
        )
        .await;
    assert_eq!(older.unwrap().len(), 1);
    let deleted = node.start_job(JobTask::Delete, &header("0")).await;
    assert_eq!(node.done(deleted).await.moved, 1_250);
    let missing = node
        .broker
        .job(names::namespace(""), JobId(9), soon())
        .await
        .unwrap_err();
    assert_eq!(missing.reason().as_str(), "JOB_NOT_FOUND");
    node.broker.node.shutdown().await;
}

#[tokio::test]
async fn letters_are_looked_at_and_counted_by_what_is_in_them() {
    let node = Node::with_letters(700).await;
    let one = header("1");
    let filter = PeekFilter {
        states: &[MessageState::Ready],
        messages: &one,
        dead_letters_only: true,
    };
    let (mut offsets, mut next) = (Vec::new(), Some(Offset(0)));
    while let Some(from) = next {
        let part = node.broker.node.scan(
            node.see("dead", |queue| queue.id),
            filter,
            from,
            100,
            soon(),
        );
        let part = part.await.unwrap();
        offsets.extend(part.messages.iter().map(|message| message.offset.0));
        next = part.next;
    }
    let odd: Vec<u64> = (0..350).map(|n| 2 * n + 1).collect();
    assert_eq!(offsets, odd);
    let summary =
        node.broker
            .summarize_dead_letters(names::queue("", "dead"), &one, false, None, soon());
    let summary = summary.await.unwrap();
    let group = &summary.groups[0];
    assert_eq!((group.source_queue.queue(), group.count), ("q", 350));
    assert_eq!(group.reason, DeathReason::Rejected);
    assert_eq!((summary.groups.len(), summary.next), (1, None));
    node.broker.node.shutdown().await;
}

#[tokio::test]
async fn a_job_waits_for_a_full_queue_and_can_be_ended_meanwhile() {
    let node = Node::with_letters(5).await;
    let small = QueueSettings {
        max_messages: Some(2),
        ..QueueSettings::default()
    };
    node.create("small", small).await;
    let to = Some(DeadLetter::queue("small"));
    let all = MessageFilter::default();
    let job = node.start_job(JobTask::Redrive { to }, &all).await;
    let waiting = eventually("a full queue", async || {
        let job = node
            .broker
            .job(names::namespace(""), job, soon())
            .await
            .unwrap();
        (!job.waits_for_queue.is_empty()).then_some(job)
    });
    let waiting = waiting.await;
    assert_eq!(
        (waiting.moved, waiting.waits_for_queue.as_str()),
        (2, "small")
    );
    let purged = node
        .broker
        .purge_queue(names::name("", "small"), false, soon())
        .await;
    assert_eq!(purged.unwrap().value, 2);
    eventually("two more letters", async || {
        let job = node
            .broker
            .job(names::namespace(""), job, soon())
            .await
            .unwrap();
        (job.moved == 4).then_some(())
    })
    .await;
    let change = |change| {
        node.broker
            .change_job(names::namespace(""), job, change, soon())
    };
    change(JobChange::Cancel).await.unwrap();
    assert_eq!(node.see("dead", |queue| queue.ready), 1);
    let ended = change(JobChange::Resume).await.unwrap_err();
    assert_eq!(ended.reason().as_str(), "JOB_ENDED");
    node.broker.node.shutdown().await;
}

pub(crate) fn bind(exchange: &str, key: &str, queue: &str) -> Binding {
    Binding {
        exchange: exchange.to_owned(),
        to: Destination::Queue(queue.to_owned()),
        rule: BindingRule {
            key: key.to_owned(),
            ..BindingRule::default()
        },
    }
}

#[tokio::test]
async fn letters_go_to_an_exchange_by_their_own_keys_and_one_without_a_way_holds_up_no_other() {
    let node = Node::start().await;
    node.create("late", QueueSettings::default()).await;
    for (exchange, kind) in [("in", ExchangeType::Fanout), ("out", ExchangeType::Direct)] {
        let settings = ExchangeSettings {
            kind,
            alternate_exchange: None,
            auto_delete: false,
            rabbitmq_rules: false,
        };
        let created = node.broker.create_exchange(
            names::name("", exchange),
            node.broker.valid(settings),
            Valid::no_labels(),
            soon(),
        );
        created.await.unwrap();
    }
    let add = async |binding: Binding| {
        let bound = node
            .broker
            .create_binding(
                names::namespace(""),
                node.broker.valid(binding),
                Valid::no_labels(),
                soon(),
            )
            .await;
        assert!(bound.unwrap().value.0);
    };
    add(bind("in", "", "q")).await;
    add(bind("out", "red", "late")).await;
    let out = DeadLetter {
        exchange: "out".to_owned(),
        routing_key: None,
    };
    node.change(QueueChanges {
        dead_letter: Some(Some(out)),
        ..QueueChanges::default()
    })
    .await;
    let keys = ["blue", "red", "red"];
    node.reject(keys.map(|key| halved("in", key, 0)).to_vec())
        .await;
    node.until_ready("late", 2).await;
    assert_eq!(node.see("q", |queue| queue.parked), 1);
    // While it waits, others go.
    node.reject(vec![halved("in", "red", 0)]).await;
    node.until_ready("late", 3).await;
    add(bind("out", "blue", "late")).await;
    node.until_ready("late", 4).await;
    assert_eq!(node.see("q", |queue| queue.parked), 0);
    node.broker.node.shutdown().await;
}

#[tokio::test]
async fn a_letter_that_is_corrected_takes_its_own_place_once() {
    let node = Node::with_letters(2).await;
    let all = MessageFilter::default();
    let filter = PeekFilter {
        states: &[],
        messages: &all,
        dead_letters_only: true,
    };
    let peeked = node.broker.node.scan(
        node.see("dead", |queue| queue.id),
        filter,
        Offset(0),
        9,
        soon(),
    );
    let letter = peeked.await.unwrap().messages[1].message_id;
    let replace = |key: &str| {
        let corrected = halved("", key, 7);
        let broker = &node.broker;
        broker.replace_dead_letter(
            names::queue("", "dead"),
            Replacement::new(Some(letter), None, false).unwrap(),
            corrected,
            soon(),
        )
    };
    let nowhere = replace("nowhere").await.unwrap_err();
    assert_eq!(nowhere.reason().as_str(), "UNROUTABLE");
    let replaced = replace("").await.unwrap().value;
    assert!(replaced.0 > letter && replaced.1 == 1, "{replaced:?}");
    assert_eq!(node.counts().1, 1, "it is back in `q`");
    assert_eq!(node.see("dead", |queue| queue.ready), 1);
    let again = replace("").await.unwrap_err();
    assert_eq!(again.reason().as_str(), "DEAD_LETTER_NOT_FOUND");
    node.broker.node.shutdown().await;
}

#[tokio::test]
async fn a_job_that_is_paused_and_resumed_keeps_its_rate() {
    let node = Node::with_letters(9).await;
    let (all, slowest) = (MessageFilter::default(), Some(Rate(1)));
    let job = node.broker.start_job(
        names::queue("", "dead"),
        node.broker.valid(JobRequest {
            task: ALL,
            rate: slowest,
        }),
        &all,
        soon(),
    );
    let job = job.await.unwrap().value;
    node.until_ready("q", 1).await;
    for change in [JobChange::Pause, JobChange::Resume].repeat(3) {
        let changed = node
            .broker
            .change_job(names::namespace(""), job, change, soon());
        changed.await.unwrap();
        // Older jobs have their turn first: when this one is done, the slow one has had its own.
        node.done(node.start_job(ALL, &header("7")).await).await;
    }
    assert_eq!(
        node.broker
            .job(names::namespace(""), job, soon())
            .await
            .unwrap()
            .moved,
        1
    );
    node.broker.node.shutdown().await;
}

#[tokio::test]
async fn a_queue_with_many_parked_messages_is_deleted_by_short_commands() {
    let node = Node::start().await;
    node.change(QueueChanges {
        on_reject: Some(OnReject::Park),
        ..QueueChanges::default()
    })
    .await;
    node.reject((0..2_500).map(|n| halved("", "q", n)).collect())
        .await;
    assert_eq!(node.see("q", |queue| queue.parked), 2_500);
    let before = node.broker.node.replica().status().applied_index.unwrap();
    let deleted = node
        .broker
        .delete_queue(names::queue("", "q"), false, soon())
        .await;
    assert_eq!(deleted.unwrap().value.messages, 2_500);
    let entries = node.broker.node.replica().status().applied_index.unwrap() - before;
    assert!(entries >= 4, "{entries} entries");
    node.broker.node.shutdown().await;
}

#[tokio::test]
async fn leases_that_nobody_will_settle_are_seen_and_ended() {
    let node = Node::start().await;
    node.publish(3).await;
    let client = Some("10.0.0.7:4711".parse().unwrap());
    let request = v1::ReceiveRequest {
        max_messages: Some(2),
        receive_attempt_id: "script".to_owned(),
        ..receive_one()
    };
    let from = ClientInfo {
        address: client,
        ..ClientInfo::default()
    };
    let request = ReceiveRequest::new(&request, from).unwrap();
    node.broker.receive(request, soon()).await.unwrap();
    let seen = node
        .broker
        .lease_holders(names::queue("", "q"), soon())
        .await
        .unwrap();
    let script = Some(Holder::Attempt(b"script".to_vec()));
    let holder = &seen.holders[0];
    assert_eq!((&holder.holder, holder.messages), (&script, 2));
    assert_eq!(holder.client, client);
    assert!(holder.until > seen.now);
    let ended = node
        .broker
        .end_leases(names::queue("", "q"), script, soon())
        .await;
    assert_eq!(ended.unwrap().value, 2);
    assert_eq!(node.counts().1, 3);
    node.broker.node.shutdown().await;
}

#[tokio::test]
async fn a_message_that_waits_for_its_time_can_be_cancelled_once() {
    let node = Node::start().await;
    let later = in_an_hour();
    let published = node.broker.publish(batch_of(vec![later]), soon());
    let id = published.await.unwrap().accepted[0].first_message_id;
    assert_eq!(node.see("q", |queue| queue.delayed), 1);
    let cancel = async || {
        let cancelled = node
            .broker
            .cancel_delayed(names::namespace(""), None, vec![id], soon())
            .await;
        cancelled.unwrap().value
    };
    assert_eq!(cancel().await, Vec::<MessageId>::new());
    assert_eq!(cancel().await, [id]);
    // The clock of this cluster stands at the first second of 1970.
    let far = with_properties(v1::Properties {
        deliver_at: Some(public::timestamp(WallTime(u64::MAX))),
        ..Default::default()
    });
    let refused = node.broker.publish(batch_of(vec![far]), soon()).await;
    let refused = refused.unwrap_err();
    let named = "`items[0].message.properties.deliver_at` must be";
    assert!(refused.message().starts_with(named), "{refused}");
    node.broker.node.shutdown().await;
}

#[tokio::test]
async fn a_job_at_a_rate_takes_its_time() {
    let node = Node::with_letters(3).await;
    let began = Instant::now();
    let (task, all) = (ALL, MessageFilter::default());
    let ten_a_second = Some(Rate(10_000));
    let started = node.broker.start_job(
        names::queue("", "dead"),
        node.broker.valid(JobRequest {
            task,
            rate: ten_a_second,
        }),
        &all,
        soon(),
    );
    let job = node.done(started.await.unwrap().value).await;
    assert_eq!(job.moved, 3);
    assert!(began.elapsed() >= Duration::from_millis(200));
    node.broker.node.shutdown().await;
}
