//! Which records of a stream's batches have their keys in the state. [`crate::command::LoadKeys`] has the rules.

use core::ops::Range;

use super::Messages;
use super::store::{MessageStore, Source};
use crate::collections::on_demand::Empty;
use crate::collections::spans::Spans;
use crate::data::id::{KeyHash, Offset};
use crate::data::pages::PageKind;

/// The messages of the batches that have keys.
#[derive(Default)]
pub(crate) struct BatchKeys {
    pub(crate) unloaded: Spans<()>,
    pub(crate) loaded: Spans<()>,
}

impl Empty for BatchKeys {
    const EMPTY: &'static Self = &Self {
        unloaded: Spans::new(),
        loaded: Spans::new(),
    };
}

impl Messages {
    #[inline]
    pub(crate) fn batch_keys(&self) -> &BatchKeys {
        self.stream
            .as_deref()
            .map_or(BatchKeys::EMPTY, |stream| &stream.batch_keys)
    }

    /// The first neighbours within `first..end` whose keys are unloaded.
    #[inline]
    pub(crate) fn unloaded_in(&self, first: Offset, end: Offset) -> Option<Range<Offset>> {
        first_range(&self.batch_keys().unloaded, first, end)
    }

    pub(crate) fn is_unloaded(&self, at: Offset) -> bool {
        self.unloaded_in(at, at.plus(1)).is_some()
    }
}

impl MessageStore {
    /// Gives the message at `first + k` the key `keys[k]`, if it is kept and its key is unloaded. Returns whether there was any such message.
    pub(crate) fn load_keys(
        &mut self,
        source: Source,
        first: Offset,
        keys: &[Option<KeyHash>],
    ) -> bool {
        let (end, mut has_loaded) = (first.plus(keys.len() as u64), false);
        while let Some(range) = self[source].unloaded_in(first.max(self[source].first_offset), end)
            && let Some(stream) = self[source].stream.as_deref_mut()
        {
            let (skipped, count) = (range.start.0 - first.0, range.end.0 - range.start.0);
            stream.batch_keys.unloaded.remove(range.start, range.end);
            stream.batch_keys.loaded.insert(range.start, count, ());
            self.page_in_kind(source, PageKind::Keys, range.start, range.end);
            self[source].set_keys(range.start, &keys[skipped as usize..][..count as usize]);
            has_loaded = true;
        }
        has_loaded
    }

    /// Undoes `load_keys` for `first..end`.
    pub(crate) fn unload_keys(&mut self, source: Source, first: Offset, end: Offset) {
        while let Some(Range { start, end }) =
            first_range(&self[source].batch_keys().loaded, first, end)
            && let Some(stream) = self[source].stream.as_deref_mut()
        {
            stream.batch_keys.loaded.remove(start, end);
            stream
                .batch_keys
                .unloaded
                .insert(start, end.0 - start.0, ());
            self.page_in_kind(source, PageKind::Keys, start, end);
            self[source].keys.remove(start, end);
        }
    }
}

#[inline]
fn first_range(spans: &Spans<()>, first: Offset, end: Offset) -> Option<Range<Offset>> {
    if spans.len() == 0 {
        return None;
    }
    let (start, span) = spans.at_or_after(first)?;
    (start < end).then(|| start..end.min(start.plus(span.count)))
}
