//! `ticketrail init`: writes a settings file for each new node.

mod cluster;
mod first_admin;
pub(super) mod local;
mod secure;
mod service;
mod shard;
mod shared;
pub(super) mod signing_key;

use std::collections::BTreeMap;
use std::path::PathBuf;

use serde_json::json;

use self::cluster::{Cluster, Member};
use self::first_admin::FirstAdmin;
use self::secure::Secure;
use self::signing_key::SigningKeyFile;
use super::certificate::{Advised, time_for_programs, to_use_context, with_commands};
use super::cluster::shards::advice_for;
use super::host::{host_and_port, is_here, quoted_address};
use crate::args::Init;
use crate::failure::{Failure, Result};
use crate::file_set::{FileSet, Readers, in_folder, quoted_path};
use crate::invocation::Context;
use crate::server::Server;
use crate::show;

/// The port offsets are the same as in `ticketrail dev`.
const PEERS_ABOVE: u16 = 100;
const METRICS_ABOVE: u16 = 200;
const PORT_MAX: u16 = u16::MAX - METRICS_ABOVE;
/// The maximum number of nodes per `init`, since each voter slows down confirmations. More can be added with `--join`.
const NODES_MAX: usize = 9;

struct Node {
    id: u64,
    host: String,
    port: u16,
    /// The node that was at this address before.
    replaces: Option<u64>,
    /// How many other nodes already use the same machine.
    place_on_machine: usize,
    data_dir: PathBuf,
    file: PathBuf,
}

impl Node {
    fn at(&self, above: u16) -> String {
        format!("{}:{}", self.host, self.port + above)
    }

    fn is_here(&self) -> bool {
        is_here(&self.host)
    }
}

fn machine(host: &str) -> &str {
    if is_here(host) { "localhost" } else { host }
}

pub(super) async fn run(context: &Context, args: &Init, server: Server) -> Result {
    let show = context.show;
    let cluster = match args.join {
        true => Some(shard::ask(context, args).await?),
        false => None,
    };
    let nodes = nodes(args, cluster.as_ref())?;
    let joined = cluster.as_ref().filter(|it| !it.gets_new_shard);
    let entrance = joined.map_or_else(|| first_members(&nodes), Cluster::entrance);
    let entrance = entrance + &shard::setting(args);
    let mut files = FileSet::default();
    let secure = match (args.secure, &cluster) {
        (true, _) => Some(Secure::new(args, &nodes, cluster.as_ref(), &mut files).await?),
        (false, Some(cluster)) => {
            secure::check_plain_join(cluster)?;
            cluster.check_open(&nodes)?;
            None
        }
        (false, None) => None,
    };
    let admin = (args.secure && !args.join && shard::name(args).is_none())
        .then(|| FirstAdmin::create(&args.to, server.new_token, &mut files));
    let signing_key = SigningKeyFile::for_nodes(args, cluster.as_ref(), server, &mut files);
    let shared = shared::of_nodes(args, &nodes, cluster.as_ref());
    for (place, node) in nodes.iter().enumerate() {
        let settings = |signing_key: Option<&SigningKeyFile>| {
            let mut sections = shared[place].clone();
            if let Some(key) = signing_key {
                key.add_to(&mut sections, node);
            }
            let mut all = text(node, &format!("{entrance}{}", sections.text()));
            all.extend(admin.as_ref().map(FirstAdmin::text));
            all.extend(secure.as_ref().map(|secure| secure.text(place, node)));
            all
        };
        // The key is not yet where the node will look for it.
        (server.check_config)(&settings(None))?;
        let readers = match args.secure {
            true => Readers::Owner,
            false => Readers::Anybody,
        };
        files.create(&node.file, settings(signing_key.as_ref()), readers);
    }
    files.write()?;
    if let Some(secure) = &secure {
        secure.folder.tell_if_new();
    }
    if let Some(admin) = &admin {
        admin.tell();
        SigningKeyFile::tell(args);
    }
    if let Some(cluster) = &cluster {
        shared::tell(cluster);
    }
    for (place, node) in nodes.iter().enumerate() {
        let file = quoted_path(&node.file);
        let copy = signing_key.as_ref().and_then(|key| key.command(node));
        let next = next(
            node,
            &file,
            args.secure,
            joined.and_then(|it| it.shard.as_deref()),
        );
        let next = Vec::from_iter(copy.into_iter().chain(next));
        let instead = node.replaces.map(|lost| {
            format!(", instead of node {lost}, which does not answer: only if its disk is lost")
        });
        let what = format!("node {} on {}", node.id, node.host) + &instead.unwrap_or_default();
        let sentence = with_commands(&node.file, &what, &next);
        let mut object = json!({
            "node_id": node.id,
            "file": node.file,
            "listen": node.at(0),
            "replaces_node_id": node.replaces,
            "next": next,
        });
        if let Some(secure) = &secure {
            object["ca_file"] = json!(secure.folder.bundle_file().display().to_string());
            object["expires_at"] = time_for_programs(secure.expires_at(place));
        }
        if let Some(admin) = &admin {
            object["token_file"] = json!(admin.token_file.display().to_string());
        }
        show.done(&sentence, &object)?;
    }
    let advised = match args.join {
        true => Advised::Running(context.global.context.as_deref()),
        false => Advised::New(admin.as_ref().map(|admin| admin.token_file.as_path())),
    };
    let founded = shard::name(args).filter(|_| joined.is_none());
    match founded {
        Some(name) => show::remark(&shard::how_to_add(name, &nodes[0])),
        None => show::remark(&how_to_reach(&nodes, joined, secure.as_ref(), advised)),
    }
    warn(&nodes, joined, cluster.as_ref(), secure.as_ref());
    Ok(())
}

