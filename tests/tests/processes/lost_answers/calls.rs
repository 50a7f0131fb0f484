//! The single calls of the Rust client: which are made again, and what the caller is told.

use std::fmt::Debug;

use ticketrail_client::proto::{
    ApplyTopologyRequest, DeclaredQueue, PeekRequest, RedriveDeadLettersRequest, Topology,
};
use ticketrail_client::{
    Binding, Delivery, ExchangeSettings, ExchangeType, JobState, LeasesOf, Message,
    ProducerExpectation, Publication, Published, QueueSettings, Reason, Result, SettleOutcome,
    Settlement, Wanted,
};
use ticketrail_tests::cluster::secs;

use super::relay::Fate::{Answered, CutAt, Lost, Refused, RequestIdRefused};
use super::relay::Part;
use super::{Scene, one_node};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_call_is_done_once_or_told_as_unknown() {
    let cluster = one_node().await;
    let scene = async |queue| Scene::new(&cluster, queue).await;
    a_batch_is_stored_once_and_keeps_its_ids(&scene("batches").await).await;
    a_refusal_hides_no_attempt_before_it(&scene("refused").await).await;
    no_batch_is_repeated_without_its_id(&scene("nameless").await).await;
    nothing_is_leased_or_settled_twice(&scene("leased").await).await;
    more_than_one_call_holds_is_settled(&scene("many").await).await;
    what_removes_messages_is_not_repeated(&scene("removed").await).await;
    no_job_begins_twice(&scene("jobs").await).await;
    a_dead_letter_is_replaced_once(&scene("replaced").await).await;
    creating_is_repeated_and_deleting_is_not(&scene("bound").await).await;
    a_topology_is_planned_again_and_not_applied_again(&scene("declared").await).await;
    what_only_looks_is_repeated(&scene("seen").await).await;
}

impl Scene<'_> {
    /// The first answer is lost, and the caller gets the second one.
    async fn repeated<T>(&self, name: &'static str, call: impl Future<Output = Result<T>>) -> T {
        self.relay.plan(name, &[Lost]);
        let answer = call
            .await
            .unwrap_or_else(|error| panic!("{name}: {error:?}"));
        assert!(self.relay.attempts() >= 2, "no answer to {name} was lost");
        answer
    }

    /// It is tried again while nothing was done. Then its answer is lost, and the caller is told so.
    async fn not_repeated<T: Debug>(
        &self,
        name: &'static str,
        call: impl Future<Output = Result<T>>,
    ) {
        self.relay
            .plan(name, &[Refused(Reason::NoLeader, secs(0)), Lost]);
        assert_unknown(name, call.await);
        assert_eq!(self.relay.attempts(), 2, "{name}");
    }
}

#[track_caller]
fn assert_unknown<T: Debug>(what: &str, answer: Result<T>) {
    let error = answer.expect_err(what);
    assert!(
        error.is_outcome_unknown() && !error.is_safe_to_retry(),
        "{what}: {error:?}"
    );
}

fn ids(published: &[Published]) -> Vec<u64> {
    published.iter().map(|one| one.message_id).collect()
}

async fn a_batch_is_stored_once_and_keeps_its_ids(scene: &Scene<'_>) {
    let (client, batch) = (&scene.client, || scene.batch(2));
    scene.relay.plan("Publish", &[Lost, CutAt(Part::First)]);
    let mut told = client.publish(batch()).await.unwrap();
    // The same bodies are another batch, whichever way they come.
    told.extend(scene.repeated("Publish", client.publish(batch())).await);
    let named = || client.publish_with_request_id("order-7", batch());
    told.extend(scene.repeated("Publish", named()).await);
    assert_eq!(ids(&named().await.unwrap()), ids(&told[4..]));
    assert!(told.iter().all(|one| one.queues == 1), "{told:?}");

    let opening = client.open_producer_expecting("import", ProducerExpectation::New);
    let producer = scene.repeated("OpenProducer", opening).await;
    let sequenced = client.publish_sequenced(&producer, 1, batch());
    told.extend(scene.repeated("Publish", sequenced).await);
    assert_eq!((told[6].sequence, told[7].sequence), (1, 2));
    assert!(told.iter().all(|one| one.duplicate), "{told:?}");
    assert_eq!(ids(&told), scene.stored_ids().await);
    scene
        .not_repeated("DeleteProducer", client.delete_producer("import"))
        .await;
}

async fn a_refusal_hides_no_attempt_before_it(scene: &Scene<'_>) {
    let publish = || scene.client.publish(scene.batch(1));
    for reason in [Reason::NoLeader, Reason::QueueFull, Reason::Unroutable] {
        // Longer than the call may take.
        let for_good = Refused(reason, secs(600));
        let for_now = Refused(Reason::ShuttingDown, secs(0));
        scene.relay.plan("Publish", &[Lost, for_now, for_good]);
        assert_unknown(reason.as_str(), publish().await);
        scene.relay.plan("Publish", &[for_now, for_good]);
        let error = publish().await.unwrap_err();
        assert!(error.is(reason) && !error.is_outcome_unknown(), "{error:?}");
    }
    assert_eq!(scene.stats().await.published, 3);
}

