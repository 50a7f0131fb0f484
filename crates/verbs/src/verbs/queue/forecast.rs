//! Estimates how much disk space and memory a stream will use on each node.
//!
//! A new stream has no traffic yet, so the estimate uses the traffic of the busiest queue in its namespace.

use std::time::{Duration, Instant};

use ticketrail_client::proto::Queue;
use ticketrail_client::{Clock, QueueSettings, QueueStats};
use ticketrail_views::advice::retention::unfinished;
use ticketrail_views::overview::ask_members;
use ticketrail_views::text::units::{show_about, show_bytes, show_count};

use crate::invocation::Context;
use crate::show;

const WEEK: Duration = Duration::from_secs(7 * 24 * 60 * 60);
/// Compaction lets disk use grow to twice the live bytes plus this slack.
const DISK_SLACK_BYTES: u64 = 1 << 30;
/// The log's overhead, in bytes, for a message that was not published in a batch.
const DISK_BYTES_PER_MESSAGE: u64 = 100;
/// The memory of a kept message that was published by itself. Batches take less: see `docs/figures.md`.
const MEMORY_BYTES_PER_MESSAGE: u64 = 24;
/// The message size to assume if no queue holds a message to measure.
const USUAL_MESSAGE_BYTES: u64 = 1 << 10;
/// The message rate to assume if the namespace has no traffic.
const EXAMPLE_PER_SECOND: f64 = 100.0;
/// A lower rate counts as no traffic.
const PER_SECOND_MIN: f64 = 0.1;
/// For how long the present rate is measured.
const SAMPLE: Duration = Duration::from_secs(1);
/// The shortest period over which a rate is averaged, so that a burst into a new queue is not taken for its rate.
const AVERAGE_OF_MIN: Duration = Duration::from_secs(60 * 60);
/// How long a node may take to report its disk usage.
const NODE_TIMEOUT: Duration = Duration::from_secs(2);

/// The measured incoming traffic of a queue.
#[derive(Debug)]
struct Traffic {
    queue: String,
    per_second: f64,
    message_bytes: u64,
}

/// Prints the stream's estimated resource use, and warns if a disk is too small. `held_bytes` is what the stream already has on disk.
pub(super) async fn tell(context: &Context, settings: &QueueSettings, held_bytes: u64) {
    // The size of such a stream depends on its keys or its partitions, which traffic does not tell.
    if settings.max_bytes.is_none() && (settings.compact || settings.max_partition_bytes.is_some())
    {
        return;
    }
    let (traffic, room) = tokio::join!(busiest(context), least_room(context));
    if !context.show.is_json() {
        if let Some(bytes) = settings.max_bytes {
            let disk = show_bytes(on_disk(bytes));
            show::remark(&format!(
                "the disk of each node may hold {disk} for it: twice --keep-bytes, plus 1 GiB"
            ));
        }
        show::remark(&week(settings, traffic.as_ref()));
    }
    if let Some((node_id, free)) = room
        && let Some(kept) = kept_bytes(settings, traffic.as_ref())
        && let needed = on_disk(in_log(kept, traffic.as_ref()))
        && needed > free.saturating_add(held_bytes)
    {
        show::remark(&format!(
            "warning: the stream may take {}, and node {node_id} has space for {}; a full disk stops all publishing: set a lower \
             --keep-bytes",
            show_bytes(needed),
            show_bytes(free.saturating_add(held_bytes)),
        ));
    }
}

/// Describes one week's volume of `traffic`, and how much of it a stream with these settings would keep.
fn week(settings: &QueueSettings, traffic: Option<&Traffic>) -> String {
    let (what, per_second, size) = match traffic {
        Some(traffic) => (
            format!(
                "a week of today's traffic of `{}`",
                show::name(&traffic.queue)
            ),
            traffic.per_second,
            traffic.message_bytes,
        ),
        None => (
            "no traffic yet; a week of an example".to_owned(),
            EXAMPLE_PER_SECOND,
            USUAL_MESSAGE_BYTES,
        ),
    };
    let rate = match per_second < 10.0 {
        true => format!("{per_second:.1}"),
        false => show_count(per_second.round() as u64),
    };
    let messages = messages_in(WEEK, per_second);
    let bytes = |messages: u64| show_bytes(messages.saturating_mul(size));
    let memory = |messages: u64| show_bytes(messages.saturating_mul(MEMORY_BYTES_PER_MESSAGE));
    let whole = format!(
        "{what} ({rate} messages a second of {}) is {}",
        show_bytes(size),
        bytes(messages),
    );
    match first_limit(settings, per_second, size).filter(|(_, kept)| *kept < messages) {
        Some((option, kept)) => format!(
            "{whole}; {option} keeps the last {} of it: {}, and up to {} of each node's memory",
            show_about(time_of(kept, per_second)),
            bytes(kept),
            memory(kept),
        ),
        None => format!(
            "{whole}, and takes up to {} of each node's memory",
            memory(messages)
        ),
    }
}

