//! A rolling upgrade that is short enough for the gate. Nodes of both releases serve every protocol, whichever of them leads, and each
//! finishes the work that the other began.

use ticketrail_client::{ClientOptions, Login};
use ticketrail_tests::cluster::checks::{agreed, all_acknowledged};
use ticketrail_tests::cluster::{Cluster, NodeId, Program};
use ticketrail_tests::release::Release;

use super::old_clients::OldClients;
use super::{change_program, state_version};
use crate::rolling::load::{Load, QUEUE, QUIET_QUEUE};

const RATE: usize = 200;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Python, and the program of the newest release: tests/released.sh"]
async fn every_protocol_is_served_during_an_upgrade_from_the_newest_release() {
    let release = Release::NEWEST;
    let builder = Cluster::builder().program(Program::Released(release));
    let cluster = builder.prepared().await;
    let clients = OldClients::prepare(release, &cluster).await;
    tokio::join!(cluster.restart(1), cluster.restart(2), cluster.restart(3));
    clients.close(&cluster).await;
    let options = ClientOptions::new().login(Login::TokenFile(clients.files().join("admin.token")));
    clients.run(1, "upgrade", &["fill:old"]).await;

    // A new node passes its calls to an old leader, and then an old node to a new leader.
    for (upgraded, leader, node, steps) in [
        (1, "3", 1, ["finish:old", "fill:new"]),
        (2, "1", 3, ["finish:new", "fill:last"]),
    ] {
        upgrade_under_load(&cluster, upgraded, &options).await;
        cluster.ok(&["cluster", "transfer", leader]).await;
        clients.run(node, "upgrade", &steps).await;
        assert_eq!(state_version(&cluster, node).await, release.state_version);
    }

    upgrade_under_load(&cluster, 3, &options).await;
    cluster.has_newest_version().await;
    clients.run(3, "upgrade", &["finish:last"]).await;
    agreed(&cluster).await;
}

/// The load ends with each restart, since it would make the clients' many single calls slow on debug nodes.
async fn upgrade_under_load(cluster: &Cluster, id: NodeId, options: &ClientOptions) {
    for queue in [QUEUE, QUIET_QUEUE] {
        cluster.queue(queue).create().await;
    }
    let nodes: Vec<String> = cluster.endpoints().split(',').map(str::to_owned).collect();
    let load = Load::start_with(options, &nodes, RATE).await;
    load.flows(cluster, "before a node is upgraded").await;
    change_program(cluster, id, Program::Product).await;
    load.flows(cluster, "with a node upgraded").await;
    println!("{}", load.finish(cluster).await);
    for queue in [QUEUE, QUIET_QUEUE] {
        all_acknowledged(cluster, queue).await;
        cluster.ok(&["queue", "delete", queue, "--yes"]).await;
    }
}
