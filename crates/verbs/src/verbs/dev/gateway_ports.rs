//! The ports for the clients of other brokers. Such a broker may run on this machine, so a node also starts without its port.

use std::io::{self, ErrorKind};
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr, TcpListener};
use std::ops::Range;

use super::plan::own_ports;
use crate::args::{Dev, PROTOCOLS, Protocol};
use crate::failure::{Failure, Result};

/// With TLS, a connection string of Service Bus can name no other port.
const AMQPS_PORT: u16 = 5671;

/// The ports of one protocol: one for each node, in a row.
#[derive(Debug)]
pub(super) struct GatewayPorts {
    protocol: &'static Protocol,
    first: u16,
    /// A further port of the first node, which it opens if that is free.
    extra: Option<u16>,
    /// The cluster's other ports, with their purposes.
    used: Vec<(Range<u16>, &'static str)>,
}

/// A node's port for one protocol, as it was found when the node started.
#[derive(Debug)]
pub(super) struct GatewayPort {
    protocol: &'static Protocol,
    number: u16,
    addresses: io::Result<String>,
}

impl GatewayPorts {
    /// The ports that `args` ask for. Only the default cluster gets the usual ones, so that several clusters can run side by side.
    ///
    /// A port that a flag names must be free: a script would otherwise send its messages to another program.
    pub(super) fn plan(args: &Dev) -> Result<Vec<Self>> {
        let (mut planned, mut used) = (Vec::new(), own_ports(args));
        for protocol in &PROTOCOLS {
            let chosen = args.gateway_ports.of(protocol);
            let usual = (args.base_port == Dev::BASE_PORT).then_some(protocol.usual_port);
            let Some(first) = chosen.or(usual) else {
                continue;
            };
            let ports = Self {
                protocol,
                first,
                extra: (args.secure && first == protocol.usual_port && protocol.flag == "amqp")
                    .then_some(AMQPS_PORT),
                used: used.clone(),
            };
            used.push((first..first + args.all_nodes(), protocol.title));
            if chosen.is_some()
                && let Some(why) =
                    (0..args.all_nodes()).find_map(|place| ports.probe(place).why_closed())
            {
                return Err(Failure::Local(why));
            }
            planned.push(ports);
        }
        Ok(planned)
    }

    /// Finds out whether a node can have its port now. The first node's `place` is 0.
    pub(super) fn probe(&self, place: u16) -> GatewayPort {
        let number = self.first + place;
        // The usual ports of STOMP reach OpenWire's at the fourth node.
        let own = self.used.iter().find(|(row, _)| row.contains(&number));
        let why = own.map(|(_, purpose)| format!("is this cluster's port for {purpose}"));
        let extra = self
            .extra
            .filter(|_| place == 0)
            .and_then(|port| free_addresses(port).ok());
        let with_extra = |own| {
            [Some(own), extra]
                .into_iter()
                .flatten()
                .collect::<Vec<_>>()
                .join(",")
        };
        GatewayPort {
            protocol: self.protocol,
            number,
            addresses: match why {
                Some(why) => Err(io::Error::new(ErrorKind::AlreadyExists, why)),
                None => free_addresses(number).map(with_extra),
            },
        }
    }
}

impl GatewayPort {
    /// The variable and the value that open this port, if it is free.
    pub(super) fn setting(&self) -> Option<(String, &str)> {
        Some((self.protocol.variable(), self.addresses.as_deref().ok()?))
    }

