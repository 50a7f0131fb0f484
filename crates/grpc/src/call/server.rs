//! Serves a service as its generated server does, but all calls share one copy of tonic's code, and a method can read and write bytes.

use std::convert::Infallible;
use std::sync::Arc;
use std::task::{Context, Poll};

use bytes::Bytes;
use futures::TryStreamExt;
use futures::future::{BoxFuture, Ready, ready};
use ticketrail_proto::unary::{Answering, AnyCodec, Encode, Methods, Outgoing};
use tonic::body::Body;
use tonic::codegen::http;
use tonic::server::{Grpc, NamedService, StreamingService, UnaryService};
use tonic::{Request, Response, Status, Streaming};
use tower::Service;

use super::stream::Frames;
use crate::limits;

/// The answer to a call that streams in both directions.
pub(crate) type Opened = Result<Response<Frames<Outgoing>>, Status>;
type OpenStream<S> = fn(&S, Request<Streaming<Bytes>>) -> Opened;

/// Stands in for the generated server `G`.
pub(crate) struct Server<G: Methods> {
    service: Arc<G::Service>,
    /// The path and the method of the service's streaming call.
    stream: Option<(&'static str, OpenStream<G::Service>)>,
    request_bytes_max: usize,
}

impl<G: Methods> Server<G> {
    pub(crate) fn new(service: G::Service, request_bytes_max: usize) -> Self {
        Self {
            service: Arc::new(service),
            stream: None,
            request_bytes_max,
        }
    }

    pub(crate) fn with_stream(self, path: &'static str, open: OpenStream<G::Service>) -> Self {
        let stream = Some((path, open));
        Self { stream, ..self }
    }
}

impl<G: Methods> Clone for Server<G> {
    fn clone(&self) -> Self {
        Self {
            service: Arc::clone(&self.service),
            ..*self
        }
    }
}

impl<G: Methods + NamedService> NamedService for Server<G> {
    const NAME: &'static str = G::NAME;
}

impl<G: Methods> Service<http::Request<Body>> for Server<G> {
    type Response = http::Response<Body>;
    type Error = Infallible;
    type Future = BoxFuture<'static, Result<Self::Response, Infallible>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: http::Request<Body>) -> Self::Future {
        let service = Arc::clone(&self.service);
        let grpc = Grpc::new(AnyCodec)
            .max_decoding_message_size(self.request_bytes_max)
            .max_encoding_message_size(limits::ENCODED_BYTES_MAX);
        if let Some((_, open)) = self
            .stream
            .filter(|(path, _)| *path == request.uri().path())
        {
            let opener = Opener(Box::new(move |request| open(&service, request)));
            return Box::pin(answer_stream(grpc, opener, request));
        }
        let handler = G::method(request.uri().path()).map(|method| {
            Handler(Box::new(move |request| {
                method(Arc::clone(&service), request)
            }))
        });
        Box::pin(answer(grpc, handler, request))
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

/// The same for a streaming call.
struct Opener(Box<dyn Fn(Request<Streaming<Bytes>>) -> Opened + Send>);

impl StreamingService<Bytes> for Opener {
    type Response = Outgoing;
    type ResponseStream = Frames<Outgoing>;
    type Future = Ready<Opened>;

    fn call(&mut self, request: Request<Streaming<Bytes>>) -> Self::Future {
        ready((self.0)(request))
    }
}

async fn answer(
    mut grpc: Grpc<AnyCodec>,
    handler: Option<Handler>,
    request: http::Request<Body>,
) -> Result<http::Response<Body>, Infallible> {
    let Some(handler) = handler else {
        return Ok(Status::unimplemented("").into_http());
    };
    Ok(grpc.unary(handler, request).await)
}

async fn answer_stream(
    mut grpc: Grpc<AnyCodec>,
    opener: Opener,
    request: http::Request<Body>,
) -> Result<http::Response<Body>, Infallible> {
    Ok(grpc.streaming(opener, request).await)
}

/// The answer of a streaming call with these frames.
pub(crate) fn opened<T: Encode + 'static>(frames: Frames<T>) -> Opened {
    let frames = frames.map_ok(|frame| Arc::new(frame) as Outgoing);
    Ok(Response::new(Box::pin(frames)))
}

/// Makes a `Method` of a service's function, for a service with a streaming call. `$decode` turns the request's bytes into its argument.
macro_rules! method {
    ($function:ident) => {
        $crate::call::method!($function, ticketrail_proto::unary::decode)
    };
    ($function:ident, $decode:expr) => {
        Some(|service, request| {
            Box::pin(async move {
                let (metadata, extensions, bytes) = request.into_parts();
                let request = tonic::Request::from_parts(metadata, extensions, $decode(bytes)?);
                let response = service.$function(request).await?;
                Ok(response.map(|it| std::sync::Arc::new(it) as ticketrail_proto::unary::Outgoing))
            })
        })
    };
}

pub(crate) use method;
