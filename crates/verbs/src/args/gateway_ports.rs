//! The ports for the clients of other brokers: one table, from which `dev` and `init` take their flags and settings.

use clap::{Arg, ArgMatches, Args, Command, Error, FromArgMatches, value_parser};

/// A protocol that nodes can serve beside gRPC.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Protocol {
    /// The flag of `dev` and `init` that chooses its ports, without the dashes.
    pub(crate) flag: &'static str,
    /// What messages and the banner of `dev` call it.
    pub(crate) title: &'static str,
    /// What its port serves, for help and comments.
    pub(crate) serves: &'static str,
    /// Its URL schemes, without and with TLS. `None` if its clients take a bare address.
    pub(crate) schemes: Option<[&'static str; 2]>,
    /// The port at which its clients look by default.
    pub(crate) usual_port: u16,
    /// The section and the key of the setting that opens it.
    pub(crate) setting: (&'static str, &'static str),
}

/// The protocols of one section stand together.
pub(crate) static PROTOCOLS: [Protocol; 9] = [
    Protocol {
        flag: "amqp",
        title: "RabbitMQ clients",
        serves: "the clients of RabbitMQ and Service Bus (AMQP 0-9-1 and 1.0)",
        schemes: Some(["amqp", "amqps"]),
        usual_port: 5672,
        setting: ("amqp", "listen"),
    },
    Protocol {
        flag: "amqp-management",
        title: "RabbitMQ's HTTP API",
        serves: "a part of RabbitMQ's HTTP API",
        schemes: Some(["http", "https"]),
        usual_port: 15_672,
        setting: ("amqp", "management_listen"),
    },
    Protocol {
        flag: "servicebus",
        title: "Service Bus administration",
        serves: "the administration API of Service Bus",
        schemes: Some(["http", "https"]),
        usual_port: 5300,
        setting: ("amqp", "servicebus_listen"),
    },
    Protocol {
        flag: "redis",
        title: "Redis clients",
        serves: "Redis's lists and streams",
        schemes: Some(["redis", "rediss"]),
        usual_port: 6379,
        setting: ("redis", "listen"),
    },
    Protocol {
        flag: "sqs",
        title: "SQS and SNS clients",
        serves: "the clients of Amazon SQS and SNS",
        schemes: Some(["http", "https"]),
        usual_port: 9324,
        setting: ("sqs", "listen"),
    },
    Protocol {
        flag: "kafka",
        title: "Kafka clients",
        serves: "Kafka's clients",
        schemes: None,
        usual_port: 9092,
        setting: ("kafka", "listen"),
    },
    Protocol {
        flag: "activemq",
        title: "ActiveMQ clients",
        serves: "ActiveMQ's Java client (OpenWire)",
        schemes: Some(["tcp", "ssl"]),
        usual_port: 61_616,
        setting: ("activemq", "listen"),
    },
    Protocol {
        flag: "stomp",
        title: "STOMP clients",
        serves: "the clients of STOMP",
        schemes: None,
        usual_port: 61_613,
        setting: ("activemq", "stomp_listen"),
    },
    Protocol {
        flag: "mqtt",
        title: "MQTT clients",
        serves: "the clients of MQTT 3.1 and 3.1.1",
        schemes: Some(["mqtt", "mqtts"]),
        usual_port: 1883,
        setting: ("activemq", "mqtt_listen"),
    },
];

/// Leaves room for the ports of further nodes.
const PORT_MAX: i64 = 65_500;

impl Protocol {
    /// The variable that gives a node its addresses.
    pub(crate) fn variable(&self) -> String {
        let (section, key) = self.setting;
        format!("TICKETRAIL_{section}_{key}").to_uppercase()
    }
}

/// The ports that flags name, in the order of [`PROTOCOLS`]. The flags of `dev` have other bounds and help than those of `init`.
#[derive(Debug, Clone, Default)]
pub(crate) struct ChosenPorts<const OF_DEV: bool>(pub(crate) Vec<(&'static Protocol, u16)>);

impl<const OF_DEV: bool> ChosenPorts<OF_DEV> {
    pub(crate) fn of(&self, protocol: &Protocol) -> Option<u16> {
        let found = self.0.iter().find(|(chosen, _)| *chosen == protocol);
        found.map(|(_, port)| *port)
    }

    fn flag(protocol: &Protocol) -> Arg {
        let (serves, usual) = (protocol.serves, protocol.usual_port);
        let help = match OF_DEV {
            true => format!(
                "Serve {serves}. Node i uses this port + i - 1 [default: {usual}, or off with another --base-port]"
            ),
            false => format!(
                "Serve {serves} on this port, usually {usual}. Further nodes on one machine get the next ports"
            ),
        };
        let port_min = if OF_DEV { 1024 } else { 1 };
        Arg::new(protocol.flag)
            .long(protocol.flag)
            .value_name("PORT")
            .value_parser(value_parser!(u16).range(port_min..=PORT_MAX))
            .help(help)
    }
}

impl<const OF_DEV: bool> Args for ChosenPorts<OF_DEV> {
    fn augment_args(command: Command) -> Command {
        command.args(PROTOCOLS.iter().map(Self::flag))
    }

    fn augment_args_for_update(command: Command) -> Command {
        Self::augment_args(command)
    }
}

impl<const OF_DEV: bool> FromArgMatches for ChosenPorts<OF_DEV> {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, Error> {
        let chosen = PROTOCOLS
            .iter()
            .filter_map(|protocol| Some((protocol, *matches.get_one::<u16>(protocol.flag)?)));
        Ok(Self(chosen.collect()))
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), Error> {
        *self = Self::from_arg_matches(matches)?;
        Ok(())
    }
}
