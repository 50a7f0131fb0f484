//! Creating queues and groups, and reading their counters.

use std::fmt;
use std::time::Duration;

use ticketrail_checker::history::{Action, Rules};
use ticketrail_proto::v1::stream_position::Kind;
use ticketrail_proto::v1::{
    CreateGroupRequest, CreateQueueRequest, GetQueueStatsRequest, QueueSettings, QueueStats,
    RetryBackoff, StreamPosition,
};
use ticketrail_tests::cluster::{duration, millis, secs};

use super::{Client, rpc, rpc_until_ok};

/// The lease of all queues. It is shorter than most faults, so leases expire during them.
pub(super) const LEASE: Duration = secs(2);

/// A queue, or a consumer group of a stream.
#[derive(Clone, Debug, Default)]
pub(crate) struct Source {
    pub(crate) queue: &'static str,
    pub(crate) group: String,
    /// How often the group was moved. The history treats it as a new group after each seek.
    pub(crate) seeks: u32,
    /// For a list: the one in which workers keep what they work on. The history treats both as one queue.
    pub(crate) working: Option<&'static str>,
}

/// The settings that all queues and groups start from.
pub(crate) fn settings() -> QueueSettings {
    QueueSettings {
        lease_duration: Some(duration(LEASE)),
        retry_backoff: Some(RetryBackoff {
            base: Some(duration(millis(50))),
            max: Some(duration(millis(200))),
            ..RetryBackoff::default()
        }),
        ..QueueSettings::default()
    }
}

impl Client {
    pub(crate) async fn create_queue(&mut self, name: &str, settings: QueueSettings) {
        let request = CreateQueueRequest {
            name: name.to_owned(),
            settings: Some(settings),
            ..CreateQueueRequest::default()
        };
        rpc_until_ok!(self, topology.create_queue, request);
    }

    /// Creates a group at the end of its stream, and returns that offset.
    pub(crate) async fn create_group(&mut self, source: &Source) -> Option<u64> {
        let request = CreateGroupRequest {
            stream: source.queue.to_owned(),
            name: source.group.clone(),
            start: Some(StreamPosition {
                kind: Some(Kind::Latest(true)),
            }),
            settings: Some(settings()),
            ..CreateGroupRequest::default()
        };
        Some(
            rpc_until_ok!(self, streams.create_group, request)?
                .group?
                .next_offset,
        )
    }

    /// Tells the checker what a queue promises.
    pub(crate) fn declare(&self, source: &Source, mut rules: Rules) {
        rules.stream = (!source.group.is_empty()).then(|| source.queue.to_owned());
        let action = Action::Declare {
            queue: source.to_string(),
            rules: Box::new(rules),
        };
        self.context
            .record_step(0, self.context.now(), action, None);
    }

    pub(crate) async fn count(&mut self, source: &Source) -> Result<QueueStats, String> {
        let request = GetQueueStatsRequest {
            queue: source.queue.to_owned(),
            group: source.group.clone(),
            ..GetQueueStatsRequest::default()
        };
        let call = rpc!(self, admin.get_queue_stats, request);
        let stats = call
            .result
            .clone()
            .map(|answer| answer.stats.unwrap_or_default());
        // A move to the working list counts as an ack.
        if source.group.is_empty() && source.working.is_none() {
            let QueueStats {
                published,
                acknowledged,
                ..
            } = stats.clone().unwrap_or_default();
            self.record(
                &call,
                Action::Count {
                    queue: source.to_string(),
                    published,
                    acknowledged,
                },
            );
        }
        stats
    }
}

impl From<&'static str> for Source {
    fn from(queue: &'static str) -> Self {
        Self {
            queue,
            ..Self::default()
        }
    }
}

impl fmt::Display for Source {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (self.group.as_str(), self.seeks) {
            ("", _) => f.write_str(self.queue),
            (group, 0) => write!(f, "{}/{group}", self.queue),
            (group, seeks) => write!(f, "{}/{group}/seek-{seeks}", self.queue),
        }
    }
}
