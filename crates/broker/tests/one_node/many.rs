//! More than one look, step or command can take: nothing is left out at the seams, and nothing comes twice.

use std::sync::atomic::Ordering;

use futures::future::{join_all, try_join_all};
use ticketrail_broker::limits::ANSWER_BYTES_MAX;
use ticketrail_broker::{
    JobRequest, MessageFilter, PageSize, PeekFilter, Replacement, Valid, internals,
};
use ticketrail_core::command::{SettleKind, SettleRange};
use ticketrail_core::{
    DeadLetter, ExchangeSettings, ExchangeType, JobId, JobTask, MessageId, MessageState, Offset,
    Overflow, Peeked, QueueChanges, QueueSettings,
};
use ticketrail_proto::v1;
use ticketrail_proto::v1::header_value::Value;

use crate::letters::{ALL, bind, halved, header};
use crate::{Node, ack, batch_of, in_an_hour, messages, names, receive_one, soon};

impl Node {
    /// The messages of a queue in these states that fit, read in pages of 300.
    async fn pages(
        &self,
        queue: &str,
        states: &[MessageState],
        fit: &MessageFilter,
    ) -> Vec<Peeked> {
        let filter = PeekFilter {
            states,
            messages: fit,
            dead_letters_only: false,
        };
        let (mut all, mut next) = (Vec::new(), Some(Offset(0)));
        while let Some(from) = next {
            let part =
                self.broker
                    .node
                    .scan(self.see(queue, |queue| queue.id), filter, from, 300, soon());
            let part = part.await.unwrap();
            assert!(part.messages.len() <= 300);
            all.extend(part.messages);
            next = part.next;
        }
        all
    }

    /// The ids of all its messages, in its order.
    async fn ids(&self, queue: &str) -> Vec<MessageId> {
        let all = self.pages(queue, &[], &MessageFilter::default()).await;
        all.iter().map(|message| message.message_id).collect()
    }

    /// Leases up to `max_messages` of `q`, and returns the range that would acknowledge each.
    pub(crate) async fn hold(&self, max_messages: u32) -> Vec<SettleRange> {
        let request = v1::ReceiveRequest {
            max_messages: Some(max_messages),
            ..receive_one()
        };
        let (_, held) = internals::lease(&self.broker, request, soon())
            .await
            .unwrap();
        held.iter().map(ack).collect()
    }

    async fn settle_all(&self, ranges: impl Iterator<Item = SettleRange>) {
        let settled = self.settle(ranges.collect());
        assert!(settled.await.unwrap().exceptions.is_empty());
    }

    /// `q` gets all from the exchange `in`; its dead letters go to `out`, which sends the red ones to `late`.
    async fn with_a_way_for_red() -> Self {
        let node = Self::start().await;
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
        node.bind("in", "", "q").await;
        node.bind("out", "red", "late").await;
        let changes = QueueChanges {
            dead_letter: Some(Some(out())),
            ..QueueChanges::default()
        };
        node.change(changes).await;
        node
    }

    async fn bind(&self, exchange: &str, key: &str, queue: &str) {
        let binding = bind(exchange, key, queue);
        let bound = self.broker.create_binding(
            names::namespace(""),
            self.broker.valid(binding),
            Valid::no_labels(),
            soon(),
        );
        bound.await.unwrap();
    }
}

fn out() -> DeadLetter {
    DeadLetter {
        exchange: "out".to_owned(),
        routing_key: None,
    }
}

fn to(queue: &str) -> JobTask {
    let to = Some(DeadLetter::queue(queue));
    JobTask::Redrive { to }
}

#[tokio::test]
async fn two_jobs_at_once_keep_to_their_own_letters_and_so_does_an_undo() {
    let node = Node::with_letters(2_200).await;
    node.create("other", QueueSettings::default()).await;
    let all = node.ids("dead").await;
    let half = |first: usize| Vec::from_iter(all[first..].iter().step_by(2).copied());
    let filters = [header("0"), header("1")];
    let jobs = join_all(filters.iter().map(|half| node.start_job(to("other"), half))).await;
    for job in &jobs {
        let job = node.done(*job).await;
        assert_eq!((job.moved, job.left), (1_100, 0));
    }
    let undo = node
        .broker
        .undo_redrive(names::namespace(""), jobs[0], soon())
        .await;
    node.done(undo.unwrap().value).await;
    assert_eq!(node.ids("dead").await, half(0));
    assert_eq!(node.ids("other").await, half(1));
    node.broker.node.shutdown().await;
}

