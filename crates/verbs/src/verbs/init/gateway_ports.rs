//! The sections of a node's settings that open ports for the clients of other brokers.

use super::{Node, quoted_in_toml};
use crate::args::Init;

/// A setting's key, whom its address is for, and the port of a machine's first node.
type Port = (&'static str, &'static str, Option<u16>);

/// The sections with the ports that `args` ask for; empty if they ask for none.
pub(super) fn text(args: &Init, node: &Node) -> String {
    let amqp = [
        ("listen", "RabbitMQ's clients", args.amqp),
        (
            "management_listen",
            "RabbitMQ's HTTP API",
            args.amqp_management,
        ),
    ];
    let redis = [("listen", "Redis's clients", args.redis)];
    section("amqp", &amqp, node) + &section("redis", &redis, node)
}

fn section(name: &str, ports: &[Port], node: &Node) -> String {
    let lines = ports.iter().filter_map(|&(key, what, port)| {
        let port = usize::from(port?) + node.place_on_machine;
        let address = quoted_in_toml(&format!("{}:{port}", node.host));
        Some(format!("# Address for {what}.\n{key} = {address}\n"))
    });
    match lines.collect::<String>().as_str() {
        "" => String::new(),
        lines => format!("\n[{name}]\n{lines}"),
    }
}
