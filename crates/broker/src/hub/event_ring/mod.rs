//! The last million things that happened to messages, for operators who ask what became of one. Each node has its own ring, in memory only.
//!
//! The ring is fed from the trace of each applied entry. An event is copied into the open block, with no allocation of its own. A full
//! block is sealed and never changes again, so a reader goes through it without a lock.

mod block;
mod corrections;
mod names;

use std::collections::VecDeque;
use std::sync::{Arc, Mutex};

use ticketrail_core::failure::shortened;
use ticketrail_core::{
    Command, Entry, Happened, MovedTo, Outcome, Recipient, SessionId, State, Traced, WallTime,
};
use ticketrail_raft::AppliedEntry;

use self::block::{BLOCK_EVENTS, OpenBlock};
pub(crate) use self::block::{Block, Event, EventKind};
pub(crate) use self::corrections::correction_detail;
use self::corrections::{Correction, corrections};
use self::names::{NAMES_BYTES_MAX, Names};
use crate::input::limits::{EVENTS_BYTES_MAX, EVENTS_KEPT};
use crate::runtime::lock;

/// The size of the open block if each of its events has a text of its own.
const OPEN_BYTES_MAX: usize = 3 << 20;
const SEALED_BYTES_MAX: usize = EVENTS_BYTES_MAX - OPEN_BYTES_MAX - NAMES_BYTES_MAX;
const SEALED_BLOCKS_MAX: usize = EVENTS_KEPT.div_ceil(BLOCK_EVENTS);

const _: () = assert!(SEALED_BLOCKS_MAX * BLOCK_EVENTS * size_of::<Event>() < SEALED_BYTES_MAX);

/// This node's in-memory ring of the latest events of messages.
#[derive(Default)]
pub(crate) struct EventRing(Mutex<Ring>);

/// A snapshot of the event ring.
pub(crate) struct Remembered {
    /// The blocks of events, oldest first.
    pub(crate) blocks: Vec<Arc<Block>>,
    /// The time from which the events are complete; `None` until the first entry is applied.
    pub(crate) known_since: Option<WallTime>,
}

#[derive(Default)]
struct Ring {
    /// The completed blocks, oldest first.
    sealed: VecDeque<Arc<Block>>,
    sealed_bytes: usize,
    open: OpenBlock,
    names: Names,
    known_since: Option<WallTime>,
}

impl EventRing {
    /// Records the message events of an applied entry. `state` is the state after that entry.
    pub(super) fn applied(&self, state: &State, applied: &AppliedEntry<'_>) {
        let (mut ring, now) = (lock(&self.0), state.wall_now());
        // The replicated wall time is 0 until the cluster's first command, so wait for a real time.
        if ring.known_since.is_none() && now > WallTime(0) {
            ring.known_since = Some(now);
        }
        let mut attached = 0;
        for (command, outcome) in applied.entry.commands.iter().zip(applied.outcomes) {
            if let Command::AttachConsumer(attach) = command
                && !matches!(outcome, Outcome::Rejected(_))
            {
                ring.names.set(attach.session, &attach.consumer_name);
                attached += 1;
            }
        }
        for traced in applied.trace {
            ring.add(now, traced, applied.entry, state);
        }
        for correction in corrections(applied) {
            ring.add_correction(now, &correction);
        }
        // Forget ended sessions' names last: this entry's events may still need them.
        for _ in 0..attached {
            ring.names.tidy(|session| state.session(session).is_some());
        }
    }

    /// Records that a snapshot replaced the state. Older events are kept, but those of the skipped entries are missing.
    pub(super) fn replaced(&self, state: &State) {
        lock(&self.0).known_since = Some(state.wall_now());
    }

    /// The name of the consumer that holds a message: that of its session, or else of the `Receive` that got it last. Empty if unknown.
    pub(crate) fn holder_name(&self, at: MovedTo, session: Option<SessionId>) -> String {
        let ring = lock(&self.0);
        if let Some(session) = session {
            return ring.names.of(session).to_owned();
        }
        if let Some(name) = ring.open.block.last_recipient(at) {
            return name.to_owned();
        }
        let sealed = ring.sealed.clone();
        drop(ring);
        let name = sealed
            .iter()
            .rev()
            .find_map(|block| block.last_recipient(at));
        name.unwrap_or_default().to_owned()
    }

    /// Returns a snapshot of all events that can be read without the lock. Only the open block is copied.
    pub(crate) fn remembered(&self) -> Remembered {
        let ring = lock(&self.0);
        let open = Arc::new(ring.open.block.clone());
        Remembered {
            blocks: ring.sealed.iter().cloned().chain([open]).collect(),
            known_since: ring.known_since,
        }
    }
}

