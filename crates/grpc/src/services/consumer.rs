use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use ticketrail_broker::limits::SETTLE_ITEMS_MAX;
use ticketrail_broker::{
    Bound, FailureReasons, ReceiveRequest, Urgency, check, namespace_or_default,
};
use ticketrail_core::command::SettleRange;
use ticketrail_core::{SettleStatus, limits as core};
use ticketrail_gateway::Gateway;
use ticketrail_proto::error::Problem;
use ticketrail_proto::receipt::Receipt;
use ticketrail_proto::v1;
use ticketrail_proto::v1::consumer_service_server::ConsumerService;
use tokio::time::Instant;
use tonic::{Request, Response, Status, Streaming};

use super::{consume_stream, consumer_list};
use crate::call::stream::{Frames, Outbox};
use crate::call::{AnswerShare, MessageShares, admitted, client_of, connection_of, slot};
use crate::convert::{self, Checked, duration_to_proto};
use crate::limits;

/// `ticketrail.v1.ConsumerService`.
pub(crate) struct Consumer(pub(crate) Arc<Gateway>);

/// What the connection of a consumer says about it.
pub(super) struct Connected {
    pub(super) address: Option<SocketAddr>,
    /// Its user agent.
    pub(super) program: String,
}

impl Connected {
    fn of<T>(request: &Request<T>) -> Self {
        let program = client_of(request).map(|client| client.program().to_owned());
        Self {
            address: connection_of(request).ok().and_then(|it| it.from),
            program: program.unwrap_or_default(),
        }
    }
}

#[tonic::async_trait]
impl ConsumerService for Consumer {
    type ConsumeStream = Frames<v1::ConsumeResponse>;

    async fn consume(
        &self,
        request: Request<Streaming<v1::ConsumeRequest>>,
    ) -> Result<Response<Self::ConsumeStream>, Status> {
        let (client, shares) = (Connected::of(&request), MessageShares::of(&request));
        let (request, _, broker) = admitted(&self.0, request)?;
        let slot = slot(&self.0, Bound::Consumers)?;
        let (outbox, frames) = Outbox::new();
        let gateway = self.0.clone();
        let serve = consume_stream::serve(gateway, broker, client, request, shares, outbox);
        self.0.streams.spawn(async move {
            serve.await;
            drop(slot);
        });
        Ok(Response::new(frames))
    }

    async fn receive(
        &self,
        request: Request<v1::ReceiveRequest>,
    ) -> Result<Response<v1::ReceiveResponse>, Status> {
        self.receive_some(request).await.map_err(Status::from)
    }

    async fn settle(
        &self,
        request: Request<v1::SettleRequest>,
    ) -> Result<Response<v1::SettleResponse>, Status> {
        Ok(Response::new(self.settle_items(request).await?))
    }

    async fn peek(
        &self,
        request: Request<v1::PeekRequest>,
    ) -> Result<Response<v1::PeekResponse>, Status> {
        self.peek_page(request).await.map_err(Status::from)
    }

    async fn list_consumers(
        &self,
        request: Request<v1::ListConsumersRequest>,
    ) -> Result<Response<v1::ListConsumersResponse>, Status> {
        let (request, deadline, broker) = admitted(&self.0, request)?;
        Ok(consumer_list::list(&self.0, &broker, &request, deadline).await?)
    }
}

impl Consumer {
    async fn receive_some(
        &self,
        request: Request<v1::ReceiveRequest>,
    ) -> Checked<Response<v1::ReceiveResponse>> {
        let client = Connected::of(&request);
        let (request, deadline, broker) = admitted(&self.0, request)?;
        let asked = receive_request(&request, client)?;
        // The receipts of a group name its stream, as a settlement does.
        let receipts = broker.receipts(self.0.cluster_id, &request.namespace, &request.queue);
        let _slot = slot(&self.0, Bound::LongPolls)?;
        let (position, deliveries) = broker.receive(asked, deadline).await?;
        let found = !deliveries.is_empty();
        let (deliveries, share) = deliveries.into_parts();
        let deliveries = convert::deliveries(&receipts, deliveries, 0)?;
        // They are settled by receipt, maybe elsewhere: nobody waits for it here.
        let _ = self.0.spans.deliver(&request.queue, &deliveries);
        let answer = v1::ReceiveResponse {
            deliveries,
            receive_attempt_id: request.receive_attempt_id,
            position: position.filter(|_| found).map(convert::commit_position),
        };
        Ok(AnswerShare::with(answer, share))
    }

