//! A cluster that requires TLS and logins is upgraded while it works. Nodes of both releases know each other by their certificates, and
//! check the same secrets.

use ticketrail_client::{ClientOptions, Login};
use ticketrail_tests::cluster::checks::{agreed, all_acknowledged};
use ticketrail_tests::cluster::tls::TestCa;
use ticketrail_tests::cluster::{Cluster, Program};
use ticketrail_tests::release::Release;

use super::change_program;
use crate::released_data::{logins, work};
use crate::rolling::load::{Load, QUEUE, QUIET_QUEUE};

const RATE: usize = 400;
/// What the release left is used once while only node 1 is upgraded, and once when all are.
const PARTS: [&str; 2] = ["mixed", "upgraded"];

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs the program of the newest release: tests/released.sh"]
async fn a_secure_cluster_of_the_newest_release_is_upgraded_with_its_users_and_streams() {
    let program = Program::Released(Release::NEWEST);
    let cluster = Cluster::builder().alone().program(program).prepared().await;
    let (ca, folder) = (TestCa::create(), cluster.folder());
    let ca_file = cluster.secure(&ca);
    cluster.ids().into_iter().for_each(|id| cluster.spawn(id));
    for id in cluster.ids() {
        cluster.serves(id).await;
    }
    logins::close(&cluster, folder).await;
    let mut left = Vec::new();
    for part in PARTS {
        logins::leave(&cluster, part, folder).await;
        left.push(work::leave(&cluster, part).await);
    }
    let goes_on = async |nth: usize| {
        logins::go_on(&cluster, PARTS[nth], folder, &ca).await;
        work::goes_on(&cluster, PARTS[nth], Some(&left[nth])).await;
    };

    for queue in [QUEUE, QUIET_QUEUE] {
        cluster.queue(queue).create().await;
    }
    let login = Login::TokenFile(folder.join("admin.token"));
    let options = ClientOptions::new().ca_file(&ca_file).login(login);
    let nodes: Vec<String> = cluster.endpoints().split(',').map(str::to_owned).collect();
    let load = Load::start_with(&options, &nodes, RATE).await;
    for id in cluster.ids() {
        load.flows(&cluster, "before a node is upgraded").await;
        change_program(&cluster, id, Program::Product).await;
        if id == 1 {
            goes_on(0).await;
        }
    }
    cluster.has_newest_version().await;
    load.flows(&cluster, "at the new version").await;
    goes_on(1).await;

    println!("{}", load.finish(&cluster).await);
    for queue in [QUEUE, QUIET_QUEUE] {
        all_acknowledged(&cluster, queue).await;
    }
    agreed(&cluster).await;
}
