use std::sync::Arc;

use ticketrail_broker::{Bound, ClientInfo, ReceiveRequest};
use ticketrail_gateway::Gateway;
use ticketrail_proto::v1::consumer_service_server::ConsumerService;
use ticketrail_proto::{public, v1};
use tonic::{Request, Response, Status, Streaming};

use super::{Answer, consume_stream, consumer_list};
use crate::call::stream::{Frames, Outbox, Slots};
use crate::call::{AnswerShare, MessageShares, admitted, connection_of};

/// `ticketrail.v1.ConsumerService`.
pub(crate) struct Consumer(pub(crate) Arc<Gateway>);

fn client_info<T>(request: &Request<T>) -> ClientInfo {
    let info = connection_of(request).map(|connection| connection.client_info());
    info.unwrap_or_default()
}

#[tonic::async_trait]
impl ConsumerService for Consumer {
    type ConsumeStream = Frames<v1::ConsumeResponse>;

    async fn consume(
        &self,
        request: Request<Streaming<v1::ConsumeRequest>>,
    ) -> Answer<Self::ConsumeStream> {
        let (client, shares) = (client_info(&request), MessageShares::of(&request));
        let (request, _, broker) = admitted(&self.0, request)?;
        let slots = Slots::take(&self.0, &broker, &[Bound::Consumers, Bound::GrpcConsumers])?;
        let (outbox, frames) = Outbox::new(slots.clone());
        let gateway = self.0.clone();
        let serve = consume_stream::serve(gateway, broker, client, request, shares, slots, outbox);
        self.0.streams.spawn(serve);
        Ok(Response::new(frames))
    }

    async fn receive(&self, request: Request<v1::ReceiveRequest>) -> Answer<v1::ReceiveResponse> {
        let client = client_info(&request);
        let (request, deadline, broker) = admitted(&self.0, request)?;
        let asked = ReceiveRequest::new(&request, client)?;
        let holder = broker.holder(&request.namespace);
        let _slot = self.0.slot(Bound::LongPolls, holder)?;
        let received = broker.receive(asked, deadline).await?;
        let answer = v1::ReceiveResponse {
            deliveries: received.deliveries,
            receive_attempt_id: request.receive_attempt_id,
            position: received.position.map(public::commit_position),
        };
        Ok(AnswerShare::with(answer, received.share))
    }

    async fn settle(&self, request: Request<v1::SettleRequest>) -> Answer<v1::SettleResponse> {
        let (request, deadline, broker) = admitted(&self.0, request)?;
        Ok(Response::new(broker.settle(&request, deadline).await?))
    }

    async fn peek(&self, request: Request<v1::PeekRequest>) -> Answer<v1::PeekResponse> {
        self.peek_page(request).await.map_err(Status::from)
    }

    async fn list_consumers(
        &self,
        request: Request<v1::ListConsumersRequest>,
    ) -> Answer<v1::ListConsumersResponse> {
        let (request, deadline, broker) = admitted(&self.0, request)?;
        Ok(consumer_list::list(&self.0, &broker, &request, deadline).await?)
    }
}
