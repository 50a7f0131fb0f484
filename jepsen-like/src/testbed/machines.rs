//! Nodes as processes of this machine, each with its own disk and clock.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::{env, fs, mem};

use anyhow::{Context as _, Error, Result};
use ticketrail_tests::cluster::tls::{NODE_NAMES, TestCa, days};
use ticketrail_tests::cluster::{Cluster, FileSystem, NodeId, Program, SEGMENT_BYTES, ports, secs};

use super::bucket::{Bucket, BucketFault};
use super::{Exit, Ports, namespaces};
use crate::shard::Shard;

const DISK_BYTES: u64 = 1 << 30;
/// Small limits, so that a run of minutes has snapshots, compaction and reused segments.
const CONFIG: &str = "
limits.disk_free_bytes_min = 33554432
storage.dead_bytes_max = 67108864
snapshots.every_bytes = 4194304
snapshots.log_bytes_kept = 1048576
";

/// The last release refuses to start with this section.
const NEWER_THAN_RELEASE: &str = "activemq";

pub(crate) struct Machines {
    /// Whether the upgrade is still to come.
    runs_release: bool,
    pub(super) cluster: Cluster,
    pub(super) in_namespaces: bool,
    /// The number of members that a repair restores in each shard.
    pub(super) size: usize,
    pub(super) shard_count: usize,
    /// The shard of each node that has ever been a member. No two have the same id.
    pub(super) shards: BTreeMap<NodeId, Shard>,
    pub(super) last_id: NodeId,
    /// Members that a repair removes. They may exit, and are not started again.
    pub(super) retiring: BTreeSet<NodeId>,
    pub(super) retired_logs: Vec<(NodeId, String)>,
    pub(super) ports: BTreeMap<NodeId, Ports>,
    pub(super) with_quota: BTreeSet<Shard>,
    pub(super) with_ballast: BTreeSet<Shard>,
    bucket: Option<Bucket>,
    ca: TestCa,
    faketime: Option<PathBuf>,
    full_disks: BTreeSet<NodeId>,
    exits: Vec<Exit>,
}

/// Debian's `libfaketime`, which moves the wall clock of one process.
pub(crate) fn faketime_library() -> Option<PathBuf> {
    let path = format!(
        "/usr/lib/{}-linux-gnu/faketime/libfaketimeMT.so.1",
        env::consts::ARCH
    );
    Some(PathBuf::from(path)).filter(|path| path.exists())
}

impl Machines {
    pub(crate) async fn start(
        size: NodeId,
        shard_count: usize,
        ca: TestCa,
        program: Program,
        in_namespaces: bool,
        faketime: Option<PathBuf>,
        has_archive: bool,
    ) -> Result<Self> {
        let bucket = match (has_archive, in_namespaces) {
            (false, _) => None,
            (true, true) => Some(Bucket::start(namespaces::TESTER).await?),
            (true, false) => Some(Bucket::start(Ipv4Addr::LOCALHOST).await?),
        };
        let nodes = size * shard_count as NodeId;
        let shard_of = |id| Shard(((id - 1) / size) as usize);
        let builder = Cluster::builder()
            .nodes(nodes)
            .program(program)
            .default_elections();
        let builder = match in_namespaces {
            true => builder
                .hosts(namespaces::host)
                .small_disks(DISK_BYTES, FileSystem::Ext4),
            false => builder.links(),
        };
        let mut machines = Self {
            runs_release: matches!(program, Program::Released(_)),
            cluster: builder.prepared().await,
            in_namespaces,
            size: size as usize,
            shard_count,
            shards: (1..=nodes).map(|id| (id, shard_of(id))).collect(),
            last_id: nodes,
            retiring: BTreeSet::new(),
            retired_logs: Vec::new(),
            ports: BTreeMap::new(),
            with_quota: BTreeSet::new(),
            with_ballast: BTreeSet::new(),
            bucket,
            ca,
            faketime,
            full_disks: BTreeSet::new(),
            exits: Vec::new(),
        };
        machines.cluster.secure(&machines.ca);
        (1..=nodes).try_for_each(|id| machines.install(id))?;
        if shard_count > 1 {
            machines.add_second_shard().await?;
        }
        for id in 1..=nodes {
            machines.cluster.serves(id).await;
        }
        Ok(machines)
    }

