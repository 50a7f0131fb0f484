//! Links between the nodes: one proxy before each node's peer port, and for each pair of nodes a
//! behaviour of its own. Who connects is found by the process that owns the other end.

use std::collections::BTreeMap;
use std::fs;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio::sync::watch;
use tokio::task::{JoinSet, spawn_blocking};
use tokio::time::sleep;

use super::NodeId;
use super::proxy::{Behaviour, serve};

/// Looks for the process behind a connection so often: it may not be noted yet.
const LOOKS: u32 = 20;
const LOOK_EVERY: Duration = Duration::from_millis(10);

/// The process of each node, as the cluster starts them.
pub(super) type Processes = Arc<Mutex<BTreeMap<NodeId, u32>>>;

type Ways = Arc<Mutex<BTreeMap<(NodeId, NodeId), watch::Sender<Behaviour>>>>;

/// All links between the nodes of a cluster.
#[derive(Debug, Default)]
pub(super) struct Mesh {
    ways: Ways,
    processes: Processes,
    tasks: JoinSet<()>,
}

impl Mesh {
    /// Puts a proxy before a node's peer address, and returns the address that the others must use.
    pub(super) fn add(&mut self, id: NodeId, target: &str) -> String {
        let listener = TcpSocket::new_v4().and_then(|socket| {
            socket.bind(([127, 0, 0, 1], 0).into())?;
            socket.listen(1_024)
        });
        let listener = listener.expect("a port for a link");
        let address = listener
            .local_addr()
            .expect("a bound listener has an address");
        let (ways, processes) = (Arc::clone(&self.ways), Arc::clone(&self.processes));
        self.tasks
            .spawn(accept(id, listener, target.to_owned(), ways, processes));
        address.to_string()
    }

    /// Notes the process of a node.
    pub(super) fn runs(&self, id: NodeId, pid: u32) {
        self.processes.lock().expect("not poisoned").insert(id, pid);
    }

    /// Changes how what one node says to another gets through, and the answers to it.
    pub(super) fn behave(&self, from: NodeId, to: NodeId, behaviour: Behaviour) {
        way(&self.ways, from, to).send_replace(behaviour);
    }
}

fn way(ways: &Ways, from: NodeId, to: NodeId) -> watch::Sender<Behaviour> {
    let mut ways = ways.lock().expect("not poisoned");
    ways.entry((from, to)).or_default().clone()
}

async fn accept(
    to: NodeId,
    listener: TcpListener,
    target: String,
    ways: Ways,
    processes: Processes,
) {
    while let Ok((stream, client)) = listener.accept().await {
        let (ways, processes, target) = (Arc::clone(&ways), Arc::clone(&processes), target.clone());
        tokio::spawn(
            async move { connection(stream, client, to, target, &ways, &processes).await },
        );
    }
}

async fn connection(
    stream: TcpStream,
    client: SocketAddr,
    to: NodeId,
    target: String,
    ways: &Ways,
    processes: &Processes,
) {
    let Ok(own) = stream.local_addr() else {
        return;
    };
    for _ in 0..LOOKS {
        let known = processes.lock().expect("not poisoned").clone();
        // With many sockets on the machine this is slow, and would hold up the other links.
        let look = move || owner(client.port(), own.port(), &known);
        if let Ok(Some(from)) = spawn_blocking(look).await {
            return serve(stream, target, way(ways, from, to).subscribe()).await;
        }
        sleep(LOOK_EVERY).await;
    }
}

/// The node whose process has a connection between these ports of loopback.
fn owner(from: u16, to: u16, processes: &BTreeMap<NodeId, u32>) -> Option<NodeId> {
    let table = fs::read_to_string("/proc/net/tcp").ok()?;
    // State 01 is "established": closed connections from the same port stay in the table for a minute.
    let (_, rest) = table.split_once(&format!(":{from:04X} 0100007F:{to:04X} 01 "))?;
    let inode = format!("socket:[{}]", rest.split_whitespace().nth(5)?);
    let owns = |pid: u32| {
        let files = fs::read_dir(format!("/proc/{pid}/fd"))
            .into_iter()
            .flatten();
        let mut links = files
            .filter_map(Result::ok)
            .filter_map(|file| fs::read_link(file.path()).ok());
        links.any(|link| link.as_os_str() == inode.as_str())
    };
    processes
        .iter()
        .find(|(_, pid)| owns(**pid))
        .map(|(id, _)| *id)
}
