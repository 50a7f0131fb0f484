//! A block of the event ring: a few thousand consecutive message events, with their texts.

use std::net::SocketAddr;

use ticketrail_core::{
    DeathReason, FailureKind, MessageId, MovedTo, Offset, QueueId, Traced, WallTime,
};
use xxhash_rust::xxh3::xxh3_64;

/// The number of events in a full block. Scanning a block takes a few microseconds.
pub(super) const BLOCK_EVENTS: usize = 4_096;
/// The number of slots in the hash table that deduplicates event texts. A collision only means that a text is stored twice.
const RECENT_NOTES: usize = 1_024;

// Note ids must fit into a `u16` (at most one note per event), and events must be small enough to leave a quarter of the ring for texts.
const _: () = assert!(BLOCK_EVENTS <= u16::MAX as usize && size_of::<Event>() <= 48);

/// A few thousand consecutive events, with their texts.
#[derive(Clone, Debug, Default)]
pub(crate) struct Block {
    began: WallTime,
    events: Vec<Event>,
    notes: Vec<Note>,
    /// The texts of all notes, concatenated in order.
    texts: String,
}

/// The block that takes new events.
pub(super) struct OpenBlock {
    pub(super) block: Block,
    /// Recent notes by hash, for deduplication. A slot may be left over from an earlier block, so each hit is verified.
    recent: [NoteId; RECENT_NOTES],
}

/// Something that happened to neighbouring messages of a queue.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Event {
    pub(crate) queue: QueueId,
    pub(crate) first_offset: Offset,
    /// The id of the first message; 0 if the entry's trace did not include it.
    first_message_id: MessageId,
    pub(crate) count: u32,
    since_began_ms: u32,
    pub(crate) what: EventKind,
}

/// The compact form of [`ticketrail_core::Happened`] that the ring stores.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum EventKind {
    /// A delivery: (delivery count, note with the consumer's name and address).
    Delivered(u32, NoteId),
    Acknowledged,
    /// A failed delivery: (kind of failure, note with the consumer's reason).
    Failed(FailureKind, NoteId),
    Released,
    Parked(DeathReason),
    DeadLettered(DeathReason, QueueId),
    Dropped(DeathReason),
    Moved(QueueId),
    Deleted,
    /// A replacement by a corrected message: (id of the new message, note with the old body's hash).
    Replaced(MessageId, NoteId),
}

/// The index of a note in its block.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct NoteId(u16);

/// An event's text, as a byte range in the block's `texts`, and an optional client address.
#[derive(Clone, Copy, Debug)]
struct Note {
    from: u32,
    to: u32,
    client: Option<SocketAddr>,
}

impl Block {
    /// The block's events, oldest first.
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

    /// The consumer's name in the block's last delivery of a message.
    pub(super) fn last_recipient(&self, at: MovedTo) -> Option<&str> {
        let mut events = self.events.iter().rev().filter(|event| {
            let end = event.first_offset.plus(event.count.into());
            event.queue == at.queue && (event.first_offset..end).contains(&at.offset)
        });
        events.find_map(|event| match event.what {
            EventKind::Delivered(_, note) => self.note(note).map(|(name, _)| name),
            _ => None,
        })
    }

    /// The block's memory use in bytes.
    pub(super) fn bytes(&self) -> usize {
        let events = self.events.capacity() * size_of::<Event>();
        let notes = self.notes.capacity() * size_of::<Note>();
        size_of::<Self>() + events + notes + self.texts.capacity()
    }
}

impl Event {
    /// The offset of the message with this id, if the event has message ids and includes this one.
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
    /// Whether the block has room for an event at `now`. The time since the block began must fit into a `u32` of milliseconds.
    pub(super) fn takes(&self, now: WallTime) -> bool {
        let Block { began, events, .. } = &self.block;
        let is_near = now.0.saturating_sub(began.0) <= u64::from(u32::MAX);
        events.is_empty() || (events.len() < BLOCK_EVENTS && is_near)
    }

    /// Stores a text and an address for the next event, and returns their id. Reuses an identical recent note.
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

    /// Appends an event. Check [`Self::takes`] first.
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
