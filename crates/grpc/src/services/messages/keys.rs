//! The keys that wait.

use ticketrail_broker::{ListedKeys, QueueRef, Valid};
use ticketrail_gateway::Gateway;
use ticketrail_proto::v1;
use tonic::{Request, Response};

use crate::call::{AnswerShare, admitted};
use crate::convert::Checked;

pub(super) async fn list(
    gateway: &Gateway,
    request: Request<v1::ListKeysRequest>,
) -> Checked<Response<v1::ListKeysResponse>> {
    let (request, deadline, broker) = admitted(gateway, request)?;
    let queue = QueueRef::new(&request.namespace, &request.queue, &request.group)?;
    let query = Valid::key_query(&request)?;
    let ListedKeys { keys, total, share } = broker.list_keys(queue, query, deadline).await?;
    Ok(AnswerShare::with(
        v1::ListKeysResponse { keys, total },
        Some(share),
    ))
}
