//! The brokers that a client is told.
//!
//! A Kafka client never says which address it dialled, and goes on only with those that it is told. So the node chooses them by where
//! the client comes from (`rules`, `network`), and logs if the client does not arrive (`stranded`).
//! `replicas` says which nodes are in sync.

mod network;
mod replicas;
mod rules;
mod stranded;

use std::net::SocketAddr;
use std::sync::Arc;

use ticketrail_gateway::Gateway;
use ticketrail_gateway::listen::Connection;
use ticketrail_proto::error::Problem;

use self::network::NetworkCache;
pub(crate) use self::replicas::Replicas;
use self::rules::{Address, Source};
pub(crate) use self::rules::{Broker, Brokers};
use self::stranded::Stranded;

/// The name of this protocol in the gateway.
const PROTOCOL: &str = "kafka";

/// Chooses the addresses for clients. All connections of a node share one.
#[derive(Debug)]
pub(crate) struct Addresses {
    shared: Option<Address>,
    network: NetworkCache,
    stranded: Stranded,
}

/// Who sent a request, and by which way.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Origin<'a> {
    connection: &'a Connection,
    client_id: &'a str,
    from: SocketAddr,
    to: SocketAddr,
}

impl<'a> Origin<'a> {
    pub(crate) fn new(connection: &'a Connection, client_id: &'a str) -> Self {
        let local = SocketAddr::from(([127, 0, 0, 1], 0));
        Self {
            connection,
            client_id,
            from: connection.from.unwrap_or(local),
            to: connection.to.unwrap_or(local),
        }
    }
}

impl Addresses {
    /// `shared_address` is the setting of that name.
    pub(crate) fn new(shared_address: Option<&str>) -> Self {
        Self {
            shared: shared_address.and_then(Address::parse),
            network: NetworkCache::default(),
            stranded: Stranded::default(),
        }
    }

    /// The brokers for this client: at least one.
    ///
    /// # Errors
    /// This node cannot tell which nodes are live, or the client id has a malformed address. Close the connection: the client then
    /// keeps the brokers that it knows, and asks another one.
    pub(crate) async fn brokers(
        &self,
        gateway: &Arc<Gateway>,
        origin: Origin<'_>,
    ) -> Result<Brokers, Problem> {
        let brokers = self.choose(gateway, origin).await?;
        self.stranded.note_told(gateway, origin, &brokers);
        Ok(brokers)
    }

    async fn choose(&self, gateway: &Arc<Gateway>, origin: Origin<'_>) -> Result<Brokers, Problem> {
        if let Some(written) = rules::address_in(origin.client_id) {
            let address = Address::parse(written).ok_or_else(|| self.stranded.malformed(origin))?;
            return Ok(Brokers::single(address, Source::ClientId));
        }
        if let Some(address) = &self.shared {
            return Ok(Brokers::single(address.clone(), Source::Shared));
        }
        let live = gateway.live_nodes(PROTOCOL).await?;
        let place = self.network.place_of(origin, &live.own_peer_address).await;
        let brokers = Brokers::of_nodes(&live, gateway.node_id, place, origin.to);
        brokers.ok_or_else(|| Problem::invalid_field("kafka.advertise", "set to `host:port`"))
    }

    /// Notes that a client was told a coordinator, or the leader of a topic that it had named. A list of all topics does not count.
    pub(crate) fn note_directed(&self, gateway: &Arc<Gateway>, origin: Origin<'_>, told: &Brokers) {
        self.stranded.note_directed(gateway, origin, told);
    }

    /// Notes a call that clients send only to a leader or a coordinator, such as `Produce`, `Fetch` or `Heartbeat`.
    pub(crate) fn note_arrived(gateway: &Gateway, origin: Origin<'_>) {
        gateway.note_arrival(stranded::key(origin));
    }
}
