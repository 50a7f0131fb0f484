//! `ListConsumers`: who works on a queue, whichever node serves it and whichever node is asked.

use std::time::Duration;

use futures::StreamExt;
use ticketrail_broker::limits::ANSWER_BYTES_MAX;
use ticketrail_proto::v1;
use ticketrail_proto::v1::consumer_service_client::ConsumerServiceClient;
use tokio::net::TcpListener;
use tokio::time::{Instant, sleep, timeout};
use tonic::Code;
use tonic::transport::{Channel, Endpoint};

use crate::streams::{Consume, open};
use crate::support::{Cluster, PATIENCE, item, seconds};

fn of_queue(queue: &str) -> v1::ListConsumersRequest {
    v1::ListConsumersRequest {
        queue: queue.to_owned(),
        ..Default::default()
    }
}

fn receive(queue: &str, name: &str) -> v1::ReceiveRequest {
    v1::ReceiveRequest {
        queue: queue.to_owned(),
        consumer_name: name.to_owned(),
        lease_duration: seconds(600),
        ..Default::default()
    }
}

fn named(name: &str, prefetch: u32) -> v1::ConsumeOpen {
    v1::ConsumeOpen {
        consumer_name: name.to_owned(),
        lease_duration: seconds(600),
        ..open(prefetch)
    }
}

/// Of each consumer: its name, its node, what it got, and what it holds.
fn rows(queue: &v1::QueueConsumers) -> Vec<(&str, u64, u64, u64)> {
    let consumers = queue.consumers.iter();
    let rows = consumers.map(|one| (&*one.name, one.node_id, one.delivered, one.in_flight));
    rows.collect()
}

impl Cluster {
    /// A connection of its own, from a program with this user agent.
    fn program(&self, place: usize, agent: &str) -> ConsumerServiceClient<Channel> {
        let address = format!("http://{}", self.nodes[place].client_address);
        let endpoint = Endpoint::from_shared(address).unwrap().user_agent(agent);
        ConsumerServiceClient::new(endpoint.unwrap().connect_lazy())
    }

    async fn consumers(
        &self,
        place: usize,
        request: v1::ListConsumersRequest,
    ) -> v1::ListConsumersResponse {
        let answer = self.consumer(place).list_consumers(request).await;
        answer.unwrap().into_inner()
    }

