//! Producers, consumers and workers of the Rust client, whose streams break at the worst moment.

use futures::future::try_join_all;
use ticketrail_client::{Consumer, Failure, Job, Leased, Publication, Reason, SettleOutcome};
use ticketrail_tests::cluster::secs;
use tokio::time::timeout;

use super::relay::Fate::{self, CutAt, Refused, SilentAt, Unheard};
use super::relay::Part::{Confirm, Deliveries, First, Settled};
use super::{Scene, numbers, one_node};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_next_stream_goes_on_where_the_last_one_broke() {
    let cluster = one_node().await;
    let scene = async |queue| Scene::new(&cluster, queue).await;
    let broken = async {
        let fates = [CutAt(First), CutAt(Confirm), Unheard, CutAt(Confirm)];
        a_producer_stores_each_once(&scene("produced").await, &fates).await;
        a_lost_refusal_fails_its_message_alone(&scene("gap").await).await;
        a_producer_that_ends_tells_what_may_be_stored(&scene("ended").await).await;
        lost_deliveries_come_again_uncounted(&scene("delivered").await).await;
        a_worker_does_each_once(&scene("unanswered").await, CutAt(Settled)).await;
        a_worker_does_each_once(&scene("unheard").await, Unheard).await;
        a_consumer_keeps_a_queue_of_its_own(&scene("own").await).await;
        who_closes_has_settled(&scene("closed").await).await;
    };
    // Silence takes seconds to be noticed, so all wait at the same time.
    let (stream, call) = (scene("silent-stream").await, scene("silent-call").await);
    tokio::join!(
        broken,
        a_producer_stores_each_once(&stream, &[SilentAt(Confirm)]),
        a_call_that_meets_silence_is_made_again(&call),
    );
}

async fn next(consumer: &mut Consumer) -> Leased {
    let next = timeout(secs(30), consumer.next()).await;
    next.expect("a delivery in time").unwrap().unwrap()
}

async fn a_producer_stores_each_once(scene: &Scene<'_>, fates: &[Fate]) {
    scene.relay.plan("PublishStream", fates);
    let producer = scene.client.producer().start().await.unwrap();
    let mut confirms = Vec::new();
    for publication in scene.batch(250) {
        confirms.push(producer.send(publication).await.unwrap());
    }
    producer.close().await.unwrap();
    let told = try_join_all(confirms).await.unwrap();
    assert!(told[0].duplicate, "its confirm was lost");
    assert!(told.iter().map(|one| one.sequence).eq(1..=250));
    let ids: Vec<_> = told.iter().map(|one| one.message_id).collect();
    assert_eq!(ids, scene.stored_ids().await);
    assert_eq!(scene.stored_bodies().await, numbers(250));
}

async fn a_call_that_meets_silence_is_made_again(scene: &Scene<'_>) {
    scene.relay.plan("Publish", &[SilentAt(First)]);
    let told = scene.client.publish(scene.batch(1)).await.unwrap();
    assert_eq!(scene.stored_ids().await, [told[0].message_id]);
}

async fn a_lost_refusal_fails_its_message_alone(scene: &Scene<'_>) {
    scene.relay.plan("PublishStream", &[CutAt(Confirm)]);
    let producer = scene.client.producer().start().await.unwrap();
    let astray = producer.publish("nowhere", "astray").await.unwrap();
    let behind = producer.publish(scene.queue, "behind").await.unwrap();
    let error = astray.await.unwrap_err();
    assert!(error.is(Reason::Unroutable), "{error:?}");
    let id = behind.await.unwrap().message_id;
    assert_eq!(scene.stored_ids().await, [id]);
}

async fn a_producer_that_ends_tells_what_may_be_stored(scene: &Scene<'_>) {
    let fenced = Refused(Reason::ProducerFenced, secs(0));
    for (part, is_stored) in [(First, false), (Confirm, true)] {
        scene.relay.plan("PublishStream", &[CutAt(part), fenced]);
        let producer = scene.client.producer().start().await.unwrap();
        let confirm = producer.publish(scene.queue, "x").await.unwrap();
        let error = confirm.await.unwrap_err();
        assert_eq!(error.is_outcome_unknown(), is_stored, "{error:?}");
        assert_eq!(scene.stats().await.published, u64::from(is_stored));
        assert!(producer.close().await.is_err());
    }
}

async fn lost_deliveries_come_again_uncounted(scene: &Scene<'_>) {
    let ids = scene.fill(4).await;
    let fates = [CutAt(Deliveries), CutAt(First), CutAt(Settled)];
    scene.relay.plan("Consume", &fates);
    let mut consumer = scene.client.consumer(scene.queue).start().await.unwrap();
    for id in ids {
        let leased = next(&mut consumer).await;
        assert_eq!((leased.message_id(), leased.delivery_count()), (id, 1));
        let outcome = leased.ack().await.unwrap();
        let done = [SettleOutcome::Ok, SettleOutcome::AlreadySettled];
        assert!(done.contains(&outcome), "{outcome:?}");
    }
    consumer.close().await.unwrap();
    let stats = scene.stats().await;
    assert_eq!((stats.granted, stats.acknowledged), (4, 4));
}

/// A stream breaks at each kind of settlement.
async fn a_worker_does_each_once(scene: &Scene<'_>, fate: Fate) {
    scene.fill(4).await;
    scene.relay.plan("Consume", &[fate; 4]);
    let work = |job: Job| async move {
        match &job.body()[..] {
            b"0" => Err(Failure::new("broken")),
            b"1" => Err(Failure::not_now("too early", secs(600))),
            b"2" => Err(Failure::reject("hopeless")),
            _ => Ok(()),
        }
    };
    let worker = scene.client.consumer(scene.queue).prefetch(1).handle(work);
    let mut worker = worker.await.unwrap();
    let all = scene
        .cluster
        .stats_when(scene.queue, "all to be settled", |stats| {
            stats.ready + stats.in_flight == 0
        });
    let stats = all.await;
    assert_eq!((stats.acknowledged, stats.dead_lettered_out), (1, 1));
    assert_eq!((stats.granted, stats.delayed), (4, 2));
    let told = worker.drain().await.unwrap();
    let ends = [
        told.nacked,
        told.postponed,
        told.rejected,
        told.acknowledged,
    ];
    assert_eq!((told.begun, ends), (4, [1; 4]), "{told:?}");
}

async fn a_consumer_keeps_a_queue_of_its_own(scene: &Scene<'_>) {
    scene
        .relay
        .plan("Consume", &[CutAt(First), CutAt(Deliveries), Unheard]);
    let mut consumer = scene.client.exclusive_consumer().start().await.unwrap();
    let name = consumer.queue().name();
    let answer = Publication::to_queue(&name, "seven");
    scene.direct.publish([answer]).await.unwrap();
    let outcome = next(&mut consumer).await.ack().await.unwrap();
    assert_eq!(outcome, SettleOutcome::Ok);
    assert_eq!(scene.cluster.stats(&name).await.acknowledged, 1);
    assert_eq!(consumer.queue().name(), name);
}

async fn who_closes_has_settled(scene: &Scene<'_>) {
    scene.fill(1).await;
    scene.relay.plan("Consume", &[Unheard]);
    let mut consumer = scene.client.consumer(scene.queue).start().await.unwrap();
    drop(next(&mut consumer).await.ack());
    consumer.close().await.unwrap();
    assert_eq!(scene.stats().await.acknowledged, 1);
}
