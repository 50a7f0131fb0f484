//! A namespace as a whole.

use ticketrail_broker::{ApplyOptions, ChangeKind, Subject, TopologyChange, check};
use ticketrail_core::split_group;
use ticketrail_gateway::clients::Removal;
use ticketrail_proto::v1;
use tonic::Request;

use super::Topology;
use crate::call::{admitted, client_of};
use crate::convert::{self, Checked};
use crate::limits::DELETED_NAMED_MAX;

pub(super) async fn apply(
    topology: &Topology,
    request: Request<v1::ApplyTopologyRequest>,
) -> Checked<v1::ApplyTopologyResponse> {
    let removal = Removal::by(
        client_of(&request),
        "deleted what its topology does not declare",
    );
    let (request, deadline, broker) = admitted(&topology.0, request)?;
    check::namespace(&request.namespace)?;
    let declared = convert::topology(request.topology)?;
    let options = ApplyOptions {
        delete_others: request.delete_others,
        validate_only: request.validate_only,
    };
    let namespace = &request.namespace;
    let applying = broker.apply_topology(namespace, &declared, options, deadline);
    let changes = if options.delete_others && !options.validate_only {
        let mut removal = removal.of(namespace, None);
        let changes = removal.outcome(applying).await?;
        if let Some(names) = deleted(&changes) {
            // Applying a topology deletes only empty queues.
            removal.of(namespace, Some(&names)).tell_messages(0);
        }
        changes
    } else {
        applying.await?
    };
    let changes = changes.into_iter().map(convert::topology_change);
    Ok(v1::ApplyTopologyResponse {
        changes: changes.collect(),
    })
}

/// What these changes deleted, in words; none where they deleted nothing.
fn deleted(changes: &[TopologyChange]) -> Option<String> {
    let (mut names, mut others, mut bindings) = (Vec::new(), 0, 0);
    for change in changes.iter().filter(|one| one.kind == ChangeKind::Delete) {
        match &change.subject {
            // Only its labels change.
            Subject::Namespace => {}
            Subject::Binding(_) => bindings += 1,
            _ if names.len() == DELETED_NAMED_MAX => others += 1,
            Subject::Queue(name) => names.push(match split_group(name) {
                (queue, None) => format!("queue {queue}"),
                (stream, Some(group)) => format!("group {group} of {stream}"),
            }),
            Subject::Exchange(name) => names.push(format!("exchange {name}")),
        }
    }
    names.extend((others > 0).then(|| format!("other queues and exchanges: {others}")));
    names.extend((bindings > 0).then(|| format!("bindings: {bindings}")));
    (!names.is_empty()).then(|| names.join(", "))
}

pub(super) async fn export(
    topology: &Topology,
    request: Request<v1::ExportTopologyRequest>,
) -> Checked<v1::ExportTopologyResponse> {
    let (request, deadline, broker) = admitted(&topology.0, request)?;
    let namespace = request.namespace;
    check::namespace(&namespace)?;
    let exported = broker.export_topology(&namespace, deadline).await?;
    Ok(v1::ExportTopologyResponse {
        topology: Some(convert::topology_to_proto(&exported)?),
    })
}
