//! From a backup to the data folder of a new cluster's first member.
//!
//! The steps become durable in this order: a file that marks the folder as unfinished, the log with vote and bodies, the
//! snapshot file, and the removal of the mark. A node does not start on a marked folder.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io;
use std::path::Path;
use std::sync::{Arc, mpsc};

use ticketrail_core::archive::ArchiveId;
use ticketrail_core::{Act, DiskId, NodeId, Overdue, State, WallTime};
use ticketrail_proto::public::timestamp;
use ticketrail_proto::stored::{Thinning, keep_bodies, keep_present};
use ticketrail_storage::disk::{create_private_folder, something_in};
use ticketrail_storage::{BackupManifest, Identity, Log, LogConfig, OsDisk};

use super::contents::{BodyError, Opened};
use super::{BackupContents, RestoreError, while_doing};
use crate::folders::{Folders, Storage, UNFINISHED};
use crate::snapshot::files::{SnapshotFiles, push_all};
use crate::state::rows;
use crate::types::{
    LogId, Membership, PeerAddress, SnapshotMeta, StoredMembership, Vote, log_id, term_of,
};
use crate::wire::codec;

/// The folder in the data directory to which a restore point is downloaded.
pub(super) const DOWNLOAD: &str = "download";

/// The archive of a restored cluster that goes on with the packs of the old one.
#[derive(Clone, Debug)]
pub struct Inherited {
    /// Its own folder.
    pub id: ArchiveId,
    /// The URL below which both folders are.
    pub url: String,
}

/// The first member of the new cluster that is created from a backup.
#[derive(Clone, Debug)]
pub struct FirstMember {
    /// The id of the new cluster.
    pub cluster_id: u128,
    /// The member's node id.
    pub node: NodeId,
    /// The member's peer and client addresses.
    pub address: PeerAddress,
    /// The id of the member's disk.
    pub disk: DiskId,
    /// The member's shard, unless that is `main`.
    pub shard: Option<String>,
}

/// What becomes of messages whose time to live has ended since the backup.
#[derive(Clone, Copy, Debug)]
pub struct Expired {
    /// The current wall-clock time.
    pub now: WallTime,
    /// If set, these messages lose their time to live and stay. Otherwise they expire when the node starts.
    pub keep: bool,
}

/// Makes the data folder `root` from the backup in `folder`, which is checked as a whole before
/// anything is written. See [`State::take_over`] for what happens to the state. Blocks.
///
/// # Errors
/// [`RestoreError`]. After a failure what was written is removed; after a crash the folder is marked as unfinished.
pub fn restore_backup(
    folder: &Path,
    root: &Path,
    first_member: &FirstMember,
    expired: Expired,
) -> Result<(BackupContents, Overdue), RestoreError> {
    let (opened, overdue) = take_over(folder, first_member, expired, None)?;
    begin(root)?;
    finish(root, write(root, &opened, first_member))?;
    Ok((opened.contents, overdue))
}

/// Reads and checks a backup, and turns its state into the new cluster's. That has no archive, unless it is `inherited`.
pub(super) fn take_over(
    folder: &Path,
    first_member: &FirstMember,
    expired: Expired,
    inherited: Option<&Inherited>,
) -> Result<(Opened, Overdue), RestoreError> {
    let mut opened = Opened::read(folder, inherited.is_some())?;
    let contents = opened.contents.clone();
    if contents.manifest.owner.cluster_id == first_member.cluster_id {
        return Err(RestoreError::SameCluster(first_member.cluster_id));
    }
    if contents.shard != first_member.shard {
        return Err(RestoreError::OtherShard(contents.shard));
    }
    opened.check_bodies()?;
    // Count the overdue messages first: `take_over` ends all leases, which lets leased messages expire.
    let overdue = opened.state.overdue(expired.now);
    if expired.keep {
        opened.state.keep_overdue(expired.now);
    }
    // Seed the hash with the disk id, which is always random. An operator may choose the same cluster id for every restore.
    let hash_seed = first_member.disk.0 as u64;
    let taken = opened.state.take_over(first_member.cluster_id, hash_seed);
    taken.map_err(|halt| RestoreError::Broken(halt.reason))?;
    opened.state.date_epoch(expired.now);
    let act = act_of(&contents.manifest, first_member.node);
    opened.state.audit_restore(&act, expired.now);
    match inherited {
        Some(Inherited { id, url }) => drop(opened.state.inherit_archive(*id, url)),
        None => opened.state.drop_archive(),
    }
    Ok((opened, overdue))
}

/// Ends what [`begin`] has begun, or takes it back if the work between them has failed.
pub(super) fn finish<T>(root: &Path, written: Result<T, RestoreError>) -> Result<T, RestoreError> {
    if written.is_err() {
        // Clean up, since the restore may have filled the disk. If that fails, the folder stays marked unfinished; report the first error.
        let _ = take_back(root);
        return written;
    }
    end(root).map_err(while_doing("finishing the data directory"))?;
    written
}

/// The audit entry of a restore. It has no user, since nobody logs in for it.
fn act_of(backup: &BackupManifest, node: NodeId) -> Act {
    // Whole seconds, as the audit log shows its own times.
    let taken_at = timestamp(WallTime(backup.taken_at_ms / 1_000 * 1_000));
    let cluster = backup.owner.cluster_id;
    Act {
        node,
        action: "Restore".to_owned(),
        detail: format!("the backup of cluster {cluster:032x} from {taken_at}"),
        ..Act::default()
    }
}

