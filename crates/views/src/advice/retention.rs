//! Predicts which messages a lower retention would delete. The API has no call for that, so this reads messages, within limits.
//!
//! If the user may not peek, or reading fails or takes too long, the result is marked as an estimate.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use prost::Message;
use serde::Serialize;
use ticketrail_client::proto::{
    Group, PeekRequest, PeekedMessage, PolicyValueStatus, Queue, StreamState,
};
use ticketrail_client::{Client, Clock, QueueSettings, QueueStats, Result, StreamPosition};
use tokio::time::{Instant, timeout_at};

use crate::json::duration;

/// The longest time for reading one stream and its groups.
const READING_MAX: Duration = Duration::from_secs(10);
const PAGE: u32 = 1_000;

/// The new values of the retention limits that an update lowers.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Limits {
    messages: Option<u64>,
    bytes: Option<u64>,
    age: Option<Duration>,
    partition_bytes: Option<u64>,
    /// Whether compaction is turned on.
    compacts: bool,
    /// Whether a policy's retention begins to apply, from which the stream was exempt while it was only compacted.
    ends_exemption: bool,
}

/// A number of messages.
#[derive(Debug, Clone, Copy, Serialize)]
pub struct Count(pub u64, pub Precision);

/// How well a [`Count`] is known.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Precision {
    /// The count is exact.
    Exact,
    /// The count is an estimate.
    About,
    /// The count is an upper bound.
    AtMost,
}

impl Count {
    /// An exact count.
    pub fn exact(count: u64) -> Self {
        Self(count, Precision::Exact)
    }
}

impl Limits {
    /// The retention limits that the settings `new` lower in a stream; `None` if there are none.
    pub fn lowered(stream: &Queue, new: &QueueSettings) -> Option<Self> {
        let old = stream.settings.as_ref()?;
        let age = |settings: &QueueSettings| duration(settings.max_age.as_ref());
        let mut limits = Self {
            messages: lower(old.max_messages, new.max_messages),
            bytes: lower(old.max_bytes, new.max_bytes),
            age: lower(age(old), age(new)),
            partition_bytes: lower(old.max_partition_bytes, new.max_partition_bytes),
            compacts: new.compact && !old.compact,
            ends_exemption: false,
        };
        let is_limited_or_uncompacted =
            limits != Self::default() || new.keep_forever && !new.compact;
        for value in stream.policy.iter().flat_map(|policy| &policy.values) {
            match (value.status(), value.name.as_str()) {
                // A policy's retention wins, so the stream's own value for it deletes nothing.
                (PolicyValueStatus::Applied, "max_age") => limits.age = None,
                (PolicyValueStatus::Applied, "max_messages") => limits.messages = None,
                (PolicyValueStatus::Applied, "max_bytes") => {
                    (limits.bytes, limits.partition_bytes) = (None, None);
                }
                (PolicyValueStatus::Overridden, "max_age" | "max_messages" | "max_bytes") => {
                    limits.ends_exemption = is_limited_or_uncompacted;
                }
                _ => {}
            }
        }
        (limits != Self::default()).then_some(limits)
    }

    /// What compaction or a limit of each partition may delete after the change, and how much of that each group has not finished. `None`
    /// if they delete nothing. Which messages they choose is not known, so the counts are upper bounds.
    pub fn later(&self, stats: &QueueStats, groups: &[Group]) -> Option<(Count, Vec<Count>)> {
        let applies = self.compacts || self.partition_bytes.is_some_and(|max| max < stats.bytes);
        up_to_all(stats, groups).filter(|_| applies)
    }
}

/// All messages of a stream as an upper bound, and likewise those that each group has not finished. `None` if it is empty.
fn up_to_all(stats: &QueueStats, groups: &[Group]) -> Option<(Count, Vec<Count>)> {
    let most = stats.kept + stats.held_back;
    let of_group = |group: &Group| {
        let unfinished = unfinished(&group.stats.unwrap_or_default()) + stats.held_back;
        Count(unfinished.min(most), Precision::AtMost)
    };
    (most > 0).then(|| {
        (
            Count(most, Precision::AtMost),
            groups.iter().map(of_group).collect(),
        )
    })
}

