//! The endpoints' responses to `GetCluster`, and the status of each node derived from them.

use std::collections::BTreeMap;

use ticketrail_api::v1::{GetClusterResponse, Node, PublishesRefused};

use super::node::KnownNode;
use crate::error::{Error, Result};
use crate::transport::endpoints::address_of;

/// What one endpoint answered.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct Answer {
    /// The endpoint, `http://host:port` or `https://host:port`.
    pub endpoint: String,
    /// The cluster as the node there sees it, or why there is no answer.
    pub answer: Result<GetClusterResponse>,
}

/// What each endpoint answered.
#[derive(Debug, Clone)]
pub struct Answers(pub(super) Vec<Answer>);

impl Answers {
    /// Answers and failures, in the order of the endpoints.
    pub fn iter(&self) -> impl Iterator<Item = &Answer> {
        self.0.iter()
    }

    /// Each answering node's view of the cluster.
    pub fn seen(&self) -> impl Iterator<Item = &GetClusterResponse> {
        self.iter().filter_map(|one| one.answer.as_ref().ok())
    }

    /// Why publishes are refused, if any node reports that. The report of the node with the shortage is preferred.
    pub fn publishes_refused(&self) -> Option<&PublishesRefused> {
        let refusing = || {
            let seen = self.seen();
            seen.filter_map(|seen| Some((seen.answering_node_id, seen.publishes_refused.as_ref()?)))
        };
        let of_itself = refusing().find(|(node, refused)| refused.short_node_id == *node);
        of_itself
            .or_else(|| refusing().next())
            .map(|(_, refused)| refused)
    }

    /// The error of the first endpoint that failed. A refusal takes precedence over an unreachable node.
    pub fn first_error(&self) -> Option<&Error> {
        let errors = self.iter().filter_map(|one| one.answer.as_ref().err());
        errors.min_by_key(|error| error.is_silence())
    }

    /// The response of the most up-to-date node, by term, then commit index, then applied index.
    pub fn newest(&self) -> Option<&GetClusterResponse> {
        self.seen()
            .max_by_key(|seen| (seen.term, seen.commit_index, seen.applied_index))
    }

