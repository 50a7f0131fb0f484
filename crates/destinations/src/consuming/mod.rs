//! The subscriptions of a connection. Start at `subscription`, which `open` makes.

mod browser;
mod counted;
mod delivery;
mod fetcher;
mod ledger;
mod open;
mod subscription;

use std::collections::{BTreeMap, BTreeSet};
use std::mem;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use bytes::Bytes;
use ticketrail_gateway::runtime::{Signal, Woken};
use ticketrail_proto::error::Problem;
use ticketrail_proto::v1::SettleKind;
use tokio::time::Instant;

pub(crate) use self::ledger::{Held, Number};
pub(crate) use self::open::open;
use self::subscription::{Event, Source, Subscription};
use crate::codec::{
    Acks, Credit, Deliveries, Delivery, DeliveryId, Seen, Settle, StoredDelivery, Verdict,
};
use crate::destination::Destination;
use crate::refusal::{Refusal, RefusalKind};

/// A subscription's number on its connection. Unlike its id, it is never used again.
pub(crate) type Key = u64;

/// Where deliveries go.
pub(crate) trait Output {
    /// Whether it takes deliveries now. If not, the task is woken when it does.
    fn has_room(&mut self, cx: &mut Context<'_>) -> bool;
    fn deliver(&mut self, subscription: &[u8], delivery: Delivery);
    fn deliver_stored(&mut self, subscription: &[u8], delivery: StoredDelivery);
    fn deliver_nothing(&mut self, subscription: &[u8], of: &Destination);
}

#[derive(Default)]
pub(crate) struct Subscriptions {
    all: BTreeMap<Key, (Subscription, Arc<Signal>)>,
    /// Those that the client has not closed.
    keys: BTreeMap<Bytes, Key>,
    last_key: Key,
    woken: Arc<Woken>,
    /// Those that wait for room in the output.
    stalled: BTreeSet<Key>,
    /// Those whose deliveries are acknowledged once they have left the node.
    unwritten: BTreeSet<Key>,
    /// Those of which the client has asked something that is not committed yet.
    busy: BTreeSet<Key>,
}

/// The deliveries that a settlement names.
pub(crate) struct Named {
    pub(crate) key: Key,
    pub(crate) numbers: Vec<Number>,
    /// Whether the connection holds all that the client meant.
    pub(crate) is_complete: bool,
}

impl Subscriptions {
    pub(crate) fn check_unused(&self, id: &Bytes) -> Result<(), Refusal> {
        match self.keys.contains_key(id) {
            true => Err(Refusal::other(
                "this connection has a subscription with that id; choose another",
            )),
            false => Ok(()),
        }
    }

    pub(crate) fn add(&mut self, subscription: Subscription) {
        self.last_key += 1;
        let (key, signal) = (self.last_key, self.woken.signal(self.last_key));
        signal.list();
        self.keys.insert(subscription.id.clone(), key);
        self.all.insert(key, (subscription, signal));
    }

    /// Whether all that the client has asked is committed.
    pub(crate) fn is_idle(&self) -> bool {
        self.busy.is_empty()
    }

    /// Whether the client has unsettled deliveries.
    pub(crate) fn holds_any(&self) -> bool {
        (self.all.values()).any(|(one, _)| one.ledger.len() > 0 && !one.is_browser())
    }

    pub(crate) fn close(&mut self, id: &Bytes, seen: Seen) -> Result<(), Refusal> {
        let key = self.keys.remove(id).ok_or_else(no_subscription)?;
        if let Some(subscription) = self.change(key) {
            // These precede the answer in the output.
            if subscription.acks == Acks::Automatic {
                subscription.settle(subscription.ledger.all(), SettleKind::Ack, "");
            }
            subscription.close(seen);
        }
        Ok(())
    }

    fn ids_with_prefix(&self, prefix: &Bytes) -> impl Iterator<Item = &Bytes> {
        let ids = self.keys.range::<Bytes, _>(prefix..).map(|(id, _)| id);
        ids.take_while(move |id| id.starts_with(prefix))
    }

