//! `ticketrail.v1.TransactionService`. Its messages are checked, counted and traced as those of a `Publish`.

use std::sync::Arc;

use ticketrail_broker::{Namespace, Transaction};
use ticketrail_gateway::Gateway;
use ticketrail_proto::v1::transaction_service_server::TransactionService;
use ticketrail_proto::{public, v1};
use tonic::{Request, Response, Status};

use crate::call::{admitted, client_of};
use crate::convert::{self, Checked};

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
        let (namespace, items) = (request.namespace, request.items);
        // The list of clients keeps the name.
        Namespace::new(&namespace)?;
        if let Some(client) = client.filter(|_| !items.is_empty()) {
            client.sends(&namespace, &items);
        }
        let (count, mut spans) = (items.len(), gateway.spans.publishing(&items, &trace));
        let (id, settlements, limits) =
            (&request.request_id, &request.settlements, &gateway.limits);
        let items = limits.messages(items, &trace);
        let transaction =
            Transaction::new(&broker, &namespace, id, settlements, items, limits).await?;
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
        Ok(v1::TransactResponse {
            results: convert::results(&transacted.published.accepted, count),
            position: Some(public::commit_position(transacted.published.position)),
            duplicate: transacted.duplicate,
        })
    }
}
