//! Streams and their consumer groups: a look at what a stream keeps, and how a group is shown, created, moved and deleted.

use std::time::SystemTime;

use axum::extract::Query;
use axum::routing::{get, post};
use axum::{Json, Router};
use prost_types::Timestamp;
use serde::Deserialize;
use serde_json::{Map, Value, json};
use ticketrail_client::proto::{PartitionOffset, ReadStreamRequest, ReadStreamResponse};
use ticketrail_client::{Client, QueueSettings, Reason, Result, StreamPosition};
use ticketrail_views::json::{change, group};

use super::messages::beginning;
use super::messages::exact::Exact;
use super::{done, settings};
use crate::http::answer::{Answer, Refused};
use crate::shared::{QueueName, UserState};

const PAGE_SIZE: u32 = 50;

pub(super) fn routes() -> Router {
    Router::new()
        .route("/api/stream/messages", get(messages))
        .route("/api/stream/record", get(record))
        .route("/api/group", get(show))
        .route("/api/group/create", post(create))
        .route("/api/group/seek", post(seek))
        .route("/api/group/seek-partition", post(seek_partition))
        .route("/api/group/delete", post(delete))
}

/// A place in a stream, as a page names it.
#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
enum Position {
    Earliest,
    Latest,
    Offset(Exact),
    /// A time in RFC 3339 format.
    Time(String),
}

impl Position {
    fn read(self, field: &str) -> Result<StreamPosition, Refused> {
        Ok(match self {
            Self::Earliest => StreamPosition::Earliest,
            Self::Latest => StreamPosition::Latest,
            Self::Offset(offset) => StreamPosition::Offset(offset.0),
            Self::Time(text) => {
                let time = text.parse::<Timestamp>().ok();
                let time = time.and_then(|time| SystemTime::try_from(time).ok());
                let wrong = format!("`{field}` must be a time, such as 2026-01-31T06:00:00Z");
                StreamPosition::Time(time.ok_or_else(|| Refused::field(field, &wrong))?)
            }
        })
    }
}

#[derive(Deserialize)]
struct ReadQuery {
    #[serde(flatten)]
    of: QueueName,
    /// A [`Position`], as JSON. `latest` means the page that ends with the newest message.
    start: String,
}

async fn messages(shared: UserState, Query(query): Query<ReadQuery>) -> Answer {
    let start: Position = serde_json::from_str(&query.start)
        .map_err(|error| Refused::field("start", &format!("`start`: {error}")))?;
    let (client, stream) = (shared.of(&query.of.namespace), &query.of.queue);
    let page = match start.read("start")? {
        StreamPosition::Latest => newest(&client, stream).await?,
        start => read(&client, stream, start).await?,
    };
    Ok(Json(json!({
        "messages": page.messages.iter().map(beginning).collect::<Vec<_>>(),
        "next_offset": (page.next_offset < page.end_offset).then(|| page.next_offset.to_string()),
    })))
}

async fn newest(client: &Client, stream: &str) -> Result<ReadStreamResponse> {
    let kept = client.get_queue(stream).await?.stream.unwrap_or_default();
    let mut offsets = u64::from(PAGE_SIZE);
    while offsets < kept.end_offset.saturating_sub(kept.first_offset) {
        let first = StreamPosition::Offset(kept.end_offset - offsets);
        match read(client, stream, first).await {
            // The stream ends with a gap, so look further back.
            Ok(page) if page.messages.is_empty() => offsets = offsets.saturating_mul(4),
            Err(error) if error.is(Reason::PositionOutOfRange) => break,
            page => return page,
        }
    }
    read(client, stream, StreamPosition::Earliest).await
}

async fn read(client: &Client, stream: &str, start: StreamPosition) -> Result<ReadStreamResponse> {
    let request = ReadStreamRequest {
        stream: stream.to_owned(),
        start: Some(start.into()),
        max_messages: Some(PAGE_SIZE),
        with_partitions: true,
        ..ReadStreamRequest::default()
    };
    client.read_stream_page(request).await
}

/// A place in a partition, as a page names it.
#[derive(Deserialize)]
struct InPartition {
    #[serde(flatten)]
    of: QueueName,
    partition: Exact,
    offset: Exact,
}

impl InPartition {
    fn place(&self) -> PartitionOffset {
        PartitionOffset {
            // No stream has so many partitions, which the cluster says.
            partition: u32::try_from(self.partition.0).unwrap_or(u32::MAX),
            offset: self.offset.0,
        }
    }
}

async fn record(shared: UserState, Query(query): Query<InPartition>) -> Answer {
    let client = shared.of(&query.of.namespace);
    let found = client.read_record(&query.of.queue, query.place()).await?;
    Ok(Json(beginning(&found)))
}

async fn show(shared: UserState, Query(of): Query<QueueName>) -> Answer {
    let fetch = async { Ok(Json(group::detailed_json(&shared.group(&of).get().await?))) };
    shared.cache.answer(format!("group {of:?}"), fetch).await
}

#[derive(Deserialize)]
struct New {
    #[serde(flatten)]
    of: QueueName,
    start: Position,
    /// The settings, with the keys of `group show --output json`.
    #[serde(default)]
    settings: Map<String, Value>,
}

async fn create(shared: UserState, Json(new): Json<New>) -> Answer {
    let mut wanted = QueueSettings::default();
    settings::change(&mut wanted, &new.settings)?;
    let (client, start) = (shared.of(&new.of.namespace), new.start.read("start")?);
    let created = client.create_group(new.of.queue, new.of.group, start, wanted);
    let created = created.await?;
    Ok(Json(json!({
        "group": created.group.as_ref().map(group::json),
        "already_existed": created.already_existed,
        "tuned": change::settings(&created.tuned),
    })))
}

#[derive(Deserialize)]
struct Seek {
    #[serde(flatten)]
    of: QueueName,
    to: Position,
    /// If true, only report what the seek would do, without moving the group.
    #[serde(default)]
    preview: bool,
}

async fn seek(shared: UserState, Json(wanted): Json<Seek>) -> Answer {
    let (named, to) = (shared.group(&wanted.of), wanted.to.read("to")?);
    let sought = match wanted.preview {
        true => named.preview_seek(to).await?,
        false => named.seek(to).await?,
    };
    Ok(Json(group::seek_json(&sought)))
}

#[derive(Deserialize)]
struct SeekInPartition {
    #[serde(flatten)]
    to: InPartition,
    #[serde(default)]
    preview: bool,
}

async fn seek_partition(shared: UserState, Json(wanted): Json<SeekInPartition>) -> Answer {
    let (named, to) = (shared.group(&wanted.to.of), wanted.to.place());
    let sought = match wanted.preview {
        true => named.preview_seek_in_partition(to).await?,
        false => named.seek_in_partition(to).await?,
    };
    Ok(Json(group::seek_json(&sought)))
}

async fn delete(shared: UserState, Json(of): Json<QueueName>) -> Answer {
    shared.group(&of).delete().await?;
    done()
}
