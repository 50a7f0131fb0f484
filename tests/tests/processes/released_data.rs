//! What each release stored opens whole: a data folder whose node was killed, a backup, and the folder of a node whose cluster has a
//! member that is away.
//!
//! No test here needs the program of a release, or depends on today's date. `tests/make-fixtures.sh` makes the fixtures: it runs these
//! tests with `TICKETRAIL_WRITE_FIXTURES=1`, and they let the program of the release write what is missing.

mod closed;
pub(crate) mod logins;
mod protocols;
pub(crate) mod work;

use std::fs;
use std::path::Path;
use std::process::Command;

use prost::Message;
use tempfile::TempDir;
use ticketrail_core::version::{FAILURES, LASTING_NAMES, STATE_VERSION, USERS};
use ticketrail_proto::v1::{
    PeekResponse, PeekedMessage, RemoveNodeRequest, SettleItem, SettleKind, SettleOutcome,
    SettleRequest,
};
use ticketrail_tests::cluster::checks::conserved;
use ticketrail_tests::cluster::consumer::settle;
use ticketrail_tests::cluster::producer::publish;
use ticketrail_tests::cluster::program::profile_folder;
use ticketrail_tests::cluster::{Cluster, Producer, Program, secs, until};
use ticketrail_tests::release::Release;

use crate::backup::{every_state, given_back, order, there, with_leases_failed};
use crate::upgrade::features::ask_for_each;
use crate::upgrade::old_program::OldProgram;

const QUEUES: [&str; 2] = ["orders", "dead"];
/// Messages that the producer `till` has stored, in batches of ten.
const STORED: u64 = 210;

/// When the data is opened, by the clock of the node.
#[derive(Clone, Copy, Debug)]
enum Day {
    Today,
    InTwentyYears,
}

impl Day {
    /// A node that is not started yet.
    async fn node(self) -> Cluster {
        let builder = Cluster::builder().nodes(1);
        match self {
            Self::Today => builder.prepared().await,
            Self::InTwentyYears => {
                let cluster = builder.program(Program::Faulty).prepared().await;
                let offset = secs(20 * 365 * 86_400).as_millis();
                cluster.set_fault(1, "wall-clock-offset-ms", offset);
                cluster
            }
        }
    }
}

fn folder() -> TempDir {
    TempDir::new_in(profile_folder()).unwrap()
}

fn run(command: &mut Command) {
    let status = command.status().unwrap();
    assert!(status.success(), "{command:?}: {status}");
}

/// Packs what is in a folder. Log segments are mostly zeros, which become holes.
fn pack(folder: &Path, archive: &Path) {
    let files = fs::read_dir(folder.join("log")).into_iter().flatten();
    for file in files.map(|file| file.unwrap().path()) {
        if fs::metadata(&file).unwrap().len() > 0 {
            run(Command::new("fallocate").arg("--dig-holes").arg(file));
        }
    }
    let mut tar = Command::new("tar");
    tar.args(["--sparse", "-czf"]).arg(archive);
    run(tar.arg("-C").arg(folder).arg("."));
}

pub(crate) fn unpack(archive: &Path, folder: &Path) {
    fs::create_dir_all(folder).unwrap();
    let mut tar = Command::new("tar");
    run(tar.arg("-xzf").arg(archive).arg("-C").arg(folder));
}

