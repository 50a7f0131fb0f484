//! Dead letters of all four reasons go through exchanges: by the key that their queue gives them, by their own key, and by their
//! headers. Where the exchange is not there yet they wait for it.

use bytes::Bytes;
use ticketrail_proto::v1::binding::Destination;
use ticketrail_proto::v1::header_value::Value;
use ticketrail_proto::v1::{
    Binding, CreateBindingRequest, DeathReason, Delivery, ExchangeType, Header, HeaderMatch,
    HeaderValue, Message, OverflowPolicy, Properties, PublishItem, SettleKind,
};
use ticketrail_tests::cluster::checks::{agreed, conserved};
use ticketrail_tests::cluster::consumer::body;
use ticketrail_tests::cluster::producer::batch;
use ticketrail_tests::cluster::users::{clients, take_all};
use ticketrail_tests::cluster::{Cluster, duration, millis, secs, within};

use super::{queue_is_blocked, take_and_settle};

/// Sends each message to all queues.
const ORDERS: &str = "orders";
/// The key of all messages.
const KEY: &str = "order.red";
/// A queue for each way of its dead letters, which end in the queue behind it.
const BY_NEW_KEY: [&str; 2] = ["by new key", "by new key: dead"];
const BY_OWN_KEY: [&str; 2] = ["by own key", "by own key: dead"];
const BY_HEADERS: [&str; 2] = ["by headers", "by headers: dead"];
const QUEUES: [[&str; 2]; 3] = [BY_NEW_KEY, BY_OWN_KEY, BY_HEADERS];
/// What they hold at most.
const MESSAGES_MAX: usize = 5;

/// In the order in which the messages die.
const DEATHS: [(&str, DeathReason); 4] = [
    ("hopeless", DeathReason::Rejected),
    ("worn out", DeathReason::MaxDeliveries),
    ("late", DeathReason::Expired),
    ("one too many", DeathReason::MaxLength),
];

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn dead_letters_of_all_reasons_find_their_way_through_exchanges() {
    let cluster = Cluster::start().await;
    cluster.has_newest_version().await;
    let types = [
        ("keys", ExchangeType::Topic),
        ("colours", ExchangeType::Direct),
    ];
    for (exchange, exchange_type) in types {
        cluster.create_exchange(exchange, exchange_type).await;
    }
    create_queues(&cluster).await;
    let to = |queue: &str, key: &str| [(queue.to_owned(), key.to_owned())];
    cluster.bind("keys", to(BY_NEW_KEY[1], "dead.*")).await;
    cluster.bind("colours", to(BY_OWN_KEY[1], KEY)).await;
    die(&cluster).await;
    for [queue, letters] in [BY_NEW_KEY, BY_OWN_KEY] {
        arrived(&cluster, queue, letters).await;
    }

    // The last exchange is missing, and then its binding.
    let queue = BY_HEADERS[0];
    let parked = cluster.stats(queue).await.parked;
    assert_eq!(parked, DEATHS.len() as u64);
    assert!(queue_is_blocked(&mut cluster.on(2), queue).await);
    let headers = ExchangeType::Headers;
    cluster.create_exchange("customers", headers).await;
    assert_eq!(cluster.stats(queue).await.parked, parked);
    bind_customer(&cluster).await;
    arrived(&cluster, queue, BY_HEADERS[1]).await;
    assert!(!queue_is_blocked(&mut cluster.on(2), queue).await);
    agreed(&cluster).await;
}

async fn create_queues(cluster: &Cluster) {
    cluster.create_exchange(ORDERS, ExchangeType::Fanout).await;
    let targets = [
        ("keys", Some("dead.jobs")),
        ("colours", None),
        ("customers", None),
    ];
    for ([queue, letters], (exchange, key)) in QUEUES.into_iter().zip(targets) {
        cluster.queue(letters).create().await;
        let queue = cluster.queue(queue).max_deliveries(1);
        let queue = queue.holds(MESSAGES_MAX as u64, OverflowPolicy::DeadLetterHead);
        queue.dead_letters_through(exchange, key).create().await;
    }
    let queues = QUEUES.map(|[queue, _]| (queue.to_owned(), String::new()));
    cluster.bind(ORDERS, queues).await;
}

