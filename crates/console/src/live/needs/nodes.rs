//! Alerts for the cluster and its nodes.

use ticketrail_client::proto::{Openness, Right};
use ticketrail_views::overview::{NodeRow, NodeState, Overview};

use super::sentence::Sentence;
use super::{Kind, Need, Subject, Weight};

/// Returns the cluster-wide alerts first, then the alerts for individual nodes.
pub(in crate::live) fn of_nodes(seen: &Overview) -> Vec<Need> {
    let (up, all) = (seen.nodes_up(), seen.nodes.len());
    let no_leader = (all > 0 && seen.leader_node_id.is_none()).then(|| {
        let answer = if up == 1 { "answers" } else { "answer" };
        let words = format!(
            " has no leader, so nothing can be published or delivered: {up} of {all} nodes {answer}"
        );
        Sentence::about("The cluster").says(words)
    });
    let refused = (seen.publishes_refused.as_ref()).map(|refused| {
        Sentence::about("Nobody can publish").says(format!(": {}", refused.message))
    });
    let nodes = seen.nodes.iter().filter_map(of_node);
    let sentences = no_leader.into_iter().chain(refused).chain(nodes);
    let grave = sentences.map(|sentence| (Weight::Grave, sentence));
    let open = seen.openness.as_ref().and_then(of_openness);
    (grave.chain(open.map(|sentence| (Weight::Notable, sentence))))
        .map(|(weight, sentence)| Need::new(Kind::Cluster, weight, Subject::Cluster {}, sentence))
        .collect()
}

fn of_openness(openness: &Openness) -> Option<Sentence> {
    let rights = &openness.anonymous_rights;
    if rights.is_empty() || !openness.reachable_by_others {
        return None;
    }
    let what = match rights.iter().any(|right| right == Right::Admin.word()) {
        true => "do everything".to_owned(),
        false => rights.join(", "),
    };
    Some(Sentence::about("The cluster").says(format!(
        " allows anonymous access: anyone who can reach it may {what} without credentials. Give each application a user, then require \
         authentication: ticketrail user delete anonymous"
    )))
}

fn of_node(node: &NodeRow) -> Option<Sentence> {
    let words = match (&node.state, &node.why_not_well) {
        (NodeState::NotAsked, None) => " cannot be queried at its address".to_owned(),
        (state, Some(why)) if state.is_up() => format!(" is unhealthy: {why}"),
        (state, None) if state.is_up() => return None,
        _ => " does not answer".to_owned(),
    };
    Some(Sentence::about(&format!("node {}", node.node_id)).says(words))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_open_cluster_is_told_only_if_others_reach_it() {
        let told = |rights: &[&str], reachable_by_others| {
            let openness = Openness {
                anonymous_rights: rights.iter().map(ToString::to_string).collect(),
                reachable_by_others,
            };
            of_openness(&openness).map(|sentence| sentence.text())
        };
        assert_eq!((told(&["admin"], false), told(&[], true)), (None, None));
        let all = told(&["watch", "admin"], true).unwrap();
        assert!(
            all.contains("may do everything without credentials"),
            "{all}"
        );
        let some = told(&["watch", "publish"], true).unwrap();
        assert!(some.contains("may watch, publish without"), "{some}");
    }
}
