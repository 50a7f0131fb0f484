//! Moves an active consumer to the leader while the cluster is quiet, and back when it gets busy.
//!
//! At the leader, a lone message needs no commit notice and its ack is not forwarded. But only consumers that are spread over the nodes
//! share the work of delivering.

use std::time::Duration;

use ticketrail_api::unary::Unary;
use ticketrail_api::{LEADER_METADATA, LEADER_QUIET, v1};
use tokio::task::JoinSet;
use tokio::time::{Instant, timeout};

use super::Driver;
use crate::client::Client;
use crate::client::call::Repeat;
use crate::consumer::session::Session;
use crate::transport::pool::{Pick, Route};

/// When a stream first asks for the leader. By then the leader has seen the load that the consumer is part of.
const ASK_FIRST_AFTER: Duration = Duration::from_secs(1);
const ASK_EVERY: Duration = Duration::from_secs(5);
/// A consumer with shorter leases stays, since a move delays its settlements.
const LEASE_MIN: Duration = Duration::from_secs(5);
/// How long a move waits for the new stream to open, and then for the old one to end.
const MOVE_TIMEOUT: Duration = Duration::from_millis(500);

/// Decides whether one stream should move to another node.
pub(super) struct Placement {
    batches_per_second_min: u64,
    /// Batches delivered since `counted_from`.
    batches: u64,
    counted_from: Instant,
    ask_after: Duration,
    /// Resolves to whether the leader is quiet, if one was found.
    asking: JoinSet<Option<bool>>,
    /// Whether the stream has moved to a leader.
    has_moved: bool,
    /// Where the stream moves as soon as its settlements are answered, and whether that is the leader.
    target: Option<(Pick, bool)>,
}

impl Placement {
    pub(super) fn new(batches_per_second_min: u64) -> Self {
        Self {
            batches_per_second_min,
            batches: 0,
            counted_from: Instant::now(),
            ask_after: ASK_FIRST_AFTER,
            asking: JoinSet::new(),
            has_moved: false,
            target: None,
        }
    }

    pub(super) fn is_moving(&self) -> bool {
        self.target.is_some()
    }

    /// Counts a batch that came from the endpoint `here`.
    pub(super) fn delivered(&mut self, client: &Client, here: usize, now: Instant) {
        let pool = &client.shared.pool;
        if let Some(Ok(Some(is_quiet))) = self.asking.try_join_next() {
            let target = match is_quiet {
                true => pool.known_leader(now),
                false => self.has_moved.then(|| pool.pick(now)),
            };
            let target = target.filter(|target| target.index != here);
            // In a busy cluster the leader keeps its share of the consumers.
            self.has_moved &= is_quiet || target.is_some();
            self.target = target.map(|target| (target, is_quiet));
        }
        self.batches += 1;
        let counted_for = now - self.counted_from;
        if counted_for >= self.ask_after {
            let is_active = self.batches >= self.batches_per_second_min * counted_for.as_secs();
            if (is_active || self.has_moved) && pool.len() > 1 && self.asking.is_empty() {
                self.asking.spawn(is_leader_quiet(client.clone()));
            }
            (self.batches, self.counted_from, self.ask_after) = (0, now, ASK_EVERY);
        }
    }
}

/// Asks the nodes in turn until the leader answers, with a call that needs no right.
async fn is_leader_quiet(client: Client) -> Option<bool> {
    for _ in 0..client.shared.pool.len() {
        let (path, request) = (v1::WhoAmIRequest::PATH, v1::WhoAmIRequest::default());
        let call = client.call_path(path, Route::Leader, Repeat::Always, Duration::ZERO, request);
        let answer: tonic::Response<v1::WhoAmIResponse> = call.await.ok()?;
        if let Some(load) = answer.metadata().get(LEADER_METADATA) {
            return Some(load == LEADER_QUIET);
        }
    }
    None
}

impl Driver {
    /// Whether a move would go unnoticed. A transaction settles outside the stream, so its message could be resent after its ack.
    /// A move that times out can end a session that holds nothing, which would delete an exclusive queue.
    pub(super) fn may_move(&self) -> bool {
        !self.options.transacts && !self.options.exclusive && self.lease >= LEASE_MIN
    }

    /// Resumes the session at the chosen node. The old stream stays open until then, since closing it could end the session.
    pub(super) async fn move_session(&mut self, session: &mut Session) {
        let target = self.placement.target.take();
        let stays = {
            let state = self.shared.lock();
            state.stopping || state.ledger.has_dropped
        };
        let Some((target, is_leader)) = target.filter(|_| !stays) else {
            return;
        };
        let index = target.index;
        let Ok(Ok((moved, opened))) = timeout(MOVE_TIMEOUT, self.open(target)).await else {
            // If the session moves after all, this stream ends and the consumer reconnects as usual.
            let pool = &self.options.client.shared.pool;
            return pool.opened_too_slowly(index, Instant::now());
        };
        // Only the old stream reports the leases that were lost before the move.
        let rest = async {
            while let response @ Ok(Some(_)) = session.inbound.message().await
                && self.handle(session, response).is_none()
            {}
        };
        let _ = timeout(MOVE_TIMEOUT, rest).await;
        self.placement.has_moved = is_leader;
        self.shared.lock().ledger.stream_broke();
        *session = moved;
        self.begin(session, opened);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LEADER: usize = 1;

    /// Where each of six consumers at the leader of three nodes is served once they have learned that the cluster is busy.
    async fn places_when_busy(has_moved: bool) -> [usize; 6] {
        let client = Client::connect_lazy("127.0.0.1:1,127.0.0.1:2,127.0.0.1:3").unwrap();
        let mut places = [LEADER; 6];
        for place in &mut places {
            let mut placement = Placement::new(20);
            placement.has_moved = has_moved;
            let answer = placement.asking.spawn(async { Some(false) });
            while !answer.is_finished() {
                tokio::task::yield_now().await;
            }
            placement.delivered(&client, LEADER, placement.counted_from);
            match placement.target {
                Some((target, _)) => *place = target.index,
                None => assert!(!placement.has_moved, "it would leave at the next answer"),
            }
        }
        places.sort_unstable();
        places
    }

    #[tokio::test]
    async fn consumers_that_came_to_the_leader_spread_evenly_when_the_cluster_gets_busy() {
        assert_eq!(places_when_busy(true).await, [0, 0, 1, 1, 2, 2]);
    }

    #[tokio::test]
    async fn consumers_that_began_at_the_leader_stay_there() {
        assert_eq!(places_when_busy(false).await, [LEADER; 6]);
    }
}
