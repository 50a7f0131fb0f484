//! The client and server sides of `ReportWorkers`, with which a node asks the other nodes which workers they serve.

use std::collections::BTreeMap;

use bytes::Bytes;
use futures::future::join_all;
use ticketrail_broker::limits::CONSUMERS_LISTED_MAX;
use ticketrail_broker::{ServedQueue, Worker, WorkerQuery, WorkerReport, WorkerScope};
use ticketrail_core::{NodeId, QueueId, SessionId, WallTime};
use ticketrail_proto::error::Problem;
use ticketrail_proto::peer::{self, report_workers_request::Scope};
use ticketrail_proto::peer::{ReportWorkersRequest, ReportWorkersResponse};
use tokio::time::{Instant, timeout_at};

use super::pipeline::describe;
use super::{PeerEndpoint, Peers};

impl Peers {
    /// The reports of all other members; `None` for one that does not answer by `until`, or does not know the call.
    pub(crate) async fn worker_reports(
        &self,
        query: &WorkerQuery,
        until: Instant,
    ) -> BTreeMap<NodeId, Option<WorkerReport>> {
        let ask = |node| async move {
            let report = timeout_at(until, self.worker_report(node, query)).await;
            let report = report.unwrap_or_else(|_| Err("it did not answer in time".to_owned()));
            if let Err(why) = &report {
                tracing::debug!(%node, why, "a node did not report its workers");
            }
            (node, report.ok())
        };
        let reports = join_all(self.others().into_iter().map(ask)).await;
        reports.into_iter().collect()
    }

    /// Asks one peer for its workers. A failure does not start the peer's backoff, since that would also delay Raft's votes.
    async fn worker_report(
        &self,
        node: NodeId,
        query: &WorkerQuery,
    ) -> Result<WorkerReport, String> {
        let mut client = self.client(node).ok_or("its address is not known")?;
        let request = ReportWorkersRequest {
            header: Some(self.me().header_to(node)),
            scope: match &query.scope {
                WorkerScope::All => None,
                WorkerScope::Namespace(name) => Some(Scope::Namespace(name.clone())),
                WorkerScope::Queue(id) => Some(Scope::QueueId(id.0)),
            },
            streams_per_queue: query.per_queue,
        };
        let answer = client.report_workers(request).await;
        let answer = answer.map_err(|status| describe(&status))?.into_inner();
        self.check_answer(node, answer.header.as_ref(), 0)?;
        let read = |worker| from_peer(worker, node);
        let queue = |queue: peer::ServedQueue| {
            let workers = queue.workers.into_iter().map(read).collect();
            let last = queue.last.map(read);
            (QueueId(queue.queue_id), ServedQueue { workers, last })
        };
        Ok(WorkerReport {
            known_since: WallTime(answer.known_since_ms),
            queues: answer.queues.into_iter().map(queue).collect(),
            ends_before: answer.ends_before_queue_id.map(QueueId),
        })
    }
}

impl PeerEndpoint {
    /// Reports the workers of this node.
    pub(super) async fn workers(
        &self,
        request: ReportWorkersRequest,
    ) -> Result<ReportWorkersResponse, Problem> {
        let sender = self.check(request.header.as_ref(), 0)?.node;
        let query = WorkerQuery {
            scope: match request.scope {
                None => WorkerScope::All,
                Some(Scope::Namespace(name)) => WorkerScope::Namespace(name),
                Some(Scope::QueueId(id)) => WorkerScope::Queue(QueueId(id)),
            },
            per_queue: request.streams_per_queue.min(CONSUMERS_LISTED_MAX),
        };
        let report = self.broker.report_workers(&query).await;
        let queue = |(id, served): (&QueueId, &ServedQueue)| peer::ServedQueue {
            queue_id: id.0,
            workers: served.workers.iter().map(to_peer).collect(),
            last: served.last.as_ref().map(to_peer),
        };
        Ok(ReportWorkersResponse {
            header: Some(self.peers.me().header_to(sender)),
            known_since_ms: report.known_since.0,
            queues: report.queues.iter().map(queue).collect(),
            ends_before_queue_id: report.ends_before.map(|id| id.0),
        })
    }
}

fn to_peer(worker: &Worker) -> peer::Worker {
    let session = |id: SessionId| Bytes::copy_from_slice(&id.0.to_be_bytes());
    peer::Worker {
        name: worker.name.to_string(),
        user: worker.user.to_string(),
        is_named: worker.is_named,
        program: worker.program.to_string(),
        protocol: worker.protocol.to_string(),
        client: worker.client.map(|at| at.to_string()).unwrap_or_default(),
        session_id: worker.session.map(session).unwrap_or_default(),
        since_ms: worker.since.unwrap_or_default().0,
        seen_at_ms: worker.seen_at.0,
        delivered: worker.delivered,
        delivered_per_second: worker.delivered_per_second,
        in_flight: worker.in_flight,
        prefetch: worker.prefetch,
    }
}

fn from_peer(worker: peer::Worker, node: NodeId) -> Worker {
    let session = <[u8; 16]>::try_from(&worker.session_id[..]).ok();
    Worker {
        name: worker.name.into(),
        user: worker.user.into(),
        is_named: worker.is_named,
        program: worker.program.into(),
        protocol: worker.protocol.into(),
        client: worker.client.parse().ok(),
        node,
        session: session.map(|id| SessionId(u128::from_be_bytes(id))),
        since: Some(WallTime(worker.since_ms)),
        seen_at: WallTime(worker.seen_at_ms),
        delivered: worker.delivered,
        delivered_per_second: worker.delivered_per_second,
        in_flight: worker.in_flight,
        prefetch: worker.prefetch,
    }
}
