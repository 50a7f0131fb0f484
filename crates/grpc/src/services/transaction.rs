//! `ticketrail.v1.TransactionService`.

use std::sync::Arc;

use ticketrail_broker::{Namespace, Transaction};
use ticketrail_gateway::Gateway;
use ticketrail_proto::v1::transaction_service_server::TransactionService;
use ticketrail_proto::{public, v1};
use tonic::{Request, Response};

use super::Answer;
use crate::call::admitted;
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
        let trace = convert::trace(&request);
        let (request, deadline, broker) = admitted(gateway, request)?;
        let (namespace, items) = (request.namespace, request.items);
        let (id, settlements) = (&request.request_id, &request.settlements);
        let settling =
            Transaction::settling(&broker, Namespace::new(&namespace)?, id, settlements).await?;
        let (count, limits) = (items.len(), &gateway.limits);
        let transaction = settling.with_messages(limits.messages(items, &trace), limits)?;
        let transacted = broker.transact(transaction, deadline).await?;
        if let Some(refusal) = broker.transaction_refusal(&namespace, &transacted) {
            return Err(refusal.into());
        }
        Ok(Response::new(v1::TransactResponse {
            results: convert::results(&transacted.published.accepted, count),
            position: Some(public::commit_position(transacted.published.position)),
            duplicate: transacted.duplicate,
        }))
    }

    async fn list_transactions(
        &self,
        request: Request<v1::ListTransactionsRequest>,
    ) -> Answer<v1::ListTransactionsResponse> {
        let (request, deadline, broker) = admitted(&self.0, request)?;
        let page = broker.list_open_transactions(&request, deadline).await?;
        Ok(Response::new(page))
    }

    async fn abort_transaction(
        &self,
        request: Request<v1::AbortTransactionRequest>,
    ) -> Answer<v1::AbortTransactionResponse> {
        let (request, deadline, broker) = admitted(&self.0, request)?;
        let aborted = broker.abort_open_transaction(&request, deadline).await?;
        Ok(Response::new(v1::AbortTransactionResponse {
            position: aborted.position.map(public::commit_position),
        }))
    }
}
