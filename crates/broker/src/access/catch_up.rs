//! Catches up with the log, since a lagging node may not know that a right was granted or revoked.
//!
//! A node catches up before each refusal. To allow a call, it must have caught up within [`FRESH_FOR`]. In a shard other than `main`,
//! that includes the catalog.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use ticketrail_proto::error::Problem;
use tokio::sync::Mutex;
use tokio::time::{Instant, sleep, sleep_until, timeout_at};

use super::Access;
use crate::log::submit::not_proposed;
use crate::runtime::{half_way, lock};

/// How long this node relies on its copy of the users. A revocation takes effect on every node within this time.
const FRESH_FOR: Duration = Duration::from_secs(1);
/// How long a batch on a stream waits for this node to catch up. An election ends sooner.
const STREAM_WAIT_MAX: Duration = Duration::from_secs(3);
/// How long a refusal waits for this node to catch up.
const WAIT_MAX: Duration = Duration::from_secs(2);
/// The minimum interval between requests to the leader, however many callers are refused.
const ROUND_MIN: Duration = Duration::from_millis(5);
/// How many different reasons are logged while `main` is away.
const REASONS_MAX: usize = 32;

/// Runs one catch-up round at a time. A round serves all callers that asked before it began.
#[derive(Default)]
pub(super) struct CatchUp {
    begun: AtomicU64,
    /// Until when the copy of the users is fresh, in milliseconds since the node started.
    fresh_until_ms: AtomicU64,
    /// The last successful round, as (round number, start time).
    done: Mutex<Option<(u64, Instant)>>,
    main_away: std::sync::Mutex<Option<Problem>>,
}

/// Catches up in the background, so that no call on a healthy node has to wait for it.
pub(crate) async fn keep_fresh(access: Arc<Access>) {
    let (mut copied_at, mut logged) = (Instant::now(), BTreeSet::new());
    loop {
        sleep(FRESH_FOR / 3).await;
        let has_users = access.directory.is_current() && access.directory.has_users();
        if access.shards.follows_main() {
            let failure = access.catch_up(Instant::now() + FRESH_FOR).await.err();
            if failure.is_none() {
                copied_at = Instant::now();
                logged.clear();
            }
            let failure = failure.filter(|_| copied_at.elapsed() > STREAM_WAIT_MAX);
            // The first reason is often only that `main` is down, and a later one tells what to do.
            if let Some(why) = &failure
                && logged.len() < REASONS_MAX
                && logged.insert(why.message().to_owned())
            {
                tracing::warn!(%why, "this node cannot follow the shard `main`");
            }
            access.note_main_away(failure);
        } else if has_users {
            // The calls that need the users report the failure.
            let _ = access.catch_up(Instant::now() + FRESH_FOR).await;
        }
    }
}

impl Access {
    /// Whether a call may be allowed without catching up first.
    pub(crate) fn is_fresh(&self) -> bool {
        let until = Duration::from_millis(self.catch_up.fresh_until_ms.load(Ordering::Acquire));
        self.directory.is_current()
            && (!self.directory.has_users() || self.started.elapsed() < until)
    }

    /// Why this node has not copied the catalog for longer than an election takes.
    pub(crate) fn main_away(&self) -> Option<Problem> {
        lock(&self.catch_up.main_away).clone()
    }

    fn note_main_away(&self, why: Option<Problem>) {
        let is_back = why.is_none();
        let before = std::mem::replace(&mut *lock(&self.catch_up.main_away), why);
        if is_back && before.is_some() {
            tracing::info!("this node follows the shard `main` again");
        }
    }

    /// Catches up for a call that is already open, and so has no deadline.
    pub(super) async fn refresh(&self) -> Result<(), Problem> {
        self.catch_up(Instant::now() + STREAM_WAIT_MAX).await
    }

    /// Waits until the user directory reflects every change that was confirmed before this call.
    pub(crate) async fn catch_up(&self, deadline: Instant) -> Result<(), Problem> {
        let rounds = &self.catch_up;
        let too_early = rounds.begun.load(Ordering::SeqCst);
        let shared = async {
            // Hold this async lock for the whole round. Callers that queue on it meanwhile then share the next round.
            let mut done = rounds.done.lock().await;
            match *done {
                Some((round, _)) if round > too_early => return Ok(()),
                Some((_, began)) if began.elapsed() < ROUND_MIN => {
                    sleep_until(began + ROUND_MIN).await;
                }
                _ => {}
            }
            let round = rounds.begun.fetch_add(1, Ordering::SeqCst) + 1;
            let began = Instant::now();
            self.log.read_barrier(deadline).await?;
            if self.shards.follows_main() {
                Box::pin(self.shards.copy_catalog(deadline)).await?;
            }
            *done = Some((round, began));
            self.note_main_away(None);
            self.directory.caught_up();
            let until_ms = (began + FRESH_FOR - self.started).as_millis() as u64;
            rounds.fresh_until_ms.store(until_ms, Ordering::Release);
            Ok(())
        };
        let caught_up = timeout_at(deadline, shared).await;
        caught_up.unwrap_or_else(|_| Err(self.log.not_caught_up()))
    }

    /// Catches up before a refusal. Clients treat a refusal as final, so a node that cannot catch up reports that it has no leader.
    pub(crate) async fn catch_up_briefly(&self) -> Result<(), Problem> {
        self.catch_up_within(Instant::now() + 2 * WAIT_MAX).await
    }

    /// Catches up in at most half of the time until a call's deadline, so that the call is still answered when the majority is gone.
    pub(crate) async fn catch_up_within(&self, deadline: Instant) -> Result<(), Problem> {
        if self.log.leadership.borrow().leader.is_none() {
            return Err(not_proposed());
        }
        self.main_away().map_or(Ok(()), Err)?;
        self.catch_up(half_way(deadline).min(Instant::now() + WAIT_MAX))
            .await
    }
}
