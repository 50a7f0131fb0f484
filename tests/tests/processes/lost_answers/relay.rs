//! A proxy that knows calls by their names, and loses just the answers that a test names.
//!
//! A `Link` sees bytes, and swallows whatever comes in some span of time. Here an answer is lost when the node has given it, so
//! a test knows that the request was carried out, however busy the machine is.

use std::collections::VecDeque;
use std::future::pending;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use anyhow::Result;
use bytes::{Bytes, BytesMut};
use h2::client::ResponseFuture;
use h2::server::SendResponse;
use h2::{RecvStream, SendStream};
use http::{HeaderMap, Request, Response};
use prost::Message as _;
use ticketrail_client::Reason;
use ticketrail_proto::v1::consume_response::Frame as Consumed;
use ticketrail_proto::v1::publish_stream_response::Frame as Published;
use ticketrail_proto::v1::{ConsumeResponse, PublishStreamResponse};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::Notify;
use tokio::task::{JoinHandle, JoinSet};
use tonic::Status;
use tonic_types::{ErrorDetails, StatusExt as _};

/// What gRPC puts before each message: a flag, and the length.
const PREFIX_BYTES: usize = 5;

/// What becomes of one call.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Fate {
    /// As without a relay.
    Answered,
    /// The node answers, and the connection breaks before the client has any of it.
    Lost,
    /// The client gets the headers and all before this part, then `UNAVAILABLE`, as from a balancer. gRPC repeats no such call.
    CutAt(Part),
    /// The same, and then nothing at all.
    SilentAt(Part),
    /// The node gets the first frame of a stream, which is cut when the client sends the second one.
    Unheard,
    /// The node is not asked: the client is told this reason, and to wait so long.
    Refused(Reason, Duration),
    /// The node is not asked: the client is told that no request id is taken, for this reason.
    RequestIdRefused(Reason),
}

/// A message of an answer: the first one of this kind.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Part {
    First,
    Confirm,
    Deliveries,
    Settled,
}

/// Stands before one node. Ends when dropped.
pub(super) struct Relay {
    address: String,
    plan: Arc<Mutex<Plan>>,
    task: JoinHandle<()>,
}

#[derive(Default)]
struct Plan {
    call: &'static str,
    fates: VecDeque<Fate>,
    attempts: usize,
}

impl Relay {
    pub(super) async fn open(node: &str) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap().to_string();
        let plan = Arc::default();
        let task = tokio::spawn(accept(listener, node.to_owned(), Arc::clone(&plan)));
        Self {
            address,
            plan,
            task,
        }
    }

    pub(super) fn address(&self) -> &str {
        &self.address
    }

    /// What becomes of the next calls of this name, in the place of the plan before. All others are answered.
    pub(super) fn plan(&self, call: &'static str, fates: &[Fate]) {
        *self.plan.lock().unwrap() = Plan {
            call,
            fates: fates.iter().copied().collect(),
            attempts: 0,
        };
    }

    /// How many calls of that name came since.
    pub(super) fn attempts(&self) -> usize {
        self.plan.lock().unwrap().attempts
    }
}

impl Drop for Relay {
    fn drop(&mut self) {
        self.task.abort();
    }
}

impl Plan {
    fn fate_of(&mut self, path: &str) -> Fate {
        if path.rsplit('/').next() != Some(self.call) {
            return Fate::Answered;
        }
        self.attempts += 1;
        self.fates.pop_front().unwrap_or(Fate::Answered)
    }
}

impl Fate {
    fn refusal(self) -> Option<Status> {
        let (reason, wait) = match self {
            Self::Refused(reason, wait) => (reason, wait),
            Self::RequestIdRefused(reason) => (reason, Duration::ZERO),
            _ => return None,
        };
        let mut details = ErrorDetails::with_error_info(reason.as_str(), "ticketrail", []);
        details.set_retry_info(Some(wait));
        if matches!(self, Self::RequestIdRefused(_)) {
            details.add_bad_request_violation("request_id", "none is taken");
        }
        let mut status = Status::with_error_details(reason.code(), "the relay says no", details);
        let wait_ms = u64::try_from(wait.as_millis()).unwrap();
        let metadata = status.metadata_mut();
        metadata.insert("ticketrail-reason", reason.as_str().parse().unwrap());
        metadata.insert("ticketrail-retry-after-ms", wait_ms.into());
        Some(status)
    }
}

impl Part {
    fn is(self, message: &[u8]) -> bool {
        let message = &message[PREFIX_BYTES..];
        let published = || PublishStreamResponse::decode(message).unwrap().frame;
        let consumed = || ConsumeResponse::decode(message).unwrap().frame;
        match self {
            Self::First => true,
            Self::Confirm => matches!(published(), Some(Published::Confirm(_))),
            Self::Deliveries => matches!(consumed(), Some(Consumed::Deliveries(_))),
            Self::Settled => matches!(consumed(), Some(Consumed::Settled(_))),
        }
    }
}

