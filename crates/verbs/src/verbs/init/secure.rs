//! What `--secure` adds to the settings of new nodes: a certificate each, from a new CA or from that of the cluster that they join.

use std::time::SystemTime;

use futures::future::join_all;
use ticketrail_client::proto::TlsPolicy;
use ticketrail_tls::{Ca, Certificates, HandshakeFailure, NODE_NAME, Pem, Settings};

use super::super::certificate::{CaFolder, InUse, NodeCertificate, refused, warn_of_end};
use super::Node;
use super::cluster::Cluster;
use crate::args::{Init, Validity};
use crate::failure::{Failure, Result};
use crate::file_set::FileSet;

/// The TLS of the new nodes.
pub(super) struct Secure {
    pub(super) folder: CaFolder,
    /// One certificate for each node, in order.
    issued: Vec<NodeCertificate>,
    /// Whether TLS is required: only if the cluster is new or requires it already. Else the node would refuse its peers and their clients.
    requires: bool,
    between_nodes: bool,
}

impl Secure {
    /// Adds the files of a new CA to `files`.
    pub(super) async fn new(
        args: &Init,
        nodes: &[Node],
        cluster: Option<&Cluster>,
        files: &mut FileSet,
    ) -> Result<Self> {
        let Some(cluster) = cluster else {
            return Self::of_new_cluster(args, nodes, files);
        };
        let secure = Self::to_join(args, nodes, cluster)?;
        secure.shake_hands(cluster).await?;
        Ok(secure)
    }

    fn of_new_cluster(args: &Init, nodes: &[Node], files: &mut FileSet) -> Result<Self> {
        // Do not reuse an existing CA implicitly: two clusters that share a CA would accept each other's nodes.
        if let (None, Some(there)) = (&args.ca_dir, CaFolder::file_in(&args.to)) {
            if args.shard.is_some() {
                let text = "the nodes of a shard need the cluster's CA: add --join, or for a restore --ca-dir DIR";
                return Err(Failure::Usage(text.to_owned()));
            }
            return Err(Failure::Refused(format!(
                "`{}` already exists, and each cluster should have a CA of its own: name another directory with --to. To use this CA \
                 anyway, as for a backup that you restore, name its directory with --ca-dir",
                there.display()
            )));
        }
        let ca_dir = args.ca_dir.as_ref().unwrap_or(&args.to);
        let folder = match CaFolder::read(ca_dir)? {
            Some(folder) => folder,
            None => CaFolder::create(ca_dir, files)?,
        };
        Ok(Self {
            issued: issue(folder.current()?, nodes, &args.names)?,
            folder,
            requires: true,
            between_nodes: true,
        })
    }

    fn to_join(args: &Init, nodes: &[Node], cluster: &Cluster) -> Result<Self> {
        let (in_use, by_hand) = (&cluster.tls, by_hand(cluster));
        let ca_dir = args.ca_dir.as_ref().unwrap_or(&args.to);
        let Some(folder) = CaFolder::read(ca_dir)? else {
            return Err(in_use.without_ca(ca_dir, &by_hand).unwrap_or_else(|| {
                Failure::Refused(
                    "the nodes of this cluster have no certificates: leave out --secure, or first give them some with \
                     `ticketrail certificate create`"
                        .to_owned(),
                )
            }));
        };
        let names = [in_use.shared_names(), args.names.clone()].concat();
        Ok(Self {
            issued: issue(in_use.ca(&folder, &by_hand)?, nodes, &names)?,
            folder,
            requires: in_use.policy() == TlsPolicy::Require,
            between_nodes: !in_use.is_for_clients_alone(),
        })
    }

    /// Tries a TLS handshake with the cluster, as a new node will. The earlier checks compared only CA names, which proves nothing.
    async fn shake_hands(&self, cluster: &Cluster) -> Result {
        let Some(first) = self.issued.first() else {
            return Ok(());
        };
        let settings = Settings {
            for_clients: first.pem.pair(),
            for_nodes: None,
            ca: Some(Pem::file(self.folder.bundle_file()).map_err(refused)?),
            client_ca: None,
            node_name: self.between_nodes.then(|| NODE_NAME.to_owned()),
        };
        let connector = Certificates::new(settings).map_err(refused)?.connector();
        let members = cluster.members.iter();
        let members: Vec<_> = members.filter(|one| cluster.tls.has(one.id)).collect();
        let attempts = members.iter().map(|one| connector.connect(&one.endpoint));
        for (member, shaken) in members.iter().zip(join_all(attempts).await) {
            if let Err(error) = shaken
                && error.failure() == HandshakeFailure::Untrusted
            {
                return Err(Failure::Refused(format!(
                    "a new node would not accept node {} at {}: {error}. Name the directory of this cluster's CA with --ca-dir, or renew \
                     that node's certificate",
                    member.id, member.endpoint
                )));
            }
        }
        Ok(())
    }

