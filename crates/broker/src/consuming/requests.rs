//! The checks and defaults of a consumer's requests.

use std::net::SocketAddr;
use std::time::Duration;

use crate::input::hashes::key_hash;
use ticketrail_core::{Labels, Offset, QueueSettings, SessionId, SessionMode, limits as core};
use ticketrail_proto::error::Problem;
use ticketrail_proto::v1;

use crate::access::Resource;
use crate::input::names::QueueRef;
use crate::input::valid::Valid;
use crate::input::{check, limits};

/// Details about a consumer's client, supplied by the protocol and shown to operators.
#[derive(Clone, Debug, Default)]
pub struct ClientInfo {
    /// Where the client connects from.
    pub address: Option<SocketAddr>,
    /// The client's program; may be empty.
    pub program: String,
    /// The protocol that the client speaks, such as `grpc`.
    pub protocol: &'static str,
}

/// What other protocols may ask of a consumer beyond [`v1::ConsumeOpen`].
#[derive(Clone, Debug, Default)]
pub struct ConsumerOptions {
    /// The kind of its session.
    pub mode: SessionMode,
    /// The session that owns the queue, if that is exclusive.
    pub queue_owner: Option<SessionId>,
    /// The settings and labels of the queue that an `exclusive` consumer creates.
    pub declaration: Option<(Valid<QueueSettings>, Valid<Labels>)>,
}

impl ConsumerOptions {
    /// For the owner of an ordering key, which must not be empty. It gets the key's messages through a [`crate::Picker`], and nobody else
    /// gets any until it ends.
    #[must_use]
    pub fn owning(key: &str) -> Self {
        let mode = SessionMode {
            bound: true,
            passive: true,
            key: key_hash(key),
            ..SessionMode::default()
        };
        Self {
            mode,
            ..Self::default()
        }
    }
}

/// A consumer's limit on unsettled deliveries.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Credit {
    pub(crate) messages: u32,
    pub(crate) bytes: Option<u64>,
}

impl Credit {
    pub(crate) fn new(
        messages: u32,
        bytes: Option<u64>,
        mode: SessionMode,
    ) -> Result<Self, Problem> {
        let least = u32::from(!mode.bound);
        check::within(messages, least..=core::PREFETCH_MAX, "prefetch")?;
        if bytes == Some(0) {
            return Err(Problem::invalid_field(
                "prefetch_bytes",
                "1 or more, or absent",
            ));
        }
        Ok(Self { messages, bytes })
    }
}

/// A checked [`v1::ConsumeOpen`].
pub(crate) struct ConsumeRequest {
    pub(crate) namespace: String,
    /// The queue's name, or a group's name combined with its stream's. Empty for a new `exclusive` queue that the broker will name.
    pub(crate) queue: String,
    pub(crate) credit: Credit,
    pub(crate) key_prefetch: u32,
    pub(crate) priority: i32,
    /// The lease duration; `None` uses the queue's setting.
    pub(crate) lease_ms: Option<u64>,
    /// The session to resume.
    pub(crate) session: Option<SessionId>,
    pub(crate) auto_ack: bool,
    pub(crate) exclusive: bool,
    pub(crate) options: ConsumerOptions,
    pub(crate) consumer_name: String,
    pub(crate) client: ClientInfo,
}

impl ConsumeRequest {
    pub(crate) fn new(
        open: &v1::ConsumeOpen,
        options: ConsumerOptions,
        client: ClientInfo,
    ) -> Result<Self, Problem> {
        let queue = match open.exclusive && open.queue.is_empty() {
            true => check::namespace(&open.namespace).map(|()| String::new())?,
            false => QueueRef::new(&open.namespace, &open.queue, &open.group)?
                .joined()
                .into_owned(),
        };
        let consumer_name = consumer_name(&open.consumer_name)?;
        // `max_batch_wait` is only validated. Deliveries are never delayed to fill a batch, so any maximum is met.
        let batch_wait = open.max_batch_wait.as_ref();
        check::duration(batch_wait, limits::BATCH_WAIT_MAX, "max_batch_wait")?;
        let lease = open.lease_duration.as_ref();
        let lease_ms = check::millis(lease, 1..=core::LEASE_MS_MAX, "lease_duration")?;
        let session = match open.session_id.is_empty() {
            true => None,
            false => Some(check::session_id(&open.session_id, "session_id")?),
        };
        let prefetch = match options.mode.passive {
            true => 0,
            false => open.prefetch.unwrap_or(limits::PREFETCH_DEFAULT),
        };
        let priorities = -core::CONSUMER_PRIORITY_MAX..=core::CONSUMER_PRIORITY_MAX;
        Ok(Self {
            namespace: open.namespace.clone(),
            queue,
            credit: Credit::new(prefetch, open.prefetch_bytes, options.mode)?,
            key_prefetch: key_prefetch(open.key_prefetch)?,
            priority: check::within(open.consumer_priority(), priorities, "consumer_priority")?,
            lease_ms,
            session,
            auto_ack: open.auto_ack,
            exclusive: open.exclusive,
            options,
            consumer_name,
            client,
        })
    }
}

