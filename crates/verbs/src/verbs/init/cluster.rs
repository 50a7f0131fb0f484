//! The cluster that new nodes join.

use ticketrail_client::Error;
use ticketrail_client::proto::SharedSetting;

use super::super::certificate::InUse;
use super::super::cluster::{ask_members, no_answer};
use super::super::host::quoted_address;
use super::{Node, PEERS_ABOVE, quoted_in_toml};
use crate::failure::{Failure, Result};
use crate::file_set::quoted_path;
use crate::invocation::Context;
use crate::show;

/// The maximum number of members listed in a new node's `join` setting. Only one of them has to be up.
const THROUGH_MAX: usize = 5;

/// What is known about the running cluster that new nodes join.
pub(super) struct Cluster {
    pub(super) members: Vec<Member>,
    /// The lowest node id that the cluster has never used.
    pub(super) next_id: u64,
    pub(super) tls: InUse,
    /// The cluster's id, in hexadecimal.
    pub(super) id: String,
    /// Adding a node needs a login.
    pub(super) is_closed: bool,
    /// The shard of these members, if there are several.
    pub(super) shard: Option<String>,
    /// The new nodes found a shard: they copy from these members, but do not join them.
    pub(super) gets_new_shard: bool,
}

/// A member of the cluster, whether it is up or not.
pub(super) struct Member {
    pub(super) id: u64,
    /// The member's advertised client address, as `host:port`.
    pub(super) address: String,
    /// The address at which this program reaches the member, as `host:port`.
    pub(super) endpoint: String,
    pub(super) is_up: bool,
    /// Empty if the member did not report them.
    pub(super) settings: Vec<SharedSetting>,
}

impl Cluster {
    pub(super) async fn ask(context: &Context) -> Result<Self> {
        let answers = ask_members(context).await;
        let Some(newest) = answers.newest() else {
            let needs_tls = answers.first_error().map(Error::reason) == Some("TLS_REQUIRED");
            let hint = "the new nodes need certificates, too: they get them with --secure";
            return Err(no_answer(&answers).hints(needs_tls.then_some(hint)));
        };
        if newest.next_node_id == 0 {
            return Err(Failure::Refused(
                "the nodes of this cluster are older than this binary and do not report which node ids are free: upgrade them first, or \
                 start the new one with `ticketrail serve --node-id ID --join`"
                    .to_owned(),
            ));
        }
        let members = answers.nodes().into_iter().filter_map(|known| {
            let address = known.node?.client_address.as_str();
            let asked = known.endpoint.and_then(|asked| asked.split_once("://"));
            Some(Member {
                id: known.node_id,
                address: address.to_owned(),
                endpoint: asked.map_or(address, |(_, asked)| asked).to_owned(),
                // An answer alone is not enough: a node with an empty disk that is waiting for its id answers, too.
                is_up: known.own.is_some_and(|own| own.commit_index > 0),
                settings: known
                    .own
                    .map(|own| own.shared_settings.clone())
                    .unwrap_or_default(),
            })
        });
        let rights = newest.openness.as_ref().map(|told| &told.anonymous_rights);
        let is_closed = rights.is_some_and(|rights| !rights.iter().any(|word| word == "admin"));
        Ok(Self {
            id: show::hex(&newest.cluster_id),
            is_closed,
            shard: None,
            gets_new_shard: false,
            members: members.collect(),
            next_id: newest.next_node_id,
            tls: InUse::of(&answers),
        })
    }

    /// The member whose settings new nodes copy: the oldest that has reported them.
    pub(super) fn model(&self) -> Option<&Member> {
        let mut up = self.members.iter().filter(|member| member.is_up);
        up.find(|member| !member.settings.is_empty())
    }

    /// Fails if joining needs a login. A node's only login is its certificate, so nodes without one could not add themselves.
    pub(super) fn check_open(&self, nodes: &[Node]) -> Result {
        if !self.is_closed || self.gets_new_shard {
            return Ok(());
        }
        let cluster_id = &self.id;
        let steps = nodes.iter().map(|node| {
            let (id, data_dir) = (node.id, quoted_path(&node.data_dir));
            let [client, peer] = [0, PEERS_ABOVE].map(|above| quoted_address(&node.at(above)));
            format!(
                "\n    ticketrail serve --node-id {id} --cluster-id {cluster_id} --data-dir {data_dir} --listen {client} --peer-listen {peer}\
                 \n    ticketrail cluster add {id} --peer {peer} --client {client} --wait\
                 \n    ticketrail cluster promote {id} --wait"
            )
        });
        Err(Failure::Refused(format!(
            "this cluster requires authentication (`anonymous` lacks `admin`), so a node without a certificate cannot join by itself; \
             nothing was written\n  \
             turn TLS on if it is off (docs/tls.md), and add --secure\n  \
             or start each node with `cluster_id` in place of `join`, then add and promote it as an administrator:{}",
            steps.collect::<String>()
        )))
    }

    /// The members to join through, as the setting `join` has them.
    pub(super) fn through(&self) -> String {
        let up = self.members.iter().filter(|member| member.is_up);
        let through: Vec<&str> = up
            .map(|member| member.address.as_str())
            .take(THROUGH_MAX)
            .collect();
        through.join(",")
    }

    /// Every member that is up can be reached with TLS.
    pub(super) fn has_certificates(&self) -> bool {
        let mut up = self.members.iter().filter(|member| member.is_up);
        up.all(|member| self.tls.has(member.id))
    }

    /// The lines of settings with which a node joins this cluster.
    pub(super) fn entrance(&self) -> String {
        format!(
            "\
# Members to join through, for the very first start; later the cluster is known.
join = {}
# The node refuses to start in any other cluster.
cluster_id = {}
",
            quoted_in_toml(&self.through()),
            quoted_in_toml(&self.id)
        )
    }
}
