//! A consumer of a stream. It has no group and no leases: acks only give it credit.

use std::sync::Arc;
use std::task::{Context, Poll, ready};

use futures::FutureExt;
use futures::future::BoxFuture;
use ticketrail_broker::limits::{ANSWER_BYTES_MAX, READ_MESSAGES_MAX, RECEIVE_WAIT_MAX};
use ticketrail_broker::{AuthorizedBroker, ReadStream, StreamPage};
use ticketrail_gateway::Gateway;
use ticketrail_proto::error::{Problem, Reason};
use ticketrail_proto::v1::stream_position::Kind;
use ticketrail_proto::{public, v1};

use super::arguments::Start;
use crate::exception::patiently;
use crate::limits::OUTPUT_BYTES_MAX;
use crate::message::{self, Outgoing};
use crate::shared::{Output, Shared};

pub(super) struct StreamReader {
    gateway: Arc<Gateway>,
    broker: AuthorizedBroker,
    next: v1::ReadStreamRequest,
    reading: Option<BoxFuture<'static, Result<StreamPage, Problem>>>,
}

impl StreamReader {
    /// Fixes the start, so that the consumer gets all that is published after its `consume-ok`.
    pub(super) async fn open(
        shared: &Shared,
        broker: &AuthorizedBroker,
        stream: &str,
        start: Start,
    ) -> Result<Self, Problem> {
        let mut next = v1::ReadStreamRequest {
            namespace: shared.topology.namespace().to_owned(),
            stream: stream.to_owned(),
            start: position(Kind::Latest(true)),
            ..Default::default()
        };
        let page = read(broker.clone(), next.clone()).await?;
        let end = page.end_offset.0;
        next.incarnation = page.stream.0;
        next.wait = Some(public::duration_to_proto(RECEIVE_WAIT_MAX));
        next.start = position(match start {
            Start::Next => Kind::Offset(end),
            Start::Last => Kind::Offset(page.last_offset.0),
            Start::Offset(offset) => Kind::Offset(offset.min(end)),
            Start::Time(seconds) => Kind::Time(prost_types::Timestamp {
                seconds: seconds as i64,
                nanos: 0,
            }),
        });
        Ok(Self {
            gateway: Arc::clone(&shared.gateway),
            broker: broker.clone(),
            next,
            reading: None,
        })
    }

    /// The next messages. The caller polls again when there is more credit or room.
    pub(super) fn poll(
        &mut self,
        credit: u32,
        output: &Output,
        has_room: bool,
        cx: &mut Context<'_>,
    ) -> Poll<Result<Vec<Outgoing>, Problem>> {
        if self.gateway.stopping.is_refusing() {
            return Poll::Ready(Err(self.gateway.shutting_down()));
        }
        if self.reading.is_none() && credit > 0 && has_room {
            self.next.max_messages = Some(credit.min(READ_MESSAGES_MAX));
            self.reading = Some(read(self.broker.clone(), self.next.clone()).boxed());
        }
        let Some(reading) = &mut self.reading else {
            return Poll::Pending;
        };
        let page = ready!(reading.poll_unpin(cx));
        self.reading = None;
        let page = page?;
        // A page takes memory that other clients need, so it is read again rather than kept for a slow client.
        if output.waiting_bytes()
            > OUTPUT_BYTES_MAX - ANSWER_BYTES_MAX + self.gateway.limits.body_bytes_max
        {
            return Poll::Pending;
        }
        self.next.start = position(Kind::Offset(page.next_offset.0));
        let messages = page
            .messages
            .into_iter()
            .map(|read| read.into_public(false));
        Poll::Ready(
            messages
                .map(|read| read.map(message::from_stream))
                .collect(),
        )
    }
}

/// Reads a page. Like RabbitMQ, it continues at the oldest message if retention has removed the start.
async fn read(
    broker: AuthorizedBroker,
    mut request: v1::ReadStreamRequest,
) -> Result<StreamPage, Problem> {
    loop {
        let checked = ReadStream::new(&request)?;
        match patiently(|deadline| broker.read_stream(checked, deadline)).await {
            Err(problem) if problem.reason() == Reason::PositionOutOfRange => {}
            page => return page,
        }
        request.start = position(Kind::Earliest(true));
    }
}

fn position(kind: Kind) -> Option<v1::StreamPosition> {
    Some(v1::StreamPosition { kind: Some(kind) })
}