/// The addresses of the members that stay, and of the new nodes.
fn endpoints(nodes: &[Node], joined: Option<&Cluster>) -> Vec<String> {
    let members = joined.iter().flat_map(|cluster| &cluster.members);
    let stays = |member: &&Member| nodes.iter().all(|node| node.replaces != Some(member.id));
    let staying = members.filter(stays).map(|member| member.address.clone());
    staying.chain(nodes.iter().map(|node| node.at(0))).collect()
}

fn how_to_reach(
    nodes: &[Node],
    cluster: Option<&Cluster>,
    secure: Option<&Secure>,
    advised: Advised<'_>,
) -> String {
    let endpoints = endpoints(nodes, cluster);
    let to_reach = match secure.filter(|_| cluster.is_none_or(Cluster::has_certificates)) {
        Some(secure) => to_use_context(&endpoints, &secure.folder, advised),
        None => format!(
            "  export TICKETRAIL_ENDPOINTS={}",
            quoted_address(&endpoints.join(","))
        ),
    };
    format!("then, from anywhere that reaches them:\n{to_reach}\n  ticketrail health --wait")
}

fn warn(
    nodes: &[Node],
    joined: Option<&Cluster>,
    cluster: Option<&Cluster>,
    secure: Option<&Secure>,
) {
    for node in nodes
        .iter()
        .filter(|node| node.place_on_machine > 0 && !node.is_here())
    {
        show::remark(&format!(
            "warning: node {} is not the only one on {}, and the package has one service: its commands would replace the other node's \
             configuration. Give it a file and a copy of the service under other names",
            node.id, node.host
        ));
    }
    let count = endpoints(nodes, joined).len();
    if count.is_multiple_of(2) {
        show::remark(&format!(
            "warning: {count} nodes tolerate no more losses than {}; an odd number is better",
            count - 1
        ));
    }
    match secure {
        Some(secure) => secure.warn_of_end(),
        None => show::remark(secure::plain_warning(cluster.map(|cluster| &cluster.tls))),
    }
}

/// The lines of the settings for the first members of a new cluster.
fn first_members(nodes: &[Node]) -> String {
    let members = nodes.iter().map(|node| {
        let (peer, client) = (node.at(PEERS_ABOVE), node.at(0));
        format!("{}={peer}@{client}", node.id)
    });
    let members = members.collect::<Vec<_>>().join(",");
    // Use a random cluster id, since the same machines may have served another cluster before.
    let cluster_id = format!("{:032x}", rand::random::<u128>().max(1));
    format!(
        "\
# The first members and the cluster's id. They must be the same on each member, and are read only at the first start.
bootstrap = {}
cluster_id = {}
",
        quoted_in_toml(&members),
        quoted_in_toml(&cluster_id),
    )
}

fn quoted_in_toml(text: &str) -> String {
    toml::Value::String(text.to_owned()).to_string()
}

