//! The pages of a stream's index.

use bytes::Bytes;
use ticketrail_core::command::PageIndex;
use ticketrail_core::row::{Run, RunSeries, StoredSpan};
use ticketrail_core::*;
use ticketrail_proto::stored::{decode_page, encode_page};

const KEY: PageKey = PageKey {
    kind: PageKind::Pieces(2),
    first: 300,
};

/// A real page has only one of the three parts.
fn contents() -> PageContents {
    let run = Run {
        count: 2,
        first_message_id: MessageId(70),
        body: PageRef {
            index: 8,
            place: 1,
            ..PageRef::default()
        }
        .body(),
        published_at: WallTime(1_000),
        bytes: 240,
        shared: true,
    };
    let key = StoredSpan {
        at: 44,
        count: 2,
        value: 0xabc,
    };
    let piece = Piece {
        offset: 300,
        stream_offset: Offset(900),
        count: 2,
        max_time_ms: -5,
        is_batch: true,
        transaction: Some(299),
    };
    PageContents {
        runs: vec![(Offset(900), vec![RunSeries::one(run)])],
        keys: vec![(Offset(768), vec![key])],
        pieces: vec![piece],
    }
}

/// The fixture pins the page's bytes and its checksum, too.
pub(crate) fn commands() -> Vec<(&'static str, Command, Vec<Bytes>)> {
    let body = encode_page(&contents());
    assert_eq!(decode_page(&body).unwrap(), contents());
    let page = PageIndex {
        stream: QueueId(4),
        page: KEY,
        end: 302,
        checksum: contents().checksum(),
        bytes: body.len() as u32,
    };
    vec![("page_index", Command::PageIndex(page), vec![body])]
}

pub(crate) fn rows() -> Vec<(&'static str, RowKey, Row)> {
    let row = PageRow {
        end: 302,
        stored: PageRef {
            index: 90,
            place: 3,
            bytes: 60,
            checksum: 0xfeed,
        },
        first_message: Offset(900),
        first_time: WallTime(1_000),
        last_time: WallTime(2_000),
        bodies: vec![PagedBodies {
            first_index: 8,
            last_index: 9,
            messages: 2,
            bytes: 240,
        }],
        messages: 2,
        max_time_ms: -5,
    };
    vec![("page", RowKey::Page(QueueId(4), KEY), Row::Page(row.into()))]
}
