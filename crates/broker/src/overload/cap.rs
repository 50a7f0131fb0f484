//! A cap on something that a client can keep for as long as it likes, so that waiting for it would not help.
//!
//! Anybody may take what is free below the cap, so a single user has all of it. Above the cap lies a reserve for those who hold little.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::mem;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use tokio::time::Instant;

use super::bound::Bound;
use crate::runtime::lock;

/// The reserve is the cap divided by this.
const RESERVE_PART: u64 = 8;
/// A holder is small while it has no more than the cap divided by this, or one slot.
const SMALL_PART: u64 = 32;
/// How many of the largest holders are logged, and how often.
const HOLDERS_LOGGED: usize = 3;
const LOG_AGAIN_AFTER: Duration = Duration::from_secs(10);

/// The user and namespace that a part of a [`Cap`] is counted against.
#[derive(Clone, Copy, Debug)]
pub struct Holder<'a> {
    /// A user's name. For a connection, which is counted before its login, it is the client's IP address.
    pub name: &'a str,
    /// Empty while it is not known.
    pub namespace: &'a str,
}

/// A limit on the slots or bytes that are held at a time, with a reserve for small holders.
#[derive(Clone, Debug)]
pub struct Cap {
    bound: Bound,
    max: u64,
    held: Arc<Mutex<Held>>,
}

/// A part of a [`Cap`]; dropping it gives it back.
#[derive(Debug)]
pub struct Holding {
    cap: Cap,
    key: Key,
    amount: u64,
}

/// A holder's name and namespace.
type Key = (Arc<str>, Arc<str>);

/// Only those who hold something are listed.
#[derive(Debug, Default)]
struct Held {
    total: u64,
    by_name: BTreeMap<Arc<str>, u64>,
    by_namespace: BTreeMap<Key, u64>,
    logged_at: Option<Instant>,
}

impl Cap {
    /// Creates a cap of size `max`.
    #[must_use]
    pub fn new(bound: Bound, max: u64) -> Self {
        let held = Arc::default();
        Self { bound, max, held }
    }

    /// Takes `amount` if this holder may have it. An amount larger than the cap takes all of it.
    #[must_use]
    pub fn try_take(&self, holder: Holder<'_>, amount: usize) -> Option<Holding> {
        let key: Key = (holder.name.into(), holder.namespace.into());
        let amount = self.max.min(amount as u64);
        let small_max = (self.max / SMALL_PART).max(1);
        let is_small = |has: Option<&u64>| has.unwrap_or(&0) + amount <= small_max;
        let mut held = lock(&self.held);
        // A user can spread over many namespaces, so half of the reserve is for other users alone.
        let reserve = if is_small(held.by_name.get(&key.0)) {
            self.max / RESERVE_PART
        } else if is_small(held.by_namespace.get(&key)) {
            self.max / RESERVE_PART / 2
        } else {
            0
        };
        if held.total + amount > self.max + reserve {
            return None;
        }
        held.total += amount;
        *held.by_name.entry(Arc::clone(&key.0)).or_default() += amount;
        *held.by_namespace.entry(key.clone()).or_default() += amount;
        let cap = self.clone();
        Some(Holding { cap, key, amount })
    }

    /// Logs who holds the most, unless that was logged recently. Call it after a refusal, whose error must not name other users.
    pub fn log_holders(&self) {
        let mut held = lock(&self.held);
        let is_recent = |at: Instant| at.elapsed() < LOG_AGAIN_AFTER;
        if held.logged_at.is_some_and(is_recent) {
            return;
        }
        held.logged_at = Some(Instant::now());
        let holders = held.largest();
        drop(held);
        tracing::warn!(
            bound = self.bound.word(),
            setting = self.bound.setting(),
            max = self.max,
            holders = holders.as_str(),
            "a cap of this node is reached, so its largest holders get no more"
        );
    }

