//! The leader's side of a snapshot transfer, for a peer that needs purged log entries. The leader offers a snapshot and polls the
//! peer's progress. While the peer fetches, the leader keeps the log entries that follow the snapshot.

use std::future::Future;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use futures::future::{Either, select};
use openraft::errors::{ReplicationClosed, StreamingError, Unreachable};
use openraft::raft::SnapshotResponse;
use ticketrail_core::NodeId;
use ticketrail_proto::peer::{self, OfferOutcome};

use super::{TransferProgress, Transfers};
use crate::runtime::Runtime;
use crate::snapshot::hold::Hold;
use crate::state::applied::ReplicaState;
use crate::types::{LogId, SnapshotMeta, Types, Vote};
use crate::wire::codec;
use crate::wire::header::PeerHeader;
use crate::wire::transport::{PeerRequest, PeerResponse, Transport, TransportError};

/// How often the leader polls the peer for the progress of its fetch.
const ASK_EVERY: Duration = Duration::from_millis(100);
/// Longest wait for one answer.
const ANSWER_MAX: Duration = Duration::from_secs(2);
/// After this many unanswered calls in a row, the peer is left to Raft's own backoff.
const SILENT_MAX: u32 = 5;
/// The leader is *stalled* once entries have waited for this many polls in a row, and none was applied.
const STALLED_ASKS: u32 = 30;
/// How long the log is kept after the peer has installed the snapshot, so that Raft can read the entries that follow the snapshot.
const LINGER: Duration = Duration::from_secs(10);

/// Offers snapshots to peers that lag beyond the log.
pub(crate) struct Offering {
    pub(crate) peer_header: PeerHeader,
    pub(crate) transport: Arc<dyn Transport>,
    pub(crate) transfers: Arc<Transfers>,
    pub(crate) shared: Arc<ReplicaState>,
}

type Failure<R> = StreamingError<Types<R>>;

fn unreachable<R: Runtime>(what: impl ToString) -> Failure<R> {
    let error = std::io::Error::other(what.to_string());
    StreamingError::Unreachable(Unreachable::new(&error))
}

#[allow(clippy::result_large_err, reason = "the error is openraft's")]
impl Offering {
    /// Offers a snapshot to `target`, and waits until `target` has caught up to at least the snapshot's last entry.
    pub(crate) async fn run<R: Runtime>(
        &self,
        target: NodeId,
        vote: Vote,
        meta: &SnapshotMeta,
        absences: &[peer::Absence],
        cancel: impl Future<Output = ReplicationClosed>,
    ) -> Result<SnapshotResponse<Types<R>>, Failure<R>> {
        let Some(wanted) = meta.last_log_id else {
            return Err(unreachable("a snapshot of nothing"));
        };
        tracing::info!(%target, index = wanted.index, "a node lags behind the log that is kept here: it is offered a snapshot");
        let mut hold = None;
        let asking = self.ask_until_done::<R>(target, vote, wanted, absences, &mut hold);
        let ended = match select(pin!(asking), pin!(cancel)).await {
            Either::Left((ended, _)) => ended,
            Either::Right((closed, _)) => Err(StreamingError::Closed(closed)),
        };
        self.transfers.note_member(target, None);
        if ended.is_ok() {
            let hold = hold.unwrap_or_else(|| self.hold(wanted));
            drop(R::spawn(async move {
                R::sleep(LINGER).await;
                drop(hold);
            }));
        }
        ended
    }

    async fn ask_until_done<R: Runtime>(
        &self,
        target: NodeId,
        vote: Vote,
        wanted: LogId,
        absences: &[peer::Absence],
        hold: &mut Option<Hold>,
    ) -> Result<SnapshotResponse<Types<R>>, Failure<R>> {
        let (mut silent, mut lacks_space) = (0, false);
        let (mut waited_at, mut stalled_asks) = (None, 0_u32);
        loop {
            if self.transfers.is_stopping() {
                let closed = ReplicationClosed::new("this node is stopping");
                return Err(StreamingError::Closed(closed));
            }
            let waits_at = self.first_unapplied();
            stalled_asks = match waits_at.is_some() && waits_at == waited_at {
                true => stalled_asks.saturating_add(1),
                false => 0,
            };
            waited_at = waits_at;
            let is_stalled = stalled_asks >= STALLED_ASKS;
            match self
                .ask::<R>(target, vote, wanted, absences, is_stalled)
                .await
            {
                // The peer may wait for days. The log is not kept for it meanwhile, or this disk would fill up, too.
                Ok(answer) if answer.lacks_space => {
                    (silent, *hold) = (0, None);
                    self.transfers.note_member(target, None);
                    if !std::mem::replace(&mut lacks_space, true) {
                        tracing::warn!(%target, reason = answer.reason, "a node waits for disk space to fetch a snapshot");
                    }
                }
                Ok(answer) => {
                    silent = 0;
                    if let Some(response) = self.take(target, vote, answer)? {
                        return Ok(response);
                    }
                    hold.get_or_insert_with(|| self.hold(wanted));
                }
                Err(error) => {
                    silent += 1;
                    if silent >= SILENT_MAX {
                        return Err(unreachable(error));
                    }
                }
            }
            R::sleep(ASK_EVERY).await;
        }
    }