/// The commands that start a node with the settings `file`: `ticketrail serve` if it is local, else those for the packaged service.
fn next(node: &Node, file: &str, has_key: bool, shard: Option<&str>) -> Vec<String> {
    let start = match node.is_here() {
        true => vec![format!("ticketrail serve --config {file}")],
        false => service::commands(node, file, has_key),
    };
    // The old node is removed only once the new one is a voter.
    let then = node.replaces.map(|lost| {
        let commands = format!(
            "ticketrail cluster promote {} --wait --timeout 24h && ticketrail cluster remove {lost}",
            node.id
        );
        shard.map_or(commands.clone(), |it| advice_for(it, &commands))
    });
    start.into_iter().chain(then).collect()
}

fn nodes(args: &Init, cluster: Option<&Cluster>) -> Result<Vec<Node>> {
    let usage = |text: String| Failure::Usage(format!("--nodes: {text}"));
    if args.nodes.len() > NODES_MAX {
        return Err(usage(format!(
            "{} are too many for a new cluster: name up to {NODES_MAX}, and add the others with `ticketrail serve --join`",
            args.nodes.len()
        )));
    }
    // Nodes on one machine need a folder each.
    let mut on_host: BTreeMap<&str, usize> = BTreeMap::new();
    let members = cluster.map_or(&[][..], |cluster| &cluster.members);
    for member in members.iter().filter(|member| member.is_up) {
        let (host, _) = member.address.rsplit_once(':').unwrap_or_default();
        *on_host.entry(machine(host)).or_default() += 1;
    }
    let joined = cluster.filter(|it| !it.gets_new_shard);
    let first_id = joined.map_or(1, |cluster| cluster.next_id);
    let mut nodes: Vec<Node> = Vec::new();
    for (place, written) in args.nodes.iter().enumerate() {
        let written = written.trim();
        let address = host_and_port(written).filter(|(_, port)| *port <= PORT_MAX);
        let (host, port) = address.ok_or_else(|| {
            usage(format!(
                "`{written}` must be HOST or HOST:PORT, with a port up to {PORT_MAX}, and an IPv6 address in brackets: [fd00::1]"
            ))
        })?;
        if let Some(same) = nodes
            .iter()
            .find(|node| node.host == host && node.port == port)
        {
            return Err(usage(format!(
                "`{written}` is already node {}: name each machine once, or give nodes on one machine other ports",
                same.id
            )));
        }
        let address = format!("{host}:{port}");
        let there = members.iter().find(|member| member.address == address);
        if let Some(up) = there.filter(|member| member.is_up) {
            return Err(usage(format!(
                "`{written}` is node {} of this cluster, and answers: name other machines, or other ports",
                up.id
            )));
        }
        let count = on_host.entry(machine(host)).or_default();
        *count += 1;
        let id = first_id + place as u64;
        let label = super::cluster::shards::label(args.shard.as_deref(), id);
        let data_dir = match *count {
            1 => args.data_dir.clone(),
            _ => PathBuf::from(format!("{}-{label}", args.data_dir.display())),
        };
        nodes.push(Node {
            id,
            host: host.to_owned(),
            port,
            replaces: joined.and(there).map(|lost| lost.id),
            place_on_machine: *count - 1,
            data_dir,
            file: in_folder(&args.to, &format!("ticketrail-{label}.toml")),
        });
    }
    Ok(nodes)
}

