//! Delivering messages to consumers, and taking their settlements.
//!
//! The state machine decides who is granted which messages. This folder turns grants into deliveries (`deliver`), on a stream (`attachment`) or as
//! the answer to a long poll (`receive`). Settlements go the other way (`settle`); a client names its deliveries by number (`delivery_ids`) or by
//! receipt (`receipts`), and may say why they failed (`reasons`). `workers` knows who consumes, and `right` whether a stream still may.
//!
//! `requests` checks what a client asks for, and `public` makes what it gets. Start at `attachment`.

pub(crate) mod attachment;
pub(crate) mod batch;
pub(crate) mod deliver;
pub mod delivery_ids;
pub(crate) mod drain;
pub(crate) mod public;
pub(crate) mod reasons;
pub(crate) mod receipts;
pub(crate) mod receive;
pub(crate) mod requests;
pub(crate) mod right;
pub(crate) mod sessions;
pub(crate) mod settle;
pub(crate) mod unseen;
pub(crate) mod workers;

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard};

use ticketrail_core::{Owner, SessionId};

use self::drain::Drain;
use self::workers::roster::Roster;
use crate::bodies::{Archived, Bodies};
use crate::log::Log;
use crate::overload::Admission;
use crate::runtime::{Enclose, Entropy, lock};

/// The state shared by this node's consumers and long polls.
pub(crate) struct Deliverer {
    log: Arc<Log>,
    admission: Arc<Admission>,
    /// Fetches the bodies of messages that are delivered to consumers.
    pub(crate) bodies: Arc<Bodies>,
    pub(crate) drain: Drain,
    roster: Mutex<Roster>,
    next_connection: AtomicU64,
    entropy: Entropy,
    enclose: Enclose,
}

impl Deliverer {
    pub(crate) fn new(
        log: Arc<Log>,
        admission: Arc<Admission>,
        entropy: Entropy,
        enclose: Enclose,
        archived: Arc<Archived>,
    ) -> Self {
        Self {
            bodies: Arc::new(Bodies::new(
                log.replica.clone(),
                &enclose,
                Arc::clone(&log.hub.recent),
                archived,
            )),
            roster: Mutex::new(Roster::new(log.wall_now())),
            log,
            admission,
            drain: Drain::default(),
            next_connection: AtomicU64::new(1),
            entropy,
            enclose,
        }
    }

    /// Locks the list of workers that this node serves. Lock order: if the state is needed too, lock the state first.
    pub(crate) fn roster(&self) -> MutexGuard<'_, Roster> {
        lock(&self.roster)
    }

    /// Allocates a new connection number, and returns it as a session owner in this process.
    fn connect(&self) -> Owner {
        let connection = self.next_connection.fetch_add(1, Ordering::Relaxed);
        Owner {
            connection,
            ..self.log.hub.owner()
        }
    }

    fn fresh_session(&self) -> SessionId {
        SessionId((self.entropy)())
    }
}
