//! An idempotent producer: its epochs, and what it stored last.

use alloc::vec::Vec;

use crate::collections::tracked::Tracked;
use crate::data::id::{MessageId, ProducerId, WallTime};
use crate::data::limits;
use crate::data::row::{Landmark, ProducerRow, Remembered};

const LANDMARKS: u64 = limits::PRODUCER_LANDMARKS as u64;

/// The placeholder for a message that is not remembered.
const FORGOTTEN: Remembered = Remembered {
    digest: 0,
    message_id: MessageId(0),
};

/// An idempotent producer: its stored row, and the digests and ids of its recent messages, in chunks.
pub(crate) struct Producer {
    pub(crate) row: ProducerRow,
    /// Sequence `s` is entry `(s - 1) % PRODUCER_CHUNK` of chunk `(s - 1) / PRODUCER_CHUNK`.
    pub(crate) chunks: Tracked<u64, Vec<Remembered>>,
}

/// Rounds `now` down to the precision with which a producer's last use is stored.
pub(crate) fn rounded_use(now: WallTime) -> WallTime {
    WallTime(now.0 - now.0 % limits::PRODUCER_USE_STEP_MS)
}

/// When a producer that was last used at `used_at` is forgotten.
pub(crate) fn forgotten_at(used_at: WallTime) -> WallTime {
    let step = used_at.0.saturating_add(limits::PRODUCER_USE_STEP_MS);
    WallTime(step.saturating_add(limits::PRODUCER_IDLE_MS))
}

/// How many stored messages each producer may remember, given the total number of producers.
pub(crate) fn window(producers: usize) -> u64 {
    let fair = limits::PRODUCER_WINDOWS_TOTAL / producers.max(1);
    fair.clamp(limits::PRODUCER_WINDOW_MIN, limits::PRODUCER_WINDOW_MAX) as u64
}

fn place(sequence: u64) -> (u64, usize) {
    let from_0 = sequence.saturating_sub(1);
    let chunk = from_0 / limits::PRODUCER_CHUNK;
    (chunk, (from_0 % limits::PRODUCER_CHUNK) as usize)
}

impl Producer {
    pub(crate) fn new(row: ProducerRow) -> Self {
        Self {
            row,
            chunks: Tracked::default(),
        }
    }

    /// The epoch that the `OpenProducer` request with this `fresh_id` opened, if it is still remembered.
    /// For the first epoch, `fresh_id` is the producer's own id.
    pub(crate) fn opened_by(&self, fresh_id: ProducerId) -> Option<u32> {
        let found = self.row.openers.iter().find(|(id, _)| *id == fresh_id);
        found.map(|(_, epoch)| *epoch)
    }

    /// Records that the request with this `fresh_id` opened the current epoch.
    pub(crate) fn note_opener(&mut self, fresh_id: ProducerId) {
        self.row.openers.push((fresh_id, self.row.epoch));
        if self.row.openers.len() > limits::PRODUCER_OPENERS_MAX {
            self.row.openers.remove(0);
        }
    }

    /// The digest and id of the message with this sequence, if remembered. For an old message kept as a landmark, only the digest is known.
    pub(crate) fn remembered(&self, sequence: u64) -> Option<Remembered> {
        if sequence >= self.row.first_remembered {
            let (chunk, entry) = place(sequence);
            return self.chunks.get(&chunk)?.get(entry).copied();
        }
        let mut landmarks = self.row.landmarks.iter();
        let landmark = landmarks.find(|landmark| landmark.sequence == sequence)?;
        Some(Remembered {
            digest: landmark.digest,
            message_id: MessageId(0),
        })
    }

    /// Given the digests of the next messages, permanently keeps those that are among the producer's first `LANDMARKS` messages.
    pub(crate) fn set_landmarks(&mut self, digests: &[u64]) {
        let firsts = (self.row.last_sequence.saturating_add(1)..).zip(digests);
        let firsts = firsts.take_while(|(sequence, _)| *sequence <= LANDMARKS);
        let landmarks = firsts.map(|(sequence, digest)| Landmark {
            sequence,
            digest: *digest,
        });
        self.row.landmarks.extend(landmarks);
    }

    /// Shrinks an idle producer: forgets which requests opened its epochs, and its messages, except for the first and last few digests.
    pub(crate) fn rest(&mut self) {
        let end = self.row.last_sequence.saturating_add(1);
        let last = end.saturating_sub(LANDMARKS).max(1);
        let landmarks = &mut self.row.landmarks;
        landmarks.retain(|landmark| landmark.sequence <= LANDMARKS || landmark.sequence >= last);
        // Check the producer's first messages too: state version 1 stored them without recording landmarks.
        let first = 1..last.min(LANDMARKS.saturating_add(1));
        for sequence in first.chain(last..end) {
            let landmarks = &self.row.landmarks;
            let is_there = landmarks
                .iter()
                .any(|landmark| landmark.sequence == sequence);
            if let Some(Remembered { digest, .. }) = self.remembered(sequence).filter(|_| !is_there)
            {
                self.row.landmarks.push(Landmark { sequence, digest });
            }
        }
        while let Some(chunk) = self.chunks.first().map(|(chunk, _)| *chunk) {
            self.chunks.remove(&chunk);
        }
        self.row.first_remembered = end;
        self.row.openers.clear();
        self.row.rests = true;
    }

    /// Stores the next messages in sequence.
    pub(crate) fn store(&mut self, digests: &[u64], first_id: MessageId) {
        let mut rest = digests;
        let mut id = first_id.0;
        while !rest.is_empty() {
            let (chunk, entry) = place(self.row.last_sequence.saturating_add(1));
            let left = (limits::PRODUCER_CHUNK as usize).saturating_sub(entry);
            let (fitting, later) = rest.split_at(left.min(rest.len()));
            let remembered = fitting.iter().zip(0_u64..).map(|(digest, k)| Remembered {
                digest: *digest,
                message_id: MessageId(id.saturating_add(k)),
            });
            match self.chunks.get_mut(&chunk) {
                Some(entries) => entries.extend(remembered),
                None => {
                    // Pad the chunk with placeholders for its earlier messages, which were forgotten while the producer was idle.
                    let forgotten = core::iter::repeat_n(FORGOTTEN, entry);
                    let entries = forgotten.chain(remembered).collect();
                    self.chunks.insert(chunk, entries);
                }
            }
            let count = fitting.len() as u64;
            self.row.last_sequence = self.row.last_sequence.saturating_add(count);
            id = id.saturating_add(count);
            rest = later;
        }
    }

    /// Keeps the last `window` stored messages, and those that share a row with them.
    pub(crate) fn trim(&mut self, window: u64) {
        let next = self.row.last_sequence.saturating_add(1);
        let first = next.saturating_sub(window).max(1);
        self.row.first_remembered = self.row.first_remembered.max(first);
        let (oldest, _) = place(self.row.first_remembered);
        while let Some((chunk, _)) = self.chunks.first()
            && *chunk < oldest
        {
            let chunk = *chunk;
            self.chunks.remove(&chunk);
        }
    }
}