impl Ring {
    fn add(&mut self, now: WallTime, traced: &Traced, entry: &Entry, state: &State) {
        if !self.open.takes(now) {
            self.seal();
        }
        let what = match traced.what {
            Happened::Delivered { delivery_count, to } => {
                let (name, client) = match to {
                    Recipient::Session { session, client } => match self.names.of(session) {
                        "" if client.is_none() => {
                            let named = state.named_view(session);
                            (named.map_or("", |view| &*view.named.name), None)
                        }
                        name => (name, client),
                    },
                    Recipient::Receive { place } => match entry.commands.get(place as usize) {
                        Some(Command::Receive(call)) => (&*call.consumer_name, call.client),
                        _ => ("", None),
                    },
                };
                EventKind::Delivered(delivery_count, self.open.note(shortened(name), client))
            }
            Happened::Acknowledged => EventKind::Acknowledged,
            Happened::Failed { kind, reason } => {
                let reason = reason.map_or("", |at| entry.reason(at));
                EventKind::Failed(kind, self.open.note(reason, None))
            }
            Happened::Released => EventKind::Released,
            Happened::Parked(reason) => EventKind::Parked(reason),
            Happened::DeadLettered(reason, to) => EventKind::DeadLettered(reason, to.queue),
            Happened::Dropped(reason) => EventKind::Dropped(reason),
            Happened::Moved(to) => EventKind::Moved(to.queue),
            Happened::Deleted => EventKind::Deleted,
        };
        self.open.push(now, traced, what);
    }

    /// Adds a `Replaced` event. Readers show it instead of the `Deleted` event already recorded, which may cover other messages too.
    fn add_correction(&mut self, now: WallTime, correction: &Correction<'_>) {
        if !self.open.takes(now) {
            self.seal();
        }
        let traced = Traced {
            queue: correction.old.queue,
            first_offset: correction.old.offset,
            count: 1,
            first_message_id: Some(correction.old.message),
            what: Happened::Deleted,
        };
        let hash = self.open.note(shortened(correction.old_body_sha256), None);
        self.open
            .push(now, &traced, EventKind::Replaced(correction.new, hash));
    }

    #[cold]
    fn seal(&mut self) {
        let block = self.open.seal();
        self.sealed_bytes += block.bytes();
        self.sealed.push_back(Arc::new(block));
        while (self.sealed.len() > SEALED_BLOCKS_MAX || self.sealed_bytes > SEALED_BYTES_MAX)
            && let Some(oldest) = self.sealed.pop_front()
        {
            self.sealed_bytes -= oldest.bytes();
            let last = oldest.events().last();
            let after = last.map(|event| oldest.time_of(event).plus_ms(1));
            self.known_since = self.known_since.max(after);
        }
    }
}

#[cfg(test)]
mod tests {
    use ticketrail_core::command::Settle;
    use ticketrail_core::{FailureKind, Offset, QueueId, ReasonAt, Stamps};

    use super::*;

    /// A ring after `count` failures, one in each millisecond from 0 on.
    fn after_failures(count: u64, reason: impl Fn(u64) -> String) -> Ring {
        let (mut ring, state) = (Ring::default(), State::new());
        for k in 0..count {
            let settle = Settle {
                session: None,
                owner: None,
                ranges: Vec::new(),
                reasons: vec![reason(k)],
            };
            let entry = Entry {
                stamps: Stamps::default(),
                commands: vec![Command::Settle(settle)],
                acts: Vec::new(),
            };
            let traced = Traced {
                queue: QueueId(1),
                first_offset: Offset(k),
                count: 1,
                first_message_id: None,
                what: Happened::Failed {
                    kind: FailureKind::Nacked,
                    reason: Some(ReasonAt { place: 0, index: 0 }),
                },
            };
            ring.add(WallTime(k), &traced, &entry, &state);
            assert!(ring.open.block.bytes() <= OPEN_BYTES_MAX);
        }
        let sealed: usize = ring.sealed.iter().map(|block| block.bytes()).sum();
        assert!(sealed == ring.sealed_bytes && sealed <= SEALED_BYTES_MAX);
        ring
    }

    /// The time and the reason of the oldest event.
    fn oldest(ring: &Ring) -> (WallTime, String) {
        let (block, event) = (&ring.sealed[0], &ring.sealed[0].events()[0]);
        let EventKind::Failed(_, note) = event.what else {
            panic!("{event:?}");
        };
        (block.time_of(event), block.note(note).unwrap().0.to_owned())
    }

    #[test]
    fn a_ring_takes_no_memory_before_its_first_event() {
        assert_eq!(Ring::default().open.block.bytes(), size_of::<Block>());
    }

    #[test]
    fn a_million_events_stay_where_texts_repeat() {
        let reason = |k| format!("{:>100}", k % 7);
        let ring = after_failures(1_020_000, reason);
        let (time, text) = oldest(&ring);
        assert!((1..=20_000).contains(&time.0), "{time}");
        assert_eq!((ring.known_since, text), (Some(time), reason(time.0)));
    }

    #[test]
    fn long_different_texts_push_events_out_early() {
        let reason = |k| format!("{k:>256}");
        let ring = after_failures(200_000, reason);
        let (time, text) = oldest(&ring);
        assert!(time > WallTime(0));
        assert_eq!((ring.known_since, text), (Some(time), reason(time.0)));
    }

    #[test]
    fn an_event_after_months_of_silence_has_its_time() {
        let mut ring = after_failures(1, |_| String::new());
        let (later, entry) = (
            WallTime(1 << 40),
            Entry {
                stamps: Stamps::default(),
                commands: Vec::new(),
                acts: Vec::new(),
            },
        );
        let traced = Traced {
            queue: QueueId(1),
            first_offset: Offset(0),
            count: 1,
            first_message_id: None,
            what: Happened::Acknowledged,
        };
        ring.add(later, &traced, &entry, &State::new());
        let block = &ring.open.block;
        assert_eq!(block.time_of(&block.events()[0]), later);
    }
}
