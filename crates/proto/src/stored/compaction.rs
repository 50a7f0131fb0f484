//! The stored forms of the commands of compaction, and of its part of a stream's row.

use ticketrail_core::command::{NoteCompaction, RecordRange, RemovalCause, RemoveRecords};
use ticketrail_core::{Compacted, Offset, WallTime};

use super::field::{Decoded, Field, convert};
use crate::store;

convert! {
    struct RemoveRecords => store::RemoveRecords { stream => stream_id, cause, ranges }
    struct RecordRange => store::RecordRange { partition, offset, count }
    struct NoteCompaction => store::NoteCompaction {
        stream => stream_id, below, revisited => revisited_ms, has_leftovers,
    }
}
convert! { enum RemovalCause => store::RemovalCause { Compaction, Retention } }

/// Nothing is stored for a stream that was never compacted, so that the bytes are those of earlier releases.
impl Field<Option<store::Compacted>> for Compacted {
    fn to_stored(&self) -> Option<store::Compacted> {
        let Self { below, at, revisit } = *self;
        (*self != Self::default()).then_some(store::Compacted {
            below: below.0,
            at_ms: at.map(|at| at.0),
            revisit: revisit.map(|(below, at)| store::Revisit {
                below: below.0,
                at_ms: at.0,
            }),
        })
    }

    fn from_stored(stored: Option<store::Compacted>, _: &'static str) -> Decoded<Self> {
        let stored = stored.unwrap_or_default();
        let revisit = stored.revisit;
        Ok(Self {
            below: Offset(stored.below),
            at: stored.at_ms.map(WallTime),
            revisit: revisit.map(|it| (Offset(it.below), WallTime(it.at_ms))),
        })
    }
}
