//! A namespace as a whole.

use ticketrail_broker::{ApplyOptions, Namespace, Valid};
use ticketrail_proto::v1;
use tonic::Request;

use super::Topology;
use crate::call::admitted;
use crate::convert::Checked;

pub(super) async fn apply(
    topology: &Topology,
    request: Request<v1::ApplyTopologyRequest>,
) -> Checked<v1::ApplyTopologyResponse> {
    let (request, deadline, broker) = admitted(&topology.0, request)?;
    let namespace = Namespace::new(&request.namespace)?;
    let declared = Valid::topology(request.topology)?;
    let options = ApplyOptions {
        delete_others: request.delete_others,
        validate_only: request.validate_only,
    };
    let changes = broker
        .apply_topology(namespace, &declared, options, deadline)
        .await?;
    Ok(v1::ApplyTopologyResponse { changes })
}

pub(super) async fn export(
    topology: &Topology,
    request: Request<v1::ExportTopologyRequest>,
) -> Checked<v1::ExportTopologyResponse> {
    let (request, deadline, broker) = admitted(&topology.0, request)?;
    let namespace = Namespace::new(&request.namespace)?;
    let exported = broker.export_topology(namespace, deadline).await?;
    let topology = Some(exported.to_public()?);
    Ok(v1::ExportTopologyResponse { topology })
}