async fn accept(listener: TcpListener, node: String, plan: Arc<Mutex<Plan>>) {
    let mut connections = JoinSet::new();
    while let Ok((client, _)) = listener.accept().await {
        connections.spawn(serve(client, node.clone(), plan.clone()));
    }
}

async fn serve(client: TcpStream, node: String, plan: Arc<Mutex<Plan>>) -> Result<()> {
    client.set_nodelay(true)?;
    let mut connection = h2::server::handshake(client).await?;
    let (mut calls, breaks) = (JoinSet::new(), Arc::new(Notify::new()));
    loop {
        let next = tokio::select! {
            next = connection.accept() => next.transpose()?,
            () = breaks.notified() => None,
        };
        let Some((request, respond)) = next else {
            return Ok(());
        };
        let call = Call {
            fate: plan.lock().unwrap().fate_of(request.uri().path()),
            breaks: breaks.clone(),
            unheard: Notify::new(),
        };
        calls.spawn(call.relay(node.clone(), request, respond));
    }
}

struct Call {
    fate: Fate,
    /// Ends the connection of the client.
    breaks: Arc<Notify>,
    /// A frame of the client was kept from the node.
    unheard: Notify,
}

impl Call {
    async fn relay(
        self,
        node: String,
        request: Request<RecvStream>,
        mut respond: SendResponse<Bytes>,
    ) -> Result<()> {
        let (head, body) = request.into_parts();
        let mut requests = Messages::of(body);
        if let Some(refusal) = self.fate.refusal() {
            requests.next().await?;
            respond.send_response(refusal.into_http(), true)?;
            return Ok(());
        }
        // One for each call: to the node a call that is cut is a connection that broke, and no client that took its leave.
        let socket = TcpStream::connect(node).await?;
        socket.set_nodelay(true)?;
        let (mut sender, connection) = h2::client::handshake(socket).await?;
        let (answer, to_node) = sender.send_request(Request::from_parts(head, ()), false)?;
        tokio::select! {
            ended = connection => Ok(ended?),
            ended = self.there(requests, to_node) => ended,
            ended = self.back(answer, respond) => ended,
        }
    }

    /// Ends only where it fails: the answer may take longer.
    async fn there(&self, mut requests: Messages, mut to_node: SendStream<Bytes>) -> Result<()> {
        let mut is_first = true;
        while let Some(message) = requests.next().await? {
            if self.fate == Fate::Unheard && !is_first {
                self.unheard.notify_one();
                return pending().await;
            }
            is_first = false;
            // A node that listens no more says why in its answer.
            let _ = to_node.send_data(message, false);
        }
        let _ = to_node.send_data(Bytes::new(), true);
        pending().await
    }

    async fn back(&self, answer: ResponseFuture, mut respond: SendResponse<Bytes>) -> Result<()> {
        let (head, body) = answer.await?.into_parts();
        // A refusal is headers alone. It gets through, so that no test takes what the node refused for done.
        let is_refusal = head.headers.contains_key("grpc-status");
        if self.fate == Fate::Lost && !is_refusal {
            self.breaks.notify_one();
            return pending().await;
        }
        let mut to_client = respond.send_response(Response::from_parts(head, ()), is_refusal)?;
        if is_refusal {
            return Ok(());
        }
        let mut answers = Messages::of(body);
        loop {
            let next = tokio::select! {
                next = answers.next() => next?,
                () = self.unheard.notified() => break,
            };
            let Some(message) = next else {
                let trailers = answers.body.trailers().await?.unwrap_or_default();
                return Ok(to_client.send_trailers(trailers)?);
            };
            match self.fate {
                Fate::CutAt(part) if part.is(&message) => break,
                Fate::SilentAt(part) if part.is(&message) => return pending().await,
                _ => to_client.send_data(message, false)?,
            }
        }
        let mut trailers = HeaderMap::new();
        Status::unavailable("the relay cut it").add_header(&mut trailers)?;
        Ok(to_client.send_trailers(trailers)?)
    }
}

/// One direction of a call.
struct Messages {
    body: RecvStream,
    read: BytesMut,
}

impl Messages {
    fn of(body: RecvStream) -> Self {
        let read = BytesMut::new();
        Self { body, read }
    }

    /// The next whole message, with its prefix.
    async fn next(&mut self) -> Result<Option<Bytes>> {
        loop {
            if let Some(length) = self.read.get(1..PREFIX_BYTES) {
                let bytes = PREFIX_BYTES + u32::from_be_bytes(length.try_into()?) as usize;
                if self.read.len() >= bytes {
                    return Ok(Some(self.read.split_to(bytes).freeze()));
                }
            }
            let Some(data) = self.body.data().await.transpose()? else {
                return Ok(None);
            };
            self.body.flow_control().release_capacity(data.len())?;
            self.read.extend_from_slice(&data);
        }
    }
}
