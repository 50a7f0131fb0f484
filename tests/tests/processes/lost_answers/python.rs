//! The package of `clients/python`. What the programs do is in `tests/python/lost_answers.py`.

use ticketrail_client::Reason;
use ticketrail_tests::cluster::secs;
use tokio::process::Command;

use super::relay::Fate::{Answered, CutAt, Lost, Refused, SilentAt, Unheard};
use super::relay::Part::{Deliveries, First, Settled};
use super::{Scene, numbers, one_node};
use crate::examples::{Example, prepared};
use crate::python;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Python"]
async fn what_the_package_repeats_is_done_once() {
    prepared("lost answers in python", python::prepare).await;
    let cluster = one_node().await;
    let scene = async |queue| Scene::new(&cluster, queue).await;
    tokio::join!(
        async {
            each_batch_is_stored_once(&scene("batches").await).await;
            nothing_is_repeated_when_its_id_is_forgotten(&scene("late").await).await;
            nothing_is_leased_twice(&scene("leased").await).await;
            a_purge_is_repeated_only_if_nothing_was_done(&scene("purged").await).await;
        },
        async {
            a_worker_does_each_once(&scene("worked").await).await;
            a_call_that_meets_silence_is_made_again(&scene("silent").await).await;
            grpc_repeats_a_large_request(&scene("large").await).await;
        },
    );
}

impl Scene<'_> {
    fn program(&self, name: &str) -> Example {
        let mut command = Command::new(python::prepare().unwrap());
        command
            .args(["tests/python/lost_answers.py", name, self.queue])
            .env("TICKETRAIL_NODES", self.relay.address());
        Example::start(command, false)
    }
}

async fn each_batch_is_stored_once(scene: &Scene<'_>) {
    // gRPC repeats what is lost whole, and the package what is cut.
    let fates = [Lost, CutAt(First), Answered, CutAt(First)];
    scene.relay.plan("Publish", &fates);
    scene.program("publish_150").succeeded().await;
    assert_eq!(scene.stored_bodies().await, numbers(150));

    scene
        .relay
        .plan("Publish", &[CutAt(First), Answered].repeat(6));
    let mut program = scene.program("publish_each_request_twice");
    program.succeeded().await;
    let ids = scene.stored_ids().await.split_off(150);
    assert_eq!(ids.len(), 4);
    // Without an id two calls are two messages; with an id or a sequence they are one.
    let expected = [0, 1, 2, 2, 3, 3].map(|place| ids[place].to_string());
    assert_eq!(program.lines("stored "), expected);
}

async fn nothing_is_repeated_when_its_id_is_forgotten(scene: &Scene<'_>) {
    let (cut, full) = (CutAt(First), Refused(Reason::QueueFull, secs(100)));
    for (fates, end) in [
        ([cut, full, cut, full, cut, full], "given up"),
        // The five minutes count from the first attempt that may be stored.
        ([full, full, full, full, cut, full], "stored"),
    ] {
        scene.relay.plan("Publish", &fates);
        let mut program = scene.program("publish_while_time_flies");
        program.succeeded().await;
        assert_eq!(program.lines(""), [end]);
    }
    assert_eq!(scene.stats().await.published, 2);
}

async fn a_call_that_meets_silence_is_made_again(scene: &Scene<'_>) {
    scene.relay.plan("Publish", &[SilentAt(First)]);
    scene.program("publish_impatiently").succeeded().await;
    assert_eq!(scene.stats().await.published, 1);
}

async fn grpc_repeats_a_large_request(scene: &Scene<'_>) {
    scene.relay.plan("Publish", &[Lost]);
    scene.program("publish_large_by_stubs").succeeded().await;
    assert_eq!(scene.relay.attempts(), 2);
    assert_eq!(scene.stats().await.published, 1);
}

/// A second purge would take what was published since the first one.
async fn a_purge_is_repeated_only_if_nothing_was_done(scene: &Scene<'_>) {
    let no_leader = Refused(Reason::NoLeader, secs(0));
    for (fate, attempts, end) in [
        (Lost, 1, "unknown"),
        (CutAt(First), 1, "unknown"),
        (no_leader, 2, "purged"),
    ] {
        scene.relay.plan("PurgeQueue", &[fate]);
        let mut program = scene.program("purge");
        program.succeeded().await;
        assert_eq!(program.lines(""), [end], "{fate:?}");
        assert_eq!(scene.relay.attempts(), attempts, "{fate:?}");
    }
}

async fn nothing_is_leased_twice(scene: &Scene<'_>) {
    for call in ["Receive", "Settle"] {
        scene.fill(6).await;
        scene.relay.plan(call, &[CutAt(First), Answered, Lost]);
        let mut program = scene.program("receive_6");
        program.succeeded().await;
        assert_eq!(program.lines("received "), numbers(6), "{call}");
    }
    let stats = scene.stats().await;
    assert_eq!((stats.granted, stats.acknowledged), (12, 12));
}

async fn a_worker_does_each_once(scene: &Scene<'_>) {
    scene.fill(6).await;
    let fates = [CutAt(Deliveries), Unheard, Unheard, CutAt(Settled), Unheard];
    scene.relay.plan("Consume", &fates);
    let mut program = scene.program("work_on_6");
    let all = scene
        .cluster
        .stats_when(scene.queue, "all to be settled", |stats| {
            stats.ready + stats.in_flight == 0
        });
    let stats = all.await;
    program.interrupt().await;
    program.succeeded().await;
    let mut begun = program.lines("began ");
    begun.sort();
    assert_eq!(begun, numbers(6));
    assert_eq!((stats.acknowledged, stats.dead_lettered_out), (4, 1));
    assert_eq!((stats.granted, stats.delayed), (6, 1));
}