    /// The `[tls]` section that ends the settings of `node`. `place` is its index among the new nodes.
    pub(super) fn text(&self, place: usize, node: &Node) -> String {
        let mut text = "\n[tls]\n".to_owned();
        if self.requires {
            text += "# Refuse clients and nodes without TLS, until `ticketrail cluster tls` sets a policy.\nrequire = true\n\n";
        }
        if self.requires && node.is_here() {
            text += "# Require TLS on loopback, too, since this node listens only there.\nplain_loopback = false\n\n";
        }
        if !self.between_nodes {
            text += "# TLS for clients only, as on the other members.\nbetween_nodes = false\n\n";
        }
        let pem = &self.issued[place].pem;
        format!(
            "\
{text}# The node reads the next three again while it runs. `ticketrail certificate renew FILE` writes new ones.
certificate = \"\"\"
{}\"\"\"

# Anyone with this key can act as a node: keep this file secret.
key = \"\"\"
{}\"\"\"

# The CA that issues the certificates of nodes.
ca = \"\"\"
{}\"\"\"
",
            pem.certificate,
            pem.key,
            self.folder.bundle()
        )
    }

    pub(super) fn expires_at(&self, place: usize) -> SystemTime {
        self.issued[place].certificate.not_after
    }

    pub(super) fn warn_of_end(&self) {
        for ca in self.folder.with_keys() {
            warn_of_end(ca, self.issued.iter().map(|new| &new.certificate));
        }
    }
}

/// Refuses nodes without certificates for a cluster that requires TLS.
pub(super) fn check_plain_join(cluster: &Cluster) -> Result {
    match cluster.tls.policy() {
        TlsPolicy::Require | TlsPolicy::RequireForClients => Err(Failure::Refused(format!(
            "this cluster requires TLS, so a new node needs a certificate\n  \
             if Ticketrail created the cluster's CA: add --secure, and run the command in the CA's directory or name that with \
             --ca-dir\n  \
             if it is your company's: {}",
            by_hand(cluster)
        ))),
        _ => Ok(()),
    }
}

/// The warning to print when the new nodes get no certificates.
pub(super) fn plain_warning(in_use: Option<&InUse>) -> &'static str {
    match in_use.is_some_and(|in_use| !in_use.is_empty()) {
        true => {
            "warning: the members have certificates, and without --secure the new nodes have none: nothing that they send is \
             encrypted, and the cluster cannot require TLS"
        }
        false => {
            "warning: without --secure nothing is encrypted. Anyone who can reach these nodes can read, publish and delete all messages, \
             and can act as a node"
        }
    }
}

fn issue(ca: &Ca, nodes: &[Node], names: &[String]) -> Result<Vec<NodeCertificate>> {
    let issue = |(place, node): (usize, &Node)| {
        NodeCertificate::of_node(ca, (node.id, &node.host), names, Validity::default(), place)
    };
    nodes.iter().enumerate().map(issue).collect()
}

