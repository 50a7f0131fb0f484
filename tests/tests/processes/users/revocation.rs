//! What a user can still do after a right, or the user itself, is gone.
//!
//! This checks the order of events. The second within which a right ends is measured in the simulator: `tests/sim/src/tests/rights.rs`.

use std::cell::Cell;
use std::collections::BTreeSet;
use std::pin::pin;
use std::time::Duration;

use bytes::Bytes;
use futures::future::join_all;
use ticketrail_client::{Client, Message};
use ticketrail_proto::v1::publish_stream_request::Frame;
use ticketrail_proto::v1::{
    DeleteUserRequest, GetQueueStatsRequest, ListQueuesRequest, PeekRequest, PublishBatch,
    PublishOpen, PublishStreamRequest, PurgeQueueRequest, QueueStats, ReceiveRequest, Right,
    UpdateUserRequest, WhoAmIRequest,
};
use ticketrail_tests::cluster::consumer::{open, receive};
use ticketrail_tests::cluster::producer::{batch, item, publish};
use ticketrail_tests::cluster::{
    Authorization, Behaviour, Clients, Cluster, Consumer, NodeId, READY_WITHIN, Refused, secs,
    until, within,
};
use tokio::sync::{mpsc, watch};
use tokio::time::{sleep, timeout};
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Code, Status};

use super::closed::{Closed, permission};
use crate::tls::assert_says;

const ORDERS: &str = "orders";
/// The queue whose messages are held when the right goes.
const HELD: &str = "invoices";
/// Each program has so many messages confirmed before the right goes.
const CONFIRMED_BEFORE: usize = 10;

pub(super) async fn a_right_ends_on_each_node_with_the_change(closed: &Closed) {
    let cluster = &closed.cluster;
    for queue in [ORDERS, HELD] {
        cluster.queue(queue).create().await;
    }
    let invoices = cluster.ids().into_iter().map(|_| item(HELD, "an invoice"));
    publish(&[cluster.on(1)], &batch(invoices.collect())).await;
    let token = closed.user("billing", &[], ORDERS).await;

    let mut confirmed = BTreeSet::new();
    for changer in cluster.ids() {
        confirmed.extend(give_and_take_away(closed, &token, changer).await);
    }

    let stored = cluster.peek_all(ORDERS).await.into_iter();
    let stored: BTreeSet<Bytes> = stored.map(|one| one.message.unwrap().body).collect();
    assert!(stored.is_superset(&confirmed), "{:?}", &confirmed - &stored);
    let held = receive(&cluster.on(1), HELD, 10).await.unwrap();
    let counts: Vec<u32> = held.iter().map(|one| one.delivery_count).collect();
    assert_eq!(counts, [1, 1, 1], "what was held came back uncounted");
}

/// How far the change that takes the rights away has come.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Change {
    NotAsked,
    Asked,
    /// Each node has answered a linearizable read that began after the answer to the change.
    Applied,
}

/// Changes the rights through one node, while the user publishes and consumes on all. Returns what was confirmed.
async fn give_and_take_away(closed: &Closed, token: &str, changer: NodeId) -> Vec<Bytes> {
    let cluster = &closed.cluster;
    let rights = vec![
        permission(Right::Publish, "orders*"),
        permission(Right::Consume, HELD),
    ];
    let mut admin = cluster.on(changer).users;
    let update = |allow, disallow| UpdateUserRequest {
        name: "billing".to_owned(),
        allow,
        disallow,
        ..UpdateUserRequest::default()
    };
    // It works on each node at once: nothing below is tried twice.
    let give = update(rights.clone(), vec![]);
    admin.update_user(give).await.unwrap();

    let (under_way, mut how_many) = watch::channel(0);
    let change = Cell::new(Change::NotAsked);
    let through = async |id: NodeId| {
        let billing = cluster.on(id).logged_in(&Authorization::token(token));
        let mut one = open(HELD);
        one.prefetch = Some(1);
        let mut consumer = Consumer::open(&billing, one).await.unwrap();
        consumer.deliveries(1).await.unwrap();
        let program = closed.program(id, token).await;
        let name = format!("changed at {changer}, published at {id}");
        let publishing = publish_until_refused(program, &name, &under_way, &change);
        let consuming = async {
            is_ended(consumer).await;
            assert_ne!(change.get(), Change::NotAsked, "node {id}");
        };
        tokio::join!(publishing, consuming).0
    };
    let take_away = async {
        let all = cluster.ids().len();
        how_many.wait_for(|count| *count == all).await.unwrap();
        change.set(Change::Asked);
        admin.update_user(update(vec![], rights)).await.unwrap();
        join_all(cluster.ids().into_iter().map(|id| cluster.serves(id))).await;
        change.set(Change::Applied);
        for id in cluster.ids() {
            is_refused_at_once(&cluster.on(id).logged_in(&Authorization::token(token))).await;
        }
    };
    let programs = join_all(cluster.ids().into_iter().map(&through));
    let both = timeout(secs(60), async { tokio::join!(programs, take_away) });
    let (confirmed, ()) = both.await.expect("each node refuses");

    let is_back = |stats: &QueueStats| stats.ready == 3;
    cluster.stats_when(HELD, "all to be back", is_back).await;
    confirmed.concat()
}

