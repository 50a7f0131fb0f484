//! `ticketrail certificate create`: certificates for nodes that have their settings already.

use std::path::{Path, PathBuf};

use serde_json::json;
use ticketrail_tls::{NODE_NAME, time_text};
use ticketrail_views::overview::Answers;

use super::super::cluster::no_answer;
use super::super::cluster::shards::{ask_each, label};
use super::super::host::{SETTINGS_FOLDER, host_and_port, install, is_here};
use super::{
    Advised, CaFolder, INSTALLED_CA, INSTALLED_NODE, InUse, NodeCertificate, to_json,
    to_use_context, warn_of_end, with_commands,
};
use crate::args::CreateCertificates;
use crate::failure::{Failure, Result};
use crate::file_set::{FileSet, Readers, in_folder, is_there, quoted_path};
use crate::invocation::Context;
use crate::show::{self, Show};

#[derive(Debug)]
struct Node {
    /// `None` in a cluster with one shard, and for `--nodes`.
    shard: Option<String>,
    id: u64,
    host: String,
    port: u16,
}

pub(super) async fn run(
    show: Show,
    context: impl FnOnce() -> Result<Context>,
    args: &CreateCertificates,
) -> Result {
    let (nodes, in_use) = match args.nodes.is_empty() {
        true => members(&context()?).await?,
        false => (named(&args.nodes)?, InUse::default()),
    };
    let otherwise = format!(
        "get a certificate for each node from that CA's own tools, with the names `{NODE_NAME}` and the node's host"
    );
    let ca_dir = args.ca_dir.as_ref().unwrap_or(&args.to);
    let mut files = FileSet::default();
    let folder = match (
        CaFolder::read(ca_dir)?,
        in_use.without_ca(ca_dir, &otherwise),
    ) {
        (Some(folder), _) => folder,
        (None, Some(refusal)) => return Err(refusal),
        (None, None) => CaFolder::create(ca_dir, &mut files)?,
    };
    let ca = in_use.ca(&folder, &otherwise)?;
    let mut made = Vec::new();
    for (place, node) in nodes.iter().enumerate() {
        let label = label(node.shard.as_deref(), node.id);
        let file = in_folder(&args.to, &format!("ticketrail-{label}.pem"));
        if is_there(&file) {
            return Err(Failure::Refused(format!(
                "`{}` already exists, and was not changed: renew it with `ticketrail certificate renew`, or name only the nodes that have \
                 no file, as in --nodes ID=HOST",
                file.display()
            )));
        }
        let own = (node.id, node.host.as_str());
        let new = NodeCertificate::of_node(ca, own, &args.names, args.validity, place)?;
        files.create(&file, new.pem.key + &new.pem.certificate, Readers::Owner);
        made.push((node, file, new.certificate));
    }
    files.write()?;

    folder.tell_if_new();
    for (node, file, certificate) in &made {
        let (next, settings) = to_install(node, file, &folder.bundle_file());
        let until = time_text(certificate.not_after);
        let mut object = to_json(file, certificate);
        let mut which = node.id.to_string();
        object["node_id"] = json!(node.id);
        if let Some(shard) = &node.shard {
            object["shard"] = json!(shard);
            which = format!("{which} of shard `{shard}`");
        }
        let what = format!("node {which} on {}, valid until {until}", node.host);
        object["ca_file"] = json!(folder.bundle_file().display().to_string());
        object["next"] = json!(next);
        object["settings"] = json!(settings.join("\n"));
        // Print the settings here only for a local node. They are the same for all remote nodes, and are printed once at the end.
        let lines = if is_here(&node.host) { settings } else { next };
        show.done(&with_commands(file, &what, &lines), &object)?;
    }
    tell_the_rest(&nodes, &folder);
    warn_of_end(ca, made.iter().map(|(.., certificate)| certificate));
    Ok(())
}

async fn members(context: &Context) -> Result<(Vec<Node>, InUse)> {
    let (mut nodes, mut in_use) = (Vec::new(), InUse::default());
    for (there, answers) in ask_each(context).await {
        nodes.extend(of_shard(there.shard(), &answers).map_err(|why| there.naming_shard(why))?);
        in_use.0.extend(InUse::of(&answers).0);
    }
    Ok((nodes, in_use))
}

