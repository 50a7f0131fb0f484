//! A stream with a short retention: two groups that follow it, a reader without a group, and groups that seek.

use rand::RngExt as _;
use ticketrail_checker::history::{Action, Evidence, Rules};
use ticketrail_proto::v1::stream_position::Kind;
use ticketrail_proto::v1::{
    DeleteGroupRequest, GetGroupRequest, QueueKind, QueueSettings, ReadStreamRequest,
    ReadStreamResponse, SeekGroupRequest, StreamPosition,
};

use super::Load;
use super::queue::{produce, unreliable};
use crate::grpc::{Client, Source, acknowledge, delivery, rpc, rpc_until_ok};

const STREAM: &str = "events";
const RETAINED: u64 = 300;

pub(super) async fn start(load: &mut Load) {
    let settings = QueueSettings {
        kind: QueueKind::Stream.into(),
        max_messages: Some(RETAINED),
        ..QueueSettings::default()
    };
    load.admin.create_queue(STREAM, settings).await;
    let expects = vec![Evidence::Trimming, Evidence::Replay];
    load.admin.declare(
        &STREAM.into(),
        Rules {
            retains: Some(RETAINED),
            expects,
            ..Rules::default()
        },
    );
    for name in ["polling", "streaming"] {
        load.admin.create_group(&group(name)).await;
        load.track(
            group(name),
            Rules {
                expects: vec![Evidence::Acks],
                ..Rules::default()
            },
        );
    }
    load.consumer(|client| client.poll(group("polling"), 150, unreliable));
    load.consumer(|client| client.subscribe(group("streaming"), unreliable));
    load.producer(|client| produce(client, STREAM));
    load.producer(|client| produce(client, STREAM));
    load.producer(read);
    load.producer(|client| replay(client, STREAM, 60));
}

fn group(name: &str) -> Source {
    Source {
        queue: STREAM,
        group: name.to_owned(),
        ..Source::default()
    }
}

async fn read(mut client: Client) {
    let mut next = None;
    while client.pace(200).await {
        let page = read_page(&mut client, STREAM, next, 100).await;
        next = page.ok().map(|page| page.next_offset);
    }
}

/// Makes one attempt to read from an offset, or else from the oldest message.
pub(super) async fn read_page(
    client: &mut Client,
    stream: &str,
    from: Option<u64>,
    max: u32,
) -> Result<ReadStreamResponse, String> {
    let start = StreamPosition {
        kind: Some(from.map_or(Kind::Earliest(true), Kind::Offset)),
    };
    let request = ReadStreamRequest {
        stream: stream.to_owned(),
        start: Some(start),
        max_messages: Some(max),
        ..ReadStreamRequest::default()
    };
    let call = rpc!(client, streams.read_stream, request);
    let page = call.result.clone().unwrap_or_default();
    let messages = page
        .messages
        .iter()
        .map(|one| delivery(one.message.as_ref(), one.message_id, one.offset));
    let action = Action::Read {
        queue: stream.to_owned(),
        from: from.unwrap_or(page.first_offset),
        first: page.first_offset,
        end: page.end_offset,
        messages: messages.collect(),
    };
    client.record(&call, action);
    call.result
}

/// Groups come and go, and each of their seeks goes back by up to `back` messages.
pub(super) async fn replay(mut client: Client, queue: &'static str, back: i64) {
    while client.pace(500).await {
        let source = Source {
            queue,
            ..group(&format!("replay-{}", client.context.unique()))
        };
        let request = DeleteGroupRequest {
            stream: source.queue.to_owned(),
            name: source.group.clone(),
            ..DeleteGroupRequest::default()
        };
        seek_and_consume(&mut client, source, back).await;
        rpc!(client, streams.delete_group, request);
    }
}

/// Ends at the first seek that fails. That seek may take effect at any later time, so nothing more could be checked in its group.
async fn seek_and_consume(client: &mut Client, mut source: Source, back: i64) -> Option<()> {
    let mut position = client.create_group(&source).await?;
    let get = GetGroupRequest {
        stream: source.queue.to_owned(),
        name: source.group.clone(),
        ..GetGroupRequest::default()
    };
    while source.seeks < 5 && client.pace(200).await {
        let trimmed_before = client.count(&source).await.ok()?.cut;
        let from = position.saturating_add_signed(client.rng.random_range(-back..20));
        let to = Some(StreamPosition {
            kind: Some(Kind::Offset(from)),
        });
        let seek = SeekGroupRequest {
            stream: source.queue.to_owned(),
            name: source.group.clone(),
            to,
            ..SeekGroupRequest::default()
        };
        rpc!(client, streams.seek_group, seek).result.ok()?;
        source.seeks += 1;
        client.declare(
            &source,
            Rules {
                from: Some(from),
                ..Rules::default()
            },
        );
        let leases = client.receive(&source, 50).await;
        client.settle(&source, &leases, acknowledge).await;

        let start = client.context.now();
        let group = rpc_until_ok!(client, streams.get_group, get)?.group?;
        position = group.oldest_pending_offset;
        let trimmed = group.stats?.cut.saturating_sub(trimmed_before);
        let drained = Action::Drained {
            queue: source.to_string(),
            before: Some(position),
            trimmed,
        };
        client.context.record_step(0, start, drained, None);
    }
    Some(())
}
