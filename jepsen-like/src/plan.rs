//! What a run is to do, and the cluster that it needs.

use anyhow::Result;
use clap::ValueEnum;
use ticketrail_tests::cluster::tls::TestCa;
use ticketrail_tests::cluster::{NodeId, Program};
use ticketrail_tests::release::Release;

use crate::nemesis::Nemesis;
use crate::programs::KafkaClient;
use crate::testbed::{Containers, Isolation, Machines, Testbed, faketime_library};
use crate::workloads::Workload;

/// What to run.
#[derive(Debug)]
pub struct Plan {
    /// No round of faults starts after this time, once each nemesis has had its turn.
    pub minutes: f64,
    /// The faults also continue until the workload `jobs` has published so many.
    pub jobs: usize,
    /// And until so many inputs of the workload `exactly-once` are confirmed.
    pub inputs: usize,
    /// The size of each shard.
    pub nodes: NodeId,
    /// How many shards the cluster has.
    pub shards: usize,
    /// Where the nodes run.
    pub isolation: Isolation,
    /// Whether the cluster has an archive, and a stream that is replayed from it.
    pub has_archive: bool,
    /// The traffic.
    pub workloads: Vec<Workload>,
    /// The library of the workloads for Kafka.
    pub kafka_client: KafkaClient,
    /// The faults.
    pub nemeses: Vec<Nemesis>,
    /// It decides the faults and their durations, but not the timing of threads and elections.
    pub seed: u64,
}

/// The name of a workload or nemesis on the command line.
pub fn name(value: &impl ValueEnum) -> String {
    value
        .to_possible_value()
        .map(|value| value.get_name().to_owned())
        .unwrap_or_default()
}

impl Plan {
    /// The arguments that repeat this run.
    #[must_use]
    pub fn command(&self) -> String {
        fn list<T: ValueEnum + PartialEq>(chosen: &[T], all: &[T]) -> String {
            match chosen == all {
                true => "all".to_owned(),
                false => chosen.iter().map(name).collect::<Vec<_>>().join(","),
            }
        }
        let Self {
            minutes,
            nodes,
            seed,
            ..
        } = self;
        let mut possible = Nemesis::value_variants().to_vec();
        possible.retain(|it| {
            it.obstacle(self.isolation, self.has_archive, self.shards)
                .is_none()
        });
        let nemeses = list(&self.nemeses, &possible);
        let mut possible = Workload::value_variants().to_vec();
        possible.retain(|it| {
            it.obstacle(self.isolation == Isolation::Compose, self.shards)
                .is_none()
        });
        let workloads = list(&self.workloads, &possible);
        let shards = match self.shards {
            1 => String::new(),
            shards => format!(" --shards {shards}"),
        };
        let archive = if self.has_archive { " --archive" } else { "" };
        let flag = match self.isolation {
            Isolation::Namespaces => "",
            Isolation::Proxies => " --unprivileged",
            Isolation::Compose => " --compose",
        };
        let jobs = match self.jobs {
            0 => String::new(),
            jobs => format!(" --jobs {jobs}"),
        };
        let inputs = match self.inputs {
            0 => String::new(),
            inputs => format!(" --inputs {inputs}"),
        };
        let library = match self.kafka_client == KafkaClient::default() {
            true => String::new(),
            false => format!(" --kafka-client {}", name(&self.kafka_client)),
        };
        format!(
            "run --minutes {minutes}{jobs}{inputs} --nodes {nodes}{shards}{archive} --workload {workloads}{library} --nemesis {nemeses} --seed {seed}{flag}"
        )
    }

    pub(crate) fn cluster(&self) -> String {
        let place = match self.isolation {
            Isolation::Namespaces => "in network namespaces",
            Isolation::Proxies => "behind proxies",
            Isolation::Compose => "in containers",
        };
        match self.shards {
            1 => format!("{} nodes {place}", self.nodes),
            shards => format!("{shards} shards of {} nodes {place}", self.nodes),
        }
    }

    pub(crate) fn program(&self) -> Program {
        match self.isolation {
            Isolation::Proxies => Program::Faulty,
            Isolation::Namespaces | Isolation::Compose => Program::Product,
        }
    }

    pub(crate) async fn start_testbed(&self, ca: TestCa) -> Result<Testbed> {
        eprintln!("starting {}", self.cluster());
        if self.isolation == Isolation::Compose {
            return Ok(Testbed::Containers(Box::new(Containers::start(&ca).await?)));
        }
        let program = match self.nemeses.contains(&Nemesis::Upgrade) {
            true => Program::Released(Release::NEWEST),
            false => self.program(),
        };
        let faketime = faketime_library().filter(|_| self.nemeses.contains(&Nemesis::Clock));
        let machines = Machines::start(
            self.nodes,
            self.shards,
            ca,
            program,
            self.isolation == Isolation::Namespaces,
            faketime,
            self.has_archive,
        );
        Ok(Testbed::Machines(Box::new(machines.await?)))
    }
}
