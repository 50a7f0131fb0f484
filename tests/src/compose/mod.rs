//! The cluster of `deploy/compose.yaml`, under a project name of its own and on free ports.

pub mod engine;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use crate::cluster::{NodeId, ports, secs, until};
use ticketrail_client::{Client, ClientOptions, HealthOf};
use tokio::process::Command;

use engine::{SHORT, deploy, docker, run};

/// For what waits for containers to start or to stop: above the grace period of a stop.
const CONTAINERS_WAIT: Duration = secs(120);

const NODES: [NodeId; 3] = [1, 2, 3];

/// Gone, with its volumes, when dropped.
pub struct Project {
    /// How compose is called.
    compose: Vec<&'static str>,
    name: String,
    environment: BTreeMap<String, String>,
    ports: BTreeMap<NodeId, u16>,
    metrics: BTreeMap<NodeId, u16>,
    /// The file of the CA, if the nodes have TLS.
    pub ca: Option<PathBuf>,
    /// The file of `deploy` with the services.
    file: &'static str,
    /// The file of `deploy` that is added to it.
    pub overlay: Option<&'static str>,
}

impl Project {
    /// A project that is not started yet.
    pub fn new(compose: Vec<&'static str>, name: &str, image: &str) -> Self {
        let ports: BTreeMap<_, _> = NODES.into_iter().map(|id| (id, ports::free())).collect();
        let port =
            |(id, port): (&NodeId, &u16)| (format!("TICKETRAIL_PORT_{id}"), port.to_string());
        let mut environment: BTreeMap<_, _> = ports.iter().map(port).collect();
        environment.insert("TICKETRAIL_IMAGE".to_owned(), image.to_owned());
        let metrics = ports.keys().map(|id| (*id, ports::free()));
        let metrics: BTreeMap<NodeId, u16> = metrics.collect();
        for (id, port) in &metrics {
            environment.insert(format!("TICKETRAIL_METRICS_{id}"), port.to_string());
            environment.insert(format!("TICKETRAIL_KAFKA_{id}"), ports::free().to_string());
        }
        Self {
            compose,
            name: name.to_owned(),
            environment,
            ports,
            metrics,
            ca: None,
            file: "compose.yaml",
            overlay: None,
        }
    }

    /// Adds `compose.tls.yaml`, with the certificates of this folder.
    pub fn encrypt(&mut self, folder: &Path) {
        let name = "TICKETRAIL_PEM_FOLDER".to_owned();
        self.environment.insert(name, folder.display().to_string());
        self.overlay = Some("compose.tls.yaml");
        self.ca = Some(folder.join("ticketrail-ca.pem"));
    }

    /// Takes `compose.sqs-test.yaml` in place of the cluster, and returns the address of its one node.
    pub fn stand_in_for_sqs(&mut self) -> String {
        let (name, port) = ("TICKETRAIL_SQS_1".to_owned(), ports::free());
        self.environment.insert(name, port.to_string());
        self.file = "compose.sqs-test.yaml";
        format!("127.0.0.1:{port}")
    }

    /// Where a watcher outside reaches a node.
    pub fn metrics(&self, id: NodeId) -> String {
        format!("127.0.0.1:{}", self.metrics[&id])
    }

    /// Where Kafka's clients outside reach a node.
    pub fn kafka(&self, id: NodeId) -> String {
        let port = &self.environment[&format!("TICKETRAIL_KAFKA_{id}")];
        format!("127.0.0.1:{port}")
    }

    /// The network of its containers.
    pub fn network(&self) -> String {
        format!("{}_default", self.name)
    }

    /// The numbers of its nodes.
    pub fn ids(&self) -> Vec<NodeId> {
        NODES.to_vec()
    }

    /// Where a client outside reaches a node.
    pub fn url(&self, id: NodeId) -> String {
        let scheme = if self.ca.is_some() { "https" } else { "http" };
        format!("{scheme}://127.0.0.1:{}", self.ports[&id])
    }

    /// Where clients outside reach all nodes.
    pub fn urls(&self) -> Vec<String> {
        NODES.into_iter().map(|id| self.url(id)).collect()
    }

    /// A client of one node, which asks no other.
    pub fn client(&self, id: NodeId) -> Client {
        let mut options = ClientOptions::new().timeout(secs(10));
        if let Some(ca) = &self.ca {
            options = options.ca_file(ca);
        }
        options
            .connect_lazy([self.url(id)])
            .expect("a valid address")
    }

    /// Runs a command of compose, and returns its output.
    pub async fn compose(&self, arguments: &[&str]) -> String {
        self.try_compose(arguments)
            .await
            .expect("the engine answers")
    }

    /// Runs a command of compose, and returns its output.
    pub async fn try_compose(&self, arguments: &[&str]) -> Result<String, String> {
        let mut command = Command::new(self.compose[0]);
        command.args(self.arguments()).args(arguments);
        command.envs(&self.environment);
        // What the user of this machine has set is of another cluster.
        command
            .env_remove("TICKETRAIL_HOST")
            .env_remove("TICKETRAIL_BIND");
        run(&mut command, CONTAINERS_WAIT).await
    }

    /// All but the program's name and the verb.
    fn arguments(&self) -> Vec<String> {
        let mut all: Vec<_> = self.compose[1..]
            .iter()
            .map(|&one| one.to_owned())
            .collect();
        let file = deploy(self.file).display().to_string();
        all.extend(["--project-name", &self.name, "--file", &file].map(str::to_owned));
        if let Some(overlay) = self.overlay {
            let file = deploy(overlay).display().to_string();
            all.extend(["--file".to_owned(), file]);
        }
        all
    }

