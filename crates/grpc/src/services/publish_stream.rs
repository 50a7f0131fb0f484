//! Serves one `PublishStream`: passes the client's frames to a [`Publisher`], and sends the publisher's events back as frames.

use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use ticketrail_broker::limits::{STREAM_CREDIT_BYTES, STREAM_CREDIT_MESSAGES};
use ticketrail_broker::{
    AuthorizedBroker, EncodedItems, Published, Publisher, PublisherEvent, Step, Trace,
};
use ticketrail_core::Rejection;
use ticketrail_gateway::Gateway;
use ticketrail_proto::error::Problem;
use ticketrail_proto::v1;
use ticketrail_proto::v1::publish_stream_request::Frame as Request;
use ticketrail_proto::v1::publish_stream_response::Frame as Response;
use tonic::Streaming;

use crate::call::stream::{Gone, Outbox, Slots, first_frame, first_frame_missing, next_encoded};
use crate::call::{MessageShares, malformed};
use crate::convert::{self, Checked};
use crate::limits;

/// Serves one stream until it ends.
pub(super) async fn serve(
    gateway: Arc<Gateway>,
    broker: AuthorizedBroker,
    trace: Trace,
    mut frames: Streaming<Bytes>,
    shares: MessageShares,
    slots: Slots,
    mut outbox: Outbox<v1::PublishStreamResponse>,
) {
    let open = async {
        let first: v1::PublishStreamRequest = first_frame(&mut frames).await?;
        let Some(Request::Open(open)) = first.frame else {
            return Err(first_frame_missing());
        };
        slots.reassign(&broker, &open.namespace)?;
        let waiting = Some(shares.waiting());
        broker.publisher(&open, waiting, gateway.clone()).await
    };
    let opened = tokio::select! {
        opened = open => opened,
        () = gateway.stopping.drains() => Err(gateway.shutting_down()),
        () = outbox.gone() => return,
    };
    let publisher = match opened {
        Ok(opened) => opened,
        Err(problem) => return outbox.end(Err(problem)).await,
    };
    outbox.push(frame(Response::Opened(v1::PublishOpened {
        last_sequence: publisher.next_sequence() - 1,
        credit_messages: STREAM_CREDIT_MESSAGES,
        credit_bytes: STREAM_CREDIT_BYTES,
        leader_address: gateway.leader_elsewhere().unwrap_or_default(),
        body_bytes_max: gateway.limits.body_bytes_max as u64,
    })));
    // Release the memory budget of the `open` frame, which has been handled.
    drop(shares.next());
    let stream = Stream {
        publisher,
        gateway,
        shares,
        trace,
    };
    // `run` consumes the stream, so its memory budget is released before `end` waits for the client to read the last frames.
    if let Ok(end) = stream.run(frames, &mut outbox).await {
        outbox.end(end).await;
    }
}

fn frame(frame: Response) -> v1::PublishStreamResponse {
    v1::PublishStreamResponse { frame: Some(frame) }
}

struct Stream {
    publisher: Publisher,
    gateway: Arc<Gateway>,
    shares: MessageShares,
    trace: Trace,
}

impl Stream {
    async fn run(
        mut self,
        mut frames: Streaming<Bytes>,
        outbox: &mut Outbox<v1::PublishStreamResponse>,
    ) -> Result<Checked<()>, Gone> {
        loop {
            let (buffered, read) = (outbox.hand_over(), next_encoded(&mut frames));
            match self.publisher.step(buffered, outbox.advance(), read).await {
                Step::Wrote(wrote) => wrote?,
                Step::Read(Ok(Some(request))) => self.take(&request).await,
                Step::Read(end) => self.publisher.close(end.map(drop)),
                Step::Event(event) => outbox.push(frame(match event {
                    PublisherEvent::Decided(sequences, published) => {
                        self.confirm(sequences, published)
                    }
                    PublisherEvent::Refused(refused) => refuse(refused),
                    PublisherEvent::Paused(pause) => Response::Flow(convert::paused(pause)),
                    PublisherEvent::Resumed => Response::Flow(convert::resumed()),
                    PublisherEvent::GoAway => Response::GoAway(v1::GoAway {
                        addresses: self.gateway.elsewhere(),
                    }),
                    PublisherEvent::Ended(end) => return Ok(end),
                })),
            }
        }
    }

    async fn take(&mut self, request: &Bytes) {
        let share = self.shares.next();
        let problem = match EncodedItems::of_frame(request) {
            Ok((Some(Request::Batch(batch)), items)) => {
                let sent =
                    self.publisher
                        .send_encoded(batch.first_sequence, items, &self.trace, share);
                sent.await;
                return;
            }
            Ok((Some(Request::Open(_)), _)) => first_frame_missing(),
            Ok((None, _)) => Problem::invalid_field("frame", "`batch`"),
            Err(_) => malformed(),
        };
        self.publisher.close(Err(problem));
    }

    /// Puts a confirm into one frame with any others that are ready.
    fn confirm(&mut self, sequences: Range<u64>, published: Published) -> Response {
        let (mut confirm, mut first) =
            (v1::PublishConfirm::default(), Some((sequences, published)));
        for _ in 0..limits::CONFIRMS_TOGETHER_MAX {
            let next = first.take().or_else(|| self.publisher.try_decided());
            let Some((sequences, published)) = next else {
                break;
            };
            let refusal = |rejection: &Rejection| self.publisher.refusal(rejection);
            convert::confirm(sequences, &published, refusal, &mut confirm);
        }
        Response::Confirm(confirm)
    }
}

fn refuse(refused: Vec<(Range<u64>, Problem)>) -> Response {
    let mut confirm = v1::PublishConfirm::default();
    for (sequences, problem) in refused {
        convert::refuse(sequences, &problem, &mut confirm);
    }
    Response::Confirm(confirm)
}
