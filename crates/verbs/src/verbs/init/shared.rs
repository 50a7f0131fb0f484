//! The settings that all nodes share: the ports that flags open for the clients of other brokers, and what a joining node copies from a
//! member.

use std::collections::BTreeMap;

use ticketrail_client::proto::SharedSetting;

use super::super::cluster::settings::{differences, is_port, remark, value_of};
use super::super::host::{host_and_port, is_here};
use super::cluster::{Cluster, Member};
use super::{METRICS_ABOVE, Node, PEERS_ABOVE, machine, quoted_in_toml, signing_key};
use crate::args::Init;
use crate::show;

/// A node's lines of settings, by section. Those at the top of the file have an empty one.
#[derive(Clone, Default)]
pub(super) struct Sections(BTreeMap<String, String>);

/// The ports in use, each with its machine.
struct Taken<'a>(Vec<(&'a str, u16)>);

/// The shared settings of each of the `nodes`, without the signing key. A flag wins over a member's port.
pub(super) fn of_nodes(args: &Init, nodes: &[Node], cluster: Option<&Cluster>) -> Vec<Sections> {
    let mut taken = Taken::by(nodes, cluster);
    let mut all = Vec::new();
    for node in nodes {
        let mut sections = Sections::default();
        let mut chosen = vec![signing_key::SETTING.to_owned()];
        for &(protocol, port) in &args.gateway_ports.0 {
            let (section, key) = protocol.setting;
            let name = format!("{section}.{key}");
            let port = usize::from(port) + node.place_on_machine;
            let address = format!("{}:{port}", node.host);
            taken.add(&node.host, &address);
            let comment = format!("Address for {}.", protocol.serves);
            sections.add(&name, &comment, &quoted_in_toml(&address));
            chosen.push(name);
        }
        let copied = cluster.into_iter().flat_map(to_copy);
        for setting in copied.filter(|setting| !chosen.contains(&setting.name)) {
            let value = value_of(setting);
            let value = match value.as_str().filter(|_| is_port(&setting.name)) {
                Some(addresses) => quoted_in_toml(&taken.claim_like(addresses, node)),
                // These strings, numbers and lists are the same in JSON and TOML.
                None => value.to_string(),
            };
            sections.add(&setting.name, "As on the other members.", &value);
        }
        all.push(sections);
    }
    all
}

/// Says what joining nodes got from the members, and what they did not.
pub(super) fn tell(cluster: &Cluster) {
    let Some(model) = cluster.model() else {
        return show::remark(
            "warning: no setting was copied from the members, which report theirs only to an administrator, and only since release \
             0.5.0. Add those that they have to the new files: the ports of other protocols, the console, and `sqs.signing_key_file`",
        );
    };
    let names = to_copy(cluster).map(|setting| setting.name.as_str());
    let names: Vec<&str> = names.filter(|name| *name != signing_key::SETTING).collect();
    if !names.is_empty() {
        show::remark(&format!("as on node {}: {}", model.id, names.join(", ")));
    }
    show::remark(
        "a node's own settings are not copied: add any that you use, such as `kafka.advertise`, `tls.client_ca` or limits of memory",
    );
    let members = cluster.members.iter().filter(|member| member.is_up);
    let members = members.map(|member| (member.id, member.settings.as_slice()));
    if let Some(warning) = remark(&differences(&members.collect::<Vec<_>>())) {
        show::remark(&warning);
    }
}

fn to_copy(cluster: &Cluster) -> impl Iterator<Item = &SharedSetting> {
    let all = cluster
        .model()
        .into_iter()
        .flat_map(|model| &model.settings);
    all.filter(|setting| !setting.is_default)
}

impl Sections {
    /// Adds the setting `name`, such as `redis.listen`. `value` is TOML.
    pub(super) fn add(&mut self, name: &str, comment: &str, value: &str) {
        let (section, key) = name.split_once('.').unwrap_or(("", name));
        let lines = self.0.entry(section.to_owned()).or_default();
        *lines += &format!("# {comment}\n{key} = {value}\n");
    }

    /// The lines for the place before the file's first section.
    pub(super) fn text(&self) -> String {
        let with_title = |(section, lines): (&String, &String)| match section.as_str() {
            "" => format!("\n{lines}"),
            _ => format!("\n[{section}]\n{lines}"),
        };
        self.0.iter().map(with_title).collect()
    }
}

impl<'a> Taken<'a> {
    fn by(nodes: &'a [Node], cluster: Option<&'a Cluster>) -> Self {
        let mut taken = Self(Vec::new());
        for node in nodes {
            for above in [0, PEERS_ABOVE, METRICS_ABOVE] {
                taken.add(&node.host, &node.at(above));
            }
        }
        let members = cluster.into_iter().flat_map(|cluster| &cluster.members);
        for member in members.filter(|member| member.is_up) {
            taken.add_member(member);
        }
        taken
    }

    fn add_member(&mut self, member: &'a Member) {
        let (host, _) = member.address.rsplit_once(':').unwrap_or_default();
        self.add(host, &member.address);
        for setting in member.settings.iter().filter(|one| is_port(&one.name)) {
            self.add(host, value_of(setting).as_str().unwrap_or_default());
        }
    }

    /// Records the ports of a list of addresses.
    fn add(&mut self, host: &'a str, addresses: &str) {
        let ports = addresses.split(',').filter_map(host_and_port);
        self.0.extend(ports.map(|(_, port)| (machine(host), port)));
    }

    /// The node's addresses for a port that a member has at `addresses`. A port that is taken on its machine gives way to the next one.
    fn claim_like(&mut self, addresses: &str, node: &'a Node) -> String {
        let mut own: Vec<String> = Vec::new();
        for written in addresses.split(',') {
            let address = host_and_port(written).map_or_else(
                || written.to_owned(),
                |(host, first)| {
                    // A port that the members keep on loopback must not be opened to the network.
                    let is_kept =
                        ["0.0.0.0", "[::]"].contains(&host) || (is_here(host) && !node.is_here());
                    let host = if is_kept { host } else { node.host.as_str() };
                    let is_free = |port: &u16| !self.0.contains(&(machine(&node.host), *port));
                    format!(
                        "{host}:{}",
                        (first..=u16::MAX).find(is_free).unwrap_or(first)
                    )
                },
            );
            if !own.contains(&address) {
                own.push(address);
            }
        }
        let own = own.join(",");
        self.add(&node.host, &own);
        own
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_gets_its_own_host_and_a_free_port_but_no_wider_reach() {
        let node = Node {
            id: 2,
            host: "b".to_owned(),
            port: 7_400,
            replaces: None,
            place_on_machine: 0,
            data_dir: "data".into(),
            file: "file".into(),
        };
        let mut taken = Taken(vec![("a", 5_672), ("b", 6_379)]);
        for (of_member, expected) in [
            ("a:5672,10.0.0.1:5672", "b:5672"),
            ("a:6379", "b:6380"),
            ("127.0.0.1:7490,[::1]:7490", "127.0.0.1:7490,[::1]:7490"),
            ("0.0.0.0:9092", "0.0.0.0:9092"),
        ] {
            assert_eq!(taken.claim_like(of_member, &node), expected);
        }
    }
}
