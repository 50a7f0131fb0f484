//! Changes of labels.

use ticketrail_broker::{Namespace, Valid};
use ticketrail_proto::{public, v1};
use tonic::Request;

use super::Topology;
use crate::call::admitted;
use crate::convert::Checked;

pub(super) async fn update(
    topology: &Topology,
    request: Request<v1::UpdateLabelsRequest>,
) -> Checked<v1::UpdateLabelsResponse> {
    let (request, deadline, broker) = admitted(&topology.0, request)?;
    let namespace = Namespace::new(&request.namespace)?;
    let subject = Valid::label_subject(request.subject)?;
    let set = Valid::labels(&request.set, "set")?;
    let committed = broker
        .update_labels(namespace, subject, set, request.remove, deadline)
        .await?;
    Ok(v1::UpdateLabelsResponse {
        labels: public::labels(&committed.value, ""),
        position: committed.position.map(public::commit_position),
    })
}
