//! The cluster that new nodes join.

use super::super::Context;
use super::super::cluster::ask_members;
use super::quoted_in_toml;
use crate::failure::{Failure, Result};

/// Any one of them that is up is enough.
const THROUGH_MAX: usize = 5;

/// See the top of the file.
pub(super) struct Cluster {
    pub(super) members: Vec<Member>,
    /// The lowest number that no node ever had there.
    pub(super) next_id: u64,
}

/// A node that is there, or should be.
pub(super) struct Member {
    pub(super) id: u64,
    /// Where clients reach it, `host:port`.
    pub(super) address: String,
    pub(super) is_up: bool,
}

impl Cluster {
    pub(super) async fn ask(context: &Context) -> Result<Self> {
        let answers = ask_members(context).await;
        let Some(newest) = answers.newest() else {
            let error = answers.first_error().cloned();
            return Err(error.map_or_else(
                || Failure::Usage("--endpoints names no node".to_owned()),
                Failure::from,
            ));
        };
        if newest.next_node_id == 0 {
            return Err(Failure::Refused(
                "the nodes of this cluster are older than this program and do not tell which numbers are free: upgrade them first, or \
                 start the new one with `ticketrail serve --node-id ID --join`"
                    .to_owned(),
            ));
        }
        let members = answers.nodes().into_iter().filter_map(|known| {
            Some(Member {
                id: known.node_id,
                address: known.node?.client_address.clone(),
                // An empty disk that waits for its number answers, too.
                is_up: known.own.is_some_and(|own| own.commit_index > 0),
            })
        });
        Ok(Self {
            members: members.collect(),
            next_id: newest.next_node_id,
        })
    }

    /// The lines of the settings for whoever comes in here.
    pub(super) fn entrance(&self) -> String {
        let up = self.members.iter().filter(|member| member.is_up);
        let through: Vec<&str> = up
            .map(|member| member.address.as_str())
            .take(THROUGH_MAX)
            .collect();
        format!(
            "\
# Members to join through, for the very first start; later the cluster is known.
join = {}
",
            quoted_in_toml(&through.join(","))
        )
    }
}
