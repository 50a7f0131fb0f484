//! The index of a headers exchange. A match-all binding is indexed by the sorted list of its headers, and a match-any binding by each header
//! separately. A lookup follows only list prefixes made of the message's headers, so a header shared by many bindings does not slow it down.

use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::ops::Bound::{Included, Unbounded};

use super::index::Numbers;
use crate::data::digest;
use crate::data::exchange::{BindingRule, HeaderMatch, Headers};

/// The bindings of a headers exchange, indexed by the headers that they require.
#[derive(Default)]
pub(super) struct HeaderIndex {
    wanted: BTreeMap<Box<[HeaderHash]>, Numbers>,
}

/// A hash of a header's name and value. Lists of these hashes are kept sorted.
type HeaderHash = u64;

fn wanted(name: &str, value: Option<&[u8]>) -> HeaderHash {
    let name = digest::bytes(0, name.as_bytes());
    value.map_or(name, |value| digest::bytes(name, value))
}

pub(super) fn ascending(all: impl Iterator<Item = HeaderHash>) -> Vec<HeaderHash> {
    let mut all: Vec<HeaderHash> = all.collect();
    all.sort_unstable();
    all.dedup();
    all
}

impl HeaderMatch {
    fn wanted(&self) -> HeaderHash {
        wanted(&self.name, self.value.as_deref())
    }

    /// Whether a message with these headers meets this condition.
    pub(super) fn is_in(&self, headers: &Headers) -> bool {
        let mut same = headers.iter().filter(|(name, _)| *name == self.name);
        same.any(|(_, value)| self.value.as_ref().is_none_or(|wanted| wanted == value))
    }
}

impl HeaderIndex {
    pub(super) fn add(&mut self, number: u64, rule: &BindingRule) {
        self.add_lists(number, rule.lists());
    }

    pub(super) fn remove(&mut self, number: u64, rule: &BindingRule) {
        self.remove_lists(number, rule.lists());
    }

    /// Indexes a binding that may match a message with all hashes of one of these lists.
    pub(super) fn add_lists(&mut self, number: u64, lists: Vec<Box<[HeaderHash]>>) {
        for key in lists {
            let there = self.wanted.entry(key).or_default();
            there.insert(number, ());
        }
    }

    pub(super) fn remove_lists(&mut self, number: u64, lists: Vec<Box<[HeaderHash]>>) {
        for key in lists {
            if let Some(there) = self.wanted.get_mut(&key) {
                there.remove(&number);
                if there.len() == 0 {
                    self.wanted.remove(&key);
                }
            }
        }
    }

    /// The bindings that may match a message with these headers. Each appears once, even if several headers lead to it.
    pub(super) fn candidates(&self, headers: &Headers) -> Vec<u64> {
        let has = headers
            .iter()
            .flat_map(|(name, value)| [wanted(name, Some(value)), wanted(name, None)]);
        self.candidates_with(has)
    }

    /// The same for a message that `has` these hashes.
    pub(super) fn candidates_with(&self, has: impl Iterator<Item = HeaderHash>) -> Vec<u64> {
        let unconditional = self
            .wanted
            .get::<[HeaderHash]>(&[])
            .into_iter()
            .flat_map(Numbers::iter);
        let mut candidates: Vec<u64> = unconditional.map(|(number, ())| *number).collect();
        self.follow(&mut Vec::new(), &ascending(has), &mut candidates);
        candidates.sort_unstable();
        candidates.dedup();
        candidates
    }

    /// Finds the bindings whose lists start with `begun` and continue only with headers that the message `has`.
    fn follow(&self, begun: &mut Vec<HeaderHash>, mut has: &[HeaderHash], found: &mut Vec<u64>) {
        while let Some((next, rest)) = has.split_first() {
            begun.push(*next);
            let mut lists = self
                .wanted
                .range::<[HeaderHash], _>((Included(begun.as_slice()), Unbounded))
                .peekable();
            if let Some((_, numbers)) = lists.next_if(|(list, _)| list[..] == begun[..]) {
                found.extend(numbers.iter().map(|(number, ())| *number));
            }
            let following = lists.next().map(|(list, _)| list);
            if following.is_some_and(|list| list.starts_with(begun)) {
                self.follow(begun, rest, found);
            }
            begun.pop();
            // No list continues `begun` with a header between this one and that of the following list.
            let sibling = following.filter(|list| list.starts_with(begun));
            let Some(lowest) = sibling.and_then(|list| list.get(begun.len())) else {
                return;
            };
            has = rest
                .split_at(rest.partition_point(|header| header < lowest))
                .1;
        }
    }
}

impl BindingRule {
    /// The header lists under which the rule is indexed.
    fn lists(&self) -> Vec<Box<[HeaderHash]>> {
        let all = ascending(self.headers.iter().map(HeaderMatch::wanted));
        match self.any {
            true => all.chunks(1).map(Box::from).collect(),
            false => Vec::from([all.into()]),
        }
    }

    /// Whether the rule matches a message with these headers.
    pub(super) fn fits(&self, headers: &Headers) -> bool {
        let mut wanted = self.headers.iter();
        match self.any {
            true => wanted.any(|header| header.is_in(headers)),
            false => wanted.all(|header| header.is_in(headers)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rule(any: bool, headers: &[(&str, Option<&str>)]) -> BindingRule {
        let header = |(name, value): &(&str, Option<&str>)| HeaderMatch {
            name: (*name).into(),
            value: value.map(|value| value.as_bytes().to_vec()),
        };
        BindingRule {
            headers: headers.iter().map(header).collect(),
            any,
            ..BindingRule::default()
        }
    }

    #[derive(Default)]
    struct Bindings(HeaderIndex, Vec<BindingRule>);

    impl Bindings {
        fn add(&mut self, rule: BindingRule) {
            self.0.add(self.1.len() as u64, &rule);
            self.1.push(rule);
        }

        fn taken(&self, headers: &[(&str, &str)]) -> Vec<u64> {
            let header = |(name, value): &(&str, &str)| ((*name).into(), value.as_bytes().to_vec());
            let headers: Headers = headers.iter().map(header).collect();
            let mut found = self.0.candidates(&headers);
            found.retain(|number| self.1[*number as usize].fits(&headers));
            found
        }
    }

    #[test]
    fn all_any_or_only_the_name() {
        let mut bindings = Bindings::default();
        let both = [("type", Some("order")), ("land", Some("de"))];
        let rules = [
            rule(false, &both),
            rule(true, &both),
            rule(false, &[("land", None)]),
        ];
        rules.iter().for_each(|rule| bindings.add(rule.clone()));
        let of = |headers| bindings.taken(headers);
        assert_eq!(of(&[("type", "order"), ("land", "de")]), [0, 1, 2]);
        assert_eq!(of(&[("type", "order"), ("land", "fr")]), [1, 2]);
        assert_eq!(of(&[("type", "bill")]), []);
        for (number, rule) in (0..).zip(&rules) {
            bindings.0.remove(number, rule);
        }
        assert!(bindings.0.wanted.is_empty());
    }

    #[test]
    fn what_all_have_in_common_is_not_what_they_are_found_by() {
        let mut bindings = Bindings::default();
        for number in 0..1_000 {
            let customer = std::format!("{number}");
            let wanted = [
                ("customer", Some(customer.as_str())),
                ("type", Some("order")),
            ];
            bindings.add(rule(false, &wanted));
        }
        let most = bindings.0.wanted.values().map(Numbers::len).max();
        assert!(most < Some(3), "{most:?}");
        assert_eq!(bindings.taken(&[("type", "order"), ("customer", "7")]), [7]);
    }
}
