//! Two of everything: what is done to one namespace, job, id or name leaves its twin alone.

/// Makes a call in the namespace of a [`Side`], with these fields of its request.
macro_rules! try_call {
    ($side:expr, $service:ident.$call:ident, $request:ident { $($field:ident $(: $value:expr)?),* $(,)? }) => {{
        #[allow(clippy::needless_update, reason = "some calls name all fields")]
        let request = v1::$request {
            namespace: $side.namespace.to_owned(),
            $($field $(: $value)?,)*
            ..Default::default()
        };
        let answer = $side.cluster.$service(0).$call(request).await;
        answer.map(tonic::Response::into_inner)
    }};
}

/// The same for a call that must succeed.
macro_rules! call {
    ($($all:tt)*) => { try_call!($($all)*).unwrap() };
}

mod ids;
mod jobs;
mod names;
mod namespaces;

use std::time::Duration;

use ticketrail_proto::v1::{self, ExchangeType, SettleKind};
use tonic::Status;

use crate::dead_letters::to_queue;
use crate::routing::exchange;
use crate::support::{Cluster, PATIENCE, item, seconds};

const NOTHING: [&str; 0] = [];

/// A client of one namespace.
#[derive(Clone, Copy)]
struct Side<'a> {
    cluster: &'a Cluster,
    namespace: &'static str,
}

impl<'a> Side<'a> {
    /// The default namespace, where a call ends up that loses its own, and one with a character more.
    async fn both(cluster: &'a Cluster) -> [Self; 2] {
        [
            Self::new(cluster, "default").await,
            Self::new(cluster, "default2").await,
        ]
    }

    /// A namespace with the queue `orders`, whose dead letters go to `late`.
    async fn new(cluster: &'a Cluster, namespace: &'static str) -> Self {
        let request = v1::CreateNamespaceRequest {
            name: namespace.into(),
            ..Default::default()
        };
        cluster.topology(0).create_namespace(request).await.unwrap();
        let side = Self { cluster, namespace };
        side.queue("late", None).await;
        side.queue("orders", to_queue("late")).await;
        side
    }

    /// Makes a new queue whose leases outlast the test.
    async fn queue(self, name: &str, dead_letter: Option<v1::DeadLetterTarget>) {
        let settings = Some(v1::QueueSettings {
            dead_letter,
            lease_duration: seconds(3_600),
            ..Default::default()
        });
        let made = call!(
            self,
            topology.create_queue,
            CreateQueueRequest {
                name: name.into(),
                settings
            }
        );
        assert!(!made.already_existed, "{name}");
        assert_eq!(made.queue.unwrap().namespace, self.namespace);
    }

    async fn exchange(self, name: &str, kind: ExchangeType) {
        let v1::CreateExchangeRequest { name, settings, .. } = exchange(name, kind);
        let made = call!(
            self,
            topology.create_exchange,
            CreateExchangeRequest { name, settings }
        );
        assert!(!made.already_existed);
        assert_eq!(made.exchange.unwrap().namespace, self.namespace);
    }

    async fn bind(self, binding: v1::Binding) {
        let binding = Some(binding);
        let made = call!(
            self,
            topology.create_binding,
            CreateBindingRequest { binding }
        );
        assert!(!made.already_existed);
    }

