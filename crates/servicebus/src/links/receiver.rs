//! A receiver without a session. It makes long polls for its credit, so its locks are ordinary leases, which outlast the link.

use std::task::Context;
use std::time::Duration;

use ticketrail_amqp1::Message;
use ticketrail_broker::limits::RECEIVE_WAIT_MAX;
use ticketrail_broker::{AuthorizedBroker, CallKind, ReceiveRequest, Received, Share};
use ticketrail_core::limits::RECEIVE_MESSAGES_MAX;
use ticketrail_core::{Offset, Right};
use ticketrail_destinations::patiently;
use ticketrail_proto::receipt::ShortReceipt;
use ticketrail_proto::v1;
use tokio::time::timeout;

use super::Call;
use crate::delivery::{ACTIVE, Reader};
use crate::entity::Access;
use crate::error::Result;
use crate::limits::SMALL_BATCH_BYTES_MAX;

/// Locked messages for a link.
#[derive(Default)]
pub(crate) struct Batch {
    pub(crate) messages: Vec<(ShortReceipt, Message)>,
    /// Whether too little of their locks is left, so that they must be released and not sent.
    pub(crate) is_late: bool,
    /// Whether they are all that a drain gets.
    pub(crate) ends_drain: bool,
    pub(crate) _share: Option<Share>,
}

#[derive(Default)]
pub(crate) struct Receiver {
    polling: Call<Result<Option<(Reader, Received)>>>,
    /// Whether that poll is for a drain.
    drains: bool,
    /// Unlike a poll, this is not cancelled: nothing would release its messages.
    converting: Call<Batch>,
}

impl Receiver {
    pub(crate) fn poll(
        &mut self,
        access: &Access,
        (credit, drains): (u32, bool),
        has_room: bool,
        cx: &mut Context<'_>,
    ) -> Option<Result<Batch>> {
        if credit == 0 || drains && !self.drains {
            self.polling = Call::default();
        }
        loop {
            if !self.converting.is_idle() {
                return self.converting.poll(cx).map(Ok);
            }
            if self.polling.is_idle() && credit > 0 && has_room {
                let wait = if drains {
                    Duration::ZERO
                } else {
                    RECEIVE_WAIT_MAX
                };
                (self.polling, self.drains) =
                    (Call::of(long_poll(access.clone(), credit, wait)), drains);
            }
            let ends_drain = self.drains;
            match self.polling.poll(cx)? {
                Ok(Some((reader, received))) => {
                    self.converting = Call::of(async move {
                        let bytes = received.share.as_ref().map_or(0, Share::amount);
                        let left = received
                            .deliveries
                            .first()
                            .and_then(|it| it.lease_remaining);
                        let messages = reader.locked(received.deliveries, ACTIVE).await;
                        let left = left.and_then(|it| it.try_into().ok()).unwrap_or_default();
                        Batch {
                            messages,
                            // Other polls may have filled the output since this one began. The share bounds how many wait here.
                            is_late: bytes > SMALL_BATCH_BYTES_MAX
                                && !finds_room_in_time(&reader, left).await,
                            ends_drain: false,
                            _share: received.share,
                        }
                    });
                }
                Ok(None) => {
                    return Some(Ok(Batch {
                        ends_drain,
                        ..Batch::default()
                    }));
                }
                Err(failure) => return Some(Err(failure)),
            }
        }
    }
}

/// Waits for room in the node's output, until only a quarter of a lock is left.
async fn finds_room_in_time(reader: &Reader, lock_left: Duration) -> bool {
    let Some(wait) = lock_left.checked_sub(reader.entity.lock / 4) else {
        return false;
    };
    timeout(wait, reader.access.wait_for_output()).await.is_ok()
}

async fn long_poll(
    access: Access,
    credit: u32,
    wait: Duration,
) -> Result<Option<(Reader, Received)>> {
    // A node that stops ends the connection, and the client goes on at another one.
    let admitted = tokio::select! {
        biased;
        () = access.port.gateway.stopping.refuses() => std::future::pending().await,
        admitted = access.admit("pull", CallKind::Receive) => admitted?,
    };
    let (broker, port) = (admitted.broker.clone(), &access.port);
    let entity = access.entity(&broker, Right::Consume).await?;
    let call = port.gateway.calls.begin(&port.method("pull"));
    let received = receive(&access, &broker, credit, wait, Vec::new()).await;
    call.end(received.as_ref().err().map(|it| &it.problem));
    let received = received?;
    let reader = Reader {
        access,
        broker,
        entity,
    };
    Ok((!received.deliveries.is_empty()).then_some((reader, received)))
}

/// Locks the messages at `offsets`, or else the next ones.
pub(crate) async fn receive(
    access: &Access,
    broker: &AuthorizedBroker,
    most: u32,
    wait: Duration,
    offsets: Vec<Offset>,
) -> Result<Received> {
    let request = v1::ReceiveRequest {
        namespace: access.namespace().to_owned(),
        queue: access.path.to_string(),
        max_messages: Some(most.min(RECEIVE_MESSAGES_MAX)),
        wait: wait.try_into().ok(),
        ..Default::default()
    };
    let request = ReceiveRequest::new(&request, access.port.connection.client_info())?.at(offsets);
    Ok(patiently(|deadline| broker.receive(request.clone(), deadline + wait)).await?)
}