fn of_shard(shard: Option<&str>, answers: &Answers) -> Result<Vec<Node>> {
    let Some(newest) = answers.newest() else {
        let failure = no_answer(answers);
        return Err(failure.hint("without a running cluster, name the nodes with --nodes"));
    };
    let nodes = newest.nodes.iter().map(|member| {
        let (host, port) = host_and_port(&member.client_address).ok_or_else(|| {
            Failure::Refused(format!(
                "node {} has the address `{}`, which is not HOST:PORT: name the nodes with --nodes",
                member.node_id, member.client_address
            ))
        })?;
        Ok(Node {
            shard: shard.map(str::to_owned),
            id: member.node_id,
            host: host.to_owned(),
            port,
        })
    });
    let nodes = nodes.collect::<Result<Vec<Node>>>()?;
    if nodes.is_empty() {
        return Err(Failure::Refused(
            "the node that answered does not belong to a cluster yet: name the nodes with --nodes"
                .to_owned(),
        ));
    }
    Ok(nodes)
}

fn named(all: &[String]) -> Result<Vec<Node>> {
    let mut nodes: Vec<Node> = Vec::new();
    for written in all.iter().map(|written| written.trim()) {
        let next_id = nodes.last().map_or(Some(1), |last| last.id.checked_add(1));
        let (id, address) = match written.split_once('=') {
            Some((id, address)) => (id.parse().ok().filter(|id| *id > 0), address),
            None => (next_id, written),
        };
        let Some((id, (host, port))) = id.zip(host_and_port(address)) else {
            return Err(Failure::Usage(format!(
                "--nodes: `{written}` must be HOST, HOST:PORT or ID=HOST, with an id from 1, and an IPv6 address in brackets: [fd00::1]"
            )));
        };
        if nodes.iter().any(|node| node.id == id) {
            return Err(Failure::Usage(format!(
                "--nodes: `{written}` would be a second node {id}: give each node its own id, as ID=HOST"
            )));
        }
        nodes.push(Node {
            shard: None,
            id,
            host: host.to_owned(),
            port,
        });
    }
    Ok(nodes)
}

/// Returns (shell commands that install a node's certificate files, lines to add to its settings).
fn to_install(node: &Node, file: &Path, bundle: &Path) -> (Vec<String>, Vec<String>) {
    if is_here(&node.host) {
        let whole = |path: &Path| std::path::absolute(path).unwrap_or_else(|_| path.to_owned());
        return (Vec::new(), settings(whole(file), whole(bundle)));
    }
    let commands = vec![
        install(&quoted_path(bundle), &node.host, INSTALLED_CA),
        install(&quoted_path(file), &node.host, INSTALLED_NODE),
    ];
    (commands, settings_of_the_service())
}

fn settings_of_the_service() -> Vec<String> {
    let folder = Path::new(SETTINGS_FOLDER);
    settings(folder.join(INSTALLED_NODE), folder.join(INSTALLED_CA))
}

fn settings(certificate: PathBuf, ca: PathBuf) -> Vec<String> {
    let value = |path: PathBuf| toml::Value::String(path.display().to_string());
    vec![
        "[tls]".to_owned(),
        format!("certificate = {}", value(certificate)),
        format!("ca = {}", value(ca)),
    ]
}

fn tell_the_rest(nodes: &[Node], folder: &CaFolder) {
    show::remark(&match nodes.iter().all(|node| is_here(&node.host)) {
        true => "then add those lines at the end of each node's configuration".to_owned(),
        false => format!(
            "then add these lines at the end of each node's configuration:\n  {}",
            settings_of_the_service().join("\n  ")
        ),
    });
    show::remark(
        "restart the nodes one at a time, each after `ticketrail cluster can-stop ID --wait`; clients without TLS still work",
    );
    let address = |node: &Node| format!("{}:{}", node.host, node.port);
    let addresses: Vec<String> = nodes.iter().map(address).collect();
    show::remark(&format!(
        "then use TLS from here, and see what is left to do:\n{}\n  ticketrail cluster tls",
        to_use_context(&addresses, folder, Advised::Running(None))
    ));
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ids(written: &str) -> Result<Vec<u64>, String> {
        let all: Vec<String> = written.split(',').map(str::to_owned).collect();
        let nodes = named(&all).map_err(|failure| failure.lines().remove(0))?;
        Ok(nodes.iter().map(|node| node.id).collect())
    }

    #[test]
    fn a_node_without_an_id_has_the_next_one() {
        assert_eq!(ids("a,5=b:7410, [::1]"), Ok(vec![1, 5, 6]));
        assert!(ids("a,1=b").unwrap_err().contains("a second node 1"));
        for wrong in ["0=a", "x=a", "1=", "http://a", "::1"] {
            assert!(ids(wrong).unwrap_err().contains("must be HOST"), "{wrong}");
        }
    }
}
