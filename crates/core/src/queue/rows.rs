//! A queue as stored rows, and what is derived from them after a restore.

use alloc::boxed::Box;
use alloc::vec::Vec;

use crate::context::reasons::Reasons;
use crate::data::id::Offset;
use crate::data::row::{QueueRow, Row, RowKey};
use crate::messages::priority::Priority;
use crate::messages::store::MessageStore;
use crate::queue::Queue;

impl Queue {
    fn row(&self, store: &MessageStore) -> Row {
        Row::Queue(Box::new(QueueRow {
            namespace: self.namespace.clone().into(),
            name: self.name.clone().into(),
            revision: self.revision,
            settings: (*self.settings).clone(),
            policy: self.policy.as_deref().cloned(),
            declarations: self.declarations.to_vec(),
            counters: self.counters,
            next_offset: match self.is_group() {
                true => Offset(0),
                false => store[self.source].next_offset,
            },
            next_fence: self.group.next_fence,
            next_turn: self.group.next_turn,
            next_attempt: self.group.next_attempt,
            alone_next: self.group.alone_next,
            is_handing_out: self.group.is_handing_out,
            kept_free_until: self
                .group
                .kept_free
                .as_ref()
                .map(|kept_free| kept_free.until),
            active: self.group.active.as_deref().copied(),
            allowance: self.group.allowance.as_deref().copied(),
            created_at: self.created_at,
            exclusive: self.exclusive(),
            unused_at: self.unused_at(),
            abandoned_at: self.abandoned_at(),
            entrance: self.entrance(),
            expires: self.expires(),
            last_delayed_with_key: self.last_delayed_with_key.as_deref().copied(),
            stream: self.kept.and_then(|kept| store[kept].stream_row()),
            cursor: self.group.cursor_row(),
        }))
    }

    pub(crate) fn rows(&self, store: &MessageStore, rows: &mut Vec<(RowKey, Row)>) {
        rows.push((RowKey::Queue(self.id), self.row(store)));
        if !self.is_group() {
            store[self.source].rows(rows);
        }
        if let Some(kept) = self.kept {
            store[kept].rows(rows);
        }
        self.group.rows(rows);
    }

    /// Reports every row that changed since the last call, the queue's own row last. Returns false if there were more than `rows_left`.
    pub(crate) fn drain_changes(
        &mut self,
        store: &mut MessageStore,
        rows_left: &mut usize,
        tell: &mut dyn FnMut(RowKey, Option<Row>),
    ) -> bool {
        if !self.is_group() {
            store[self.source].drain_changes(rows_left, tell);
        }
        if let Some(kept) = self.kept {
            store[kept].drain_changes(rows_left, tell);
        }
        self.group.drain_changes(rows_left, tell);
        if *rows_left == 0 {
            return false;
        }
        *rows_left -= 1;
        self.stored = true;
        tell(RowKey::Queue(self.id), Some(self.row(store)));
        true
    }

    /// Rebuilds the queue's derived state after its rows are loaded. Returns false if the rows are inconsistent.
    pub(crate) fn derive(&mut self, store: &mut MessageStore, reasons: &mut Reasons) -> bool {
        if !self.derive_stream(store) || !self.has_begun_no_page(store) {
            return false;
        }
        let mut here: Vec<(Offset, u64)> = Vec::new();
        self.group
            .each_live(|first, count| here.push((first, count)));
        here.sort_unstable();
        // Merge neighbours of different states or priorities, since looking them up one by one is slow.
        let mut here = here.into_iter().peekable();
        let mut failed_here = 0;
        while let Some((first, count)) = here.next() {
            let mut end = first.plus(count);
            while let Some((_, count)) = here.next_if(|(next, _)| *next == end) {
                end = end.plus(count);
            }
            let overlaps = here.peek().is_some_and(|(next, _)| *next < end);
            let is_stored = match self.group.cursor_row() {
                Some(cursor) => end <= cursor.seen_end,
                None => store.revive(self.source, first, end),
            };
            if overlaps || !is_stored {
                return false;
            }
            failed_here += self.group.failed.count_in(first, end);
        }
        if let Some(failed) = self.group.failed.existing_mut()
            && !(failed_here == failed.records.len() && failed.derive(reasons))
        {
            return false;
        }
        store[self.source].sum_body_sizes();
        self.weigh_unready(store);
        let (messages, group) = (&store[self.source], &mut self.group);
        group
            .parked
            .weigh(|offset| messages.counted_bytes_of(offset, 1));
        let leases = group.leases.values();
        group.in_flight = leases.map(|lease| u64::from(lease.count)).sum();
        for (number, attempt) in group.attempts.iter() {
            let id = attempt.id.clone();
            group.attempts_by_id.insert(id, *number);
        }
        let has_active = group
            .active
            .as_deref()
            .is_none_or(|active| group.sessions.contains(active));
        has_active
            && match self.is_group() {
                true => self.tail_is_ready(store) && self.revive_corrections(store),
                false => store[self.source].runs.all_live(),
            }
            && self.priorities_agree(store)
            && self.is_conserved(store)
    }

    /// Checks that each ready message is filed under its own priority, and that no priority is stored for a message that has left.
    fn priorities_agree(&self, store: &MessageStore) -> bool {
        let (messages, group) = (&store[self.source], &self.group);
        let mut agree = true;
        for (level, first, count) in group.ready.iter() {
            messages.each_priority(first, count, |priority, _, _| {
                agree &= priority.level == level
            });
        }
        let mut unusual: u64 = 0;
        if messages.priorities.len() > 0 {
            group.each_live(|first, count| {
                messages.each_priority(first, count, |priority, _, count| {
                    let is_unusual = priority != Priority::DEFAULT;
                    unusual = unusual.saturating_add(if is_unusual { count } else { 0 });
                });
            });
        }
        agree && unusual == messages.priorities.len()
    }
}
