//! One compaction of a stream, in rounds as Kafka's cleaner has them.
//!
//! A round reads the messages that are not compacted yet, and notes the last one of each key, until its map is full. It then reads the
//! earlier messages, and removes those whose key is in the map. Last, it removes what it read first, except for the noted ones.

use std::ops::Range;
use std::time::Duration;

use siphasher::sip128::SipHasher13;
use ticketrail_core::command::{NoteCompaction, RecordRange, RemovalCause};
use ticketrail_core::{BodyRef, Command, DueCompaction, Offset, PartitionRun, Position, QueueId};
use ticketrail_proto::batch::{Records, UNPACKED_BYTES_MAX, key_of, value_of};
use ticketrail_proto::error::{Problem, Reason};
use ticketrail_proto::stored::decode_message;
use tokio::task::yield_now;
use tokio::time::Instant;

use super::STEP_TIME_MAX;
use super::removals::Removals;
use super::round::{Keyed, Round};
use super::scan::Scan;
use crate::bodies::{Bodies, Entry, NotRead, with_records};
use crate::log::Log;

/// The keys at which a round stops reading. With those of one more batch, its map has 41 MiB.
const ROUND_KEYS_MAX: usize = 650_000;
/// How many bytes of messages are read before other tasks get a turn.
const TURN_BYTES: u64 = 256 << 10;

pub(super) struct Compaction<'a> {
    log: &'a Log,
    bodies: &'a Bodies,
    stream: QueueId,
    hasher: SipHasher13,
    removals: Removals<'a>,
    /// The entry that was read last, with its index.
    last_entry: Option<(u64, Entry)>,
    /// The keys of the batch that was read last, with their items. A batch with gaps has many runs.
    last_batch: Option<(Position, Vec<(u32, Keyed)>)>,
    bytes_in_turn: u64,
    rereading_time: Duration,
}

impl<'a> Compaction<'a> {
    pub(super) fn new(log: &'a Log, bodies: &'a Bodies, stream: QueueId, secret: u128) -> Self {
        Self {
            log,
            bodies,
            stream,
            hasher: SipHasher13::new_with_key(&secret.to_le_bytes()),
            removals: Removals::new(log, stream, RemovalCause::Compaction),
            last_entry: None,
            last_batch: None,
            bytes_in_turn: 0,
            rereading_time: Duration::ZERO,
        }
    }

    /// How long it took to read the messages that were compacted before.
    pub(super) fn rereading_time(&self) -> Duration {
        self.rereading_time
    }

    pub(super) async fn run(&mut self, due: DueCompaction) -> Result<(), Problem> {
        let (began, mut from) = (Instant::now(), due.revisit.map_or(due.from, |_| Offset(0)));
        let expired_below = due.revisit.map_or(Offset(0), |(below, _)| below);
        loop {
            let (mut round, below) = self.note_last(from..due.below).await?;
            let rereading_since = Instant::now();
            self.remove_replaced(from, &mut round).await?;
            self.rereading_time = match due.revisit {
                Some(_) => began.elapsed(),
                None => rereading_since.elapsed(),
            };
            let (kept, has_tombstones) = round.kept(expired_below);
            self.remove_others(from..below, &kept).await?;
            self.removals.has_leftovers |= has_tombstones;
            let is_done = below == due.below;
            let note = Command::NoteCompaction(NoteCompaction {
                stream: self.stream,
                below,
                revisited: due.revisit.filter(|_| is_done).map(|(_, since)| since),
                has_leftovers: self.removals.has_leftovers,
            });
            (self.log.submit(&note, Instant::now() + STEP_TIME_MAX)).await?;
            if is_done {
                return Ok(());
            }
            from = below;
        }
    }

    /// Also returns the offset up to which it has read.
    async fn note_last(&mut self, offsets: Range<Offset>) -> Result<(Round, Offset), Problem> {
        let (mut round, end) = (Round::default(), offsets.end);
        let mut scan = Scan::new(self.log, self.stream, offsets).await;
        while let Some((partition, run)) = scan.next().await {
            if round.keys() >= ROUND_KEYS_MAX {
                return Ok((round, run.stream_offset));
            }
            let offsets = (run.stream_offset.0..).map(Offset);
            for (at, keyed) in offsets.zip(self.read(run).await?) {
                round.note(partition, at, keyed, run.is_batch);
            }
        }
        Ok((round, end))
    }

    /// Removes the messages below an offset whose keys the round has.
    async fn remove_replaced(&mut self, below: Offset, round: &mut Round) -> Result<(), Problem> {
        let mut scan = Scan::new(self.log, self.stream, Offset(0)..below).await;
        while let Some((partition, run)) = scan.next().await {
            let keys = self.read(run).await?;
            let unreplaced = (0..)
                .zip(keys)
                .filter(|(_, it)| !round.replaces(partition, *it));
            let kept: Vec<_> = unreplaced.map(|(k, _)| run.stream_offset.plus(k)).collect();
            self.remove_all_but(partition, run, &kept).await?;
        }
        Ok(())
    }