/// The new limit, if it is lower than the old one. Zero is ignored, because the cluster refuses it.
pub fn lower<T: Ord + Default>(old: Option<T>, new: Option<T>) -> Option<T> {
    new.filter(|new| *new > T::default() && old.is_none_or(|old| *new < old))
}

/// The messages that a work queue or a group is not done with.
pub fn unfinished(stats: &QueueStats) -> u64 {
    stats.ready + stats.delayed + stats.in_flight + stats.parked
}

/// How many messages a stream would lose, and how many of these each of `groups` has not finished.
///
/// # Errors
/// The cluster does not report its time.
pub async fn forecast(
    client: &Client,
    queue: &Queue,
    stats: &QueueStats,
    groups: &[Group],
    limits: &Limits,
    may_peek: bool,
) -> Result<(Count, Vec<Count>)> {
    if let Some(later) = limits.later(stats, groups) {
        return Ok(later);
    }
    // A stream shows its policy's values only as text for people, and reading the policy needs a wider permission.
    if limits.ends_exemption
        && let Some(all) = up_to_all(stats, groups)
    {
        return Ok(all);
    }
    let (name, stream) = (&queue.name, &queue.stream.unwrap_or_default());
    let deadline = may_peek.then(|| Instant::now() + READING_MAX);
    let scan = StreamScan {
        client,
        name,
        stream,
        kept: stats.kept,
        deadline,
    };
    let mut cuts = Vec::new();
    if let Some(age) = limits.age {
        cuts.push(scan.older_than(age, client.clock().await?).await);
    }
    if let Some(max) = limits.bytes {
        cuts.push(scan.over_bytes(max).await);
    }
    if let Some(max) = limits.messages {
        cuts.push(Count::exact(scan.kept.saturating_sub(max)));
    }
    let cut = cuts.into_iter().max_by_key(|count| count.0);
    let cut = cut.unwrap_or(Count::exact(0));
    let mut counts = Vec::new();
    for group in groups {
        let count = match scan.has_gaps() {
            true => scan.unfinished_among_oldest(group, cut.0),
            false => {
                scan.unfinished_below(group, stream.first_offset + cut.0)
                    .await
            }
        };
        counts.push(Count(count.0, count.1.max(cut.1)));
    }
    Ok((cut, counts))
}

fn is_kafka_record(peeked: &PeekedMessage) -> bool {
    let message = peeked.message.as_ref();
    let extra = message.and_then(|message| message.properties.as_ref()?.extra.as_ref());
    extra.is_some_and(|extra| extra.record_time_ms.is_some())
}

struct StreamScan<'a> {
    client: &'a Client,
    name: &'a str,
    stream: &'a StreamState,
    /// The number of its messages.
    kept: u64,
    /// When to stop reading messages; `None` if the user has no right to read them.
    deadline: Option<Instant>,
}