    async fn settle_items(
        &self,
        request: Request<v1::SettleRequest>,
    ) -> Checked<v1::SettleResponse> {
        let (request, deadline, broker) = admitted(&self.0, request)?;
        let v1::SettleRequest {
            namespace,
            queue,
            items,
        } = request;
        check::namespace(&namespace)?;
        let cluster_id = self.0.cluster_id;
        let batch = if queue.is_empty() {
            let read = |receipt: &[u8], field: String| {
                broker.read_receipt(cluster_id, receipt, || field.clone())
            };
            let batch = SettleBatch::new(&items, read);
            if batch.is_err() && !items.is_empty() {
                broker.require_to_settle(&namespace, "").await?;
            }
            let batch = batch?;
            self.check_namespace(&namespace, &batch)?;
            batch
        } else {
            check::name(&queue, "queue")?;
            broker.require_to_settle(&namespace, &queue).await?;
            let receipts = broker.receipts(cluster_id, &namespace, &queue);
            let read = |receipt: &[u8], field: String| {
                broker.read_receipt_of(&receipts, receipt, || field.clone())
            };
            let batch = SettleBatch::new(&items, read)?;
            self.check_queue(&namespace, &queue, deadline).await?;
            batch
        };
        let settled = broker
            .settle_with_reasons(batch.ranges.clone(), &batch.reasons, Urgency::Now, deadline)
            .await?;
        Ok(v1::SettleResponse {
            results: batch.results(&settled.exceptions),
            position: Some(convert::commit_position(settled.position)),
        })
    }

    /// If only the receipts identify the queues, a given namespace must be that of those queues. Deleted queues have none.
    fn check_namespace(&self, namespace: &str, batch: &SettleBatch) -> Checked<()> {
        if namespace.is_empty() {
            return Ok(());
        }
        let ranges = batch.ranges.iter().zip(&batch.first_items);
        let other = self.0.broker.replica().with_state(|state| {
            let mut others = ranges.filter(|(range, _)| {
                let queue = state.queue_by_id(range.queue);
                queue.is_some_and(|queue| queue.namespace != namespace)
            });
            others.next().map(|(_, place)| *place)
        });
        other.map_or(Ok(()), |place| {
            let must = "the receipt of a delivery of the named namespace, it is of another";
            Err(Problem::invalid_field(
                format!("items[{place}].receipt"),
                must,
            ))
        })
    }

    /// The receipts identify the queue's incarnation, but the name must still exist. The cluster is asked only if this node
    /// does not know the name.
    async fn check_queue(&self, namespace: &str, queue: &str, deadline: Instant) -> Checked<()> {
        let named = namespace_or_default(namespace);
        let broker = &self.0.broker;
        if broker
            .replica()
            .with_state(|state| state.queue(named, queue).is_some())
        {
            return Ok(());
        }
        broker
            .read_queue(namespace, queue, deadline, |_, _| ())
            .await
    }
}