pub(super) fn write(
    root: &Path,
    opened: &Opened,
    first_member: &FirstMember,
) -> Result<(), RestoreError> {
    let config = LogConfig::new(first_member.cluster_id, first_member.node.0);
    let real = |folder: &Path| Ok(Arc::new(OsDisk::new(folder)?) as _);
    let (folders, storage, _) = Folders::open_unfinished(root, config, first_member.disk, &real)?;
    let filled = fill(&storage, opened, first_member);
    drop(storage);
    let closed = folders.close();
    filled?;
    Ok(closed?)
}

fn fill(
    storage: &Storage,
    opened: &Opened,
    first_member: &FirstMember,
) -> Result<(), RestoreError> {
    let last = opened.contents.manifest.last;
    let last = log_id(last.term, last.index);
    fill_log(&storage.log, opened, first_member.node, last)?;
    let owner = Identity {
        cluster_id: first_member.cluster_id,
        node_id: first_member.node.0,
    };
    storage.log.raise_format(opened.state.version())?;
    let snapshot_files = SnapshotFiles::open(storage.snapshots.clone(), owner);
    let snapshot_files = snapshot_files.map_err(while_doing("opening the snapshots"))?;
    if let Some(archive) = opened.state.archive().filter(|it| it.packed_end > 0) {
        let marked = snapshot_files.offloaded.mark(archive.id);
        marked.map_err(while_doing("writing the state"))?;
    }
    keep(&snapshot_files, &opened.state, first_member, last)
        .map_err(while_doing("writing the state"))
}

/// Undoes a failed restore: removes the folders that it created, and then the `UNFINISHED` marker file.
fn take_back(root: &Path) -> io::Result<()> {
    for folder in ["log", "snapshots", "checkpoint", DOWNLOAD].map(|name| root.join(name)) {
        if folder.exists() {
            fs::remove_dir_all(folder)?;
        }
    }
    File::open(root)?.sync_all()?;
    end(root)
}

/// Creates an empty folder that is marked as unfinished.
pub(super) fn begin(root: &Path) -> Result<(), RestoreError> {
    create_private_folder(root).map_err(while_doing("creating the data directory"))?;
    if let Some(found) = something_in(root).map_err(while_doing("reading the data directory"))? {
        let folder = root.display().to_string();
        return Err(RestoreError::NotEmpty { folder, found });
    }
    let mark = || -> io::Result<()> {
        File::create_new(root.join(UNFINISHED))?.sync_all()?;
        File::open(root)?.sync_all()?;
        match root
            .parent()
            .filter(|parent| !parent.as_os_str().is_empty())
        {
            Some(parent) => File::open(parent)?.sync_all(),
            None => Ok(()),
        }
    };
    mark().map_err(while_doing("marking the data directory"))
}

fn end(root: &Path) -> io::Result<()> {
    fs::remove_file(root.join(UNFINISHED))?;
    File::open(root)?.sync_all()
}

/// Writes the bodies, the end of the log, and a vote, so that the first election has a later term than the last entry.
fn fill_log(log: &Log, opened: &Opened, node: NodeId, last: LogId) -> Result<(), RestoreError> {
    let mut writer = log.body_writer()?;
    opened.each_body(&mut |index, payload, items| {
        let kept = match index < opened.packed_end {
            true => keep_present(payload, items, Thinning::Forbidden)?,
            false => Some(keep_bodies(payload, items, opened.state.version())?),
        };
        let pushed = kept.map_or(Ok(()), |kept| writer.push(index, &kept));
        pushed.map_err(|error| BodyError::Other(error.into()))
    })?;
    writer.finish()?;
    let vote = codec::vote_to_disk(&Vote::new(term_of(&last), node.0));
    wait_for(|done| log.save_vote(vote, done))?;
    wait_for(|done| log.purge(last.index, term_of(&last), done))
}

/// Starts a log operation through `ask`, and blocks until the log's writer reports its result.
fn wait_for(ask: impl FnOnce(ticketrail_storage::Done)) -> Result<(), RestoreError> {
    let (told, hear) = mpsc::sync_channel(1);
    // The receiver is only gone if this function has returned.
    ask(Box::new(move |done| drop(told.send(done))));
    let done = hear
        .recv()
        .unwrap_or_else(|_| Err(io::Error::other("the log stopped")));
    done.map_err(while_doing("writing the log"))
}

fn keep(
    snapshot_files: &SnapshotFiles,
    state: &State,
    first_member: &FirstMember,
    last: LogId,
) -> io::Result<()> {
    let node = first_member.node.0;
    let nodes = BTreeMap::from([(node, first_member.address.clone())]);
    let members = Membership::new(vec![BTreeSet::from([node])], nodes).map_err(io::Error::other)?;
    let meta = SnapshotMeta {
        last_log_id: Some(last),
        last_membership: StoredMembership::new(Some(last), members),
    };
    let rows = rows::encode_all(state);
    snapshot_files
        .write(meta, state.version(), push_all(&rows))
        .map(drop)
}