/// The option whose limit this traffic reaches first, and how many messages are kept then.
fn first_limit(
    settings: &QueueSettings,
    per_second: f64,
    message_bytes: u64,
) -> Option<(&'static str, u64)> {
    let age = show::duration(settings.max_age.as_ref());
    let by_bytes = settings
        .max_bytes
        .and_then(|max| max.checked_div(message_bytes));
    let limits = [
        ("--keep-age", age.map(|age| messages_in(age, per_second))),
        ("--keep-bytes", by_bytes),
        ("--keep-messages", settings.max_messages),
    ];
    let given = limits
        .into_iter()
        .filter_map(|(option, kept)| Some((option, kept?)));
    // At least 1: retention always keeps the newest message, however large it is.
    given
        .map(|(option, kept)| (option, kept.max(1)))
        .min_by_key(|(_, kept)| *kept)
}

/// Estimates the most bytes that the stream will keep. Without a retention limit, assumes one week of traffic.
fn kept_bytes(settings: &QueueSettings, traffic: Option<&Traffic>) -> Option<u64> {
    settings.max_bytes.or_else(|| {
        let traffic = traffic?;
        let limit = first_limit(settings, traffic.per_second, traffic.message_bytes);
        let messages =
            limit.map_or_else(|| messages_in(WEEK, traffic.per_second), |(_, kept)| kept);
        Some(messages.saturating_mul(traffic.message_bytes))
    })
}

fn messages_in(time: Duration, per_second: f64) -> u64 {
    (time.as_secs_f64() * per_second) as u64
}

/// How long these messages take at this rate: in whole seconds, unless it is less than one.
fn time_of(messages: u64, per_second: f64) -> Duration {
    let seconds = messages as f64 / per_second;
    Duration::from_secs_f64(if seconds < 1.0 {
        seconds
    } else {
        seconds.round()
    })
}

/// The space that the kept bytes take in the log. Small messages take much more than their size.
fn in_log(kept_bytes: u64, traffic: Option<&Traffic>) -> u64 {
    let messages = traffic.and_then(|traffic| kept_bytes.checked_div(traffic.message_bytes));
    kept_bytes.saturating_add(messages.unwrap_or(0).saturating_mul(DISK_BYTES_PER_MESSAGE))
}

fn on_disk(kept_bytes: u64) -> u64 {
    kept_bytes
        .saturating_mul(2)
        .saturating_add(DISK_SLACK_BYTES)
}

/// The busiest of the first queues of the namespace, by its present rate or by its average, whichever is higher.
async fn busiest(context: &Context) -> Option<Traffic> {
    let look = async || {
        // A failure of this lookup must not fail the command.
        let page = context.client.list_queues_page_with_stats("").await.ok()?;
        Some((page.queues, Instant::now()))
    };
    let (before, began) = look().await?;
    if before.iter().all(|queue| arrived(queue) == 0) {
        return None;
    }
    tokio::time::sleep(SAMPLE).await;
    let (after, ended) = look().await?;
    let clock = context.clock().await.ok()?;
    let all = after.iter().filter_map(|queue| {
        let earlier = before
            .iter()
            .find(|earlier| earlier.incarnation == queue.incarnation)?;
        let since = arrived(queue).saturating_sub(arrived(earlier));
        Some(traffic(
            queue,
            since as f64 / (ended - began).as_secs_f64(),
            clock,
        ))
    });
    let busiest = all.max_by(|a, b| a.per_second.total_cmp(&b.per_second));
    busiest.filter(|traffic| traffic.per_second >= PER_SECOND_MIN)
}