    /// The members listed by the most up-to-date node, plus any other node that answered, sorted by id.
    pub fn nodes(&self) -> Vec<KnownNode<'_>> {
        let mut nodes: BTreeMap<u64, KnownNode> = BTreeMap::new();
        for node in self.newest().into_iter().flat_map(|newest| &newest.nodes) {
            let known = nodes.entry(node.node_id).or_default();
            known.node_id = node.node_id;
            known.node = Some(node);
        }
        for one in self.iter() {
            if let Ok(seen) = &one.answer {
                let known = nodes.entry(seen.answering_node_id).or_default();
                known.node_id = seen.answering_node_id;
                known.own = Some(seen);
                known.endpoint = Some(&one.endpoint);
            }
        }
        for one in self.iter() {
            let address = address_of(&one.endpoint);
            let named = nodes.values_mut().find(|known| {
                known.own.is_none()
                    && known
                        .node
                        .is_some_and(|node| node.client_address == address)
            });
            if let (Some(known), Err(error)) = (named, &one.answer) {
                known.error = Some(error);
                known.endpoint = Some(&one.endpoint);
            }
        }
        for known in nodes.values_mut().filter(|known| known.error.is_none()) {
            known.why_not_well = self.why_not_well(known.node_id);
        }
        nodes.into_values().collect()
    }

    /// Why a node is unhealthy, as the node itself reports it, or else its leader.
    pub fn why_not_well(&self, node_id: u64) -> Option<&str> {
        let own = self.seen().filter(|seen| seen.answering_node_id == node_id);
        let found = self.by_leader(node_id).map(|node| &node.leader_finding);
        let mut said = own.map(|seen| &seen.why_not_well).chain(found);
        said.find(|why| !why.is_empty()).map(String::as_str)
    }

    /// How many entries of the leader's log the node is not known to have; `None` if no leader answered.
    pub fn lag_entries(&self, node_id: u64) -> Option<u64> {
        self.by_leader(node_id)?.lag_entries
    }

    /// A member, as the newest leader that answered sees it.
    fn by_leader(&self, node_id: u64) -> Option<&Node> {
        let of_leader = self
            .seen()
            .filter(|seen| seen.leader_node_id == seen.answering_node_id);
        let newest = of_leader.max_by_key(|seen| seen.term)?;
        newest.nodes.iter().find(|node| node.node_id == node_id)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::error::CONNECT_FAILED;
    use crate::overview::NodeState;
    use ticketrail_api::v1::NodeRole;
    use tonic::Code;

    /// Builds the response of node `id` in `term`: a cluster of three members, led by the first.
    fn seen(id: u64, term: u64) -> GetClusterResponse {
        let node = |node_id| Node {
            node_id,
            client_address: format!("n{node_id}:7400"),
            role: match node_id {
                1 => NodeRole::Leader.into(),
                _ => NodeRole::Follower.into(),
            },
            lag_entries: (id == 1).then_some(10 * node_id),
            ..Default::default()
        };
        GetClusterResponse {
            answering_node_id: id,
            leader_node_id: 1,
            term,
            nodes: (1..=3).map(node).collect(),
            ..Default::default()
        }
    }

    fn answer(endpoint: &str, answer: Result<GetClusterResponse>) -> Answer {
        Answer {
            endpoint: endpoint.to_owned(),
            answer,
        }
    }

    fn refused() -> Error {
        Error::new(Code::Unavailable, CONNECT_FAILED, "nobody is there")
    }

    #[test]
    fn a_node_is_up_down_or_was_not_asked() {
        let answers = Answers(vec![
            answer("http://n2:7400", Err(refused())),
            // This node is reached by another name than the one that it advertises.
            answer("http://localhost:7400", Ok(seen(1, 5))),
        ]);
        let nodes = answers.nodes();
        let told = nodes
            .iter()
            .map(|node| (node.node_id, node.endpoint, node.role()));
        assert_eq!(
            told.collect::<Vec<_>>(),
            [
                (1, Some("http://localhost:7400"), NodeRole::Leader),
                (2, Some("http://n2:7400"), NodeRole::Follower),
                (3, None, NodeRole::Follower),
            ]
        );
        assert!(matches!(nodes[0].state(), NodeState::Up));
        assert!(matches!(nodes[1].state(), NodeState::Down(_)));
        assert!(matches!(nodes[2].state(), NodeState::NotAsked));
        assert_eq!(answers.lag_entries(3), Some(30));
    }

    #[test]
    fn the_newest_term_is_believed_and_no_answer_tells_nothing() {
        // Node 4 was removed from the cluster, but does not know that, and still thinks that it is the leader.
        let mut old = seen(4, 5);
        old.leader_node_id = 4;
        let answers = Answers(vec![
            answer("http://n4:7400", Ok(old)),
            answer("http://n2:7400", Ok(seen(2, 6))),
        ]);
        assert_eq!(answers.newest().map(|seen| seen.term), Some(6));
        let nodes = answers.nodes();
        assert_eq!(nodes.len(), 4);
        assert!(nodes[3].node.is_none() && nodes[3].own.is_some());
        let nobody = Answers(vec![answer("http://n1:7400", Err(refused()))]);
        assert!(nobody.newest().is_none() && nobody.nodes().is_empty());
        assert_eq!(nobody.lag_entries(1), None);
        assert_eq!(
            nobody.first_error().map(Error::reason),
            Some(CONNECT_FAILED)
        );
        let no_leader = Error::new(Code::Unavailable, "NO_LEADER", "");
        let one_runs = Answers(vec![
            answer("http://n1:7400", Err(refused())),
            answer("http://n2:7400", Err(no_leader)),
        ]);
        assert_eq!(one_runs.first_error().map(Error::reason), Some("NO_LEADER"));
    }
}
