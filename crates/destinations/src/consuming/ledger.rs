//! The unsettled deliveries of one subscription.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use bytes::Bytes;

use crate::codec::{Deliveries, DeliveryId};

/// A delivery's number in its subscription, which the broker counts.
pub(crate) type Number = u64;

#[derive(Default)]
pub(super) struct Ledger {
    held: BTreeMap<Number, Held>,
    by_offset: HashMap<u64, Number>,
    by_name: BTreeSet<(u64, Number)>,
    /// How many deliveries each group has here.
    groups: HashMap<u64, u32>,
    /// The program has seen all deliveries up to this one, of which `seen` are still held.
    seen_up_to: Number,
    seen: u32,
}

pub(crate) struct Held {
    pub(super) id: DeliveryId,
    pub(crate) receipt: Bytes,
    /// The hashes of its message id, if the client may name it so, and of its group.
    pub(super) name: Option<u64>,
    pub(super) group: Option<u64>,
    pub(super) priority: u8,
}

/// The deliveries that a client has named.
pub(super) struct Found {
    pub(super) numbers: Vec<Number>,
    /// Whether they are all that it meant.
    pub(super) is_complete: bool,
}

pub(super) fn hash(text: &str) -> u64 {
    xxhash_rust::xxh3::xxh3_64(text.as_bytes())
}

impl Ledger {
    pub(super) fn len(&self) -> u32 {
        self.held.len() as u32
    }

    pub(super) fn seen(&self) -> u32 {
        self.seen
    }

    /// Returns whether it is the only delivery of a group.
    pub(super) fn insert(&mut self, number: Number, held: Held) -> bool {
        self.by_offset.insert(held.id.offset, number);
        self.by_name.extend(held.name.map(|name| (name, number)));
        self.seen += u32::from(number <= self.seen_up_to);
        let count = held
            .group
            .map(|group| self.groups.entry(group).or_default());
        let is_first = count.is_some_and(|count| {
            *count += 1;
            *count == 1
        });
        self.held.insert(number, held);
        is_first
    }

    pub(super) fn has(&self, held: &Held) -> bool {
        self.number_of(&held.id).is_some()
    }

    pub(super) fn remove(&mut self, number: Number) -> Option<Held> {
        let held = self.held.remove(&number)?;
        if self.by_offset.get(&held.id.offset) == Some(&number) {
            self.by_offset.remove(&held.id.offset);
        }
        if let Some(name) = held.name {
            self.by_name.remove(&(name, number));
        }
        if let Some(group) = held.group
            && let Some(count @ 2..) = self.groups.remove(&group)
        {
            self.groups.insert(group, count - 1);
        }
        self.seen -= u32::from(number <= self.seen_up_to);
        Some(held)
    }

    pub(super) fn note_seen(&mut self, up_to: Number) {
        if up_to > self.seen_up_to {
            self.seen += self.held.range(self.seen_up_to + 1..=up_to).count() as u32;
            self.seen_up_to = up_to;
        }
    }

    pub(super) fn note_seen_offset(&mut self, offset: u64) {
        self.note_seen(self.by_offset.get(&offset).copied().unwrap_or(0));
    }

    pub(super) fn all(&self) -> Vec<Number> {
        self.up_to(Number::MAX)
    }

    pub(super) fn all_seen(&self) -> Vec<Number> {
        self.up_to(self.seen_up_to)
    }

    pub(super) fn up_to(&self, last: Number) -> Vec<Number> {
        self.held
            .range(..=last)
            .map(|(number, _)| *number)
            .collect()
    }

    /// The last of the deliveries.
    pub(super) fn last_of(&self, deliveries: &Deliveries) -> Option<Number> {
        match deliveries {
            Deliveries::One(id) | Deliveries::Range(_, id, _) => self.number_of(id),
            Deliveries::Each(all) => all.iter().filter_map(|id| self.number_of(id)).max(),
            Deliveries::Named(name) => {
                let named = (hash(name), 0)..=(hash(name), Number::MAX);
                self.by_name.range(named).next().map(|(_, number)| *number)
            }
        }
    }

    /// After a failover, messages may have come again in another order. A range with more than its count would then include one that the
    /// program has not seen, so only its ends are taken.
    pub(super) fn find(&self, deliveries: &Deliveries) -> Found {
        if let Deliveries::Each(all) = deliveries {
            let numbers = Vec::from_iter(all.iter().filter_map(|id| self.number_of(id)));
            let is_complete = numbers.len() == all.len();
            return Found {
                numbers,
                is_complete,
            };
        }
        let last = self.last_of(deliveries);
        let Deliveries::Range(first, _, count @ 2..) = deliveries else {
            let (numbers, is_complete) = (Vec::from_iter(last), last.is_some());
            return Found {
                numbers,
                is_complete,
            };
        };
        let (count, start) = (*count as usize, first.and_then(|it| self.number_of(&it)));
        let range = last.filter(|last| start <= Some(*last) && start.is_some() == first.is_some());
        let within = range.map(|last| self.held.range(start.unwrap_or(0)..=last));
        let within = within.into_iter().flatten().map(|(number, _)| *number);
        let mut numbers = Vec::from_iter(within.take(count + 1));
        if !(1..=count).contains(&numbers.len()) {
            numbers = start.into_iter().chain(last).collect();
            numbers.dedup();
        } else if let Some(last) = last.filter(|_| numbers.len() < count) {
            // With `messagePrioritySupported`, the last one may have overtaken those with a lower priority.
            numbers.retain(|it| self.held[it].priority >= self.held[&last].priority);
        }
        let is_complete = numbers.len() == count;
        Found {
            numbers,
            is_complete,
        }
    }

    fn number_of(&self, id: &DeliveryId) -> Option<Number> {
        let number = self.by_offset.get(&id.offset)?;
        (self.held.get(number)?.id == *id).then_some(*number)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn id(offset: u64) -> DeliveryId {
        DeliveryId {
            queue: 1,
            second: 2,
            offset,
        }
    }

    #[test]
    fn a_range_never_takes_a_delivery_that_the_program_has_not_seen() {
        let mut ledger = Ledger::default();
        for (number, offset) in (1..).zip([10, 99, 11, 12]) {
            let (receipt, name, group) = (Bytes::new(), None, None);
            ledger.insert(
                number,
                Held {
                    id: id(offset),
                    receipt,
                    name,
                    group,
                    priority: 4,
                },
            );
        }
        let find = |first: Option<u64>, last, count| {
            let found = ledger.find(&Deliveries::Range(first.map(id), id(last), count));
            (found.numbers, found.is_complete)
        };
        assert_eq!(find(None, 11, 3), (vec![1, 2, 3], true));
        assert_eq!(find(Some(10), 12, 3), (vec![1, 4], false));
        assert_eq!(find(Some(12), 10, 2), (vec![4, 1], true));
        assert_eq!(find(Some(7), 11, 3), (vec![3], false));
        let restored = DeliveryId {
            second: 3,
            ..id(10)
        };
        assert!(ledger.find(&Deliveries::One(restored)).numbers.is_empty());
    }
}
