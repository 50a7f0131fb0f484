//! The archive: which objects the bucket has, and which of them may be deleted.
//!
//! The log says which objects exist; a listing of the bucket never does. Each object is named here before it is uploaded.

use alloc::string::String;
use alloc::vec::Vec;

use crate::data::id::{NodeId, WallTime};

/// The folder of one cluster below an archive's URL. It is random, so no two clusters write to the same one.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ArchiveId(pub u64);

/// The random part of an object's name. No key is uploaded twice.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ObjectKey(pub u64);

/// What an operator has chosen.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ArchiveSettings {
    /// The bucket and the prefix, without credentials.
    pub url: String,
    /// How much of each node's disk is used before streams leave it. `None` means half of the disk.
    pub keep_local_bytes: Option<u64>,
    /// The time between two restore points.
    pub point_every_ms: u64,
    /// How long a restore point is kept. The newest one always is.
    pub keep_points_ms: u64,
    /// How long an object stays after the log has retired it, for its last readers.
    pub grace_ms: u64,
}

/// Whether an archive is in use.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ArchiveMode {
    /// The leader uploads, and the nodes free their disks.
    #[default]
    On,
    /// Nothing is uploaded, freed or deleted. Each node fetches the bodies that it lacks.
    Disabling,
    /// All nodes have all bodies again, and the state names no object.
    Off,
}

/// What an object contains.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ObjectKind {
    /// The live bodies of a range of log entries.
    Pack,
    /// A restore point.
    Point,
}

/// The archive as a whole. The row exists once one has been enabled.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ArchiveRow {
    /// Its folder.
    pub id: ArchiveId,
    /// Its settings.
    pub settings: ArchiveSettings,
    /// Its mode.
    pub mode: ArchiveMode,
    /// The log index at which it got that mode.
    pub mode_index: u64,
    /// When it got that mode.
    pub mode_since: WallTime,
    /// While it is being disabled: the nodes that have all bodies, ascending.
    pub complete_nodes: Vec<NodeId>,
    /// Each live body of an entry before this index is in a pack.
    pub packed_end: u64,
    /// How many uploads have begun.
    pub uploads: u64,
    /// The only upload that may still be accepted.
    pub upload: Option<Upload>,
    /// After a restore: the other archives in which this cluster has a claim, ascending.
    pub claims: Vec<ArchiveId>,
}

/// An upload that has begun.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Upload {
    /// Its object.
    pub key: ObjectKey,
    /// What that contains.
    pub kind: ObjectKind,
    /// When it began.
    pub began_at: WallTime,
    /// The log index at which it began.
    pub began_index: u64,
}

/// An uploaded pack.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct PackObject {
    /// Its name.
    pub key: ObjectKey,
    /// Its size.
    pub bytes: u64,
    /// The size of the directory at its end, which has the checksums of all else.
    pub directory_bytes: u32,
    /// The checksum of that directory.
    pub directory_crc32c: u32,
    /// The bytes that [`crate::State::live_in`] counted for its range when it was made.
    pub live_bytes: u64,
}

/// A pack that the state uses. Its row's key is its first index.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct PackRow {
    /// The index after its last one.
    pub end: u64,
    /// Its folder. After a restore, that is another cluster's until the pack is copied.
    pub archive: ArchiveId,
    /// Its object.
    pub object: PackObject,
    /// The log index at which it was added.
    pub added_index: u64,
}

/// A restore point. Its row's key is the index of the last entry in its state.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct PointRow {
    /// Its name.
    pub key: ObjectKey,
    /// It has all that was confirmed before this time.
    pub taken_at: WallTime,
    /// The size of its objects, without the packs that it names.
    pub bytes: u64,
}

/// An object that the state no longer uses, or whose upload was given up. Its row's key is the object's.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RetiredRow {
    /// Its folder.
    pub archive: ArchiveId,
    /// What it contains.
    pub kind: ObjectKind,
    /// Set for a pack that was in use.
    pub pack: Option<PackObject>,
    /// When a pack was retired. For a restore point it is `taken_at`, which is part of its name.
    pub since: WallTime,
    /// The index of the first state that had the pack, or of the earliest state that the restore point can have.
    pub added_index: u64,
    /// The log index at which it was retired.
    pub retired_index: u64,
}
