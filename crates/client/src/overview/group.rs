//! A consumer group with its lag and rates.

use std::collections::HashSet;
use std::time::Duration;

use ticketrail_api::v1::{Group, Queue, QueueStats};

use super::queue::QueueRow;
use super::watcher::PAGES_MAX;
use crate::client::Client;
use crate::data::convert::from_proto;
use crate::error::Result;

/// A consumer group of a stream, as of one poll.
#[derive(Debug, Clone, Default, PartialEq)]
#[non_exhaustive]
pub struct GroupRow {
    /// Its name.
    pub name: String,
    /// Messages that are ready, leased or waiting for a retry.
    pub lag: u64,
    /// The age of the oldest message counted in `lag`; zero if there is none.
    pub lag_time: Duration,
    /// The offset of the first message that the group has not delivered yet.
    pub next_offset: u64,
    /// The offset of the oldest message counted in `lag`.
    pub oldest_pending_offset: u64,
    /// Whether it is a group of Kafka's consumers, which commit positions and lease nothing.
    pub has_positions: bool,
    /// The fields that a group shares with a work queue. `row.name` is the stream's name; all other fields describe the group.
    pub row: QueueRow,
}

impl GroupRow {
    /// `row` builds the fields that a group shares with a work queue.
    pub(super) fn new(group: Group, row: impl FnOnce(Queue, &QueueStats) -> QueueRow) -> Self {
        let queue = Queue {
            namespace: group.namespace,
            name: group.stream,
            incarnation: group.incarnation,
            settings: group.settings,
            paused: group.paused,
            first_failing: group.first_failing,
            ..Queue::default()
        };
        Self {
            name: group.name,
            lag: group.lag,
            lag_time: from_proto(group.lag_time).unwrap_or_default(),
            next_offset: group.next_offset,
            oldest_pending_offset: group.oldest_pending_offset,
            has_positions: group.has_positions,
            row: row(queue, &group.stats.unwrap_or_default()),
        }
    }
}

/// Fetches up to `max` groups of the streams in `queues`, as (groups, whether there are more). Makes no call if no stream has a group.
pub(super) async fn ask(
    client: &Client,
    queues: &[(Queue, QueueStats)],
    max: usize,
) -> Result<(Vec<Group>, bool)> {
    let has_groups = |queue: &&Queue| queue.stream.is_some_and(|stream| stream.groups > 0);
    let streams = queues.iter().map(|(queue, _)| queue).filter(has_groups);
    let streams: HashSet<&str> = streams.map(|queue| queue.name.as_str()).collect();
    let (mut groups, mut page_token) = (Vec::new(), String::new());
    let mut more = !streams.is_empty();
    for _ in 0..PAGES_MAX {
        if !more || groups.len() >= max {
            break;
        }
        let page = client.list_groups_page("", page_token).await?;
        let listed = page.groups.into_iter();
        groups.extend(listed.filter(|group| streams.contains(group.stream.as_str())));
        page_token = page.next_page_token;
        more = !page_token.is_empty();
    }
    more |= groups.len() > max;
    groups.truncate(max);
    Ok((groups, more))
}