/// Returns what was confirmed.
async fn publish_until_refused(
    program: Client,
    name: &str,
    under_way: &watch::Sender<usize>,
    change: &Cell<Change>,
) -> Vec<Bytes> {
    let producer = program.producer().start().await.unwrap();
    let mut confirmed = Vec::new();
    loop {
        let body = Bytes::from(format!("{name}, order {}", confirmed.len()));
        let when_sent = change.get();
        let sent = producer.publish(ORDERS, Message::new(body.clone())).await;
        if let Err(error) = async { sent?.await }.await {
            assert_eq!(error.reason(), "NOT_ALLOWED", "{name}: {error}");
            assert_ne!(change.get(), Change::NotAsked, "{name}: {error}");
            assert_says(error.message(), &["user allow billing publish"]);
            return confirmed;
        }
        assert_ne!(when_sent, Change::Applied, "{body:?} was confirmed");
        confirmed.push(body);
        if confirmed.len() == CONFIRMED_BEFORE {
            under_way.send_modify(|count| *count += 1);
        }
    }
}

async fn is_refused_at_once(user: &Clients) {
    let mut user = user.clone();
    let one = within(secs(10), batch(vec![item(ORDERS, "too late")]));
    let next = ReceiveRequest {
        queue: HELD.to_owned(),
        ..ReceiveRequest::default()
    };
    for status in [
        user.publisher.publish(one).await.unwrap_err(),
        user.consumer
            .receive(within(secs(10), next))
            .await
            .unwrap_err(),
    ] {
        let refused = Refused::from(&status);
        assert!(
            refused.is(Code::PermissionDenied, "NOT_ALLOWED"),
            "{refused}"
        );
    }
}

async fn is_ended(mut consumer: Consumer) {
    let status = loop {
        match consumer.frame().await {
            Ok(frame) => assert!(frame.is_some(), "the stream ended without a reason"),
            Err(status) => break status,
        }
    };
    let refused = Refused::from(&status);
    assert!(
        refused.is(Code::PermissionDenied, "NOT_ALLOWED"),
        "{refused}"
    );
}

pub(super) async fn a_node_that_is_cut_off_serves_no_deleted_user(closed: &Closed) {
    const QUEUE: &str = "wages";
    let cluster = &closed.cluster;
    cluster.queue(QUEUE).create().await;
    let rights = [Right::Publish, Right::Consume, Right::Peek, Right::Operate];
    let token = closed.user("leaver", &rights, QUEUE).await;
    let (leader, cut_off) = (cluster.leader().await, cluster.follower().await);
    // One connection for all of it, so the node remembers its login.
    let leaver = cluster.on(cut_off).logged_in(&Authorization::token(&token));
    for (call, answer) in everything(&leaver, QUEUE).await {
        answer.expect(call);
    }
    publish(&[cluster.on(leader)], &batch(vec![item(QUEUE, "a wage")])).await;
    let before = cluster.stats(QUEUE).await;

    let said = cluster.log_text(cut_off).len();
    cluster.links_of(cut_off, Behaviour::CUT);
    let delete = DeleteUserRequest {
        name: "leaver".to_owned(),
    };
    cluster.on(leader).users.delete_user(delete).await.unwrap();
    has_noticed(cluster, cut_off, said).await;
    for (call, answer) in everything(&leaver, QUEUE).await {
        answer.expect_err(call);
    }

    cluster.links_of(cut_off, Behaviour::FINE);
    cluster.serves(cut_off).await;
    until("the node to know", READY_WITHIN, async || {
        let answer = leaver
            .clone()
            .users
            .who_am_i(within(secs(5), WhoAmIRequest {}))
            .await;
        answer.err().ok_or("it knows the user")
    })
    .await;
    for (call, answer) in everything(&leaver, QUEUE).await {
        let refused = Refused::from(&answer.expect_err(call));
        assert_eq!(refused.reason, "NOT_LOGGED_IN", "{call}: {refused}");
    }
    let after = cluster.stats(QUEUE).await;
    assert_eq!(
        (after.published, after.purged),
        (before.published, before.purged)
    );
}

