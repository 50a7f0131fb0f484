//! A map that tracks which of its keys have changed since the changes were last drained.

use alloc::boxed::Box;
use alloc::vec::Vec;
use core::borrow::Borrow;
use core::ops::RangeBounds;

use crate::collections::small_map::SmallMap;

/// An ordered map that tracks its net changes since the last [`Tracked::drain_dirty`]: a key that was inserted
/// and removed in between is not reported. An empty map is pointer-sized, because a queue has many of these maps
/// and there may be many queues.
pub(crate) struct Tracked<K, V>(Option<Box<Inner<K, V>>>);

struct Inner<K, V> {
    map: SmallMap<K, V>,
    /// Changed keys, and whether each was there at the last drain.
    dirty: SmallMap<K, bool>,
}

impl<K, V> Tracked<K, V> {
    pub(crate) const fn new() -> Self {
        Self(None)
    }
}

impl<K, V> Default for Tracked<K, V> {
    fn default() -> Self {
        Self::new()
    }
}

impl<K: Ord + Clone, V> Tracked<K, V> {
    fn inner(&mut self) -> &mut Inner<K, V> {
        self.0.get_or_insert_with(|| {
            Box::new(Inner {
                map: SmallMap::default(),
                dirty: SmallMap::default(),
            })
        })
    }

    fn map(&self) -> Option<&SmallMap<K, V>> {
        self.0.as_ref().map(|inner| &inner.map)
    }

    fn map_mut(&mut self) -> Option<&mut SmallMap<K, V>> {
        self.0.as_mut().map(|inner| &mut inner.map)
    }

    pub(crate) fn len(&self) -> usize {
        self.map().map_or(0, SmallMap::len)
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.len() == 0
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = (&K, &V)> {
        self.map().into_iter().flat_map(SmallMap::iter)
    }

    pub(crate) fn keys(&self) -> impl Iterator<Item = &K> {
        self.iter().map(|(key, _)| key)
    }

    pub(crate) fn values(&self) -> impl Iterator<Item = &V> {
        self.iter().map(|(_, value)| value)
    }

    pub(crate) fn get<Q: Ord + ?Sized>(&self, key: &Q) -> Option<&V>
    where
        K: Borrow<Q>,
    {
        self.map()?.get(key)
    }

    /// Like `get_mut`, but does not mark the key as changed. For fields that are not stored.
    pub(crate) fn get_unmarked<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<&mut V>
    where
        K: Borrow<Q>,
    {
        self.map_mut()?.get_mut(key)
    }

    /// The last entry in `range`, without marking it as changed. Use this only to change fields that are not stored.
    pub(crate) fn last_unmarked(&mut self, range: impl RangeBounds<K>) -> Option<(&K, &mut V)> {
        self.map_mut()?.last_in_mut(range)
    }

    /// Marks an existing key as changed.
    pub(crate) fn mark(&mut self, key: &K) {
        self.inner().dirty.insert_new(key.clone(), true);
    }

    pub(crate) fn get_mut(&mut self, key: &K) -> Option<&mut V> {
        let inner = self.0.as_mut()?;
        let value = inner.map.get_mut(key)?;
        inner.dirty.insert_new(key.clone(), true);
        Some(value)
    }

    pub(crate) fn first(&self) -> Option<(&K, &V)> {
        self.map()?.first()
    }

    pub(crate) fn first_in(&self, range: impl RangeBounds<K>) -> Option<(&K, &V)> {
        self.map()?.first_in(range)
    }

    pub(crate) fn range(&self, range: impl RangeBounds<K>) -> impl Iterator<Item = (&K, &V)> {
        self.map().into_iter().flat_map(move |map| {
            map.range((range.start_bound().cloned(), range.end_bound().cloned()))
        })
    }

    pub(crate) fn last_in(&self, range: impl RangeBounds<K>) -> Option<(&K, &V)> {
        self.map()?.last_in(range)
    }

    pub(crate) fn insert(&mut self, key: K, value: V) -> Option<V> {
        let inner = self.inner();
        let old = inner.map.insert(key.clone(), value);
        inner.dirty.insert_new(key, old.is_some());
        old
    }

    pub(crate) fn remove(&mut self, key: &K) -> Option<V> {
        let inner = self.0.as_mut()?;
        let old = inner.map.remove(key)?;
        // A key that came after the last drain leaves nothing to report.
        if inner.dirty.remove(key) != Some(false) {
            inner.dirty.insert_new(key.clone(), true);
        }
        Some(old)
    }

    pub(crate) fn clear(&mut self) {
        while let Some(key) = self.first().map(|(key, _)| key.clone()) {
            self.remove(&key);
        }
    }

    /// Makes the caller responsible for reporting a key that was just removed. Returns whether it must be reported.
    pub(crate) fn hand_over_removal(&mut self, key: &K) -> bool {
        self.0
            .as_mut()
            .is_some_and(|inner| inner.dirty.remove(key).is_some())
    }

    /// Inserts an entry read from storage, without marking it as changed. Returns false if the key was already present.
    pub(crate) fn load(&mut self, key: K, value: V) -> bool {
        self.inner().map.insert(key, value).is_none()
    }

    /// The keys that existed at the last `drain_dirty`.
    pub(crate) fn stored_keys(&self) -> Vec<K> {
        let Some(inner) = &self.0 else {
            return Vec::new();
        };
        let clean = inner
            .map
            .iter()
            .filter(|(key, _)| inner.dirty.get(*key).is_none())
            .map(|(key, _)| key.clone());
        let changed = inner
            .dirty
            .iter()
            .filter(|(_, stored)| **stored)
            .map(|(key, _)| key.clone());
        clean.chain(changed).collect()
    }

    /// The key that [`Tracked::drain_dirty`] reports next.
    pub(crate) fn first_dirty(&self) -> Option<K> {
        let (key, _) = self.0.as_ref()?.dirty.first()?;
        Some(key.clone())
    }

    /// Calls `each` with every changed key and its current value, and forgets these changes. Each key decrements `rows_left`. If that
    /// stays above 0, all changes were drained.
    pub(crate) fn drain_dirty(
        &mut self,
        rows_left: &mut usize,
        mut each: impl FnMut(&K, Option<&V>),
    ) {
        let Some(inner) = &mut self.0 else {
            return;
        };
        while *rows_left > 0
            && let Some((key, _)) = inner.dirty.pop_first()
        {
            *rows_left -= 1;
            each(&key, inner.map.get(&key));
        }
        if inner.dirty.len() > 0 {
            return;
        }
        inner.dirty = SmallMap::None;
        if inner.map.len() == 0 {
            self.0 = None;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::vec;

    fn drained(map: &mut Tracked<u64, char>) -> Vec<(u64, Option<char>)> {
        let mut all = Vec::new();
        map.drain_dirty(&mut 100, |key, value| all.push((*key, value.copied())));
        all
    }

    #[test]
    fn tells_the_net_difference() {
        let mut map = Tracked::default();
        map.insert(1, 'a');
        map.insert(2, 'b');
        map.remove(&2);
        assert_eq!(drained(&mut map), vec![(1, Some('a'))]);
        assert_eq!(drained(&mut map), vec![]);

        map.remove(&1);
        map.insert(1, 'c');
        map.insert(3, 'd');
        assert_eq!(map.stored_keys(), vec![1]);
        map.remove(&1);
        assert_eq!(map.stored_keys(), vec![1]);
        assert_eq!(drained(&mut map), vec![(1, None), (3, Some('d'))]);

        map.get_mut(&3);
        map.remove(&3);
        assert_eq!(drained(&mut map), vec![(3, None)]);
    }
}
