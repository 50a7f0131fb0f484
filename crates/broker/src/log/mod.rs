//! The way of a command to the replicated log, and of its outcome back to the call.
//!
//! A call gives its command an *origin* (this node, this boot, a number) and waits in the hub under that number (`submit`). The `route`
//! task hands the command to whoever leads, and the leader's `proposer` merges the commands of all nodes into an entry. Every node applies
//! the committed entry, and the hub completes the call. So an answer always comes from this node's own applied state. A command whose
//! term ended without it is known to be lost, and is tried again.
//!
//! Start at [`Log::submit`]. `together` submits several commands for one entry.

pub(crate) mod chain;
pub(crate) mod clock;
pub(crate) mod lane;
pub(crate) mod peers;
pub(crate) mod proposer;
pub(crate) mod route;
pub(crate) mod submit;
pub(crate) mod suggestions;
mod together;
mod version;
pub(crate) mod visibility;

use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use futures::FutureExt;
use futures::future::BoxFuture;
use ticketrail_core::{Command, NodeId, WallTime};
use ticketrail_proto::error::{Problem, Reason};
use ticketrail_proto::stored::{self, StoredCommand};
use ticketrail_raft::{Leadership, Replica, Watcher};
use tokio::time::Instant;

use self::lane::{Intake, Lane, LaneSenders, PerLane, lanes};
use self::peers::Peers;
use self::proposer::{Proposal, Proposer};
use self::route::{Forward, Link, LinkError, Outgoing, Route, Urgency};
use self::submit::{RETRY_AFTER, not_proposed};
use self::suggestions::Suggestions;
use crate::hub::Hub;
use crate::overload::{AdmissionConfig, Budget};

/// The capacity, in commands, of the queue of each task that routes commands to the leader.
const ROUTE_COMMANDS_MAX: usize = 4_096;
/// Batches that may wait for the proposer task, per lane.
const PROPOSALS_MAX: usize = 64;
/// Batches that other nodes forwarded and that may wait for the proposer task, per lane.
const FORWARDED_MAX: usize = 256;
/// Bytes of commands that other nodes forwarded and that may wait for the proposer task, per lane.
const FORWARDED_BYTES_MAX: u32 = 32 << 20;

/// This node's interface to the replicated log, for submitting commands and reading the applied state.
pub(crate) struct Log {
    pub(crate) hub: Arc<Hub>,
    pub(crate) replica: Replica,
    pub(crate) leadership: Watcher<Leadership>,
    pub(crate) peers: Arc<Peers>,
    routes: LaneSenders<Outgoing>,
    /// Bytes of commands that wait on this node for their outcome.
    waiting: PerLane<Budget>,
    /// Sends commands directly to this node's proposer, bypassing the route tasks.
    forwarder: LaneSenders<Proposal>,
    /// Bytes of commands that other nodes forwarded and that wait for the proposer.
    forwarded: PerLane<Budget>,
    suggestions: Suggestions,
    /// Whether a call has timed out waiting for a newer state machine version, as when a member is down. Later calls then skip the wait.
    waited_in_vain: AtomicBool,
}

impl Log {
    /// Creates the log, and starts its route tasks and its proposer by passing each to `spawn` with a name.
    pub(crate) fn start(
        hub: Arc<Hub>,
        replica: Replica,
        peers: Arc<Peers>,
        link: &Arc<dyn Link>,
        bounds: &AdmissionConfig,
        mut spawn: impl FnMut(&'static str, BoxFuture<'static, ()>),
    ) -> Self {
        let leadership = replica.leadership();
        let (routes, outgoing) = lanes(ROUTE_COMMANDS_MAX);
        let (to_proposer, own) = lanes(PROPOSALS_MAX);
        let (forwarder, forwarded) = lanes(FORWARDED_MAX);
        // Each lane gets its own route task, so that blocked publishes do not delay other commands.
        let (reserved, publishes) = outgoing.apart();
        for (lane, commands) in [(Lane::Reserved, reserved), (Lane::Publish, publishes)] {
            let route = Route {
                hub: Arc::clone(&hub),
                leadership: leadership.clone(),
                proposer: to_proposer.of(lane).clone(),
                link: Arc::clone(link),
            };
            spawn("route", route.run(commands).boxed());
        }
        let proposer = Proposer {
            hub: Arc::clone(&hub),
            replica: replica.clone(),
            leadership: leadership.clone(),
            peers: Arc::clone(&peers),
        };
        spawn(
            "proposer",
            proposer.run(Intake::new(own, forwarded)).boxed(),
        );
        Self {
            hub,
            replica,
            leadership,
            peers,
            routes,
            waiting: PerLane {
                reserved: Budget::new(bounds.reserved_bytes_max),
                publish: Budget::new(bounds.publish_bytes_max),
            },
            forwarder,
            forwarded: PerLane {
                reserved: Budget::new(FORWARDED_BYTES_MAX),
                publish: Budget::new(FORWARDED_BYTES_MAX),
            },
            suggestions: Suggestions::default(),
            waited_in_vain: AtomicBool::new(false),
        }
    }

