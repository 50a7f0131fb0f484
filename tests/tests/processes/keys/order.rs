//! The judge of one queue or group. It takes what the committed log did to the messages, in the order of the log.

use std::collections::{BTreeMap, VecDeque};

use ticketrail_core::{FailureKind, Happened, Offset, QueueId, Recipient, SessionId, Traced};

/// The keys of a queue whose messages are only ever delivered, failed, released and acknowledged.
pub(super) struct Order<'a> {
    /// The key of each offset.
    key_of: &'a [usize],
    key_prefetch: usize,
    keys: BTreeMap<usize, Key>,
    pub(super) counts: Counts,
}

#[derive(Default)]
struct Key {
    /// The offsets that are not acknowledged, in the order of their publishes.
    open: VecDeque<usize>,
    leased: BTreeMap<usize, Holder>,
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Holder {
    Session(SessionId),
    /// By the commit position of the call.
    Receive(u64, u32),
}

/// What the judge has seen.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Counts {
    pub(super) acknowledged: usize,
    pub(super) failed: usize,
    /// Of the failures, those that no worker reported.
    pub(super) lapsed: usize,
    pub(super) released: usize,
    /// The most messages of one key that were leased together.
    pub(super) most_of_a_key: usize,
}

impl<'a> Order<'a> {
    pub(super) fn new(key_of: &'a [usize], key_prefetch: u32) -> Self {
        let mut keys = BTreeMap::<usize, Key>::new();
        for (offset, key) in key_of.iter().enumerate() {
            keys.entry(*key).or_default().open.push_back(offset);
        }
        Self {
            key_of,
            key_prefetch: key_prefetch as usize,
            keys,
            counts: Counts::default(),
        }
    }

    /// Takes the next thing that happened, in the entry with this index.
    pub(super) fn take(&mut self, index: u64, traced: &Traced) -> Result<(), String> {
        let first = usize::try_from(traced.first_offset.0).unwrap();
        (first..first + traced.count as usize)
            .try_for_each(|offset| self.take_one(index, offset, traced.what))
    }

    fn take_one(&mut self, index: u64, offset: usize, what: Happened) -> Result<(), String> {
        let key = self.keys.get_mut(&self.key_of[offset]).unwrap();
        let is_right = match what {
            Happened::Delivered { to, .. } => {
                let holder = match to {
                    Recipient::Session { session, .. } => Holder::Session(session),
                    Recipient::Receive { place } => Holder::Receive(index, place),
                };
                key.may_deliver(offset, holder, self.key_prefetch)
                    && key.leased.insert(offset, holder).is_none()
            }
            Happened::Acknowledged => {
                self.counts.acknowledged += 1;
                key.leased.remove(&offset);
                key.open.front() == Some(&offset) && key.open.pop_front().is_some()
            }
            Happened::Failed { kind, .. } => {
                self.counts.failed += 1;
                self.counts.lapsed += usize::from(kind != FailureKind::Nacked);
                key.leased.remove(&offset).is_some()
            }
            Happened::Released => {
                self.counts.released += 1;
                key.leased.remove(&offset).is_some()
            }
            _ => false,
        };
        self.counts.most_of_a_key = self.counts.most_of_a_key.max(key.leased.len());
        is_right.then_some(()).ok_or_else(|| {
            let Key { open, leased } = key;
            format!("offset {offset}: {what:?}; its key has {open:?} open and {leased:?} leased")
        })
    }
}

impl Key {
    /// Whether the holder has all earlier messages of the key that are open, and no others are leased.
    fn may_deliver(&self, offset: usize, holder: Holder, key_prefetch: usize) -> bool {
        let before = self.leased.len();
        before < key_prefetch
            && self.open.get(before) == Some(&offset)
            && self.leased.keys().eq(self.open.iter().take(before))
            && self.leased.values().all(|other| *other == holder)
    }
}

#[test]
fn a_broken_order_is_found() {
    let to = |place| Happened::Delivered {
        delivery_count: 1,
        to: Recipient::Receive { place },
    };
    let (ack, release) = (Happened::Acknowledged, Happened::Released);
    // Offsets 0, 1 and 2 have one key, and 3 has another.
    let is_right = |key_prefetch: u32, history: &[(u64, Happened)]| {
        let mut order = Order::new(&[7, 7, 7, 8], key_prefetch);
        history.iter().all(|(offset, what)| {
            let traced = Traced {
                queue: QueueId(1),
                first_offset: Offset(*offset),
                count: 1,
                first_message_id: None,
                what: *what,
            };
            order.take(1, &traced).is_ok()
        })
    };
    assert!(is_right(1, &[(0, to(0)), (3, to(1)), (0, ack), (1, to(2))]));
    assert!(is_right(2, &[(0, to(0)), (1, to(0)), (0, ack), (1, ack)]));
    assert!(!is_right(1, &[(1, to(0))]));
    assert!(!is_right(1, &[(0, to(0)), (1, to(0))]));
    assert!(!is_right(1, &[(0, to(0)), (0, release), (1, to(1))]));
    assert!(!is_right(1, &[(0, to(0)), (0, ack), (0, to(1))]));
    assert!(!is_right(2, &[(0, to(0)), (1, to(1))]));
    assert!(!is_right(2, &[(0, to(0)), (1, to(0)), (1, ack)]));
    let overtaken = [(0, to(0)), (1, to(0)), (0, release), (0, to(1))];
    assert!(!is_right(2, &overtaken));
}
