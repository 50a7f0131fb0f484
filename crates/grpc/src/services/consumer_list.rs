//! `ConsumerService.ListConsumers`: asks every node for its workers, and has the broker merge the reports.

use prost::Message as _;
use ticketrail_broker::limits::{ANSWER_BYTES_MAX, ANSWER_SPARE_BYTES, FIELD_BYTES};
use ticketrail_broker::{AuthorizedBroker, QueueRef, QueueWorkers, Worker, WorkerScope};
use ticketrail_gateway::Gateway;
use ticketrail_proto::{public, settings, v1};
use tokio::time::Instant;
use tonic::Response;

use crate::call::AnswerShare;
use crate::convert::Checked;

/// Lists the consumers of the requested queues, omitting the queues that the caller may not watch.
pub(super) async fn list(
    gateway: &Gateway,
    broker: &AuthorizedBroker,
    request: &v1::ListConsumersRequest,
    deadline: Instant,
) -> Checked<Response<v1::ListConsumersResponse>> {
    let query = broker.worker_query(request, deadline).await?;
    let is_one = matches!(query.scope, WorkerScope::Queue(_));
    let reports = gateway.worker_reports(query, deadline).await;
    let mut answer = v1::ListConsumersResponse {
        queues: Vec::new(),
        truncated: false,
        unanswered_node_ids: reports.unanswered.iter().map(|id| id.0).collect(),
        known_since: reports.known_since.map(public::timestamp),
    };

    let mut share = broker.admission().answer(deadline).await?;
    let mut bytes = ANSWER_SPARE_BYTES + answer.encoded_len();
    let take = |workers| {
        let queue = queue_to_proto(workers);
        if !request.queue.is_empty() && queue.queue != request.queue {
            return true; // It is no group of the stream that was asked for.
        }
        let with_it = bytes + FIELD_BYTES + queue.encoded_len();
        let fits = with_it <= ANSWER_BYTES_MAX;
        if fits {
            bytes = with_it;
            answer.queues.push(queue);
        }
        fits
    };
    let is_complete = reports.merge(broker, take).await;
    answer.truncated = !is_complete;
    if is_one && answer.queues.is_empty() {
        // The queue was deleted while the nodes' reports were being collected.
        let queue = QueueRef::new(&request.namespace, &request.queue, &request.group)?;
        return Err(queue.not_found());
    }
    share.shrink_to(bytes);
    Ok(AnswerShare::with(answer, Some(share)))
}

fn queue_to_proto(queue: QueueWorkers) -> v1::QueueConsumers {
    let count = |workers| u32::try_from(workers).unwrap_or(u32::MAX);
    let left = |worker: &Worker| v1::QueueConsumer {
        until: Some(public::timestamp(worker.seen_at)),
        ..worker_to_proto(worker)
    };
    let (name, group) = queue.name.into_fields();
    v1::QueueConsumers {
        namespace: queue.namespace,
        queue: name,
        group,
        incarnation: queue.queue.0,
        stream_count: count(queue.streams),
        receiver_count: count(queue.receivers),
        consumers: queue.workers.iter().map(worker_to_proto).collect(),
        last: queue.last.as_ref().map(left),
        oldest_lease_age: queue.oldest_lease_age_ms.map(settings::duration),
    }
}

fn worker_to_proto(worker: &Worker) -> v1::QueueConsumer {
    let session = worker.session.map(|id| public::id(id.0));
    v1::QueueConsumer {
        name: worker.name.to_string(),
        user: worker.user.to_string(),
        program: worker.program.to_string(),
        protocol: worker.protocol.to_string(),
        client: worker.client.map(|at| at.to_string()).unwrap_or_default(),
        node_id: worker.node.0,
        session_id: session.unwrap_or_default(),
        since: worker.since.map(public::timestamp),
        until: None,
        delivered: worker.delivered,
        delivered_per_second: worker.delivered_per_second,
        in_flight: worker.in_flight,
        prefetch: worker.prefetch,
    }
}
