//! Parked messages: given up, but kept in their queue and not delivered. A *held* one also blocks the later messages of its key: see `keys`.

use alloc::collections::BTreeSet;
use core::ops::RangeBounds;

use crate::collections::on_demand::Empty;
use crate::collections::tracked::Tracked;
use crate::data::id::Offset;
use crate::data::row::{Expendable, ParkedRow};

/// The parked messages of a group, split by whether they block their key (`held`) or not (`unheld`).
#[derive(Default)]
pub(crate) struct Parked {
    /// The parked messages that block no key. They move to the dead-letter target as soon as it accepts them.
    pub(crate) unheld: Tracked<Offset, ParkedMessage>,
    pub(crate) held: Tracked<Offset, ParkedMessage>,
    /// The total size of all parked messages.
    pub(crate) bytes: u128,
    /// Those that are [`Expendable::Yes`], and their size.
    pub(crate) unrouted: BTreeSet<Offset>,
    pub(crate) unrouted_bytes: u128,
}

/// A parked message: its row, and its size.
#[derive(Clone, Copy)]
pub(crate) struct ParkedMessage {
    pub(crate) row: ParkedRow,
    bytes: u128,
}

impl Empty for Parked {
    const EMPTY: &'static Self = &Self {
        unheld: Tracked::new(),
        held: Tracked::new(),
        bytes: 0,
        unrouted: BTreeSet::new(),
        unrouted_bytes: 0,
    };
}

impl Parked {
    pub(crate) fn len(&self) -> u64 {
        self.unheld.len() as u64 + self.held_len()
    }

    pub(crate) fn held_len(&self) -> u64 {
        self.held.len() as u64
    }

    /// The number of parked messages with an offset below `end`.
    pub(crate) fn len_below(&self, end: Offset) -> u64 {
        match self.first_in(end..) {
            Some(_) => (self.unheld.range(..end).count() + self.held.range(..end).count()) as u64,
            None => self.len(),
        }
    }

    pub(crate) fn get(&self, at: Offset) -> Option<ParkedRow> {
        let parked = self.unheld.get(&at).or_else(|| self.held.get(&at));
        parked.map(|parked| parked.row)
    }

    pub(crate) fn is_held(&self, at: Offset) -> bool {
        self.held.get(&at).is_some()
    }

    /// The first parked message in a range of offsets.
    pub(crate) fn first_in(&self, range: impl RangeBounds<Offset>) -> Option<(Offset, ParkedRow)> {
        let range = (range.start_bound().cloned(), range.end_bound().cloned());
        let found = [self.unheld.first_in(range), self.held.first_in(range)];
        let (at, parked) = found.into_iter().flatten().min_by_key(|(at, _)| **at)?;
        Some((*at, parked.row))
    }

    /// The offsets of all parked messages, in no particular order.
    pub(crate) fn offsets(&self) -> impl Iterator<Item = Offset> {
        self.unheld.keys().chain(self.held.keys()).copied()
    }

    pub(crate) fn insert(&mut self, at: Offset, row: ParkedRow, bytes: u128, is_held: bool) {
        self.count(at, row, bytes);
        self.of(is_held).insert(at, ParkedMessage { row, bytes });
    }

    pub(crate) fn remove(&mut self, at: Offset) -> Option<ParkedRow> {
        let parked = self.unheld.remove(&at).or_else(|| self.held.remove(&at))?;
        self.bytes = self.bytes.saturating_sub(parked.bytes);
        if self.unrouted.remove(&at) {
            self.unrouted_bytes = self.unrouted_bytes.saturating_sub(parked.bytes);
        }
        Some(parked.row)
    }

    /// Records whether a message that may be dropped was found to have no route.
    pub(crate) fn mark(&mut self, at: Offset, is_unrouted: bool) {
        let expendable = match is_unrouted {
            true => Expendable::Yes,
            false => Expendable::IfUnrouted,
        };
        if let Some(ParkedMessage { row, bytes }) = self.unheld.get(&at).copied()
            && ![Expendable::No, expendable].contains(&row.expendable)
        {
            self.remove(at);
            self.insert(at, ParkedRow { expendable, ..row }, bytes, false);
        }
    }

    /// Turns a parked message that blocks its key into an ordinary parked message.
    pub(crate) fn unhold(&mut self, at: Offset) {
        if let Some(parked) = self.held.remove(&at) {
            self.unheld.insert(at, parked);
        }
    }

    /// Loads a stored row. Returns false if the offset was taken.
    pub(crate) fn load(&mut self, at: Offset, row: ParkedRow, is_held: bool) -> bool {
        self.of(is_held).load(at, ParkedMessage { row, bytes: 0 })
    }

    /// Fills in the sizes of the parked messages, and their total, after the rows are loaded.
    pub(crate) fn weigh(&mut self, bytes_of: impl Fn(Offset) -> u128) {
        let mut at = Offset(0);
        while let Some((offset, row)) = self.first_in(at..) {
            let bytes = bytes_of(offset);
            if let Some(parked) = self.of(self.is_held(offset)).get_unmarked(&offset) {
                parked.bytes = bytes;
            }
            self.count(offset, row, bytes);
            at = offset.plus(1);
        }
    }

    fn count(&mut self, at: Offset, row: ParkedRow, bytes: u128) {
        self.bytes = self.bytes.saturating_add(bytes);
        if row.expendable == Expendable::Yes {
            self.unrouted.insert(at);
            self.unrouted_bytes = self.unrouted_bytes.saturating_add(bytes);
        }
    }

    fn of(&mut self, is_held: bool) -> &mut Tracked<Offset, ParkedMessage> {
        match is_held {
            true => &mut self.held,
            false => &mut self.unheld,
        }
    }
}
