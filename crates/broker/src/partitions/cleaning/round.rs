//! Which messages replace which, in one round of a compaction.
//!
//! A message replaces the earlier ones of its key in its partition. Our own publishers cannot choose a partition, so their tombstones replace
//! those in all partitions: the key may have been written by Kafka's clients, or before partitions were added.
//!
//! A tombstone is removed only if no message that it replaces was left when the round began. So a crash, or a lease that spares such a message,
//! never brings a deleted value back.

use std::collections::HashMap;
use std::hash::Hasher as _;

use siphasher::sip128::{Hasher128 as _, SipHasher13};
use ticketrail_core::Offset;

/// A keyed digest of a key.
type Digest = [u64; 2];

/// What a round needs to know of a message.
#[derive(Clone, Copy)]
pub(super) struct Keyed {
    /// `None` for a message without a key, which came before the stream was compacted, or as a dead letter. It is never removed.
    digest: Option<Digest>,
    is_tombstone: bool,
}

/// The last message of a key.
#[derive(Clone, Copy)]
struct Last {
    at: Offset,
    is_tombstone: bool,
    has_earlier: bool,
}

/// The last messages among those that a round has noted.
#[derive(Default)]
pub(super) struct Round {
    in_partition: HashMap<(Digest, u32), Last>,
    /// The tombstones for all partitions. Each is in `in_partition`, too, unless it is replaced there.
    everywhere: HashMap<Digest, Last>,
    without_key: Vec<Offset>,
}

impl Keyed {
    pub(super) fn new(mut hasher: SipHasher13, key: Option<&[u8]>, value: Option<&[u8]>) -> Self {
        let digest = key.map(|key| {
            hasher.write(key);
            let hash = hasher.finish128();
            [hash.h1, hash.h2]
        });
        let is_tombstone = value.is_none();
        Self {
            digest,
            is_tombstone,
        }
    }
}

impl Round {
    /// How many items it has in memory.
    pub(super) fn keys(&self) -> usize {
        self.in_partition.len() + self.everywhere.len() + self.without_key.len()
    }

    /// Notes the next message of the stream.
    pub(super) fn note(&mut self, partition: u32, at: Offset, keyed: Keyed, is_of_batch: bool) {
        let Some(digest) = keyed.digest else {
            return self.without_key.push(at);
        };
        let last = |has_earlier| Last {
            at,
            is_tombstone: keyed.is_tombstone,
            has_earlier,
        };
        let known = self.in_partition.entry((digest, partition));
        known
            .and_modify(|it| *it = last(true))
            .or_insert(last(false));
        if keyed.is_tombstone && !is_of_batch {
            self.everywhere.insert(digest, last(false));
        }
    }

    /// Whether a noted message replaces this one, which is older than all of them.
    pub(super) fn replaces(&mut self, partition: u32, earlier: Keyed) -> bool {
        let Some(digest) = earlier.digest else {
            return false;
        };
        let mut is_replaced = false;
        let own = self.in_partition.get_mut(&(digest, partition));
        for later in own.into_iter().chain(self.everywhere.get_mut(&digest)) {
            (later.has_earlier, is_replaced) = (true, true);
        }
        is_replaced
    }

    /// The ascending offsets of the noted messages that stay, and whether a tombstone is among them.
    pub(super) fn kept(mut self, expired_below: Offset) -> (Vec<Offset>, bool) {
        self.in_partition.retain(|(digest, _), last| {
            let later = self.everywhere.get_mut(digest).filter(|it| it.at > last.at);
            later.map(|later| later.has_earlier = true).is_none()
        });
        let (mut kept, mut has_tombstones) = (self.without_key, false);
        for ((digest, _), last) in self.in_partition {
            let wide = self.everywhere.get(&digest).filter(|it| it.at == last.at);
            let has_earlier = last.has_earlier || wide.is_some_and(|it| it.has_earlier);
            if !last.is_tombstone || has_earlier || last.at >= expired_below {
                kept.push(last.at);
                has_tombstones |= last.is_tombstone;
            }
        }
        kept.sort_unstable();
        (kept, has_tombstones)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ALL_EXPIRED: Offset = Offset(u64::MAX);

    fn keyed(key: &str, is_tombstone: bool) -> Keyed {
        let value = (!is_tombstone).then_some(&b"value"[..]);
        Keyed::new(SipHasher13::new(), Some(key.as_bytes()), value)
    }

    /// Messages of one key from offset 0 on, each as its partition, whether it is a tombstone, and whether a Kafka client sent it.
    fn round(messages: &[(u32, bool, bool)]) -> Round {
        let mut round = Round::default();
        for (at, &(partition, is_tombstone, is_of_batch)) in (0..).zip(messages) {
            round.note(
                partition,
                Offset(at),
                keyed("ada", is_tombstone),
                is_of_batch,
            );
        }
        round
    }

    fn kept(round: Round) -> Vec<u64> {
        round.kept(ALL_EXPIRED).0.iter().map(|at| at.0).collect()
    }

    #[test]
    fn an_old_tombstone_outlasts_the_round_that_removes_its_value() {
        assert_eq!(kept(round(&[(0, false, true), (0, true, true)])), [1]);
        let mut with_older_value = round(&[(0, true, true)]);
        assert!(!with_older_value.replaces(0, keyed("bob", false)));
        assert!(with_older_value.replaces(0, keyed("ada", false)));
        assert_eq!(kept(with_older_value), [0]);
        assert_eq!(
            round(&[(0, true, true)]).kept(Offset(0)),
            (vec![Offset(0)], true)
        );
        assert_eq!(round(&[(0, true, true)]).kept(Offset(1)), (vec![], false));
    }

    #[test]
    fn only_a_tombstone_of_our_own_clients_reaches_other_partitions() {
        assert_eq!(kept(round(&[(1, false, true), (0, false, false)])), [0, 1]);
        assert_eq!(kept(round(&[(1, false, true), (0, true, true)])), [0]);
        let around = [(1, false, true), (0, true, false), (2, false, true)];
        assert_eq!(kept(round(&around)), [1, 2]);
        let mut with_older_value = round(&[(0, true, false)]);
        assert!(with_older_value.replaces(1, keyed("ada", false)));
        assert_eq!(kept(with_older_value), [0]);
    }
}