    /// Sets up a new node's machine, and starts the node.
    pub(super) fn install(&mut self, id: NodeId) -> Result<()> {
        if self.in_namespaces {
            namespaces::create(id)?;
        }
        if self.shard_count > 1 {
            self.confine_to_shard(id)?;
        }
        let (host, _) = self
            .cluster
            .address(id)
            .split_once(':')
            .context("an address has a port")?;
        let (host, numbers) = (host.to_owned(), Ports::PROTOCOLS.map(|_| ports::free()));
        // Other brokers' clients look for the node's address in its certificate.
        let issued = self.ca.ca.issue(
            "a node",
            &[&NODE_NAMES[..], &[&host]].concat(),
            days(-1..365),
        )?;
        self.ports.insert(id, Ports { host, numbers });
        let mut config = CONFIG.to_owned();
        if let Some(bucket) = &self.bucket {
            let keys = self.cluster.folder().join("bucket-keys");
            fs::write(
                &keys,
                "aws_access_key_id = dummy\naws_secret_access_key = dummy\n",
            )?;
            writeln!(config, "archive.endpoint = 'http://{}'", bucket.address)?;
            writeln!(config, "archive.credentials_file = '{}'", keys.display())?;
        }
        self.configure(id, &config, |protocol| {
            !self.runs_release || protocol != NEWER_THAN_RELEASE
        })?;
        let mut tls = self.ca.settings();
        tls.insert("certificate".to_owned(), issued.certificate.into());
        tls.insert("key".to_owned(), issued.key.into());
        tls.insert("require".to_owned(), true.into());
        self.cluster.set_tls_settings(id, Some(tls));
        self.set_clock(id, 0)?;
        self.spawn(id);
        Ok(())
    }

    /// Adds settings to a node's file, and the ports of the chosen protocols.
    fn configure(
        &self,
        id: NodeId,
        settings: &str,
        is_chosen: impl Fn(&str) -> bool,
    ) -> Result<()> {
        let (Ports { host, numbers }, mut config) = (&self.ports[&id], settings.to_owned());
        let ports = Ports::PROTOCOLS.into_iter().zip(numbers);
        for (protocol, port) in ports.filter(|(protocol, _)| is_chosen(protocol)) {
            writeln!(config, "{protocol}.listen = '{host}:{port}'")?;
        }
        let file = self.cluster.settings_file(id);
        Ok(fs::write(&file, config + &fs::read_to_string(&file)?)?)
    }

    pub(super) fn spawn(&self, id: NodeId) {
        self.cluster.spawn_with(id, |command| {
            command.env("TICKETRAIL_TEST_SEGMENT_BYTES", SEGMENT_BYTES.to_string());
            if let Some(library) = &self.faketime {
                command
                    .env("LD_PRELOAD", library)
                    .env("FAKETIME_TIMESTAMP_FILE", self.clock_file(id));
                command.envs(
                    [
                        "FAKETIME_CACHE_DURATION",
                        "DONT_FAKE_MONOTONIC",
                        "NO_FAKE_STAT",
                    ]
                    .map(|name| (name, "1")),
                );
            }
            if self.in_namespaces {
                namespaces::confine(command, id);
            }
        });
    }

    pub(super) fn addresses(&self) -> BTreeMap<NodeId, String> {
        let address = |id| (id, self.cluster.address(id).to_owned());
        self.cluster.ids().into_iter().map(address).collect()
    }

    pub(super) async fn kill(&mut self, ids: &[NodeId]) -> Result<()> {
        self.running(ids)
            .into_iter()
            .for_each(|id| self.cluster.kill(id));
        Ok(())
    }

    pub(super) async fn pause(&mut self, ids: &[NodeId]) -> Result<()> {
        self.running(ids)
            .into_iter()
            .for_each(|id| self.cluster.pause(id));
        Ok(())
    }

    /// Kills nodes, and drops all that they have not synced.
    pub(crate) async fn cut_power(&mut self, ids: &[NodeId]) -> Result<()> {
        self.pause(ids).await?;
        self.kill(ids).await?;
        if self.in_namespaces {
            ids.iter()
                .try_for_each(|id| self.cluster.disk(*id).cut_power())?;
        }
        ids.iter().try_for_each(|id| self.remount(*id))
    }