    async fn publish(self, queue: &str, bodies: &[&'static str]) {
        let items = bodies.iter().map(|body| item(queue, *body)).collect();
        call!(self, publisher.publish, PublishRequest { items });
    }

    /// Publishes one message by a request with an id, which may be empty.
    async fn request(self, id: &str, item: v1::PublishItem) -> Result<v1::PublishResult, Status> {
        let (request_id, items) = (id.into(), vec![item]);
        let answer = try_call!(
            self,
            publisher.publish,
            PublishRequest { request_id, items }
        );
        Ok(answer?.results.remove(0))
    }

    async fn receive(self, queue: &str, attempt: &str, most: u32) -> Vec<v1::Delivery> {
        let answer = call!(
            self,
            consumer.receive,
            ReceiveRequest {
                queue: queue.into(),
                receive_attempt_id: attempt.into(),
                max_messages: Some(most)
            }
        );
        answer.deliveries
    }

    async fn settle(
        self,
        queue: &str,
        deliveries: &[v1::Delivery],
        kind: SettleKind,
    ) -> Result<v1::SettleResponse, Status> {
        let items = deliveries.iter().map(|delivery| v1::SettleItem {
            receipt: delivery.receipt.clone(),
            kind: kind as i32,
            ..Default::default()
        });
        let (queue, items) = (queue.into(), items.collect());
        try_call!(self, consumer.settle, SettleRequest { queue, items })
    }

    async fn reject_all(self, queue: &str) {
        let all = self.receive(queue, "", 100).await;
        self.settle(queue, &all, SettleKind::Reject).await.unwrap();
    }

    /// Has an empty queue give these up.
    async fn give_up(self, queue: &str, bodies: &[&'static str]) {
        self.publish(queue, bodies).await;
        self.reject_all(queue).await;
    }

    /// The bodies in a queue, in any state.
    async fn holds(self, queue: &str) -> Vec<String> {
        self.fitting(queue, None).await
    }

    async fn fitting(self, queue: &str, filter: Option<v1::MessageFilter>) -> Vec<String> {
        let queue = queue.into();
        let found = call!(self, consumer.peek, PeekRequest { queue, filter });
        let bodies = found
            .messages
            .into_iter()
            .map(|found| found.message.unwrap().body);
        bodies
            .map(|body| String::from_utf8(body.to_vec()).unwrap())
            .collect()
    }

    async fn stats(self, queue: &str) -> v1::QueueStats {
        let queue = queue.into();
        let answer = call!(self, admin.get_queue_stats, GetQueueStatsRequest { queue });
        answer.stats.unwrap()
    }

    async fn open_producer(self, name: &str) -> v1::OpenProducerResponse {
        let name = name.into();
        call!(self, publisher.open_producer, OpenProducerRequest { name })
    }

    async fn producers(self, prefix: &str) -> Vec<String> {
        let page = async |page_token| {
            let page = call!(
                self,
                publisher.list_producers,
                ListProducersRequest {
                    name_prefix: prefix.into(),
                    page_size: Some(1),
                    page_token
                }
            );
            (page.producers, page.next_page_token)
        };
        all_pages(page, |producer| producer.name).await
    }

    async fn jobs(self) -> Vec<u64> {
        let page = async |page_token| {
            let page = call!(
                self,
                dead_letters.list_jobs,
                ListJobsRequest {
                    page_size: Some(1),
                    page_token
                }
            );
            (page.jobs, page.next_page_token)
        };
        all_pages(page, |job| job.id).await
    }

    async fn export(self) -> v1::Topology {
        let answer = call!(self, topology.export_topology, ExportTopologyRequest {});
        answer.topology.unwrap()
    }
}

fn through(exchange: &str, routing_key: &str, body: &'static str) -> v1::PublishItem {
    v1::PublishItem {
        exchange: exchange.into(),
        ..item(routing_key, body)
    }
}

/// A part of each item of a list.
async fn all_pages<T, P>(
    page: impl AsyncFn(String) -> (Vec<T>, String),
    part: impl Fn(T) -> P,
) -> Vec<P> {
    let (mut all, mut token) = (Vec::new(), String::new());
    for _ in 0..100 {
        let (items, next) = page(token).await;
        all.extend(items.into_iter().map(&part));
        if next.is_empty() {
            return all;
        }
        token = next;
    }
    panic!("the list does not end");
}

async fn until(what: &str, is_so: impl AsyncFn() -> bool) {
    let waited = async {
        while !is_so().await {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    };
    tokio::time::timeout(PATIENCE, waited).await.expect(what);
}