/// A node of the release with messages in every state, some of them behind its last checkpoint.
async fn make(release: Release) {
    let program = OldProgram::of(release).await;
    let builder = Cluster::builder()
        .nodes(1)
        .program(Program::Released(release));
    let cluster = builder.start().await;
    let mut producer = Producer::open(&cluster, "till").await;
    let (_, held) = every_state(&cluster, &mut producer).await;
    if let Some(program) = program {
        program.run(&cluster, "fill").await;
        fs::write(
            release.fixture("shop.json"),
            program.run(&cluster, "show").await,
        )
        .unwrap();
    }
    cluster.terminate(1);
    cluster.ended(1, secs(20)).await;
    cluster.restart(1).await;
    let late = (0..10).map(|k| order(99, k)).collect();
    publish(&[cluster.on(1)], &producer.batch(late)).await;

    for queue in QUEUES {
        let messages = there(&cluster, queue).await;
        let response = PeekResponse {
            messages,
            ..PeekResponse::default()
        };
        fs::write(release.fixture(queue), response.encode_to_vec()).unwrap();
    }
    let items = held.into_iter().map(|receipt| SettleItem {
        receipt,
        ..SettleItem::default()
    });
    let request = SettleRequest {
        items: items.collect(),
        ..SettleRequest::default()
    };
    fs::write(release.fixture("held"), request.encode_to_vec()).unwrap();

    let home = folder();
    let backup = home.path().join("backup");
    let mut command = Command::new(Program::Released(release).path());
    command.args(["--endpoints", cluster.address(1), "backup", "--to"]);
    run(command.arg(&backup));
    pack(&backup, &release.fixture("backup.tar.gz"));
    cluster.kill(1);
    pack(&cluster.data_dir(1), &release.fixture("data.tar.gz"));
}

