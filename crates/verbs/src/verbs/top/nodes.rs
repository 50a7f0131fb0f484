//! The warnings of `top` about nodes and shards.

use ticketrail_views::overview::Overview;

use crate::show;

pub(super) fn remarks(seen: &Overview) -> Vec<String> {
    // Without several shards, all nodes are in the one that has no name.
    let mut remarks = of_nodes(seen, "");
    for shard in &seen.shards {
        let no_leader = match (&shard.nodes_error, shard.leader_node_id) {
            (Some(error), _) => Some(format!("no node answers: {}", error.message())),
            (None, None) => Some("no leader".to_owned()),
            (None, Some(_)) => None,
        };
        let refused = shard.publishes_refused.as_ref();
        let all = no_leader
            .into_iter()
            .chain(refused.map(|it| it.message.clone()));
        let all = all.chain(of_nodes(seen, &shard.name));
        remarks.extend(all.map(|it| format!("shard {}: {it}", show::name(&shard.name))));
    }
    remarks
}

fn of_nodes(seen: &Overview, shard: &str) -> Vec<String> {
    let mut remarks = Vec::new();
    for node in seen.nodes_of(shard) {
        let why = node.why_not_well.as_deref();
        remarks.extend(why.map(|why| show::node::not_well(node.node_id, why)));
    }
    if let Some(clock) = seen.clock {
        let nodes = seen.nodes_of(shard);
        let nodes = nodes.filter_map(|node| Some((node.node_id, node.tls.as_ref()?)));
        remarks.extend(show::tls::remarks(nodes, clock.now()));
    }
    remarks
}
