//! Transactional ids and what the leader asks before it removes messages, held against the model.

use ticketrail_core::command::RemoveRecords;
use ticketrail_core::{Cap, Offset, State, limits};

use super::super::gaps::check_ranges;
use super::super::state::{Message, Queue};
use super::{Difference, Pair, equal, equal_in};

impl Pair {
    pub(super) fn compare_transactionals(&self) -> Result<(), Difference> {
        let (model, core) = (&self.model.transactionals, &self.core);
        let count = core.transactional_count();
        equal("number of transactional ids", &model.len(), &count)?;
        for (id, row) in model {
            equal_in(|| format!("{id:?}"), &Some(row), &core.transactional(id))?;
        }
        let open = self.model.open_transactions().into_iter();
        let unfinished = core.unfinished_transactions().map(|(id, _)| id.clone());
        equal(
            "open transactions",
            &Vec::from_iter(open.map(|(_, id)| id)),
            &unfinished.collect(),
        )
    }

    /// The lists of ids, the pending positions, and the size of the transactions.
    pub(super) fn compare_transactionals_rarely(&self) -> Result<(), Difference> {
        let all = &self.model.transactionals;
        for (id, after) in all.keys().flat_map(|id| [(id, ""), (id, &id.name)]) {
            let own = all.iter().filter(|(it, _)| {
                (&it.namespace, it.user) == (&id.namespace, id.user) && *it.name > *after
            });
            let core = self.core.transactionals(&id.namespace, id.user, after);
            equal("ids of a user", &Vec::from_iter(own), &core.collect())?;
        }
        let mut bytes = 0;
        for open in all.values().filter_map(|row| row.open()) {
            bytes += limits::TRANSACTION_OVERHEAD_BYTES;
            bytes += limits::TRANSACTION_PARTITION_BYTES * open.partitions.len();
            for position in open.positions.values() {
                bytes += limits::POSITION_OVERHEAD_BYTES;
                bytes += limits::POSITION_METADATA_COPIES * position.metadata.len();
            }
        }
        for core in [&self.core, &self.restored] {
            let mut caps = core.caps().into_iter();
            let cap = caps.find(|cap| cap.name == Cap::TransactionBytes.name());
            let used = cap.map(|cap| cap.used);
            equal("bytes of transactions", &Some(bytes as u64), &used)?;
            self.compare_pending_positions(core)?;
        }
        self.compare_take_over()
    }

    fn compare_pending_positions(&self, core: &State) -> Result<(), Difference> {
        let model = &self.model;
        for queue in model.queues.values().filter(|it| it.has_positions()) {
            let numbers = 0..100;
            let pending = numbers.clone();
            let pending =
                Vec::from_iter(pending.filter(|it| model.has_pending(queue.id, Some(*it))));
            let listed = core.pending_positions(queue.id);
            let listed = listed.take_while(|it| numbers.contains(it));
            equal("pending positions", &pending, &listed.collect())?;
            let asked = numbers.filter(|it| core.has_pending_position(queue.id, *it));
            equal("pending position", &pending, &asked.collect())?;
        }
        Ok(())
    }

    /// A cluster that is restored from a backup of this one has the streams that an abort of all transactions leaves.
    fn compare_take_over(&self) -> Result<(), Difference> {
        // The restore also fails all leases, which may send letters to streams. The model does not follow that.
        let may_send_letters = |queue: &Queue| {
            queue.settings.dead_letter.is_some() && queue.messages.iter().any(Message::is_leased)
        };
        if self.model.open_transactions().is_empty()
            || self.model.queues.values().any(may_send_letters)
        {
            return Ok(());
        }
        let mut model = self.model.clone();
        model.take_over_transactions();
        let restored = |rows| State::restore(rows).map_err(|it| format!("not restored: {it:?}"));
        let mut core = restored(self.core.rows())?;
        core.take_over(99, 98)
            .map_err(|halt| format!("not taken over: {halt:?}"))?;
        let core = restored(core.rows())?;
        equal("ids after a take-over", &0, &core.transactional_count())?;
        for queue in self.model.queues.values() {
            let (there, view) = (model.queues.get(&queue.id), core.queue_by_id(queue.id));
            let what = || format!("`{}` after a take-over", queue.name);
            if queue.has_positions() {
                equal_in(what, &there.is_some(), &view.is_some())?;
            } else if queue.stream.is_some() {
                let stream = there.and_then(|it| model.stream_view(it));
                equal_in(what, &stream, &view.and_then(|it| it.stream))?;
            }
        }
        Ok(())
    }

    /// Whoever asks what a removal would do now is told what it does.
    pub(super) fn compare_removal(&self, c: &RemoveRecords) -> Result<(), Difference> {
        if check_ranges(&c.ranges).is_err() {
            return Ok(());
        }
        let model = self.model.removable(c).unwrap_or_default().len() as u64;
        let core = self.core.would_remove(c);
        equal_in(|| format!("preview of {c:?}"), &model, &core)
    }

    /// Which offsets of a stream are gaps, and whether the leader looks after it.
    pub(super) fn compare_gaps(&self, queue: &Queue) -> Result<(), Difference> {
        let (stream, id) = (self.model.stream(queue.id), queue.id);
        let offsets = (stream.first.0..=stream.end.0).map(Offset);
        let live = offsets.filter(|at| self.core.is_live(id, *at));
        let kept = Vec::from_iter(stream.kept.iter().map(|m| m.offset));
        equal("live offsets", &kept, &live.collect())?;
        let is_cleaned = queue.settings.compact || queue.settings.max_partition_bytes.is_some();
        for core in [&self.core, &self.restored] {
            let is_listed = core.cleaned_streams().any(|it| it == id);
            equal("cleaned stream", &is_cleaned, &is_listed)?;
        }
        let later = self.model.wall_now.plus_ms(limits::COMPACTION_HEAD_MS_MIN);
        equal(
            "due compaction after a restore",
            &self.restored.due_compaction(id, later),
            &self.core.due_compaction(id, later),
        )
    }
}
