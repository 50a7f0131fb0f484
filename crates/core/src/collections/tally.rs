//! An amount, in total and by who holds it.

use alloc::borrow::ToOwned;
use alloc::collections::BTreeMap;
use core::borrow::Borrow;

/// Counts an amount for each holder, which is the name of a namespace unless `K` says otherwise. It is never stored: a restore counts anew.
pub(crate) struct Tally<K: ToOwned + ?Sized = str> {
    all: u64,
    /// No amount is 0.
    by_holder: BTreeMap<K::Owned, u64>,
}

impl<K: ToOwned + ?Sized> Default for Tally<K> {
    fn default() -> Self {
        Self {
            all: 0,
            by_holder: BTreeMap::new(),
        }
    }
}

impl<K> Tally<K>
where
    K: Ord + ToOwned + ?Sized,
    K::Owned: Ord,
{
    pub(crate) fn total(&self) -> u64 {
        self.all
    }

    pub(crate) fn of(&self, holder: &K) -> u64 {
        self.by_holder.get::<K>(holder).copied().unwrap_or(0)
    }

    /// The holders that have anything, in their order.
    pub(crate) fn holders(&self) -> impl Iterator<Item = (&K, u64)> {
        let all = self.by_holder.iter();
        all.map(|(holder, amount)| (<K::Owned as Borrow<K>>::borrow(holder), *amount))
    }

    pub(crate) fn add(&mut self, holder: &K, amount: usize) {
        self.change(holder, 0, amount);
    }

    pub(crate) fn take(&mut self, holder: &K, amount: usize) {
        self.change(holder, amount, 0);
    }

    /// Notes that something of the holder had the size `before`, and now has the size `after`. Equal sizes cost no lookup.
    pub(crate) fn change(&mut self, holder: &K, before: usize, after: usize) {
        if before == after {
            return;
        }
        let changed = |amount: u64| (amount + after as u64).saturating_sub(before as u64);
        self.all = changed(self.all);
        if let Some(amount) = self.by_holder.get_mut::<K>(holder) {
            *amount = changed(*amount);
            if *amount == 0 {
                self.by_holder.remove::<K>(holder);
            }
        } else if after > before {
            self.by_holder.insert(K::to_owned(holder), changed(0));
        }
    }
}
