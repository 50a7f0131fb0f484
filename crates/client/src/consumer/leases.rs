//! The leases that a consumer holds, and the watchers to notify when one is lost.

use std::collections::HashSet;
use std::time::Duration;

use bytes::Bytes;
use foldhash::HashMap;
use tokio::sync::oneshot;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::ledger::Key;
use super::renewals::Renewals;
use crate::data::delivery::Receipt;

/// Every lease that is not settled, by receipt, whatever stream it came on.
#[derive(Debug, Default)]
pub(super) struct Leases {
    held: HashMap<Bytes, Held>,
    /// The duration of leases granted or renewed on the current stream.
    duration: Duration,
    renewals: Renewals,
    /// When to call [`Leases::overdue`] next; `None` if no lease is watched.
    next_check: Option<Instant>,
}

#[derive(Debug)]
struct Held {
    key: Key,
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
    pub(super) fn add(&mut self, receipt: Bytes, key: Key, end: Instant) {
        let held = Held {
            key,
            end,
            lost: None,
            revoked: None,
            cancelled: None,
        };
        self.held.insert(receipt, held);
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

    /// Extends the lease until `end`. Returns its key if it is held.
    pub(super) fn renew(&mut self, receipt: &[u8], end: Instant) -> Option<Key> {
        let held = self.held.get_mut(receipt)?;
        held.end = held.end.max(end);
        Some(held.key)
    }

    pub(super) fn is_held(&self, receipt: &Receipt) -> bool {
        self.held.contains_key(receipt.as_bytes())
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = (&Bytes, Key)> {
        self.held.iter().map(|(receipt, held)| (receipt, held.key))
    }

    /// Forgets a lease that was settled or abandoned.
    pub(super) fn forget(&mut self, receipt: &Receipt) {
        self.held.remove(receipt.as_bytes());
    }

    /// Tells the lease's watcher to stop working, although the lease is still held.
    pub(super) fn notify_lost(&self, receipt: &Receipt) {
        if let Some(held) = self.held.get(receipt.as_bytes()) {
            held.notify_lost();
        }
    }

    /// Records that this lease ended on the server.
    pub(super) fn lose(&mut self, receipt: &Receipt) {
        if let Some(held) = self.held.remove(receipt.as_bytes()) {
            held.notify_lost();
        }
    }

    /// Records that these leases ended on the server.
    pub(super) fn lose_keys(&mut self, lost: &HashSet<Key>, revoked: bool) {
        self.held.retain(|_, held| {
            let keep = !lost.contains(&held.key);
            if !keep {
                held.notify_lost();
                if revoked && let Some(watcher) = held.revoked.take() {
                    // Ignore a send error: the handler may already have finished.
                    let _ = watcher.send(());
                }
            }
            keep
        });
    }

    /// Records that all leases ended on the server.
    pub(super) fn lose_all(&mut self) {
        self.held.drain().for_each(|(_, held)| held.notify_lost());
        self.renewals = Renewals::default();
    }

    /// Returns a token that is cancelled when the lease is lost, and whether [`Leases::overdue`] must now be called earlier than planned.
    pub(super) fn watch(&mut self, receipt: &Receipt) -> (CancellationToken, bool) {
        let Some(held) = self.held.get_mut(receipt.as_bytes()) else {
            let lost = CancellationToken::new();
            lost.cancel();
            return (lost, false);
        };
        let end = held.end(&self.renewals);
        let earlier = self.next_check.is_none_or(|look| end < look);
        if earlier {
            self.next_check = Some(end);
        }
        (held.lost.get_or_insert_default().clone(), earlier)
    }

    /// Returns a receiver that is notified if an operator ends the lease. `None` if the lease is not held.
    pub(super) fn watch_revocation(&mut self, receipt: &Receipt) -> Option<oneshot::Receiver<()>> {
        let (revoked, watcher) = oneshot::channel();
        self.held.get_mut(receipt.as_bytes())?.revoked = Some(revoked);
        Some(watcher)
    }

    /// A token that is cancelled when somebody cancels the message. That of a lease which is not held never is.
    pub(super) fn watch_cancellation(&mut self, receipt: &Receipt) -> CancellationToken {
        let held = self.held.get_mut(receipt.as_bytes());
        held.map(|held| held.cancelled.get_or_insert_default().clone())
            .unwrap_or_default()
    }

    /// Records that somebody has cancelled the messages of these leases.
    pub(super) fn cancel_keys(&mut self, cancelled: &HashSet<Key>) {
        for held in self.held.values_mut() {
            if cancelled.contains(&held.key) {
                held.cancelled.get_or_insert_default().cancel();
            }
        }
    }

    /// Notifies the watchers of leases that seem to have expired, and returns when to check again. Such a lease is
    /// still held: it may last longer than is known, and then its settlement still counts.
    pub(super) fn overdue(&mut self, now: Instant) -> Option<Instant> {
        let watched = self.held.values().filter(|held| held.is_watched());
        let ends = watched.map(|held| (held.end(&self.renewals), held));
        let (over, going): (Vec<_>, Vec<_>) = ends.partition(|(end, _)| *end <= now);
        over.into_iter().for_each(|(_, held)| held.notify_lost());
        self.next_check = going.into_iter().map(|(end, _)| end).min();
        self.next_check
    }
}

impl Held {
    /// When the lease ends, renewals included.
    fn end(&self, renewals: &Renewals) -> Instant {
        let renewed = renewals.end(self.key);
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

    fn receipt(text: &'static str) -> Receipt {
        Receipt::from_bytes(text)
    }

    fn held(now: Instant) -> Leases {
        let mut leases = Leases::default();
        leases.add(Bytes::from("a"), 1, now + SECOND);
        leases.add(Bytes::from("b"), 2, now + 3 * SECOND);
        leases
    }

    #[test]
    fn who_watches_is_told_of_a_loss_and_not_of_a_settlement() {
        let mut leases = held(Instant::now());
        let (a, _) = leases.watch(&receipt("a"));
        let (b, _) = leases.watch(&receipt("b"));
        leases.lose_keys(&HashSet::from([1]), false);
        leases.forget(&receipt("b"));
        assert!(a.is_cancelled() && !b.is_cancelled());
        assert!(!leases.is_held(&receipt("a")) && !leases.is_held(&receipt("b")));
        let (late, _) = leases.watch(&receipt("a"));
        assert!(late.is_cancelled(), "who asks late hears it at once");
    }

    #[test]
    fn a_lease_that_expires_or_ends_with_its_session_is_not_revoked() {
        let mut leases = held(Instant::now());
        leases.add(Bytes::from("c"), 3, Instant::now() + 3 * SECOND);
        let watchers = ["a", "b", "c"].map(|name| leases.watch_revocation(&receipt(name)));
        leases.lose_keys(&HashSet::from([1]), false);
        leases.lose_keys(&HashSet::from([2]), true);
        leases.lose_all();
        let revoked = watchers.map(|watcher| watcher.unwrap().try_recv().is_ok());
        assert_eq!(revoked, [false, true, false]);
    }

    #[test]
    fn a_lease_that_nobody_renews_is_overdue_at_its_end_and_not_before() {
        let now = Instant::now();
        let mut leases = held(now);
        let (b, first) = leases.watch(&receipt("b"));
        let (a, earlier) = leases.watch(&receipt("a"));
        assert!(first && earlier, "the second one ends first");
        assert!(!leases.watch(&receipt("b")).1);
        assert_eq!(leases.overdue(now), Some(now + SECOND));
        leases.renew(b"a", now + 2 * SECOND);
        assert_eq!(leases.overdue(now + SECOND), Some(now + 2 * SECOND));
        assert!(!a.is_cancelled());
        assert_eq!(leases.overdue(now + 2 * SECOND), Some(now + 3 * SECOND));
        assert!(a.is_cancelled() && !b.is_cancelled());
        assert!(leases.is_held(&receipt("a")), "it may still be settled");
        assert_eq!(leases.overdue(now + 3 * SECOND), None);
        assert!(b.is_cancelled());
    }

    #[test]
    fn what_was_delivered_after_a_settled_message_is_not_overdue() {
        let now = Instant::now();
        let mut leases = held(now);
        leases.set_duration(5 * SECOND);
        leases.renew_after(1, now + SECOND);
        let (a, _) = leases.watch(&receipt("a"));
        let (b, _) = leases.watch(&receipt("b"));
        assert_eq!(leases.overdue(now + 4 * SECOND), Some(now + 6 * SECOND));
        assert!(a.is_cancelled() && !b.is_cancelled());
        leases.overdue(now + 6 * SECOND);
        assert!(b.is_cancelled());
    }

    #[test]
    fn an_answer_that_comes_late_never_shortens_a_lease() {
        let now = Instant::now();
        let mut leases = held(now);
        assert_eq!(leases.renew(b"b", now + SECOND), Some(2));
        let (b, _) = leases.watch(&receipt("b"));
        leases.overdue(now + 2 * SECOND);
        assert!(!b.is_cancelled());
        assert_eq!(leases.renew(b"c", now), None);
    }
}