    /// Creates and starts all containers.
    pub async fn up(&self) {
        self.compose(&["up", "--detach", "--no-build"]).await;
    }

    /// The image for what is started from now on.
    pub fn set_image(&mut self, image: &str) {
        let name = "TICKETRAIL_IMAGE".to_owned();
        self.environment.insert(name, image.to_owned());
    }

    /// Stops one node and starts it from the image of now.
    pub async fn replace(&self, id: NodeId) {
        let service = service(id);
        self.compose(&["up", "--detach", "--no-build", "--no-deps", &service])
            .await;
    }

    /// SIGKILL.
    pub async fn kill(&self, id: NodeId) {
        let container = self.container(id).await;
        let mut kill = docker();
        run(kill.args(["kill", &container]), SHORT)
            .await
            .expect("the engine answers");
    }

    /// SIGTERM, and waits for the end.
    pub async fn stop(&self, id: NodeId) {
        self.compose(&["stop", &service(id)]).await;
    }

    /// Starts a stopped container.
    pub async fn start(&self, id: NodeId) {
        self.compose(&["start", &service(id)]).await;
    }

    /// The id of a node's container.
    pub async fn container(&self, id: NodeId) -> String {
        // Also one that does not run.
        let mut list = docker();
        list.args(["ps", "--all", "--quiet", "--no-trunc"]);
        list.args(["--filter", &self.label()]);
        let service = format!("label=com.docker.compose.service={}", service(id));
        let found = run(list.args(["--filter", &service]), SHORT)
            .await
            .expect("the engine answers");
        let found = found.trim().to_owned();
        assert!(
            !found.is_empty() && !found.contains('\n'),
            "one container of node {id}, not `{found}`"
        );
        found
    }

    fn label(&self) -> String {
        format!("label=com.docker.compose.project={}", self.name)
    }

    async fn inspect(&self, id: NodeId, format: &str) -> String {
        let container = self.container(id).await;
        let mut inspect = docker();
        inspect.args(["inspect", "--format", format, &container]);
        run(&mut inspect, SHORT)
            .await
            .expect("the engine answers")
            .trim()
            .to_owned()
    }

    /// The version that the image of a node's container says.
    pub async fn version(&self, id: NodeId) -> String {
        let label = r#"{{index .Config.Labels "org.opencontainers.image.version"}}"#;
        self.inspect(id, label).await
    }

    /// Waits until a node says that it is ready.
    pub async fn ready(&self, id: NodeId) {
        let client = self.client(id);
        let what = format!("node {id} to be ready");
        until(&what, secs(60), async || {
            match client.health(HealthOf::Readiness).await {
                Ok(true) => Ok(()),
                Ok(false) => Err("not ready".to_owned()),
                Err(error) => Err(error.to_string()),
            }
        })
        .await;
    }

    /// Waits until the engine, too, has found that a node is ready.
    pub async fn healthy(&self, id: NodeId) {
        let what = format!("the container of node {id} to be healthy");
        until(&what, secs(60), async || {
            match self.inspect(id, "{{.State.Health.Status}}").await {
                status if status == "healthy" => Ok(()),
                other => Err(other),
            }
        })
        .await;
    }

    /// How containers have ended since this instant. The engine remembers the last 256 events only: ask soon.
    pub async fn ends_since(&self, began: SystemTime) -> Vec<(NodeId, i32)> {
        let mut events = docker();
        events.args(["events", "--filter", "event=die"]);
        events.args(["--filter", &self.label()]);
        events.args(["--since", &timestamp(began)]);
        events.args(["--until", &timestamp(SystemTime::now())]);
        let service = r#"{{index .Actor.Attributes "com.docker.compose.service"}}"#;
        let format = format!("{service} {{{{.Actor.Attributes.exitCode}}}}");
        let said = run(events.args(["--format", &format]), SHORT).await;
        let end = |line: &str| {
            let (service, code) = line.split_once(' ')?;
            let id = service.strip_prefix("node-")?.parse().ok()?;
            Some((id, code.parse().ok()?))
        };
        let said = said.expect("the engine answers");
        said.lines()
            .map(|line| end(line).expect("a service and a code"))
            .collect()
    }

    /// Brings everything down; nothing of the project is left.
    pub async fn down(&self) {
        self.compose(&["down", "--volumes"]).await;
        for what in ["container", "volume", "network"] {
            let mut list = docker();
            list.args([what, "ls", "--quiet", "--filter", &self.label()]);
            assert_eq!(
                run(&mut list, SHORT).await.expect("the engine answers"),
                "",
                "{what}s are left"
            );
        }
    }

    /// Compose, with a bound that holds without a runtime.
    fn at_the_end(&self, arguments: &[&str]) -> Vec<u8> {
        let mut command = std::process::Command::new("timeout");
        command.args(["60", self.compose[0]]).args(self.arguments());
        command.args(arguments).envs(&self.environment);
        command
            .output()
            .map_or_else(|_| Vec::new(), |done| done.stdout)
    }
}

impl Drop for Project {
    fn drop(&mut self) {
        if std::thread::panicking() {
            let log = self.at_the_end(&["logs", "--no-color", "--tail", "40"]);
            eprintln!("--- end of the logs ---\n{}", String::from_utf8_lossy(&log));
        }
        self.at_the_end(&["down", "--volumes", "--timeout", "0"]);
    }
}

fn service(id: NodeId) -> String {
    format!("node-{id}")
}

/// As the engine reads it.
fn timestamp(at: SystemTime) -> String {
    let since = at.duration_since(UNIX_EPOCH).unwrap_or_default();
    format!("{}.{:09}", since.as_secs(), since.subsec_nanos())
}
