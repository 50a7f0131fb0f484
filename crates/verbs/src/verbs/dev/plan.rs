//! Which nodes there are, where they listen, and where their files are.

use std::fs;
use std::io::{ErrorKind, Read, Seek, SeekFrom};
use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::ops::Range;
use std::path::{Path, PathBuf};

use serde_json::{Value, json};
use ticketrail_client::{ClientOptions, Login};

use super::gateway_ports::{GatewayPort, GatewayPorts};
use crate::args::Dev;
use crate::failure::{Failure, Result};
use crate::file_set::FileSet;
use crate::server::{NewSigningKey, NewToken};
use crate::verbs::init::local::SecureFiles;
use crate::verbs::init::signing_key::SigningKeyFile;

/// The most nodes of all shards.
const NODES_MAX: u16 = 9;
/// The offset from a client port to its peer port.
const PEER_PORTS: u16 = 100;
/// The offset from a client port to its metrics port.
const METRICS_PORTS: u16 = 200;
/// The offset from the first client port to the console's port.
const CONSOLE_PORT: u16 = 90;

/// The ports that every cluster has, each row with its purpose.
pub(super) fn own_ports(args: &Dev) -> Vec<(Range<u16>, &'static str)> {
    let row = |above: u16, count: u16| args.base_port + above..args.base_port + above + count;
    vec![
        (row(0, args.all_nodes()), "its own clients"),
        (row(CONSOLE_PORT, 1), "the console"),
        (row(PEER_PORTS, args.all_nodes()), "its peers"),
        (row(METRICS_PORTS, args.all_nodes()), "metrics"),
    ]
}
/// How much of a log is shown when a node does not start.
const TAIL_BYTES: u64 = 4 * 1024;
const TAIL_LINES: usize = 12;

#[derive(Debug)]
pub(super) struct Plan {
    /// Of each shard. The ids go on from one shard to the next.
    nodes: u16,
    shards: u16,
    base_port: u16,
    gateway_ports: Vec<GatewayPorts>,
    data_dir: PathBuf,
    cluster_id: String,
    signing_key_file: PathBuf,
    /// The certificate and token files; set only with `--secure`.
    secure: Option<SecureFiles>,
}

impl Plan {
    /// Plans a new cluster, or goes on with the one in the data directory; checks that the ports are free.
    pub(super) fn make(args: &Dev, new_token: NewToken, new_key: NewSigningKey) -> Result<Self> {
        if args.all_nodes() > NODES_MAX {
            let text = format!("at most {NODES_MAX} nodes can run: lower --nodes or --shards");
            return Err(Failure::Usage(text));
        }
        let mut files = FileSet::default();
        let signing_key = SigningKeyFile::keep_or_create(&args.data_dir, new_key, &mut files);
        let mut plan = Self {
            nodes: args.nodes,
            shards: args.shards,
            base_port: args.base_port,
            gateway_ports: Vec::new(),
            data_dir: args.data_dir.clone(),
            cluster_id: String::new(),
            signing_key_file: signing_key.0,
            secure: None,
        };
        let remembered = plan.remembered_id(args.secure)?;
        for id in plan.ids() {
            plan.check_port(plan.client_port(id))?;
            plan.check_port(plan.client_port(id) + PEER_PORTS)?;
            plan.check_port(plan.client_port(id) + METRICS_PORTS)?;
        }
        plan.gateway_ports = GatewayPorts::plan(args)?;
        // Write a new identity only after the port checks, so that the same folder can be retried with other ports.
        plan.cluster_id = match remembered {
            Some(id) => id,
            None => plan.new_id(args.secure)?,
        };
        files.write()?;
        if args.secure {
            plan.secure = Some(SecureFiles::in_folder(
                &plan.data_dir,
                args.all_nodes().into(),
                new_token,
            )?);
        }
        Ok(plan)
    }

    pub(super) fn ids(&self) -> std::ops::RangeInclusive<u64> {
        1..=u64::from(self.nodes * self.shards)
    }

    /// The nodes of the same shard as this one.
    pub(super) fn ids_beside(&self, id: u64) -> std::ops::RangeInclusive<u64> {
        let first = self.shard_place(id) * u64::from(self.nodes) + 1;
        first..=first + u64::from(self.nodes) - 1
    }

    /// The name of a node's shard, unless that is `main`.
    pub(super) fn shard_of(&self, id: u64) -> Option<String> {
        let place = self.shard_place(id);
        (place > 0).then(|| format!("shard-{}", place + 1))
    }

    pub(super) fn has_shards(&self) -> bool {
        self.shards > 1
    }

    fn shard_place(&self, id: u64) -> u64 {
        (id - 1) / u64::from(self.nodes)
    }

    pub(super) fn has(&self, id: u64) -> bool {
        self.ids().contains(&id)
    }

    pub(super) fn data_dir(&self) -> &Path {
        &self.data_dir
    }

    pub(super) fn node_dir(&self, id: u64) -> PathBuf {
        self.data_dir.join(format!("node-{id}"))
    }

    pub(super) fn signing_key_file(&self) -> &Path {
        &self.signing_key_file
    }