async fn no_batch_is_repeated_without_its_id(scene: &Scene<'_>) {
    let Scene { client, relay, .. } = scene;
    let publish = || client.publish(scene.batch(1));
    let [too_old, too_many] = [Reason::NotYet, Reason::Overloaded].map(RequestIdRefused);
    for refused in [too_old, too_many] {
        relay.plan("Publish", &[refused, Lost]);
        assert_unknown("a batch that went without its id", publish().await);
    }
    let nameless = client.publish_with_request_id("", scene.batch(1));
    scene.not_repeated("Publish", nameless).await;
    assert_eq!(scene.stats().await.published, 3);

    relay.plan("Publish", &[Lost, too_old]);
    assert_unknown("a batch that is stored under its id", publish().await);
    relay.plan("Publish", &[Lost, too_many]);
    assert!(publish().await.unwrap()[0].duplicate);
    // An id of the caller is never given up.
    relay.plan("Publish", &[too_many, Lost]);
    let named = client.publish_with_request_id("order-8", scene.batch(1));
    assert!(named.await.unwrap()[0].duplicate);
    assert_eq!(scene.stats().await.published, 6);
}

async fn nothing_is_leased_or_settled_twice(scene: &Scene<'_>) {
    let (client, queue) = (&scene.client, scene.queue);
    let ids = scene.fill(10).await;
    let one = || Wanted::up_to(1);
    let mut taken = Vec::new();
    for wanted in [
        one(),
        one(),
        one().wait(secs(1)).lease(secs(300)),
        one().max_batch_wait(secs(1)),
        one().attempt_id("mine"),
    ] {
        taken.extend(
            scene
                .repeated("Receive", client.receive(queue, wanted))
                .await,
        );
    }
    let taken_ids: Vec<_> = taken.iter().map(Delivery::message_id).collect();
    assert_eq!(taken_ids, ids[..5]);
    assert!(taken.iter().all(|one| one.delivery_count() == 1));

    let settlements = [
        (Settlement::Ack, SettleOutcome::AlreadySettled),
        (Settlement::Reject, SettleOutcome::AlreadySettled),
        (Settlement::Nack(None), SettleOutcome::Ok),
        (Settlement::ReleaseAfter(secs(600)), SettleOutcome::Ok),
        (Settlement::Extend(secs(600)), SettleOutcome::Ok),
    ];
    for (delivery, (settlement, outcome)) in taken.iter().zip(settlements) {
        let settling = client.settle(queue, [(delivery.receipt().clone(), settlement)]);
        let outcomes = scene.repeated("Settle", settling).await;
        assert_eq!(outcomes, [outcome], "{settlement:?}");
    }
    let stats = scene.stats().await;
    assert_eq!((stats.acknowledged, stats.dead_lettered_out), (1, 1));
    assert_eq!((stats.granted, stats.delayed, stats.in_flight), (5, 2, 1));
}

async fn more_than_one_call_holds_is_settled(scene: &Scene<'_>) {
    let mut taken = Vec::new();
    while taken.len() <= 1_000 {
        scene.fill(100).await;
        let more = scene.direct.receive(scene.queue, Wanted::up_to(100));
        taken.extend(more.await.unwrap());
    }
    scene.relay.plan("Settle", &[Answered, Lost]);
    let receipts = taken.iter().map(Delivery::receipt);
    let outcomes = scene.client.ack_by_receipt(receipts).await.unwrap();
    assert_eq!(outcomes[1_000..], [SettleOutcome::AlreadySettled; 100]);
    assert_eq!(scene.stats().await.acknowledged, 1_100);
}

async fn what_removes_messages_is_not_repeated(scene: &Scene<'_>) {
    let (client, queue) = (&scene.client, scene.queue);
    let later = Publication::to_queue(queue, Message::new("later").delay(secs(600)));
    let delayed = ids(&scene.repeated("Publish", client.publish([later])).await);
    scene.fill(2).await;
    client.receive(queue, Wanted::up_to(1)).await.unwrap();
    scene
        .not_repeated("CancelDelayed", client.cancel_delayed(Some(queue), delayed))
        .await;
    scene
        .not_repeated(
            "EndLeases",
            client.end_leases(queue, LeasesOf::Everybody(true)),
        )
        .await;
    scene
        .not_repeated("PurgeQueue", client.purge_queue(queue, false))
        .await;
    // So all three were done.
    scene
        .not_repeated("DeleteQueue", client.delete_empty_queue(queue))
        .await;
    scene
        .not_repeated("DeleteQueue", client.delete_queue(&scene.dead))
        .await;
}

