//! A cluster of a release is upgraded node by node while it works; nobody who uses it notices. On the way it gets TLS, and loses it
//! again: see `tls/rollout.rs`. In the end it is closed: see [`closing`].

mod closing;
pub(crate) mod features;
mod letters;
pub(crate) mod old_program;

use std::time::Duration;

use ticketrail_core::version::{CREATION_TIMES, STATE_VERSION};
use ticketrail_proto::v1::{GetQueueRequest, SettleKind, SettleOutcome};
use ticketrail_tests::cluster::checks::{agreed, all_acknowledged};
use ticketrail_tests::cluster::consumer::{receive, settle};
use ticketrail_tests::cluster::members::Entrance;
use ticketrail_tests::cluster::producer::{batch, item, publish};
use ticketrail_tests::cluster::{Cluster, NodeId, Program, secs, until, within};
use ticketrail_tests::release::Release;

use self::old_program::OldProgram;
use crate::rolling::load::{Load, QUEUE, QUIET_QUEUE};
use crate::tls::rollout::{OldPrograms, Rollout};
use crate::{number, skipped};

/// A queue whose leases outlast the upgrade.
const SLOW_QUEUE: &str = "slow work";
const STOP_MAX: Duration = secs(15);

/// Stops a node as an operator does, and starts it with another program.
pub(crate) async fn change_program(cluster: &Cluster, id: NodeId, program: Program) {
    cluster.terminate(id);
    let status = cluster.ended(id, STOP_MAX).await;
    assert!(status.success(), "node {id} ended with {status}");
    cluster.set_program(id, program);
    cluster.restart(id).await;
}

async fn state_version(cluster: &Cluster, id: NodeId) -> u32 {
    cluster.view(id).await.unwrap().state_machine_version
}

async fn has_creation_time(cluster: &Cluster, queue: &str) -> bool {
    let request = GetQueueRequest {
        name: queue.to_owned(),
        ..GetQueueRequest::default()
    };
    let id = cluster.ids()[0];
    let mut clients = cluster.on(id);
    let answer = clients.topology.get_queue(within(secs(5), request)).await;
    let queue = answer.unwrap().into_inner().queue.unwrap();
    queue.created_at.is_some()
}

