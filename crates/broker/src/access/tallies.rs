//! Counts access attempts by user, host and right or login failure. The table is bounded, and its counters increase without a lock.

use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex};

use arc_swap::ArcSwapOption;
use ticketrail_core::Permission;
use ticketrail_proto::error::RequiredRight;

use super::source::Source;
use crate::input::limits::ACTIVITY_ITEMS_MAX;
use crate::runtime::lock;

/// How many recently used counters a connection caches, so that it can increment them without locking the table.
const RECENT_MAX: usize = 4;
/// The maximum length of a recorded name. Clients choose the names, and are refused before the names are validated.
const TEXT_CHARS_MAX: usize = 255;

/// The subject of a counter: a right that a call required, or the cause of a failed login.
#[derive(Clone, Copy, Hash)]
pub(super) enum Counted<'a> {
    Right(RequiredRight<'a>),
    FailedLogin(&'a str),
}

/// The counter for one kind of access attempt by one user from one host. Times are milliseconds since the node started.
pub(super) struct Occurrences {
    pub(super) user: String,
    pub(super) host: String,
    pub(super) program: String,
    pub(super) wanted: Option<Permission>,
    pub(super) login_failure: String,
    pub(super) count: AtomicU64,
    pub(super) first_ms: u64,
    pub(super) last_ms: AtomicU64,
    /// The earliest time at which this refusal may be logged again.
    pub(super) tell_from_ms: AtomicU64,
    is_dropped: AtomicBool,
}

/// The table of access counters, keyed by a hash of what each one counts.
#[derive(Default)]
pub(super) struct Tallies(Mutex<BTreeMap<u64, Arc<Occurrences>>>);

/// A cache of the counters that one connection used most recently.
#[derive(Default)]
pub(super) struct Recent {
    lines: [ArcSwapOption<Occurrences>; RECENT_MAX],
    replaced: AtomicU64,
}

impl Tallies {
    pub(super) fn count(
        &self,
        user: &str,
        source: &Source,
        thing: Counted<'_>,
        now_ms: u64,
    ) -> Arc<Occurrences> {
        let mut hasher = DefaultHasher::new();
        let client = (source.ip(), source.protocol(), source.program());
        (user, client, thing).hash(&mut hasher);
        let (key, mut lines) = (hasher.finish(), lock(&self.0));
        if lines.len() >= ACTIVITY_ITEMS_MAX && !lines.contains_key(&key) {
            drop_oldest(&mut lines);
        }
        let new = || Arc::new(Occurrences::new(user, source, thing, now_ms));
        let tally = lines.entry(key).or_insert_with(new);
        tally.add(now_ms);
        Arc::clone(tally)
    }

    pub(super) fn all(&self) -> Vec<Arc<Occurrences>> {
        lock(&self.0).values().cloned().collect()
    }
}

/// Evicts the oldest quarter of the counters. Evicting in bulk keeps evictions rare, even if a client keeps using new names.
fn drop_oldest(lines: &mut BTreeMap<u64, Arc<Occurrences>>) {
    let age =
        |(key, tally): (&u64, &Arc<Occurrences>)| (tally.last_ms.load(Ordering::Relaxed), *key);
    let mut by_age: Vec<(u64, u64)> = lines.iter().map(age).collect();
    by_age.sort_unstable();
    for (_, key) in &by_age[..by_age.len() / 4] {
        if let Some(tally) = lines.remove(key) {
            tally.is_dropped.store(true, Ordering::Relaxed);
        }
    }
}

impl Recent {
    /// Increments the cached counter for `wanted`. Returns `false` if none is cached.
    pub(super) fn count(&self, wanted: RequiredRight<'_>, now_ms: u64) -> bool {
        self.lines.iter().any(|line| {
            let line = line.load();
            let found = line.as_deref().filter(|tally| tally.is_of(wanted));
            found.inspect(|tally| tally.add(now_ms)).is_some()
        })
    }

    pub(super) fn keep(&self, tally: Arc<Occurrences>) {
        let place = self.replaced.fetch_add(1, Ordering::Relaxed) as usize % RECENT_MAX;
        self.lines[place].store(Some(tally));
    }
}

impl Occurrences {
    fn new(user: &str, source: &Source, thing: Counted<'_>, now_ms: u64) -> Self {
        let cut = |text: &str| -> String { text.chars().take(TEXT_CHARS_MAX).collect() };
        let (wanted, login_failure) = match thing {
            Counted::Right(wanted) => (Some(wanted), ""),
            Counted::FailedLogin(cause) => (None, cause),
        };
        Self {
            user: user.to_owned(),
            host: source.host(),
            program: source.over_protocol(source.program().to_owned()),
            wanted: wanted.map(|wanted| Permission {
                right: wanted.right,
                namespace: cut(wanted.namespace),
                name: cut(wanted.name),
                group: cut(wanted.group),
            }),
            login_failure: cut(login_failure),
            count: AtomicU64::new(0),
            first_ms: now_ms,
            last_ms: AtomicU64::new(now_ms),
            tell_from_ms: AtomicU64::new(0),
            is_dropped: AtomicBool::new(false),
        }
    }

    fn add(&self, now_ms: u64) {
        self.count.fetch_add(1, Ordering::Relaxed);
        self.last_ms.store(now_ms, Ordering::Relaxed);
    }

    fn is_of(&self, wanted: RequiredRight<'_>) -> bool {
        let is_it = |own: &Permission| {
            own.right == wanted.right
                && own.name == wanted.name
                && own.namespace == wanted.namespace
                && own.group == wanted.group
        };
        self.wanted.as_ref().is_some_and(is_it) && !self.is_dropped.load(Ordering::Relaxed)
    }
}

#[cfg(test)]
mod tests {
    use ticketrail_core::Right;

    use super::*;

    fn publish(name: &str) -> RequiredRight<'_> {
        RequiredRight {
            right: Right::Publish,
            namespace: "default",
            name,
            group: "",
        }
    }

    #[test]
    fn the_oldest_lines_give_way_and_a_connection_notices() {
        let (tallies, recent, source) = (Tallies::default(), Recent::default(), Source::own());
        let count = |name: &str, ms| tallies.count("a", &source, Counted::Right(publish(name)), ms);
        recent.keep(count("orders", 0));
        assert!(recent.count(publish("orders"), 0) && !recent.count(publish("other"), 0));
        assert_eq!(count("orders", 0).count.load(Ordering::Relaxed), 3);
        for ms in 1..3 * ACTIVITY_ITEMS_MAX as u64 {
            count(&ms.to_string(), ms);
        }
        assert!(tallies.all().len() <= ACTIVITY_ITEMS_MAX);
        assert!(!recent.count(publish("orders"), 0));
    }
}
