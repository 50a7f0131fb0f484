//! A gRPC channel that finishes connecting even if its caller gives up.
//!
//! tonic makes progress on a new connection only while a call waits for it. If that call is cancelled, as a vote soon is, the connection
//! stays half open until the peer closes it, and the next call fails on it, however much later that comes. Dialling in a separate task
//! would not help: the peer also waits for the HTTP/2 preface, which tonic sends.

use std::pin::Pin;
use std::task::{Context, Poll, ready};

use hyper::{Request, Response};
use tokio::runtime::Handle;
use tokio::time::timeout;
use tonic::body::Body;
use tonic::transport::channel::ResponseFuture;
use tonic::transport::{Channel, Error};
use tower::Service;

use crate::limits;

/// A channel to another node. A cancelled call may still reach that node, as if the network had delayed it.
#[derive(Clone)]
pub(super) struct PeerChannel(pub(super) Channel);

/// A call that goes on for up to [`limits::PEER_CANCEL_DELAY`] if it is dropped before its answer.
pub(super) struct Call(Option<ResponseFuture>);

impl Service<Request<Body>> for PeerChannel {
    type Response = Response<Body>;
    type Error = Error;
    type Future = Call;

    fn poll_ready(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), Error>> {
        self.0.poll_ready(cx)
    }

    fn call(&mut self, request: Request<Body>) -> Call {
        Call(Some(self.0.call(request)))
    }
}

impl Future for Call {
    type Output = Result<Response<Body>, Error>;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        let unanswered = self.0.as_mut().expect("a finished future is not polled");
        let answer = ready!(Pin::new(unanswered).poll(cx));
        self.0 = None;
        Poll::Ready(answer)
    }
}

impl Drop for Call {
    fn drop(&mut self) {
        if let Some(unanswered) = self.0.take()
            && let Ok(runtime) = Handle::try_current()
        {
            // The task needs no owner: it has a deadline, and holds only the call.
            runtime.spawn(async move {
                let _ = timeout(limits::PEER_CANCEL_DELAY, unanswered).await;
            });
        }
    }
}

#[cfg(test)]
mod tests {
    use hyper_util::rt::TokioIo;
    use ticketrail_proto::peer::HelloRequest;
    use ticketrail_proto::peer::peer_service_client::PeerServiceClient;
    use tokio::io::{AsyncReadExt as _, duplex};
    use tokio::time::sleep;
    use tonic::transport::{Endpoint, Uri};
    use tower::service_fn;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn the_peer_is_greeted_although_the_call_was_cancelled_during_the_handshake() {
        let handshake = limits::PEER_CONNECT_WAIT_MAX;
        let (stream, mut peer) = duplex(1 << 16);
        let mut stream = Some(stream);
        let connector = service_fn(move |_: Uri| {
            let stream = stream.take().expect("only one connection is opened");
            async move {
                sleep(handshake).await;
                std::io::Result::Ok(TokioIo::new(stream))
            }
        });
        let channel = Endpoint::from_static("http://peer").connect_with_connector_lazy(connector);
        let mut client = PeerServiceClient::new(PeerChannel(channel));

        let answer = timeout(handshake / 10, client.hello(HelloRequest::default())).await;
        assert!(answer.is_err());

        let mut greeting = [0_u8; limits::GREETING_BYTES];
        let read = timeout(handshake * 2, peer.read_exact(&mut greeting)).await;
        read.expect("the peer is greeted in time").unwrap();
        assert!(greeting.starts_with(b"PRI * HTTP/2.0"));
    }
}