/// Starts a node of a release, which the state of the cluster is too new for: it ends, and says so.
async fn is_refused(cluster: &Cluster, id: NodeId, release: Release, because: &[&str]) {
    cluster.set_program(id, Program::Released(release));
    let before = cluster.log_text(id).len();
    cluster.spawn(id);
    let status = cluster.ended(id, secs(30)).await;
    assert!(!status.success(), "node {id} ended with {status}");
    let log = cluster.log_text(id).split_off(before);
    for words in because {
        assert!(log.contains(words), "`{words}` is missing in: {log}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_cluster_of_the_newest_release_is_upgraded_while_it_works() {
    upgrade_from(Release::NEWEST).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "a long form: the program of each release takes minutes to build"]
async fn a_cluster_of_each_older_release_is_upgraded_straight_to_this_one() {
    for release in Release::ALL
        .into_iter()
        .filter(|one| *one != Release::NEWEST)
    {
        upgrade_from(release).await;
    }
}

async fn upgrade_from(release: Release) {
    if release.program().is_none() {
        let why = format!(
            "run `tests/released.sh {}` first, which builds that release",
            release.name
        );
        return skipped("the upgrade of a cluster", &why);
    }
    let old_program = OldProgram::of(release).await;
    let rate = number("TICKETRAIL_ROLLING_RATE", 1_000);
    let builder = Cluster::builder()
        .alone()
        .program(Program::Released(release));
    let mut cluster = builder.start().await;
    for queue in [QUEUE, QUIET_QUEUE] {
        cluster.queue(queue).create().await;
    }
    let slow = cluster.queue(SLOW_QUEUE).lease(secs(3_600));
    slow.create().await;
    let items = (0..20).map(|k| item(SLOW_QUEUE, format!("job {k}")));
    publish(&[cluster.on(1)], &batch(items.collect())).await;
    let held = receive(&cluster.on(1), SLOW_QUEUE, 20).await.unwrap();
    assert_eq!(held.len(), 20);

    if release.state_version == 2 {
        letters::no_old_node_takes_two_for_one(&cluster).await;
    }

    let rollout = Rollout::prepare(&cluster).await;
    let mut load = Load::start(&cluster, rate).await;
    load.flows(&cluster, "before").await;
    let ids = cluster.ids();
    for (done, id) in ids.iter().enumerate() {
        change_program(&cluster, *id, Program::Product).await;
        load.flows(&cluster, "with a node upgraded").await;
        if done == 0 {
            // Somebody has second thoughts.
            change_program(&cluster, *id, Program::Released(release)).await;
            load.flows(&cluster, "with the old program again").await;
            // Two nodes get their certificates with the upgrade, and the third one later.
            ids[..2].iter().for_each(|id| rollout.give(&cluster, *id));
            change_program(&cluster, *id, Program::Product).await;
            load.flows(&cluster, "with the new program again").await;
            // The one node that knows better leads two that do not.
            cluster.ok(&["cluster", "transfer", &id.to_string()]).await;
            Rollout::is_plain_with_old_nodes(&cluster, *id).await;
            features::ask_for_each(&cluster, *id, release.state_version).await;
            if let Some(program) = &old_program {
                program.run(&cluster, "fill").await;
            }
        }
        load.nothing_failed();
        let waits_for = &ids[done + 1..];
        if !waits_for.is_empty() {
            assert_eq!(state_version(&cluster, *id).await, release.state_version);
            let line = |id: &NodeId| {
                let version = release.state_version;
                format!("waits for node {id}: its program knows version {version}")
            };
            // A node that stalls, or an election, leaves a gap in one look.
            until("the status to name the old nodes", secs(30), async || {
                let said = cluster.ok(&["cluster", "status"]).await;
                let names_all = waits_for.iter().all(|id| said.contains(&line(id)));
                names_all.then_some(()).ok_or(said)
            })
            .await;
        }
    }
    for id in cluster.ids() {
        until(
            "the new version on all nodes",
            secs(10),
            async || match state_version(&cluster, id).await {
                STATE_VERSION => Ok(()),
                other => Err((id, other)),
            },
        )
        .await;
    }
    let said = cluster.ok(&["cluster", "status"]).await;
    assert!(!said.contains("waits for"), "{said}");
    cluster.queue("new").create().await;
    assert!(has_creation_time(&cluster, "new").await);
    assert_eq!(
        has_creation_time(&cluster, QUEUE).await,
        release.state_version >= CREATION_TIMES
    );
    if let Some(program) = &old_program {
        program.run(&cluster, "finish").await;
    }

    let old = OldPrograms {
        release,
        python: old_program.as_ref(),
    };
    rollout
        .there_and_back(&cluster, ids[2], &mut load, &old)
        .await;

    // From now on there is no way back for a disk that has seen it...
    load.flows(&cluster, "at the new version").await;
    cluster.terminate(1);
    cluster.ended(1, STOP_MAX).await;
    is_refused(
        &cluster,
        1,
        release,
        &[
            "`identity` has format",
            &format!("up to {}", release.state_version),
        ],
    )
    .await;
    cluster.set_program(1, Program::Product);
    cluster.restart(1).await;
    // ... and no way in for a node that would not understand it.
    cluster.prepare_node(4, Entrance::Join);
    is_refused(
        &cluster,
        4,
        release,
        &[
            &format!("knows up to {}", release.state_version),
            "release of the other nodes",
        ],
    )
    .await;
    cluster.forget(4);

    let receipts: Vec<_> = held.iter().map(|one| one.receipt.clone()).collect();
    let settled = settle(&cluster.on(2), SLOW_QUEUE, &receipts, SettleKind::Ack).await;
    let outcomes = settled.unwrap();
    assert!(
        outcomes.iter().all(|outcome| *outcome == SettleOutcome::Ok),
        "{outcomes:?}"
    );
    closing::step_by_step(&cluster, &mut load, &old).await;
    println!("{}", load.finish(&cluster).await);
    for queue in [QUEUE, QUIET_QUEUE, SLOW_QUEUE] {
        all_acknowledged(&cluster, queue).await;
    }
    agreed(&cluster).await;
}
