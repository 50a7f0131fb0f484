//! Notifies this node's sessions of the changes that an applied entry or a snapshot made to them.

use std::cell::LazyCell;

use ticketrail_core::event::SessionEnd;
use ticketrail_core::{
    Command, Event, GivenUp, Grant, LeaseTime, Offset, Owner, QueueId, SessionId, State,
};
use ticketrail_raft::AppliedEntry;
use tokio::sync::mpsc;
use tokio::time::Instant;

use super::Hub;
use super::recent_losses::is_delay;
use crate::runtime::lock;

/// A notification for a session that this node serves.
#[derive(Debug)]
pub(crate) enum SessionEvent {
    /// Messages were leased to the session. `at` is when this node applied the entry.
    Granted {
        grant: Grant,
        lease_now: LeaseTime,
        at: Instant,
        /// Whether their queue has statuses, which the deliveries must then look up.
        has_statuses: bool,
    },
    /// Somebody has cancelled the session's message at this offset.
    CancelRequested(Offset),
    /// The session lost some of its leases.
    LeasesLost {
        queue: QueueId,
        first_offset: Offset,
        count: u32,
        revoked: bool,
    },
    /// The session ended.
    Ended(SessionEnd),
    /// Another connection has taken over the session.
    Moved,
    /// This node does not know what became of the session: the client should resume it.
    CutOff,
    /// A snapshot replaced the state, so the session missed the events of the skipped entries.
    Resynced(Resynced),
}

/// A session's state after a snapshot was installed.
#[derive(Debug)]
pub(crate) struct Resynced {
    /// The last entry that the snapshot covers.
    pub(crate) index: u64,
    pub(crate) lease_now: LeaseTime,
    pub(crate) at: Instant,
    pub(crate) now: SessionSnapshot,
}

/// A session's status in a snapshot; part of [`Resynced`].
#[derive(Debug)]
pub(crate) enum SessionSnapshot {
    /// The session holds these grants.
    Holds(Vec<Grant>),
    /// Another connection serves the session.
    Moved,
    /// There is no such session.
    Gone,
}

impl Hub {
    /// Subscribes `connection` to a session's events. The channel buffers at most `capacity` events.
    pub(crate) fn serve(
        &self,
        session: SessionId,
        connection: u64,
        capacity: usize,
    ) -> mpsc::Receiver<SessionEvent> {
        let (sender, receiver) = mpsc::channel(capacity);
        lock(&self.sessions).insert((session, connection), sender);
        receiver
    }

    /// Stops sending events to a connection that has ended.
    pub(crate) fn unserve(&self, session: SessionId, connection: u64) {
        lock(&self.sessions).remove(&(session, connection));
    }

    /// The sessions that this node currently serves, as (session, connection number).
    pub(crate) fn served(&self) -> Vec<(SessionId, u64)> {
        lock(&self.sessions).keys().copied().collect()
    }

    /// Dispatches each event of an entry to its session, to long polls, or to the report of given-up messages.
    pub(super) fn tell_sessions(&self, applied: &AppliedEntry<'_>, state: &State, at: Instant) {
        let (mut sessions, lease_now) = (None, state.lease_now());
        let revoked_in = LazyCell::new(|| queues_with_ended_leases(&applied.entry.commands, state));
        for event in applied.events {
            let (session, owner, told) = match event {
                Event::Delivered {
                    session,
                    owner,
                    grant,
                } => (
                    *session,
                    owner,
                    SessionEvent::Granted {
                        grant: grant.clone(),
                        lease_now,
                        at,
                        has_statuses: state.has_statuses(grant.queue),
                    },
                ),
                Event::CancelRequested {
                    session,
                    owner,
                    offset,
                } => (*session, owner, SessionEvent::CancelRequested(*offset)),
                Event::LeasesLost {
                    session,
                    owner,
                    queue,
                    first_offset,
                    count,
                } => {
                    let lost = SessionEvent::LeasesLost {
                        queue: *queue,
                        first_offset: *first_offset,
                        count: *count,
                        revoked: revoked_in.contains(queue),
                    };
                    (*session, owner, lost)
                }
                Event::SessionEnded {
                    session,
                    owner,
                    why,
                } => (*session, owner, SessionEvent::Ended(*why)),
                Event::SessionMoved { session, from } => (*session, from, SessionEvent::Moved),
                Event::GivenUp {
                    queue,
                    count,
                    reason,
                    fate,
                } => {
                    // Replayed entries were already reported.
                    if !applied.replaying && !is_delay(state, *queue, *reason, *fate) {
                        self.given_up.add(*queue, *count, *reason, *fate);
                    }
                    if *fate == GivenUp::Parked {
                        self.letters.parked(*queue);
                    }
                    continue;
                }
                Event::RemovedUnused {
                    namespace,
                    name,
                    count,
                } => {
                    if !applied.replaying {
                        self.given_up.add_unused(namespace, name, *count);
                    }
                    continue;
                }
                Event::PositionMoved { .. } => {
                    *lock(&self.sought_at) = Some(at);
                    continue;
                }
                Event::Ready { queue } | Event::QueueDeleted { queue, .. } => {
                    if let Some(signal) = lock(&self.polls).get(queue) {
                        signal.notify_waiters();
                    }
                    continue;
                }
            };
            if owner.node != self.owner.node || owner.boot != self.owner.boot {
                continue;
            }
            if matches!(told, SessionEvent::LeasesLost { .. }) {
                *lock(&self.lost_at) = Some(at);
            }
            let sessions = sessions.get_or_insert_with(|| lock(&self.sessions));
            let key = (session, owner.connection);
            let full = sessions
                .get(&key)
                .is_some_and(|sender| sender.try_send(told).is_err());
            if full {
                // Drop the sender to disconnect a consumer that does not keep up. Its leases end after the grace period.
                sessions.remove(&key);
            }
        }
    }

    pub(super) fn resync_sessions(&self, state: &State, index: u64) {
        let (lease_now, at) = (state.lease_now(), Instant::now());
        lock(&self.sessions).retain(|&(session, connection), sender| {
            let here = Owner {
                connection,
                ..self.owner
            };
            let now = match state.session(session) {
                None => SessionSnapshot::Gone,
                Some(view) if view.owner != here => SessionSnapshot::Moved,
                Some(_) => SessionSnapshot::Holds(state.held(session)),
            };
            let resynced = Resynced {
                index,
                lease_now,
                at,
                now,
            };
            sender.try_send(SessionEvent::Resynced(resynced)).is_ok()
        });
    }
}

/// The queues in which these commands revoke leases. Events do not say why a lease ended, so a lease that merely expires in the same
/// queue and entry is also reported as revoked.
fn queues_with_ended_leases(commands: &[Command], state: &State) -> Vec<QueueId> {
    let queues = commands.iter().filter_map(|command| match command {
        Command::EndLeases(end) => state.queue(&end.namespace, &end.queue),
        _ => None,
    });
    queues.map(|queue| queue.id).collect()
}
