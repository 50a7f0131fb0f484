//! What a work queue remembers about single messages: their publishers, their progress, and how they ended.
//! [`crate::command::CancelMessage`] and its neighbours have the rules.

use alloc::boxed::Box;
use alloc::sync::Arc;
use core::num::NonZeroU32;

use crate::data::failure::Failures;
use crate::data::history::DeathReason;
use crate::data::id::{BodyRef, DeduplicationHash, MessageId, Position, UserId, WallTime};
use crate::data::trace::MovedTo;

/// The status record of the message at one offset of a work queue.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StatusRecord {
    /// The message's id.
    pub message_id: MessageId,
    /// The user who published the message, or [`UserId::NOBODY`].
    pub publisher: UserId,
    /// When and how the message left the queue; `None` while it is there.
    pub departure: Option<Departure>,
    /// The fields that most records lack; `None` if all have their defaults.
    pub details: Option<Box<StatusDetails>>,
}

// The memory for each kept result, which docs/figures.md reports.
const _: () = assert!(size_of::<StatusRecord>() <= 64);

/// When and how a message left its queue.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Departure {
    /// When it left.
    pub at: WallTime,
    /// When its record is forgotten.
    pub until: WallTime,
    /// How it left.
    pub exit: Exit,
}

/// How a message leaves a queue.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Exit {
    /// It was acknowledged or popped, perhaps with a result.
    Acknowledged(Option<Output>),
    /// The queue gave it up and dropped it.
    Dropped(DeathReason),
    /// It was cancelled, deleted or purged.
    Deleted,
    /// It moved, or a correction took its place.
    Moved {
        /// Where its status continues. The offset means nothing unless the queue is a work queue.
        to: MovedTo,
        /// Why it is a dead letter there, if it is one.
        death: Option<DeathReason>,
    },
}

/// The optional fields of a [`StatusRecord`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct StatusDetails {
    /// The deduplication id with which the message was published.
    pub deduplication_id: Option<DeduplicationHash>,
    /// The [digest of its content](crate::MessageHeaders::content), if it was published with a deduplication id from version 5 on.
    pub content: Option<u64>,
    /// The other users whose publishes were duplicates of the message.
    pub other_publishers: Box<[UserId]>,
    /// How long the queue that the message came from would have kept the record; 0 if it did not come from such a queue.
    pub keep_ms: u64,
    /// Whether the record was made later than its message's publish. The ids of all other records grow with their offsets.
    pub is_out_of_order: bool,
    /// Whether the message is leased, and is to be removed instead of retried.
    pub cancel_requested: bool,
    /// The last progress that a worker reported. It is dropped when the message leaves.
    pub progress: Option<Box<Progress>>,
    /// The message's failures, if it left as a dead letter or was dropped.
    pub failures: Option<Box<Failures>>,
    /// The traceback of the message's last failure.
    pub traceback: Option<Output>,
}

/// How far the work on a message has come.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Progress {
    /// The finished share of the work, 0..=[`crate::limits::PROGRESS_WHOLE`].
    pub millionths: Option<u32>,
    /// The worker's note, of up to [`crate::limits::NOTE_BYTES_MAX`] bytes.
    pub note: Option<Arc<str>>,
}

/// A result or a traceback. Its bytes stay in the log, as the only message of a [`crate::command::SettleWithOutput`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Output {
    /// The log index of the command. Not a [`Position`], whose padding would enlarge every record.
    pub index: u64,
    /// The command's place in its entry.
    pub place: u32,
    /// The stored size.
    pub bytes: NonZeroU32,
}

impl Output {
    /// Where the bytes are.
    #[must_use]
    pub fn body(self) -> BodyRef {
        let (index, place) = (self.index, self.place);
        BodyRef {
            position: Position { index, place },
            item: 0,
        }
    }
}

impl Exit {
    /// Why the message is dead, if it is.
    #[must_use]
    pub fn death(self) -> Option<DeathReason> {
        match self {
            Self::Dropped(reason) => Some(reason),
            Self::Moved { death, .. } => death,
            Self::Acknowledged(_) | Self::Deleted => None,
        }
    }
}

impl StatusRecord {
    /// The record of a message that is in its queue.
    pub(crate) fn new(message_id: MessageId, publisher: UserId) -> Self {
        Self {
            message_id,
            publisher,
            departure: None,
            details: None,
        }
    }

    /// Changes the details, and keeps them only if any differs from its default.
    pub(crate) fn with_details(mut self, change: impl FnOnce(&mut StatusDetails)) -> Self {
        let mut details = self.details.take().map_or_else(Default::default, |it| *it);
        change(&mut details);
        self.details = (details != StatusDetails::default()).then(|| Box::new(details));
        self
    }

    /// Whether `user` has published the message, or a duplicate of it.
    #[must_use]
    pub fn is_published_by(&self, user: UserId) -> bool {
        let others = self.details.as_ref().map(|it| &it.other_publishers);
        self.publisher == user || others.is_some_and(|others| others.contains(&user))
    }

    pub(crate) fn is_out_of_order(&self) -> bool {
        self.details.as_ref().is_some_and(|it| it.is_out_of_order)
    }

    pub(crate) fn cancel_requested(&self) -> bool {
        self.details.as_ref().is_some_and(|it| it.cancel_requested)
    }

    pub(crate) fn progress(&self) -> Option<&Progress> {
        self.details.as_ref()?.progress.as_deref()
    }

    pub(crate) fn note_bytes(&self) -> usize {
        let note = self.progress().and_then(|progress| progress.note.as_ref());
        note.map_or(0, |note| note.len())
    }

    pub(crate) fn traceback(&self) -> Option<Output> {
        self.details.as_ref()?.traceback
    }

    /// The bytes in the log that the record keeps alive.
    pub(crate) fn outputs(&self) -> impl Iterator<Item = Output> + use<> {
        let result = match self.departure.map(|departure| departure.exit) {
            Some(Exit::Acknowledged(result)) => result,
            _ => None,
        };
        result.into_iter().chain(self.traceback())
    }
}
