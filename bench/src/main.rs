//! Ticketrail beside other brokers: each system's servers are started on this machine, put under the same
//! loads by the same program, measured and ended again.
//!
//! `run` measures what you name, and `publish` all published figures. Start reading at
//! [`run`], then `loads` (what is measured), `drivers` (how each system's client does it), `servers` (how each
//! system is started) and `page` (what is told).

mod archive;
mod ca;
mod drivers;
mod floor;
mod fsync_cost;
mod latencies;
mod loads;
mod machine;
mod page;
mod process_tree;
mod published;
mod results;
mod run;
mod servers;
mod system;
mod user;
mod versions;

use std::path::PathBuf;

use clap::{Parser, Subcommand};

use loads::Load;
use system::System;

/// Measures Ticketrail beside RabbitMQ, NATS and Redis on this machine, and beside Kafka if KAFKA_HOME is set.
#[derive(Parser)]
#[command(version)]
struct Arguments {
    #[command(subcommand)]
    verb: Verb,
}

#[derive(Subcommand)]
enum Verb {
    /// Measures, appends each figure to the results as soon as it is there, and writes their page.
    Run(RunArguments),
    /// Builds a clean commit, measures all published figures in one run of about 45 minutes, and writes the published pages.
    Publish(Setup),
    /// Writes the published pages from `results.json`, without measuring.
    Report,
    /// A process of the system `floor`; `run` starts them.
    #[command(hide = true)]
    FloorNode(floor::Node),
}

#[derive(clap::Args)]
struct RunArguments {
    /// What to measure, in this order within a round.
    #[arg(long, value_enum, value_delimiter = ',', default_values_t = System::usual())]
    systems: Vec<System>,
    /// Which loads.
    #[arg(long, value_enum, value_delimiter = ',', default_values_t = Load::usual())]
    loads: Vec<Load>,
    /// How often all of it is done; `queued`, `ttl`, `delayed`, `fsyncs` and `ids-steady` are done in the first round only.
    #[arg(long, default_value_t = 3)]
    rounds: u32,
    /// Measured seconds of each load that has no end of its own.
    #[arg(long, default_value_t = 5)]
    seconds: u64,
    /// Seconds of the same load before that.
    #[arg(long, default_value_t = 2)]
    warm_up_seconds: u64,
    /// The program of Ticketrail, a release build.
    #[arg(long, default_value = run::RELEASE_BUILD)]
    ticketrail: PathBuf,
    /// The file to which the figures are added. Their page is written beside it, with the extension `md`.
    #[arg(long, default_value = "target/results.json")]
    results: PathBuf,
    #[command(flatten)]
    setup: Setup,
}

#[derive(clap::Args)]
struct Setup {
    /// Another program of Ticketrail, a release build, to be measured beside it as `ticketrail-before`.
    #[arg(long)]
    before: Option<PathBuf>,
    /// The program of NATS.
    #[arg(long, default_value = "target/servers/bin/nats-server")]
    nats: PathBuf,
    /// Where conda-forge's RabbitMQ is installed.
    #[arg(long, default_value = "target/servers/rabbitmq")]
    rabbitmq: PathBuf,
    /// Where servers keep their data while they run: up to 15 GB. On the disk to be measured, never in memory.
    #[arg(long, default_value = "target/data")]
    data: PathBuf,
}

#[tokio::main]
async fn main() -> anyhow::Result<()> {
    match Arguments::parse().verb {
        Verb::Run(arguments) => {
            let with_loads = |system: &System| (*system, arguments.loads.clone());
            let plan = run::Plan {
                loads: arguments.systems.iter().map(with_loads).collect(),
                rounds: arguments.rounds,
                seconds: arguments.seconds,
                warm_up_seconds: arguments.warm_up_seconds,
                ticketrail: arguments.ticketrail,
            };
            run::run(plan, &arguments.setup, &arguments.results).await?;
            let page = arguments.results.with_extension("md");
            page::write(&arguments.results, &page)?;
            eprintln!("the figures are in {}", page.display());
            Ok(())
        }
        Verb::Publish(setup) => published::publish(setup).await,
        Verb::Report => page::write_published(),
        Verb::FloorNode(node) => floor::serve(node).await,
    }
}
