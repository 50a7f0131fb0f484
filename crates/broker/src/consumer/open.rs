//! Opening a consumer, with a new session or with one that it resumes.

use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt;
use futures::future::BoxFuture;
use ticketrail_core::{Rejection, SessionId, State, split_group};
use ticketrail_proto::error::Problem;
use ticketrail_proto::v1;
use tokio::time::Instant;

use super::commands::Commands;
use super::{Consumer, Phase};
use crate::broker::AuthorizedBroker;
use crate::consuming::delivery_ids::{Gathered, Settlements};
use crate::consuming::requests::{ClientInfo, ConsumeRequest, ConsumerOptions};
use crate::consuming::right::ConsumerRight;
use crate::input::{check, limits};
use crate::runtime::host::{Host, Signals};
use crate::usage::spans::ConsumerSpans;

/// A newly opened consumer, with the details to report to its client.
pub struct OpenedConsumer {
    /// The consumer.
    pub consumer: Consumer,
    /// The session, by which the client can resume on any node.
    pub session: SessionId,
    /// Whether the session existed before.
    pub resumed: bool,
    /// The name of the queue or stream, which the broker may have chosen.
    pub queue: String,
    /// The consumer's lease duration.
    pub lease: Duration,
    /// The consumer's limit on unsettled deliveries.
    pub prefetch: u32,
}

impl AuthorizedBroker {
    /// Opens a consumer.
    ///
    /// # Errors
    /// A field of `open` is invalid; the caller may not consume there, or not create the queue; no such queue; the session has ended, is on
    /// another queue, or is another user's; no leader in time.
    pub fn consumer(
        &self,
        open: v1::ConsumeOpen,
        client: ClientInfo,
        host: Arc<dyn Host>,
    ) -> BoxFuture<'_, Result<OpenedConsumer, Problem>> {
        self.consumer_with(open, ConsumerOptions::default(), client, host)
    }

    /// Like [`Self::consumer`], with options that gRPC does not have.
    pub fn consumer_with(
        &self,
        open: v1::ConsumeOpen,
        options: ConsumerOptions,
        client: ClientInfo,
        host: Arc<dyn Host>,
    ) -> BoxFuture<'_, Result<OpenedConsumer, Problem>> {
        Box::pin(async move {
            let request = self.consume_request(open, options, client).await?;
            self.open_consumer(request, host).await
        })
    }

    async fn consume_request(
        &self,
        mut open: v1::ConsumeOpen,
        options: ConsumerOptions,
        client: ClientInfo,
    ) -> Result<ConsumeRequest, Problem> {
        if open.exclusive && !open.group.is_empty() {
            let must = "empty with `exclusive`, which creates a work queue; for a temporary group set its `idle_expiry`";
            return Err(Problem::invalid_field("open.group", must));
        }
        if open.exclusive && !open.session_id.is_empty() {
            // For an ended session, report that it has ended, not that its queue is missing.
            let session = check::session_id(&open.session_id, "open.session_id")?;
            let user = self.caller().user();
            let find = |state: &State| {
                let own = state.session(session).filter(|found| found.user == user)?;
                Some(split_group(state.queue_by_id(own.queue)?.name).0.to_owned())
            };
            let deadline = Instant::now() + limits::STREAM_COMMAND_WAIT_MAX;
            let queue = self
                .broker()
                .read(deadline, find)
                .await?
                .ok_or_else(no_session)?;
            if open.queue.is_empty() {
                open.queue = queue;
            }
        }
        ConsumeRequest::new(&open, options, client).map_err(|problem| problem.inside("open"))
    }

    async fn open_consumer(
        &self,
        mut request: ConsumeRequest,
        host: Arc<dyn Host>,
    ) -> Result<OpenedConsumer, Problem> {
        let deadline = Instant::now() + limits::STREAM_COMMAND_WAIT_MAX;
        if let Some(session) = request.session {
            // Check that the session exists first, because attaching would create a missing session and grant it messages.
            request.key_prefetch = self.key_prefetch_of(session, &request, deadline).await?;
        }
        let (credit, auto_ack, lease_ms) = (request.credit, request.auto_ack, request.lease_ms);
        let (resumes, settles_in_order) = (request.session.is_some(), request.key_prefetch > 1);
        let mode = request.options.mode;
        let attachment = self.attach(request, deadline).await?;
        if resumes && !attachment.resumed {
            // The session ended after the lookup, and attaching recreated it. Close it again; no client has seen its messages.
            attachment.handle.close(deadline).await?;
            return Err(no_session());
        }
        let (id, (namespace, name)) = (attachment.handle.queue(), attachment.names());
        let of_queue = |state: &State| Some(state.queue_by_id(id)?.settings.lease_ms);
        let lease_ms = lease_ms.or_else(|| self.replica().with_state(of_queue));
        Ok(OpenedConsumer {
            session: attachment.handle.session(),
            resumed: attachment.resumed,
            queue: split_group(name).0.to_owned(),
            lease: Duration::from_millis(lease_ms.unwrap_or_default()),
            prefetch: credit.messages,
            consumer: Consumer {
                receipts: self.receipts(namespace, name),
                signals: Signals::new(&host, attachment.revoked().boxed()),
                attachment,
                broker: self.clone(),
                host,
                auto_ack,
                credit,
                mode,
                fetched: None,
                still_unsettled: 0,
                settlements: Settlements::new(id),
                gathered: Gathered::default(),
                shares: Vec::new(),
                commands: Commands::new(settles_in_order),
                settling: 0,
                storing: 0,
                storing_bytes: 0,
                has_lapsed: false,
                has_keys: false,
                is_closed: false,
                spans: self.spans().map(ConsumerSpans::new),
                phase: Phase::Delivering,
                ending: None,
            },
        })
    }

    /// Looks up the `key_prefetch` of the caller's session. A resumed session keeps the value from its first connection.
    async fn key_prefetch_of(
        &self,
        session: SessionId,
        request: &ConsumeRequest,
        deadline: Instant,
    ) -> Result<u32, Problem> {
        let right = ConsumerRight::on_own(self.caller(), &request.namespace, &request.queue);
        right.require().await?;
        let find = |state: &State| {
            let view = state.queue(&right.namespace, &right.queue);
            view.map(|_| state.session(session))
        };
        let found = self.broker().read(deadline, find).await?;
        let found = found.ok_or_else(|| self.not_found(&request.namespace, &request.queue))?;
        let own = found.filter(|found| found.user == self.caller().user());
        own.map(|own| own.key_prefetch).ok_or_else(no_session)
    }
}

fn no_session() -> Problem {
    Problem::from(&Rejection::SessionNotFound)
}