    /// This node's id.
    pub(crate) fn node(&self) -> NodeId {
        self.hub.owner().node
    }

    /// How long the current leader has led.
    pub(crate) fn led_for(&self) -> Duration {
        let since = self.leadership.borrow().since;
        self.replica.now().saturating_sub(since)
    }

    /// The median of the nodes' wall clocks as far as known here, UTC in milliseconds since 1970.
    pub(crate) fn wall_median_ms(&self) -> u64 {
        let (mut clocks, _) = self.peers.wall_clocks(Instant::now());
        clocks.sort_unstable();
        let median = clocks.get(clocks.len().saturating_sub(1) / 2).copied();
        median.unwrap_or_default()
    }

    /// The median of the nodes' wall clocks, but never less than replicated time.
    pub(crate) fn wall_now(&self) -> WallTime {
        self.hub.wall_now().max(WallTime(self.wall_median_ms()))
    }

    /// Bytes of commands that wait on this node for their outcome.
    pub(crate) fn waiting_bytes(&self) -> usize {
        let used = self.waiting.reserved.used() + self.waiting.publish.used();
        usize::try_from(used).unwrap_or(usize::MAX)
    }

    /// Whether the first entry of the cluster is applied here.
    pub(crate) fn is_founded(&self) -> bool {
        let replica = &self.replica;
        replica.with_state(|state| state.cluster_id().is_some())
    }

    /// Waits until this node has applied everything that was confirmed before this call, which makes the next read linearizable.
    ///
    /// Boxed, since every call that reads awaits it: see "The build" in docs/decisions.md.
    #[inline(never)]
    pub(crate) fn read_barrier(&self, deadline: Instant) -> BoxFuture<'_, Result<(), Problem>> {
        Box::pin(self.await_read_index(deadline))
    }

    async fn await_read_index(&self, deadline: Instant) -> Result<(), Problem> {
        loop {
            match tokio::time::timeout_at(deadline, self.replica.read_index()).await {
                // This locks the state, so it also waits until another thread has passed the last entry on to the hub and the users.
                Ok(Ok(())) if self.is_founded() => return Ok(()),
                // The cluster is not bootstrapped yet, so not even the default namespace exists. Wait and retry.
                Ok(Ok(())) => self.before_again(deadline).await?,
                Ok(Err(error)) => {
                    tracing::debug!(%error, "read index not had yet");
                    self.before_again(deadline).await?;
                }
                Err(_) => return Err(self.not_caught_up()),
            }
        }
    }

    /// The error for a call that has waited in vain for this node to catch up. Clients treat it like a missing leader.
    pub(crate) fn not_caught_up(&self) -> Problem {
        if self.replica.status().fetching.is_none() {
            return not_proposed();
        }
        let message = "nothing was done, try another node; this one is fetching a snapshot";
        Problem::new(Reason::NoLeader, message).retry_after(RETRY_AFTER)
    }

    /// Takes commands that another node forwarded, to be proposed in `term` or never.
    pub(crate) fn accept_forward(&self, forward: Forward) -> Result<(), LinkError> {
        let lead = *self.leadership.borrow();
        if !lead.is_leader || lead.term != forward.term {
            return Err(LinkError::NotTaken);
        }
        let mut commands = Vec::new();
        for encoded in forward.commands {
            commands.extend(stored::decode_commands(encoded).map_err(|error| {
                tracing::error!(%error, "a forwarded command does not decode and was not proposed");
                LinkError::NotTaken
            })?);
        }
        let lane = Lane::of_all(&commands);
        let bytes = commands.iter().map(StoredCommand::bytes_max).sum();
        let share = self.forwarded.of(lane).try_take(bytes);
        let proposal = Proposal {
            term: forward.term,
            commands,
            urgency: forward.urgency,
            _share: Some(share.ok_or(LinkError::NotTaken)?),
        };
        self.forwarder
            .of(lane)
            .try_send(proposal)
            .map_err(|_| LinkError::NotTaken)
    }

    /// Hands commands to this node's own proposer, for `term`, and does not wait for their outcome.
    pub(crate) async fn propose_here(&self, term: u64, commands: Vec<Command>) {
        let proposal = Proposal {
            term,
            commands: commands.into_iter().map(Into::into).collect(),
            urgency: Urgency::Now,
            _share: None,
        };
        // Sending fails only if this node is shutting down.
        let _ = self.forwarder.of(Lane::Reserved).send(proposal).await;
    }
}
