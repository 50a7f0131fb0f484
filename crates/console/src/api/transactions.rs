//! The transactions of Kafka's producers that hold back a stream's readers, and how one is aborted.

use axum::extract::Query;
use axum::routing::{get, post};
use axum::{Json, Router};
use serde::Deserialize;
use serde_json::{Value, json};
use ticketrail_client::proto::ProducerTransaction;
use ticketrail_views::json::transaction;

use super::done;
use super::messages::exact::Exact;
use crate::http::answer::Answer;
use crate::shared::{QueueName, UserState};

/// The oldest transactions are those that readers wait for.
const SHOWN_MAX: usize = 20;

pub(super) fn routes() -> Router {
    Router::new()
        .route("/api/stream/transactions", get(list))
        .route("/api/transaction/abort", post(abort))
}

async fn list(shared: UserState, Query(of): Query<QueueName>) -> Answer {
    let fetch = async {
        let client = shared.of(&of.namespace);
        let page = client.list_transactions_page(&of.queue, "").await?;
        let holding = page.transactions.iter().filter(|one| {
            let mut streams = one.streams.iter();
            streams.any(|stream| stream.name == of.queue && !stream.written_partitions.is_empty())
        });
        let shown: Vec<Value> = holding.take(SHOWN_MAX).map(transaction::json).collect();
        Ok(Json(json!({ "transactions": shown })))
    };
    shared
        .cache
        .answer(format!("transactions {of:?}"), fetch)
        .await
}

#[derive(Deserialize)]
struct Abort {
    namespace: String,
    transactional_id: String,
    /// Null for a deleted user.
    user: Option<String>,
    began_index: Exact,
}

async fn abort(shared: UserState, Json(wanted): Json<Abort>) -> Answer {
    let client = shared.of(&wanted.namespace);
    let named = ProducerTransaction {
        transactional_id: wanted.transactional_id,
        user: wanted.user.unwrap_or_default(),
        began_index: wanted.began_index.0,
        ..ProducerTransaction::default()
    };
    client.abort_transaction(&named).await?;
    done()
}
