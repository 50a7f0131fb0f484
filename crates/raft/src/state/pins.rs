//! A *pin* keeps the bodies of some messages readable after they have left the state.
//!
//! Recycling and compaction treat pinned bodies as live ones. Unlike a hold (see `snapshot/hold`), a pin delays nothing else, so it needs no
//! limit. It is taken under the lock of the state that last had the bodies, so whoever looks for dead files under that lock misses none.
//!
//! The pages of a snapshot file are pinned, too: apply reads pages, so a start from that file needs those that have died since.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::sync::{Arc, Mutex, MutexGuard};

use ticketrail_core::{BodyRef, Located, PageRef};

/// All pins of a replica.
#[derive(Default)]
pub(crate) struct Pins(Mutex<Table>);

#[derive(Default)]
struct Table {
    made: u64,
    pins: BTreeMap<u64, Pin>,
    /// In the order of the log.
    pages: Arc<[PageRef]>,
}

struct Pin {
    /// The entries between the oldest body and the newest.
    indexes: RangeInclusive<u64>,
    messages: Arc<[Located]>,
}

/// Messages whose bodies stay on this node until this is dropped, or a snapshot replaces the state.
pub struct Pinned {
    messages: Arc<[Located]>,
    /// `None` if there is no body to keep.
    pin: Option<(Arc<Pins>, u64)>,
}

impl Pins {
    fn lock(&self) -> MutexGuard<'_, Table> {
        self.0.lock().expect("no panic under this lock")
    }

    pub(crate) fn pin(self: &Arc<Self>, messages: Arc<[Located]>) -> Pinned {
        let indexes = || bodies_of(&messages).map(|body| body.position.index);
        let pin = indexes().min().zip(indexes().max()).map(|(first, last)| {
            let (indexes, messages) = (first..=last, Arc::clone(&messages));
            let mut table = self.lock();
            table.made += 1;
            let number = table.made;
            table.pins.insert(number, Pin { indexes, messages });
            (Arc::clone(self), number)
        });
        Pinned { messages, pin }
    }

    /// Replaces the pinned pages.
    pub(crate) fn pin_pages(&self, mut pages: Vec<PageRef>) {
        pages.sort_unstable_by_key(PageRef::body);
        self.lock().pages = pages.into();
    }

    /// The pinned pages, in the order of the log.
    pub(crate) fn pages(&self) -> Arc<[PageRef]> {
        Arc::clone(&self.lock().pages)
    }

    /// Whether a pinned body may be in the entries `first..=last`.
    pub(crate) fn any_in(&self, first: u64, last: u64) -> bool {
        let overlaps = |pin: &Pin| *pin.indexes.start() <= last && first <= *pin.indexes.end();
        let Table { pins, pages, .. } = &*self.lock();
        let next_page = pages.get(pages.partition_point(|page| page.index < first));
        pins.values().any(overlaps) || next_page.is_some_and(|page| page.index <= last)
    }

    /// Calls `each` with every pinned body. The table is not locked meanwhile, since apply may need it.
    pub(crate) fn each_body(&self, each: impl FnMut(BodyRef)) {
        let messages = |pin: &Pin| Arc::clone(&pin.messages);
        let all: Vec<_> = self.lock().pins.values().map(messages).collect();
        let (messages, pages) = (all.iter().flat_map(|one| bodies_of(one)), self.pages());
        messages
            .chain(pages.iter().map(PageRef::body))
            .for_each(each);
    }

    /// Breaks the pins of messages, because a snapshot brings only the bodies of its own state.
    pub(crate) fn break_all(&self) {
        self.lock().pins.clear();
    }
}

fn bodies_of(messages: &[Located]) -> impl Iterator<Item = BodyRef> {
    messages.iter().filter_map(|message| message.body)
}

impl Pinned {
    /// The messages.
    #[must_use]
    pub fn messages(&self) -> &[Located] {
        &self.messages
    }

    /// Whether a snapshot has replaced the state, so that the bodies may be gone.
    #[must_use]
    pub fn is_broken(&self) -> bool {
        let pin = self.pin.as_ref();
        pin.is_some_and(|(pins, number)| !pins.lock().pins.contains_key(number))
    }
}

impl Drop for Pinned {
    fn drop(&mut self) {
        if let Some((pins, number)) = &self.pin {
            pins.lock().pins.remove(number);
        }
    }
}