async fn no_job_begins_twice(scene: &Scene<'_>) {
    let client = &scene.client;
    scene.fill_dead(100).await;
    let slowly = RedriveDeadLettersRequest {
        queue: scene.dead.clone(),
        messages_per_second: Some(1.0),
        ..Default::default()
    };
    scene
        .not_repeated("RedriveDeadLetters", client.redrive(slowly))
        .await;
    let id = scene.repeated("ListJobs", client.jobs()).await[0].id;
    let paused = scene.repeated("PauseJob", client.pause_job(id)).await;
    assert_eq!(paused.state(), JobState::Paused);
    let resumed = scene.repeated("ResumeJob", client.resume_job(id)).await;
    assert_eq!(resumed.state(), JobState::Running);
    scene.not_repeated("CancelJob", client.cancel_job(id)).await;
    let ended = scene
        .repeated("GetJob", client.follow_job(id, |_| ()))
        .await;
    assert_eq!(ended.state(), JobState::Cancelled);
    scene
        .not_repeated("UndoRedrive", client.undo_redrive(id))
        .await;
    scene
        .not_repeated(
            "DeleteDeadLetters",
            client.delete_dead_letters(&scene.dead, None),
        )
        .await;
    assert_eq!(client.jobs().await.unwrap().len(), 3);
}

async fn a_dead_letter_is_replaced_once(scene: &Scene<'_>) {
    let (client, dead) = (&scene.client, &scene.dead);
    let ids = scene.fill_dead(2).await;
    scene.relay.plan("ReplaceDeadLetter", &[Lost]);
    let replaced = client.replace_dead_letter(dead, ids[0], Publication::to_queue("", "mended"));
    assert_unknown("a letter that is not there any more", replaced.await);
    assert_eq!(scene.stored_bodies().await, ["mended"]);
    let counting = client.summarize_dead_letters(dead, None);
    let left = scene.repeated("SummarizeDeadLetters", counting).await;
    assert_eq!(left.count(), 1);
}

async fn creating_is_repeated_and_deleting_is_not(scene: &Scene<'_>) {
    let (client, queue) = (&scene.client, scene.queue);
    let plain = QueueSettings::default;
    let fanout = ExchangeSettings {
        r#type: ExchangeType::Fanout.into(),
        ..Default::default()
    };
    let binding = || Binding::to_queue("news", queue);
    let news = Publication::to_exchange("news", "", "rain");
    scene
        .repeated("CreateNamespace", client.create_namespace("shop"))
        .await;
    scene
        .repeated("CreateQueue", client.create_queue("new", plain()))
        .await;
    scene
        .repeated(
            "UpdateQueue",
            client.update_queue(queue, plain(), ["lease_duration"]),
        )
        .await;
    scene
        .repeated("PauseQueue", client.pause_queue(queue))
        .await;
    scene
        .repeated("ResumeQueue", client.resume_queue(queue))
        .await;
    scene
        .repeated("CreateExchange", client.create_exchange("news", fanout))
        .await;
    scene
        .repeated(
            "UpdateExchange",
            client.set_alternate_exchange("news", None),
        )
        .await;
    scene
        .repeated("GetExchange", client.get_exchange("news"))
        .await;
    scene
        .repeated("CreateBinding", client.create_binding(binding()))
        .await;
    scene
        .repeated("ExplainRoute", client.explain_route(&news))
        .await;
    scene.repeated("Publish", client.publish([news])).await;
    assert_eq!(scene.stored_bodies().await, ["rain"]);
    scene
        .not_repeated("DeleteBinding", client.delete_binding(binding()))
        .await;
    scene
        .not_repeated("DeleteExchange", client.delete_exchange("news", false))
        .await;
    scene
        .not_repeated("DeleteNamespace", client.delete_namespace("shop"))
        .await;
}

async fn a_topology_is_planned_again_and_not_applied_again(scene: &Scene<'_>) {
    let apply = |validate_only| {
        let queues = vec![DeclaredQueue {
            name: "applied".to_owned(),
            settings: None,
            ..Default::default()
        }];
        let topology = Some(Topology {
            queues,
            ..Default::default()
        });
        scene.client.apply_topology(ApplyTopologyRequest {
            topology,
            validate_only,
            ..Default::default()
        })
    };
    assert_eq!(scene.repeated("ApplyTopology", apply(true)).await.len(), 1);
    scene.not_repeated("ApplyTopology", apply(false)).await;
    assert!(apply(true).await.unwrap().is_empty());
}

async fn what_only_looks_is_repeated(scene: &Scene<'_>) {
    let (client, queue) = (&scene.client, scene.queue);
    let peek = PeekRequest {
        queue: queue.to_owned(),
        ..Default::default()
    };
    scene.repeated("Peek", client.peek(peek)).await;
    scene.repeated("GetCluster", client.cluster()).await;
    scene.repeated("GetQueue", client.get_queue(queue)).await;
    scene
        .repeated("GetQueueStats", client.queue_stats(queue))
        .await;
    scene.repeated("ListQueues", client.list_queues()).await;
    scene
        .repeated("ListLeases", client.lease_holders(queue))
        .await;
    scene
        .repeated("ListExchanges", client.list_exchanges())
        .await;
    scene
        .repeated("ListBindings", client.list_bindings(None))
        .await;
    scene
        .repeated("ListProducers", client.list_producers(""))
        .await;
    scene
        .repeated("ListTransactions", client.list_transactions(""))
        .await;
    scene
        .repeated("ExportTopology", client.export_topology())
        .await;
}
