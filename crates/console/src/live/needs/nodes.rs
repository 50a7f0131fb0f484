//! The troubles of the cluster and its nodes.

use ticketrail_client::overview::{NodeRow, NodeState, Overview};

use super::sentence::Sentence;
use super::{Kind, Need, Subject, Weight};

/// Those of the whole cluster first.
pub(in crate::live) fn of_nodes(seen: &Overview) -> Vec<Need> {
    let (up, all) = (seen.nodes_up(), seen.nodes.len());
    let no_leader = (all > 0 && seen.leader_node_id.is_none()).then(|| {
        let answer = if up == 1 { "answers" } else { "answer" };
        let words = format!(" has no leader, so no message moves: {up} of {all} nodes {answer}");
        Sentence::about("The cluster").says(words)
    });
    let refused = (seen.publishes_refused.as_ref()).map(|refused| {
        Sentence::about("Nobody can publish").says(format!(": {}", refused.message))
    });
    let nodes = seen.nodes.iter().filter_map(of_node);
    let sentences = no_leader.into_iter().chain(refused).chain(nodes);
    sentences
        .map(|sentence| Need::new(Kind::Cluster, Weight::Grave, Subject::Cluster {}, sentence))
        .collect()
}

fn of_node(node: &NodeRow) -> Option<Sentence> {
    let words = match (&node.state, &node.why_not_well) {
        (NodeState::NotAsked, None) => " cannot be asked at its address".to_owned(),
        (state, Some(why)) if state.is_up() => format!(" is not well: {why}"),
        (state, None) if state.is_up() => return None,
        _ => " does not answer".to_owned(),
    };
    Some(Sentence::about(&format!("node {}", node.node_id)).says(words))
}
