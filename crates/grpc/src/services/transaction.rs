//! `ticketrail.v1.TransactionService`. Its messages are checked, counted and traced as those of a `Publish`.

use std::collections::BTreeMap;
use std::sync::Arc;

use ticketrail_broker::{FailureReasons, OnBehalf, Transaction, check, namespace_or_default};
use ticketrail_core::command::SettleRange;
use ticketrail_core::limits::TRANSACTION_SETTLEMENTS_MAX;
use ticketrail_gateway::Gateway;
use ticketrail_proto::error::Problem;
use ticketrail_proto::v1;
use ticketrail_proto::v1::transaction_service_server::TransactionService;
use tonic::{Request, Response, Status};

use crate::call::{admitted, client_of};
use crate::convert::{self, Checked};
use crate::limits;

/// The implementation of `ticketrail.v1.TransactionService`.
pub(crate) struct Transactions(pub(crate) Arc<Gateway>);

#[tonic::async_trait]
impl TransactionService for Transactions {
    async fn transact(
        &self,
        request: Request<v1::TransactRequest>,
    ) -> Result<Response<v1::TransactResponse>, Status> {
        Ok(Response::new(self.commit(request).await?))
    }
}

impl Transactions {
    async fn commit(&self, request: Request<v1::TransactRequest>) -> Checked<v1::TransactResponse> {
        let gateway = &self.0;
        let (trace, client) = (convert::trace(&request), client_of(&request));
        let (request, deadline, broker) = admitted(gateway, request)?;
        check::namespace(&request.namespace)?;
        let transaction = self.without_messages(&broker, &request);
        if transaction.is_err() && !request.settlements.is_empty() {
            let namespace = namespace_or_default(&request.namespace);
            broker.require_to_settle(namespace, "").await?;
        }
        let mut transaction = transaction?;
        let (namespace, items) = (request.namespace, request.items);
        let (count, mut spans) = (items.len(), gateway.spans.publishing(&items, &trace));
        if !items.is_empty() {
            if let Some(client) = client {
                client.sends(&namespace, &items);
            }
            let messages = convert::messages(items, &gateway.limits, &trace);
            transaction.messages = gateway.limits.batch(messages)?;
        }
        spans.handed_over();
        let transacted = broker.transact(&namespace, transaction, deadline).await;
        gateway.calls.transactions.count(transacted.as_ref());
        let transacted = transacted.and_then(|transacted| {
            let refused = &transacted.published.refused;
            gateway.calls.full_queues.count(&namespace, refused);
            let refusal = broker.transaction_refusal(&namespace, &transacted);
            refusal.map_or(Ok(transacted), Err)
        });
        spans.done(transacted.as_ref().map(|done| &done.published));
        let transacted = transacted?;
        Ok(v1::TransactResponse {
            results: convert::results(&transacted.published.accepted, count),
            position: Some(convert::commit_position(transacted.published.position)),
            duplicate: transacted.duplicate,
        })
    }

    /// Checks all of a request except its namespace and its messages.
    fn without_messages(
        &self,
        broker: &OnBehalf,
        request: &v1::TransactRequest,
    ) -> Checked<Transaction> {
        let id_bytes = request.request_id.len();
        check::at_most(id_bytes, limits::REQUEST_ID_BYTES_MAX, "request_id")?;
        let count = request.settlements.len();
        if count == 0 && request.items.is_empty() {
            return Err(Problem::invalid_field("settlements", "given, or `items`"));
        }
        if count > TRANSACTION_SETTLEMENTS_MAX {
            let must = format!("up to {TRANSACTION_SETTLEMENTS_MAX} settlements, it has {count}");
            return Err(Problem::invalid_field("settlements", must));
        }
        let mut reasons = FailureReasons::default();
        let (mut settlements, mut places) = (Vec::with_capacity(count), BTreeMap::new());
        for (place, item) in request.settlements.iter().enumerate() {
            let range = settlement(broker, item, self.0.cluster_id, &mut reasons);
            let range =
                range.map_err(|problem| problem.inside(&format!("settlements[{place}]")))?;
            if let Some(first) = places.insert((range.queue, range.first_offset), place) {
                let must = format!("of another message than that of `settlements[{first}]`");
                return Err(wrong_receipt(place, &must));
            }
            settlements.push(range);
        }
        self.check_namespace(namespace_or_default(&request.namespace), &settlements)?;
        Ok(Transaction {
            request_id: request.request_id.clone(),
            settlements,
            reasons,
            messages: Vec::new(),
        })
    }

    /// Names the first receipt of another namespace. The state machine refuses it, too, but does not say which one it is.
    fn check_namespace(&self, namespace: &str, settlements: &[SettleRange]) -> Checked<()> {
        let other = self.0.broker.replica().with_state(|state| {
            let mut checked = None;
            settlements.iter().position(|range| {
                let is_new = checked.replace(range.queue) != Some(range.queue);
                let queue = is_new.then(|| state.queue_by_id(range.queue)).flatten();
                queue.is_some_and(|queue| queue.namespace != namespace)
            })
        });
        let must = "the receipt of a delivery of the named namespace, it is of another";
        other.map_or(Ok(()), |place| Err(wrong_receipt(place, must)))
    }
}

/// Converts one settlement. Field paths are relative to the item.
fn settlement(
    broker: &OnBehalf,
    item: &v1::SettleItem,
    cluster_id: u128,
    reasons: &mut FailureReasons,
) -> Checked<SettleRange> {
    if matches!(
        item.kind(),
        v1::SettleKind::Extend | v1::SettleKind::Unspecified
    ) {
        let must = "ACK, NACK, REJECT or RELEASE in a transaction; extend a lease with Settle";
        return Err(Problem::invalid_field("kind", must));
    }
    let (delay, lease) = (item.delay.as_ref(), item.lease_duration.as_ref());
    let kind = convert::kind(item.kind, delay, lease, "")?;
    let reason = convert::failure_reason(&item.failure_reason, kind, "")?;
    let receipt = broker.read_receipt(cluster_id, &item.receipt, || "receipt".to_owned())?;
    Ok(SettleRange {
        queue: receipt.queue,
        first_offset: receipt.offset,
        count: 1,
        first_fence: receipt.fence,
        kind,
        reason: reasons.add(reason),
    })
}

fn wrong_receipt(place: usize, must: &str) -> Problem {
    Problem::invalid_field(format!("settlements[{place}].receipt"), must)
}
