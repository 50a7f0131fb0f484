//! The node's open connections and their channels, for the HTTP API.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::ops::Deref;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::SystemTime;

use ticketrail_core::UserId;

/// The connections that have finished their handshake.
#[derive(Clone, Debug, Default)]
pub(crate) struct OpenConnections(Arc<Mutex<Numbered>>);

#[derive(Debug, Default)]
struct Numbered {
    last_number: u64,
    open: BTreeMap<u64, Arc<OpenConnection>>,
}

#[derive(Debug)]
pub(crate) struct OpenConnection {
    pub(crate) from: Option<SocketAddr>,
    pub(crate) to: Option<SocketAddr>,
    pub(crate) is_encrypted: bool,
    pub(crate) user: UserId,
    pub(crate) user_name: String,
    pub(crate) namespace: String,
    pub(crate) opened_at: SystemTime,
    pub(crate) heartbeat_seconds: u16,
    /// Only those by which the client names itself.
    pub(crate) client_properties: Vec<(&'static str, String)>,
    pub(crate) channels: Mutex<BTreeSet<u16>>,
    /// Whether its publishes wait for memory, disk or room in a quota.
    pub(crate) is_blocked: AtomicBool,
}

/// Keeps a connection in the list until it is dropped.
pub(crate) struct Listed {
    all: OpenConnections,
    number: u64,
    connection: Arc<OpenConnection>,
}

impl OpenConnections {
    pub(crate) fn add(&self, connection: OpenConnection) -> Listed {
        let (connection, mut numbered) = (Arc::new(connection), self.lock());
        numbered.last_number += 1;
        let number = numbered.last_number;
        numbered.open.insert(number, Arc::clone(&connection));
        Listed {
            all: self.clone(),
            number,
            connection,
        }
    }

    /// The oldest first.
    pub(crate) fn all(&self) -> Vec<Arc<OpenConnection>> {
        self.lock().open.values().cloned().collect()
    }

    fn lock(&self) -> MutexGuard<'_, Numbered> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl OpenConnection {
    /// The numbers of its open channels.
    pub(crate) fn channels(&self) -> MutexGuard<'_, BTreeSet<u16>> {
        self.channels.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn is_blocked(&self) -> bool {
        self.is_blocked.load(Ordering::Relaxed)
    }

    pub(crate) fn set_blocked(&self, is_blocked: bool) {
        self.is_blocked.store(is_blocked, Ordering::Relaxed);
    }
}

impl Deref for Listed {
    type Target = OpenConnection;

    fn deref(&self) -> &OpenConnection {
        &self.connection
    }
}

impl Drop for Listed {
    fn drop(&mut self) {
        self.all.lock().open.remove(&self.number);
    }
}