    pub(crate) fn has_any_of(&self, session: &Bytes) -> bool {
        self.ids_with_prefix(session).next().is_some()
    }

    /// Closes those whose ids begin with `prefix`.
    pub(crate) fn close_all(&mut self, prefix: &Bytes, seen: Seen) {
        for id in Vec::from_iter(self.ids_with_prefix(prefix).cloned()) {
            self.close(&id, seen).expect("it was just listed");
        }
    }

    /// Closes all, for a client that may not read what was written last.
    pub(crate) fn abandon(&mut self, seen: Seen) {
        self.unwritten.clear();
        for key in mem::take(&mut self.keys).into_values() {
            self.change(key).into_iter().for_each(|it| it.close(seen));
        }
    }

    pub(crate) fn pull(&mut self, id: &Bytes, wait: Option<Duration>) -> Result<(), Refusal> {
        let subscription = self.named(id)?;
        if let (Source::Consumer(leases), 0) = (&mut subscription.source, subscription.prefetch)
            && let Some(fetcher) = &mut leases.fetcher
        {
            fetcher.pull(wait.and_then(|wait| Instant::now().checked_add(wait)));
        }
        Ok(())
    }

    pub(crate) fn set_prefetch(&mut self, id: &Bytes, prefetch: u32) -> Result<(), Refusal> {
        let subscription = self.named(id)?;
        subscription.prefetch = prefetch.max(subscription.is_browser().into());
        Ok(())
    }

    /// No answer waits for it: credit promises nothing.
    pub(crate) fn set_credit(&mut self, id: &Bytes, credit: Credit) -> Result<(), Refusal> {
        let found = self.keys.get(id).and_then(|key| self.all.get_mut(key));
        let (subscription, signal) = found.ok_or_else(no_subscription)?;
        subscription
            .counted
            .iter_mut()
            .for_each(|it| it.set(credit));
        signal.list();
        Ok(())
    }

    pub(crate) fn give_back(&mut self, id: &Bytes, deliveries: Vec<DeliveryId>) {
        if let Ok(subscription) = self.named(id) {
            let found = subscription.ledger.find(&Deliveries::Each(deliveries));
            let why = "its transaction was rolled back";
            subscription.settle(found.numbers, SettleKind::Nack, why);
        }
    }

    /// Settles at once what is not part of a transaction. Returns what is.
    pub(crate) fn settle(&mut self, settle: &Settle) -> Result<Option<Named>, Refusal> {
        let has = |(_, (one, _)): &(_, &(Subscription, _))| {
            one.ledger.last_of(&settle.deliveries).is_some()
        };
        let key = match &settle.subscription {
            Some(id) => self.keys.get(id).copied().ok_or_else(no_subscription)?,
            None => *self.all.iter().find(has).ok_or_else(no_delivery)?.0,
        };
        let subscription = self.change(key).ok_or_else(no_subscription)?;
        let ledger = &mut subscription.ledger;
        // A subscriber's queue has ended with its earlier connection, so nothing is left to settle.
        if let Deliveries::One(id) | Deliveries::Range(_, id, _) = &settle.deliveries
            && id.queue != subscription.queue
        {
            return Ok(None);
        }
        let last = ledger.last_of(&settle.deliveries);
        let mut found = ledger.find(&settle.deliveries);
        if let (Some(last), Acks::Cumulative, Verdict::Ack) =
            (last, subscription.acks, &settle.verdict)
        {
            found.numbers = ledger.up_to(last);
        }
        let waits = settle.transaction.is_some() && !subscription.is_browser();
        match &settle.verdict {
            Verdict::Seen => subscription.ledger.note_seen(last.unwrap_or(0)),
            _ if waits => {
                subscription.ledger.note_seen(last.unwrap_or(0));
                let (numbers, is_complete) = (found.numbers, found.is_complete);
                return Ok(Some(Named {
                    key,
                    numbers,
                    is_complete,
                }));
            }
            _ if found.numbers.is_empty() => return Err(no_delivery()),
            verdict => {
                let (kind, cause) = verdict.kind();
                subscription.settle(found.numbers, kind, cause);
            }
        }
        Ok(None)
    }

