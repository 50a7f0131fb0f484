use std::sync::Arc;

use bytes::Bytes;
use ticketrail_broker::limits::PAGE_DEFAULT;
use ticketrail_broker::{Bound, EncodedItems, Namespace, PageSize, PublishBatch};
use ticketrail_core::MessageId;
use ticketrail_gateway::Gateway;
use ticketrail_proto::unary::{Method, Methods, Unary};
use ticketrail_proto::{public, v1};
use tonic::server::NamedService;
use tonic::{Request, Response, Streaming};

use super::{Answer, publish_stream};
use crate::call::stream::{Outbox, Slots};
use crate::call::{MessageShares, Opened, Server, admitted, malformed, method, opened};
use crate::convert::{self, Checked};

/// `ticketrail.v1.PublisherService`.
pub(crate) struct Publisher(pub(crate) Arc<Gateway>);

impl NamedService for Publisher {
    const NAME: &'static str = v1::publisher_service_server::SERVICE_NAME;
}

impl Methods for Publisher {
    type Service = Self;

    fn method(path: &str) -> Option<Method<Self>> {
        match path {
            v1::PublishRequest::PATH => method!(publish, with_items),
            v1::OpenProducerRequest::PATH => method!(open_producer),
            v1::ListProducersRequest::PATH => method!(list_producers),
            v1::DeleteProducerRequest::PATH => method!(delete_producer),
            v1::CancelDelayedRequest::PATH => method!(cancel_delayed),
            _ => None,
        }
    }
}

impl Publisher {
    pub(crate) fn server(gateway: &Arc<Gateway>, request_bytes_max: usize) -> Server<Self> {
        let path = "/ticketrail.v1.PublisherService/PublishStream";
        Server::new(Self(gateway.clone()), request_bytes_max)
            .with_stream(path, Self::publish_stream)
    }

    async fn publish(
        &self,
        request: Request<(v1::PublishRequest, EncodedItems)>,
    ) -> Answer<v1::PublishResponse> {
        let trace = convert::trace(&request);
        let ((request, items), deadline, broker) = admitted(&self.0, request)?;
        let (namespace, limits) = (Namespace::new(&request.namespace)?, &self.0.limits);
        let (producer, id) = (request.producer.as_ref(), &request.request_id);
        let items = items.check(limits, &trace)?.into_iter();
        let count = items.len();
        let batch = PublishBatch::in_namespace(namespace, producer, id, items, limits)?;
        let published = broker.publish(batch, deadline).await?;
        Ok(Response::new(v1::PublishResponse {
            results: convert::item_results(&published, count, |rejection| {
                broker.refusal_for(&request.namespace, rejection)
            })?,
            position: Some(public::commit_position(published.position)),
        }))
    }

    fn publish_stream(&self, request: Request<Streaming<Bytes>>) -> Opened {
        let (trace, shares) = (convert::trace(&request), MessageShares::of(&request));
        let (request, _, broker) = admitted(&self.0, request)?;
        let slots = Slots::take(&self.0, &broker, &[Bound::PublishStreams])?;
        let (outbox, frames) = Outbox::new(slots.clone());
        let gateway = self.0.clone();
        let serve = publish_stream::serve(gateway, broker, trace, request, shares, slots, outbox);
        self.0.streams.spawn(serve);
        opened(frames)
    }

    async fn open_producer(
        &self,
        request: Request<v1::OpenProducerRequest>,
    ) -> Answer<v1::OpenProducerResponse> {
        let (request, deadline, broker) = admitted(&self.0, request)?;
        let committed = broker.open_producer(request, deadline).await?;
        let (producer, last_sequence) = committed.value;
        Ok(Response::new(v1::OpenProducerResponse {
            producer_id: public::id(producer.id.0),
            epoch: producer.epoch,
            last_sequence,
            position: committed.position.map(public::commit_position),
            is_new: last_sequence == 0,
        }))
    }

    async fn list_producers(
        &self,
        request: Request<v1::ListProducersRequest>,
    ) -> Answer<v1::ListProducersResponse> {
        let (request, deadline, broker) = admitted(&self.0, request)?;
        let namespace = Namespace::new(&request.namespace)?;
        let size = PageSize::new(request.page_size, PAGE_DEFAULT)?.get();
        let after = convert::page_token(&request.page_token)?;
        let from = (request.name_prefix.as_str(), after);
        let read = broker.named_producers(namespace, from, deadline, |producers| {
            let producers = producers.map(convert::named_producer);
            page(producers, size, |producer| producer.name.as_str())
        });
        let (producers, next_page_token) = read.await?;
        Ok(Response::new(v1::ListProducersResponse {
            producers,
            next_page_token,
        }))
    }

    async fn delete_producer(
        &self,
        request: Request<v1::DeleteProducerRequest>,
    ) -> Answer<v1::DeleteProducerResponse> {
        let (request, deadline, broker) = admitted(&self.0, request)?;
        let v1::DeleteProducerRequest { namespace, name } = request;
        let deleted = broker.delete_producer(&namespace, name, deadline);
        Ok(Response::new(v1::DeleteProducerResponse {
            position: deleted.await?.position.map(public::commit_position),
        }))
    }

    async fn cancel_delayed(
        &self,
        request: Request<v1::CancelDelayedRequest>,
    ) -> Answer<v1::CancelDelayedResponse> {
        let (request, deadline, broker) = admitted(&self.0, request)?;
        let namespace = Namespace::new(&request.namespace)?;
        let queue = Some(request.queue).filter(|queue| !queue.is_empty());
        let ids = request.message_ids.into_iter().map(MessageId).collect();
        let committed = broker
            .cancel_delayed(namespace, queue, ids, deadline)
            .await?;
        let missing = committed.value.into_iter();
        Ok(Response::new(v1::CancelDelayedResponse {
            missing_message_ids: missing.map(|message| message.0).collect(),
            position: committed.position.map(public::commit_position),
        }))
    }
}

fn with_items(request: Bytes) -> Checked<(v1::PublishRequest, EncodedItems)> {
    EncodedItems::of_request(&request).map_err(|_| malformed())
}

/// The first `size` items, and the token of the page after them.
fn page<T>(
    mut items: impl Iterator<Item = T>,
    size: usize,
    name: impl Fn(&T) -> &str,
) -> (Vec<T>, String) {
    let page: Vec<T> = items.by_ref().take(size).collect();
    let more = items.next().is_some();
    let token = page
        .last()
        .filter(|_| more)
        .map(|last| convert::next_page_token(name(last)));
    (page, token.unwrap_or_default())
}
