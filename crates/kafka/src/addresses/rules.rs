//! Which address a client gets for each node, and which broker for each topic and group.

use std::fmt;
use std::net::{IpAddr, SocketAddr};

use ticketrail_core::NodeId;
use ticketrail_gateway::cluster::is_address;
use ticketrail_gateway::{LiveNode, LiveNodes};
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

use super::network::Place;

/// The broker that stands for all nodes behind one address. No node has this id.
pub(super) const SINGLE_ID: i32 = 0;
/// Node ids below this are broker ids, and larger ones are hashed into as many above it. Java's client uses the upper half of `i32`
/// for its connections to coordinators.
const PLAIN_IDS: u64 = 1 << 29;
const HOST_BYTES_MAX: usize = 255;

/// A broker, as `Metadata` names it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Broker {
    pub(crate) id: i32,
    /// An IPv6 address has no brackets.
    pub(crate) host: String,
    pub(crate) port: u16,
}

/// The brokers that one client is told.
#[derive(Clone, Debug)]
pub(crate) struct Brokers {
    /// By ascending id; never empty.
    all: Vec<Broker>,
    /// The id under which the client knows this node.
    own_id: i32,
    pub(super) source: Source,
}

/// Where the addresses were taken from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Source {
    ClientId,
    Shared,
    PeerHosts,
    Published,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Address {
    host: String,
    port: u16,
}

impl Brokers {
    pub(crate) fn all(&self) -> &[Broker] {
        &self.all
    }

    /// The leader of all partitions of a topic, or the coordinator of a group. By rendezvous hashing, all nodes choose alike, and
    /// only the names of a broker that leaves move.
    pub(crate) fn choose(&self, name: &str) -> &Broker {
        let seed = xxh3_64(name.as_bytes());
        let weight = |broker: &&Broker| xxh3_64_with_seed(&broker.id.to_be_bytes(), seed);
        self.all
            .iter()
            .max_by_key(weight)
            .expect("there is a broker")
    }

    /// Whether this node lists a group or a transactional id. Tools ask every broker, and join the answers.
    pub(crate) fn is_own_share(&self, name: &str) -> bool {
        self.choose(name).id == self.own_id
    }

    pub(super) fn include(&self, socket: SocketAddr) -> bool {
        self.all
            .iter()
            .any(|one| one.port == socket.port() && one.host.parse() == Ok(socket.ip()))
    }

    pub(super) fn single(address: Address, source: Source) -> Self {
        Self {
            all: vec![address.of(SINGLE_ID)],
            own_id: SINGLE_ID,
            source,
        }
    }

    /// The live nodes, for a client at `place` that came to `socket` of the node `own`. `None` if no node has an address.
    pub(super) fn of_nodes(
        live: &LiveNodes,
        own: NodeId,
        place: Place,
        socket: SocketAddr,
    ) -> Option<Self> {
        let mut source = Source::Published;
        let broker = |node: &LiveNode| {
            let listen = Address::parse(&node.port.listen)?;
            // Only a wildcard is sure to be open at the peer host.
            let reaches_peer_host = place == Place::PeerNetwork && listen.is_wildcard();
            let address = match node.port.advertise.as_deref().and_then(Address::parse) {
                // Loopback is meant for the host of a container, and would lead another container to itself.
                Some(advertise) if !(reaches_peer_host && advertise.is_loopback()) => advertise,
                _ if reaches_peer_host => {
                    source = Source::PeerHosts;
                    listen.at_host_of(&node.member.peer)?
                }
                _ if live.is_alone => of_lone_node(node, listen, place, socket)?,
                _ => published(node, listen)?,
            };
            Some(address.of(broker_id(node.id)))
        };
        let mut all: Vec<_> = live.nodes.iter().filter_map(broker).collect();
        all.sort_by_key(|broker| broker.id);
        all.dedup_by_key(|broker| broker.id);
        let own_id = broker_id(own);
        (!all.is_empty()).then_some(Self {
            all,
            own_id,
            source,
        })
    }
}

