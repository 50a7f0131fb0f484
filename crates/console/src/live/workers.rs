//! Short descriptions of a queue's workers, for tables and diagrams.

use serde::Serialize;
use ticketrail_client::proto::QueueConsumer;
use ticketrail_views::json::consumer::{logged_in_user, program};
use ticketrail_views::overview::QueueRow;

use super::epoch_ms;

/// A worker that has left.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub(super) struct Worker {
    pub(super) name: String,
    pub(super) until: Option<u64>,
}

impl Worker {
    /// The queue's last worker, if it has none now.
    pub(super) fn last_of(row: &QueueRow) -> Option<Self> {
        let last = row.workers.as_ref()?.last.as_ref()?;
        (row.consumers == 0).then(|| Self {
            name: name(last),
            until: last.until.as_ref().map(epoch_ms),
        })
    }
}

/// The names of the queue's first few workers. `None` if the cluster cannot tell.
pub(super) fn names(row: &QueueRow) -> Option<Vec<String>> {
    Some(row.workers.as_ref()?.consumers.iter().map(name).collect())
}

/// The name that the consumer gave itself, else its program or its address, with its user.
fn name(consumer: &QueueConsumer) -> String {
    let names = [consumer.name.as_str(), program(consumer), &consumer.client];
    let name = names.into_iter().find(|name| !name.is_empty());
    let name = name.unwrap_or("without a name");
    match (consumer.name.as_str(), logged_in_user(consumer)) {
        ("", user) if !user.is_empty() => format!("{name} ({user})"),
        _ => name.to_owned(),
    }
}
