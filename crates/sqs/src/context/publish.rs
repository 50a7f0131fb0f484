//! Publishing the messages of a request, each with its own answer.

use ticketrail_broker::{NewMessage, PublishBatch, Published, Trace};
use ticketrail_core::Rejection;
use ticketrail_proto::error::{Problem, Reason};
use ticketrail_proto::v1;

use super::Context;
use crate::error::{Error, Kind, Result};

impl Context<'_> {
    /// Returns the id of each message; a duplicate gets that of the first. An item that is an error stays one.
    ///
    /// # Errors
    /// The cluster has stored none of them. SDKs repeat a failed request, but leave failed entries to the program.
    pub(crate) async fn publish(
        &self,
        items: Vec<Result<v1::PublishItem>>,
    ) -> Result<Vec<Result<u64>>> {
        let mut results = Vec::with_capacity(items.len());
        let (mut places, mut pending) = (Vec::new(), Vec::new());
        for (place, item) in items.into_iter().enumerate() {
            results.push(item.map(|item| {
                places.push(place);
                pending.push(item);
                0
            }));
        }
        // The broker stores all or none, so what was refused only because of its neighbours goes again without them.
        while !pending.is_empty() {
            let published = self.publish_all(&pending).await?;
            for range in &published.accepted {
                let places = places
                    .iter()
                    .skip(range.first_item as usize)
                    .take(range.count as usize);
                for (place, id) in places.zip(range.first_message_id.0..) {
                    results[*place] = Ok(id);
                }
            }
            let at_fault = published
                .refused
                .iter()
                .filter(|item| item.rejection != Rejection::BatchRefused);
            let before = pending.len();
            for refused in at_fault.rev() {
                let mut error =
                    Error::from(self.broker.refusal_for(self.namespace, &refused.rejection));
                // The batch is too large for the queue, but this message may fit once the earlier ones are gone.
                if error.reason() == Reason::QueueTooSmall && refused.item > 0 {
                    error = error.with_kind(Kind::UNAVAILABLE);
                }
                pending.remove(refused.item as usize);
                if pending.is_empty() {
                    return Err(error);
                }
                results[places.remove(refused.item as usize)] = Err(error);
            }
            if published.refused.is_empty() {
                break;
            }
            if pending.len() == before {
                return Err(Problem::from(&Rejection::BatchRefused).into());
            }
        }
        Ok(results)
    }

    async fn publish_all(&self, items: &[v1::PublishItem]) -> Result<Published> {
        let (gateway, trace) = (self.gateway, Trace::of(|name| self.header(name)));
        let messages = items.iter().map(|item| {
            let message = item
                .message
                .as_ref()
                .ok_or_else(|| Problem::invalid_field("message", "given"))?;
            let (exchange, key) = (item.exchange.clone(), item.routing_key.clone());
            NewMessage::new(
                exchange,
                key,
                item.mandatory,
                message,
                &trace,
                gateway.limits.body_bytes_max,
            )
        });
        let batch = PublishBatch::new(self.namespace, None, "", messages, &gateway.limits)?;
        Ok(self.broker.publish(batch, self.deadline).await?)
    }
}