    pub(super) fn log_file(&self, id: u64) -> PathBuf {
        self.data_dir.join(format!("node-{id}.log"))
    }

    pub(super) fn client_address(&self, id: u64) -> String {
        format!("127.0.0.1:{}", self.client_port(id))
    }

    pub(super) fn peer_address(&self, id: u64) -> String {
        format!("127.0.0.1:{}", self.client_port(id) + PEER_PORTS)
    }

    pub(super) fn metrics_address(&self, id: u64) -> String {
        format!("127.0.0.1:{}", self.client_port(id) + METRICS_PORTS)
    }

    pub(super) fn console_address(&self) -> SocketAddr {
        (Ipv4Addr::LOCALHOST, self.base_port + CONSOLE_PORT).into()
    }

    /// A node's ports for other protocols than gRPC, each with whether it is free now.
    pub(super) fn probe_gateway_ports(&self, id: u64) -> Vec<GatewayPort> {
        let place = self.client_port(id) - self.base_port;
        self.gateway_ports
            .iter()
            .map(|ports| ports.probe(place))
            .collect()
    }

    pub(super) fn secure(&self) -> Option<&SecureFiles> {
        self.secure.as_ref()
    }

    /// The options of a client without a login.
    pub(super) fn options(&self) -> ClientOptions {
        match &self.secure {
            Some(files) => ClientOptions::new().ca_file(files.ca()),
            None => ClientOptions::new(),
        }
    }

    /// The options of a client that may do everything.
    pub(super) fn admin_options(&self) -> ClientOptions {
        match self.secure.as_ref().map(SecureFiles::token) {
            Some(token) if token.exists() => self.options().login(Login::TokenFile(token)),
            _ => self.options(),
        }
    }

