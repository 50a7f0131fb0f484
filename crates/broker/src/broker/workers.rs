//! Lists the workers (consumers) of queues, by delegating to `consuming/workers`.
//!
//! A protocol collects a report from every node, including its own, and passes them to `merge_workers`.

use ticketrail_core::{QueueId, QueueView, Right, State};
use ticketrail_proto::error::Problem;
use ticketrail_proto::v1;
use tokio::time::Instant;

use super::Broker;
use super::authorized::AuthorizedBroker;
use crate::access::Resource;
use crate::consuming::workers::{
    QueueWorkers, WorkerCounts, WorkerQuery, WorkerReport, WorkerScope,
};
use crate::input::check;
use crate::input::limits::{CONSUMERS_LISTED_DEFAULT, CONSUMERS_LISTED_MAX};
use crate::input::names::{Namespace, QueueRef};
use crate::input::valid::Valid;

impl Broker {
    /// Reports the workers that this node serves. Contacts no other node, and needs no leader.
    pub async fn report_workers(&self, query: &WorkerQuery) -> WorkerReport {
        self.parts.deliverer.report_workers(query).await
    }

    /// Counts a queue's workers on this node. Cheap, and safe to call while holding the state lock.
    #[must_use]
    pub fn worker_counts(&self, queue: QueueId) -> WorkerCounts {
        self.parts.deliverer.roster().counts(queue)
    }
}

impl AuthorizedBroker {
    /// Finds the queues whose workers a request asks for. Afterwards this node's state has every session that was opened before the call.
    ///
    /// # Errors
    /// A field is invalid; the caller may not watch the queue or namespace, or it does not exist; no leader in time.
    pub async fn worker_query(
        &self,
        request: &v1::ListConsumersRequest,
        deadline: Instant,
    ) -> Result<Valid<WorkerQuery>, Problem> {
        let name = joined_name(request)?;
        let asked = request.consumers_per_queue;
        check::within(
            asked.unwrap_or(0),
            0..=CONSUMERS_LISTED_MAX,
            "consumers_per_queue",
        )?;
        let scope = self.worker_scope(request, &name, deadline).await?;
        let per_queue = asked.unwrap_or(match scope {
            WorkerScope::Queue(_) => CONSUMERS_LISTED_MAX,
            _ => CONSUMERS_LISTED_DEFAULT,
        });
        Ok(Valid(WorkerQuery { scope, per_queue }))
    }

    async fn worker_scope(
        &self,
        request: &v1::ListConsumersRequest,
        name: &str,
        deadline: Instant,
    ) -> Result<WorkerScope, Problem> {
        let (namespace, queue) = (&request.namespace, &request.queue);
        if request.all_namespaces {
            for (field, name) in [("namespace", namespace), ("queue", queue)] {
                if !name.is_empty() {
                    return Err(Problem::invalid_field(field, "empty with `all_namespaces`"));
                }
            }
            return self.broker().read(deadline, |_| WorkerScope::All).await;
        }
        if !queue.is_empty() {
            let scope = |_: &State, view: QueueView<'_>| match view.stream {
                // A stream's consumers belong to its groups, so query the whole namespace.
                Some(_) => WorkerScope::Namespace(view.namespace.to_owned()),
                None => WorkerScope::Queue(view.id),
            };
            return self
                .read_queue(Right::Watch, namespace, name, deadline, scope)
                .await;
        }
        let Namespace(namespace) = Namespace::new(namespace)?;
        let exists = self.read_namespace(namespace, deadline, |_, _| ());
        exists.await?;
        Ok(WorkerScope::Namespace(namespace.to_owned()))
    }

    /// Merges the nodes' reports for `query`. Calls `take` for each queue that has or had a worker and that the caller may watch, oldest
    /// queue first, until `take` returns `false`. Returns whether all queues were taken. Sessions on a node that sent no report are listed
    /// without names and counts.
    pub async fn merge_workers(
        &self,
        query: &Valid<WorkerQuery>,
        reports: Vec<WorkerReport>,
        mut take: impl FnMut(QueueWorkers) -> bool,
    ) -> bool {
        let take_watched = |workers: QueueWorkers| {
            let resource = Resource::queue(&workers.namespace, &workers.name.0);
            !self.caller().may(Right::Watch, resource) || take(workers)
        };
        let deliverer = &self.broker().parts.deliverer;
        deliverer.merge_workers(query, reports, take_watched).await
    }
}

/// The name of the queue or group that is asked for; empty for none.
fn joined_name(request: &v1::ListConsumersRequest) -> Result<String, Problem> {
    match (request.queue.as_str(), request.group.as_str()) {
        ("", "") => Ok(String::new()),
        ("", _) => Err(Problem::invalid_field(
            "queue",
            "given with `group`: it is the stream of that group",
        )),
        (queue, group) => Ok(QueueRef::new(&request.namespace, queue, group)?
            .joined()
            .into()),
    }
}
