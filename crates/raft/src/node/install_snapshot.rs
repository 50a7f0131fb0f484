//! How a follower handles a leader's snapshot offer. It completes the fetch even if the leader changes meanwhile, and then installs the
//! snapshot into Raft with the newest leader's vote.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use openraft::async_runtime::WatchReceiver;
use ticketrail_core::NodeId;
use ticketrail_proto::peer::{self, OfferOutcome};

use super::Node;
use crate::error::PeerRefusal;
use crate::runtime::Runtime;
use crate::snapshot::files::StoredSnapshot;
use crate::state_machine::as_snapshot;
use crate::transfer::{FetchError, FetchState, Need, shortage_text};
use crate::types::{LogId, Vote, term_of};
use crate::wire::codec;

/// How often a node that lacks space for a snapshot measures its disk.
const SPACE_LOOK_EVERY: Duration = Duration::from_millis(250);
/// After this many measurements it asks for a new snapshot, which is smaller if messages were consumed meanwhile.
const SPACE_LOOKS_MAX: u32 = 240;

/// Answers a leader that offers a snapshot of entries up to `wanted`, or repeats its offer to check the progress of the fetch.
pub(crate) fn on_offer<R: Runtime>(
    node: &Arc<Node<R>>,
    sender: NodeId,
    vote: Vote,
    wanted: LogId,
    is_stalled: bool,
) -> Result<peer::OfferSnapshotResponse, PeerRefusal> {
    if !vote.is_committed() || term_of(&wanted) > vote.leader_id().term {
        let what = "`vote` is not a leader's, or older than `last_log_id`".to_owned();
        return Err(PeerRefusal::Malformed(what));
    }
    let mut response = peer::OfferSnapshotResponse {
        header: node.peer_header.to(sender),
        ..Default::default()
    };
    let own = node.raft.metrics().borrow_watched().vote;
    if own > vote {
        response.set_outcome(OfferOutcome::HigherVote);
        response.vote = Some(codec::vote_to_peer(&own));
        return Ok(response);
    }
    if node.shared.lock().last >= Some(wanted) {
        let is_kept = node.transfers.receiving.fetcher.keeps(wanted.index);
        response.set_outcome(match is_kept {
            true => OfferOutcome::Installed,
            false => OfferOutcome::Fetching,
        });
        return Ok(response);
    }
    if node.transfers.is_stopping() {
        return Err(PeerRefusal::Stopped);
    }
    let fetcher = &node.transfers.receiving.fetcher;
    fetcher
        .is_leader_stalled
        .store(is_stalled, Ordering::Relaxed);
    let mut state = node.transfers.receiving.lock();
    match &mut *state {
        FetchState::Running(newest) if *newest < vote => *newest = vote,
        FetchState::Running(_) => {}
        FetchState::Failed(reason) => {
            response.set_outcome(OfferOutcome::Failed);
            response.reason = std::mem::take(reason);
            *state = FetchState::Idle;
            return Ok(response);
        }
        FetchState::LacksSpace(missing_bytes) => {
            response.set_outcome(OfferOutcome::Failed);
            response.reason = shortage_text(*missing_bytes);
            response.lacks_space = true;
            return Ok(response);
        }
        FetchState::Idle => {
            *state = FetchState::Running(vote);
            drop(R::spawn(run(node.clone(), sender, wanted)));
        }
    }
    drop(state);
    response.set_outcome(OfferOutcome::Fetching);
    let progress = fetcher.progress.get();
    response.bytes_done = progress.bytes_done;
    response.bytes_total = progress.bytes_total;
    Ok(response)
}

async fn run<R: Runtime>(node: Arc<Node<R>>, from: NodeId, wanted: LogId) {
    let _running = node.transfers.receiving.running.lock().await;
    if node.transfers.is_stopping() {
        return;
    }
    let done = fetch_and_install(&node, from, wanted).await;
    let counts = &node.transfers.counts;
    let state = match done {
        Ok(Some(last)) => {
            counts.installed.fetch_add(1, Ordering::Relaxed);
            let fetched_bytes = node.transfers.receiving.fetcher.progress.get().bytes_done;
            tracing::info!(%from, index = last.index, fetched_bytes, "a snapshot was installed");
            FetchState::Idle
        }
        Ok(None) => {
            tracing::info!(%from, "the log was quicker than a snapshot");
            FetchState::Idle
        }
        Err(error) => {
            let reason = error.to_string();
            counts.failed.fetch_add(1, Ordering::Relaxed);
            tracing::warn!(%from, reason, "a snapshot was not installed");
            match error {
                FetchError::NoSpace {
                    need,
                    missing_bytes,
                } => {
                    wait_for_space(&node, wanted, need, missing_bytes).await;
                    FetchState::Idle
                }
                _ => FetchState::Failed(reason),
            }
        }
    };
    *node.transfers.receiving.lock() = state;
}

