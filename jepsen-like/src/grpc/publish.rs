//! Publishes and transactions.

use rand::RngExt as _;
use ticketrail_checker::history::{Action, Item, SettleKind};
use ticketrail_proto::v1::{
    Message, Properties, PublishItem, PublishRequest, PublishResult, TransactRequest,
};

use super::{Client, Lease, body, rpc};

/// The same messages as the history has them, and as the API takes them.
#[derive(Clone)]
pub(crate) struct Batch {
    pub(crate) items: Vec<Item>,
    pub(crate) request: PublishRequest,
}

impl Client {
    /// A new message.
    pub(crate) fn item(&self, queue: &str) -> Item {
        Item {
            queue: queue.to_owned(),
            value: self.context.unique(),
            ..Item::default()
        }
    }

    /// One to `max` new messages.
    pub(crate) fn items(&mut self, queue: &str, max: usize) -> Vec<Item> {
        (0..self.rng.random_range(1..=max))
            .map(|_| self.item(queue))
            .collect()
    }

    /// Repeats a publish until it is confirmed. Returns the items with their ids, or none if the run ends before.
    pub(crate) async fn publish(&mut self, batch: &Batch) -> Vec<Item> {
        loop {
            let confirmed = self.attempt(batch).await;
            if confirmed.is_some() || !self.is_running() {
                return confirmed.unwrap_or_default();
            }
        }
    }

    /// Makes one attempt, and returns whether it was confirmed.
    pub(crate) async fn try_publish(&mut self, batch: &Batch) -> bool {
        self.attempt(batch).await.is_some()
    }

    async fn attempt(&mut self, batch: &Batch) -> Option<Vec<Item>> {
        let call = rpc!(self, publisher.publish, batch.request);
        let mut items = batch.answered(call.result.iter().flat_map(|answer| &answer.results));
        if matches!(call.error(), "NOT_ALLOWED" | "NOT_LOGGED_IN") {
            items.iter_mut().for_each(|item| item.refused = true);
        }
        self.record(
            &call,
            Action::Publish {
                items: items.clone(),
                acks: Vec::new(),
            },
        );
        call.result.is_ok().then_some(items)
    }

    /// Makes one attempt to acknowledge and publish in one step. Returns whether the answer is final.
    pub(crate) async fn try_transact(&mut self, inputs: &[Lease], results: &Batch) -> bool {
        let (acks, settlements) = inputs
            .iter()
            .map(|lease| lease.settlement(SettleKind::Ack))
            .unzip();
        let PublishRequest {
            items, request_id, ..
        } = results.request.clone();
        let request = TransactRequest {
            settlements,
            items,
            request_id,
            ..TransactRequest::default()
        };
        let call = rpc!(self, transactions.transact, request);
        let items = results.answered(call.result.iter().flat_map(|answer| &answer.results));
        self.record(&call, Action::Publish { items, acks });
        call.result.is_ok() || call.error() == "TRANSACTION_REFUSED"
    }
}

impl Batch {
    /// A batch with a request id. `items` is not empty.
    pub(crate) fn new(items: Vec<Item>) -> Self {
        let request = PublishRequest {
            items: items.iter().map(publish_item).collect(),
            request_id: items[0].value.to_string(),
            ..PublishRequest::default()
        };
        Self { items, request }
    }

    fn answered<'a>(&self, results: impl Iterator<Item = &'a PublishResult>) -> Vec<Item> {
        let mut items = self.items.clone();
        for (item, result) in items.iter_mut().zip(results) {
            item.id = result.message_id;
            // Any other message must be stored, whatever the answer says.
            item.refused = result.queues == 0 && (item.job.is_some() || item.needs.is_some());
        }
        items
    }
}

fn publish_item(item: &Item) -> PublishItem {
    let text = |number: Option<u64>| number.map(|number| number.to_string()).unwrap_or_default();
    let properties = Properties {
        group_key: text(item.key),
        deduplication_id: text(item.job),
        ..Properties::default()
    };
    PublishItem {
        routing_key: item.queue.clone(),
        message: Some(Message {
            body: body::encode(item.value).into(),
            properties: Some(properties),
            ..Message::default()
        }),
        ..PublishItem::default()
    }
}