/// A checked [`v1::ReceiveRequest`].
#[derive(Clone, Debug)]
pub struct ReceiveRequest {
    pub(crate) namespace: String,
    /// The queue's name, or a consumer group's name combined with its stream's.
    pub(crate) queue: String,
    pub(crate) max_messages: u32,
    pub(crate) key_prefetch: u32,
    /// How long to wait for the first message.
    pub(crate) wait: Duration,
    /// How long to wait, after the first message is ready, for `max_messages` to accumulate.
    pub(crate) batch_wait: Duration,
    /// The lease duration. `None` uses the queue's setting; 0 shows messages without leasing them.
    pub(crate) lease_ms: Option<u64>,
    /// The client's attempt id. Without one the call cannot be repeated.
    pub(crate) attempt: Vec<u8>,
    /// The messages to lease; empty for the next ones.
    pub(crate) offsets: Vec<Offset>,
    pub(crate) consumer_name: String,
    pub(crate) client: ClientInfo,
}

impl ReceiveRequest {
    /// Checks a request and fills in its defaults.
    ///
    /// # Errors
    /// The first field that is out of its bounds.
    pub fn new(request: &v1::ReceiveRequest, client: ClientInfo) -> Result<Self, Problem> {
        let queue = QueueRef::new(&request.namespace, &request.queue, &request.group)?
            .joined()
            .into_owned();
        let max_messages = request.max_messages.unwrap_or(1);
        check::within(max_messages, 1..=core::RECEIVE_MESSAGES_MAX, "max_messages")?;
        let wait = check::duration(request.wait.as_ref(), limits::RECEIVE_WAIT_MAX, "wait")?;
        let (batch_wait, max) = (request.max_batch_wait, limits::RECEIVE_BATCH_WAIT_MAX);
        let batch_wait = check::duration(batch_wait.as_ref(), max, "max_batch_wait")?;
        let lease = request.lease_duration.as_ref();
        let lease_ms = check::millis(lease, 0..=core::LEASE_MS_MAX, "lease_duration")?;
        let id = request.receive_attempt_id.as_bytes();
        check::at_most(id.len(), core::ATTEMPT_ID_BYTES_MAX, "receive_attempt_id")?;
        Ok(Self {
            namespace: request.namespace.clone(),
            queue,
            max_messages,
            wait,
            batch_wait,
            lease_ms,
            attempt: id.to_vec(),
            offsets: Vec::new(),
            consumer_name: consumer_name(&request.consumer_name)?,
            key_prefetch: key_prefetch(request.key_prefetch)?,
            client,
        })
    }

    /// Asks for these messages only, if they are deferred or could be delivered now. It does not wait.
    #[must_use]
    pub fn at(self, offsets: Vec<Offset>) -> Self {
        Self { offsets, ..self }
    }

    /// The resource on which the caller needs the `consume` right.
    pub(crate) fn target(&self) -> Resource<'_> {
        Resource::queue(&self.namespace, &self.queue)
    }
}

fn consumer_name(name: &str) -> Result<String, Problem> {
    check::at_most(name.len(), limits::CONSUMER_NAME_BYTES_MAX, "consumer_name")?;
    Ok(name.to_owned())
}

fn key_prefetch(asked: Option<u32>) -> Result<u32, Problem> {
    let asked = asked.unwrap_or(1);
    check::within(asked, 1..=core::KEY_PREFETCH_MAX, "key_prefetch")
}