/// The letters of one customer.
async fn bind_customer(cluster: &Cluster) {
    let customer = customer();
    let binding = Binding {
        exchange: "customers".to_owned(),
        destination: Some(Destination::Queue(BY_HEADERS[1].to_owned())),
        headers: vec![HeaderMatch {
            key: customer.key,
            value: customer.value,
        }],
        ..Binding::default()
    };
    let request = CreateBindingRequest {
        namespace: String::new(),
        binding: Some(binding),
    };
    let mut node = cluster.on(1);
    let bound = node
        .topology
        .create_binding(within(secs(10), request))
        .await;
    bound.unwrap();
}

fn customer() -> Header {
    Header {
        key: "customer".to_owned(),
        value: Some(HeaderValue {
            value: Some(Value::Integer(12)),
        }),
        ..Default::default()
    }
}

/// Has a message die for each reason in each queue.
async fn die(cluster: &Cluster) {
    let [hopeless, worn_out, late, one_too_many] = DEATHS.map(|(body, _)| body);
    publish(cluster, &[hopeless, worn_out], None).await;
    let node = cluster.on(3);
    for [queue, _] in QUEUES {
        let rejected = take_and_settle(&node, queue, 1, SettleKind::Reject).await;
        assert_eq!(rejected, [hopeless]);
        let failed = take_and_settle(&node, queue, 1, SettleKind::Nack).await;
        assert_eq!(failed, [worn_out]);
    }
    let at_once = Properties {
        ttl: Some(duration(millis(1))),
        ..Properties::default()
    };
    publish(cluster, &[late], Some(at_once)).await;
    for [queue, _] in QUEUES {
        let what = "a message to expire";
        cluster
            .stats_when(queue, what, |stats| stats.ready == 0)
            .await;
    }
    let mut bodies = vec![one_too_many];
    bodies.resize(1 + MESSAGES_MAX, "kept");
    publish(cluster, &bodies, None).await;
}

async fn publish(cluster: &Cluster, bodies: &[&'static str], properties: Option<Properties>) {
    let item = |body: &&'static str| PublishItem {
        exchange: ORDERS.to_owned(),
        routing_key: KEY.to_owned(),
        mandatory: true,
        message: Some(Message {
            body: (*body).into(),
            headers: vec![customer()],
            properties: properties.clone(),
        }),
    };
    let request = batch(bodies.iter().map(item).collect());
    let mut node = cluster.on(1);
    let published = node.publisher.publish(within(secs(10), request)).await;
    published.unwrap();
}

/// Waits for the dead letters of a queue, and asserts that each has all that it had, and its history.
async fn arrived(cluster: &Cluster, queue: &str, letters: &str) {
    let nodes = clients(cluster, 2);
    let came = take_all(&nodes, letters, DEATHS.len()).await;
    let told: Vec<_> = came.iter().map(|letter| death(queue, letter)).collect();
    let expected = DEATHS.map(|(body, reason)| (Bytes::from(body), reason));
    assert_eq!(told, expected, "`{letters}`");
    let (gave_up, got) = (cluster.stats(queue).await, cluster.stats(letters).await);
    let all = DEATHS.len() as u64;
    assert_eq!((gave_up.dead_lettered_out, gave_up.parked), (all, 0));
    assert_eq!(
        (gave_up.ready, got.dead_lettered_in),
        (MESSAGES_MAX as u64, all)
    );
    conserved(queue, &gave_up);
    conserved(letters, &got);
}

/// What a letter is and why it died.
fn death(queue: &str, letter: &Delivery) -> (Bytes, DeathReason) {
    let [death] = &letter.deaths[..] else {
        panic!("one death: {:?}", letter.deaths);
    };
    assert_eq!((&*death.queue, death.count), (queue, 1));
    assert_eq!((&*letter.exchange, &*letter.routing_key), (ORDERS, KEY));
    let original = (&*death.original_exchange, &*death.original_routing_key);
    assert_eq!(original, (ORDERS, KEY));
    let headers = letter.message.as_ref().map(|message| &message.headers);
    assert_eq!(headers, Some(&vec![customer()]));
    (body(letter), death.reason())
}