/// `more` has the settings that follow `data_dir`, and may end with sections.
fn text(node: &Node, more: &str) -> String {
    format!(
        "\
# Configuration of one node, for `ticketrail serve --config FILE`. Changes apply at the next start.

# This node's id. Never reuse it after its disk is lost.
node_id = {id}

# Address for clients.
listen = {listen}

# Address for the other nodes. Keep it away from clients: peers are trusted.
peer_listen = {peers}

# Data directory. Exclude it from automatic snapshots (btrfs): they take space, and are not a backup.
# The package's service can write only to /var/lib/ticketrail; another directory needs the drop-in that `ticketrail init --data-dir` prints.
data_dir = {data_dir}

{more}
[metrics]
# Address of /metrics, /healthz and /readyz. It shows queue names, so keep it away from clients.
listen = {metrics}
",
        id = node.id,
        listen = quoted_in_toml(&node.at(0)),
        peers = quoted_in_toml(&node.at(PEERS_ABOVE)),
        data_dir = quoted_in_toml(&node.data_dir.display().to_string()),
        metrics = quoted_in_toml(&node.at(METRICS_ABOVE)),
    )
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::super::certificate::InUse;
    use super::*;
    use crate::args::ChosenPorts;

    fn beside(members: &[&str], nodes: &[&str]) -> Result<Vec<Node>, String> {
        let args = Init {
            nodes: nodes.iter().map(|&node| node.to_owned()).collect(),
            to: PathBuf::from("."),
            data_dir: PathBuf::from("/data"),
            join: !members.is_empty(),
            shard: None,
            secure: false,
            ca_dir: None,
            names: Vec::new(),
            gateway_ports: ChosenPorts::default(),
        };
        let member = |(id, &address): (u64, &&str)| Member {
            id,
            address: address.trim_start_matches("lost ").to_owned(),
            endpoint: String::new(),
            is_up: !address.starts_with("lost "),
            settings: Vec::new(),
        };
        let cluster = Cluster {
            id: String::new(),
            is_closed: false,
            shard: None,
            gets_new_shard: false,
            members: (1..).zip(members).map(member).collect(),
            next_id: members.len() as u64 + 1,
            tls: InUse::default(),
        };
        super::nodes(&args, args.join.then_some(&cluster))
            .map_err(|failure| failure.lines().remove(0))
    }

    fn of(nodes: &[&str]) -> Result<Vec<Node>, String> {
        beside(&[], nodes)
    }

    #[test]
    fn each_machine_is_a_node() {
        let nodes = of(&["10.0.0.1", " b", "b:7410", "[::1]:7420"]).unwrap();
        let told = nodes
            .iter()
            .map(|node| (node.at(0), node.at(METRICS_ABOVE)));
        let expected = [
            ("10.0.0.1:7400", "10.0.0.1:7600"),
            ("b:7400", "b:7600"),
            ("b:7410", "b:7610"),
            ("[::1]:7420", "[::1]:7620"),
        ];
        let expected = expected.map(|(a, b)| (a.to_owned(), b.to_owned()));
        assert_eq!(told.collect::<Vec<_>>(), expected);
        assert_eq!(nodes[1].data_dir, Path::new("/data"));
        assert_eq!(nodes[2].data_dir, Path::new("/data-3"));
        let here = of(&["127.0.0.1", "127.0.0.2"]).unwrap();
        assert_ne!(here[0].data_dir, here[1].data_dir);
    }

    #[test]
    fn who_joins_has_the_next_number_and_a_folder_of_its_own() {
        let members = ["127.0.0.1:7400", "b:7400"];
        let nodes = beside(&members, &["127.0.0.2", "b:7410", "c"]).unwrap();
        let told = nodes.iter().map(|node| (node.id, node.data_dir.to_str()));
        let expected = [(3, "/data-3"), (4, "/data-4"), (5, "/data")];
        assert_eq!(
            told.collect::<Vec<_>>(),
            expected.map(|(id, folder)| (id, Some(folder)))
        );
        let refused = beside(&members, &["b"]).map(drop).unwrap_err();
        assert!(refused.contains("node 2 of this cluster"), "{refused}");
    }

    #[test]
    fn a_lost_disk_is_replaced_where_it_was() {
        let nodes = beside(&["a:7400", "lost b:7400"], &["b"]).unwrap();
        assert_eq!((nodes[0].id, nodes[0].replaces), (3, Some(2)));
        assert_eq!(nodes[0].data_dir, Path::new("/data"));
        let next = next(&nodes[0], "file", false, None);
        assert_eq!(
            next[4..],
            ["ticketrail cluster promote 3 --wait --timeout 24h && ticketrail cluster remove 2"]
        );
    }

    #[test]
    fn what_is_no_machine_is_named() {
        for wrong in [
            "", "a:b", "a:0", "a:65500", "a b", "http://a", "::1", "[::1",
        ] {
            let refused = of(&["x", wrong]).map(drop).unwrap_err();
            assert!(
                refused.contains(&format!("`{wrong}` must be HOST")),
                "{refused}"
            );
        }
        let twice = of(&["a", "a:7400"]).map(drop).unwrap_err();
        assert!(twice.contains("already node 1"), "{twice}");
        assert!(of(&["a"; 10]).is_err());
    }
}
