//! `StreamService.ReadStream`.

use ticketrail_broker::{Bound, ReadStream};
use ticketrail_gateway::Gateway;
use ticketrail_proto::v1;
use tonic::{Request, Response};

use crate::call::{AnswerShare, admitted, slot};
use crate::convert::Checked;

pub(super) async fn read(
    gateway: &Gateway,
    request: Request<v1::ReadStreamRequest>,
) -> Checked<Response<v1::ReadStreamResponse>> {
    let (request, deadline, broker) = admitted(gateway, request)?;
    let asked = ReadStream::new(&request)?;
    let _slot = if asked.wait().is_zero() {
        None
    } else {
        // A node that stops does not wait: a reader would call it again at once, and again.
        slot(gateway, Bound::LongPolls)?
    };
    let page = broker.read_stream(asked, deadline).await?;
    let mut messages = Vec::with_capacity(page.messages.len());
    for kept in page.messages {
        messages.push(kept.into_public(request.without_bodies)?);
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
