//! Tracks resource shortages (memory, disk, apply lag) on this node, and those that other nodes report.

use std::collections::BTreeMap;
use std::sync::Mutex;
use std::time::Duration;

use ticketrail_core::NodeId;
use tokio::sync::watch;
use tokio::time::Instant;

use super::bound::Bound;
use crate::runtime::lock;

/// How long another node's report stays valid.
const TOLD_VALID: Duration = Duration::from_secs(2);

/// The shortages that nodes report to each other, each with its bit in the `pressure` field of peer messages.
const TOLD: [(Bound, u32); 2] = [(Bound::Memory, 1), (Bound::Disk, 2)];
/// The shortages that are not reported to other nodes, each with its bit.
const OWN: [(Bound, u32); 1] = [(Bound::ApplyLag, 1 << 16)];

fn bit(bound: Bound) -> u32 {
    let known = TOLD.iter().chain(&OWN).find(|(other, _)| *other == bound);
    known.map_or(0, |(_, bit)| *bit)
}

fn first(bits: u32) -> Option<Bound> {
    let mut known = TOLD.iter().chain(&OWN);
    known
        .find(|(_, bit)| bits & bit != 0)
        .map(|(bound, _)| *bound)
}

/// Why publishes are refused, and since when.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Blocked {
    /// The exhausted resource.
    pub bound: Bound,
    /// Whether this node itself has the shortage.
    pub here: bool,
    /// The other node that has the shortage. `None` if this node has it, or if the leader runs release 0.1.0, which does not name the node.
    pub elsewhere: Option<NodeId>,
    /// When the refusals began.
    pub since: Instant,
}

/// The shortages that another node reported.
#[derive(Clone, Copy, Debug)]
struct PeerShortages {
    bits: u32,
    /// The node with the top-ranked shortage in `bits` (memory before disk).
    short: Option<NodeId>,
    at: Instant,
}

/// The shortages of this node, and those that other nodes reported.
#[derive(Debug)]
pub(super) struct Pressure {
    known: Mutex<Known>,
    blocked: watch::Sender<Option<Blocked>>,
}

#[derive(Debug, Default)]
struct Known {
    own: u32,
    told: BTreeMap<NodeId, PeerShortages>,
}

impl Known {
    /// Merges the unexpired reports of other nodes into (shortage bits, the node with the top-ranked shortage). Memory ranks before disk.
    fn told(&self, now: Instant) -> (u32, Option<NodeId>) {
        let fresh = |told: &&PeerShortages| now.saturating_duration_since(told.at) < TOLD_VALID;
        let told = || self.told.values().filter(fresh);
        let bits = told().fold(0, |bits, told| bits | told.bits);
        let is_first = |told: &PeerShortages| first(told.bits) == first(bits);
        let short = told().filter(|told| is_first(told));
        (bits, short.filter_map(|told| told.short).next())
    }
}

impl Pressure {
    pub(super) fn new() -> Self {
        Self {
            known: Mutex::default(),
            blocked: watch::Sender::new(None),
        }
    }

    /// Records whether a resource is short on this node.
    pub(super) fn set(&self, bound: Bound, short: bool) {
        self.change(|known| match short {
            true => known.own |= bit(bound),
            false => known.own &= !bit(bound),
        });
    }

    /// Whether this node has reached the watermark of `bound`.
    pub(super) fn is_short(&self, bound: Bound) -> bool {
        let known = lock(&self.known);
        known.own & bit(bound) != 0
    }

    /// Records the shortages that `node` reported, as a bit set. `short` is the node with the top-ranked shortage (memory before disk).
    pub(super) fn heard(&self, node: NodeId, bits: u32, short: Option<NodeId>) {
        // Fast path: most peer messages report no shortage, and none was recorded before.
        let mut known = lock(&self.known);
        if bits == 0 && !known.told.contains_key(&node) {
            return;
        }
        match bits {
            0 => drop(known.told.remove(&node)),
            bits => {
                let at = Instant::now();
                known.told.insert(node, PeerShortages { bits, short, at });
            }
        }
        self.decide(&known);
    }

    /// The shortages that this node reports about itself.
    pub(super) fn own(&self) -> u32 {
        let known = lock(&self.known);
        known.own & told_bits()
    }

    /// Returns what a leader reports to its followers: (the shortage bits of all nodes, the node with the top-ranked shortage).
    /// Memory ranks before disk. The node is `None` if it is this one.
    pub(super) fn of_all(&self) -> (u32, Option<NodeId>) {
        let known = lock(&self.known);
        let (told, short) = known.told(Instant::now());
        let own = known.own & told_bits();
        let bits = own | told & told_bits();
        (bits, short.filter(|_| first(own) != first(bits)))
    }