    /// Removes the messages at these offsets, except those that are `kept`.
    async fn remove_others(
        &mut self,
        offsets: Range<Offset>,
        kept: &[Offset],
    ) -> Result<(), Problem> {
        let mut scan = Scan::new(self.log, self.stream, offsets).await;
        while let Some((partition, run)) = scan.next().await {
            let [from, to] = [0, run.count]
                .map(|k| kept.partition_point(|at| *at < run.stream_offset.plus(k.into())));
            self.remove_all_but(partition, run, &kept[from..to]).await?;
        }
        self.removals.flush().await
    }

    /// `kept` has ascending offsets of the run.
    async fn remove_all_but(
        &mut self,
        partition: u32,
        run: PartitionRun,
        kept: &[Offset],
    ) -> Result<(), Problem> {
        let mut from = 0;
        for k in 0..=kept.len() {
            let to = kept
                .get(k)
                .map_or(run.count, |at| (at.0 - run.stream_offset.0) as u32);
            let range = RecordRange {
                partition,
                offset: run.offset + u64::from(from),
                count: to - from,
            };
            self.removals.add(range).await?;
            from = to + 1;
        }
        Ok(())
    }

    /// The keys of all messages of a run, or none if they are deleted. Whatever is not noted gets removed, so any doubt is an error.
    async fn read(&mut self, run: PartitionRun) -> Result<Vec<Keyed>, Problem> {
        let Some(body) = run.body else {
            return Ok(Vec::new());
        };
        self.bytes_in_turn += run.bytes;
        if self.bytes_in_turn >= TURN_BYTES {
            self.bytes_in_turn = 0;
            yield_now().await;
        }
        let keys = match run.is_batch {
            true => self.read_records(body, run.count).await,
            false => self.read_messages(body, run.count).await,
        };
        keys.map_err(|why| match self.bodies.are_live(self.stream, run) {
            true => why.into_problem(),
            false => Problem::new(
                Reason::MessageNotFound,
                "retention has removed a message meanwhile",
            ),
        })
    }

    async fn read_records(&mut self, body: BodyRef, count: u32) -> Result<Vec<Keyed>, NotRead> {
        let (at, index, hasher) = (body.position, body.position.index, self.hasher);
        let missing = || NotRead::unreadable(index, "no such record in the entry");
        if self.last_batch.as_ref().is_none_or(|(last, _)| *last != at) {
            let entry = self.entry(body, count).await?;
            let (_, batch) = entry.messages.batch(at.place).ok_or_else(missing)?;
            let read = move |records: &Records| {
                let mut all = Vec::new();
                records.each(|it| all.push((it.item, Keyed::new(hasher, it.key, it.value))))?;
                Ok(all)
            };
            let all = with_records(&self.log.replica, &batch, UNPACKED_BYTES_MAX, read).await;
            let all = all.ok_or(NotRead::Late)?;
            self.last_batch = Some((at, all.map_err(|why| NotRead::unreadable(index, why))?));
        }
        let all = self.last_batch.as_ref().map_or(&[][..], |(_, all)| all);
        let [from, to] = [0, count].map(|k| all.partition_point(|(item, _)| *item < body.item + k));
        match to - from == count as usize {
            true => Ok(all[from..to].iter().map(|(_, keyed)| *keyed).collect()),
            false => Err(missing()),
        }
    }

    async fn read_messages(&mut self, body: BodyRef, count: u32) -> Result<Vec<Keyed>, NotRead> {
        let index = body.position.index;
        let mut entry = self.entry(body, count).await?;
        // A dead letter can be a record of another stream's batch.
        if !entry.covers(body, count) {
            let until = Instant::now() + STEP_TIME_MAX;
            entry = self.bodies.read(body, count, until).await?;
        }
        let read = |item| {
            let stored = entry.messages.get(body.position.place, item);
            let stored =
                stored.ok_or_else(|| NotRead::unreadable(index, "no such message in the entry"))?;
            let message = decode_message(stored.message.clone());
            let message = message.map_err(|why| NotRead::unreadable(index, why))?;
            Ok(Keyed::new(
                self.hasher,
                key_of(&message),
                value_of(&message),
            ))
        };
        (body.item..body.item + count).map(read).collect()
    }

    async fn entry(&mut self, body: BodyRef, count: u32) -> Result<Entry, NotRead> {
        let index = body.position.index;
        if let Some((last, entry)) = &self.last_entry
            && *last == index
            && entry.has(body, count)
        {
            return Ok(entry.clone());
        }
        let entry = (self
            .bodies
            .read_stored(body, count, Instant::now() + STEP_TIME_MAX))
        .await?;
        Ok(self.last_entry.insert((index, entry)).1.clone())
    }
}
