//! The leases that a consumer holds, and the watchers to notify when one is lost.

use std::collections::{HashMap, HashSet};
use std::hash::{BuildHasherDefault, Hasher};
use std::time::Duration;

use tokio::sync::oneshot;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::ledger::Key;
use super::renewals::Renewals;
use crate::data::delivery::Receipt;

/// Every lease that is not settled, whatever stream it came on.
#[derive(Debug, Default)]
pub(super) struct Leases {
    held: HashMap<Key, Held, BuildHasherDefault<InOrder>>,
    /// The keys of the leases from earlier streams, until the current one delivers them again.
    awaited: HashMap<Receipt, Key>,
    /// The duration of leases granted or renewed on the current stream.
    duration: Duration,
    renewals: Renewals,
    /// When to call [`Leases::overdue`] next; `None` if no lease is watched.
    next_check: Option<Instant>,
}

/// Keeps consecutive keys next to each other in the table, since they are used in that order.
#[derive(Default)]
struct InOrder(u64);

impl Hasher for InOrder {
    fn write(&mut self, _: &[u8]) {
        unreachable!("a key is a number");
    }

    fn write_u64(&mut self, key: u64) {
        // The table takes the place from the lowest bits, and tells neighbours apart by the highest seven.
        self.0 = key | key << 57;
    }

    fn finish(&self) -> u64 {
        self.0
    }
}

#[derive(Debug)]
struct Held {
    receipt: Receipt,
    /// The delivery's id, while it can be settled on the current stream.
    delivery_id: Option<u64>,
    /// When the lease expires, as far as the client knows. It may really last longer, because of an implicit renewal,
    /// or because the cluster's lease clock stops while there is no leader.
    end: Instant,
    /// The token to cancel when the lease is lost. Created when the lease is first watched.
    lost: Option<CancellationToken>,
    /// See [`Leases::watch_revocation`].
    revoked: Option<oneshot::Sender<()>>,
    /// The token to cancel when somebody cancels the message. Created when it is first needed.
    cancelled: Option<CancellationToken>,
}

impl Leases {
    pub(super) fn add(&mut self, key: Key, receipt: Receipt, delivery_id: u64, end: Instant) {
        let held = Held {
            receipt,
            delivery_id: Some(delivery_id),
            end,
            lost: None,
            revoked: None,
            cancelled: None,
        };
        self.held.insert(key, held);
    }

    /// Gives a lease from an earlier stream its id on the current one. Returns `false` if there is none with this receipt.
    pub(super) fn resume(&mut self, receipt: &Receipt, delivery_id: u64, end: Instant) -> bool {
        if self.awaited.is_empty() {
            return false;
        }
        let key = self.awaited.remove(receipt);
        let Some(held) = key.and_then(|key| self.held.get_mut(&key)) else {
            return false;
        };
        (held.delivery_id, held.end) = (Some(delivery_id), held.end.max(end));
        true
    }

    pub(super) fn delivery_id(&self, key: Key) -> Option<u64> {
        self.held.get(&key)?.delivery_id
    }

    /// Records that the delivery cannot be settled on the current stream any more.
    pub(super) fn leave_stream(&mut self, key: Key) {
        if let Some(held) = self.held.get_mut(&key) {
            held.delivery_id = None;
        }
    }

    pub(super) fn stream_broke(&mut self) {
        for (key, held) in &mut self.held {
            held.delivery_id = None;
            self.awaited.insert(held.receipt.clone(), *key);
        }
    }

    /// The keys of the deliveries with these ids on the current stream.
    pub(super) fn keys_of(&self, delivery_ids: &[u64]) -> HashSet<Key> {
        let ids: foldhash::HashSet<u64> = delivery_ids.iter().copied().collect();
        let named = self
            .held
            .iter()
            .filter(|(_, held)| held.delivery_id.is_some_and(|id| ids.contains(&id)));
        named.map(|(key, _)| *key).collect()
    }

    pub(super) fn set_duration(&mut self, duration: Duration) {
        self.duration = duration;
    }

