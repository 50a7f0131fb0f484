//! Serves one `Consume` stream: passes the client's frames to a [`Consumer`], and sends the consumer's events back as frames.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use prost::EncodeError;
use ticketrail_broker::{
    AuthorizedBroker, ClientInfo, Consumer, ConsumerEnd, ConsumerEvent, EncodedDeliveries, Step,
};
use ticketrail_core::limits as core;
use ticketrail_gateway::Gateway;
use ticketrail_proto::error::Problem;
use ticketrail_proto::public::duration_to_proto;
use ticketrail_proto::unary::Encode;
use ticketrail_proto::v1::consume_request::Frame as Request;
use ticketrail_proto::v1::consume_response::Frame as Response;
use ticketrail_proto::{public, v1};
use tonic::Streaming;
use tonic::codec::EncodeBuf;

use crate::call::MessageShares;
use crate::call::stream::{
    End, Outbox, Slots, first_frame, first_frame_missing, frame_at_hand, next_frame,
};
use crate::convert::{self, Checked};

type Out = Outbox<Frame>;

/// A frame to the client.
pub(super) enum Frame {
    Deliveries(EncodedDeliveries),
    Other(v1::ConsumeResponse),
}

impl Encode for Frame {
    fn encode_into(&self, buffer: &mut EncodeBuf<'_>) -> Result<(), EncodeError> {
        match self {
            Self::Deliveries(deliveries) => {
                buffer.reserve(deliveries.encoded_len());
                deliveries.write(buffer);
                Ok(())
            }
            Self::Other(response) => response.encode_into(buffer),
        }
    }
}

/// Serves one stream until it ends.
pub(super) async fn serve(
    gateway: Arc<Gateway>,
    broker: AuthorizedBroker,
    client: ClientInfo,
    mut frames: Streaming<Bytes>,
    shares: MessageShares,
    slots: Slots,
    mut outbox: Out,
) {
    let open = async {
        let first: v1::ConsumeRequest = first_frame(&mut frames).await?;
        let Some(Request::Open(open)) = first.frame else {
            return Err(first_frame_missing());
        };
        slots.reassign(&broker, &open.namespace)?;
        broker.consumer(open, client, gateway.clone()).await
    };
    let opened = tokio::select! {
        opened = open => opened,
        () = gateway.stopping.drains() => Err(gateway.shutting_down()),
        () = outbox.gone() => return,
    };
    let opened = match opened {
        Ok(opened) => opened,
        Err(problem) => return outbox.end(Err(problem)).await,
    };
    // Release the memory budget of the `open` frame, which has been handled.
    drop(shares.next());
    outbox.bear_silence_for(opened.lease);
    let grace = Duration::from_millis(core::SESSION_GRACE_MS);
    outbox.push(frame(Response::Opened(v1::ConsumeOpened {
        session_id: public::id(opened.session.0),
        lease_duration: Some(duration_to_proto(opened.lease)),
        session_grace: Some(duration_to_proto(grace)),
        prefetch: opened.prefetch,
        resumed: opened.resumed,
        queue: opened.queue,
        takes_outputs: true,
    })));
    let mut stream = Stream {
        consumer: opened.consumer,
        gateway,
        frames,
        shares,
    };
    match stream.run(&mut outbox).await {
        Ok(()) => outbox.end(Ok(())).await,
        Err(End::Problem(problem)) => outbox.end(Err(problem)).await,
        Err(End::Gone) => {
            // Read the remaining frames to detect a clean close: a cancel or an orderly exit closes the client's side; a broken link does not.
            while let Some(Ok(first)) = frame_at_hand(&mut stream.frames)
                && stream.take(first) == Ok(true)
            {}
            stream.consumer.disconnect().await;
        }
    }
}

fn frame(frame: Response) -> Frame {
    Frame::Other(v1::ConsumeResponse { frame: Some(frame) })
}

struct Stream {
    consumer: Consumer,
    gateway: Arc<Gateway>,
    frames: Streaming<Bytes>,
    shares: MessageShares,
}

impl Stream {
    async fn run(&mut self, outbox: &mut Out) -> Result<(), End> {
        loop {
            let (buffered, read) = (outbox.hand_over(), next_frame(&mut self.frames));
            match self.consumer.step(buffered, outbox.advance(), read).await {
                Step::Wrote(wrote) => wrote?,
                Step::Read(first) => {
                    self.take(first?.inspect(|_| outbox.heard()))?;
                }
                Step::Event(ConsumerEvent::Ended(ConsumerEnd::Closed)) => return Ok(()),
                Step::Event(event) => self.write(event, outbox)?,
            }
        }
    }