/// The node has not noticed the partition yet, and would keep a publish until it reaches the leader again.
pub(super) async fn a_short_partition_lets_no_publish_of_a_deleted_user_through(closed: &Closed) {
    const QUEUE: &str = "bonuses";
    const PROMISED: Duration = Duration::from_secs(1);
    let (cluster, name) = (&closed.cluster, "dismissed".to_owned());
    cluster.queue(QUEUE).create().await;
    let token = closed.user(&name, &[Right::Publish], QUEUE).await;
    let (leader, cut_off) = (cluster.leader().await, cluster.follower().await);
    let user = cluster.on(cut_off).logged_in(&Authorization::token(&token));
    let (mut publisher, (frames, requests)) = (user.publisher, mpsc::channel(2));
    let send = |frame| frames.try_send(PublishStreamRequest { frame: Some(frame) });
    send(Frame::Open(PublishOpen::default())).unwrap();
    let stream = publisher.publish_stream(ReceiverStream::new(requests));
    let mut stream = stream.await.unwrap().into_inner();
    stream.message().await.expect("the stream opens");

    cluster.links_of(cut_off, Behaviour::CUT);
    let delete = DeleteUserRequest { name };
    cluster.on(leader).users.delete_user(delete).await.unwrap();
    sleep(PROMISED).await;
    let items = vec![item(QUEUE, "too late")];
    let unary = publisher.publish(within(secs(10), batch(items.clone())));
    // A very slow machine may have ended the stream already.
    let _ = send(Frame::Batch(PublishBatch {
        first_sequence: 1,
        items,
    }));
    let mut unary = pin!(unary);
    let early = timeout(PROMISED / 4, &mut unary).await;
    cluster.links_of(cut_off, Behaviour::FINE);

    let answer = match early {
        Ok(answer) => answer,
        Err(_) => unary.await,
    };
    answer.expect_err("the user is deleted");
    while let Ok(Some(_)) = stream.message().await {}
    cluster.serves(cut_off).await;
    assert_eq!(cluster.stats(QUEUE).await.published, 0);
}

async fn has_noticed(cluster: &Cluster, id: NodeId, log_from: usize) {
    until("the node to be alone", READY_WITHIN, async || {
        let log = cluster.log_text(id).split_off(log_from);
        log.find("cannot reach a majority of the nodes").ok_or(log)
    })
    .await;
}

/// A call for each right on a queue.
async fn everything(user: &Clients, queue: &str) -> [(&'static str, Result<(), Status>); 6] {
    macro_rules! about_the_queue {
        ($kind:ident) => {{
            let request = $kind {
                queue: queue.to_owned(),
                ..$kind::default()
            };
            within(secs(10), request)
        }};
    }
    let mut user = user.clone();
    let one = within(secs(10), batch(vec![item(queue, "from the user")]));
    let list = within(secs(10), ListQueuesRequest::default());
    let stats = about_the_queue!(GetQueueStatsRequest);
    let peek = about_the_queue!(PeekRequest);
    let receive = about_the_queue!(ReceiveRequest);
    let purge = about_the_queue!(PurgeQueueRequest);
    [
        ("publish", user.publisher.publish(one).await.map(drop)),
        ("list", user.topology.list_queues(list).await.map(drop)),
        ("counts", user.admin.get_queue_stats(stats).await.map(drop)),
        ("peek", user.consumer.peek(peek).await.map(drop)),
        ("receive", user.consumer.receive(receive).await.map(drop)),
        ("purge", user.admin.purge_queue(purge).await.map(drop)),
    ]
}