    pub(super) fn why_closed(&self) -> Option<String> {
        let error = self.addresses.as_ref().err()?;
        let why = match error.kind() {
            ErrorKind::AddrInUse => "is in use by another program".to_owned(),
            ErrorKind::AlreadyExists => error.to_string(),
            _ => format!("cannot be opened ({error})"),
        };
        let (number, Protocol { title, flag, .. }) = (self.number, self.protocol);
        Some(format!(
            "port {number} for {title} {why}: choose others with --{flag} PORT"
        ))
    }
}

/// A line for each protocol that has an open port, with the URL for its clients.
pub(super) fn urls(ports: &[&GatewayPort], is_secure: bool) -> Vec<String> {
    let line = |Protocol { title, schemes, .. }: &Protocol| {
        let open = ports
            .iter()
            .filter(|port| port.protocol.title == *title && port.addresses.is_ok());
        let numbers: Vec<_> = open.map(|port| port.number.to_string()).collect();
        let (first, others) = numbers.split_first()?;
        let url = match schemes.map(|both| both[usize::from(is_secure)]) {
            Some(scheme) => format!("{title}: {scheme}://127.0.0.1:{first}"),
            None if is_secure => format!("{title}: 127.0.0.1:{first} with TLS"),
            None => format!("{title}: 127.0.0.1:{first}"),
        };
        Some(match others {
            [] => url,
            others => format!("{url} (other nodes: {})", others.join(", ")),
        })
    };
    PROTOCOLS.iter().filter_map(line).collect()
}

/// The connection string for the first open AMQP port. The emulator's stands for no login.
pub(super) fn service_bus_line(ports: &[&GatewayPort], is_secure: bool) -> Option<String> {
    let mut open = ports.iter().filter(|port| port.protocol.flag == "amqp");
    let (number, addresses) =
        open.find_map(|port| Some((port.number, port.addresses.as_ref().ok()?)))?;
    let text = match is_secure {
        false => format!(
            "localhost:{number};SharedAccessKeyName=RootManageSharedAccessKey;SharedAccessKey=SAS_KEY_VALUE;UseDevelopmentEmulator=true;"
        ),
        true if addresses.contains(&format!(":{AMQPS_PORT}")) => {
            "localhost;SharedAccessKeyName=ID;SharedAccessKey=SECRET, from `user create NAME --access-key`".to_owned()
        }
        true => return None,
    };
    Some(format!("Service Bus clients: Endpoint=sb://{text}"))
}

/// Both loopback addresses, since `localhost` may mean either. So a port that is taken on one counts as taken.
fn free_addresses(port: u16) -> io::Result<String> {
    let v4 = SocketAddr::from((Ipv4Addr::LOCALHOST, port));
    let v6 = SocketAddr::from((Ipv6Addr::LOCALHOST, port));
    TcpListener::bind(v4)?;
    match TcpListener::bind(v6) {
        Ok(_) => Ok(format!("{v4},{v6}")),
        Err(error) if error.kind() == ErrorKind::AddrInUse => Err(error),
        // This machine has no IPv6.
        Err(_) => Ok(v4.to_string()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::args::ChosenPorts;

    fn args(base_port: u16, amqp: Option<u16>) -> Dev {
        Dev {
            nodes: 1,
            shards: 1,
            base_port,
            gateway_ports: ChosenPorts(Vec::from_iter(amqp.map(|port| (&PROTOCOLS[0], port)))),
            data_dir: "d".into(),
            demo: false,
            archive: false,
            topology: None,
            secure: false,
        }
    }

    fn first_ports(base_port: u16, amqp: Option<u16>) -> Result<Vec<u16>> {
        Ok(GatewayPorts::plan(&args(base_port, amqp))?
            .iter()
            .map(|ports| ports.first)
            .collect())
    }

    #[test]
    fn only_the_default_cluster_gets_the_usual_ports() {
        assert_eq!(
            first_ports(7400, None).unwrap(),
            [5672, 15_672, 5300, 6379, 9324, 9092, 61_616, 61_613, 1883]
        );
        assert!(first_ports(8400, None).unwrap().is_empty());
    }

    #[test]
    fn a_node_starts_without_a_usual_port_that_another_protocol_has() {
        let planned = GatewayPorts::plan(&Dev {
            nodes: 5,
            ..args(7400, None)
        })
        .unwrap();
        let stomp = planned.iter().find(|it| it.protocol.flag == "stomp");
        let why = stomp.unwrap().probe(3).why_closed().unwrap();
        assert!(
            why.contains("61616 for STOMP clients is this cluster's"),
            "{why}"
        );
    }

    #[test]
    fn a_chosen_port_must_be_free() {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
        let port = listener.local_addr().unwrap().port();
        let said = first_ports(8400, Some(port)).unwrap_err().lines().remove(0);
        assert!(
            said.contains(&format!("port {port} for RabbitMQ clients is in use")),
            "{said}"
        );
    }

    #[test]
    fn a_chosen_port_is_none_of_the_cluster_itself() {
        let said = first_ports(8400, Some(8500)).unwrap_err().lines().remove(0);
        assert!(said.contains("this cluster's port for its peers"), "{said}");
    }

    #[test]
    fn the_url_is_that_of_the_first_open_port() {
        let port = |number, addresses| GatewayPort {
            protocol: &PROTOCOLS[0],
            number,
            addresses,
        };
        let taken = port(5672, Err(ErrorKind::AddrInUse.into()));
        let [second, third] = [5673, 5674].map(|number| port(number, Ok(String::new())));
        assert_eq!(
            urls(&[&taken, &second, &third], true),
            ["RabbitMQ clients: amqps://127.0.0.1:5673 (other nodes: 5674)"]
        );
        assert!(urls(&[&taken], false).is_empty());
    }
}
