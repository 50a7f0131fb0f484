//! Opens a consume stream: chooses the queue and the session, and decides whether a failure is retried or fatal.

use bytes::Bytes;
use ticketrail_api::Reason;
use ticketrail_api::v1;
use ticketrail_api::v1::consume_request::Frame as Out;
use ticketrail_api::v1::consume_response::Frame as In;
use tokio::time::Instant;
use tonic::Code;

use super::{Driver, End};
use crate::client::DECODE_BYTES_MAX;
use crate::consumer::leases::extend_after;
use crate::consumer::prefetch::AdaptivePrefetch;
use crate::consumer::session::Session;
use crate::data::convert;
use crate::error::{Error, Result};
use crate::transport::pool::Pick;
use crate::transport::stream;

const PATH: &str = "/ticketrail.v1.ConsumerService/Consume";

impl Driver {
    pub(super) fn open_failed(&mut self, pick: &Pick, error: Error) -> End {
        self.tls_failures.note(pick.index, &error);
        let has_tried = std::mem::replace(&mut self.has_tried, true);
        if self.options.exclusive {
            // Retry in two cases: the exclusive queue ended with our session, or one left by an earlier attempt has yet to expire.
            let has_ended = !self.session_id.is_empty() && error.is(Reason::QueueNotFound);
            let will_end = has_tried && error.is(Reason::AlreadyExists);
            if has_ended {
                self.session_id = Bytes::new();
            }
            if has_ended || will_end {
                return End::Broken(error);
            }
        }
        let end = self.ended_by(error);
        if let End::Broken(error) = &end
            && !error.is(Reason::SessionNotFound)
        {
            self.failed.note(pick.index, error);
            self.stream_failed(pick, error);
        }
        end
    }

    /// Decides whether to reconnect after a stream error. If the session has ended, the consumer starts a new one. `SESSION_MOVED` is retried
    /// too: no other client knows the session, so it can only have been taken by our own earlier attempt, delayed on a frozen node.
    pub(super) fn ended_by(&mut self, error: Error) -> End {
        if error.is(Reason::SessionNotFound) {
            self.session_id = Bytes::new();
            return End::Broken(error);
        }
        let is_taken = error.is(Reason::SessionMoved);
        // A timeout or a proxy's error does not mean that the cluster refused, so the consumer tries again.
        let is_undecided = error.is_outcome_unknown() || error.code() == Code::DeadlineExceeded;
        let goes_on = is_taken
            || error.is_retryable()
            || error.is_connection()
            || (is_undecided && !self.fails_fast())
            || (error.is(Reason::NotYet) && self.stop_limiting_bytes());
        match goes_on {
            true => End::Broken(error),
            false => End::Fatal(error),
        }
    }

    /// Removes the byte limit that the adaptive prefetch sets automatically. Returns whether a limit was removed.
    fn stop_limiting_bytes(&self) -> bool {
        let mut state = self.shared.lock();
        let adaptive = state.adaptive.as_mut();
        self.opened.is_none() && adaptive.is_some_and(AdaptivePrefetch::stop_limiting_bytes)
    }

    /// Records a broken stream as a fault of its node, whatever the error says.
    pub(super) fn stream_failed(&self, pick: &Pick, error: &Error) {
        let pool = &self.options.client.shared.pool;
        match error.names_others() {
            true => pool.note(pick.index, error, Instant::now()),
            false => pool.failed(pick.index, Instant::now()),
        }
    }

    pub(super) async fn open(&self, pick: Pick) -> Result<(Session, v1::ConsumeOpened)> {
        let queue = match self.session_id.is_empty() {
            true => self.options.queue.clone(),
            // Resuming a session needs the actual name of its queue, which the cluster may have generated.
            false => self.queue.borrow().clone(),
        };
        let credit = self.shared.lock().credit();
        let open = v1::ConsumeOpen {
            namespace: self.options.client.namespace.clone(),
            queue,
            group: self.options.group.clone(),
            exclusive: self.options.exclusive,
            prefetch: Some(credit.messages),
            prefetch_bytes: credit.bytes,
            consumer_priority: self.options.priority,
            lease_duration: self.options.lease.map(convert::to_proto),
            session_id: self.session_id.clone(),
            consumer_name: self.options.name.clone(),
            key_prefetch: self.options.key_prefetch,
            ..Default::default()
        };
        let first = v1::ConsumeRequest {
            frame: Some(Out::Open(open)),
        };
        let failed = |status| Error::from_status(&status, &pick.endpoint);
        let opening = stream::open(&pick, PATH, first, DECODE_BYTES_MAX);
        let (outbound, mut inbound) = opening.await.map_err(failed)?;
        while let Some(response) = stream::next::<v1::ConsumeResponse>(&mut inbound)
            .await
            .map_err(failed)?
        {
            if let Some(In::Opened(opened)) = response.frame {
                if self.options.exclusive && opened.queue.is_empty() {
                    return Err(exclusive_unsupported(&pick));
                }
                return Ok((Session::new(outbound, inbound, pick, credit), opened));
            }
        }
        Err(Error::stream_ended(&pick.endpoint))
    }

    pub(super) fn begin(&mut self, session: &mut Session, opened: v1::ConsumeOpened) {
        let (endpoint, resumed) = (&session.pick.endpoint, opened.resumed);
        tracing::debug!(endpoint, resumed, "subscription opened");
        self.note_queue(&opened);
        self.note_stream();
        self.has_tried = true;
        session.takes_outputs = opened.takes_outputs;
        self.session_id = opened.session_id;
        self.lease = convert::from_proto(opened.lease_duration).unwrap_or_default();
        session.next_extension = Instant::now() + extend_after(self.lease);
        let mut state = self.shared.lock();
        state.ledger.stream_opened(opened.resumed);
        // An empty queue name identifies a node of release 0.1.0, which does not support `ReleaseAfter`.
        state.ledger.set_releases_at_once(opened.queue.is_empty());
        state.ledger.leases().set_duration(self.lease);
        drop(state);
        if let Some(told) = self.opened.take() {
            // Ignore a send error: if the caller stopped waiting for the start, the consumer is already closing.
            let _ = told.send(Ok(()));
        }
    }

    /// Notifies the program if its queue was replaced.
    fn note_queue(&self, opened: &v1::ConsumeOpened) {
        let is_another = self.options.exclusive && !opened.resumed;
        if !is_another {
            return;
        }
        let queue = &opened.queue;
        if self.opened.is_none() {
            tracing::warn!(
                queue,
                "the session has ended, and its queue with it; this one is new"
            );
        }
        self.shared.lock().queue = queue.as_str().into();
        self.queue.send_replace(queue.clone());
    }
}

/// The error for a node of release 0.1.0, which ignores `exclusive` and has delivered from a shared queue.
fn exclusive_unsupported(pick: &Pick) -> Error {
    let message = format!(
        "{} runs a release without exclusive queues; upgrade it",
        pick.endpoint
    );
    Error::new(Code::Unimplemented, Reason::NotYet.as_str(), message)
}
