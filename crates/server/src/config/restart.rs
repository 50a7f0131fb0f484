//! The checks that a start makes against the data folder and the machine, made in advance for the new settings of a running node.

use std::fs;
use std::io;
use std::net::{SocketAddr, ToSocketAddrs};

use tokio::net::TcpSocket;

use super::ServerConfig;

impl ServerConfig {
    /// Checks that the node that runs with `running`, in the cluster `cluster_id`, could start with these settings. It blocks.
    ///
    /// # Errors
    /// A sentence for the operator.
    pub(crate) fn may_follow(
        &self,
        running: &Self,
        cluster_id: Option<u128>,
    ) -> Result<(), String> {
        if let Some(why) = cluster_id.and_then(|found| self.other_cluster(found)) {
            return Err(format!("its data {why}: install this cluster's file"));
        }
        if self.node != running.node {
            return Err(format!(
                "its data belongs to node {}, and `node_id` says {}: install this node's file",
                running.node, self.node
            ));
        }
        // Any other folder is empty, another node's, or a copy that is already out of date.
        let real = |config: &Self| fs::canonicalize(&config.data_dir).ok();
        if self.data_dir != running.data_dir && real(self) != real(running) {
            return Err(
                "`data_dir` has changed: change it back, unless you move the data while the node is stopped".to_owned(),
            );
        }
        check_addresses(&self.listeners(), &running.listeners())
    }

    /// Why a node with these settings cannot start on data of the cluster `found`. It continues a sentence about the data.
    pub(crate) fn other_cluster(&self, found: u128) -> Option<String> {
        let given = self.cluster_id.filter(|given| *given != found)?;
        Some(format!(
            "belongs to cluster {found:032x}, `cluster_id` says {given:032x}"
        ))
    }

    /// Every address that the node listens on, with the name of its setting.
    fn listeners(&self) -> Vec<(&'static str, &str)> {
        let settings = [
            ("listen", std::slice::from_ref(&self.listen)),
            ("peer_listen", std::slice::from_ref(&self.peer_listen)),
            ("metrics.listen", self.metrics.listen.as_slice()),
            ("console.listen", self.console_listen.as_slice()),
            ("amqp.listen", self.amqp.listen.as_slice()),
            (
                "amqp.management_listen",
                self.amqp.management_listen.as_slice(),
            ),
            (
                "amqp.servicebus_listen",
                self.amqp.servicebus_listen.as_slice(),
            ),
            ("redis.listen", self.redis.listen.as_slice()),
            ("sqs.listen", self.sqs.listen.as_slice()),
            ("kafka.listen", self.kafka.listen.as_slice()),
            ("activemq.listen", self.activemq.listen.as_slice()),
            (
                "activemq.stomp_listen",
                self.activemq.stomp_listen.as_slice(),
            ),
            ("activemq.mqtt_listen", self.activemq.mqtt_listen.as_slice()),
        ];
        let mut all = Vec::new();
        for (setting, addresses) in settings {
            all.extend(addresses.iter().map(|address| (setting, address.as_str())));
        }
        all
    }
}

/// Checks that the `next` addresses can be bound once the `held` ones are released.
fn check_addresses(next: &[(&str, &str)], held: &[(&str, &str)]) -> Result<(), String> {
    if next == held {
        return Ok(());
    }
    let held = held
        .iter()
        .filter_map(|(_, one)| one.to_socket_addrs().ok());
    let held: Vec<SocketAddr> = held.flatten().collect();
    let mut bound: Vec<(&str, SocketAddr)> = Vec::new();
    for &(setting, written) in next {
        let address = bindable(written, &held)
            .map_err(|error| format!("it cannot listen on `{written}` of `{setting}`: {error}"))?;
        if let Some((other, _)) = bound.iter().find(|(_, other)| overlap(*other, address)) {
            return Err(format!(
                "`{other}` and `{setting}` both have port {}: give each its own",
                address.port()
            ));
        }
        bound.push((setting, address));
    }
    Ok(())
}

/// The first address of `written` that can be bound, as at a start. The probe does not listen, so no client can connect to it.
fn bindable(written: &str, held: &[SocketAddr]) -> io::Result<SocketAddr> {
    let mut failure = io::Error::other("the host has no address");
    for address in written.to_socket_addrs()? {
        let socket = match address {
            SocketAddr::V4(_) => TcpSocket::new_v4(),
            SocketAddr::V6(_) => TcpSocket::new_v6(),
        };
        // The node will release its own ports, so for those only the host is checked.
        let port = match held.iter().any(|own| overlap(*own, address)) {
            true => 0,
            false => address.port(),
        };
        let mut probed = address;
        probed.set_port(port);
        match socket.and_then(|socket| socket.set_reuseaddr(true).and(socket.bind(probed))) {
            Ok(()) => return Ok(address),
            Err(error) => failure = error,
        }
    }
    Err(failure)
}

/// Whether a listener on one address keeps another from binding the other. The wildcard of IPv6 also covers IPv4.
fn overlap(one: SocketAddr, other: SocketAddr) -> bool {
    let covers = |wide: SocketAddr, narrow: SocketAddr| {
        wide.ip().is_unspecified() && (wide.is_ipv6() || narrow.is_ipv4())
    };
    let shares_host = one.ip() == other.ip() || covers(one, other) || covers(other, one);
    shares_host && one.port() == other.port() && one.port() != 0
}

#[cfg(test)]
mod tests {
    use std::net::TcpListener;

    use super::*;

    #[test]
    fn a_node_may_take_its_own_ports_again_and_each_only_once() {
        let own = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = own.local_addr().unwrap().to_string();
        let (held, moved) = ([("listen", &*address)], [("redis.listen", &*address)]);
        assert_eq!(check_addresses(&moved, &held), Ok(()));
        let in_use = check_addresses(&moved, &[]).unwrap_err();
        assert!(in_use.contains("cannot listen"), "{in_use}");
        let twice = check_addresses(&[held[0], moved[0]], &held).unwrap_err();
        assert!(twice.contains("`listen` and `redis.listen`"), "{twice}");
    }
}
