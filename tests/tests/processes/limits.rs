//! A queue holds no more than its owner wants, and gives no faster: producers wait and go on by themselves, or the oldest messages
//! are pushed out.

use std::time::{Duration, Instant};

use ticketrail_client::{Client, Message, Producer};
use ticketrail_proto::v1::{
    ConsumeOpen, DeathReason, Delivery, ExchangeType, OverflowPolicy, PublishItem, QueueStats,
    SettleKind,
};
use ticketrail_tests::cluster::checks::{agreed, all_acknowledged, conserved};
use ticketrail_tests::cluster::consumer::{self, range};
use ticketrail_tests::cluster::producer::{batch, item};
use ticketrail_tests::cluster::users::{clients, number, take_all};
use ticketrail_tests::cluster::{Cluster, Consumer, Refused, secs, until, within};
use tonic::Code;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_full_queue_stops_who_publishes_and_loses_nothing() {
    let cluster = Cluster::start().await;
    cluster.has_newest_version().await;
    a_producer_waits_for_a_full_queue_and_goes_on(&cluster).await;
    what_also_goes_to_a_full_queue_goes_nowhere(&cluster).await;
    the_oldest_are_pushed_out_where_that_is_wanted(&cluster).await;
    what_was_pushed_out_is_a_dead_letter_where_that_is_wanted(&cluster).await;
    agreed(&cluster).await;
}

const MESSAGES: usize = 1_000;
const CAPACITY: u64 = 200;

async fn a_producer_waits_for_a_full_queue_and_goes_on(cluster: &Cluster) {
    const QUEUE: &str = "narrow";
    let queue = cluster.queue(QUEUE);
    let queue = queue.holds(CAPACITY, OverflowPolicy::RejectPublish);
    queue.create().await;
    let nodes = cluster.ids().into_iter().map(|id| cluster.address(id));
    let client = Client::connect(nodes).await.unwrap();
    let producer = client.producer().start().await.unwrap();
    let consuming = async {
        // It has waited, and more than once, before anybody takes anything.
        until("the producer to wait", secs(20), async || {
            let setbacks = producer.setbacks();
            match setbacks.queue_full {
                0 | 1 => Err(setbacks),
                _ => Ok(()),
            }
        })
        .await;
        let stats = cluster.stats(QUEUE).await;
        assert_eq!(
            (stats.ready, stats.published),
            (CAPACITY, CAPACITY),
            "{stats:?}"
        );
        take_all(&clients(cluster, 1), QUEUE, MESSAGES).await
    };
    let (deliveries, ()) = tokio::join!(consuming, publish_in_order(&producer, QUEUE));
    let is_whole = numbers(&deliveries).into_iter().eq(0..MESSAGES);
    assert!(is_whole, "each message comes once and in order");
    producer.close().await.unwrap();
    all_acknowledged(cluster, QUEUE).await;
}

/// Does not know that there is a limit: all is confirmed, only later.
async fn publish_in_order(producer: &Producer, queue: &str) {
    let mut confirms = Vec::new();
    for number in 0..MESSAGES {
        let message = Message::new(number.to_string());
        confirms.push(producer.publish(queue, message).await.unwrap());
    }
    for confirm in confirms {
        confirm.await.unwrap();
    }
}

async fn what_also_goes_to_a_full_queue_goes_nowhere(cluster: &Cluster) {
    let full = cluster
        .queue("full")
        .holds(1, OverflowPolicy::RejectPublish);
    full.create().await;
    cluster.queue("large").create().await;
    cluster.create_exchange("both", ExchangeType::Fanout).await;
    let queues = ["large", "full"].map(|queue| (queue.to_owned(), String::new()));
    cluster.bind("both", queues).await;
    let mut node = cluster.on(2);
    let first = batch(vec![item("full", "first")]);
    node.publisher
        .publish(within(secs(10), first))
        .await
        .unwrap();

    // By two messages that belong together, and by one that goes to both.
    let to_both = PublishItem {
        exchange: "both".to_owned(),
        ..item("", "copied")
    };
    let together = vec![item("large", "one"), item("full", "two")];
    for items in [together, vec![to_both.clone()]] {
        let call = within(secs(10), batch(items));
        let refused = Refused::from(&node.publisher.publish(call).await.unwrap_err());
        assert!(
            refused.is(Code::ResourceExhausted, "QUEUE_FULL"),
            "{refused}"
        );
        assert_eq!(refused.metadata["queue"], "full");
        assert!(refused.retry_after.is_some(), "it says when to come back");
        assert_eq!(cluster.stats("large").await.published, 0);
    }
    take_all(&clients(cluster, 2), "full", 1).await;
    let call = within(secs(10), batch(vec![to_both]));
    let published = node.publisher.publish(call).await.unwrap().into_inner();
    assert_eq!(published.results[0].queues, 2);
    for queue in ["large", "full"] {
        let stats = cluster.stats(queue).await;
        assert_eq!(stats.ready, 1, "{stats:?}");
        conserved(queue, &stats);
    }
}

