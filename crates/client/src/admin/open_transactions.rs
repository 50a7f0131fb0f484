//! Lists and aborts the transactions that Kafka's producers have open.

use ticketrail_api::v1;

use crate::client::Client;
use crate::client::call::{Repeat, all_pages};
use crate::error::Result;

/// How many transactions a page of the listing asks for.
const PAGE_SIZE: u32 = 1_000;

impl Client {
    /// A page of the transactions of Kafka's producers that are open or being aborted, the oldest first. An empty `stream` means all
    /// streams. `page_token` is the `next_page_token` of the page before, empty for the first one.
    ///
    /// # Errors
    ///
    /// `NAMESPACE_NOT_FOUND`, `QUEUE_NOT_FOUND`, `NOT_A_STREAM`, `INVALID_FIELD` for the token; `NOT_YET` from nodes older than release
    /// 0.5.0; and the errors common to all calls: see [`Error`](crate::Error).
    pub async fn list_transactions_page(
        &self,
        stream: impl Into<String>,
        page_token: impl Into<String>,
    ) -> Result<v1::ListTransactionsResponse> {
        let request = v1::ListTransactionsRequest {
            namespace: self.namespace.clone(),
            stream: stream.into(),
            page_size: Some(PAGE_SIZE),
            page_token: page_token.into(),
        };
        self.call_newer("listing transactions", Repeat::Always, request)
            .await
    }

    /// All pages of [`list_transactions_page`](Client::list_transactions_page).
    ///
    /// # Errors
    ///
    /// As [`list_transactions_page`](Client::list_transactions_page).
    pub async fn list_transactions(
        &self,
        stream: impl Into<String>,
    ) -> Result<Vec<v1::ProducerTransaction>> {
        let stream = stream.into();
        all_pages(|page_token| async {
            let page = self.list_transactions_page(&stream, page_token).await?;
            Ok((page.transactions, page.next_page_token))
        })
        .await
    }

    /// Aborts a transaction that [`list_transactions`](Client::list_transactions) gave, and never a later one of the same id. Its records
    /// are removed, and its producer is fenced.
    ///
    /// # Errors
    ///
    /// `TRANSACTION_NOT_OPEN` if it has ended; `NOT_YET` until the cluster is upgraded to release 0.5.0; and the errors common to all
    /// calls: see [`Error`](crate::Error). Not retried if the outcome is unknown.
    pub async fn abort_transaction(
        &self,
        transaction: &v1::ProducerTransaction,
    ) -> Result<v1::AbortTransactionResponse> {
        let request = v1::AbortTransactionRequest {
            namespace: self.namespace.clone(),
            transactional_id: transaction.transactional_id.clone(),
            user: transaction.user.clone(),
            began_index: transaction.began_index,
        };
        self.call_newer("aborting a transaction", Repeat::IfNothingDone, request)
            .await
    }
}
