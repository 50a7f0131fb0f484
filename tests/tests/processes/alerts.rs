//! Every alert that is shipped fires when its trouble is there, and ends with it; while nothing is wrong, none does.
//!
//! The trouble is real, and so is what the nodes tell of it. Prometheus' own program then evaluates the rules on a timeline of hours: see
//! `timeline`.

mod streams;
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
use crate::skipped;

/// So long everything must be well before, and after.
const WELL_MINUTES: u32 = 100;
/// So long a trouble lasts: most rules look back for an hour.
const TROUBLE_MINUTES: u32 = 100;
/// Of each node, where disks of their own can be mounted.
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

const TIDY_EVERY: Duration = secs(2);
/// How often a moment is looked at before what it shows counts.
const TRIES_MAX: u32 = 8;
/// A phase is judged with those before it, so many in all: further than any rule looks back.
const PHASES_SEEN: usize = 3;

/// A cluster that is watched, and what was seen of it.
pub(crate) struct Watch {
    cluster: Arc<Cluster>,
    addresses: BTreeMap<u64, String>,
    rules: String,
    phases: Vec<Phase>,
    has_disks: bool,
    began: Instant,
}

impl Watch {
    async fn start() -> Self {
        let has_disks = SmallDisk::is_possible(FileSystem::Ext4).is_ok();
        let mut builder = Cluster::builder().program(Program::Faulty).config(CONFIG);
        if has_disks {
            builder = builder.small_disks(DISK_BYTES, FileSystem::Ext4);
        }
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
            has_disks,
            began: Instant::now(),
        }
    }

    async fn look(&self) -> Look {
        let mut nodes = BTreeMap::new();
        let (at, wall) = (Instant::now(), SystemTime::now());
        for (id, address) in &self.addresses {
            let answer = http::get(address, "/metrics").await;
            let told = answer.ok().filter(|answer| answer.status == 200);
            let told = told.map(|told| timeline::series(&told.body, &self.rules));
            nodes.insert(*id, told);
        }
        Look { at, wall, nodes }
    }

    /// What is wrong now goes on for hours, with what `meanwhile` does again and again, and these alerts fire.
    async fn trouble(&mut self, fires: &[&'static str], meanwhile: impl AsyncFn()) {
        self.lasts(TROUBLE_MINUTES, fires, meanwhile).await;
    }

    async fn lasts(&mut self, minutes: u32, fires: &[&'static str], meanwhile: impl AsyncFn()) {
        for tries_left in (0..TRIES_MAX).rev() {
            let first = self.look().await;
            // From the end of the look: on a busy machine that alone takes longer, and nothing would happen in between.
            let looked_at = Instant::now();
            while looked_at.elapsed() < BETWEEN {
                meanwhile().await;
                sleep(BETWEEN / 20).await;
            }
            let looks = [first, self.look().await];
            println!("after {:.1?}: {}", self.began.elapsed(), fires.join(", "));
            self.phases.push(Phase {
                minutes,
                looks,
                fires: fires.to_vec(),
            });
            match self.fires_as_it_should() {
                Ok(()) => return,
                // On a busy machine a moment may show nothing of what goes on, or a slow sync where all is well.
                Err(why) if tries_left > 0 => {
                    println!("once more: {why}");
                    self.phases.pop();
                }
                Err(why) => panic!("{why}"),
            }
        }
    }

    /// Asks Prometheus' own tool about the last phase.
    fn fires_as_it_should(&self) -> Result<(), String> {
        let folder = tempfile::tempdir().unwrap();
        fs::write(folder.path().join("alerts.yml"), &self.rules).unwrap();
        let test = timeline::as_test(&self.phases[self.phases.len().saturating_sub(PHASES_SEEN)..]);
        fs::write(folder.path().join("made.yml"), test).unwrap();
        let mut promtool = Command::new("promtool");
        promtool.args(["test", "rules", "made.yml"]);
        run(promtool.current_dir(folder.path())).map(drop)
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
        self.lasts(WELL_MINUTES, &[], async || {}).await;
    }
}

fn folder() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../deploy/prometheus")
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_alert_fires_for_its_trouble_and_ends_with_it() {
    if let Err(why) = run(Command::new("promtool").arg("--version")) {
        return skipped("the test of alerts", &why);
    }
    let mut watch = Watch::start().await;
    troubles::create_queues(&watch.cluster).await;
    streams::create_a_healthy_one(&watch.cluster).await;
    watch.well().await;
    troubles::of_queues(&mut watch).await;
    troubles::of_clients(&mut watch).await;
    troubles::of_nodes(&mut watch).await;
    troubles::of_clocks_and_disks(&mut watch).await;
    troubles::of_states(&mut watch).await;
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
    let quiet: Vec<&str> = alerts.filter(|alert| !fired.contains(alert)).collect();
    let of_disks = [
        "TicketrailPublishesBlocked",
        "TicketrailStreamFillsDisk",
        "TicketrailDiskLow",
        "TicketrailDiskFull",
        "TicketrailDiskWasFull",
        "TicketrailDiskFillsSoon",
    ];
    let expected: &[&str] = match watch.has_disks {
        true => &[],
        false => &of_disks,
    };
    assert_eq!(quiet, expected, "no trouble here makes these fire");
}
