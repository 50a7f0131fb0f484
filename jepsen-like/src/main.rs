//! The command line of the fault tester.

use std::fs;
use std::path::PathBuf;
use std::process::ExitCode;

use anyhow::{Context as _, Result, ensure};
use clap::builder::{PossibleValue, PossibleValuesParser};
use clap::{Args, Parser, ValueEnum};
use ticketrail_jepsen_like::nemesis::Nemesis;
use ticketrail_jepsen_like::plan::{Plan, name};
use ticketrail_jepsen_like::programs::KafkaClient;
use ticketrail_jepsen_like::testbed::Isolation;
use ticketrail_jepsen_like::workloads::Workload;
use ticketrail_jepsen_like::{power_cuts, run, summary};
use ticketrail_tests::cluster::program::profile_folder;

/// Tests a real cluster under random faults.
///
/// Exits with 0 if no promise was broken, with 1 after a violation or a void run, and with 2 if the test could not run.
#[derive(Parser)]
enum Command {
    /// Run workloads under faults, check their history, and write a report
    Run(RunArguments),
    /// Check stored histories again, and add up their figures
    Check {
        /// Directories that `run` has written
        #[arg(required = true)]
        folders: Vec<PathBuf>,
    },
    /// Cut the power many times in quick succession, and compare all messages after each cut
    PowerCuts {
        /// The number of cuts
        #[arg(long, default_value_t = 200)]
        runs: u32,
        /// The seed of the random choices [default: a new one]
        #[arg(long, default_value_t = rand::random(), hide_default_value = true)]
        seed: u64,
    },
}

#[derive(Args)]
struct RunArguments {
    /// How long faults are injected, such as 0.5, and up to 120. The run continues until each nemesis has occurred
    #[arg(long, default_value_t = 5.0)]
    minutes: f64,
    /// The run also continues until the workload `jobs` has published so many: about 2,000 a minute
    #[arg(long, default_value_t = 0)]
    jobs: usize,
    /// The run also continues until the workload `exactly-once` has so many inputs: up to 30,000 a minute
    #[arg(long, default_value_t = 0)]
    inputs: usize,
    /// The size of the cluster, or of each shard: 3 or 5
    #[arg(long, default_value_t = 3)]
    nodes: u64,
    /// The number of shards: 1 or 2. With 2, the workloads use namespaces of both through all nodes, and each nemesis hits both
    #[arg(long, default_value_t = 1)]
    shards: usize,
    /// The traffic, separated by commas. `grpc` stands for all from `queue` to `owners`
    #[arg(long, default_value = "all", value_delimiter = ',', value_parser = choices::<Workload>(&["all", "grpc"]))]
    workload: Vec<String>,
    /// The library of the workloads `kafka` and `hand-over`. `exactly-once` uses librdkafka, and `java` beside it
    #[arg(long, value_enum, default_value_t)]
    kafka_client: KafkaClient,
    /// The faults, separated by commas. They occur alone and combined, and hit the leader about two times in three
    #[arg(long, default_value = "all", value_delimiter = ',', value_parser = choices::<Nemesis>(&["all"]))]
    nemesis: Vec<String>,
    /// The same seed gives the same sequence of faults [default: a new one]
    #[arg(long)]
    seed: Option<u64>,
    /// Give the cluster an archive in a bucket that the tester serves, and replay a stream that has left the disks
    #[arg(long, conflicts_with = "compose")]
    archive: bool,
    /// Test the containers of deploy/compose.yaml
    #[arg(long, conflicts_with = "unprivileged")]
    compose: bool,
    /// Use proxies and a simulated disk cache instead of namespaces and file systems. This is the default without root
    #[arg(long)]
    unprivileged: bool,
    /// The directory for the history, the logs and the report [default: a new one in target/jepsen-like]
    #[arg(long, value_name = "FOLDER")]
    store: Option<PathBuf>,
}

fn main() -> ExitCode {
    match execute(Command::parse()) {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::FAILURE,
        Err(error) => {
            eprintln!("error: {error:#}");
            ExitCode::from(2)
        }
    }
}

