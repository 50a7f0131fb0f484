//! Interns the reasons of failed deliveries: each text is stored once, for as long as a message refers to it.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::String;
use alloc::sync::Arc;

use crate::collections::tracked::Tracked;
use crate::data::id::{ReasonId, saturating_u32};
use crate::data::limits::{ALL_REASONS_BYTES_MAX, REASON_ID_MAX, REASON_OVERHEAD_BYTES};
use crate::data::row::{Row, RowKey};

/// The interned texts of failure reasons. A new text gets the lowest free id, so the rows alone determine that id.
#[derive(Default)]
pub(crate) struct Reasons {
    by_id: Tracked<ReasonId, Reason>,
    by_text: BTreeMap<Arc<str>, ReasonId>,
    /// Ids available for reuse. Together with the keys of `by_id`, they form a contiguous range from 1.
    free: BTreeSet<ReasonId>,
    /// The bytes that the texts count against [`ALL_REASONS_BYTES_MAX`].
    pub(crate) bytes: usize,
}

struct Reason {
    text: Arc<str>,
    /// The number of messages that refer to this reason. Not persisted.
    messages: u64,
}

impl Reasons {
    /// The text of a reason; empty for `None`.
    pub(crate) fn text(&self, id: Option<ReasonId>) -> &str {
        let reason = id.and_then(|id| self.by_id.get(&id));
        reason.map_or("", |reason| &reason.text)
    }

    /// Interns `text`; the caller must attach the id to a message at once. `None` if the text is empty, or is new and does not fit.
    pub(crate) fn id_of(&mut self, text: &str) -> Option<ReasonId> {
        if text.is_empty() {
            return None;
        }
        if let Some(id) = self.by_text.get(text) {
            return Some(*id);
        }
        if self.bytes + size_of_text(text) > ALL_REASONS_BYTES_MAX {
            return None;
        }
        let next = ReasonId(saturating_u32(self.by_id.len() as u64 + 1));
        let id = self.free.pop_first().unwrap_or(next);
        let reason = self.index(id, text.into());
        self.by_id.insert(id, reason);
        Some(id)
    }

    /// Adds `messages` to a reason's reference count. Returns false if there is no such reason.
    pub(crate) fn hold(&mut self, id: Option<ReasonId>, messages: u64) -> bool {
        let Some(id) = id else {
            return true;
        };
        let Some(reason) = self.by_id.get_unmarked(&id) else {
            return false;
        };
        reason.messages = reason.messages.saturating_add(messages);
        true
    }

    /// Subtracts `messages` from a reason's reference count. The reason is forgotten at 0.
    pub(crate) fn release(&mut self, id: Option<ReasonId>, messages: u64) {
        let Some((id, reason)) = id.and_then(|id| Some((id, self.by_id.get_unmarked(&id)?))) else {
            return;
        };
        reason.messages = reason.messages.saturating_sub(messages);
        if reason.messages == 0
            && let Some(reason) = self.by_id.remove(&id)
        {
            self.by_text.remove(&reason.text);
            self.bytes -= size_of_text(&reason.text);
            self.free.insert(id);
        }
    }

    pub(crate) fn rows(&self) -> impl Iterator<Item = (RowKey, Row)> {
        let reasons = self.by_id.iter();
        reasons.map(|(id, reason)| (RowKey::Reason(*id), reason.row()))
    }

    /// Reports every row that changed since the last call, with its current value.
    pub(crate) fn drain_changes(
        &mut self,
        rows_left: &mut usize,
        tell: &mut dyn FnMut(RowKey, Option<Row>),
    ) {
        self.by_id.drain_dirty(rows_left, |id, reason| {
            tell(RowKey::Reason(*id), reason.map(Reason::row));
        });
    }

    /// Loads a stored row. Returns false if it is invalid, or if its id or its text is taken.
    pub(crate) fn load(&mut self, id: ReasonId, text: String) -> bool {
        let is_new = !text.is_empty() && !self.by_text.contains_key(&*text);
        if !is_new || !(1..=REASON_ID_MAX).contains(&id.0) {
            return false;
        }
        let reason = self.index(id, text.into());
        self.by_id.load(id, reason)
    }

    /// Finds the free ids, after all rows are loaded and all messages counted. Returns false if a reason is unused.
    pub(crate) fn derive(&mut self) -> bool {
        let mut next = 1;
        for id in self.by_id.keys() {
            self.free.extend((next..id.0).map(ReasonId));
            next = id.0 + 1;
        }
        self.by_id.values().all(|reason| reason.messages > 0)
    }

    fn index(&mut self, id: ReasonId, text: Arc<str>) -> Reason {
        self.bytes += size_of_text(&text);
        self.by_text.insert(Arc::clone(&text), id);
        Reason { text, messages: 0 }
    }
}

impl Reason {
    fn row(&self) -> Row {
        Row::Reason((*self.text).into())
    }
}

fn size_of_text(text: &str) -> usize {
    text.len() + REASON_OVERHEAD_BYTES
}