    /// Stops nodes as a machine's shutdown does.
    pub(crate) async fn shut_down(&mut self, ids: &[NodeId]) -> Result<()> {
        self.stop(ids).await;
        ids.iter().try_for_each(|id| self.remount(*id))
    }

    pub(crate) async fn upgrade(&mut self, id: NodeId, program: Program) -> Result<()> {
        self.stop(&[id]).await;
        self.runs_release = false;
        self.configure(id, "", |protocol| protocol == NEWER_THAN_RELEASE)?;
        self.cluster.set_program(id, program);
        self.spawn(id);
        self.cluster.serves(id).await;
        Ok(())
    }

    /// Sets a node's wall clock to the real time plus this offset.
    pub(crate) fn set_clock(&self, id: NodeId, offset_seconds: i64) -> Result<()> {
        let (file, unfinished) = (
            self.clock_file(id),
            self.clock_file(id).with_extension("new"),
        );
        fs::write(&unfinished, format!("{offset_seconds:+}\n"))?;
        Ok(fs::rename(unfinished, file)?)
    }

    pub(crate) fn fill_disk(&mut self, id: NodeId) -> Result<()> {
        self.full_disks.insert(id);
        Ok(self.cluster.disk(id).leave(0)?)
    }

    pub(crate) fn fail_bucket(&self, fault: BucketFault) -> Result<()> {
        self.bucket
            .as_ref()
            .context("it needs --archive")?
            .fail(fault);
        Ok(())
    }

    pub(super) async fn heal(&mut self) -> Result<()> {
        self.bucket.iter().for_each(Bucket::heal);
        self.heal_network()?;
        for id in mem::take(&mut self.full_disks) {
            self.cluster.disk(id).leave(DISK_BYTES)?;
        }
        let running = self.running(&self.cluster.ids());
        for id in self.cluster.ids() {
            self.set_clock(id, 0)?;
            if running.contains(&id) {
                self.cluster.resume(id);
            } else if !self.retiring.contains(&id) {
                self.spawn(id);
            }
        }
        Ok(())
    }

    pub(super) async fn exits(&mut self) -> Result<Vec<Exit>> {
        self.running(&self.cluster.ids());
        Ok(mem::take(&mut self.exits))
    }

    pub(super) async fn save_logs(&self, folder: &Path) -> Result<()> {
        let current = self
            .cluster
            .ids()
            .into_iter()
            .map(|id| (id, self.cluster.log_text(id)));
        for (id, log) in current.chain(self.retired_logs.iter().cloned()) {
            fs::write(folder.join(format!("node-{id}.log")), log)?;
        }
        Ok(())
    }

    /// Those of the nodes that still run. Notes the exits of the others, so that no later fault hides a crash.
    fn running(&mut self, ids: &[NodeId]) -> Vec<NodeId> {
        for &id in ids {
            if self.cluster.has_ended(id).is_some() {
                self.note_exit(id);
                self.cluster.kill(id);
            }
        }
        self.cluster
            .running()
            .into_iter()
            .filter(|id| ids.contains(id))
            .collect()
    }

    fn note_exit(&mut self, node: NodeId) {
        let last_line = self
            .cluster
            .log_text(node)
            .lines()
            .last()
            .unwrap_or_default()
            .to_owned();
        self.exits.push(Exit {
            node,
            expected: self.retiring.contains(&node),
            last_line,
        });
    }

    async fn stop(&mut self, ids: &[NodeId]) {
        let running = self.running(ids);
        for &id in &running {
            self.cluster.terminate(id);
            self.cluster.resume(id);
        }
        for id in running {
            // Without a code, the signal came before a starting node could handle it.
            if let Some(1..) = self.cluster.ended(id, secs(60)).await.code() {
                self.note_exit(id);
            }
            self.cluster.kill(id);
        }
    }

    /// After a reboot a node cannot trust its disk. Without root, a changed inode has the same effect.
    fn remount(&self, id: NodeId) -> Result<()> {
        if self.in_namespaces {
            return self.cluster.disk(id).remount().map_err(Error::msg);
        }
        let seal = self.cluster.data_dir(id).join("seal");
        if let Ok(metadata) = fs::metadata(&seal) {
            fs::set_permissions(seal, metadata.permissions())?;
        }
        Ok(())
    }

    fn clock_file(&self, id: NodeId) -> PathBuf {
        self.cluster.folder().join(format!("clock-{id}"))
    }
}