fn execute(command: Command) -> Result<bool> {
    match command {
        Command::Run(arguments) => {
            let plan = arguments.plan()?;
            let folder = arguments.store.unwrap_or_else(|| new_folder(plan.seed));
            ensure!(
                !folder.join(summary::HISTORY).exists(),
                "{} has a history already: choose another --store",
                folder.display()
            );
            fs::create_dir_all(&folder)
                .with_context(|| format!("cannot create {}", folder.display()))?;
            eprintln!("to repeat this run: {}", plan.command());
            run::run(&plan, &folder)?;
            summary::check(&[folder])
        }
        Command::Check { folders } => summary::check(&folders),
        Command::PowerCuts { runs, seed } => {
            println!(
                "{}",
                tokio::runtime::Runtime::new()?.block_on(power_cuts::run(runs, seed))
            );
            Ok(true)
        }
    }
}

impl RunArguments {
    fn plan(&self) -> Result<Plan> {
        ensure!(
            (0.0..=120.0).contains(&self.minutes),
            "--minutes must be 0 to 120: test for longer in several runs"
        );
        ensure!(matches!(self.nodes, 3 | 5), "--nodes must be 3 or 5");
        ensure!(
            !self.compose || self.nodes == 3,
            "the compose cluster has three nodes: leave out --nodes"
        );
        ensure!(matches!(self.shards, 1 | 2), "--shards must be 1 or 2");
        ensure!(
            self.shards == 1 || !(self.compose || self.archive),
            "--compose and --archive test one shard: leave out --shards"
        );
        let workloads = self.workloads()?;
        ensure!(
            self.jobs == 0 || workloads.contains(&Workload::Jobs),
            "--jobs needs the workload `jobs`: add it to --workload"
        );
        ensure!(
            self.inputs == 0 || workloads.contains(&Workload::ExactlyOnce),
            "--inputs needs the workload `exactly-once`: add it to --workload"
        );
        let isolation = if self.compose {
            Isolation::Compose
        } else if self.unprivileged || !rustix::process::geteuid().is_root() {
            Isolation::Proxies
        } else {
            Isolation::Namespaces
        };
        let mut nemeses = Vec::new();
        for nemesis in chosen::<Nemesis>(&self.nemesis) {
            let Some(obstacle) = nemesis.obstacle(isolation, self.archive, self.shards) else {
                nemeses.push(nemesis);
                continue;
            };
            let name = name(&nemesis);
            ensure!(
                !self.nemesis.contains(&name),
                "the nemesis `{name}` is not available: {obstacle}"
            );
            if !self.compose && !nemesis.hits_bucket() && nemesis != Nemesis::SplitShards {
                eprintln!("warning: the nemesis `{name}` is left out: {obstacle}");
            }
        }
        Ok(Plan {
            minutes: self.minutes,
            nodes: self.nodes,
            shards: self.shards,
            isolation,
            has_archive: self.archive,
            jobs: self.jobs,
            inputs: self.inputs,
            workloads,
            kafka_client: self.kafka_client,
            nemeses,
            seed: self.seed.unwrap_or_else(|| rand::random::<u32>().into()),
        })
    }

    fn workloads(&self) -> Result<Vec<Workload>> {
        let is_named = |word: &str| self.workload.iter().any(|given| given == word);
        let mut workloads = Vec::new();
        for &workload in Workload::value_variants() {
            let name = name(&workload);
            if let Some(obstacle) = workload.obstacle(self.compose, self.shards) {
                ensure!(
                    !is_named(&name),
                    "the workload `{name}` is not available: {obstacle}"
                );
            } else if is_named(&name) || is_named("all") || (is_named("grpc") && workload.is_grpc())
            {
                workloads.push(workload);
            }
        }
        Ok(workloads)
    }
}

fn choices<T: ValueEnum>(groups: &[&'static str]) -> PossibleValuesParser {
    let each = T::value_variants().iter().filter_map(T::to_possible_value);
    PossibleValuesParser::new(groups.iter().map(PossibleValue::new).chain(each))
}

fn chosen<T: ValueEnum>(names: &[String]) -> Vec<T> {
    let is_chosen = |value: &&T| {
        names
            .iter()
            .any(|given| given == "all" || *given == name(*value))
    };
    T::value_variants()
        .iter()
        .filter(is_chosen)
        .cloned()
        .collect()
}

fn new_folder(seed: u64) -> PathBuf {
    let store = profile_folder().with_file_name("jepsen-like");
    let mut folders = (1..u32::MAX).map(|run| store.join(format!("seed-{seed}-run-{run}")));
    folders
        .find(|folder| !folder.exists())
        .expect("some number is unused")
}