    /// The consumers of a queue, once all nodes answer and they are as wanted.
    pub(crate) async fn consumers_when(
        &self,
        place: usize,
        queue: &str,
        is_wanted: impl Fn(&v1::QueueConsumers) -> bool,
    ) -> v1::QueueConsumers {
        let until = Instant::now() + PATIENCE;
        loop {
            let mut answer = self.consumers(place, of_queue(queue)).await;
            if answer.unanswered_node_ids.is_empty() && is_wanted(&answer.queues[0]) {
                return answer.queues.remove(0);
            }
            assert!(Instant::now() < until, "{answer:?}");
            sleep(Duration::from_millis(10)).await;
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_node_tells_who_works_on_a_queue() {
    let mut cluster = Cluster::start(3).await;
    for queue in ["orders", "mails", "unused"] {
        cluster.queue(queue).await;
    }
    a_call_that_waits_on_an_empty_queue_is_work(&cluster).await;
    calls_of_one_program_are_merged_over_nodes(&cluster).await;
    a_session_that_moves_has_not_left(&cluster).await;
    lists_have_the_queues_that_were_asked_for(&cluster).await;
    a_silent_node_is_named_and_not_waited_for(&mut cluster).await;
}

async fn a_call_that_waits_on_an_empty_queue_is_work(cluster: &Cluster) {
    let waits = v1::ReceiveRequest {
        wait: seconds(20),
        ..receive("mails", "mailer")
    };
    let mut program = cluster.program(1, "mailer/1.0");
    let found = tokio::select! {
        found = cluster.consumers_when(0, "mails", |found| found.receiver_count == 1) => found,
        answer = program.receive(waits) => panic!("it did not wait: {answer:?}"),
    };
    assert_eq!(rows(&found), [("mailer", 2, 0, 0)]);
    let mailer = &found.consumers[0];
    assert!(mailer.program.starts_with("mailer/1.0"), "{mailer:?}");
    assert!(mailer.client.starts_with("127.0.0.1:"), "{mailer:?}");
    assert_eq!(mailer.user, "anonymous");
    assert!(mailer.since.is_some() && mailer.until.is_none());
    assert!(mailer.session_id.is_empty());
}

async fn calls_of_one_program_are_merged_over_nodes(cluster: &Cluster) {
    cluster.publish(0, 0..4).await;
    let mut receipts = Vec::new();
    for (place, agent) in [(0, "billing"), (1, "billing"), (2, "billing"), (0, "audit")] {
        let mut program = cluster.program(place, agent);
        let answer = program.receive(receive("orders", "script")).await.unwrap();
        receipts.push(answer.into_inner().deliveries.remove(0).receipt);
    }
    let counts = |found: &v1::QueueConsumers| {
        let counts = rows(found).into_iter().map(|(_, _, got, held)| (got, held));
        counts.collect::<Vec<_>>()
    };
    for place in 0..3 {
        let found = cluster.consumers_when(place, "orders", |_| true).await;
        assert_eq!((found.stream_count, found.receiver_count), (0, 2));
        assert_eq!(counts(&found), [(3, 3), (1, 1)]);
        assert!(found.consumers[1].delivered_per_second > 0.0);
    }
    let ack = |receipt| v1::SettleItem {
        receipt,
        kind: v1::SettleKind::Ack as i32,
        ..Default::default()
    };
    let acks = v1::SettleRequest {
        items: receipts.into_iter().skip(1).map(ack).collect(),
        ..Default::default()
    };
    cluster.consumer(1).settle(acks).await.unwrap();
    let has_settled = |found: &v1::QueueConsumers| counts(found) == [(3, 1), (1, 0)];
    cluster.consumers_when(2, "orders", has_settled).await;
}

async fn a_session_that_moves_has_not_left(cluster: &Cluster) {
    cluster.publish(0, 0..2).await;
    let (mut first, opened) = Consume::open(cluster, 1, named("packer", 5)).await;
    first.deliveries(2).await;
    let found = cluster.consumers_when(0, "orders", |_| true).await;
    assert_eq!(rows(&found)[2..], [("packer", 2, 2, 2)], "the newest");
    let packer = &found.consumers[2];
    assert_eq!(
        (&packer.session_id, packer.prefetch),
        (&opened.session_id, 5)
    );

    let come_back = v1::ConsumeOpen {
        session_id: opened.session_id,
        ..named("packer", 5)
    };
    let (mut second, _) = Consume::open(cluster, 2, come_back).await;
    second.deliveries(2).await;
    let ends = async { while let Ok(Some(_)) = first.answers.message().await {} };
    timeout(PATIENCE, ends).await.unwrap();
    let found = cluster.consumers_when(1, "orders", |_| true).await;
    assert_eq!(rows(&found)[2..], [("packer", 3, 2, 2)]);
    assert_eq!((found.stream_count, found.last), (1, None));

    second.settle(1, 2, v1::SettleKind::Ack).await;
    second.close().await;
    let has_left = |found: &v1::QueueConsumers| found.last.is_some();
    let found = cluster.consumers_when(0, "orders", has_left).await;
    let last = found.last.unwrap();
    assert_eq!(
        (found.stream_count, &*last.name, last.node_id),
        (0, "packer", 3)
    );
    let millis = |time: prost_types::Timestamp| (time.seconds, time.nanos);
    assert!(millis(last.until.unwrap()) >= millis(last.since.unwrap()));
}

async fn lists_have_the_queues_that_were_asked_for(cluster: &Cluster) {
    let other = v1::CreateNamespaceRequest {
        name: "other".to_owned(),
        ..Default::default()
    };
    cluster.topology(0).create_namespace(other).await.unwrap();
    let shows_only = v1::ReceiveRequest {
        lease_duration: seconds(0),
        ..receive("unused", "onlooker")
    };
    cluster.consumer(0).receive(shows_only).await.unwrap();
    let listed = async |namespace: &str, all_namespaces, consumers_per_queue| {
        let request = v1::ListConsumersRequest {
            group: String::new(),
            namespace: namespace.to_owned(),
            queue: String::new(),
            all_namespaces,
            consumers_per_queue,
        };
        let answer = cluster.consumers(0, request).await;
        assert!(!answer.truncated && answer.known_since.is_some());
        let queues = answer.queues.into_iter();
        Vec::from_iter(queues.map(|found| (found.queue, found.consumers.len())))
    };
    let both = |consumers| [("orders".into(), consumers), ("mails".into(), consumers)];
    assert_eq!(listed("", false, Some(1)).await, both(1));
    assert_eq!(listed("", true, Some(0)).await, both(0));
    assert_eq!(listed("other", false, None).await, []);
    let unused = cluster.consumers_when(1, "unused", |_| true).await;
    assert_eq!((rows(&unused), &unused.last), (vec![], &None));
}

async fn a_silent_node_is_named_and_not_waited_for(cluster: &mut Cluster) {
    cluster.stop(2).await.unwrap();
    // It takes connections and answers nothing, as a process that hangs.
    let _hangs = TcpListener::bind(&cluster.nodes[2].peer_address)
        .await
        .unwrap();
    cluster.serving().await;
    let began = Instant::now();
    let answer = cluster.consumers(0, of_queue("orders")).await;
    assert!(
        began.elapsed() < Duration::from_secs(4),
        "{:?}",
        began.elapsed()
    );
    assert!(answer.unanswered_node_ids.contains(&3), "{answer:?}");
    assert_eq!(answer.queues[0].consumers[0].name, "script");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn bad_requests_are_refused_by_field_and_a_long_list_is_cut() {
    let cluster = Cluster::start(1).await;
    cluster.queue("orders").await;
    let mut service = cluster.program(0, &"a".repeat(200));
    let request = |namespace: &str, queue, all_namespaces, most| v1::ListConsumersRequest {
        namespace: namespace.to_owned(),
        all_namespaces,
        consumers_per_queue: Some(most),
        ..of_queue(queue)
    };
    let (invalid, missing) = (Code::InvalidArgument, Code::NotFound);
    for (request, code, named) in [
        (
            request("", "", false, 1_001),
            invalid,
            "`consumers_per_queue`",
        ),
        (request("default", "", true, 1), invalid, "`namespace`"),
        (request("", "orders", true, 1), invalid, "`queue`"),
        (request("", "nowhere", false, 1), missing, "`nowhere`"),
        (request("nobody", "", false, 1), missing, "`nobody`"),
    ] {
        let status = service.list_consumers(request).await.unwrap_err();
        assert_eq!(status.code(), code, "{status}");
        assert!(status.message().contains(named), "{status}");
    }
    let too_long = service.receive(receive("orders", &"x".repeat(256))).await;
    let status = too_long.unwrap_err();
    assert!(status.message().starts_with("`consumer_name`"), "{status}");

    // The longest names and user agents: a thousand of them take a tenth of an answer.
    for queue in (0..12).map(|queue| queue.to_string()) {
        cluster.queue(&queue).await;
        // A program that holds a message stays listed, however long the other calls take.
        let hundred = v1::PublishRequest {
            items: vec![item(&queue, "x"); 100],
            ..Default::default()
        };
        let mut publisher = cluster.publisher(0);
        for _ in 0..10 {
            publisher.publish(hundred.clone()).await.unwrap();
        }
        let call = |name| {
            let request = v1::ReceiveRequest {
                max_messages: Some(1),
                lease_duration: seconds(12 * 3_600),
                ..receive(&queue, &format!("{name:255}"))
            };
            let mut service = service.clone();
            async move {
                let answer = service.receive(request).await.unwrap();
                assert_eq!(answer.get_ref().deliveries.len(), 1);
            }
        };
        let calls = futures::stream::iter(0..1_000);
        calls.for_each_concurrent(100, call).await;
    }
    let answer = cluster.consumers(0, request("", "", true, 1_000)).await;
    let bytes = prost::Message::encoded_len(&answer);
    assert!(answer.truncated && answer.queues.len() < 12);
    assert!(
        (ANSWER_BYTES_MAX / 2..ANSWER_BYTES_MAX).contains(&bytes),
        "{bytes}"
    );
}
