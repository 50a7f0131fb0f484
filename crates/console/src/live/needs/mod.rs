//! The alerts of the "Needs attention" list: problems of nodes, queues, groups, exchanges and schedules, the worst first.
//!
//! `queue`, `stream`, `stream_delays`, `group`, `exchange`, `schedule`, `quota`, `nodes`, `archive` and `tls` detect the problems. They are given the time and do no IO.
//! `snooze` reads and writes the label with which an operator snoozes an alert.

mod archive;
mod drops;
mod exchange;
mod group;
mod growth;
mod kafka_group;
mod nodes;
mod queue;
mod quota;
mod schedule;
mod sentence;
mod snooze;
mod stream;
mod stream_delays;
#[cfg(test)]
mod tests;
mod tls;

use std::cmp::Reverse;

use serde::{Deserialize, Serialize};
use ticketrail_views::overview::QueueRow;

use sentence::Sentence;

pub(super) use archive::of_archive;
pub(super) use exchange::Losses;
pub(super) use group::GroupMemory;
pub(super) use nodes::of_nodes;
pub(super) use queue::QueueMemory;
pub(super) use quota::of_quotas;
pub(crate) use schedule::schedule_problem;
pub(super) use schedule::{SCHEDULES_NAMED_MAX, of_schedules};
pub(crate) use snooze::Snooze;
pub(super) use stream::StreamMemory;
pub(super) use stream_delays::DelayMemory;
pub(super) use tls::of_tls;

/// The maximum number of active alerts in a snapshot, and separately of snoozed ones. A queue's own row still lists all its alerts.
const LINES_MAX: usize = 100;

/// The alerts shown in the console's "Needs attention" list.
#[derive(Debug, Default, Serialize)]
pub(super) struct Needs {
    /// The alerts, including snoozed ones, the worst first.
    lines: Vec<Need>,
    /// How many active alerts (`more`) and snoozed alerts (`more_aside`) were omitted because of `LINES_MAX`.
    more: usize,
    more_aside: usize,
}

/// An alert: one problem that needs an operator's attention.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub(super) struct Need {
    kind: Kind,
    weight: Weight,
    #[serde(flatten)]
    subject: Subject,
    sentence: Sentence,
    /// The number of affected messages.
    messages: u64,
    /// The message that the operator should inspect, if there is one.
    message: Option<MessageAt>,
    aside: Option<Snooze>,
}

/// The kind of problem. Among alerts of equal `Weight`, an earlier variant ranks as worse.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Kind {
    /// A problem with the cluster or one of its nodes.
    Cluster,
    /// A namespace is at its quota, or near it.
    Quota,
    /// A queue refuses new messages.
    Full,
    /// A schedule cannot publish.
    Schedule,
    /// Retention has removed messages that a group had not finished.
    Cut,
    /// Retention will soon remove messages that a group has not finished.
    NearCut,
    /// A stream will fill a disk.
    FillsDisk,
    /// An open transaction has held back a stream's readers for long.
    HeldBack,
    /// The compaction of a stream falls behind.
    CompactionOverdue,
    /// Messages wait, and nobody asks for them.
    NoWorker,
    /// Messages wait, and the workers finish none.
    Stuck,
    /// Keys are blocked by parked messages until an operator acts.
    HeldKeys,
    /// More messages come than the workers finish.
    Grows,
    /// An exchange drops messages that reach no queue.
    Unroutable,
    /// Messages fail again and again.
    Failing,
    /// A queue drops a good part of its messages.
    Drops,
    /// A queue contains dead letters.
    DeadLetters,
    /// Somebody paused a queue.
    Paused,
}

/// How urgent an alert is.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
enum Weight {
    /// The problem gets worse until somebody acts.
    Grave,
    /// The harm is already done, or may be intended.
    Notable,
    /// The state is probably intended.
    Minor,
}

/// The resource that an alert is about.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(untagged)]
enum Subject {
    Cluster {},
    Namespace {
        namespace: String,
    },
    Queue {
        namespace: String,
        queue: String,
    },
    Group {
        namespace: String,
        queue: String,
        group: String,
    },
    Exchange {
        namespace: String,
        exchange: String,
    },
    Schedule {
        namespace: String,
        schedule: String,
    },
}

#[derive(Debug, Clone, Copy, PartialEq, Serialize)]
struct MessageAt {
    id: u64,
    offset: u64,
}

impl Subject {
    fn queue(row: &QueueRow) -> Self {
        Self::Queue {
            namespace: row.namespace.clone(),
            queue: row.name.clone(),
        }
    }
}

impl Needs {
    /// Sorts the alerts worst first, and keeps up to `LINES_MAX` active ones and as many snoozed ones.
    pub(super) fn of<'a>(all: impl IntoIterator<Item = &'a Need>) -> Self {
        let mut all: Vec<&Need> = all.into_iter().collect();
        all.sort_by(|one, other| one.rank().cmp(&other.rank()));
        let (mut open, mut aside) = (0_usize, 0_usize);
        all.retain(|need| {
            let alike = match need.aside {
                None => &mut open,
                Some(_) => &mut aside,
            };
            *alike += 1;
            *alike <= LINES_MAX
        });
        Self {
            lines: all.into_iter().cloned().collect(),
            more: open.saturating_sub(LINES_MAX),
            more_aside: aside.saturating_sub(LINES_MAX),
        }
    }
}

impl Need {
    fn new(kind: Kind, weight: Weight, subject: Subject, sentence: Sentence) -> Self {
        Self {
            kind,
            weight,
            subject,
            sentence,
            messages: 0,
            message: None,
            aside: None,
        }
    }

    /// The sort key, worst first. Message counts are bucketed by powers of two, so that alerts seldom swap places between polls.
    fn rank(&self) -> (Weight, Kind, Reverse<Option<u32>>, &Subject) {
        let size = Reverse(self.messages.checked_ilog2());
        (self.weight, self.kind, size, &self.subject)
    }
}
