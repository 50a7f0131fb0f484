//! Passes proposals to openraft, in the order of the calls.
//!
//! openraft refuses a write while the leader's lease has expired, and may accept the next one a moment later. So proposals take turns:
//! one is sent only after openraft has appended the one before it. That takes no IO, and many can still wait for their commits.

use std::sync::{Arc, Mutex};
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use bytes::Bytes;
use futures::FutureExt;
use futures::future::BoxFuture;
use openraft::errors::{ClientWriteError, ForwardReason};
use openraft::raft::ClientWriteResult;
use ticketrail_core::NodeId;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::task::unconstrained;

use super::{Committed, Openraft};
use crate::error::ProposeError;
use crate::runtime::Runtime;
use crate::types::{CommittedLeaderId, Payload, Responder, Types};

/// Pause between two tries of a proposal while this leader has no lease.
const LEASE_PAUSE: Duration = Duration::from_millis(5);

/// The turns of a node's proposals. A semaphore serves its waiters in order.
pub(super) struct Proposals(Arc<Semaphore>);

/// A proposal's turn. It ends when openraft has appended the proposal, or when the proposal fails.
type Turn = Arc<Mutex<Option<OwnedSemaphorePermit>>>;

impl Default for Proposals {
    fn default() -> Self {
        Self(Arc::new(Semaphore::new(1)))
    }
}

impl Proposals {
    /// The proposal has its place in the order when this returns.
    pub(super) fn propose<R: Runtime>(
        &self,
        raft: Openraft<R>,
        term: u64,
        payload: Bytes,
    ) -> BoxFuture<'static, Result<Committed, ProposeError>> {
        let turns = Arc::clone(&self.0);
        // Exempt from tokio's cooperative budget, which could keep the first poll from taking that place.
        let mut proposal = Box::pin(unconstrained(async move {
            let turn = Arc::new(Mutex::new(turns.acquire_owned().await.ok()));
            // There is no time limit. A leader that is cut off may resume in the same term, and only a later term tells waiting
            // callers that an entry is lost.
            loop {
                match write(&raft, term, payload.clone(), &turn).await {
                    None => return Err(ProposeError::Stopped),
                    Some(Ok(written)) => {
                        return Ok(Committed {
                            index: written.log_id.index,
                            outcomes: written.data.outcomes,
                        });
                    }
                    Some(Err(ClientWriteError::ForwardToLeader(forward))) => match forward.reason {
                        ForwardReason::LeaseExpired => R::sleep(LEASE_PAUSE).await,
                        _ => {
                            let leader = forward.leader_id.map(NodeId);
                            return Err(ProposeError::NotLeader { leader });
                        }
                    },
                    Some(Err(_)) => return Err(ProposeError::Unknown),
                }
            }
        }));
        match proposal.poll_unpin(&mut Context::from_waker(Waker::noop())) {
            Poll::Ready(result) => Box::pin(async { result }),
            Poll::Pending => proposal,
        }
    }
}

/// One try of a proposal; `None` if openraft has stopped.
async fn write<R: Runtime>(
    raft: &Openraft<R>,
    term: u64,
    payload: Bytes,
    turn: &Turn,
) -> Option<ClientWriteResult<Types<R>>> {
    let (responder, answer) = Responder::new();
    let is_unanswered = responder.is_unanswered();
    let request = raft.write(Payload(payload));
    let request = request.with_leader(CommittedLeaderId::new(term));
    request.responder(responder).await.ok()?;
    // openraft runs this after it has handled the write, and it answers a refusal at once.
    let turn = Arc::clone(turn);
    let ended = raft.external_request(move |_| {
        if is_unanswered() {
            turn.lock().expect("no panic under this lock").take();
        }
    });
    ended.await.ok()?;
    answer.await.ok()
}
