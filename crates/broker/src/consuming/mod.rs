//! Delivering messages to consumers, and taking their settlements.
//!
//! The state machine decides who is granted which messages. This folder turns grants into deliveries (`deliver`), on a stream (`consume`) or as
//! the answer to a long poll (`receive`). Settlements go the other way (`settle`); a client names its deliveries by number (`delivery_ids`) or by
//! receipt (`receipts`).
//!
//! Start at `consume`.

pub(crate) mod consume;
pub(crate) mod deliver;
pub mod delivery_ids;
pub(crate) mod farewell;
pub(crate) mod receipts;
pub(crate) mod receive;
pub(crate) mod sessions;
pub(crate) mod settle;
pub(crate) mod unseen;

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use ticketrail_core::{Owner, SessionId};

use self::farewell::Farewell;
use crate::bodies::{Bodies, DELIVERED_BYTES_MAX};
use crate::log::Log;
use crate::overload::Admission;
use crate::runtime::{Enclose, Entropy};

/// What the consumers and long polls of this node share.
pub(crate) struct Deliverer {
    log: Arc<Log>,
    admission: Arc<Admission>,
    /// Messages on their way to consumers.
    bodies: Bodies,
    pub(crate) farewell: Farewell,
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
    ) -> Self {
        Self {
            bodies: Bodies::new(log.replica.clone(), &enclose, DELIVERED_BYTES_MAX),
            log,
            admission,
            farewell: Farewell::default(),
            next_connection: AtomicU64::new(1),
            entropy,
            enclose,
        }
    }

    /// A fresh connection of this process.
    fn connect(&self) -> Owner {
        let connection = self.next_connection.fetch_add(1, Ordering::Relaxed);
        Owner {
            connection,
            ..self.log.hub.owner()
        }
    }

    /// A fresh session.
    fn fresh_session(&self) -> SessionId {
        SessionId((self.entropy)())
    }
}