impl fmt::Display for Brokers {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let text = |Broker { host, port, .. }: &Broker| match host.contains(':') {
            true => format!("[{host}]:{port}"),
            false => format!("{host}:{port}"),
        };
        f.write_str(&Vec::from_iter(self.all.iter().map(text)).join(","))
    }
}

impl Address {
    pub(super) fn parse(text: &str) -> Option<Self> {
        let (host, port) = text.rsplit_once(':').filter(|_| is_address(text))?;
        let (host, port) = (host.trim_matches(['[', ']']).to_owned(), port.parse().ok()?);
        (1..=HOST_BYTES_MAX)
            .contains(&host.len())
            .then_some(Self { host, port })
    }

    fn of(self, id: i32) -> Broker {
        let Self { host, port } = self;
        Broker { id, host, port }
    }

    fn at_host_of(&self, other: &str) -> Option<Self> {
        Some(Self {
            port: self.port,
            ..Self::parse(other)?
        })
    }

    fn is_wildcard(&self) -> bool {
        self.host
            .parse()
            .is_ok_and(|ip: IpAddr| ip.is_unspecified())
    }

    fn is_loopback(&self) -> bool {
        self.host == "localhost" || self.host.parse().is_ok_and(|ip: IpAddr| ip.is_loopback())
    }
}

/// What follows `tr_address=` in a client id, up to the end of the port: libraries append their own words to an id.
pub(super) fn address_in(client_id: &str) -> Option<&str> {
    let (_, rest) = client_id.split_once("tr_address=")?;
    let ipv6_end = rest.find(']').filter(|_| rest.starts_with('['));
    let (_, port) = rest[ipv6_end.unwrap_or(0)..]
        .split_once(':')
        .unwrap_or_default();
    rest.strip_suffix(port.trim_start_matches(|c: char| c.is_ascii_digit()))
}

fn published(node: &LiveNode, listen: Address) -> Option<Address> {
    match listen.is_wildcard() {
        true => listen.at_host_of(&node.member.client),
        false => Some(listen),
    }
}

/// A lone node often runs in a container, with settings that name no real host. A real one is preferred, since certificates name it.
fn of_lone_node(
    node: &LiveNode,
    listen: Address,
    place: Place,
    socket: SocketAddr,
) -> Option<Address> {
    let published = published(node, listen)?;
    let host = match place {
        Place::Router => "localhost".to_owned(),
        _ if published.is_wildcard() || published.is_loopback() => socket.ip().to_string(),
        _ => return Some(published),
    };
    Some(Address {
        host,
        port: socket.port(),
    })
}

pub(super) fn broker_id(NodeId(node): NodeId) -> i32 {
    let id = match node < PLAIN_IDS {
        true => node,
        false => PLAIN_IDS + xxh3_64(&node.to_be_bytes()) % PLAIN_IDS,
    };
    i32::try_from(id).expect("it is below 2^30")
}

#[cfg(test)]
mod tests {
    use ticketrail_gateway::cluster::{PeerAddress, PortAddress};

    use super::*;

    fn node(id: u64, listen: &str, advertise: Option<&str>, client_host: &str) -> LiveNode {
        LiveNode {
            id: NodeId(id),
            port: PortAddress {
                listen: listen.into(),
                advertise: advertise.map(Into::into),
            },
            member: PeerAddress {
                peer: format!("node-{id}:7500"),
                client: format!("{client_host}:7400"),
            },
        }
    }

    fn told(nodes: &[LiveNode], own: u64, place: Place) -> Brokers {
        let live = LiveNodes {
            nodes: nodes.to_vec(),
            is_alone: nodes.len() == 1,
            own_peer_address: String::new(),
        };
        Brokers::of_nodes(
            &live,
            NodeId(own),
            place,
            "172.18.0.2:9092".parse().unwrap(),
        )
        .unwrap()
    }

