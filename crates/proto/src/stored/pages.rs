//! The stored forms of the pages of streams' indexes: their command, their rows and their bodies.

use bytes::Bytes;
use prost::Message as _;
use ticketrail_core::command::PageIndex;
use ticketrail_core::{
    Offset, PageContents, PageKey, PageKind, PageRef, PageRow, PagedBodies, QueueId,
};

use super::error::DecodeError;
use super::field::{Decoded, Field, convert};
use super::partitions::{pieces, pieces_from};
use super::row_columns::{runs, runs_from, spans, spans_from};
use crate::store;

convert! {
    struct PageRow => store::PageRow {
        end, stored, first_message, first_time => first_time_ms, last_time => last_time_ms, bodies,
        messages, max_time_ms,
    }
    struct PageRef => store::PageRef { index, place, bytes, checksum }
    struct PagedBodies => store::PagedBodies { first_index, last_index, messages, bytes }
}

/// The body of a page.
#[must_use]
pub fn encode_page(page: &PageContents) -> Bytes {
    let offsets = page.runs.iter().map(|(at, _)| at.0);
    let stored = store::PageContents {
        offsets: offsets
            .chain(page.keys.iter().map(|(at, _)| at.0))
            .collect(),
        runs: page.runs.iter().map(|(_, row)| runs(row)).collect(),
        keys: page.keys.iter().map(|(_, row)| spans(row)).collect(),
        pieces: (!page.pieces.is_empty()).then(|| pieces(&page.pieces)),
    };
    stored.encode_to_vec().into()
}

/// Decodes what [`encode_page`] has written.
///
/// # Errors
/// The bytes are no page.
pub fn decode_page(bytes: &[u8]) -> Result<PageContents, DecodeError> {
    let stored =
        store::PageContents::decode(bytes).map_err(DecodeError::malformed("PageContents"))?;
    if stored.offsets.len() != stored.runs.len() + stored.keys.len() {
        return Err(DecodeError::OutOfRange {
            field: "PageContents.offsets",
        });
    }
    let (of_runs, of_keys) = stored.offsets.split_at(stored.runs.len());
    let runs = of_runs
        .iter()
        .zip(&stored.runs)
        .map(|(at, row)| Ok((Offset(*at), runs_from(row)?)));
    let keys = of_keys
        .iter()
        .zip(&stored.keys)
        .map(|(at, row)| Ok((Offset(*at), spans_from(row)?)));
    Ok(PageContents {
        runs: runs.collect::<Decoded<_>>()?,
        keys: keys.collect::<Decoded<_>>()?,
        pieces: stored
            .pieces
            .as_ref()
            .map(pieces_from)
            .transpose()?
            .unwrap_or_default(),
    })
}

pub(super) fn page_index(c: &PageIndex, messages: &[Bytes]) -> store::PageIndex {
    store::PageIndex {
        stream_id: c.stream.0,
        kind: kind_number(c.page.kind),
        first: c.page.first,
        end: c.end,
        checksum: c.checksum,
        bytes: c.bytes,
        messages: messages.to_vec(),
    }
}

pub(super) fn page_index_from(c: &store::PageIndex) -> Decoded<PageIndex> {
    let field = "PageIndex.kind";
    Ok(PageIndex {
        stream: QueueId(c.stream_id),
        page: page_key(c.kind, c.first).ok_or(DecodeError::OutOfRange { field })?,
        end: c.end,
        checksum: c.checksum,
        bytes: c.bytes,
    })
}

/// These numbers sort as the kinds do.
pub(super) fn kind_number(kind: PageKind) -> u64 {
    match kind {
        PageKind::Runs => 0,
        PageKind::Keys => 1,
        PageKind::Pieces(partition) => 2 + u64::from(partition),
    }
}

pub(super) fn page_key(kind: u64, first: u64) -> Option<PageKey> {
    let kind = match kind {
        0 => PageKind::Runs,
        1 => PageKind::Keys,
        _ => PageKind::Pieces((kind - 2).try_into().ok()?),
    };
    Some(PageKey { kind, first })
}