    pub(super) fn duration(&self) -> Duration {
        self.duration
    }

    /// Records a committed settlement on a stream, requested at `asked`. It renewed the leases of all later deliveries.
    /// (A node of release 0.1.0 renews nothing, but reports when a lease expires.)
    pub(super) fn renew_after(&mut self, settled: Key, asked: Instant) {
        self.renewals.add(settled, asked, self.duration);
    }

    /// Extends the lease until `end`.
    pub(super) fn renew(&mut self, key: Key, end: Instant) {
        if let Some(held) = self.held.get_mut(&key) {
            held.end = held.end.max(end);
        }
    }

    pub(super) fn is_held(&self, key: Key) -> bool {
        self.held.contains_key(&key)
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = (Key, &Receipt)> {
        self.held.iter().map(|(key, held)| (*key, &held.receipt))
    }

    /// Forgets a lease that was settled or abandoned.
    pub(super) fn forget(&mut self, key: Key) {
        self.remove(key);
    }

    fn remove(&mut self, key: Key) -> Option<Held> {
        let held = self.held.remove(&key)?;
        if !self.awaited.is_empty() {
            self.awaited.remove(&held.receipt);
        }
        Some(held)
    }

    /// Tells the lease's watcher to stop working, although the lease is still held.
    pub(super) fn notify_lost(&self, key: Key) {
        if let Some(held) = self.held.get(&key) {
            held.notify_lost();
        }
    }

    /// Records that this lease ended on the server.
    pub(super) fn lose(&mut self, key: Key, revoked: bool) {
        let Some(held) = self.remove(key) else { return };
        held.notify_lost();
        if let Some(watcher) = held.revoked.filter(|_| revoked) {
            // Ignore a send error: the handler may already have finished.
            let _ = watcher.send(());
        }
    }

    /// Records that all leases ended on the server.
    pub(super) fn lose_all(&mut self) {
        self.held.drain().for_each(|(_, held)| held.notify_lost());
        self.awaited.clear();
        self.renewals = Renewals::default();
    }

    /// Returns a token that is cancelled when the lease is lost, and whether [`Leases::overdue`] must now be called earlier than planned.
    pub(super) fn watch(&mut self, key: Key) -> (CancellationToken, bool) {
        let Some(held) = self.held.get_mut(&key) else {
            let lost = CancellationToken::new();
            lost.cancel();
            return (lost, false);
        };
        let end = held.end(key, &self.renewals);
        let earlier = self.next_check.is_none_or(|look| end < look);
        if earlier {
            self.next_check = Some(end);
        }
        (held.lost.get_or_insert_default().clone(), earlier)
    }

    /// Returns a receiver that is notified if an operator ends the lease. `None` if the lease is not held.
    pub(super) fn watch_revocation(&mut self, key: Key) -> Option<oneshot::Receiver<()>> {
        let (revoked, watcher) = oneshot::channel();
        self.held.get_mut(&key)?.revoked = Some(revoked);
        Some(watcher)
    }

    /// A token that is cancelled when somebody cancels the message. That of a lease which is not held never is.
    pub(super) fn watch_cancellation(&mut self, key: Key) -> CancellationToken {
        let held = self.held.get_mut(&key);
        held.map(|held| held.cancelled.get_or_insert_default().clone())
            .unwrap_or_default()
    }

    /// Notifies the watchers of leases that seem to have expired, and returns when to check again. Such a lease is
    /// still held: it may last longer than is known, and then its settlement still counts.
    pub(super) fn overdue(&mut self, now: Instant) -> Option<Instant> {
        let watched = self.held.iter().filter(|(_, held)| held.is_watched());
        let ends = watched.map(|(key, held)| (held.end(*key, &self.renewals), held));
        let (over, going): (Vec<_>, Vec<_>) = ends.partition(|(end, _)| *end <= now);
        over.into_iter().for_each(|(_, held)| held.notify_lost());
        self.next_check = going.into_iter().map(|(end, _)| end).min();
        self.next_check
    }
}

impl Held {
    /// When the lease ends, renewals included.
    fn end(&self, key: Key, renewals: &Renewals) -> Instant {
        let renewed = renewals.end(key);
        renewed.map_or(self.end, |end| end.max(self.end))
    }

