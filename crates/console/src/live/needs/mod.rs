//! What needs somebody: the troubles of nodes, queues, groups and exchanges, each in one sentence, the worst first.
//!
//! `queue`, `stream`, `group`, `exchange`, `quota`, `nodes` and `tls` find the troubles. They are given the time and do no IO. `snooze` reads and
//! writes the label by which somebody says that a trouble may wait.

mod drops;
mod exchange;
mod group;
mod growth;
mod nodes;
mod queue;
mod quota;
mod sentence;
mod snooze;
mod stream;
#[cfg(test)]
mod tests;
mod tls;

use std::cmp::Reverse;

use serde::{Deserialize, Serialize};
use ticketrail_views::overview::QueueRow;

use sentence::Sentence;

pub(super) use exchange::Losses;
pub(super) use group::GroupMemory;
pub(super) use nodes::of_nodes;
pub(super) use queue::QueueMemory;
pub(super) use quota::of_quotas;
pub(crate) use snooze::Snooze;
pub(super) use stream::StreamMemory;
pub(super) use tls::of_tls;

/// The maximum number of open lines in a snapshot, and separately of snoozed ones. A queue's own row lists all its troubles.
const LINES_MAX: usize = 100;

/// The lines of "What needs you".
#[derive(Debug, Default, Serialize)]
pub(super) struct Needs {
    /// The worst first, also those that were put aside.
    lines: Vec<Need>,
    /// How many open lines, and how many snoozed ones, exceeded `LINES_MAX`.
    more: usize,
    more_aside: usize,
}

/// One trouble.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub(super) struct Need {
    kind: Kind,
    weight: Weight,
    #[serde(flatten)]
    subject: Subject,
    sentence: Sentence,
    /// How many messages the trouble concerns.
    messages: u64,
    /// The message to look at.
    message: Option<MessageAt>,
    aside: Option<Snooze>,
}

/// What is wrong. Of two troubles with one weight, the one that stands first here is worse.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Kind {
    /// A trouble of the cluster or one of its nodes.
    Cluster,
    /// A namespace is at its quota, or near it.
    Quota,
    /// A queue refuses new messages.
    Full,
    /// Retention has cut messages that a group was not done with.
    Cut,
    /// Retention will soon cut messages that a group is not done with.
    NearCut,
    /// A stream will fill a disk.
    FillsDisk,
    /// Messages wait, and nobody asks for them.
    NoWorker,
    /// Messages wait, and the workers finish none.
    Stuck,
    /// Keys wait for parked messages, until somebody acts.
    HeldKeys,
    /// More messages come than the workers finish.
    Grows,
    /// An exchange drops messages that reach no queue.
    Unroutable,
    /// Messages fail again and again.
    Failing,
    /// A queue drops a good part of its messages.
    Drops,
    /// A queue has messages that were given up.
    DeadLetters,
    /// Somebody paused a queue.
    Paused,
}

/// How soon somebody should look.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
enum Weight {
    /// The trouble gets worse until somebody acts.
    Grave,
    /// The harm is already done, or may be intended.
    Notable,
    /// The state is probably intended.
    Minor,
}

/// What a trouble concerns.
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
    /// Keeps the worst of the given troubles.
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

    /// The sort key, worst first. Sizes count only by powers of two, so that two lines seldom change places.
    fn rank(&self) -> (Weight, Kind, Reverse<Option<u32>>, &Subject) {
        let size = Reverse(self.messages.checked_ilog2());
        (self.weight, self.kind, size, &self.subject)
    }
}
