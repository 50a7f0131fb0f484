//! A cluster of a release is upgraded node by node while it works; nobody who uses it notices. On the way it gets TLS, and loses it
//! again: see `tls/rollout.rs`. In the end it is closed: see [`closing`]. The cluster of [`secure`] has both from its start.

mod closing;
pub(crate) mod features;
mod letters;
pub(crate) mod old_clients;
pub(crate) mod old_program;
mod protocols;
mod secure;
mod small_calls;
mod topics;

use std::time::Duration;

use ticketrail_core::version::{CREATION_TIMES, SHARES, STATE_VERSION, STREAMS};
use ticketrail_proto::v1::{GetQueueRequest, SettleKind, SettleOutcome};
use ticketrail_tests::cluster::checks::{agreed, all_acknowledged};
use ticketrail_tests::cluster::consumer::{receive, settle};
use ticketrail_tests::cluster::members::Entrance;
use ticketrail_tests::cluster::producer::{batch, item, publish};
use ticketrail_tests::cluster::{Cluster, NodeId, Program, secs, until, within};
use ticketrail_tests::release::Release;

use self::old_program::OldProgram;
use self::small_calls::SmallCalls;
use self::topics::OldStream;
use crate::number;
use crate::rolling::load::{Load, QUEUE, QUIET_QUEUE};
use crate::tls::rollout::{OldPrograms, Rollout};
use crate::tls::said;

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

/// Runs a verb that must say all of this. It is repeated only after an election, which leaves gaps in what the nodes tell.
pub(crate) async fn says_all(cluster: &Cluster, arguments: &[&str], all: &[&str]) {
    let says = async || {
        let said = said(cluster.ticketrail(arguments).await);
        let has_all = |text: &String| all.iter().all(|words| text.contains(words));
        match said.as_ref().is_ok_and(has_all) {
            true => Ok(()),
            false => Err(format!("{said:?} lacks {all:?}")),
        }
    };
    cluster.unless_elected(&arguments.join(" "), says).await;
}

async fn state_version(cluster: &Cluster, id: NodeId) -> u32 {
    let view = until("the node's view", secs(30), async || cluster.view(id).await);
    view.await.state_machine_version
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
#[ignore = "needs Python, kcat, and the program of the newest release: tests/released.sh"]
async fn a_cluster_of_the_newest_release_is_upgraded_while_it_works() {
    upgrade_from(Release::NEWEST).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs the program of that release: tests/released.sh 0.1.0"]
async fn a_cluster_of_release_0_1_0_is_upgraded_straight_to_this_one() {
    upgrade_from(Release::named("0.1.0")).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Python, and the program of that release: tests/released.sh 0.2.0"]
async fn a_cluster_of_release_0_2_0_is_upgraded_straight_to_this_one() {
    upgrade_from(Release::named("0.2.0")).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Python, kcat, and the program of that release: tests/released.sh 0.3.0"]
async fn a_cluster_of_release_0_3_0_is_upgraded_straight_to_this_one() {
    upgrade_from(Release::named("0.3.0")).await;
}

#[test]
fn each_older_release_has_a_test_of_its_upgrade() {
    for release in Release::ALL {
        let call = format!("upgrade_from(Release::named({:?}))", release.name);
        let has_test = release == Release::NEWEST || include_str!("upgrade.rs").contains(&call);
        assert!(has_test, "add a test with `{call}`, and run it in .ci/full");
    }
}

async fn upgrade_from(release: Release) {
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
    if release.state_version < SHARES {
        let refusal = said(cluster.ticketrail(&["cluster", "caps"]).await).unwrap_err();
        assert!(
            refusal.contains("until the cluster is upgraded"),
            "{refusal}"
        );
    }

    if release.state_version == 2 {
        letters::no_old_node_takes_two_for_one(&cluster).await;
    }

    let rollout = Rollout::prepare(&cluster, release).await;
    let mut load = Load::start(&cluster, rate).await;
    load.flows(&cluster, "before").await;
    // The callers rely on ids in their requests as release 0.3.0 knows them.
    let mut small_calls = match release.state_version >= 3 {
        true => SmallCalls::start(&cluster).await,
        false => SmallCalls::default(),
    };
    small_calls.flow("before").await;
    let mut stream = match release.state_version >= STREAMS {
        true => Some(OldStream::create(&cluster).await),
        false => None,
    };
    let ids = cluster.ids();
    for (done, id) in ids.iter().enumerate() {
        if let Some(stream) = &mut stream {
            stream.publish(&cluster).await;
            // The first node gets the old program again.
            if done > 0 {
                stream.open_port(&cluster, *id);
            }
        }
        change_program(&cluster, *id, Program::Product).await;
        load.flows(&cluster, "with a node upgraded").await;
        small_calls.flow("with a node upgraded").await;
        if done == 0 {
            // Somebody has second thoughts.
            change_program(&cluster, *id, Program::Released(release)).await;
            load.flows(&cluster, "with the old program again").await;
            small_calls.flow("with the old program again").await;
            // Two nodes get their certificates with the upgrade, and the third one later.
            ids[..2].iter().for_each(|id| rollout.give(&cluster, *id));
            change_program(&cluster, *id, Program::Product).await;
            load.flows(&cluster, "with the new program again").await;
            // The one node that knows better leads two that do not.
            cluster.ok(&["cluster", "transfer", &id.to_string()]).await;
            small_calls.flow("with a new leader of old nodes").await;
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
            let lines: Vec<String> = waits_for.iter().map(line).collect();
            let lines: Vec<&str> = lines.iter().map(String::as_str).collect();
            says_all(&cluster, &["cluster", "status"], &lines).await;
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
    small_calls.flow("at the new version").await;
    if let Some(stream) = stream {
        stream.use_as_topic(&cluster).await;
    }
    // They connect without TLS, which the cluster is about to require.
    small_calls.finish(&cluster).await;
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
            &format!("supports up to {}", release.state_version),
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
