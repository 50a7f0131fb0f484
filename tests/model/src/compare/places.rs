//! What is read by place: elements of lists, ranges of streams, and the messages of named consumers.

use ticketrail_core::{End, Located, Offset, SessionId, TimedOffset};

use super::super::state::{Message, Queue};
use super::{Difference, Pair, equal};

/// How many at a time, as somebody who turns pages.
const PAGE: usize = 3;

impl Pair {
    pub(super) fn compare_places(&self, queue: &Queue) -> Result<(), Difference> {
        let compared = self
            .compare_elements(queue)
            .and(self.compare_ranges(queue))
            .and(self.compare_pending(queue));
        compared.map_err(|difference| format!("in `{}`: {difference}", queue.name))
    }

    fn compare_elements(&self, queue: &Queue) -> Result<(), Difference> {
        for (start, stop, max) in [
            (0, -1, usize::MAX),
            (2, -3, PAGE),
            (-4, 7, PAGE),
            (i64::MIN, 1, PAGE),
        ] {
            let model = located(queue.elements_at(start, stop), max);
            equal(
                "elements",
                &model,
                &self.core.elements(queue.id, start, stop, max),
            )?;
        }
        let (mut all, entrance) = (queue.elements(), queue.entrance.unwrap_or(End::Right));
        let side = |m: &Message| match m.is_put_back() {
            true => entrance.opposite(),
            false => entrance,
        };
        for end in [End::Left, End::Right] {
            for skipped in [0, all.len() / 2] {
                let after = all[..skipped].last().map(|m| (side(m), m.offset));
                let page = all[skipped..].iter().take(PAGE);
                let model = Vec::from_iter(page.map(|m| (side(m), m.located())));
                equal(
                    "elements from an end",
                    &model,
                    &self.core.elements_from(queue.id, end, after, PAGE),
                )?;
            }
            all.reverse();
        }
        Ok(())
    }

    fn compare_ranges(&self, queue: &Queue) -> Result<(), Difference> {
        let kept = queue.kept();
        let at = |place: usize| {
            kept.get(place)
                .map(Message::timed_offset)
                .unwrap_or_default()
        };
        for range in [
            TimedOffset::default()..=TimedOffset::MAX,
            at(kept.len() / 3)..=at(kept.len() / 2),
        ] {
            let within = queue
                .undeleted()
                .filter(|m| range.contains(&m.timed_offset()));
            let within: Vec<&Message> = within.collect();
            let core = |is_reversed, max| {
                self.core
                    .stream_range(queue.id, range.clone(), is_reversed, max)
            };
            equal(
                "last of a range",
                &located(within.iter().rev().copied(), PAGE),
                &core(true, PAGE),
            )?;
            equal(
                "range",
                &located(within, usize::MAX),
                &core(false, usize::MAX),
            )?;
        }
        if let Some(stream) = &queue.stream {
            let mut time = stream.last_cut.unwrap_or_default();
            for offset in (stream.first.0..stream.readable_end().0).map(Offset) {
                time = stream.message(offset).map_or(time, |m| m.published_at);
                let core = self.core.timed_offset_before(queue.id, offset.plus(1));
                equal(
                    "place before an offset",
                    &Some(TimedOffset { time, offset }),
                    &core,
                )?;
            }
        }
        for m in kept {
            let core = self.core.is_deleted(queue.id, m.offset);
            equal("deleted", &self.model.is_deleted(queue.id, m.offset), &core)?;
        }
        Ok(())
    }

    fn compare_pending(&self, queue: &Queue) -> Result<(), Difference> {
        let model = &self.model;
        let sessions = model.sessions_on(queue.id).into_iter();
        let view =
            |id: SessionId| Some((model.named.get(&id)?, id, queue.held_by(id).len() as u64));
        let mut named: Vec<_> = sessions.filter_map(view).collect();
        named.sort_by_key(|(named, ..)| &named.name);
        let core = self.core.named_consumers(queue.id);
        equal(
            "named consumers",
            &named,
            &core.map(|v| (v.named, v.session, v.held)).collect(),
        )?;

        let pending: Vec<&Message> = queue
            .messages
            .iter()
            .filter(|m| model.is_pending(m))
            .collect();
        equal(
            "last pending",
            &pending.last().map(|m| m.timed_offset()),
            &self.core.last_pending(queue.id),
        )?;
        let middle = pending
            .get(pending.len() / 2)
            .map(|m| m.timed_offset())
            .unwrap_or_default();
        let own = named.iter().map(|(_, id, _)| (Some(*id), middle));
        for (consumer, from) in own.chain([(None, TimedOffset::default())]) {
            let wanted = pending.iter().filter(|m| {
                m.timed_offset() >= from && (consumer.is_none() || m.holder() == consumer)
            });
            let wanted = wanted.map(|m| {
                let name = &*model.named[&m.holder().expect("it is pending")].name;
                (
                    m.timed_offset(),
                    name,
                    m.granted_at.unwrap_or_default(),
                    m.deliveries,
                )
            });
            let core = self.core.pending(queue.id, consumer, from);
            let core = core.map(|v| (v.at, v.consumer, v.granted_at, v.delivery_count));
            equal("pending", &Vec::from_iter(wanted), &core.collect())?;
        }
        Ok(())
    }
}

fn located<'a>(messages: impl IntoIterator<Item = &'a Message>, max: usize) -> Vec<Located> {
    messages
        .into_iter()
        .take(max)
        .map(Message::located)
        .collect()
}