#[tokio::test]
async fn a_job_that_waits_holds_up_no_other_and_leaves_the_letters_that_came_later() {
    let node = Node::with_letters(600).await;
    let small = QueueSettings {
        max_messages: Some(200),
        ..QueueSettings::default()
    };
    node.create("small", small).await;
    let waiting = node.start_job(to("small"), &header("0")).await;
    node.until_ready("small", 200).await;
    let other = node.start_job(JobTask::Delete, &header("1")).await;
    assert_eq!(node.done(other).await.moved, 300);
    node.reject(vec![halved("", "q", 0); 3]).await;
    let rest = node.ids("dead").await;
    let purged = node
        .broker
        .purge_queue(names::name("", "small"), false, soon());
    purged.await.unwrap();
    let job = node.done(waiting).await;
    assert_eq!((job.moved, job.left), (300, 0));
    assert_eq!(node.ids("small").await, rest[..100]);
    assert_eq!(node.ids("dead").await, rest[100..]);
    node.broker.node.shutdown().await;
}

#[tokio::test]
async fn letters_behind_more_than_a_call_looks_at_are_counted_found_and_sent() {
    let node = Node::with_letters(0).await;
    node.change(QueueChanges {
        max_messages: Some(Some(1_000)),
        overflow: Some(Overflow::DeadLetterHead),
        ..QueueChanges::default()
    })
    .await;
    for _ in 0..104 {
        // Real messages, since a replacement reads the key of the letter.
        let batch = vec![halved("", "q", 0); 1_000];
        let published = node.broker.publish(batch_of(batch), soon());
        assert!(published.await.unwrap().refused.is_empty());
    }
    node.until_ready("dead", 103_000).await;
    let last = node.ids("q").await[0].0 - 1;
    let purged = node.broker.purge_queue(names::name("", "q"), false, soon());
    purged.await.unwrap();

    let all = MessageFilter::default();
    let count = async |from| {
        let part =
            node.broker
                .summarize_dead_letters(names::queue("", "dead"), &all, false, from, soon());
        part.await.unwrap()
    };
    let first = count(None).await;
    let second = count(first.next).await;
    assert_eq!(first.groups[0].count + second.groups[0].count, 103_000);
    assert_eq!(second.next, None);
    // Where one queue goes on says nothing of another one.
    let other = node.see("q", |queue| queue.id);
    let other = Some((other, Offset(0)));
    assert!(count(other).await.groups.is_empty());

    let (letter, corrected) = (MessageId(last), halved("", "", 7));
    let replaced = node.broker.replace_dead_letter(
        names::queue("", "dead"),
        Replacement::new(Some(letter), None, false).unwrap(),
        corrected,
        soon(),
    );
    let (new, _) = replaced.await.unwrap().value;

    let one = v1::MessageFilter {
        message_ids: vec![last - 1],
        ..v1::MessageFilter::default()
    };
    let one = MessageFilter::new(Some(one)).unwrap();
    assert_eq!(node.pages("dead", &[], &one).await.len(), 1);
    node.done(node.start_job(ALL, &one).await).await;
    assert_eq!(node.ids("q").await, [new, MessageId(last - 1)]);
    node.broker.node.shutdown().await;
}

#[tokio::test]
async fn more_letters_without_a_way_than_a_step_has_hold_up_no_others() {
    let node = Node::with_a_way_for_red().await;
    let key = |n: usize| {
        if n >= 1_100 && n % 3 == 1 {
            "red"
        } else {
            "blue"
        }
    };
    let all = (0..1_700).map(|n| halved("in", key(n), n));
    node.reject(all.collect()).await;
    node.until_ready("late", 200).await;
    assert_eq!(node.see("q", |queue| queue.parked), 1_500);
    assert!(node.ids("late").await.is_sorted());
    node.broker.node.shutdown().await;
}

