//! The clients that have lately reached this node at the address that they were told.

use std::collections::HashMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

use tokio::time::Instant;

use crate::cluster::ClientKey;
use crate::limits;

/// The last arrival in each of a fixed number of slots. Clients may share a slot, so an arrival can be imagined but never missed.
#[derive(Default)]
pub(super) struct Arrivals(Mutex<HashMap<u64, Instant>>);

impl Arrivals {
    pub(super) fn note(&self, client: ClientKey) {
        self.slots()
            .insert(client.0 % limits::ARRIVAL_SLOTS, Instant::now());
    }

    pub(super) fn may_have(&self, client: ClientKey) -> bool {
        let last = self
            .slots()
            .get(&(client.0 % limits::ARRIVAL_SLOTS))
            .copied();
        last.is_some_and(|last| last.elapsed() < limits::ARRIVAL_MEMORY)
    }

    fn slots(&self) -> MutexGuard<'_, HashMap<u64, Instant>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
