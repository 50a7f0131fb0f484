//! The command that changes the archive.

use alloc::vec::Vec;

use crate::data::archive::{ArchiveId, ArchiveSettings, ObjectKey, ObjectKind, PackObject};
use crate::data::id::NodeId;

/// One step of the archive `id`. Answer: `Done`.
///
/// `InvalidField` refuses a step whose conditions do not hold, such as a late one of a deposed leader. Except for an `Enable` that begins
/// an archive, each step needs the state's archive to have this id. It also needs the mode `On`, unless it names another.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ChangeArchive {
    /// The archive.
    pub id: ArchiveId,
    /// What happens.
    pub step: ArchiveStep,
}

/// The steps of [`ChangeArchive`]. Where the mode changes, `mode_index` and `mode_since` are set, and `complete_nodes` is emptied.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ArchiveStep {
    /// Begins an archive, if there is none or it is `Off`; its id must then be another than the last one's. Otherwise it needs the same
    /// URL, replaces the settings, and sets the mode to `On`. A URL has 1 to [`crate::limits::ARCHIVE_URL_BYTES_MAX`] bytes.
    Enable(ArchiveSettings),
    /// Sets the mode to `Disabling`, and retires the pending upload.
    Disable(()),
    /// Names the next object, and retires the pending upload. Both indexes of an upload that is retired are this
    /// entry's; but a restore point's `added_index` is that of its beginning.
    BeginUpload(BeginUpload),
    /// Replaces the packs of a range, and retires them.
    SetPack(SetPack),
    /// Accepts the pending upload as a restore point.
    AddPoint(AddPoint),
    /// Retires the restore points before this log index, except for the newest one, oldest first and at most
    /// [`crate::limits::ARCHIVE_OBJECTS_PER_COMMAND_MAX`].
    ExpirePoints(u64),
    /// Forgets retired objects, which have been deleted.
    Forget(ForgetObjects),
    /// Forgets the claim in another archive, which has been deleted.
    ReleaseClaim(ArchiveId),
    /// Records that a node has all bodies. It needs the mode `Disabling`.
    NoteComplete(NoteComplete),
    /// Sets the mode to `Off`, and forgets all objects and claims. `packed_end` becomes 0. It needs the mode `Disabling` with this `mode_index`.
    End(u64),
}

/// See [`ArchiveStep::BeginUpload`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BeginUpload {
    /// It must equal `uploads`, which then grows by one. So a repeated command cannot name an object that is in use.
    pub uploads: u64,
    /// The object.
    pub key: ObjectKey,
    /// What it will contain.
    pub kind: ObjectKind,
}

/// See [`ArchiveStep::SetPack`]. The range is not empty, and ends at this command's entry or before it.
///
/// If it begins at `packed_end`, its end becomes that. Otherwise it ends at `packed_end` or before it, contains each pack that it overlaps,
/// and has at most [`crate::limits::ARCHIVE_OBJECTS_PER_COMMAND_MAX`] of them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SetPack {
    /// The first log index of the range.
    pub first: u64,
    /// The index after its last one.
    pub end: u64,
    /// The pending upload, which must be a pack. `None` if the range has no live body.
    pub pack: Option<PackObject>,
}

/// See [`ArchiveStep::AddPoint`]. Its time is the beginning of its upload.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AddPoint {
    /// The pending upload, which must be a restore point.
    pub key: ObjectKey,
    /// The last entry in its state: the one at which the upload began, or a later one before this command's.
    pub index: u64,
    /// Its size.
    pub bytes: u64,
}

/// See [`ArchiveStep::Forget`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ForgetObjects {
    /// At most [`crate::limits::ARCHIVE_OBJECTS_PER_COMMAND_MAX`]. Unknown ones are ignored.
    pub keys: Vec<ObjectKey>,
}

/// See [`ArchiveStep::NoteComplete`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NoteComplete {
    /// The node.
    pub node: NodeId,
    /// It must equal the archive's: the node may have freed bodies again since an earlier attempt.
    pub mode_index: u64,
}
