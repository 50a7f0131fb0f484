//! Refuses the file of a node that is not in the running cluster. The commands that install a renewed file overwrite the configuration
//! on its machine, where another node may run by now: after a restore, or after a node was replaced.

use ticketrail_client::proto::GetClusterResponse;
use ticketrail_tls::NODE_SUBJECT;

use super::super::cluster::shards::ask_each;
use super::renew::Node;
use super::{CaFolder, InUse};
use crate::args::By;
use crate::failure::{Failure, Result};
use crate::file_set::quoted_path;
use crate::invocation::Context;
use crate::show;

/// Only warns if the cluster cannot be asked, since renewal must also work after the certificates have expired.
pub(super) async fn check(context: Option<&Context>, folder: &CaFolder, nodes: &[Node]) -> Result {
    let is_chosen = |context: &&Context| {
        context.global.context.is_some() || context.global.given.endpoints != By::Nobody
    };
    let Some(context) = context.filter(is_chosen) else {
        warn_unchecked("no usable context or --endpoints names a cluster");
        return Ok(());
    };
    let shards = ask_each(context).await;
    let running = shards.iter().map(|(_, answers)| {
        let seen = answers.newest().filter(|seen| !seen.nodes.is_empty())?;
        Some((seen, InUse::of(answers)))
    });
    let Some(running) = running.collect::<Option<Vec<_>>>() else {
        warn_unchecked("no member answers");
        return Ok(());
    };
    let mut shown = running.iter().flat_map(|(_, in_use)| in_use.shown());
    if !shown.any(|(_, one)| folder.trusts(&one.issuer)) {
        warn_unchecked("the cluster that answers has no certificate of this CA");
        return Ok(());
    }
    let strangers = nodes.iter().filter_map(|node| {
        let in_each = running
            .iter()
            .map(|(seen, in_use)| why_not_of(seen, in_use, node));
        let why = in_each.collect::<Option<Vec<_>>>()?.into_iter().next()?;
        Some(format!("\n  {} {why}", quoted_path(&node.file.path)))
    });
    match strangers.collect::<String>() {
        strangers if strangers.is_empty() => Ok(()),
        strangers => Err(Failure::Refused(format!(
            "not all files belong to the running cluster, and a node would not start with such a file; nothing was changed{strangers}\n  \
             move these files away, and name those that the nodes run with. To skip this check, add --offline"
        ))),
    }
}

fn why_not_of(cluster: &GetClusterResponse, in_use: &InUse, node: &Node) -> Option<String> {
    let running = show::hex(&cluster.cluster_id);
    if let Some(written) = &node.file.cluster_id
        && !written.eq_ignore_ascii_case(&running)
    {
        return Some(format!("is of cluster {written}, not of {running}"));
    }
    // The id in a subject counts only if no member has that subject: `certificate create` may have numbered the nodes differently.
    let subject = &node.certificate.subject;
    let is_used = in_use.shown().any(|(_, one)| one.subject == *subject);
    let in_subject = subject.strip_prefix(NODE_SUBJECT).filter(|_| !is_used);
    let id = node.file.node_id.or_else(|| in_subject?.parse().ok())?;
    let is_member = cluster.nodes.iter().any(|member| member.node_id == id);
    // A higher id may be that of a node that is about to join.
    (!is_member && id < cluster.next_node_id)
        .then(|| format!("is of node {id}, which is not a member"))
}

fn warn_unchecked(why: &str) {
    show::remark(&format!(
        "warning: {why}, so check yourself that no file is from before a restore, or of a removed node"
    ));
}
