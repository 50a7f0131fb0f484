//! Serves a service that has only unary calls. It answers as the generated server does, but all calls share one copy of tonic's code.

use std::convert::Infallible;
use std::sync::Arc;
use std::task::{Context, Poll};

use bytes::Bytes;
use futures::future::BoxFuture;
use ticketrail_proto::unary::{Answering, AnyCodec, Methods, Outgoing};
use tonic::body::Body;
use tonic::codegen::http;
use tonic::server::{Grpc, NamedService, UnaryService};
use tonic::{Request, Status};
use tower::Service;

use crate::limits;

/// Stands in for the generated server `G`.
pub(crate) struct UnaryServer<G: Methods> {
    service: Arc<G::Service>,
    request_bytes_max: usize,
}

impl<G: Methods> UnaryServer<G> {
    pub(crate) fn new(service: G::Service, request_bytes_max: usize) -> Self {
        Self {
            service: Arc::new(service),
            request_bytes_max,
        }
    }
}

impl<G: Methods> Clone for UnaryServer<G> {
    fn clone(&self) -> Self {
        Self {
            service: Arc::clone(&self.service),
            ..*self
        }
    }
}

impl<G: Methods + NamedService> NamedService for UnaryServer<G> {
    const NAME: &'static str = G::NAME;
}

impl<G: Methods> Service<http::Request<Body>> for UnaryServer<G> {
    type Response = http::Response<Body>;
    type Error = Infallible;
    type Future = BoxFuture<'static, Result<Self::Response, Infallible>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: http::Request<Body>) -> Self::Future {
        let service = Arc::clone(&self.service);
        let handler = G::method(request.uri().path()).map(|method| {
            Handler(Box::new(move |request| {
                method(Arc::clone(&service), request)
            }))
        });
        Box::pin(answer(handler, request, self.request_bytes_max))
    }
}

/// A type-erased method, bound to its service.
struct Handler(Box<dyn Fn(Request<Bytes>) -> Answering + Send>);

impl UnaryService<Bytes> for Handler {
    type Response = Outgoing;
    type Future = Answering;

    fn call(&mut self, request: Request<Bytes>) -> Answering {
        (self.0)(request)
    }
}

async fn answer(
    handler: Option<Handler>,
    request: http::Request<Body>,
    request_bytes_max: usize,
) -> Result<http::Response<Body>, Infallible> {
    let Some(handler) = handler else {
        return Ok(Status::unimplemented("").into_http());
    };
    let mut grpc = Grpc::new(AnyCodec)
        .max_decoding_message_size(request_bytes_max)
        .max_encoding_message_size(limits::ENCODED_BYTES_MAX);
    Ok(grpc.unary(handler, request).await)
}