    /// The first entry of this node's log that is not applied yet.
    fn first_unapplied(&self) -> Option<u64> {
        let next = self.shared.lock().last.map_or(0, |id| id.index + 1);
        let last = self.transfers.receiving.fetcher.log.state().last?;
        (next <= last.index).then_some(next)
    }

    /// Prevents purging of the log after the offered snapshot: Raft resumes there, even if the peer fetches a newer snapshot.
    /// Called only once the peer has begun to fetch, so that an absent peer cannot fill this node's disk.
    fn hold(&self, wanted: LogId) -> Hold {
        let applied_bytes = self.shared.lock().bytes;
        let holds = &self.transfers.readers.holds;
        holds.take(Some(wanted.index), applied_bytes)
    }

    fn take<R: Runtime>(
        &self,
        target: NodeId,
        vote: Vote,
        answer: peer::OfferSnapshotResponse,
    ) -> Result<Option<SnapshotResponse<Types<R>>>, Failure<R>> {
        match answer.outcome() {
            OfferOutcome::Fetching => {
                let progress = TransferProgress {
                    bytes_done: answer.bytes_done,
                    bytes_total: answer.bytes_total,
                };
                self.transfers.note_member(target, Some(progress));
                Ok(None)
            }
            OfferOutcome::Installed => {
                tracing::info!(%target, "a node has installed a snapshot");
                Ok(Some(SnapshotResponse::new(vote)))
            }
            OfferOutcome::Failed => {
                tracing::warn!(%target, reason = answer.reason, "a node did not install a snapshot; it is offered again");
                Err(unreachable(answer.reason))
            }
            OfferOutcome::HigherVote => codec::vote_from_peer(answer.vote)
                .map(|vote| Some(SnapshotResponse::new(vote)))
                .ok_or_else(|| unreachable("a higher vote is missing")),
            OfferOutcome::Unspecified => Err(unreachable("an answer without outcome")),
        }
    }