    fn notify_lost(&self) {
        if let Some(lost) = &self.lost {
            lost.cancel();
        }
    }

    fn is_watched(&self) -> bool {
        self.lost.as_ref().is_some_and(|lost| !lost.is_cancelled())
    }
}

/// How long after its start or last extension a lease is extended: early enough for two more attempts.
pub(super) fn extend_after(lease: Duration) -> Duration {
    lease / 3
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    fn held(now: Instant) -> Leases {
        let mut leases = Leases::default();
        leases.add(1, Receipt::from_bytes("a"), 1, now + SECOND);
        leases.add(2, Receipt::from_bytes("b"), 2, now + 3 * SECOND);
        leases
    }

    #[test]
    fn who_watches_is_told_of_a_loss_and_not_of_a_settlement() {
        let mut leases = held(Instant::now());
        let (a, _) = leases.watch(1);
        let (b, _) = leases.watch(2);
        leases.lose(1, false);
        leases.forget(2);
        assert!(a.is_cancelled() && !b.is_cancelled());
        assert!(!leases.is_held(1) && !leases.is_held(2));
        let (late, _) = leases.watch(1);
        assert!(late.is_cancelled(), "who asks late hears it at once");
    }

    #[test]
    fn a_lease_that_expires_or_ends_with_its_session_is_not_revoked() {
        let mut leases = held(Instant::now());
        leases.add(3, Receipt::from_bytes("c"), 3, Instant::now() + 3 * SECOND);
        let watchers = [1, 2, 3].map(|key| leases.watch_revocation(key));
        leases.lose(1, false);
        leases.lose(2, true);
        leases.lose_all();
        let revoked = watchers.map(|watcher| watcher.unwrap().try_recv().is_ok());
        assert_eq!(revoked, [false, true, false]);
    }

    #[test]
    fn a_lease_that_nobody_renews_is_overdue_at_its_end_and_not_before() {
        let now = Instant::now();
        let mut leases = held(now);
        let (b, first) = leases.watch(2);
        let (a, earlier) = leases.watch(1);
        assert!(first && earlier, "the second one ends first");
        assert!(!leases.watch(2).1);
        assert_eq!(leases.overdue(now), Some(now + SECOND));
        leases.renew(1, now + 2 * SECOND);
        assert_eq!(leases.overdue(now + SECOND), Some(now + 2 * SECOND));
        assert!(!a.is_cancelled());
        assert_eq!(leases.overdue(now + 2 * SECOND), Some(now + 3 * SECOND));
        assert!(a.is_cancelled() && !b.is_cancelled());
        assert!(leases.is_held(1), "it may still be settled");
        assert_eq!(leases.overdue(now + 3 * SECOND), None);
        assert!(b.is_cancelled());
    }

    #[test]
    fn what_was_delivered_after_a_settled_message_is_not_overdue() {
        let now = Instant::now();
        let mut leases = held(now);
        leases.set_duration(5 * SECOND);
        leases.renew_after(1, now + SECOND);
        let (a, _) = leases.watch(1);
        let (b, _) = leases.watch(2);
        assert_eq!(leases.overdue(now + 4 * SECOND), Some(now + 6 * SECOND));
        assert!(a.is_cancelled() && !b.is_cancelled());
        leases.overdue(now + 6 * SECOND);
        assert!(b.is_cancelled());
    }

    #[test]
    fn an_answer_that_comes_late_never_shortens_a_lease() {
        let now = Instant::now();
        let mut leases = held(now);
        leases.renew(2, now + SECOND);
        let (b, _) = leases.watch(2);
        leases.overdue(now + 2 * SECOND);
        assert!(!b.is_cancelled());
    }
}
