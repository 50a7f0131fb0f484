//! The status of each message, and the schedules, held against the model.

use std::collections::{BTreeMap, BTreeSet};

use ticketrail_core::{
    DeliveryStatus, MessageId, MovedTo, OccurrenceOutcome, Offset, ScheduleName, Search,
    SkipReason, Stage, StatusKey, UserId,
};

use super::super::state::Queue;
use super::{Difference, Pair, equal, equal_in};

/// Of a queue with more messages and records, about so many are looked at, spread evenly. Only scenes and heavy episodes have such queues.
const LOOKS_MAX: usize = 300;

impl Pair {
    /// What is cheap, after every entry.
    pub(super) fn compare_schedules(&self) -> Result<(), Difference> {
        let (model, core) = (&self.model.schedules, &self.core);
        let paused = model.values().filter(|row| row.paused).count();
        equal("schedules", &(model.len(), paused), &core.schedule_counts())?;
        for (name, row) in model {
            equal_in(|| format!("{name:?}"), &Ok(row), &core.schedule(name))?;
        }
        let running = || model.iter().filter(|(_, row)| !row.paused);
        let due = running().filter_map(|(name, row)| Some((row.next?, name.clone())));
        let by_time: Vec<_> = core.schedules_by_time().cloned().collect();
        equal(
            "due schedules",
            &Vec::from_iter(BTreeSet::from_iter(due)),
            &by_time,
        )?;
        let failing = running().filter(|(_, row)| {
            use SkipReason::{Missed, Overlap, Paused};
            let mut outcomes = row.history.iter().map(|record| record.outcome);
            let attempt = outcomes
                .rfind(|it| !matches!(it, OccurrenceOutcome::Skipped(Missed | Paused | Overlap)));
            matches!(attempt, Some(OccurrenceOutcome::Skipped(_)))
        });
        let failing: Vec<&ScheduleName> = failing.map(|(name, _)| name).collect();
        equal(
            "failing schedules",
            &failing,
            &core.failing_schedules().collect(),
        )
    }

    pub(super) fn compare_statuses(&mut self) -> Result<(), Difference> {
        self.check_done_stays_done()?;
        for queue in self.model.queues.values().filter(|q| q.is_work_queue()) {
            let offsets = queue.messages.iter().map(|m| m.offset);
            let mut offsets: BTreeSet<_> = offsets.chain(queue.records.keys().copied()).collect();
            offsets.extend([Offset(0), queue.end()]);
            for offset in some_of(offsets) {
                if let Some(stage) = self.compare_status(queue, offset)? {
                    self.coverage.see_stage(&stage);
                    if matches!(stage, Stage::Done { .. }) && !has_come_back(queue, offset) {
                        self.done.insert((queue.id, offset), stage);
                    }
                }
            }
            self.compare_searches(queue)?;
        }
        Ok(())
    }

    /// A message that the core has shown as done stays so, with its result, until it is forgotten. This needs no model.
    fn check_done_stays_done(&mut self) -> Result<(), Difference> {
        for ((queue, offset), before) in std::mem::take(&mut self.done) {
            let now = self.core.status(MovedTo { queue, offset });
            if let Some(now) = now.map(|it| it.stage).filter(|now| *now != Stage::Gone) {
                equal("status after done", &before, &now)?;
                self.coverage.add("check", "done stays done", 1);
                self.done.insert((queue, offset), now);
            }
        }
        Ok(())
    }

    fn compare_status(&self, queue: &Queue, offset: Offset) -> Result<Option<Stage>, Difference> {
        let record = queue.records.get(&offset);
        let place = MovedTo {
            queue: queue.id,
            offset,
        };
        let status = self.model.status(place);
        for core in [&self.core, &self.restored] {
            equal_in(
                || format!("status of {place:?}"),
                &status,
                &core.status(place),
            )?;
        }
        let for_worker = DeliveryStatus {
            keeps_result: queue.retention_ms(offset) > 0,
            cancel_requested: queue.is_cancelled(offset),
            progress: record.and_then(|record| record.progress.clone()),
        };
        let core = self.core.delivery_status(queue.id, offset);
        equal_in(|| format!("delivery of {place:?}"), &for_worker, &core)?;
        for user in (0..4).map(UserId) {
            let model = record.is_some_and(|record| record.publishers.contains(&user));
            let core = self.core.is_published_by(place, user);
            equal_in(
                || format!("{user:?} as publisher of {place:?}"),
                &model,
                &core,
            )?;
        }
        Ok(status.map(|status| status.stage))
    }

    /// Searches for each id that a queue knows, and for some that it does not.
    fn compare_searches(&self, queue: &Queue) -> Result<(), Difference> {
        let newest = queue.records.iter().map(|(at, record)| (record.id, *at));
        let newest: BTreeMap<MessageId, Offset> = newest.collect();
        let present: BTreeSet<MessageId> = queue.messages.iter().map(|m| m.id).collect();
        let last = self.model.last_message;
        let search = |key| {
            let mut found = Search::Unfinished(Offset(0));
            while let Search::Unfinished(from) = found {
                found = self.core.find_message(queue.id, key, from);
            }
            found
        };
        let expected = |id: MessageId, found: Search| match (newest.get(&id), found) {
            (Some(at), _) => Search::Found(*at),
            // Of several copies without a record, any will do.
            (None, Search::Found(at)) if queue.message(at).is_some_and(|m| m.id == id) => found,
            _ if present.contains(&id) => Search::Found(Offset(u64::MAX)),
            _ if id.0 == 0 || id.0 > last || queue.records.len() as u64 == queue.next_offset => {
                Search::NeverPublished
            }
            _ => Search::Gone(id),
        };
        let others = [0, 1, last / 2, last, last + 1].map(MessageId);
        let ids = newest.keys().chain(&present).chain(&others).copied();
        for id in some_of(ids.collect()) {
            let found = search(StatusKey::Id(id));
            let what = || format!("search for {id} in `{}`", queue.name);
            equal_in(what, &expected(id, found), &found)?;
        }
        let remembered: BTreeMap<_, _> = queue.deduplication_ids().collect();
        let recorded = queue.records.values().filter_map(|it| it.deduplication_id);
        for hash in some_of(recorded.chain(remembered.keys().copied()).collect()) {
            let (found, id) = (
                search(StatusKey::DeduplicationId(hash)),
                remembered.get(&hash),
            );
            let model = match queue.newest_with(hash) {
                Some(at) if Some(&queue.records[&at].id) >= id => Search::Found(at),
                _ => expected(*id.expect("it is recorded or remembered"), found),
            };
            equal_in(|| format!("search for {hash:?}"), &model, &found)?;
        }
        Ok(())
    }
}

fn some_of<T>(all: BTreeSet<T>) -> impl Iterator<Item = T> {
    let step = all.len() / LOOKS_MAX + 1;
    all.into_iter().step_by(step)
}

/// Whether the queue has a newer record of the same message. A search finds only that one, so no client sees the status at this offset.
fn has_come_back(queue: &Queue, offset: Offset) -> bool {
    let mut ids = queue.records.range(offset..).map(|(_, record)| record.id);
    ids.next().is_some_and(|own| ids.any(|id| id == own))
}