    fn write(&mut self, event: ConsumerEvent, outbox: &mut Out) -> Checked<()> {
        let response = match event {
            ConsumerEvent::Deliveries(batch) => {
                outbox.push(Frame::Deliveries(batch.encode()));
                return Ok(());
            }
            ConsumerEvent::Settled(answer) => {
                let settled = convert::settled(answer);
                // Merge this answer into the previous one, if that is not written yet.
                if let Some(Frame::Other(last)) = outbox.last_mut()
                    && let Some(Response::Settled(waiting)) = &mut last.frame
                    && waiting.exceptions.len() < core::SETTLE_RANGES_MAX
                    && waiting.fates.len() + settled.fates.len() <= core::SETTLE_FATES_MAX
                {
                    waiting.through_settlement = settled.through_settlement;
                    waiting.exceptions.extend(settled.exceptions);
                    waiting.fates.extend(settled.fates);
                    waiting.position = settled.position.or(waiting.position);
                    return Ok(());
                }
                Response::Settled(settled)
            }
            ConsumerEvent::LeasesLost {
                delivery_ids,
                revoked,
            } => Response::LeaseLost(v1::ConsumeLeaseLost {
                delivery_ids,
                reason: v1::LeaseLostReason::Expired as i32,
                revoked,
            }),
            ConsumerEvent::CancelRequested { delivery_id } => {
                let delivery_ids = vec![delivery_id];
                Response::CancelRequested(v1::ConsumeCancelRequested { delivery_ids })
            }
            ConsumerEvent::Drained { released } => {
                Response::Drained(v1::ConsumeDrained { released })
            }
            ConsumerEvent::GoAway => Response::GoAway(v1::GoAway {
                addresses: self.gateway.elsewhere(),
            }),
            ConsumerEvent::Ended(ConsumerEnd::Cancelled(problem)) => {
                let refusal = Some(problem.clone().into_refusal());
                outbox.push(frame(Response::Cancelled(v1::ConsumeCancelled { refusal })));
                return Err(problem);
            }
            ConsumerEvent::Ended(ConsumerEnd::Failed(problem)) => return Err(problem),
            ConsumerEvent::Ended(ConsumerEnd::Closed)
            | ConsumerEvent::CreditChanged
            | ConsumerEvent::Fetched { .. } => {
                return Ok(());
            }
        };
        outbox.push(frame(response));
        Ok(())
    }

    /// Handles a client frame (`None`: end of input), batching settlements that have already arrived. Returns whether the input is still open.
    fn take(&mut self, first: Option<v1::ConsumeRequest>) -> Checked<bool> {
        let mut next = first;
        loop {
            let Some(request) = next else {
                self.consumer.flush();
                self.consumer.close();
                return Ok(false);
            };
            let (consumer, share) = (&mut self.consumer, self.shares.next());
            let has_room = match request.frame {
                Some(Request::Settlement(it)) => consumer.settle(&it.ranges, &it.items, share),
                Some(Request::Outputs(it)) => consumer.settle_with_outputs(it.outputs, share),
                other => {
                    consumer.flush();
                    return self.control(other).map(|()| true);
                }
            };
            match has_room.then(|| frame_at_hand(&mut self.frames)).flatten() {
                Some(frame) => next = frame?,
                None => break,
            }
        }
        self.consumer.flush();
        Ok(true)
    }

    /// Takes a frame other than a settlement.
    fn control(&mut self, request: Option<Request>) -> Checked<()> {
        match request {
            Some(Request::Credit(credit)) => self
                .consumer
                .set_credit(credit.prefetch, credit.prefetch_bytes)
                .map_err(|problem| problem.inside("credit")),
            Some(Request::Drain(drain)) => {
                self.consumer.drain(drain.release_unsettled);
                Ok(())
            }
            Some(Request::Open(_)) => Err(first_frame_missing()),
            Some(Request::Settlement(_) | Request::Outputs(_)) | None => {
                let must = "one of `credit`, `settlement`, `outputs` and `drain`";
                Err(Problem::invalid_field("frame", must))
            }
        }
    }
}