/// What the release showed of the queue, and the mark on the last death of a dead letter, which 0.1.0 did not know.
fn stored(release: Release, queue: &str) -> Vec<PeekedMessage> {
    let bytes = fs::read(release.fixture(queue)).unwrap();
    let mut messages = PeekResponse::decode(&bytes[..]).unwrap().messages;
    for message in &mut messages {
        if let [death] = &mut message.deaths[..] {
            death.is_last = true;
        }
    }
    messages
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn what_each_release_stored_opens_whole() {
    for release in Release::ALL {
        if release.wants_fixture("data.tar.gz") {
            make(release).await;
        }
        if release.state_version >= USERS && release.wants_fixture("closed-data.tar.gz") {
            closed::make(release).await;
        }
        all_opens_whole(release, Day::Today).await;
        producer_goes_on(release).await;
    }
}

/// Otherwise a fixture would make the test above fail some day.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_data_of_each_release_opens_in_twenty_years() {
    for release in Release::ALL {
        all_opens_whole(release, Day::InTwentyYears).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Python"]
async fn the_python_program_of_each_release_goes_on_with_its_data() {
    for release in Release::ALL {
        // Release 0.1.0 had no package.
        if let Some(program) = OldProgram::of(release).await {
            println!("release {}", release.name);
            opens_whole(release, Day::Today, Some(&program)).await;
        }
    }
}

async fn all_opens_whole(release: Release, day: Day) {
    println!("release {}, {day:?}", release.name);
    opens_whole(release, day, None).await;
    if release.state_version >= USERS {
        closed::opens_whole(release, day).await;
    }
}

/// On the day on which the data was stored. By the rules of 0.1.0, a producer is forgotten a week later.
async fn producer_goes_on(release: Release) {
    let builder = Cluster::builder().nodes(1).program(Program::Faulty);
    let cluster = builder.prepared().await;
    unpack(&release.fixture("data.tar.gz"), &cluster.data_dir(1));
    let identity = fs::metadata(cluster.data_dir(1).join("log/identity")).unwrap();
    let age = identity.modified().unwrap().elapsed().unwrap_or_default();
    cluster.set_fault(1, "wall-clock-offset-ms", format!("-{}", age.as_millis()));
    cluster.goes_on(1);
    cluster.restart(1).await;
    assert_eq!(Producer::open(&cluster, "till").await.next, STORED + 1);
}

async fn opens_whole(release: Release, day: Day, program: Option<&OldProgram>) {
    let mut cluster = day.node().await;
    unpack(&release.fixture("data.tar.gz"), &cluster.data_dir(1));
    cluster.goes_on(1);
    cluster.restart(1).await;
    for queue in QUEUES {
        assert_eq!(
            there(&cluster, queue).await,
            stored(release, queue),
            "{queue}"
        );
    }
    if release.state_version >= LASTING_NAMES {
        // Named producers are kept, however old the data is.
        assert_eq!(Producer::open(&cluster, "till").await.next, STORED + 1);
    }
    let held = SettleRequest::decode(&fs::read(release.fixture("held")).unwrap()[..]).unwrap();
    let held: Vec<_> = held.items.into_iter().map(|item| item.receipt).collect();
    let settled = settle(&cluster.on(1), "orders", &held, SettleKind::Ack).await;
    let is_ok = |outcome: &SettleOutcome| *outcome == SettleOutcome::Ok;
    assert_eq!(settled.unwrap().iter().filter(|one| is_ok(one)).count(), 10);
    for queue in QUEUES {
        conserved(queue, &cluster.stats(queue).await);
    }
    shop_goes_on(&cluster, release, program).await;

    cluster.kill(1);
    let home = folder();
    unpack(&release.fixture("backup.tar.gz"), home.path());
    cluster.restore(home.path()).await;
    for queue in QUEUES {
        let stored = given_back(match release.state_version >= FAILURES {
            true => with_leases_failed(stored(release, queue)),
            false => stored(release, queue),
        });
        assert_eq!(
            there(&cluster, queue).await,
            stored,
            "{queue} of the backup"
        );
    }
    shop_goes_on(&cluster, release, program).await;
}

/// The old program sees what it saw with its own release, and finishes its work.
async fn shop_goes_on(cluster: &Cluster, release: Release, program: Option<&OldProgram>) {
    let Some(program) = program else { return };
    cluster.has_newest_version().await;
    let shown = fs::read_to_string(release.fixture("shop.json")).unwrap();
    assert_eq!(program.run(cluster, "show").await, shown);
    program.run(cluster, "finish").await;
}

/// A node of the release, and a learner that does not come back.
async fn make_waiting(release: Release) {
    let builder = Cluster::builder()
        .nodes(1)
        .program(Program::Released(release));
    let cluster = builder.start().await;
    let home = folder();
    let mut learner = tokio::process::Command::new(Program::Released(release).path());
    learner.args([
        "serve",
        "--node-id",
        "2",
        "--learner",
        "--join",
        cluster.address(1),
    ]);
    // It is looked for there in each later run: no node of a test has this host.
    learner.args([
        "--listen",
        "127.0.36.2:7400",
        "--peer-listen",
        "127.0.36.2:7500",
    ]);
    let _learner = learner
        .arg("--data-dir")
        .arg(home.path())
        .kill_on_drop(true)
        .spawn()
        .unwrap();
    let has_joined = async || cluster.members().await.remove(&2).ok_or("no learner");
    until("the learner", secs(20), has_joined).await;
    cluster
        .queue("behind the entry that added it")
        .create()
        .await;
    cluster.kill(1);
    pack(&cluster.data_dir(1), &release.fixture("waiting.tar.gz"));
}

/// The member that is away may come back with its old program. So this is a mixed cluster that needs no old program to be built.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn what_a_release_does_not_know_is_refused_until_its_last_member_is_gone() {
    for release in Release::ALL {
        if release.wants_fixture("waiting.tar.gz") {
            make_waiting(release).await;
        }
        let cluster = Cluster::builder().nodes(1).prepared().await;
        unpack(&release.fixture("waiting.tar.gz"), &cluster.data_dir(1));
        cluster.goes_on(1);
        cluster.restart(1).await;
        ask_for_each(&cluster, 1, release.state_version).await;
        let learner = RemoveNodeRequest { node_id: 2 };
        cluster.on(1).cluster.remove_node(learner).await.unwrap();
        cluster.has_newest_version().await;
        ask_for_each(&cluster, 1, STATE_VERSION).await;
    }
}