    /// Evaluates the shortages again, since reports may have expired.
    pub(super) fn look(&self) {
        if self.blocked.borrow().is_some() {
            self.change(|_| {});
        }
    }

    pub(super) fn blocked(&self) -> Option<Blocked> {
        *self.blocked.borrow()
    }

    pub(super) fn subscribe(&self) -> watch::Receiver<Option<Blocked>> {
        self.blocked.subscribe()
    }

    fn change(&self, change: impl FnOnce(&mut Known)) {
        let mut known = lock(&self.known);
        change(&mut known);
        self.decide(&known);
    }

    fn decide(&self, known: &Known) {
        let now = Instant::now();
        let own = first(known.own).map(|bound| (bound, true, None));
        let short = own.or_else(|| {
            let (bits, node) = known.told(now);
            first(bits).map(|bound| (bound, false, node))
        });
        self.blocked.send_if_modified(|blocked| {
            let was = blocked.map(|was| (was.bound, was.here, was.elsewhere));
            if was == short {
                return false;
            }
            match short {
                Some((bound, here, elsewhere)) => tracing::warn!(
                    short = bound.word(),
                    here,
                    elsewhere = elsewhere.map(|node| node.0),
                    setting = bound.setting(),
                    "publishes are refused"
                ),
                None => tracing::info!("publishes are accepted again"),
            }
            let since = blocked.map_or(now, |blocked| blocked.since);
            *blocked = short.map(|(bound, here, elsewhere)| Blocked {
                bound,
                here,
                elsewhere,
                since,
            });
            true
        });
    }
}

fn told_bits() -> u32 {
    TOLD.iter().fold(0, |bits, (_, bit)| bits | bit)
}

/// A threshold with hysteresis: it triggers at `high`, and clears below `low`.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Watermark {
    pub(super) high: u64,
    pub(super) low: u64,
    reached: bool,
}

impl Watermark {
    pub(super) fn new(high: u64, low: u64) -> Self {
        Self {
            high,
            low: low.min(high),
            reached: false,
        }
    }

    /// Updates the watermark with a new measurement, and returns whether it is now triggered.
    pub(super) fn look(&mut self, value: u64) -> bool {
        self.reached = match self.reached {
            true => value >= self.low,
            false => value >= self.high,
        };
        self.reached
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_mark_is_left_lower_than_it_is_reached() {
        let mut mark = Watermark::new(100, 80);
        let looks = [99, 100, 85, 80, 79, 99, 100].map(|value| mark.look(value));
        assert_eq!(looks, [false, true, true, true, false, false, true]);
    }

    #[tokio::test(start_paused = true)]
    async fn what_others_tell_blocks_until_they_take_it_back_or_fall_silent() {
        let pressure = Pressure::new();
        let blocked = pressure.subscribe();
        let (two, three) = (Some(NodeId(2)), Some(NodeId(3)));
        pressure.heard(NodeId(2), 0, two);
        assert!(!blocked.has_changed().unwrap());
        pressure.heard(NodeId(2), 2, two);
        let told = pressure.blocked().unwrap();
        assert_eq!(
            (told.bound, told.here, told.elsewhere),
            (Bound::Disk, false, two)
        );
        assert_eq!((pressure.own(), pressure.of_all()), (0, (2, two)));
        pressure.set(Bound::Memory, true);
        assert_eq!(pressure.blocked().unwrap().bound, Bound::Memory);
        assert_eq!((pressure.own(), pressure.of_all()), (1, (3, None)));
        pressure.set(Bound::Memory, false);
        // A leader reports the shortage of another node.
        pressure.heard(NodeId(2), 2, three);
        assert_eq!(pressure.blocked().unwrap().elsewhere, three);
        pressure.heard(NodeId(2), 0, None);
        assert_eq!(pressure.blocked(), None);
        pressure.heard(NodeId(3), 1, three);
        tokio::time::advance(TOLD_VALID).await;
        pressure.look();
        assert_eq!(pressure.blocked(), None);
    }

    #[test]
    fn an_apply_lag_is_not_told_to_others() {
        let pressure = Pressure::new();
        pressure.set(Bound::ApplyLag, true);
        assert_eq!((pressure.own(), pressure.of_all()), (0, (0, None)));
        assert!(pressure.blocked().is_some());
    }
}
