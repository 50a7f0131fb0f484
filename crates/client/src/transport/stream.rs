//! Opens the streaming calls of producers and consumers.

use std::sync::Arc;

use bytes::Bytes;
use futures_util::StreamExt;
use prost::Message;
use ticketrail_api::unary::{AnyCodec, Outgoing, decode};
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::client::Grpc;
use tonic::codegen::http::uri::PathAndQuery;
use tonic::{Status, Streaming};

use super::pool::Pick;

/// How many frames are buffered between a driver and its connection.
const FRAMES_MAX: usize = 4;

/// The frames from a node, not decoded yet.
pub(crate) type Inbound = Streaming<Bytes>;

/// Opens the call at `path` and sends its `first` frame. Returns the sender of the next ones, and the answers.
pub(crate) async fn open<Q: Message + 'static>(
    pick: &Pick,
    path: &'static str,
    first: Q,
    answer_bytes_max: usize,
) -> Result<(mpsc::Sender<Q>, Inbound), Status> {
    let (outbound, frames) = mpsc::channel(FRAMES_MAX);
    assert!(
        outbound.try_send(first).is_ok(),
        "the channel is new and empty"
    );
    let frames = ReceiverStream::new(frames).map(outgoing);
    let mut grpc = Grpc::new(pick.channel.clone()).max_decoding_message_size(answer_bytes_max);
    let ready = grpc.ready().await;
    ready.map_err(|error| Status::unknown(format!("Service was not ready: {error}")))?;
    let answers = grpc.streaming(
        pick.request(frames),
        PathAndQuery::from_static(path),
        AnyCodec,
    );
    Ok((outbound, answers.await?.into_inner()))
}

fn outgoing<Q: Message + 'static>(frame: Q) -> Outgoing {
    Arc::new(frame)
}

/// The node's next frame; `None` at the end of the call. Cancel safe.
pub(crate) async fn next<R: Message + Default>(inbound: &mut Inbound) -> Result<Option<R>, Status> {
    inbound.message().await?.map(decode).transpose()
}