    /// Takes a delivery out for a commit.
    pub(crate) fn take(&mut self, key: Key, number: Number) -> Option<Held> {
        self.change(key)?.ledger.remove(number)
    }

    /// Puts it back, after that has failed.
    pub(crate) fn put_back(&mut self, key: Key, number: Number, held: Held) {
        // Its lease may have ended meanwhile, and the message may be here again.
        if let Some(subscription) = self.change(key).filter(|it| !it.ledger.has(&held)) {
            subscription.ledger.insert(number, held);
        }
    }

    /// Lets a subscription see that a commit has ended some of its leases.
    pub(crate) fn note_commit(&mut self, key: Key) {
        self.change(key);
    }

    /// Acknowledges the automatic deliveries, now that all output has left the node.
    pub(crate) fn note_written(&mut self) {
        for key in mem::take(&mut self.unwritten) {
            if let Some((subscription, signal)) = self.all.get_mut(&key) {
                subscription.settle(subscription.ledger.all(), SettleKind::Ack, "");
                signal.list();
            }
        }
    }

    /// Lets the subscriptions work. Returns whether they have written anything; an error is why one has ended by itself.
    pub(crate) fn poll(
        &mut self,
        output: &mut impl Output,
        cx: &mut Context<'_>,
    ) -> Result<bool, Problem> {
        let mut keys = self.woken.take(cx);
        if !self.stalled.is_empty() && output.has_room(cx) {
            keys.extend(mem::take(&mut self.stalled));
        }
        let (mut has_written, mut failure) = (false, None);
        for key in keys {
            let Some((subscription, signal)) = self.all.get_mut(&key) else {
                continue;
            };
            let (waker, has_room) = (signal.begin_poll(), output.has_room(cx));
            if !has_room {
                self.stalled.insert(key);
            }
            let event = subscription.poll(has_room, &mut Context::from_waker(&waker));
            if subscription.is_idle() {
                self.busy.remove(&key);
            }
            match event {
                Poll::Pending => continue,
                Poll::Ready(Event::Deliveries(deliveries)) => {
                    self.unwritten
                        .extend((subscription.acks == Acks::Automatic).then_some(key));
                    deliveries
                        .into_iter()
                        .for_each(|it| output.deliver(&subscription.id, it));
                }
                Poll::Ready(Event::Stored(deliveries)) => {
                    self.unwritten
                        .extend((subscription.acks == Acks::Automatic).then_some(key));
                    deliveries
                        .into_iter()
                        .for_each(|it| output.deliver_stored(&subscription.id, it));
                }
                Poll::Ready(Event::Nothing) => {
                    output.deliver_nothing(&subscription.id, &subscription.destination)
                }
                Poll::Ready(Event::Ended(why)) => {
                    if self.keys.get(&subscription.id) == Some(&key) {
                        self.keys.remove(&subscription.id);
                    }
                    self.all.remove(&key);
                    self.busy.remove(&key);
                    failure = failure.or(why);
                    continue;
                }
            }
            // One event at a time, so that a busy subscription leaves room for the others.
            signal.list();
            has_written = true;
        }
        failure.map_or(Ok(has_written), Err)
    }

    fn named(&mut self, id: &Bytes) -> Result<&mut Subscription, Refusal> {
        let key = self.keys.get(id).copied();
        key.and_then(|key| self.change(key))
            .ok_or_else(no_subscription)
    }

    /// A subscription that the client changes. The connection's next poll includes it.
    fn change(&mut self, key: Key) -> Option<&mut Subscription> {
        let (subscription, signal) = self.all.get_mut(&key)?;
        signal.list();
        self.busy.insert(key);
        Some(subscription)
    }
}

fn no_subscription() -> Refusal {
    Refusal::new(
        RefusalKind::Stale,
        "this connection has no such subscription",
    )
}

fn no_delivery() -> Refusal {
    Refusal::new(
        RefusalKind::Stale,
        "this connection holds no such message; it may be settled already",
    )
}
