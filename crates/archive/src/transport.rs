//! HTTP/1.1 for `object_store`, with hyper and our TLS. An answer is read whole, and its connection is then used again.

use std::io;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use bytes::BytesMut;
use futures::future::BoxFuture;
use http::header::{CONTENT_LENGTH, HOST};
use http::{Method, Uri};
use http_body_util::BodyExt as _;
use hyper::client::conn::http1::{SendRequest, handshake};
use hyper_util::rt::TokioIo;
use object_store::ClientOptions;
use object_store::client::{
    HttpClient, HttpConnector, HttpError, HttpErrorKind, HttpRequest, HttpRequestBody,
    HttpResponse, HttpService,
};
use ticketrail_tls::{Trust, connect_http1};
use tokio::time::timeout;

/// How long the store may be silent.
const SILENCE_MAX: Duration = Duration::from_secs(20);
/// An upload gets more time, as if it ran at this rate.
const UPLOAD_BYTES_PER_SECOND_MIN: u64 = 512 << 10;
/// Several times the largest object that is read at once.
const ANSWER_BYTES_MAX: usize = 256 << 20;
const IDLE_CONNECTIONS_MAX: usize = 16;

type Sender = SendRequest<HttpRequestBody>;

#[derive(Clone, Debug)]
pub(crate) struct Transport {
    trust: Trust,
    /// Each with its scheme and address. With a role, there are several.
    idle: Arc<Mutex<Vec<(String, Sender)>>>,
}

impl Transport {
    pub(crate) fn new(trust: Trust) -> Self {
        Self {
            trust,
            idle: Arc::default(),
        }
    }

    fn idle(&self) -> MutexGuard<'_, Vec<(String, Sender)>> {
        self.idle.lock().unwrap_or_else(PoisonError::into_inner)
    }

    async fn connect(&self, host: &str, port: u16, is_tls: bool) -> io::Result<Sender> {
        let stream = connect_http1(host, port, is_tls.then(|| self.trust.clone())).await?;
        let (sender, connection) = handshake(TokioIo::new(stream))
            .await
            .map_err(io::Error::other)?;
        // It ends when the sender is dropped.
        tokio::spawn(connection);
        Ok(sender)
    }

    async fn send(&self, mut request: HttpRequest) -> Result<HttpResponse, HttpError> {
        let uri = request.uri().clone();
        let (host, is_tls) = (
            uri.host().unwrap_or_default(),
            uri.scheme_str() == Some("https"),
        );
        let port = uri.port_u16().unwrap_or(if is_tls { 443 } else { 80 });
        let origin = format!("{}://{host}:{port}", uri.scheme_str().unwrap_or_default());
        let failed = |kind, why: &dyn std::fmt::Display| {
            HttpError::new(kind, io::Error::other(format!("{origin}: {why}")))
        };
        let known = {
            let mut idle = self.idle();
            idle.retain(|(_, sender)| !sender.is_closed());
            let at = idle
                .iter()
                .rposition(|(of, sender)| *of == origin && sender.is_ready());
            at.map(|at| idle.remove(at).1)
        };
        let mut sender = match known {
            Some(sender) => sender,
            None => (self.connect(host, port, is_tls).await)
                .map_err(|why| failed(HttpErrorKind::Connect, &why))?,
        };
        if let Some(authority) = uri.authority().and_then(|it| it.as_str().parse().ok()) {
            request.headers_mut().entry(HOST).or_insert(authority);
        }
        let bytes = request.body().content_length();
        if bytes > 0 || [Method::PUT, Method::POST].contains(request.method()) {
            request.headers_mut().insert(CONTENT_LENGTH, bytes.into());
        }
        *request.uri_mut() = uri
            .path_and_query()
            .cloned()
            .map_or_else(Uri::default, Uri::from);
        let late = |_| failed(HttpErrorKind::Timeout, &"it did not answer in time");
        let broken = |why: hyper::Error| failed(HttpErrorKind::Interrupted, &why);
        let wait = SILENCE_MAX + Duration::from_secs(bytes as u64 / UPLOAD_BYTES_PER_SECOND_MIN);
        let answer = timeout(wait, sender.send_request(request))
            .await
            .map_err(late)?;
        let (head, mut body) = answer.map_err(broken)?.into_parts();
        let expected = hyper::body::Body::size_hint(&body).lower() as usize;
        let mut bytes = BytesMut::with_capacity(expected.min(ANSWER_BYTES_MAX));
        while let Some(frame) = timeout(SILENCE_MAX, body.frame()).await.map_err(late)? {
            bytes.extend_from_slice(&frame.map_err(broken)?.into_data().unwrap_or_default());
            if bytes.len() > ANSWER_BYTES_MAX {
                return Err(failed(HttpErrorKind::Decode, &"its answer is too long"));
            }
        }
        let mut idle = self.idle();
        if idle.len() == IDLE_CONNECTIONS_MAX {
            idle.remove(0);
        }
        idle.push((origin.clone(), sender));
        Ok(HttpResponse::from_parts(head, bytes.freeze().into()))
    }
}

impl HttpService for Transport {
    fn call<'this: 'call, 'call>(
        &'this self,
        request: HttpRequest,
    ) -> BoxFuture<'call, Result<HttpResponse, HttpError>> {
        Box::pin(self.send(request))
    }
}

impl HttpConnector for Transport {
    fn connect(&self, _: &ClientOptions) -> object_store::Result<HttpClient> {
        Ok(HttpClient::new(self.clone()))
    }
}
