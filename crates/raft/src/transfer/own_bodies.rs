//! A node that only lags keeps its own bodies up to an entry that it has applied and synced, `last_kept`, and fetches the later ones.
//!
//! 1. Those entries are committed, so they are the same on every node.
//! 2. No command makes a dead body live again. So whatever recycling and compaction remove, before the fetch or during it, is dead in
//!    the snapshot, too. The node ends up with the bodies that it would have had after applying the missed entries.
//! 3. The install drops every later entry of the old log, so no uncommitted one hides a fetched body.
//! 4. The snapshot file records `last_kept`. A start that finds the file completes the install in the same way.
//! 5. Programs before release 0.5.0 would drop the kept bodies at such a start. So nothing is kept before state version 5, from
//!    which on they refuse the data folder.
//!
//! Before it relies on 1 and 2, the node looks up every live body of the snapshot. If one is missing, damaged or not the peer's, it
//! fetches them all. It leaves out what the archive has of streams, and any other message that it would read from there.

use bytes::Bytes;
use ticketrail_core::version::RELEASE_0_5_0;
use ticketrail_core::{BodyRef, LiveRun, State, SurveyCursor};
use ticketrail_proto::batch::{Batch, UNPACKED_BYTES_MAX};
use ticketrail_proto::peer::SnapshotBody;
use ticketrail_proto::stored::{Items, check_items, decode_bodies};
use ticketrail_storage::{Holder, Log};

/// At most so many bytes of body segments are read, so that a large node returns in seconds. For the rest the index must suffice, as
/// on a node that catches up from the log.
const READ_BYTES_MAX: usize = 1 << 30;
/// The same limit for small messages, as runs of them.
const READ_RUNS_MAX: usize = 256 << 10;

/// What this node has of a snapshot's bodies up to `last_kept`.
pub(super) enum Own {
    /// It may keep none.
    NotKept,
    /// None of them is live.
    NotNeeded,
    /// It has them all.
    Complete(Newest),
    /// One is missing or damaged, as the text says.
    Incomplete(String),
}

/// The newest live message that this node would keep. If the peer has the same, their logs agree up to it. They may not if the other
/// nodes went on from rolled-back disks.
pub(super) struct Newest {
    body: BodyRef,
    payload: Bytes,
}

impl Newest {
    pub(super) fn index(&self) -> u64 {
        self.body.position.index
    }

    /// Whether a peer's entry has this message. Either node may have compacted the entry.
    pub(super) fn is_in(&self, peers: &SnapshotBody) -> bool {
        let both = [&self.payload, &peers.payload].map(|payload| decode_bodies(payload.clone()));
        let [Ok(own), Ok(other)] = both else {
            return false;
        };
        let (place, item) = (self.body.position.place, self.body.item);
        let is_same = match (own.batch(place), other.batch(place)) {
            (None, None) => own.get(place, item) == other.get(place, item),
            (Some(own), Some(other)) if own == other => true,
            (Some((own_stream, own)), Some((stream, other))) => {
                let alone = |it: &Batch| {
                    let records = it.unpack(UNPACKED_BYTES_MAX).ok()?;
                    let alone = it.thinned(&records, |wanted| wanted == item).ok()??;
                    alone.unpack(UNPACKED_BYTES_MAX).ok()?.messages().ok()
                };
                own_stream == stream && alone(&own).is_some_and(|own| Some(own) == alone(&other))
            }
            // One node's compaction has unpacked the batch.
            _ => own.contains(place, item) && other.contains(place, item),
        };
        is_same && peers.index == self.index()
    }
}

/// Looks for the live bodies of a snapshot's `state` on this node's disk. Blocks.
pub(super) fn check(state: &State, log: &Log, last_kept: Option<u64>, is_offloaded: bool) -> Own {
    let Some(last_kept) = last_kept.filter(|_| state.version() >= RELEASE_0_5_0) else {
        return Own::NotKept;
    };
    match find_all(state, log, last_kept, is_offloaded) {
        Ok(None) => Own::NotNeeded,
        Ok(Some(newest)) => Own::Complete(newest),
        Err(reason) => Own::Incomplete(reason),
    }
}

fn find_all(
    state: &State,
    log: &Log,
    last_kept: u64,
    is_offloaded: bool,
) -> Result<Option<Newest>, String> {
    let (holders, packed_end) = (log.holders(), state.packed_end());
    let (mut newest, mut missing, mut to_read) = (None, None, Vec::new());
    let mut look_up = |run: LiveRun| {
        let index = run.body.position.index;
        // An offloaded node may lack even a work queue's message, if that is a stream's dead letter. Pages and results never leave its disk.
        let may_lack = is_offloaded && index < packed_end && !run.is_output;
        if index > last_kept || may_lack {
            return;
        }
        newest = Some(run.body).max(newest);
        match holders.holder(index) {
            None => missing = Some(index),
            // Compaction has left messages out of these entries, and no background check reads them.
            Some(Holder::Bodies(_)) if to_read.len() < READ_RUNS_MAX => {
                let items = Items {
                    place: run.body.position.place,
                    first_item: run.body.item,
                    count: run.count,
                };
                to_read.push((index, items));
            }
            Some(_) => {}
        }
    };
    // This node may not have the snapshot's newer pages yet, so the survey must read none.
    let unarchived = SurveyCursor::default().with_streams_from(packed_end);
    let mut at = Some(unarchived.without_paged_messages());
    while let Some(from) = at {
        at = state.survey(from, usize::MAX, &mut look_up);
    }
    if let Some(index) = missing {
        return Err(format!("entry {index} is missing"));
    }
    to_read.sort_unstable();
    read_all(log, &to_read)?;
    let Some(body) = newest else {
        return Ok(None);
    };
    let payload = read(log, body.position.index)?;
    Ok(Some(Newest { body, payload }))
}

/// Checks that the entries are intact, and have these messages.
fn read_all(log: &Log, wanted: &[(u64, Items)]) -> Result<(), String> {
    let mut bytes = 0;
    for of_entry in wanted.chunk_by(|one, next| one.0 == next.0) {
        let index = of_entry[0].0;
        let items: Vec<Items> = of_entry.iter().map(|(_, items)| *items).collect();
        let payload = read(log, index)?;
        bytes += payload.len();
        check_items(payload, &items).map_err(|error| format!("entry {index}: {error}"))?;
        if bytes >= READ_BYTES_MAX {
            break;
        }
    }
    Ok(())
}

fn read(log: &Log, index: u64) -> Result<Bytes, String> {
    log.read_body(index).map_err(|error| error.to_string())
}
