//! Every alert that is shipped fires when its trouble is there, and ends with it; while nothing is wrong, none does.
//!
//! The trouble is real, and so is what the nodes tell of it. Prometheus' own program then evaluates the rules on a timeline of hours: see
//! `timeline`. Each phase is judged once, when the nodes tell of its trouble or of its end: see `symptoms`.

mod streams;
mod symptoms;
mod timeline;
mod tls;
mod troubles;

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use ticketrail_tests::cluster::{Cluster, FileSystem, Program, SmallDisk, ports, secs, until};
use tokio::time::{Instant, sleep};

use self::timeline::{BETWEEN, Look, Phase};
use crate::examples::run;
use crate::observability::http;

/// So long everything must be well before, and after.
const WELL_MINUTES: u32 = 100;
/// So long a trouble lasts: most rules look back for an hour.
const TROUBLE_MINUTES: u32 = 100;
/// Of each node.
const DISK_BYTES: u64 = 1 << 30;
/// Small enough that they are reached.
const CONFIG: &str = "\
[limits]\nconsumers_max = 5\ndisk_free_bytes_min = 67108864\n\
[snapshots]\nevery_bytes = 1048576\nlog_bytes_kept = 1048576\n\
[storage]\ndead_bytes_max = 134217728\n\
[metrics]\nqueues_max = 10";

/// Its trouble takes a million messages. `alerts.test.yml` makes it fire, and `troubles` checks that nodes have the series that it reads.
const OF_A_MILLION_IDS: &str = "TicketrailDeduplicationIds";
/// Its trouble takes a node that listens on more than loopback. `alerts.test.yml` makes it fire.
const OF_OTHER_ADDRESSES: &str = "TicketrailOpen";
/// Their troubles take a Kafka producer, and a leader that cannot keep up. `alerts.test.yml` makes them fire.
const OF_KAFKA_TOPICS: [&str; 2] = ["TicketrailReadersHeldBack", "TicketrailCompactionOverdue"];

const TIDY_EVERY: Duration = secs(2);
/// How long the nodes may take to tell of a trouble, or of its end.
const TOLD_WITHIN: Duration = secs(120);
/// A phase is judged with those before it, so many in all: further than any rule looks back.
const PHASES_SEEN: usize = 3;

/// A cluster that is watched, and what was seen of it.
pub(crate) struct Watch {
    cluster: Arc<Cluster>,
    addresses: BTreeMap<u64, String>,
    rules: String,
    phases: Vec<Phase>,
    began: Instant,
}

impl Watch {
    async fn start() -> Self {
        if let Err(why) = SmallDisk::is_possible(FileSystem::Ext4) {
            panic!("this test mounts disks, which needs root, loop devices and mkfs.ext4: {why}");
        }
        // The bounds on disks and on dead bodies are chosen for segments of the usual size.
        let mut builder = Cluster::builder()
            .program(Program::Faulty)
            .default_segments()
            .small_disks(DISK_BYTES, FileSystem::Ext4)
            .config(CONFIG);
        let addresses = (1..=3).map(|id| (id, format!("127.0.0.1:{}", ports::free())));
        let addresses: BTreeMap<u64, String> = addresses.collect();
        for (id, address) in &addresses {
            builder = builder.environment(*id, "TICKETRAIL_METRICS_LISTEN", address);
        }
        Self {
            cluster: Arc::new(builder.start().await),
            addresses,
            rules: fs::read_to_string(folder().join("alerts.yml")).unwrap(),
            phases: Vec::new(),
            began: Instant::now(),
        }
    }

    async fn look(&self) -> Look {
        let mut nodes = BTreeMap::new();
        let (began, wall) = (Instant::now(), SystemTime::now());
        for (id, address) in &self.addresses {
            let answer = http::get(address, "/metrics").await;
            let told = answer.ok().filter(|answer| answer.status == 200);
            let told = told.map(|told| timeline::series(&told.body, &self.rules));
            nodes.insert(*id, told);
        }
        Look {
            began,
            ended: Instant::now(),
            wall,
            nodes,
        }
    }