    async fn ask<R: Runtime>(
        &self,
        target: NodeId,
        vote: Vote,
        wanted: LogId,
        absences: &[peer::Absence],
        is_stalled: bool,
    ) -> Result<peer::OfferSnapshotResponse, TransportError> {
        let request = PeerRequest::OfferSnapshot(peer::OfferSnapshotRequest {
            header: self.peer_header.to(target),
            vote: Some(codec::vote_to_peer(&vote)),
            last_log_id: Some(codec::id_to_peer(wanted)),
            // Addresses are the transport's business.
            leader_address: String::new(),
            is_stalled,
            absences: absences.to_vec(),
        });
        let call = self.transport.call(target, request, ANSWER_MAX);
        match R::timeout(ANSWER_MAX, call).await {
            Ok(Ok(PeerResponse::OfferSnapshot(answer)))
                if self.peer_header.accepts(answer.header.as_ref(), target) =>
            {
                Ok(answer)
            }
            Ok(Ok(_)) => Err(TransportError::Refused {
                target,
                reason: "an answer of another kind, or from somebody else".to_owned(),
            }),
            Ok(Err(error)) => Err(error),
            Err(_) => Err(TransportError::TimedOut { target }),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::VecDeque;
    use std::future::pending;
    use std::sync::Mutex;

    use futures::future::BoxFuture;
    use ticketrail_core::{BootId, State};
    use ticketrail_storage::sim::SimDisk;
    use ticketrail_storage::{Identity, Log, LogConfig};

    use super::super::{Fetcher, Serving};
    use super::*;
    use crate::checkpoint::Readers;
    use crate::config::ReplicaConfig;
    use crate::runtime::production::NodeRuntime;
    use crate::snapshot::files::SnapshotFiles;
    use crate::state::applied::{AppliedEntry, AppliedSink, AppliedState, Clock, Replaced};
    use crate::types::{StoredMembership, log_id};

    const LEADER: NodeId = NodeId(1);
    const PEER: NodeId = NodeId(2);

    struct NoSink;

    impl AppliedSink for NoSink {
        fn applied(&self, _: &State, _: AppliedEntry<'_>) {}
        fn replaced(&self, _: &State, _: Replaced) {}
        fn polls(&self) -> bool {
            false
        }
    }

    /// A fake peer that gives scripted answers, and records at each request whether the log was protected from purging.
    struct Peer {
        answers: Mutex<VecDeque<Option<OfferOutcome>>>,
        readers: Readers,
        held: Mutex<Vec<bool>>,
    }

    fn peer_header(node: NodeId) -> PeerHeader {
        PeerHeader::new(&ReplicaConfig::new(7, node, BootId(1)))
    }

    impl Transport for Peer {
        fn call(
            &self,
            target: NodeId,
            _: PeerRequest,
            _: Duration,
        ) -> BoxFuture<'static, Result<PeerResponse, TransportError>> {
            self.held.lock().unwrap().push(self.readers.holds.any());
            let answer = match self.answers.lock().unwrap().pop_front().flatten() {
                None => Err(TransportError::TimedOut { target }),
                Some(outcome) => {
                    let mut answer = peer::OfferSnapshotResponse {
                        header: peer_header(target).to(LEADER),
                        ..Default::default()
                    };
                    answer.set_outcome(outcome);
                    Ok(PeerResponse::OfferSnapshot(answer))
                }
            };
            Box::pin(std::future::ready(answer))
        }
    }

    /// Offers a snapshot to a peer with these answers (`None`: no answer). Returns whether the offer finished, whether the log
    /// was held at each call, and whether it is held afterwards.
    async fn offer(answers: &[Option<OfferOutcome>]) -> (bool, Vec<bool>, bool) {
        let (disk, config) = (SimDisk::new(1), ReplicaConfig::new(7, LEADER, BootId(1)));
        let disk = Arc::new(disk);
        let (log, _writer, _) = Log::open(disk.clone(), LogConfig::new(7, LEADER.0)).unwrap();
        let owner = Identity {
            cluster_id: 7,
            node_id: LEADER.0,
        };
        let readers = Readers::default();
        let peer = Arc::new(Peer {
            answers: Mutex::new(answers.iter().copied().collect()),
            readers: readers.clone(),
            held: Mutex::default(),
        });
        let fetcher = Fetcher {
            peer_header: peer_header(LEADER),
            transport: peer.clone(),
            log: log.clone(),
            snapshot_files: Arc::new(SnapshotFiles::open(disk, owner).unwrap()),
            holds: readers.holds.clone(),
            counts: Arc::default(),
            progress: Arc::default(),
            stop: Arc::default(),
            free_bytes_min: Arc::default(),
            is_leader_stalled: Arc::default(),
            rate: 1,
        };
        let (now, exports): (Clock, _) = (Arc::new(|| Duration::ZERO), readers.exports.clone());
        let serving = Serving::new(log, now.clone(), exports, Arc::default(), &config);
        let applied = AppliedState::new(State::new(), None, StoredMembership::default());
        let offering = Offering {
            peer_header: peer_header(LEADER),
            transport: peer.clone(),
            transfers: Arc::new(Transfers::new(readers.clone(), serving, fetcher)),
            shared: Arc::new(ReplicaState::new(
                LEADER,
                now,
                Arc::new(NoSink),
                applied,
                crate::state::pages::PageCache::empty(),
                None,
            )),
        };
        let vote = Vote::new_committed(1, LEADER.0);
        let meta = SnapshotMeta {
            last_log_id: Some(log_id(1, 10)),
            ..SnapshotMeta::default()
        };
        let ended = offering.run::<NodeRuntime>(PEER, vote, &meta, &[], pending());
        let is_ok = ended.await.is_ok();
        let held = std::mem::take(&mut *peer.held.lock().unwrap());
        (is_ok, held, readers.holds.any())
    }

    /// A peer may be down for a week of disk repair. That must not keep the leader from purging its log.
    #[tokio::test]
    async fn a_peer_that_does_not_answer_holds_nothing() {
        let (is_ok, held, is_held) = offer(&[]).await;
        assert!(!is_ok && !is_held);
        assert_eq!(held, [false; SILENT_MAX as usize]);
    }

    #[tokio::test]
    async fn the_log_is_kept_for_a_peer_that_fetches_and_a_moment_longer() {
        let (fetching, installed) = (OfferOutcome::Fetching, OfferOutcome::Installed);
        let (is_ok, held, is_held) = offer(&[Some(fetching), None, Some(installed)]).await;
        assert_eq!(held, [false, true, true]);
        assert!(is_ok && is_held);
    }
}
