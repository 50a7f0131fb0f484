//! The one run that gives all published figures.

use std::process::Command;

use anyhow::{Context, Result, ensure};

use crate::loads::Load::{self, *};
use crate::run::Plan;
use crate::system::System;
use crate::{Setup, page, run, versions};

/// Until the run is complete, its results are kept here.
const UNFINISHED: &str = "target/published.json";

/// Measures a build of a clean commit, and replaces the published results and pages.
pub(crate) async fn publish(setup: Setup) -> Result<()> {
    let commit = versions::commit().context("git does not know this checkout")?;
    ensure!(
        !commit.ends_with("-dirty"),
        "published figures name their commit: commit your changes first"
    );
    let built = Command::new("cargo")
        .args(["build", "--release", "--locked", "--target-dir=target"])
        .current_dir("..")
        .status()?;
    ensure!(built.success(), "the release build has failed");
    let plan = Plan {
        loads: System::ALL
            .map(|system| (system, loads_of(system).to_vec()))
            .into(),
        rounds: 3,
        seconds: 3,
        warm_up_seconds: 1,
        ticketrail: run::RELEASE_BUILD.into(),
    };
    let unfinished = UNFINISHED.as_ref();
    let _ = std::fs::remove_file(unfinished);
    run::run(plan, &setup, unfinished).await?;
    std::fs::rename(unfinished, page::RESULTS)?;
    page::write_published()
}

fn loads_of(system: System) -> &'static [Load] {
    match system {
        System::Ticketrail => &[
            Steady,
            EndToEnd,
            Publish,
            Sync64,
            Sync1,
            Paced,
            Drain,
            Fsyncs,
            Failover,
            Queued,
            Topic,
            Priorities,
            Stream,
            Replay,
            Keys1000,
            Workers,
            Transactions,
            Unary1,
            Unary10,
        ],
        System::TicketrailThreads | System::TicketrailBefore => &[Steady, Sync64, Sync1],
        System::TicketrailTls | System::TicketrailTlsClients | System::TicketrailUser => {
            &[EndToEnd]
        }
        System::TicketrailArchive => &[Stream],
        System::TicketrailAmqp => &[EndToEnd, Sync64],
        System::TicketrailRedis => &[Publish, Sync64, Stream],
        System::TicketrailSqs => &[Unary1, Unary10],
        System::TicketrailKafka => &[Stream, Replay],
        System::TicketrailJms | System::TicketrailJmsFailover | System::Activemq => &[Sync64],
        System::TicketrailAmqp1
        | System::TicketrailServiceBus
        | System::TicketrailStomp
        | System::TicketrailMqtt => &[Batches],
        System::Rabbitmq => &[
            Steady, EndToEnd, Sync64, Sync1, Paced, Fsyncs, Failover, Queued,
        ],
        System::NatsSync => &[Steady, Sync64, Sync1, Paced, Fsyncs, Failover, Queued],
        System::Nats | System::Floor => &[Steady, Sync64, Sync1, Paced],
        System::Redis => &[Steady, Publish, Sync64, Sync1, Paced, Queued, Stream],
        System::TicketrailRedisLists
        | System::RedisLists
        | System::RedisWait
        | System::KafkaSync
        | System::Kafka => &[],
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_system_can_take_its_published_loads() {
        for system in System::ALL {
            assert!(
                loads_of(system).iter().all(|load| system.does(*load)),
                "{system:?}"
            );
        }
    }
}