/// Refuses offers until the snapshot fits, or is no longer needed. Each attempt makes the leader write its whole state to a file.
async fn wait_for_space<R: Runtime>(
    node: &Node<R>,
    wanted: LogId,
    need: Need,
    mut missing_bytes: u64,
) {
    let receiving = &node.transfers.receiving;
    for _ in 0..SPACE_LOOKS_MAX {
        let has_caught_up = node.shared.lock().last >= Some(wanted);
        if missing_bytes == 0 || has_caught_up || node.transfers.is_stopping() {
            return;
        }
        *receiving.lock() = FetchState::LacksSpace(missing_bytes);
        R::sleep(SPACE_LOOK_EVERY).await;
        missing_bytes = receiving.fetcher.missing_bytes::<R>(need, 0).await;
    }
}

async fn fetch_and_install<R: Runtime>(
    node: &Arc<Node<R>>,
    from: NodeId,
    wanted: LogId,
) -> Result<Option<LogId>, FetchError> {
    // Take a hold to pause compaction, which would otherwise work on a state that is about to be replaced.
    let (_hold, last_applied) = {
        let applied = node.shared.lock();
        let last_applied = applied.last.map(|id| id.index);
        let holds = &node.transfers.readers.holds;
        (holds.take(last_applied, applied.bytes), last_applied)
    };
    let fetcher = node.transfers.receiving.fetcher.clone();
    let last_kept = last_applied.min(fetcher.log.state().durable_index);
    let fetched = fetcher.fetch::<R>(from, wanted.index, last_kept).await;
    if let Err(error @ FetchError::TooNew { .. }) = &fetched {
        node.shared.fail(&error.to_string());
    }
    let stored = fetched?;
    let not_installed = |why: &str| FetchError::NotInstalled(why.to_owned());
    let last = stored.meta().last_log_id;
    let last = last.ok_or_else(|| not_installed("a snapshot of nothing"))?;
    let installed = install(node, stored, last).await;
    match installed.map_err(FetchError::NotInstalled)? {
        Installed::Yes => Ok(Some(last)),
        Installed::Overtaken => {
            fetcher.discard_or_warn::<R>(None).await;
            Ok(None)
        }
        Installed::Refused => {
            fetcher.discard_or_warn::<R>(Some(last.index)).await;
            Err(not_installed(
                "the leader that offered it is no longer the leader",
            ))
        }
    }
}

/// The outcome of handing a snapshot to Raft.
enum Installed {
    Yes,
    /// Raft skipped the snapshot, because the committed log had already caught up with it.
    Overtaken,
    Refused,
}

/// Hands a fetched snapshot to Raft. On an error, Raft has stopped and may or may not have installed it: the next start checks the disk.
async fn install<R: Runtime>(
    node: &Arc<Node<R>>,
    stored: StoredSnapshot,
    last: LogId,
) -> Result<Installed, String> {
    let vote = node.transfers.receiving.newest_vote();
    // Refuse a snapshot from a later term than that of the leader who offered it: Raft would treat it as corrupt.
    let Some(vote) = vote.filter(|vote| vote.leader_id().term >= term_of(&last)) else {
        return Ok(Installed::Refused);
    };
    let snapshot = as_snapshot(stored);
    let installed = node.raft.install_full_snapshot(vote, snapshot).await;
    let response = installed.map_err(|error| error.to_string())?;
    if response.vote > vote {
        return Ok(Installed::Refused);
    }
    // Raft either installed the snapshot, or skipped it because the log is committed further.
    match node.transfers.receiving.fetcher.log.bodies_wait_for() {
        None => Ok(Installed::Yes),
        Some(_) => Ok(Installed::Overtaken),
    }
}
