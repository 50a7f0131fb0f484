//! `/api/consumers`: those of all nodes and protocols. A client that polls is none, as in RabbitMQ.

use serde_json::{Value, json};
use ticketrail_broker::limits::CONSUMERS_LISTED_MAX;
use ticketrail_broker::{Problem, QueueWorkers, Worker, group_queue_name};
use ticketrail_core::limits::PREFETCH_MAX;
use ticketrail_proto::error::Reason;
use ticketrail_proto::v1;
use ticketrail_rabbitmq::{namespace_of, virtual_host_of};

use super::answer::Answer;
use super::listing::Listing;
use super::request::{Request, node_name};

impl Request<'_> {
    pub(super) async fn consumers(&self, virtual_host: Option<&str>) -> Result<Answer, Problem> {
        let mut listing = Listing::new(self).await?;
        let request = v1::ListConsumersRequest {
            namespace: virtual_host
                .map(namespace_of)
                .unwrap_or_default()
                .to_owned(),
            all_namespaces: virtual_host.is_none(),
            consumers_per_queue: Some(CONSUMERS_LISTED_MAX),
            ..Default::default()
        };
        let query = self.broker.worker_query(&request, self.deadline).await?;
        let reports = self.api.gateway.worker_reports(query, self.deadline).await;
        let mut queues = Vec::new();
        let take = |queue: QueueWorkers| {
            queues.push(queue);
            true
        };
        if !reports.merge(&self.broker, take).await {
            let text = "there are too many consumers for one list; ask for those of one virtual host, or use the `ticketrail` command";
            return Err(Problem::new(Reason::InvalidField, text));
        }
        for queue in &queues {
            let name = match queue.name.group() {
                Some(group) => group_queue_name(queue.name.queue(), group),
                None => queue.name.queue().to_owned(),
            };
            for worker in &queue.workers {
                if worker.session.is_some() && !worker.is_named {
                    listing
                        .add(&name, || describe(&queue.namespace, &name, worker))
                        .await?;
                }
            }
        }
        listing.finish(self).await
    }
}

fn describe(namespace: &str, queue: &str, worker: &Worker) -> Value {
    let (tag, user) = (&*worker.name, &*worker.user);
    // In AMQP, 0 stands for the most.
    let prefetch = match worker.prefetch {
        PREFETCH_MAX => 0,
        limit => limit,
    };
    json!({
        "consumer_tag": tag,
        "prefetch_count": prefetch,
        "queue": { "name": queue, "vhost": virtual_host_of(namespace) },
        "channel_details": {
            "node": node_name(worker.node),
            "user": user,
            "peer_host": worker.client.map(|address| address.ip()),
            "peer_port": worker.client.map(|address| address.port()),
        },
    })
}
