//! Reconciles this process's sessions in the replicated state with its open consumer streams.
//!
//! A session without a stream would be granted messages that nobody delivers, and their leases would expire until the queue gives up on
//! them. A stream without a session would wait for ever.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use ticketrail_core::command::DetachConsumer;
use ticketrail_core::{Command, Owner, SessionId, State};
use ticketrail_proto::error::Reason;
use tokio::time::Instant;

use crate::log::Log;

const LOOK_EVERY: Duration = Duration::from_millis(500);

/// A session, and the number of the connection that serves it.
type Served = (SessionId, u64);

/// Periodically reconciles the state's sessions with the streams.
pub(crate) async fn reconcile(log: Arc<Log>) {
    let mut look = tokio::time::interval(LOOK_EVERY);
    let mut before = BTreeSet::new();
    loop {
        look.tick().await;
        let (lost, left) = log.replica.with_state(|state| {
            let served = log.hub.served();
            let owner = log.hub.owner();
            (
                taken_for_lost(state, owner, &served),
                without_stream(state, owner, &served),
            )
        });
        for (session, connection) in lost {
            tracing::info!(%session, "a session was considered lost; its subscription is closed so that the client reconnects");
            log.hub.unserve(session, connection);
        }
        // Detach only sessions that had no stream at the previous check too: the stream's own detach command is usually still in flight.
        for served in left.intersection(&before) {
            if !detach(&log, *served).await {
                break;
            }
        }
        before = left;
    }
}

/// Sessions that still have a stream here but are disconnected in the state, because the leader presumed this process dead
/// (after a pause or a partition). Their streams must be ended, so that the clients resume the sessions on any node.
fn taken_for_lost(state: &State, owner: Owner, served: &[Served]) -> Vec<Served> {
    let lost = |&(session, connection): &Served| {
        let served_by = Owner {
            connection,
            ..owner
        };
        let view = state.session(session);
        view.is_some_and(|view| view.owner == served_by && !view.connected)
    };
    served.iter().copied().filter(lost).collect()
}

/// Sessions that the state considers connected here although their stream has ended: the detach command did not get through.
fn without_stream(state: &State, owner: Owner, served: &[Served]) -> BTreeSet<Served> {
    let served: BTreeSet<Served> = served.iter().copied().collect();
    state
        .sessions()
        .filter(|view| view.connected)
        .filter(|view| (view.owner.node, view.owner.boot) == (owner.node, owner.boot))
        .map(|view| (view.session, view.owner.connection))
        .filter(|here| !served.contains(here))
        .collect()
}

/// Detaches a session. Returns whether the command got through, whatever its outcome.
async fn detach(log: &Log, (session, connection): Served) -> bool {
    let owner = Owner {
        connection,
        ..log.hub.owner()
    };
    let command = Command::DetachConsumer(DetachConsumer {
        in_order: false,
        session,
        owner,
        release: false,
    });
    let deadline = Instant::now() + LOOK_EVERY;
    match log.submit(&command, deadline).await {
        Ok(_) => {
            tracing::info!(%session, "a session lost its subscription; its grace period begins");
            true
        }
        Err(problem) => {
            tracing::debug!(%session, %problem, "a session without a subscription was not detached");
            !matches!(problem.reason(), Reason::NoLeader | Reason::OutcomeUnknown)
        }
    }
}
