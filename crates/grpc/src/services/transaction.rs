//! `ticketrail.v1.TransactionService`. Its messages are checked, counted and traced as those of a `Publish`.

use std::sync::Arc;

use ticketrail_broker::{Namespace, Transaction};
use ticketrail_gateway::Gateway;
use ticketrail_proto::v1::transaction_service_server::TransactionService;
use ticketrail_proto::{public, v1};
use tonic::{Request, Response};

use super::Answer;
use crate::call::{admitted, client_of};
use crate::convert;

/// The implementation of `ticketrail.v1.TransactionService`.
pub(crate) struct Transactions(pub(crate) Arc<Gateway>);

#[tonic::async_trait]
impl TransactionService for Transactions {
    async fn transact(
        &self,
        request: Request<v1::TransactRequest>,
    ) -> Answer<v1::TransactResponse> {
        let gateway = &self.0;
        let (trace, client) = (convert::trace(&request), client_of(&request));
        let (request, deadline, broker) = admitted(gateway, request)?;
        let (namespace, items) = (request.namespace, request.items);
        let (id, settlements) = (&request.request_id, &request.settlements);
        let settling =
            Transaction::settling(&broker, Namespace::new(&namespace)?, id, settlements).await?;
        if let Some(client) = client.filter(|_| !items.is_empty()) {
            client.sends(&namespace, &items);
        }
        let (count, mut spans) = (items.len(), gateway.spans.publishing(&items, &trace));
        let limits = &gateway.limits;
        let transaction = settling.with_messages(limits.messages(items, &trace), limits)?;
        spans.handed_over();
        let transacted = broker.transact(transaction, deadline).await;
        gateway.calls.transactions.count(transacted.as_ref());
        let transacted = transacted.and_then(|transacted| {
            let refused = &transacted.published.refused;
            gateway.calls.full_queues.count(&namespace, refused);
            let refusal = broker.transaction_refusal(&namespace, &transacted);
            refusal.map_or(Ok(transacted), Err)
        });
        spans.done(transacted.as_ref().map(|done| &done.published));
        let transacted = transacted?;
        Ok(Response::new(v1::TransactResponse {
            results: convert::results(&transacted.published.accepted, count),
            position: Some(public::commit_position(transacted.published.position)),
            duplicate: transacted.duplicate,
        }))
    }
}