impl StreamScan<'_> {
    fn has_gaps(&self) -> bool {
        self.kept < self.stream.end_offset - self.stream.first_offset
    }

    async fn read<T, E>(&self, call: impl Future<Output = Result<T, E>>) -> Option<T> {
        let deadline = self
            .deadline
            .filter(|deadline| Instant::now() < *deadline)?;
        timeout_at(deadline, call).await.ok()?.ok()
    }

    async fn older_than(&self, age: Duration, clock: Clock) -> Count {
        let is_old = |time: Option<_>| time.is_some_and(|time| clock.since(&time) >= age);
        if !is_old(self.stream.first_time) {
            return Count::exact(0);
        }
        if is_old(self.stream.last_time) {
            return Count::exact(self.kept);
        }
        let time = SystemTime::try_from(clock.ago(age)).unwrap_or(UNIX_EPOCH);
        let reader = self
            .client
            .read_stream(self.name, StreamPosition::Time(time));
        let mut reader = reader.without_bodies().page_size(1);
        match self.read(reader.next_page()).await.flatten().as_deref() {
            Some([first, ..]) => match first.offset.saturating_sub(self.stream.first_offset) {
                offsets if self.has_gaps() => Count(offsets.min(self.kept), Precision::AtMost),
                offsets => Count::exact(offsets),
            },
            _ => Count(self.kept, Precision::AtMost),
        }
    }

    /// How many of the oldest messages must go to get down to `max` bytes. Unread messages count with their average size. So do
    /// Kafka's records, which may be stored compressed.
    async fn over_bytes(&self, max: u64) -> Count {
        let reader = self.client.read_stream(self.name, StreamPosition::Earliest);
        let mut reader = reader.without_bodies().page_size(PAGE);
        let (mut cut, mut bytes) = (0, self.stream.bytes);
        while bytes > max
            && let Some(Some(page)) = self.read(reader.next_page()).await
            && !page.iter().any(is_kafka_record)
        {
            // Treat the messages of one publish as equal in size, since the cluster knows only their total size.
            for batch in page.chunk_by(|one, next| one.position == next.position) {
                let size = batch.iter().map(stored_bytes).sum();
                cut += needed(bytes.saturating_sub(max), batch.len() as u64, size);
                bytes = bytes.saturating_sub(size);
            }
        }
        let unread = self.kept.saturating_sub(cut);
        cut += needed(bytes.saturating_sub(max), unread, bytes);
        // Retention always keeps the newest message, however large it is.
        Count(cut.min(self.kept.saturating_sub(1)), Precision::About)
    }

    /// An estimate from counts alone, since gaps hide at which offset the `cut` oldest messages end.
    fn unfinished_among_oldest(&self, group: &Group, cut: u64) -> Count {
        let stats = group.stats.unwrap_or_default();
        let spared = stats.ready.min(self.kept.saturating_sub(cut));
        Count((unfinished(&stats) - spared).min(cut), Precision::About)
    }

    async fn unfinished_below(&self, group: &Group, end: u64) -> Count {
        let stats = group.stats.unwrap_or_default();
        let undelivered = end.saturating_sub(group.next_offset);
        if group.has_positions && undelivered > 0 {
            // Its other partitions may be further on.
            return Count(undelivered.min(group.lag), Precision::AtMost);
        }
        let oldest = if stats.parked > 0 {
            0
        } else {
            group.oldest_pending_offset
        };
        let from = oldest.max(self.stream.first_offset);
        let to = end.min(group.next_offset);
        if from >= to {
            return Count::exact(undelivered);
        }
        match self.unfinished_between(group, from, to).await {
            Some(count) => Count::exact(undelivered + count),
            None => Count(unfinished(&stats).min(end - from), Precision::AtMost),
        }
    }

    async fn unfinished_between(&self, group: &Group, from: u64, to: u64) -> Option<u64> {
        let mut request = PeekRequest {
            queue: group.stream.clone(),
            group: group.name.clone(),
            from_offset: from,
            without_bodies: true,
            page_size: Some(u32::try_from(to - from).map_or(PAGE, |most| most.min(PAGE))),
            ..PeekRequest::default()
        };
        let mut count = 0;
        loop {
            let page = self.read(self.client.peek(request.clone())).await?;
            let below = page.messages.partition_point(|message| message.offset < to);
            count += below as u64;
            if below < page.messages.len() || page.next_page_token.is_empty() {
                return Some(count);
            }
            (request.from_offset, request.page_token) = (0, page.next_page_token);
        }
    }
}

/// How many of `count` equally sized messages, `bytes` in total, must be deleted to free `excess` bytes.
fn needed(excess: u64, count: u64, bytes: u64) -> u64 {
    let needed = (u128::from(excess) * u128::from(count)).div_ceil(bytes.max(1).into());
    u64::try_from(needed).map_or(count, |needed| needed.min(count))
}

/// The encoded size of a message that was read without its body.
fn stored_bytes(peeked: &PeekedMessage) -> u64 {
    let rest = peeked.message.as_ref().map_or(0, Message::encoded_len);
    let framing = 1 + prost::length_delimiter_len(peeked.body_bytes as usize);
    peeked.body_bytes + (rest + framing) as u64
}