    /// How much is held, and the cap. With the reserve, the first may exceed the second.
    pub(super) fn level(&self) -> (u64, u64) {
        (lock(&self.held).total, self.max)
    }
}

impl Held {
    /// Describes the largest holders, each with the namespace in which it has the most.
    fn largest(&self) -> String {
        let mut names: Vec<_> = self.by_name.iter().collect();
        names.sort_by_key(|(_, amount)| Reverse(**amount));
        let mut described = Vec::new();
        for (name, amount) in names.into_iter().take(HOLDERS_LOGGED) {
            let own = self.by_namespace.iter();
            let own = own.filter(|(key, _)| key.0 == *name && !key.1.is_empty());
            described.push(match own.max_by_key(|(_, part)| **part) {
                Some((key, part)) => format!("{name} {amount} ({part} in {})", key.1),
                None => format!("{name} {amount}"),
            });
        }
        described.join(", ")
    }
}

impl Holding {
    /// Gives it back before it is dropped. Returns its bound and its amount.
    pub(super) fn release(&mut self) -> (Bound, usize) {
        let amount = mem::take(&mut self.amount);
        let mut held = lock(&self.cap.held);
        held.total -= amount;
        subtract(&mut held.by_name, &self.key.0, amount);
        subtract(&mut held.by_namespace, &self.key, amount);
        (self.cap.bound, amount as usize)
    }
}

impl Drop for Holding {
    fn drop(&mut self) {
        self.release();
    }
}

fn subtract<K: Ord>(amounts: &mut BTreeMap<K, u64>, key: &K, amount: u64) {
    if let Some(left) = amounts.get_mut(key) {
        *left -= amount;
        if *left == 0 {
            amounts.remove(key);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Takes all that a holder gets.
    fn fill(cap: &Cap, name: &str, namespace: &str) -> Vec<Holding> {
        std::iter::from_fn(|| cap.try_take(Holder { name, namespace }, 1)).collect()
    }

    #[test]
    fn one_holder_gets_the_whole_cap_and_others_get_the_reserve() {
        let cap = Cap::new(Bound::Consumers, 320);
        let holders = [
            ("leak", "shop"),
            ("leak", "second"),
            ("leak", "third"),
            ("leak", "fourth"),
            ("mail", "shop"),
            ("bills", "shop"),
            ("late", "shop"),
        ];
        let all = holders.map(|(name, namespace)| fill(&cap, name, namespace));
        let counts: Vec<usize> = all.iter().map(Vec::len).collect();
        assert_eq!(counts, [320, 10, 10, 0, 10, 10, 0]);
        assert_eq!(cap.level(), (360, 320));
        let largest = lock(&cap.held).largest();
        let expected = "leak 340 (320 in shop), bills 10 (10 in shop), mail 10 (10 in shop)";
        assert_eq!(largest, expected);

        drop(all);
        assert_eq!(cap.level(), (0, 320));
        let held = lock(&cap.held);
        assert!(held.by_name.is_empty() && held.by_namespace.is_empty());
    }

    #[test]
    fn a_small_cap_has_a_slot_for_who_holds_none() {
        let cap = Cap::new(Bound::Consumers, 20);
        let all = ["leak", "mail", "bills", "late"].map(|name| fill(&cap, name, "shop"));
        assert_eq!(all.map(|slots| slots.len()), [20, 1, 1, 0]);
    }

    #[test]
    fn what_others_hold_below_the_cap_counts_against_a_large_holder() {
        let cap = Cap::new(Bound::HeldBytes, 320);
        let (name, namespace) = ("mail", "shop");
        let first = cap.try_take(Holder { name, namespace }, 100).unwrap();
        assert_eq!(fill(&cap, "leak", "shop").len(), 220);
        drop(first);
        let _all = cap.try_take(Holder { name, namespace }, 1_000).unwrap();
        assert_eq!(cap.level(), (320, 320));
    }
}
