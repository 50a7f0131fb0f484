//! Finds the largest streams. Consuming does not shrink a stream, so low-disk errors name the streams whose retention should be lowered.
//! Any publisher may get such an error, so it names only streams that `anonymous` may watch. The node's own log also names hidden ones.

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
/// The size beyond which an error names no more streams. Clients accept only a few kilobytes of headers, which contain the error twice.
const WORDS_BYTES_MAX: usize = 400;
/// How many queues are scanned per lock of the state, and the pause between scans that lets entries be applied.
const LOOK_QUEUES: usize = 1_000;
const BETWEEN_LOOKS: Duration = Duration::from_millis(1);
/// How often streams are measured while a disk is short.
const MEASURE_EVERY: Duration = Duration::from_secs(2);

/// A stream as (bytes, namespace, name). `Reverse` sorts the largest stream first.
type StreamSize = (Reverse<u64>, String, String);

/// Periodically reports the largest streams to `admission` while any node is low on disk space.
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
                    "a disk is low on space, and these streams are the largest: lower their retention, or purge them"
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

/// Scans up to `LOOK_QUEUES` queues after `after`, adding non-empty streams to `found`. Returns the id to resume after, or `None` when done.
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
