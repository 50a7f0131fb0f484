//! Which streams fill a disk. No consumer makes a stream smaller, so whoever is refused for a short disk is told whose retention to lower.
//! Every publisher reads these words, so they name only what `anonymous` may watch. The node's log names all.

use std::cmp::Reverse;
use std::sync::Arc;
use std::time::Duration;

use ticketrail_core::{QueueId, State};
use ticketrail_raft::Replica;
use tokio::time::sleep;

use crate::log::visibility::Visibility;
use crate::overload::{Admission, Blocked, Bound};

/// The maximum number of streams that are named.
const NAMED_MAX: usize = 3;
/// Further streams are named only within this size: clients accept few kilobytes of headers, and a refusal is in them twice.
const WORDS_BYTES_MAX: usize = 400;
/// Queues that are looked at while the state is held, and the pause in which apply has its turn.
const LOOK_QUEUES: usize = 1_000;
const BETWEEN_LOOKS: Duration = Duration::from_millis(1);
/// How often streams are measured while a disk is short.
const MEASURE_EVERY: Duration = Duration::from_secs(2);

/// A stream with its bytes, namespace and name. The largest comes first.
type StreamSize = (Reverse<u64>, String, String);

/// Keeps the admission informed while a disk of the cluster is short.
pub(crate) async fn watch(admission: Arc<Admission>, replica: Replica) {
    let mut blocked = admission.blocked();
    let is_disk =
        |blocked: &Option<Blocked>| blocked.is_some_and(|blocked| blocked.bound == Bound::Disk);
    while blocked.wait_for(is_disk).await.is_ok() {
        let mut is_told = false;
        while is_disk(&blocked.borrow()) {
            let mut largest = largest(&replica).await;
            let streams = in_words(&largest);
            if !is_told && !streams.is_empty() {
                is_told = true;
                tracing::warn!(
                    streams,
                    "a disk is short, and these streams keep the most: lower their retention, or purge them"
                );
            }
            let everybody = replica.with_state(Visibility::of_anonymous);
            largest.retain(|(_, namespace, name)| everybody.sees(namespace, name));
            admission.streams_measured(in_words(&largest));
            sleep(MEASURE_EVERY).await;
        }
        admission.streams_measured(String::new());
    }
}

async fn largest(replica: &Replica) -> Vec<StreamSize> {
    let (mut found, mut after) = (Vec::new(), None);
    loop {
        after = replica.with_state(|state| look(state, after, &mut found));
        found.sort_unstable();
        found.truncate(NAMED_MAX);
        if after.is_none() {
            return found;
        }
        sleep(BETWEEN_LOOKS).await;
    }
}

/// Adds the streams among the next queues after an id. Returns the id of the last queue if there may be more.
fn look(state: &State, after: Option<QueueId>, found: &mut Vec<StreamSize>) -> Option<QueueId> {
    for (seen, view) in (1..).zip(state.queues_in_order(after)) {
        if let Some(stream) = view.stream.filter(|stream| stream.bytes > 0) {
            found.push((
                Reverse(stream.bytes),
                view.namespace.to_owned(),
                view.name.to_owned(),
            ));
        }
        if seen == LOOK_QUEUES {
            return Some(view.id);
        }
    }
    None
}

fn in_words(streams: &[StreamSize]) -> String {
    let one = |(Reverse(bytes), namespace, name): &StreamSize| {
        let size = match bytes >> 20 {
            0 => "under 1".to_owned(),
            mib => mib.to_string(),
        };
        format!("`{name}` in namespace `{namespace}` ({size} MiB)")
    };
    let mut each = streams.iter().map(one);
    let mut words = each.next().unwrap_or_default();
    for next in each {
        if words.len() + next.len() > WORDS_BYTES_MAX {
            break;
        }
        words = format!("{words}, {next}");
    }
    words
}
