//! The data and the backup of a cluster that requires logins, with what the programs of [`OldClients`] left through each protocol.
//!
//! Results, SQS's retention and Kafka's producers cannot be given 100 years. So the node's clock is set by the time of the fixture.

use std::fs;
use std::process::Command;
use std::time::Duration;

use ticketrail_core::version::RELEASE_0_4_0;
use ticketrail_tests::cluster::{Cluster, Program, secs};
use ticketrail_tests::release::Release;

use super::{folder, pack, run, unpack};
use crate::upgrade::old_clients::OldClients;

const DATA: &str = "protocols-data.tar.gz";
const BACKUP: &str = "protocols-backup.tar.gz";
const FILES: &str = "protocols-files.tar.gz";
/// All is there twice: in the last checkpoint, and in the log behind it.
const FINISH: [&str; 2] = ["finish:saved", "finish:logged"];

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Python and libfaketime"]
async fn the_clients_of_each_protocol_go_on_with_the_data_and_the_backup() {
    for release in Release::ALL {
        if release.state_version >= RELEASE_0_4_0 {
            if release.wants_fixture(DATA) {
                make(release).await;
            }
            goes_on(release, "restart", Duration::ZERO).await;
            goes_on(release, "restore", Duration::ZERO).await;
            goes_on(release, "years", secs(20 * 365 * 86_400)).await;
        }
    }
}

async fn goes_on(release: Release, meanwhile: &str, later: Duration) {
    let mut cluster = Cluster::builder().nodes(1).prepared().await;
    let (mut clients, backup) = (OldClients::prepare(release, &cluster).await, folder());
    unpack(&release.fixture(DATA), &cluster.data_dir(1));
    unpack(&release.fixture(BACKUP), backup.path());
    unpack(&release.fixture(FILES), clients.files());
    cluster.log_in(Some(&clients.files().join("admin.token")));
    let manifest = fs::metadata(backup.path().join("manifest")).unwrap();
    clients.set_clocks(&cluster, manifest.modified().unwrap() + later);
    if meanwhile == "restore" {
        cluster.restore(backup.path()).await;
    } else {
        cluster.goes_on(1);
        cluster.restart(1).await;
    }
    cluster.has_newest_version().await;
    clients.run(1, meanwhile, &FINISH).await;
    // At a kill, libfaketime would leave its shared memory behind.
    cluster.stop().await;
}

async fn make(release: Release) {
    let program = Program::Released(release);
    let builder = Cluster::builder().nodes(1).program(program);
    let cluster = builder.prepared().await;
    let clients = OldClients::prepare(release, &cluster).await;
    cluster.restart(1).await;
    clients.close(&cluster).await;
    clients.run(1, "restart", &["fill:saved"]).await;
    cluster.stop().await;
    cluster.restart(1).await;
    clients.run(1, "restart", &["fill:logged"]).await;
    // A backup may write a checkpoint, so the data is taken first. A node also writes one every 10 s: use a quiet machine.
    cluster.kill(1);
    pack(&cluster.data_dir(1), &release.fixture(DATA));
    pack(clients.files(), &release.fixture(FILES));

    cluster.restart(1).await;
    let backup = folder();
    let mut command = Command::new(program.path());
    command.args(["--endpoints", cluster.address(1), "--token-file"]);
    command.arg(clients.files().join("admin.token"));
    run(command.args(["backup", "--to"]).arg(backup.path()));
    pack(backup.path(), &release.fixture(BACKUP));
    // The programs ask of later releases only what their own shows.
    clients.run(1, "restart", &FINISH).await;
}