    /// What is wrong now goes on for hours, with what `meanwhile` does again and again, and these alerts fire.
    async fn trouble(&mut self, fires: &[&'static str], meanwhile: impl AsyncFn()) {
        self.lasts(TROUBLE_MINUTES, fires, meanwhile).await;
    }

    async fn lasts(&mut self, minutes: u32, fires: &[&'static str], meanwhile: impl AsyncFn()) {
        let first = self.look().await;
        let last = until(&format!("signs of {fires:?}"), TOLD_WITHIN, async || {
            loop {
                sleep(BETWEEN / 20).await;
                meanwhile().await;
                if first.ended.elapsed() >= BETWEEN {
                    break;
                }
            }
            let last = self.look().await;
            if !timeline::are_apart(&first, &last) {
                return Err("the looks take too long");
            }
            match fires
                .iter()
                .find(|alert| !symptoms::show(alert, &first, &last))
            {
                Some(unseen) => Err(*unseen),
                None => Ok(last),
            }
        })
        .await;
        println!("after {:.1?}: {}", self.began.elapsed(), fires.join(", "));
        self.phases.push(Phase {
            minutes,
            looks: [first, last],
            fires: fires.to_vec(),
        });
        let seen = &self.phases[self.phases.len().saturating_sub(PHASES_SEEN)..];
        fires_as_it_should(&self.rules, seen).unwrap_or_else(|why| panic!("{why}"));
    }

    /// Nothing is wrong any more.
    async fn well(&mut self) {
        for id in self.cluster.ids() {
            self.cluster.serves(id).await;
        }
        let mut tidied = Instant::now();
        until("all nodes to be well", secs(60), async || {
            for (id, address) in &self.addresses {
                let ready = http::get(address, "/readyz").await?;
                if ready.status != 200 {
                    return Err(format!("node {id}: {}", ready.body));
                }
                let dead = "ticketrail_log_folder_bytes{use=\"dead_bodies\"}";
                let dead = troubles::number(self, *id, dead).await;
                let most = troubles::number(self, *id, "ticketrail_bodies_bytes_max").await;
                if dead > 1.2 * most {
                    // Each time leaves something to remove, which nodes do every few seconds.
                    if tidied.elapsed() > TIDY_EVERY {
                        troubles::tidy(&self.cluster).await;
                        tidied = Instant::now();
                    }
                    return Err(format!("node {id} keeps {dead} of {most} bytes"));
                }
            }
            troubles::tidy(&self.cluster).await;
            Ok(())
        })
        .await;
        self.all_have_caught_up().await;
        until("the last trouble to end", TOLD_WITHIN, async || {
            let left = self.look().await.told().find_map(symptoms::left);
            if left.is_some() {
                // The leader looks at the clocks only when it stamps an entry.
                troubles::verbs(&self.cluster, &["queue purge idle"]).await;
            }
            left.map_or(Ok(()), Err)
        })
        .await;
        self.all_have_caught_up().await;
        self.lasts(WELL_MINUTES, &[], async || {}).await;
    }

    /// What a node syncs or applies between two looks would be taken to go on for hours.
    async fn all_have_caught_up(&self) {
        let leader = self.cluster.leader().await;
        let last = troubles::number(self, leader, "ticketrail_raft_last_log_index").await;
        for id in self.cluster.ids() {
            for name in [
                "ticketrail_raft_durable_index",
                "ticketrail_raft_applied_index",
            ] {
                until(&format!("{name} {last}"), TOLD_WITHIN, async || {
                    let index = troubles::number(self, id, name).await;
                    (index >= last).then_some(()).ok_or((id, index))
                })
                .await;
            }
        }
    }
}

/// Asks Prometheus' own tool about the last of these phases.
fn fires_as_it_should(rules: &str, phases: &[Phase]) -> Result<(), String> {
    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join("alerts.yml"), rules).unwrap();
    fs::write(folder.path().join("made.yml"), timeline::as_test(phases)).unwrap();
    promtool(&["test", "rules", "made.yml"], folder.path())
}

fn promtool(arguments: &[&str], folder: &Path) -> Result<(), String> {
    run(Command::new("promtool").args(arguments).current_dir(folder)).map(drop)
}

fn require_promtool() {
    if let Err(why) = promtool(&["--version"], &folder()) {
        panic!("this test needs promtool (`apt-get install prometheus`): {why}");
    }
}

fn folder() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../deploy/prometheus")
}

#[test]
#[ignore = "needs promtool"]
fn the_shipped_rules_pass_their_own_tests() {
    require_promtool();
    for arguments in [
        ["check", "rules", "alerts.yml"],
        ["test", "rules", "alerts.test.yml"],
        ["check", "config", "prometheus.yml"],
    ] {
        promtool(&arguments, &folder()).unwrap_or_else(|why| panic!("{why}"));
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs promtool, and root to mount disks"]
async fn every_alert_fires_for_its_trouble_and_ends_with_it() {
    require_promtool();
    let mut watch = Watch::start().await;
    troubles::create_queues(&watch.cluster).await;
    streams::create_a_healthy_one(&watch.cluster).await;
    watch.well().await;
    troubles::of_queues(&mut watch).await;
    troubles::of_clients(&mut watch).await;
    troubles::of_nodes(&mut watch).await;
    troubles::of_clocks_and_disks(&mut watch).await;
    troubles::of_states(&mut watch).await;
    troubles::of_the_archive(&mut watch).await;
    // Last, since it deletes the nodes' certificates when it returns.
    troubles::of_backups_and_certificates(&mut watch).await;

    let fired: BTreeSet<&str> = watch
        .phases
        .iter()
        .flat_map(|phase| &phase.fires)
        .copied()
        .collect();
    let alerts = watch
        .rules
        .lines()
        .filter_map(|line| line.trim().strip_prefix("- alert: "));
    let alerts = alerts.filter(|alert| ![OF_A_MILLION_IDS, OF_OTHER_ADDRESSES].contains(alert));
    let alerts = alerts.filter(|alert| !OF_KAFKA_TOPICS.contains(alert));
    let quiet: Vec<&str> = alerts.filter(|alert| !fired.contains(alert)).collect();
    assert!(
        quiet.is_empty(),
        "no trouble here makes these fire: {quiet:?}"
    );
}