fn receive_request(request: &v1::ReceiveRequest, client: Connected) -> Checked<ReceiveRequest> {
    let queue = check::queue_or_group(&request.namespace, &request.queue, &request.group)?;
    let max_messages = request.max_messages.unwrap_or(1);
    if !(1..=core::RECEIVE_MESSAGES_MAX).contains(&max_messages) {
        let must = format!("1..{}, it is {max_messages}", core::RECEIVE_MESSAGES_MAX);
        return Err(Problem::invalid_field("max_messages", must));
    }
    let wait = convert::duration(request.wait.as_ref(), limits::RECEIVE_WAIT_MAX, "wait")?;
    let batch_wait = convert::duration(
        request.max_batch_wait.as_ref(),
        limits::RECEIVE_BATCH_WAIT_MAX,
        "max_batch_wait",
    )?;
    let lease_max = Duration::from_millis(core::LEASE_MS_MAX);
    let lease = convert::duration(request.lease_duration.as_ref(), lease_max, "lease_duration")?;
    check::at_most(
        request.receive_attempt_id.len(),
        core::ATTEMPT_ID_BYTES_MAX,
        "receive_attempt_id",
    )?;
    let name_bytes = request.consumer_name.len();
    check::at_most(name_bytes, limits::CONSUMER_NAME_BYTES_MAX, "consumer_name")?;
    Ok(ReceiveRequest {
        namespace: request.namespace.clone(),
        queue,
        max_messages,
        key_prefetch: convert::key_prefetch(request.key_prefetch)?,
        wait: wait.unwrap_or_default(),
        batch_wait: batch_wait.unwrap_or_default(),
        lease,
        attempt: request.receive_attempt_id.clone().into_bytes(),
        client: client.address,
        consumer_name: request.consumer_name.clone(),
        program: client.program,
    })
}

/// The ranges of a unary settle, and which items they stand for.
struct SettleBatch {
    ranges: Vec<SettleRange>,
    reasons: FailureReasons,
    /// For each range, its first item.
    first_items: Vec<usize>,
    items: Vec<Option<Duration>>,
}

impl SettleBatch {
    /// `read` reads a receipt that is in a field.
    fn new(
        items: &[v1::SettleItem],
        read: impl Fn(&[u8], String) -> Checked<Receipt>,
    ) -> Checked<Self> {
        if items.is_empty() || items.len() > SETTLE_ITEMS_MAX {
            let must = format!("1..{SETTLE_ITEMS_MAX} items, it has {}", items.len());
            return Err(Problem::invalid_field("items", must));
        }
        let mut batch = Self {
            ranges: Vec::new(),
            reasons: FailureReasons::default(),
            first_items: Vec::new(),
            items: Vec::new(),
        };
        for (place, item) in items.iter().enumerate() {
            let prefix = format!("items[{place}].");
            let lease = item.lease_duration.as_ref();
            let kind = convert::kind(item.kind, item.delay.as_ref(), lease, &prefix)?;
            let reason = convert::failure_reason(&item.failure_reason, kind, &prefix)?;
            let reason = batch.reasons.add(reason);
            let receipt = read(&item.receipt, format!("{prefix}receipt"))?;
            batch.items.push(convert::extension(kind));
            match batch.ranges.last_mut() {
                Some(last)
                    if last.queue == receipt.queue
                        && (last.kind, last.reason) == (kind, reason)
                        && last.first_offset.plus(u64::from(last.count)) == receipt.offset
                        && last.first_fence.0 + u64::from(last.count) == receipt.fence.0 =>
                {
                    last.count += 1;
                }
                _ => {
                    batch.first_items.push(place);
                    batch.ranges.push(SettleRange {
                        queue: receipt.queue,
                        first_offset: receipt.offset,
                        count: 1,
                        first_fence: receipt.fence,
                        kind,
                        reason,
                    });
                }
            }
        }
        Ok(batch)
    }

    fn results(
        &self,
        exceptions: &[ticketrail_core::outcome::SettleException],
    ) -> Vec<v1::SettleResult> {
        let mut outcomes: Vec<Option<SettleStatus>> = vec![None; self.items.len()];
        for exception in exceptions {
            let range = exception.range as usize;
            let (Some(first_item), Some(asked)) =
                (self.first_items.get(range), self.ranges.get(range))
            else {
                continue;
            };
            let skipped = (exception.first_offset.0 - asked.first_offset.0) as usize;
            let first = first_item + skipped;
            outcomes[first..first + exception.count as usize].fill(Some(exception.status));
        }
        let result =
            |(outcome, extension): (Option<SettleStatus>, &Option<Duration>)| v1::SettleResult {
                outcome: outcome.map_or(v1::SettleOutcome::Ok, convert::outcome) as i32,
                lease_remaining: extension
                    .filter(|_| outcome.is_none())
                    .map(duration_to_proto),
            };
        outcomes.into_iter().zip(&self.items).map(result).collect()
    }
}