/// Instructions for joining a node by hand, when this program cannot issue its certificate.
fn by_hand(cluster: &Cluster) -> String {
    format!(
        "get a certificate from that CA, for the node's host and for the members' `tls.node_name` (by default `{NODE_NAME}`). Copy a \
         member's configuration, and give the copy that certificate, the node's addresses, `node_id = {}`, and `join = \"{}\"` in place \
         of `bootstrap` and `cluster_id`",
        cluster.next_id,
        cluster.through()
    )
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use ticketrail_client::proto::{CertificateInUse, CertificateUse, NodeTls};

    use super::super::cluster::Member;
    use super::*;
    use crate::args::ChosenPorts;

    /// Makes a CA in a folder, and returns its name.
    fn ca_in(folder: &Path) -> String {
        let mut files = FileSet::default();
        let made = CaFolder::create(folder, &mut files).unwrap();
        files.write().unwrap();
        made.current().unwrap().certificate().subject.clone()
    }

    fn cluster(issuer: Option<&str>, policy: TlsPolicy, between_nodes: bool) -> Cluster {
        let used_for = match between_nodes {
            true => CertificateUse::Nodes,
            false => CertificateUse::Clients,
        };
        let tls = issuer.map(|issuer| NodeTls {
            policy: policy.into(),
            between_nodes,
            certificates: vec![CertificateInUse {
                used_for: used_for.into(),
                issuer: issuer.to_owned(),
                names: vec![NODE_NAME.to_owned()],
                ..CertificateInUse::default()
            }],
            ..NodeTls::default()
        });
        Cluster {
            id: String::new(),
            is_closed: false,
            members: vec![Member {
                id: 1,
                address: "a:7400".to_owned(),
                endpoint: "a:7400".to_owned(),
                is_up: true,
                settings: Vec::new(),
            }],
            next_id: 2,
            shard: None,
            gets_new_shard: false,
            tls: InUse(tls.map(|tls| (1, tls)).into_iter().collect()),
        }
    }

    /// The `[tls]` section generated for a node that joins `cluster`, or the error message.
    fn joining(folder: &Path, cluster: &Cluster) -> Result<toml::Table, String> {
        let args = Init {
            nodes: vec!["b".to_owned()],
            join: true,
            shard: None,
            secure: true,
            to: folder.to_owned(),
            ca_dir: None,
            names: Vec::new(),
            gateway_ports: ChosenPorts::default(),
            data_dir: "/data".into(),
        };
        let nodes = super::super::nodes(&args, Some(cluster)).unwrap();
        let secure = Secure::to_join(&args, &nodes, cluster);
        let secure = secure.map_err(|failure| failure.lines().remove(0))?;
        let settings: toml::Table = toml::from_str(&secure.text(0, &nodes[0])).unwrap();
        Ok(settings["tls"].as_table().unwrap().clone())
    }

    #[test]
    fn a_node_that_joins_is_as_strict_as_the_cluster() {
        let folder = tempfile::tempdir().unwrap();
        let ca = ca_in(folder.path());
        let ca = Some(ca.as_str());
        for (cluster, expected) in [
            (cluster(ca, TlsPolicy::Require, true), (Some(true), None)),
            (cluster(ca, TlsPolicy::AllowPlain, true), (None, None)),
            (cluster(None, TlsPolicy::AllowPlain, true), (None, None)),
            (
                cluster(ca, TlsPolicy::RequireForClients, false),
                (None, Some(false)),
            ),
        ] {
            let tls = joining(folder.path(), &cluster).unwrap();
            let flag = |name: &str| tls.get(name).and_then(toml::Value::as_bool);
            assert_eq!((flag("require"), flag("between_nodes")), expected);
            let is_required = cluster.tls.policy() != TlsPolicy::AllowPlain;
            assert_eq!(check_plain_join(&cluster).is_err(), is_required);
        }
    }

    #[test]
    fn a_node_that_joins_gets_only_the_names_that_all_members_share() {
        let member = |(id, names): (u64, &&str)| {
            let names = format!("ticketrail ticketrail-node {names}");
            let certificate = CertificateInUse {
                used_for: CertificateUse::Nodes.into(),
                names: names.split(' ').map(str::to_owned).collect(),
                ..CertificateInUse::default()
            };
            let tls = NodeTls {
                certificates: vec![certificate],
                ..NodeTls::default()
            };
            (id, tls)
        };
        let shared = |all: &[&str]| InUse((1..).zip(all).map(member).collect()).shared_names();
        assert_eq!(shared(&["a balancer"]), ["balancer"]);
        assert_eq!(shared(&["a public-a balancer", "b balancer"]), ["balancer"]);
    }

    #[test]
    fn a_node_joins_only_with_the_ca_of_the_cluster() {
        let folder = tempfile::tempdir().unwrap();
        let plain = cluster(None, TlsPolicy::AllowPlain, true);
        let of_company = cluster(Some("Example Inc"), TlsPolicy::Require, true);
        let says = |cluster, parts: &[&str]| {
            let said = joining(folder.path(), cluster).map(drop).unwrap_err();
            assert!(parts.iter().all(|part| said.contains(part)), "{said}");
        };
        says(&plain, &["have no certificates", "certificate create"]);
        let by_hand = "`node_id = 2`, and `join = \"a:7400\"`";
        says(&of_company, &["`Example Inc`, and there is no", by_hand]);
        let own = ca_in(folder.path());
        says(&of_company, &["`Example Inc`, but", &own, by_hand]);
    }
}