fn traffic(queue: &Queue, present_per_second: f64, clock: Clock) -> Traffic {
    let age = queue
        .created_at
        .as_ref()
        .map(|created| clock.since(created));
    let average = arrived(queue) as f64 / age.unwrap_or_default().max(AVERAGE_OF_MIN).as_secs_f64();
    let stats: QueueStats = queue.stats.unwrap_or_default();
    let (bytes, held) = match queue.stream {
        Some(stream) => (stream.bytes, stats.kept),
        None => (stats.bytes, unfinished(&stats)),
    };
    Traffic {
        queue: queue.name.clone(),
        per_second: present_per_second.max(average),
        message_bytes: bytes.checked_div(held).unwrap_or(USUAL_MESSAGE_BYTES),
    }
}

fn arrived(queue: &Queue) -> u64 {
    queue.stats.map_or(0, |stats| stats.published)
}

/// The node with the least disk space left before publishes are refused, as (node id, bytes left).
async fn least_room(context: &Context) -> Option<(u64, u64)> {
    let answers = ask_members(&context.client, NODE_TIMEOUT).await;
    let rooms = answers.seen().filter_map(|seen| {
        let disk = seen.disk.as_ref()?;
        let free = disk.free_bytes.saturating_add(disk.spare_bytes);
        Some((
            seen.answering_node_id,
            free.saturating_sub(disk.free_bytes_min),
        ))
    });
    rooms.min_by_key(|(_, free)| *free)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn orders() -> Traffic {
        Traffic {
            queue: "orders".to_owned(),
            per_second: 1_000.0,
            message_bytes: 1 << 10,
        }
    }

    #[test]
    fn a_week_is_told_in_bytes_and_memory() {
        assert_eq!(
            week(&QueueSettings::default(), Some(&orders())),
            "a week of today's traffic of `orders` (1,000 messages a second of 1.0 KiB) is 576.8 GiB, \
             and takes up to 13.5 GiB of each node's memory"
        );
        assert!(week(&QueueSettings::default(), None).starts_with("no traffic yet; "));
    }

    #[test]
    fn a_limit_that_keeps_less_than_a_week_is_told() {
        let told = |hours: i64, max_bytes, max_messages| {
            let seconds = hours * 3_600;
            let settings = QueueSettings {
                max_age: Some(prost_types::Duration { seconds, nanos: 0 }),
                max_bytes,
                max_messages,
                ..Default::default()
            };
            week(&settings, Some(&orders()))
        };
        let memory = show_bytes(3_600_000 * MEMORY_BYTES_PER_MESSAGE);
        let by_age = format!(
            "is 576.8 GiB; --keep-age keeps the last 1h00m of it: 3.4 GiB, and up to {memory} of"
        );
        for (text, part) in [
            (told(1, Some(4 << 30), None), by_age.as_str()),
            (
                told(1, Some(1 << 30), None),
                "--keep-bytes keeps the last 17m29s of it: 1.0 GiB,",
            ),
            (
                told(1, Some(1 << 30), Some(2_000)),
                "--keep-messages keeps the last 2.0s of it: 2.0 MiB,",
            ),
            (
                told(7 * 24, Some(1 << 40), None),
                "is 576.8 GiB, and takes up to ",
            ),
        ] {
            assert!(text.contains(part), "{text}");
        }
    }

    #[test]
    fn the_first_limit_that_is_reached_counts() {
        let kept = |seconds: Option<i64>, max_messages, traffic| {
            let settings = QueueSettings {
                max_age: seconds.map(|seconds| prost_types::Duration { seconds, nanos: 0 }),
                max_messages,
                ..Default::default()
            };
            kept_bytes(&settings, traffic)
        };
        let orders = orders();
        assert_eq!(kept(Some(2), Some(5_000), Some(&orders)), Some(2_000 << 10));
        assert_eq!(kept(Some(9), Some(5_000), Some(&orders)), Some(5_000 << 10));
        assert_eq!(kept(None, None, Some(&orders)), Some(604_800_000 << 10));
        assert_eq!(kept(Some(2), None, None), None);
        assert_eq!(in_log(3 << 10, Some(&orders)), (3 << 10) + 300);
        assert_eq!((on_disk(10 << 30), on_disk(u64::MAX)), (21 << 30, u64::MAX));
    }
}
