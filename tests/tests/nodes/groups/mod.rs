//! Streams and their consumer groups, as clients see them. The stream is always `orders`. This file has the helpers.

mod compaction;
mod declared;
mod input;
mod letters;
mod reading;
mod settings;

use std::fmt::Debug;

use ticketrail_proto::v1;
use ticketrail_proto::v1::stream_position::Kind;
use tonic::{Response, Status};

use crate::support::{Cluster, seconds};

const EARLIEST: Option<v1::StreamPosition> = at(Kind::Earliest(true));
const LATEST: Option<v1::StreamPosition> = at(Kind::Latest(true));

const fn at(kind: Kind) -> Option<v1::StreamPosition> {
    Some(v1::StreamPosition { kind: Some(kind) })
}

/// The settings of a stream that keeps so many messages.
fn keeping(messages: u64) -> v1::QueueSettings {
    v1::QueueSettings {
        kind: v1::QueueKind::Stream as i32,
        max_messages: Some(messages),
        ..Default::default()
    }
}

fn create(name: &str, start: Option<v1::StreamPosition>) -> v1::CreateGroupRequest {
    v1::CreateGroupRequest {
        stream: "orders".to_owned(),
        name: name.to_owned(),
        start,
        ..Default::default()
    }
}

fn seek(name: &str, to: Option<v1::StreamPosition>) -> v1::SeekGroupRequest {
    v1::SeekGroupRequest {
        stream: "orders".to_owned(),
        name: name.to_owned(),
        to,
        ..Default::default()
    }
}

fn read(start: Option<v1::StreamPosition>) -> v1::ReadStreamRequest {
    v1::ReadStreamRequest {
        stream: "orders".to_owned(),
        start,
        ..Default::default()
    }
}

fn receive(group: &str, messages: u32) -> v1::ReceiveRequest {
    v1::ReceiveRequest {
        queue: "orders".to_owned(),
        group: group.to_owned(),
        max_messages: Some(messages),
        lease_duration: seconds(600),
        ..Default::default()
    }
}

fn mask(paths: &[&str]) -> Option<prost_types::FieldMask> {
    let paths = paths.iter().map(ToString::to_string).collect();
    Some(prost_types::FieldMask { paths })
}

/// The answer to a call that succeeds. No answer may have the character that joins the names of a group inside a node.
#[track_caller]
fn ok<T: Debug>(answer: Result<Response<T>, Status>) -> T {
    let answer = answer.unwrap().into_inner();
    let shown = format!("{answer:?}");
    assert!(!shown.contains(r"\u{1f}"), "{shown}");
    answer
}

impl Cluster {
    async fn group(&self, place: usize, name: &str) -> v1::Group {
        let request = v1::GetGroupRequest {
            stream: "orders".to_owned(),
            name: name.to_owned(),
            ..Default::default()
        };
        ok(self.streams(place).get_group(request).await)
            .group
            .unwrap()
    }

    async fn received(&self, group: &str, messages: u32) -> Vec<v1::Delivery> {
        ok(self.consumer(0).receive(receive(group, messages)).await).deliveries
    }

    /// Settles deliveries of groups. A settlement names only their stream.
    async fn settled(
        &self,
        deliveries: &[v1::Delivery],
        kind: v1::SettleKind,
    ) -> Vec<v1::SettleOutcome> {
        let item = |delivery: &v1::Delivery| v1::SettleItem {
            receipt: delivery.receipt.clone(),
            kind: kind as i32,
            ..Default::default()
        };
        let request = v1::SettleRequest {
            queue: "orders".to_owned(),
            items: deliveries.iter().map(item).collect(),
            ..Default::default()
        };
        let results = ok(self.consumer(0).settle(request).await).results;
        results.iter().map(v1::SettleResult::outcome).collect()
    }
}
