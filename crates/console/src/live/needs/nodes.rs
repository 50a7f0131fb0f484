//! Alerts for the cluster and its nodes.

use ticketrail_client::proto::{Openness, Right};
use ticketrail_views::overview::{NodeRow, NodeState, Overview, ShardRow, node_name};

use super::sentence::Sentence;
use super::{Kind, Need, Subject, Weight};

/// Returns the cluster-wide alerts first, then the alerts for individual nodes.
pub(in crate::live) fn of_nodes(seen: &Overview) -> Vec<Need> {
    let mut sentences = match seen.shards.is_empty() {
        true => of_only_shard(seen),
        false => Vec::from_iter(seen.shards.iter().flat_map(|it| of_shard(seen, it))),
    };
    sentences.extend(seen.nodes.iter().filter_map(of_node));
    let sentences = sentences.into_iter();
    let grave = sentences.map(|sentence| (Weight::Grave, sentence));
    let open = seen.openness.as_ref().and_then(of_openness);
    (grave.chain(open.map(|sentence| (Weight::Notable, sentence))))
        .map(|(weight, sentence)| Need::new(Kind::Cluster, weight, Subject::Cluster {}, sentence))
        .collect()
}

fn of_only_shard(seen: &Overview) -> Vec<Sentence> {
    let no_leader = (!seen.nodes.is_empty() && seen.leader_node_id.is_none()).then(|| {
        let answering = answering(seen, "");
        let words =
            format!(" has no leader, so nothing can be published or delivered: {answering}");
        Sentence::about("The cluster").says(words)
    });
    let refused = (seen.publishes_refused.as_ref()).map(|refused| {
        Sentence::about("Nobody can publish").says(format!(": {}", refused.message))
    });
    no_leader.into_iter().chain(refused).collect()
}

fn of_shard(seen: &Overview, shard: &ShardRow) -> Vec<Sentence> {
    let is_unavailable = |name: &String| seen.unavailable_namespaces.contains(name);
    let trouble = match shard.leader_node_id {
        None => Some(format!(
            " has no leader, so nothing can be published or delivered in its namespaces: {}",
            answering(seen, &shard.name)
        )),
        Some(_) if shard.namespaces.iter().any(is_unavailable) => Some(format!(
            " does not list its queues, so their figures are old: {}",
            answering(seen, &shard.name)
        )),
        Some(_) => None,
    };
    let refused = shard.publishes_refused.as_ref();
    let refused = refused.map(|it| format!(" accepts no messages: {}", it.message));
    let about = |words| Sentence::about(&format!("Shard {}", shard.name)).says(words);
    trouble.into_iter().chain(refused).map(about).collect()
}

fn answering(seen: &Overview, shard: &str) -> String {
    let up = seen.nodes_of(shard).filter(|it| it.state.is_up()).count();
    let answer = if up == 1 { "answers" } else { "answer" };
    format!("{up} of {} nodes {answer}", seen.nodes_of(shard).count())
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
    Some(Sentence::about(&node_name(&node.shard, node.node_id)).says(words))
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
