//! The keys of messages. Neighbours with the same key are one span, and messages without one cost nothing.

use super::Messages;
use crate::data::id::{KeyHash, Offset};
use crate::data::pages::PageKind;

/// A range of consecutive messages with the same key.
#[derive(Clone, Copy)]
pub(crate) struct KeyPart {
    pub(crate) key: KeyHash,
    pub(crate) first: Offset,
    pub(crate) end: Offset,
}

impl Messages {
    pub(crate) fn has_keys(&self) -> bool {
        self.keys.len() > 0
            || self
                .pages()
                .first_in(PageKind::Keys, Offset(0), self.next_offset)
                .is_some()
    }

    pub(crate) fn key_at(&self, at: Offset) -> Option<KeyHash> {
        let paged = || self.pages().at(PageKind::Keys, at)?.keys.get(at);
        self.keys.get(at).or_else(paged)
    }

    /// The first range of consecutive messages within `first..end` that share a key. Messages without a key are skipped.
    pub(crate) fn key_part(&self, first: Offset, end: Offset) -> Option<KeyPart> {
        if first >= end {
            return None;
        }
        let unpaged = self.keys.at_or_after(first);
        let before = unpaged.map_or(end, |(at, _)| end.min(at));
        let (first, span) = match self.pages().first_in(PageKind::Keys, first, before) {
            Some((_, row)) => self.pages().read(&row.stored).keys.at_or_after(first)?,
            None => unpaged?,
        };
        (first < end).then(|| KeyPart {
            key: span.value,
            first,
            end: end.min(first.plus(span.count)),
        })
    }

    /// All ranges of consecutive messages within `first..end` that share a key. Messages without a key are skipped.
    pub(crate) fn key_parts(&self, first: Offset, end: Offset) -> impl Iterator<Item = KeyPart> {
        let start = self.key_part(first, end);
        core::iter::successors(start, move |part| self.key_part(part.end, end))
    }

    /// Assigns `keys[k]` to the message at `first + k`. The messages must not have keys yet.
    pub(crate) fn set_keys(&mut self, first: Offset, keys: &[Option<KeyHash>]) {
        let mut at = first;
        for alike in keys.chunk_by(|one, next| one == next) {
            if let Some(Some(key)) = alike.first() {
                self.keys.insert(at, alike.len() as u64, *key);
            }
            at = at.plus(alike.len() as u64);
        }
    }
}
