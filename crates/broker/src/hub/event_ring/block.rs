//! A few thousand events in a row, with their texts.

use std::net::SocketAddr;

use ticketrail_core::{DeathReason, FailureKind, MessageId, Offset, QueueId, Traced, WallTime};
use xxhash_rust::xxh3::xxh3_64;

/// Events of a full block. Going through them takes some microseconds.
pub(super) const BLOCK_EVENTS: usize = 4_096;
/// Notes that are recognised when they come again. Two with the same hash push each other out, which costs only memory.
const RECENT_NOTES: usize = 1_024;

// An event has at most one note. The size of an event leaves a quarter of the ring's bytes for texts.
const _: () = assert!(BLOCK_EVENTS <= u16::MAX as usize && size_of::<Event>() <= 48);

/// A few thousand consecutive events, with their texts.
#[derive(Clone, Debug, Default)]
pub(crate) struct Block {
    began: WallTime,
    events: Vec<Event>,
    notes: Vec<Note>,
    /// The texts of all notes, in their order.
    texts: String,
}

/// The block that takes new events.
pub(super) struct OpenBlock {
    pub(super) block: Block,
    /// Notes by their hashes. A slot may be of an earlier block, so each hit is compared.
    recent: [NoteId; RECENT_NOTES],
}

/// Something that happened to neighbouring messages of a queue.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Event {
    pub(crate) queue: QueueId,
    pub(crate) first_offset: Offset,
    /// 0 if the trace does not contain it.
    first_message_id: MessageId,
    pub(crate) count: u32,
    since_began_ms: u32,
    pub(crate) what: EventKind,
}

/// [`ticketrail_core::Happened`], as it is kept.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum EventKind {
    /// With the delivery count, and the consumer's name and address.
    Delivered(u32, NoteId),
    Acknowledged,
    /// With the consumer's reason.
    Failed(FailureKind, NoteId),
    Released,
    Parked(DeathReason),
    DeadLettered(DeathReason, QueueId),
    Dropped(DeathReason),
    Moved(QueueId),
    Deleted,
    /// With the id of the correction, and the hash of the old body.
    Replaced(MessageId, NoteId),
}

/// The place of a note in its block.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct NoteId(u16);

/// A text, and perhaps an address.
#[derive(Clone, Copy, Debug)]
struct Note {
    from: u32,
    to: u32,
    client: Option<SocketAddr>,
}

impl Block {
    /// The oldest first.
    pub(crate) fn events(&self) -> &[Event] {
        &self.events
    }

    pub(crate) fn time_of(&self, event: &Event) -> WallTime {
        self.began.plus_ms(event.since_began_ms.into())
    }

    /// The text and the address of a note.
    pub(crate) fn note(&self, id: NoteId) -> Option<(&str, Option<SocketAddr>)> {
        let note = self.notes.get(usize::from(id.0))?;
        let text = self.texts.get(note.from as usize..note.to as usize)?;
        Some((text, note.client))
    }

    /// The memory that it takes.
    pub(super) fn bytes(&self) -> usize {
        let events = self.events.capacity() * size_of::<Event>();
        let notes = self.notes.capacity() * size_of::<Note>();
        size_of::<Self>() + events + notes + self.texts.capacity()
    }
}

impl Event {
    /// The offset of a message, if the event names it by its id.
    pub(crate) fn offset_of(&self, message: MessageId) -> Option<Offset> {
        let nth = message.0.checked_sub(self.first_message_id.0)?;
        let is_named = nth < u64::from(self.count) && self.has_ids();
        is_named.then(|| self.first_offset.plus(nth))
    }

    /// Whether the event has the ids of its messages.
    pub(crate) fn has_ids(&self) -> bool {
        self.first_message_id.0 != 0
    }
}

impl Default for OpenBlock {
    fn default() -> Self {
        Self {
            block: Block::default(),
            recent: [NoteId::default(); RECENT_NOTES],
        }
    }
}

impl OpenBlock {
    /// Whether it can take an event of this time.
    pub(super) fn takes(&self, now: WallTime) -> bool {
        let Block { began, events, .. } = &self.block;
        let is_near = now.0.saturating_sub(began.0) <= u64::from(u32::MAX);
        events.is_empty() || (events.len() < BLOCK_EVENTS && is_near)
    }

    /// Keeps a text and an address for the next event.
    pub(super) fn note(&mut self, text: &str, client: Option<SocketAddr>) -> NoteId {
        let hash = xxh3_64(text.as_bytes()) ^ u64::from(client.map_or(0, |client| client.port()));
        let (slot, block) = (
            &mut self.recent[hash as usize % RECENT_NOTES],
            &mut self.block,
        );
        if block.note(*slot) != Some((text, client)) {
            *slot = NoteId(block.notes.len() as u16);
            let from = block.texts.len() as u32;
            block.texts.push_str(text);
            let to = block.texts.len() as u32;
            block.notes.push(Note { from, to, client });
        }
        *slot
    }

    /// Adds an event that it [takes](Self::takes).
    pub(super) fn push(&mut self, now: WallTime, traced: &Traced, what: EventKind) {
        let block = &mut self.block;
        if block.events.is_empty() {
            block.began = now;
            block.events.reserve_exact(BLOCK_EVENTS);
        }
        block.events.push(Event {
            queue: traced.queue,
            first_offset: traced.first_offset,
            first_message_id: traced.first_message_id.unwrap_or_default(),
            count: traced.count,
            since_began_ms: now.0.saturating_sub(block.began.0) as u32,
            what,
        });
    }

    /// Returns the block, and begins an empty one.
    pub(super) fn seal(&mut self) -> Block {
        let mut block = std::mem::take(&mut self.block);
        block.events.shrink_to_fit();
        block.notes.shrink_to_fit();
        block.texts.shrink_to_fit();
        block
    }
}
