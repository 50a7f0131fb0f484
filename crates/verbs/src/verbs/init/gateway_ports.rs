//! The sections of a node's settings that open ports for the clients of other brokers.

use super::signing_key::{self, SigningKeyFile};
use super::{Node, quoted_in_toml};
use crate::args::Init;

/// The sections with the ports that `args` ask for; empty if they ask for none.
pub(super) fn text(args: &Init, node: &Node, signing_key: Option<&SigningKeyFile>) -> String {
    let (mut text, mut last_section) = (String::new(), "");
    for &(protocol, port) in &args.gateway_ports.0 {
        let (section, key) = protocol.setting;
        if section != last_section {
            text += &format!("\n[{section}]\n");
            last_section = section;
        }
        let port = usize::from(port) + node.place_on_machine;
        let address = quoted_in_toml(&format!("{}:{port}", node.host));
        text += &format!("# Address for {}.\n{key} = {address}\n", protocol.serves);
        if section == signing_key::SECTION {
            text.extend(signing_key.map(|file| file.text(node)));
        }
    }
    text
}
