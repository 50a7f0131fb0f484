//! What a protocol implements, and how the ports of all protocols are served and stopped.

use std::collections::BTreeMap;
use std::sync::Arc;

use futures::future::BoxFuture;
use futures::stream::{self, StreamExt};
use tokio::net::TcpListener;
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep_until, timeout_at};

use crate::cluster::PortAddress;
use crate::gateway::relay::TunnelPorts;
use crate::gateway::{Gateway, quorum_lost_for};
use crate::limits;
use crate::listen::{Acceptor, AdminSocket, Incoming, Opening, Proxies};

/// A protocol that clients speak.
pub trait Protocol: Send + Sync + 'static {
    /// The protocol's name, and how its connections begin.
    fn opening(&self) -> Opening;

    /// The names of its methods, as the metrics show them. They must differ from those of other protocols.
    fn methods(&self) -> Vec<String>;

    /// Whether the protocol is also served on the admin socket.
    fn serves_admin_socket(&self) -> bool {
        false
    }

    /// Serves connections. `incoming` ends when the node begins to drain.
    ///
    /// A stop waits for this future and for the tasks of [`Gateway::streams`], and then cuts the connections off.
    fn serve(&self, gateway: Arc<Gateway>, incoming: Incoming) -> BoxFuture<'static, ()>;
}

/// A port for clients.
pub struct Port {
    /// The protocol served on this port.
    pub protocol: Box<dyn Protocol>,
    /// The bound socket.
    pub listener: TcpListener,
    /// Its addresses, if [`Gateway::live_nodes`] lists this port.
    pub advertised: Option<PortAddress>,
    /// The load balancers that send a PROXY header to this port.
    pub proxies: Proxies,
}

impl Port {
    /// A port on which `protocol` is spoken.
    pub fn new(protocol: impl Protocol, listener: TcpListener) -> Self {
        Self {
            protocol: Box::new(protocol),
            listener,
            advertised: None,
            proxies: Proxies::default(),
        }
    }
}

/// A handle to the running client ports, with which its owner shuts them down.
pub struct Serving {
    gateway: Arc<Gateway>,
    tasks: JoinSet<()>,
}

impl Serving {
    /// Serves all ports through one acceptor, so that they share its limit on connections.
    pub fn start(
        gateway: Arc<Gateway>,
        acceptor: &Arc<Acceptor>,
        ports: Vec<Port>,
        mut admin_socket: Option<AdminSocket>,
    ) -> Self {
        let (mut tasks, watched) = (JoinSet::new(), Arc::clone(&gateway));
        tasks.spawn(async move { watched.watch_health().await });
        let mut tunnels = TunnelPorts {
            acceptor: Arc::clone(acceptor),
            ports: BTreeMap::new(),
        };
        for Port {
            protocol,
            listener,
            proxies,
            ..
        } in ports
        {
            let (opening, node) = (protocol.opening(), Arc::clone(&gateway));
            let direct = acceptor
                .accept(listener, opening, proxies)
                .inspect(move |accepted| node.prepare_relaying(accepted.connection()));
            let (port, mut relayed) = mpsc::channel(1);
            tunnels.ports.insert(opening.protocol, (opening, port));
            let relayed = stream::poll_fn(move |cx| relayed.poll_recv(cx));
            let mut incoming = stream::select(direct, relayed).boxed();
            if let Some(socket) = admin_socket.take_if(|_| protocol.serves_admin_socket()) {
                incoming = stream::select(incoming, socket.accept(acceptor)).boxed();
            }
            let stopping = gateway.stopping.clone();
            let incoming = incoming.take_until(async move { stopping.drains().await });
            tasks.spawn(protocol.serve(Arc::clone(&gateway), incoming.boxed()));
        }
        // A gateway is served once.
        let _ = gateway.tunnel_ports.set(tunnels);
        Self { gateway, tasks }
    }

    /// Begins a stop: new streams and long polls are refused, and the node is no longer ready.
    pub fn refuse(&self) {
        self.gateway.stopping.refuse();
    }

    /// Closes the ports, and waits for streams and calls. Streams get half of the time to settle their messages. Without a quorum nothing
    /// can be settled, so they are cut off sooner.
    pub async fn drain(&mut self, deadline: Instant) {
        self.gateway.stopping.drain();
        let half = Instant::now() + deadline.saturating_duration_since(Instant::now()) / 2;
        tokio::select! {
            () = self.gateway.streams.ended() => {}
            () = sleep_until(half) => tracing::info!("streaming calls that are still open are closed"),
            () = quorum_lost_for(self.gateway.broker.replica(), limits::STOP_WITHOUT_QUORUM_MAX) => {
                tracing::info!("no majority is reachable: streaming calls are closed");
            }
        }
        self.gateway.stopping.end();
        let clients = async {
            while self.tasks.join_next().await.is_some() {}
            self.gateway.streams.ended().await;
        };
        if timeout_at(deadline, clients).await.is_err() {
            tracing::warn!("some calls did not finish in time and are cancelled");
        }
    }

    /// Ends all streams and ports at once.
    pub async fn abort(&mut self) {
        self.gateway.stopping.end();
        self.tasks.shutdown().await;
    }
}
