//! Sums that several channels or connections add to.

use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, OnceLock, PoisonError, Weak};

use ticketrail_core::UserId;

/// A sum over all channels.
#[derive(Default)]
pub(crate) struct Gauge {
    own: AtomicUsize,
    with_neighbours: OnceLock<Arc<AtomicUsize>>,
}

/// An amount that counts in a [`Gauge`] until it is dropped.
pub(crate) struct Counted<'a> {
    gauge: &'a Gauge,
    amount: usize,
}

/// What connections of one program have in common: the user, the address and the namespace.
pub(crate) type Program = (UserId, Option<IpAddr>, String);

/// Joins the gauges of a node's connections that may belong to one program.
#[derive(Clone, Debug, Default)]
pub(crate) struct Neighbours(Arc<Mutex<HashMap<Program, Weak<AtomicUsize>>>>);

/// The channels of a connection that wait for room in the quota.
#[derive(Default)]
pub(crate) struct QuotaWaits {
    channels: Gauge,
    /// The deliveries of those channels. Their settlements wait, too.
    pub(crate) deliveries: Gauge,
    reason: Mutex<String>,
}

impl Gauge {
    pub(crate) fn get(&self) -> usize {
        self.own.load(Ordering::Relaxed)
    }

    pub(crate) fn with_neighbours(&self) -> usize {
        let all = self.with_neighbours.get();
        all.map_or(&self.own, |all| &**all).load(Ordering::Relaxed)
    }

    pub(crate) fn add(&self, amount: usize) -> Counted<'_> {
        for sum in self.sums() {
            sum.fetch_add(amount, Ordering::Relaxed);
        }
        Counted {
            gauge: self,
            amount,
        }
    }

    fn sums(&self) -> impl Iterator<Item = &AtomicUsize> {
        let all = self.with_neighbours.get().map(|all| &**all);
        all.into_iter().chain([&self.own])
    }
}

impl Drop for Counted<'_> {
    fn drop(&mut self) {
        for sum in self.gauge.sums() {
            sum.fetch_sub(self.amount, Ordering::Relaxed);
        }
    }
}

impl Neighbours {
    /// Joins a gauge that counts nothing yet.
    pub(crate) fn join(&self, program: Program, gauge: &Gauge) {
        let mut sums = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        // Ended programs are forgotten only when the table is about to grow, so that a connection costs constant time.
        if sums.len() == sums.capacity() {
            sums.retain(|_, sum| sum.strong_count() > 0);
            let live = sums.len();
            sums.reserve(live);
        }
        let known = sums.entry(program).or_default();
        let sum = known.upgrade().unwrap_or_default();
        *known = Arc::downgrade(&sum);
        gauge.with_neighbours.get_or_init(|| sum);
    }
}

impl QuotaWaits {
    /// Counts a channel as waiting until the result is dropped.
    pub(crate) fn begin(&self, reason: &str) -> Counted<'_> {
        reason.clone_into(&mut self.reason.lock().unwrap_or_else(PoisonError::into_inner));
        self.channels.add(1)
    }

    pub(crate) fn is_any(&self) -> bool {
        self.channels.get() > 0
    }

    /// Why the last channel began to wait.
    pub(crate) fn reason(&self) -> String {
        self.reason
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .clone()
    }
}
