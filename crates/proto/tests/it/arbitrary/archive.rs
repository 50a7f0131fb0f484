//! Packs of the archive with any numbers, as a command and as a row. The samples have the other steps and rows.

use proptest::prelude::*;
use ticketrail_core::archive::{ArchiveId, ObjectKey, PackObject, PackRow};
use ticketrail_core::command::{ArchiveStep, ChangeArchive, PageIndex, SetPack};
use ticketrail_core::{Command, PageKey, PageKind, QueueId, Row, RowKey};

fn object() -> impl Strategy<Value = PackObject> {
    any::<([u64; 3], [u32; 2])>().prop_map(
        |([key, bytes, live_bytes], [directory_bytes, directory_crc32c])| PackObject {
            key: ObjectKey(key),
            bytes,
            directory_bytes,
            directory_crc32c,
            live_bytes,
        },
    )
}

pub(super) fn command() -> impl Strategy<Value = Command> {
    (any::<[u64; 3]>(), proptest::option::of(object())).prop_map(|([id, first, end], pack)| {
        let (id, step) = (
            ArchiveId(id),
            ArchiveStep::SetPack(SetPack { first, end, pack }),
        );
        Command::ChangeArchive(ChangeArchive { id, step }.into())
    })
}

/// A page of a stream's index, and its body.
pub(crate) fn page() -> BoxedStrategy<(Command, Vec<Vec<u8>>)> {
    let kind = prop_oneof![
        Just(PageKind::Runs),
        Just(PageKind::Keys),
        any::<u32>().prop_map(PageKind::Pieces)
    ];
    let parts = (kind, any::<([u64; 4], u32, Vec<u8>)>());
    let page = parts.prop_map(|(kind, ([stream, first, end, checksum], bytes, body))| {
        let command = PageIndex {
            stream: QueueId(stream),
            page: PageKey { kind, first },
            end,
            checksum,
            bytes,
        };
        (Command::PageIndex(command), vec![body])
    });
    page.boxed()
}

pub(super) fn row_key() -> impl Strategy<Value = RowKey> {
    (0..4_usize, any::<u64>()).prop_map(|(kind, n)| {
        [
            RowKey::Archive,
            RowKey::Pack(n),
            RowKey::Point(n),
            RowKey::Retired(ObjectKey(n)),
        ][kind]
            .clone()
    })
}

pub(super) fn row() -> impl Strategy<Value = Row> {
    (any::<[u64; 3]>(), object()).prop_map(|([end, id, added_index], object)| {
        Row::Pack(PackRow {
            end,
            archive: ArchiveId(id),
            object,
            added_index,
        })
    })
}