    fn scheme(&self) -> &'static str {
        self.secure.as_ref().map_or("http", |_| "https")
    }

    pub(super) fn endpoint(&self, id: u64) -> String {
        format!("{}://{}", self.scheme(), self.client_address(id))
    }

    /// Those of `main`.
    pub(super) fn endpoints(&self) -> Vec<String> {
        self.ids_beside(1).map(|id| self.endpoint(id)).collect()
    }

    /// The endpoints as people write them.
    pub(super) fn endpoints_short(&self) -> String {
        let ports: Vec<_> = self
            .ids_beside(1)
            .map(|id| self.client_port(id).to_string())
            .collect();
        format!("{}://127.0.0.1:{}", self.scheme(), ports.join(","))
    }

    /// Whether commands find this cluster at the default endpoints.
    pub(super) fn is_default(&self) -> bool {
        self.nodes == 3 && self.base_port == Dev::BASE_PORT && self.secure.is_none()
    }

    pub(super) fn bootstrap(&self, id: u64) -> String {
        let member = |id| format!("{id}={}@{}", self.peer_address(id), self.client_address(id));
        self.ids_beside(id)
            .map(member)
            .collect::<Vec<_>>()
            .join(",")
    }

    pub(super) fn cluster_id(&self, id: u64) -> String {
        match u128::from_str_radix(&self.cluster_id, 16) {
            Ok(main) => format!("{:032x}", main.wrapping_add(self.shard_place(id).into())),
            Err(_) => self.cluster_id.clone(),
        }
    }

    /// The last lines of a node's log.
    pub(super) fn log_tail(&self, id: u64) -> String {
        let read = || -> std::io::Result<String> {
            let mut file = fs::File::open(self.log_file(id))?;
            let length = file.metadata()?.len();
            file.seek(SeekFrom::Start(length.saturating_sub(TAIL_BYTES)))?;
            let mut bytes = Vec::new();
            file.read_to_end(&mut bytes)?;
            Ok(String::from_utf8_lossy(&bytes).into_owned())
        };
        let text = read().unwrap_or_else(|error| error.to_string());
        let lines: Vec<_> = text.lines().map(|line| format!("  {line}")).collect();
        lines[lines.len().saturating_sub(TAIL_LINES)..].join("\n")
    }

    fn client_port(&self, id: u64) -> u16 {
        // The conversion cannot fail: the argument parser allows at most nine nodes.
        self.base_port + u16::try_from(id - 1).unwrap_or(0)
    }

    fn check_port(&self, port: u16) -> Result {
        match TcpListener::bind((Ipv4Addr::LOCALHOST, port)) {
            Ok(_) => Ok(()),
            Err(error) if error.kind() == ErrorKind::AddrInUse => Err(Failure::Local(format!(
                "port {port} is in use: is `ticketrail dev` already running? choose others with --base-port (and another --data-dir)"
            ))),
            Err(error) => Err(Failure::local(format!("port {port}"), error)),
        }
    }

    fn identity_file(&self) -> PathBuf {
        self.data_dir.join("dev.json")
    }

    /// The identity of the cluster in the data directory, where there is one.
    fn remembered_id(&self, is_secure: bool) -> Result<Option<String>> {
        let path = self.identity_file();
        let local = |error: &dyn std::fmt::Display| Failure::local(path.display(), error);
        match fs::read_to_string(&path) {
            Ok(text) => {
                let value: Value = serde_json::from_str(&text).map_err(|error| local(&error))?;
                self.check_same(&value, is_secure)?;
                let id = value["cluster_id"].as_str();
                id.map(|id| Some(id.to_owned()))
                    .ok_or_else(|| local(&"it has no `cluster_id`"))
            }
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
            Err(error) => Err(local(&error)),
        }
    }

    /// A random identity, so that two clusters never take each other's nodes for their own, even on the same ports.
    fn new_id(&self, is_secure: bool) -> Result<String> {
        let path = self.identity_file();
        let id = format!("{:032x}", rand::random_range(1..=u128::MAX));
        let value = json!({ "cluster_id": id, "nodes": self.nodes, "shards": self.shards, "base_port": self.base_port, "secure": is_secure });
        fs::write(&path, format!("{value}\n"))
            .map_err(|error| Failure::local(path.display(), error))?;
        Ok(id)
    }

    fn check_same(&self, value: &Value, is_secure: bool) -> Result {
        let (nodes, base_port) = (&value["nodes"], &value["base_port"]);
        let was_secure = value["secure"] == true;
        let shards = value["shards"].as_u64().unwrap_or(1);
        if *nodes == self.nodes
            && shards == u64::from(self.shards)
            && *base_port == self.base_port
            && was_secure == is_secure
        {
            return Ok(());
        }
        let secure = match (was_secure, is_secure) {
            (true, _) => " --secure",
            (false, true) => " without --secure",
            (false, false) => "",
        };
        let shards = match shards.max(self.shards.into()) {
            1 => String::new(),
            _ => format!(" --shards {shards}"),
        };
        Err(Failure::Usage(format!(
            "{} holds a cluster of --nodes {nodes}{shards} --base-port {base_port}{secure}: use the same options, or choose another --data-dir",
            self.data_dir.display()
        )))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::args::ChosenPorts;

    fn make(args: &Dev) -> Result<Plan> {
        Plan::make(args, Default::default, || rand::random::<u64>().to_string())
    }

    fn args(data_dir: &Path, nodes: u16, base_port: u16) -> Dev {
        Dev {
            nodes,
            shards: 1,
            base_port,
            gateway_ports: ChosenPorts::default(),
            data_dir: data_dir.to_owned(),
            demo: false,
            archive: false,
            topology: None,
            secure: false,
        }
    }

    /// A base port from `first` on that is free for five nodes. Each test has a range of its own, below the ports that the system
    /// gives to connections.
    fn free_port(first: u16) -> u16 {
        let is_free = |port| TcpListener::bind((Ipv4Addr::LOCALHOST, port)).is_ok();
        let of_node = |port| [port, port + PEER_PORTS, port + METRICS_PORTS];
        let fits = |base: &u16| (*base..base + 5).flat_map(of_node).all(is_free);
        (first..first + PEER_PORTS).find(fits).unwrap()
    }

    #[test]
    fn a_second_start_goes_on_with_the_same_cluster_and_no_other() {
        let folder = tempfile::tempdir().unwrap();
        let port = free_port(6_100);
        let first = make(&args(folder.path(), 3, port)).unwrap();
        let key = fs::read(first.signing_key_file()).unwrap();
        let second = make(&args(folder.path(), 3, port)).unwrap();
        assert_eq!(fs::read(second.signing_key_file()).unwrap(), key);
        assert_eq!(first.cluster_id(1), second.cluster_id(1));
        assert_eq!(first.cluster_id(1).len(), 32);
        let other = make(&args(folder.path(), 5, port)).unwrap_err();
        assert!(other.lines()[0].contains("--nodes 3"), "{other:?}");
        let secure = Dev {
            secure: true,
            ..args(folder.path(), 3, port)
        };
        let other = make(&secure).unwrap_err();
        assert!(other.lines()[0].contains("without --secure"), "{other:?}");
    }

    #[test]
    fn a_port_that_is_taken_is_named() {
        let folder = tempfile::tempdir().unwrap();
        let port = free_port(6_500);
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, port)).unwrap();
        let failure = make(&args(folder.path(), 1, port)).unwrap_err();
        assert!(failure.lines()[0].contains(&format!("port {port} is in use")));
        drop(listener);
        // After the failed attempt, the same folder can still be used with other ports.
        make(&args(folder.path(), 2, port)).unwrap();
    }

    #[test]
    fn nodes_have_their_own_ports_and_one_list_of_members() {
        let plan = Plan {
            nodes: 2,
            shards: 2,
            base_port: 7400,
            gateway_ports: Vec::new(),
            data_dir: PathBuf::from("d"),
            cluster_id: String::new(),
            signing_key_file: PathBuf::new(),
            secure: None,
        };
        let expected = "1=127.0.0.1:7500@127.0.0.1:7400,2=127.0.0.1:7501@127.0.0.1:7401";
        assert_eq!(plan.bootstrap(1), expected);
        assert!(plan.bootstrap(4).starts_with("3=127.0.0.1:7502@"));
        assert_eq!(plan.shard_of(3).as_deref(), Some("shard-2"));
        assert_eq!(plan.endpoints_short(), "http://127.0.0.1:7400,7401");
    }
}