async fn the_oldest_are_pushed_out_where_that_is_wanted(cluster: &Cluster) {
    let newest = cluster.queue("newest").holds(3, OverflowPolicy::DropHead);
    newest.create().await;
    let stats = overflow(cluster, "newest").await;
    assert_eq!((stats.dropped, stats.ready), (7, 3), "{stats:?}");
    let left = take_all(&clients(cluster, 3), "newest", 3).await;
    assert_eq!(numbers(&left), [7, 8, 9]);
}

async fn what_was_pushed_out_is_a_dead_letter_where_that_is_wanted(cluster: &Cluster) {
    cluster.queue("older").create().await;
    let newer = cluster.queue("newer").dead_letters_to("older");
    let newer = newer.holds(3, OverflowPolicy::DeadLetterHead);
    newer.create().await;
    let stats = overflow(cluster, "newer").await;
    assert_eq!((stats.dead_lettered_out, stats.ready), (7, 3), "{stats:?}");
    let nodes = clients(cluster, 3);
    let older = take_all(&nodes, "older", 7).await;
    assert_eq!(numbers(&older), [0, 1, 2, 3, 4, 5, 6]);
    for letter in &older {
        let reasons: Vec<_> = letter.deaths.iter().map(|death| death.reason()).collect();
        assert_eq!(reasons, [DeathReason::MaxLength]);
    }
    let newer = take_all(&nodes, "newer", 3).await;
    assert_eq!(numbers(&newer), [7, 8, 9]);
}

fn numbers(deliveries: &[Delivery]) -> Vec<usize> {
    deliveries.iter().map(number).collect()
}

/// Publishes ten messages, one after the other; the counts of the queue then.
async fn overflow(cluster: &Cluster, queue: &str) -> QueueStats {
    let mut node = cluster.on(1);
    for number in 0..10 {
        let request = batch(vec![item(queue, number.to_string())]);
        let call = within(secs(10), request);
        node.publisher.publish(call).await.unwrap();
    }
    let stats = cluster.stats(queue).await;
    conserved(queue, &stats);
    stats
}

/// Messages a second.
const RATE: f64 = 20.0;
/// What nobody took in a tenth of a second may come at once.
const AT_ONCE: f64 = 2.0;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_queue_gives_no_faster_than_it_may_though_the_leader_dies() {
    let cluster = Cluster::start().await;
    cluster.has_newest_version().await;
    let slow = cluster.queue("slow").messages_per_second(RATE);
    slow.create().await;
    let items = (0..80).map(|number| item("slow", number.to_string()));
    let call = within(secs(10), batch(items.collect()));
    cluster.on(1).publisher.publish(call).await.unwrap();

    let leader = cluster.leader().await;
    let others = cluster.ids().into_iter().filter(|id| *id != leader);
    let node = cluster.on(others.max().unwrap());
    let open = ConsumeOpen {
        prefetch: Some(80),
        ..consumer::open("slow")
    };
    let begun = Instant::now();
    let mut stream = Consumer::open(&node, open).await.unwrap();
    let mut came = 0;
    for kills in [true, false] {
        // A frame may bring more than was waited for.
        let wanted = if kills { 40 } else { 80 - came };
        let deliveries = stream.deliveries(wanted).await.unwrap();
        came += deliveries.len();
        let least = Duration::from_secs_f64((came as f64 - AT_ONCE) / RATE);
        let took = begun.elapsed();
        println!("{came} messages at {RATE} a second came in {took:.2?}");
        // Clocks of machines may differ a little.
        assert!(took >= least.mul_f64(0.95), "{came} came in {took:?}");
        if kills {
            cluster.kill(leader);
            cluster.restart(leader).await;
        }
    }
    assert_eq!(came, 80);
    let all = vec![range(1, 80, SettleKind::Ack)];
    stream.settle(all).await.unwrap();
    all_acknowledged(&cluster, "slow").await;
    agreed(&cluster).await;
}
