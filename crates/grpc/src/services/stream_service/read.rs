//! `StreamService.ReadStream`.

use ticketrail_broker::{Bound, ReadStream, check};
use ticketrail_core::{LeaseTime, QueueId};
use ticketrail_gateway::Gateway;
use ticketrail_proto::error::Problem;
use ticketrail_proto::v1;
use tonic::{Request, Response};

use crate::call::{AnswerShare, admitted, slot};
use crate::convert::{self, Checked};
use crate::limits;
use crate::services::peek::peeked_to_proto;

pub(super) async fn read(
    gateway: &Gateway,
    request: Request<v1::ReadStreamRequest>,
) -> Checked<Response<v1::ReadStreamResponse>> {
    let (request, deadline, broker) = admitted(gateway, request)?;
    let asked = checked(&request)?;
    let _slot = if asked.wait.is_zero() {
        None
    } else {
        // A node that stops does not wait: a reader would call it again at once, and again.
        slot(gateway, Bound::LongPolls)?
    };
    let page = broker.read_stream(asked, deadline).await?;
    let mut messages = Vec::with_capacity(page.messages.len());
    for kept in page.messages {
        // A kept message has no lease and no delay that could be measured by that clock.
        let mut kept = peeked_to_proto(kept, LeaseTime(0))?;
        if let Some(message) = kept.message.as_mut().filter(|_| request.without_bodies) {
            message.body = bytes::Bytes::new();
        }
        messages.push(kept);
    }
    let answer = v1::ReadStreamResponse {
        messages,
        next_offset: page.next_offset.0,
        first_offset: page.first_offset.0,
        end_offset: page.end_offset.0,
        incarnation: page.stream.0,
        stream_id: format!("{:016x}", page.stream_id),
    };
    Ok(AnswerShare::with(answer, page.share))
}

fn checked(request: &v1::ReadStreamRequest) -> Checked<ReadStream<'_>> {
    check::queue(&request.namespace, &request.stream, "stream")?;
    let start = convert::position(request.start, "start")?;
    let max_messages = request.max_messages.unwrap_or(limits::PAGE_DEFAULT);
    if !(1..=limits::PAGE_MAX).contains(&max_messages) {
        let must = format!("1..{}, it is {max_messages}", limits::PAGE_MAX);
        return Err(Problem::invalid_field("max_messages", must));
    }
    let wait = convert::duration(request.wait.as_ref(), limits::RECEIVE_WAIT_MAX, "wait")?;
    Ok(ReadStream {
        namespace: &request.namespace,
        stream: &request.stream,
        incarnation: (request.incarnation != 0).then_some(QueueId(request.incarnation)),
        stream_id: stream_id(&request.stream_id)?,
        start,
        max_messages: max_messages as usize,
        wait: wait.unwrap_or_default(),
    })
}

fn stream_id(text: &str) -> Checked<Option<u64>> {
    if text.is_empty() {
        return Ok(None);
    }
    let id = u64::from_str_radix(text, 16)
        .ok()
        .filter(|_| text.len() == 16);
    let must = "the 16 hexadecimal digits that an earlier read returned";
    id.map(Some)
        .ok_or_else(|| Problem::invalid_field("stream_id", must))
}
