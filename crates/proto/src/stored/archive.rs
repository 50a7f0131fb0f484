//! The stored forms of the archive's command and rows.

use ticketrail_core::archive::{
    ArchiveId, ArchiveMode, ArchiveRow, ArchiveSettings, ObjectKey, ObjectKind, PackObject,
    PackRow, PointRow, RetiredRow, Upload,
};
use ticketrail_core::command::{
    AddPoint, ArchiveStep, BeginUpload, ChangeArchive, ForgetObjects, NoteComplete, SetPack,
};

use super::field::{Decoded, Field, convert};
use crate::store;

convert! {
    struct ChangeArchive => store::ChangeArchive { id, step }
    struct ArchiveSettings => store::ArchiveSettings {
        url, keep_local_bytes, point_every_ms, keep_points_ms, grace_ms,
    }
    struct BeginUpload => store::BeginUpload { uploads, key, kind }
    struct SetPack => store::SetPack { first, end, pack }
    struct PackObject => store::PackObject { key, bytes, directory_bytes, directory_crc32c, live_bytes }
    struct AddPoint => store::AddPoint { key, index, bytes }
    struct ForgetObjects => store::ForgetObjects { keys }
    struct NoteComplete => store::NoteComplete { node, mode_index }

    struct ArchiveRow => store::ArchiveRow {
        id, settings, mode, mode_index, mode_since => mode_since_ms, complete_nodes, packed_end,
        uploads, upload, claims,
    }
    struct Upload => store::Upload { key, kind, began_at => began_at_ms, began_index }
    struct PackRow => store::PackRow { end, archive, object, added_index }
    struct PointRow => store::PointRow { key, taken_at => taken_at_ms, bytes }
    struct RetiredRow => store::RetiredRow {
        archive, kind, pack, since => since_ms, added_index, retired_index,
    }
}

convert! {
    oneof ArchiveStep => store::change_archive::Step {
        Enable, Disable, BeginUpload, SetPack, AddPoint, ExpirePoints, Forget, ReleaseClaim,
        NoteComplete, End,
    }
}

convert! {
    enum ObjectKind => store::ObjectKind { Pack, Point }
    enum ArchiveMode => store::ArchiveMode { On, Disabling, Off }
}

convert! { newtype u64: ArchiveId, ObjectKey }

impl Field<store::DisableArchive> for () {
    fn to_stored(&self) -> store::DisableArchive {
        store::DisableArchive {}
    }

    fn from_stored(_: store::DisableArchive, _: &'static str) -> Decoded<Self> {
        Ok(())
    }
}