    fn cluster(ids: &[u64], own: u64) -> Brokers {
        let nodes = Vec::from_iter(ids.iter().map(|id| node(*id, "a:1", None, "a")));
        told(&nodes, own, Place::Elsewhere)
    }

    #[test]
    fn only_the_network_of_the_peers_is_told_their_hosts() {
        let nodes = [
            node(1, "0.0.0.0:9092", Some("127.0.0.1:19092"), "a"),
            node(2, "[::]:9092", None, "[fd00::2]"),
            node(3, "c.example:9094", None, "c"),
        ];
        let at = |place| told(&nodes, 1, place).to_string();
        assert_eq!(
            at(Place::PeerNetwork),
            "node-1:9092,node-2:9092,c.example:9094"
        );
        for place in [Place::Router, Place::Elsewhere] {
            assert_eq!(at(place), "127.0.0.1:19092,[fd00::2]:9092,c.example:9094");
        }
    }

    #[test]
    fn a_proxy_in_the_network_of_the_peers_gets_the_advertised_address() {
        let nodes = [node(1, "0.0.0.0:9092", Some("a.example:19092"), "a")];
        let brokers = told(&nodes, 1, Place::PeerNetwork);
        assert_eq!(brokers.to_string(), "a.example:19092");
    }

    #[test]
    fn a_lone_node_needs_no_setting() {
        for (advertise, client_host, place, expected) in [
            (None, "127.0.0.1", Place::Router, "localhost:9092"),
            (None, "127.0.0.1", Place::Elsewhere, "172.18.0.2:9092"),
            (None, "0.0.0.0", Place::Elsewhere, "172.18.0.2:9092"),
            (None, "a.example", Place::Elsewhere, "a.example:9092"),
            (Some("b:1"), "127.0.0.1", Place::Router, "b:1"),
        ] {
            let lone = node(1, "0.0.0.0:9092", advertise, client_host);
            assert_eq!(told(&[lone], 1, place).to_string(), expected);
        }
    }

    #[test]
    fn an_address_is_found_anywhere_in_a_client_id() {
        assert_eq!(address_in("billing"), None);
        assert_eq!(
            address_in("billing,tr_address=a-1:19092"),
            Some("a-1:19092")
        );
        assert_eq!(address_in("tr_address=[::1]:1-consumer:2"), Some("[::1]:1"));
        for wrong in ["", "a", "a:", ":1", "a:65536", "a b:1", "[::1", "é:1"] {
            let id = format!("tr_address={wrong}");
            assert_eq!(Address::parse(address_in(&id).unwrap()), None, "{wrong}");
        }
    }

    #[test]
    fn names_are_spread_and_only_those_of_a_lost_node_move() {
        let (three, two) = (cluster(&[1, 2, 3], 1), cluster(&[2, 1], 2));
        let names = Vec::from_iter((0..900).map(|n| format!("topic-{n}")));
        for id in 1..=3 {
            let led = Vec::from_iter(names.iter().filter(|name| three.choose(name).id == id));
            assert!((240..360).contains(&led.len()), "{}", led.len());
            assert!(id == 3 || led.iter().all(|name| two.choose(name).id == id));
        }
    }

    #[test]
    fn each_group_is_listed_once_whatever_the_node_ids() {
        let ids = [1, (1 << 32) + 1, u64::MAX];
        let nodes = ids.map(|own| cluster(&ids, own));
        assert_eq!(nodes[0].all().len(), 3);
        let single = Brokers::single(Address::parse("a:1").unwrap(), Source::Shared);
        for group in (0..100).map(|n| n.to_string()) {
            assert_eq!(
                nodes
                    .iter()
                    .filter(|node| node.is_own_share(&group))
                    .count(),
                1
            );
            assert!(single.is_own_share(&group));
        }
    }
}
