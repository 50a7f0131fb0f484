//! `ConsumerService.ListConsumers`: asks every node for its workers, and has the broker merge the reports.

use prost::Message as _;
use ticketrail_broker::limits::{ANSWER_BYTES_MAX, ANSWER_SPARE_BYTES};
use ticketrail_broker::{
    OnBehalf, QueueWorkers, Worker, WorkerQuery, WorkerScope, check, namespace_or_default,
};
use ticketrail_core::{QueueView, Right, State};
use ticketrail_gateway::Gateway;
use ticketrail_proto::error::Problem;
use ticketrail_proto::v1;
use tokio::time::Instant;
use tonic::Response;

use crate::call::AnswerShare;
use crate::convert::{self, Checked};
use crate::limits;

/// Who works on the queues that a request names, as far as the caller may watch them.
pub(super) async fn list(
    gateway: &Gateway,
    broker: &OnBehalf,
    request: &v1::ListConsumersRequest,
    deadline: Instant,
) -> Checked<Response<v1::ListConsumersResponse>> {
    let name = name(request)?;
    let asked = asked_per_queue(request)?;
    let scope = scope(broker, request, &name, deadline).await?;
    let is_one = matches!(scope, WorkerScope::Queue(_));
    let per_queue = asked.unwrap_or(match is_one {
        true => limits::CONSUMERS_LISTED_MAX,
        false => limits::CONSUMERS_LISTED_DEFAULT,
    });
    let query = WorkerQuery { scope, per_queue };
    let reports = gateway.worker_reports(query, deadline).await;
    let mut answer = v1::ListConsumersResponse {
        queues: Vec::new(),
        truncated: false,
        unanswered_node_ids: reports.unanswered.iter().map(|id| id.0).collect(),
        known_since: reports.known_since.map(convert::timestamp),
    };

    let mut share = gateway.broker.admission().answer(deadline).await?;
    let mut bytes = ANSWER_SPARE_BYTES + answer.encoded_len();
    let take = |workers| {
        let queue = queue_to_proto(workers);
        if !request.queue.is_empty() && queue.queue != request.queue {
            return true; // It is no group of the stream that was asked for.
        }
        let with_it = bytes + limits::FIELD_BYTES + queue.encoded_len();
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
        // It was deleted while the nodes were asked.
        let namespace = namespace_or_default(&request.namespace);
        return Err(Problem::queue_not_found(namespace, name));
    }
    share.shrink_to(bytes);
    Ok(AnswerShare::with(answer, Some(share)))
}

/// The name of the queue or group that is asked for; empty for none.
fn name(request: &v1::ListConsumersRequest) -> Checked<String> {
    match (request.queue.as_str(), request.group.as_str()) {
        ("", "") => Ok(String::new()),
        ("", _) => Err(Problem::invalid_field(
            "queue",
            "given with `group`: it is the stream of that group",
        )),
        (queue, group) => check::queue_or_group(&request.namespace, queue, group),
    }
}

fn asked_per_queue(request: &v1::ListConsumersRequest) -> Checked<Option<u32>> {
    let max = limits::CONSUMERS_LISTED_MAX;
    match request.consumers_per_queue {
        Some(asked) if asked > max => {
            let must = format!("0..{max}, it is {asked}");
            Err(Problem::invalid_field("consumers_per_queue", must))
        }
        asked => Ok(asked),
    }
}

/// The queues that are meant. Afterwards this node's state has every session that was opened before the call.
async fn scope(
    broker: &OnBehalf,
    request: &v1::ListConsumersRequest,
    name: &str,
    deadline: Instant,
) -> Checked<WorkerScope> {
    let (namespace, queue) = (&request.namespace, &request.queue);
    if request.all_namespaces {
        for (field, name) in [("namespace", namespace), ("queue", queue)] {
            if !name.is_empty() {
                return Err(Problem::invalid_field(field, "empty with `all_namespaces`"));
            }
        }
        return broker.read(deadline, |_| WorkerScope::All).await;
    }
    if !queue.is_empty() {
        let scope = |_: &State, view: QueueView<'_>| match view.stream {
            // Its consumers are those of its groups.
            Some(_) => WorkerScope::Namespace(view.namespace.to_owned()),
            None => WorkerScope::Queue(view.id),
        };
        return broker
            .read_queue_as(Right::Watch, namespace, name, deadline, scope)
            .await;
    }
    check::namespace(namespace)?;
    let namespace = namespace_or_default(namespace);
    let exists = broker.read_namespace(namespace, deadline, |_, _| ());
    exists.await?;
    Ok(WorkerScope::Namespace(namespace.to_owned()))
}

fn queue_to_proto(queue: QueueWorkers) -> v1::QueueConsumers {
    let count = |workers| u32::try_from(workers).unwrap_or(u32::MAX);
    let left = |worker: &Worker| v1::QueueConsumer {
        until: Some(convert::timestamp(worker.seen_at)),
        ..worker_to_proto(worker)
    };
    let (name, group) = convert::queue_and_group(&queue.name);
    v1::QueueConsumers {
        namespace: queue.namespace,
        queue: name,
        group,
        incarnation: queue.queue.0,
        stream_count: count(queue.streams),
        receiver_count: count(queue.receivers),
        consumers: queue.workers.iter().map(worker_to_proto).collect(),
        last: queue.last.as_ref().map(left),
    }
}

fn worker_to_proto(worker: &Worker) -> v1::QueueConsumer {
    let session = worker.session.map(|id| convert::id_to_proto(id.0));
    v1::QueueConsumer {
        name: worker.name.to_string(),
        program: worker.program.to_string(),
        client: worker.client.map(|at| at.to_string()).unwrap_or_default(),
        node_id: worker.node.0,
        session_id: session.unwrap_or_default(),
        since: worker.since.map(convert::timestamp),
        until: None,
        delivered: worker.delivered,
        delivered_per_second: worker.delivered_per_second,
        in_flight: worker.in_flight,
        prefetch: worker.prefetch,
    }
}