#[tokio::test]
async fn the_letters_of_more_queues_than_have_a_turn_together_go_on_behind_a_snapshot() {
    let node = Node::with_a_way_for_red().await;
    let settings = QueueSettings {
        max_messages: Some(1),
        overflow: Overflow::DeadLetterHead,
        dead_letter: Some(out()),
        ..QueueSettings::default()
    };
    let create = async |number: u32| {
        let name = format!("q{number}");
        node.create(&name, settings.clone()).await;
        node.bind("in", "", &name).await;
    };
    join_all((0..70).map(create)).await;
    let publish = || {
        node.broker
            .publish(batch_of(vec![halved("in", "red", 0)]), soon())
    };
    publish().await.unwrap();
    node.ear.is_deaf.store(true, Ordering::Relaxed);
    let snapshot = async {
        node.until_ready("q", 2).await;
        node.install();
    };
    let (_unknown, ()) = tokio::join!(publish(), snapshot);
    node.until_ready("late", 70).await;
    node.broker.node.shutdown().await;
}

#[tokio::test]
async fn pages_of_several_states_are_in_the_order_of_the_queue() {
    let node = Node::start().await;
    node.publish(1_000).await;
    let held = node.hold(900).await;
    let kind = SettleKind::Release { delay_ms: 600_000 };
    let thirds = held.into_iter().step_by(3);
    node.settle_all(thirds.map(|range| SettleRange { kind, ..range }))
        .await;
    let states = [MessageState::Ready, MessageState::Delayed];
    let found = node.pages("q", &states, &MessageFilter::default()).await;
    let found = Vec::from_iter(found.iter().map(|message| message.offset.0));
    assert_eq!(found, Vec::from_iter((0..900).step_by(3).chain(900..1_000)));
    node.broker.node.shutdown().await;
}

#[tokio::test]
async fn more_leases_than_a_command_ends_are_all_taken_back() {
    let node = Node::start().await;
    for _ in 0..3 {
        node.publish(1_000).await;
        let held = node.hold(1_000).await;
        node.settle_all(held.into_iter().step_by(2)).await;
    }
    let ended = node
        .broker
        .end_leases(names::queue("", "q"), None, soon())
        .await;
    assert_eq!((ended.unwrap().value, node.in_flight()), (1_500, 0));
    node.broker.node.shutdown().await;
}

#[tokio::test]
async fn of_many_delayed_messages_each_is_cancelled_or_told_as_missing() {
    let node = Node::start().await;
    let mut all = vec![in_an_hour(); 50];
    let at_once = [3, 20, 44];
    for place in at_once {
        all[place] = messages(1).remove(0);
    }
    node.broker.publish(batch_of(all), soon()).await.unwrap();
    let mut ids = node.ids("q").await;
    ids.sort();
    let missing =
        node.broker
            .cancel_delayed(names::namespace(""), None, ids[..45].to_vec(), soon());
    assert_eq!(
        missing.await.unwrap().value,
        at_once.map(|place| ids[place])
    );
    assert_eq!(node.see("q", |queue| queue.delayed), 5);
    node.broker.node.shutdown().await;
}

#[tokio::test]
async fn jobs_with_large_filters_are_listed_as_far_as_they_fit_into_an_answer() {
    let node = Node::with_letters(0).await;
    let header = |number: u32| v1::Header {
        key: format!("h{number}"),
        value: Some(Value::Text("x".repeat(4_000)).into()),
        ..Default::default()
    };
    let large = v1::MessageFilter {
        headers: (0..8).map(header).collect(),
        ..v1::MessageFilter::default()
    };
    let large = MessageFilter::new(Some(large)).unwrap();
    let start = |_| {
        node.broker.start_job(
            names::queue("", "dead"),
            node.broker.valid(JobRequest {
                task: ALL,
                rate: None,
            }),
            &large,
            soon(),
        )
    };
    try_join_all((0..140).map(start)).await.unwrap();
    let first = node
        .broker
        .jobs(
            names::namespace(""),
            None,
            PageSize::new(None, 1_000).unwrap(),
            soon(),
        )
        .await
        .unwrap();
    assert_eq!(first.len(), ANSWER_BYTES_MAX.div_ceil(large.encode().len()));
    let before = first.last().map(|job| JobId(job.id));
    let second = node
        .broker
        .jobs(
            names::namespace(""),
            before,
            PageSize::new(None, 1_000).unwrap(),
            soon(),
        )
        .await
        .unwrap();
    let ids = first.iter().chain(&second).map(|job| job.id);
    assert!(ids.eq((1..=140).rev()));
    node.broker.node.shutdown().await;
}
