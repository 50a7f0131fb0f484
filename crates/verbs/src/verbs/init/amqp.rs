//! The section `[amqp]` of a node's settings.

use super::{Node, quoted_in_toml};
use crate::args::Init;

/// The section with the ports that `args` ask for; empty if they ask for none.
pub(super) fn text(args: &Init, node: &Node) -> String {
    let settings = [
        ("listen", "RabbitMQ's clients", args.amqp),
        (
            "management_listen",
            "RabbitMQ's HTTP API",
            args.amqp_management,
        ),
    ];
    let lines = settings.into_iter().filter_map(|(key, what, port)| {
        let port = usize::from(port?) + node.place_on_machine;
        let address = quoted_in_toml(&format!("{}:{port}", node.host));
        Some(format!("# Address for {what}.\n{key} = {address}\n"))
    });
    match lines.collect::<String>().as_str() {
        "" => String::new(),
        lines => format!("\n[amqp]\n{lines}"),
    }
}
