//! Decides on the messages of a *marked* run: one in which at least one message has a key or a deduplication id, or goes to a compacted stream.

use super::judge::{Judge, Verdict};
use super::router::Queues;
use crate::command::PublishRun;
use crate::data::id::MessageId;
use crate::data::limits::ROUTE_HOPS_MAX;
use crate::data::outcome::Rejection;
use crate::data::row::share;

impl Judge<'_> {
    /// Whether any message of `run`, which starts at index `first_item`, has a key or a deduplication id.
    pub(super) fn has_marks(&self, first_item: u32, run: &PublishRun) -> bool {
        let items = first_item as usize..first_item as usize + run.count as usize;
        let (keys, ids) = (self.keys.get(items.clone()), self.ids.get(items));
        keys.is_some_and(|keys| keys.iter().any(Option::is_some))
            || ids.is_some_and(|ids| ids.iter().any(Option::is_some))
    }

    /// The name of the first compacted stream among these queues.
    #[inline]
    pub(super) fn compacted_among(&self, queues: &Queues) -> Option<&str> {
        let cleaned = &self.state.context.messages.cleaned;
        let listed = queues.ids().iter().filter(|id| cleaned.contains(id));
        let mut found = listed.filter_map(|id| self.state.queues.get(id));
        Some(&found.find(|queue| queue.settings.compact)?.name)
    }

    /// Decides one by one on consecutive messages that share a route. Adjacent messages stored in the same queues share one verdict.
    pub(super) fn marked(
        &mut self,
        place: usize,
        items: core::ops::Range<u32>,
        run: &PublishRun,
        routed: &Result<Queues, Rejection>,
    ) {
        let earlier = self.verdicts.len();
        for item in items {
            let verdict = self.one(place, item, routed);
            let Verdict::New { queues, .. } = verdict else {
                self.verdicts.push(verdict);
                continue;
            };
            if let Err(rejection) = self.place(place, item, run, queues, earlier) {
                let verdict = self.refuse(item, rejection);
                self.verdicts.push(verdict);
            }
        }
    }

    /// Checks deduplication, key limits and capacity for an in-sequence message routed to `queues`, and records its verdict.
    /// The message may be merged into the last verdict, but never into one of the first `earlier` verdicts.
    fn place(
        &mut self,
        place: usize,
        item: u32,
        run: &PublishRun,
        mut queues: Queues,
        earlier: usize,
    ) -> Result<(), Rejection> {
        let key = self.keys.get(item as usize).copied().flatten();
        if key.is_none()
            && let Some(stream) = self.compacted_among(&queues)
        {
            let stream = stream.into();
            return Err(Rejection::KeyRequired { stream });
        }
        let limit = ROUTE_HOPS_MAX as u64;
        let copies_left = self.copies_left.checked_sub(queues.len());
        self.copies_left = copies_left.ok_or(Rejection::TooManyCopies { limit })?;
        let (state, mut left_out) = (self.state, None);
        let hash = self.ids.get(item as usize).copied().flatten();
        let divided = hash.and_then(|hash| self.pending_keys.divide(state, &queues, hash));
        if let Some((storing, knowing, id)) = divided {
            if storing == Queues::None {
                self.verdicts.push(Verdict::Deduplicated { item, id });
                self.left_out.push((place, item, knowing));
                return Ok(());
            }
            (queues, left_out) = (storing, Some((place, item, knowing)));
        }
        let (queues, skipped) = self.skip_for_one(run, queues);
        if hash.is_some() {
            self.pending_keys
                .check_id(state, self.ids_max, queues.ids())?;
        }
        let key = key.filter(|_| !self.replaces);
        if let Some(key) = key {
            self.pending_keys.check_key(state, queues.ids(), key)?;
        }
        let piece = self.piece_of(&queues, earlier).map_or(0, |count| *count);
        let bytes = share(run.bytes, piece + 1, run.count) - share(run.bytes, piece, run.count);
        if let (_, Some(rejection)) = self.add_load(run, &queues, 1, bytes) {
            return Err(rejection);
        }
        if let Some(hash) = hash {
            let id = state.next_message_id.0.saturating_add(self.new_messages);
            self.pending_keys.add_id(queues.ids(), hash, MessageId(id));
        }
        if let Some(key) = key {
            let readiness = self.readiness(run);
            self.pending_keys
                .add_key(state, queues.ids(), key, readiness);
        }
        self.left_out.extend(left_out);
        self.note_skipped(item..item + 1, skipped.as_ref());
        self.new_messages += 1;
        match self.piece_of(&queues, earlier) {
            Some(count) => *count += 1,
            None => self.verdicts.push(Verdict::New {
                run: place,
                first_item: item,
                count: 1,
                queues,
            }),
        }
        Ok(())
    }

    /// The message count of the last verdict, if a message stored in `stored_in` can join it. The first `earlier` verdicts are never joined.
    fn piece_of(&mut self, stored_in: &Queues, earlier: usize) -> Option<&mut u32> {
        match self.verdicts.get_mut(earlier..)?.last_mut()? {
            Verdict::New { count, queues, .. } if queues == stored_in => Some(count),
            _ => None,
        }
    }
}
