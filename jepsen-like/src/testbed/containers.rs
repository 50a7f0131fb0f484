//! The cluster of `deploy/compose.yaml`, under a project name of its own.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File, Permissions};
use std::mem;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

use anyhow::{Error, Result};
use tempfile::TempDir;
use ticketrail_tests::cluster::NodeId;
use ticketrail_tests::cluster::tls::TestCa;
use ticketrail_tests::compose::Project;
use ticketrail_tests::compose::engine::{self, Images, SHORT};

use super::Exit;

pub(crate) struct Containers {
    project: Project,
    /// Removed after the containers.
    _images: Images,
    _certificates: TempDir,
    network: String,
    ids: BTreeMap<NodeId, String>,
    killed: BTreeSet<NodeId>,
    paused: BTreeSet<NodeId>,
    unplugged: BTreeSet<NodeId>,
}

impl Containers {
    pub(crate) async fn start(ca: &TestCa) -> Result<Self> {
        let name = format!("ticketrail-faults-{:08x}", rand::random::<u32>());
        engine::answers().await.map_err(Error::msg)?;
        let compose = engine::compose().await.map_err(Error::msg)?;
        let base = engine::base().await.map_err(Error::msg)?;
        let images = Images::build(&base, &name, &["test"])
            .await
            .map_err(Error::msg)?;
        let mut project = Project::new(compose, &name, images.tag(0));
        let certificates = certificates(ca, &project.ids())?;
        project.encrypt(certificates.path());
        project.up().await;
        let mut ids = BTreeMap::new();
        for id in project.ids() {
            project.ready(id).await;
            ids.insert(id, project.container(id).await);
            // The engine would restart a node that has crashed before anybody notices.
            docker(&["update", "--restart=no", &ids[&id]]).await?;
        }
        Ok(Self {
            project,
            _images: images,
            _certificates: certificates,
            network: format!("{name}_default"),
            ids,
            killed: BTreeSet::new(),
            paused: BTreeSet::new(),
            unplugged: BTreeSet::new(),
        })
    }

    pub(super) fn addresses(&self) -> BTreeMap<NodeId, String> {
        let address = |id: &NodeId| (*id, self.project.url(*id).replace("https://", ""));
        self.ids.keys().map(address).collect()
    }

    pub(super) async fn kill(&mut self, ids: &[NodeId]) -> Result<()> {
        self.paused.retain(|id| !ids.contains(id));
        let alive: Vec<_> = ids
            .iter()
            .copied()
            .filter(|id| self.killed.insert(*id))
            .collect();
        self.each("kill", alive).await
    }

    pub(super) async fn pause(&mut self, ids: &[NodeId]) -> Result<()> {
        let running = ids
            .iter()
            .copied()
            .filter(|id| !self.killed.contains(id) && self.paused.insert(*id));
        let running: Vec<_> = running.collect();
        self.each("pause", running).await
    }

    pub(super) async fn unplug(&mut self, ids: &[NodeId]) -> Result<()> {
        for id in ids.iter().filter(|id| self.unplugged.insert(**id)) {
            docker(&["network", "disconnect", &self.network, &self.ids[id]]).await?;
        }
        Ok(())
    }

    pub(super) async fn heal(&mut self) -> Result<()> {
        for id in mem::take(&mut self.unplugged) {
            let alias = format!("--alias=node-{id}");
            docker(&["network", "connect", &alias, &self.network, &self.ids[&id]]).await?;
        }
        let (paused, killed) = (mem::take(&mut self.paused), mem::take(&mut self.killed));
        self.each("unpause", paused).await?;
        self.each("start", killed).await
    }

    pub(super) async fn exits(&mut self) -> Result<Vec<Exit>> {
        let mut exits = Vec::new();
        for (&node, container) in &self.ids {
            let state = docker(&[
                "inspect",
                "--format={{.State.Status}} with code {{.State.ExitCode}}",
                container,
            ])
            .await?;
            if state.starts_with("exited") && self.killed.insert(node) {
                exits.push(Exit {
                    node,
                    expected: false,
                    last_line: state.trim().to_owned(),
                });
            }
        }
        Ok(exits)
    }

    pub(super) async fn save_logs(&self, folder: &Path) -> Result<()> {
        for (id, container) in &self.ids {
            let log = File::create(folder.join(format!("node-{id}.log")))?;
            engine::docker()
                .args(["logs", container])
                .stdout(log.try_clone()?)
                .stderr(log)
                .status()
                .await?;
        }
        Ok(())
    }

    async fn each(&self, command: &str, ids: impl IntoIterator<Item = NodeId>) -> Result<()> {
        let mut arguments = vec![command];
        arguments.extend(ids.into_iter().map(|id| self.ids[&id].as_str()));
        if arguments.len() > 1 {
            docker(&arguments).await?;
        }
        Ok(())
    }
}

/// The files that `compose.tls.yaml` mounts, readable for the containers' user.
fn certificates(ca: &TestCa, ids: &[NodeId]) -> Result<TempDir> {
    let folder = tempfile::Builder::new()
        .permissions(Permissions::from_mode(0o755))
        .tempdir()?;
    fs::write(folder.path().join("ticketrail-ca.pem"), &ca.pem)?;
    for id in ids {
        let issued = ca.node();
        fs::write(
            folder.path().join(format!("ticketrail-{id}.pem")),
            issued.certificate + &issued.key,
        )?;
    }
    Ok(folder)
}

async fn docker(arguments: &[&str]) -> Result<String> {
    engine::run(engine::docker().args(arguments), SHORT)
        .await
        .map_err(Error::msg)
}
