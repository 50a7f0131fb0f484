//! An ordered map that stores a single entry without allocating a tree node. This saves memory: each queue has several maps
//! that usually hold one entry, and there may be many queues.

use alloc::collections::{BTreeMap, btree_map};
use core::borrow::Borrow;
use core::ops::RangeBounds;
use core::{iter, option};

/// An ordered map that stores a single entry inline. Once it has had two entries, it stays a tree.
#[derive(Default)]
pub(crate) enum SmallMap<K, V> {
    #[default]
    None,
    One(K, V),
    Many(BTreeMap<K, V>),
}

/// An iterator over either the single inline entry or the entries of the tree.
type Entries<One, Tree> = iter::Chain<option::IntoIter<One>, iter::Flatten<option::IntoIter<Tree>>>;

fn entries<One, Tree: IntoIterator<Item = One>>(
    one: Option<One>,
    tree: Option<Tree>,
) -> Entries<One, Tree> {
    one.into_iter().chain(tree.into_iter().flatten())
}

impl<K: Ord, V> SmallMap<K, V> {
    pub(crate) fn len(&self) -> usize {
        match self {
            Self::None => 0,
            Self::One(..) => 1,
            Self::Many(tree) => tree.len(),
        }
    }

    pub(crate) fn iter(&self) -> Entries<(&K, &V), &BTreeMap<K, V>> {
        match self {
            Self::None => entries(None, None),
            Self::One(key, value) => entries(Some((key, value)), None),
            Self::Many(tree) => entries(None, Some(tree)),
        }
    }

    pub(crate) fn get<Q: Ord + ?Sized>(&self, key: &Q) -> Option<&V>
    where
        K: Borrow<Q>,
    {
        match self {
            Self::None => None,
            Self::One(own, value) => (Borrow::<Q>::borrow(own) == key).then_some(value),
            Self::Many(tree) => tree.get(key),
        }
    }

    pub(crate) fn get_mut<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<&mut V>
    where
        K: Borrow<Q>,
    {
        match self {
            Self::None => None,
            Self::One(own, value) => (Borrow::<Q>::borrow(own) == key).then_some(value),
            Self::Many(tree) => tree.get_mut(key),
        }
    }

    pub(crate) fn first(&self) -> Option<(&K, &V)> {
        match self {
            Self::None => None,
            Self::One(key, value) => Some((key, value)),
            Self::Many(tree) => tree.first_key_value(),
        }
    }

    pub(crate) fn range<R: RangeBounds<K>>(
        &self,
        range: R,
    ) -> Entries<(&K, &V), btree_map::Range<'_, K, V>> {
        match self {
            Self::None => entries(None, None),
            Self::One(key, value) => entries(range.contains(key).then_some((key, value)), None),
            Self::Many(tree) => entries(None, Some(tree.range(range))),
        }
    }

    /// The first entry in a range. A queue works at its ends, where no search is needed.
    pub(crate) fn first_in(&self, range: impl RangeBounds<K>) -> Option<(&K, &V)> {
        match (self.first()?, self) {
            (first, _) if range.contains(first.0) => Some(first),
            (_, Self::Many(tree)) => tree.range(range).next(),
            _ => None,
        }
    }

    pub(crate) fn last_in(&self, range: impl RangeBounds<K>) -> Option<(&K, &V)> {
        let Self::Many(tree) = self else {
            return self.first_in(range);
        };
        let last = tree.last_key_value().filter(|(key, _)| range.contains(key));
        last.or_else(|| tree.range(range).next_back())
    }

    pub(crate) fn last_in_mut(&mut self, range: impl RangeBounds<K>) -> Option<(&K, &mut V)> {
        match self {
            Self::None => None,
            Self::One(key, value) => range.contains(key).then_some((&*key, value)),
            Self::Many(tree) => tree.range_mut(range).next_back(),
        }
    }

    /// Returns the key's previous value.
    pub(crate) fn insert(&mut self, key: K, value: V) -> Option<V> {
        match self {
            Self::None => {
                *self = Self::One(key, value);
                None
            }
            Self::One(own, old) if *own == key => Some(core::mem::replace(old, value)),
            Self::One(..) => {
                let mut tree = BTreeMap::new();
                if let Self::One(own, old) = core::mem::take(self) {
                    tree.insert(own, old);
                }
                tree.insert(key, value);
                *self = Self::Many(tree);
                None
            }
            Self::Many(tree) => tree.insert(key, value),
        }
    }

    /// Inserts the value only if the key is absent.
    pub(crate) fn insert_new(&mut self, key: K, value: V) {
        match self {
            Self::One(own, _) if *own == key => {}
            Self::Many(tree) => {
                tree.entry(key).or_insert(value);
            }
            _ => drop(self.insert(key, value)),
        }
    }

    pub(crate) fn pop_first(&mut self) -> Option<(K, V)> {
        if let Self::Many(tree) = self {
            return tree.pop_first();
        }
        match core::mem::take(self) {
            Self::One(key, value) => Some((key, value)),
            _ => None,
        }
    }

    pub(crate) fn remove(&mut self, key: &K) -> Option<V> {
        match self {
            Self::None => None,
            Self::One(own, _) if own != key => None,
            Self::One(..) => self.pop_first().map(|(_, value)| value),
            Self::Many(tree) => tree.remove(key),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Checks that `SmallMap` behaves like a `BTreeMap` under random inserts and removals.
    #[test]
    fn it_is_an_ordered_map() {
        let (mut map, mut tree) = (SmallMap::default(), BTreeMap::new());
        let mut dice = 7_u64;
        let mut roll = |below: u64| {
            dice = dice.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
            (dice >> 33) % below
        };
        let mut were_one = 0;
        for step in 0..20_000_u64 {
            let key = roll(3);
            match roll(7) {
                0 | 1 => assert_eq!(map.insert(key, step), tree.insert(key, step)),
                2 => {
                    map.insert_new(key, step);
                    tree.entry(key).or_insert(step);
                }
                _ => assert_eq!(map.remove(&key), tree.remove(&key)),
            }
            if tree.is_empty() {
                map = SmallMap::default();
            }
            were_one += u32::from(matches!(map, SmallMap::One(..)));
            assert_eq!(map.len(), tree.len());
            assert!(map.iter().eq(&tree));
            assert_eq!(map.first(), tree.first_key_value());
            assert_eq!(map.get(&key), tree.get(&key));
            assert_eq!(map.get_mut(&key), tree.get_mut(&key));
            assert!(map.range(key..).rev().eq(tree.range(key..).rev()));
            assert_eq!(map.first_in(key..), tree.range(key..).next());
            assert_eq!(map.last_in(..=key), tree.range(..=key).next_back());
            assert_eq!(map.last_in_mut(..=key), tree.range_mut(..=key).next_back());
        }
        assert!(were_one > 1_000);
    }
}
