//! Where a client comes from, judged by this machine's routes.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::sync::{Arc, Mutex, PoisonError};

use futures::FutureExt;
use futures::future::{BoxFuture, Shared};
use tokio::fs::read_to_string;
use tokio::net::lookup_host;
use tokio::time::{Instant, timeout};

use super::Origin;
use crate::limits;

/// The bits before an IPv4 address in its IPv6 form.
const MAPPED_BITS: u32 = 96;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Place {
    /// The client came to this node's peer host from the same subnet, as another container does.
    PeerNetwork,
    /// The client has the address of a router. Docker's published ports show the host's programs so.
    Router,
    Elsewhere,
}

type Reading = Shared<BoxFuture<'static, Arc<Network>>>;

/// The last reading of the network, and when it began.
#[derive(Debug, Default)]
pub(super) struct NetworkCache(Mutex<Option<(Instant, Reading)>>);

#[derive(Debug)]
struct Network {
    peer_ips: Vec<IpAddr>,
    routes: Vec<Route>,
}

#[derive(Debug)]
struct Route {
    prefix: Ipv6Addr,
    prefix_bits: u32,
    /// Unspecified for a subnet that this machine is on.
    router: IpAddr,
}

impl NetworkCache {
    pub(super) async fn place_of(&self, origin: Origin<'_>, peer_address: &str) -> Place {
        let (from, to) = (origin.from.ip(), origin.to.ip());
        // These come from this machine, or through a port forward that ends on it.
        if from.is_loopback() || from == to {
            return Place::Elsewhere;
        }
        self.reading(peer_address).await.place_of(from, to)
    }

    fn reading(&self, peer_address: &str) -> Reading {
        let mut cached = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let old = cached.take_if(|(at, _)| at.elapsed() >= limits::NETWORK_FRESH);
        let (_, reading) = cached.get_or_insert_with(|| {
            let known = old.and_then(|(_, old)| Some(old.peek()?.peer_ips.clone()));
            let reading = Network::read(peer_address.to_owned(), known.unwrap_or_default());
            (Instant::now(), reading.boxed().shared())
        });
        reading.clone()
    }
}

impl Network {
    /// `known_ips` stay in use if the peer host cannot be resolved.
    async fn read(peer_address: String, known_ips: Vec<IpAddr>) -> Arc<Self> {
        let peer_ips = match timeout(limits::LOOKUP_WAIT_MAX, lookup_host(peer_address)).await {
            Ok(Ok(found)) => found.map(|address| address.ip()).collect(),
            Ok(Err(_)) | Err(_) => known_ips,
        };
        // Without these tables, every client gets the published addresses.
        let v4 = read_to_string("/proc/net/route").await.unwrap_or_default();
        let v6 = read_to_string("/proc/net/ipv6_route")
            .await
            .unwrap_or_default();
        Arc::new(Self::new(peer_ips, &v4, &v6))
    }

    fn new(peer_ips: Vec<IpAddr>, v4: &str, v6: &str) -> Self {
        let v4 = v4.lines().filter_map(Route::of_v4);
        let routes = v4.chain(v6.lines().filter_map(Route::of_v6)).collect();
        Self { peer_ips, routes }
    }

    fn place_of(&self, from: IpAddr, to: IpAddr) -> Place {
        let has_both = |route: &Route| route.is_subnet_of(from) && route.is_subnet_of(to);
        if self.routes.iter().any(|route| route.router == from) {
            Place::Router
        } else if self.peer_ips.contains(&to) && self.routes.iter().any(has_both) {
            Place::PeerNetwork
        } else {
            Place::Elsewhere
        }
    }
}

impl Route {
    fn of_v4(line: &str) -> Option<Self> {
        let address = |place| {
            Some(Ipv4Addr::from(
                u32::try_from(column(line, place)?).ok()?.to_ne_bytes(),
            ))
        };
        Some(Self {
            prefix: address(1)?.to_ipv6_mapped(),
            prefix_bits: MAPPED_BITS + column(line, 7)?.count_ones(),
            router: address(2)?.into(),
        })
    }

    fn of_v6(line: &str) -> Option<Self> {
        Some(Self {
            prefix: column(line, 0)?.into(),
            prefix_bits: column(line, 1)?.try_into().ok()?,
            router: Ipv6Addr::from(column(line, 4)?).into(),
        })
    }

    fn is_subnet_of(&self, ip: IpAddr) -> bool {
        let ip = match ip {
            IpAddr::V4(ip) => ip.to_ipv6_mapped(),
            IpAddr::V6(ip) => ip,
        };
        let is_default = self.prefix.to_canonical().is_unspecified();
        let same_bits = (ip.to_bits() ^ self.prefix.to_bits()).leading_zeros();
        self.router.is_unspecified() && !is_default && same_bits >= self.prefix_bits
    }
}

fn column(line: &str, place: usize) -> Option<u128> {
    u128::from_str_radix(line.split_whitespace().nth(place)?, 16).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    const V4: &str = "Iface Destination Gateway Flags RefCnt Use Metric Mask MTU Window IRTT
        eth0 00000000 010012AC 0003 0 0 0 00000000 0 0 0
        eth0 000012AC 00000000 0001 0 0 0 0000FFFF 0 0 0
        eth1 000013AC 00000000 0001 0 0 0 0000FFFF 0 0 0";
    const V6: &str = "fd000000000000000000000000000000 40 0 00 0 100 1 0 1 eth0
        0 00 0 00 fd000000000000000000000000000001 400 1 0 3 eth0
        0 00 0 00 0 ffffffff 1 0 200200 lo";

    #[test]
    fn a_container_tells_its_neighbours_from_its_host() {
        let ip = |text: &str| text.parse().unwrap();
        let network = Network::new(vec![ip("172.18.0.2"), ip("fd00::2")], V4, V6);
        for (from, to, place) in [
            ("172.18.3.5", "172.18.0.2", Place::PeerNetwork),
            ("172.18.0.1", "172.18.0.2", Place::Router),
            ("192.168.65.1", "172.18.0.2", Place::Elsewhere),
            ("172.19.0.5", "172.18.0.2", Place::Elsewhere),
            ("172.19.0.5", "172.19.0.2", Place::Elsewhere),
            ("fd00::5", "fd00::2", Place::PeerNetwork),
            ("fd00::1", "fd00::2", Place::Router),
            ("fd01::5", "fd00::2", Place::Elsewhere),
        ] {
            assert_eq!(network.place_of(ip(from), ip(to)), place, "{from} to {to}");
        }
    }
}
