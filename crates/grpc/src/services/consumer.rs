use std::sync::Arc;

use bytes::Bytes;
use ticketrail_broker::{Bound, ClientInfo, ReceiveRequest};
use ticketrail_gateway::Gateway;
use ticketrail_proto::unary::{Method, Methods, Unary};
use ticketrail_proto::{public, v1};
use tonic::server::NamedService;
use tonic::{Request, Response, Streaming};

use super::all_shards::AllShards;
use super::{Answer, consume_stream, consumer_list, divided_settle};
use crate::call::stream::{Outbox, Slots};
use crate::call::{
    AnswerShare, MessageShares, Opened, Server, admitted, connection_of, method, opened,
};

/// `ticketrail.v1.ConsumerService`.
pub(crate) struct Consumer(pub(crate) Arc<Gateway>);

fn client_info<T>(request: &Request<T>) -> ClientInfo {
    let info = connection_of(request).map(|connection| connection.client_info());
    info.unwrap_or_default()
}

impl NamedService for Consumer {
    const NAME: &'static str = v1::consumer_service_server::SERVICE_NAME;
}

impl Methods for Consumer {
    type Service = Self;

    fn method(path: &str) -> Option<Method<Self>> {
        match path {
            v1::ReceiveRequest::PATH => method!(receive),
            v1::SettleRequest::PATH => method!(settle),
            v1::PeekRequest::PATH => method!(peek_page),
            v1::ListConsumersRequest::PATH => method!(list_consumers),
            _ => None,
        }
    }
}

impl Consumer {
    pub(crate) fn server(gateway: &Arc<Gateway>, request_bytes_max: usize) -> Server<Self> {
        let path = "/ticketrail.v1.ConsumerService/Consume";
        Server::new(Self(gateway.clone()), request_bytes_max).with_stream(path, Self::consume)
    }

    fn consume(&self, request: Request<Streaming<Bytes>>) -> Opened {
        let (client, shares) = (client_info(&request), MessageShares::of(&request));
        let (request, _, broker) = admitted(&self.0, request)?;
        let slots = Slots::take(&self.0, &broker, &[Bound::Consumers, Bound::GrpcConsumers])?;
        let (outbox, frames) = Outbox::new(slots.clone());
        let gateway = self.0.clone();
        let serve = consume_stream::serve(gateway, broker, client, request, shares, slots, outbox);
        self.0.streams.spawn(serve);
        opened(frames)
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
        if self.0.has_shards() && divided_settle::is_mixed(&request) {
            return Box::pin(divided_settle::settle(&self.0, request)).await;
        }
        let (request, deadline, broker) = admitted(&self.0, request)?;
        Ok(Response::new(broker.settle(&request, deadline).await?))
    }

    async fn list_consumers(
        &self,
        request: Request<v1::ListConsumersRequest>,
    ) -> Answer<v1::ListConsumersResponse> {
        let shards = AllShards::of(&self.0, &request, request.get_ref().all_namespaces);
        let (request, deadline, broker) = admitted(&self.0, request)?;
        let mut answer = consumer_list::list(&self.0, &broker, &request, deadline).await?;
        if let Some(shards) = shards {
            shards.add_consumers(&request, answer.get_mut()).await;
        }
        Ok(answer)
    }
}
