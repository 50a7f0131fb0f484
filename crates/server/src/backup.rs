//! Local backup files: those that `ticketrail backup` writes and checks, and the data folder that `ticketrail restore` creates from
//! a backup or a restore point. This module never contacts a cluster.

use std::os::unix::fs::{MetadataExt, lchown};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::{fs, io};

use thiserror::Error;
use ticketrail_core::archive::ArchiveId;
use ticketrail_core::{DiskId, NodeId, WallTime};
use ticketrail_raft::{
    ArchiveOwner, Expired, FirstMember, Inherited, Objects, PeerAddress, PointRestore,
};
use ticketrail_storage::disk::is_of_the_file_system;

pub use ticketrail_archive::is_url;
pub use ticketrail_core::Overdue;
pub use ticketrail_core::shard::{MAIN, is_shard_name};
pub use ticketrail_raft::{ArchiveError, BackupContents, Download, PointName, check_backup};
pub use ticketrail_storage::{BackupError, BackupManifest, BackupWriter, Identity, LogPosition};

use crate::config::{Bootstrap, JoinMode, ServerConfig, is_reachable};

/// Why nothing was restored.
#[derive(Debug, Error)]
pub enum RestoreError {
    /// The configuration sets `join`, or a `bootstrap` with other members, but a restored node must start a new cluster alone.
    #[error(
        "leave out `{setting}`, or let `ticketrail init` write the configuration of one new node: a restored node is the only member of \
         a new cluster; the others join through it, with `join` and empty data directories"
    )]
    JoinMode {
        /// The name of the setting.
        setting: &'static str,
    },
    /// Other nodes could not reach this node to join it.
    #[error("`{setting}` must be given, at an address that others reach, not `{found}`")]
    Unreachable {
        /// The name of the setting.
        setting: &'static str,
        /// The value of the setting.
        found: String,
    },
    /// The backup or the data folder could not be used.
    #[error(transparent)]
    Failed(#[from] ticketrail_raft::RestoreError),
}

/// What was restored.
#[derive(Clone, Debug)]
pub struct Restored {
    /// What the backup holds.
    pub contents: BackupContents,
    /// The messages whose time to live has expired since the backup was taken.
    pub overdue: Overdue,
    /// The new cluster.
    pub cluster_id: u128,
    /// The only member of the new cluster.
    pub node: NodeId,
    /// The data folder of the restored node.
    pub data_dir: PathBuf,
}

/// Verifies the whole backup in `folder`, then restores it into the data folder of `config`, as the only member of a new cluster.
/// With `keep_expired`, messages that have expired by `now_ms` are kept, and their time to live is removed.
/// This function blocks.
///
/// # Errors
/// [`RestoreError`]
pub fn restore(
    config: &ServerConfig,
    folder: &Path,
    now_ms: u64,
    keep_expired: bool,
) -> Result<Restored, RestoreError> {
    restore_with(config, now_ms, keep_expired, |first_member, expired| {
        ticketrail_raft::restore_backup(folder, &config.data_dir, first_member, expired)
    })
}

/// The restore points of the node's shard in the archives below a URL, oldest first, each with the id of its cluster.
///
/// # Errors
/// The URL is wrong, or the bucket fails.
pub async fn restore_points(
    config: &ServerConfig,
    url: &str,
) -> Result<Vec<(PointName, u128)>, ArchiveError> {
    let (objects, mut found) = (objects(config, url)?, Vec::new());
    let mut archives = objects.archives().await?;
    archives.retain(|(_, owner)| owner.shard == config.shard);
    for (archive, ArchiveOwner { cluster_id, .. }) in archives {
        found.extend(
            objects
                .points(archive)
                .await?
                .into_iter()
                .map(|point| (point, cluster_id)),
        );
    }
    found.sort_unstable();
    Ok(found)
}

/// A restore point, and what the new cluster does with its archive.
pub struct FromArchive<'a> {
    /// The archive's URL.
    pub url: &'a str,
    /// The restore point.
    pub point: PointName,
    /// Whether all messages are downloaded, and the new cluster has no archive.
    pub is_detached: bool,
    /// Is told how far the download is. The restore ends if it returns false.
    pub progress: &'a (dyn Fn(Download) -> bool + Sync),
}

/// Like [`restore`], from a restore point. Call it on a blocking thread of a tokio runtime.
///
/// # Errors
/// [`RestoreError`]
pub fn restore_from_archive(
    config: &ServerConfig,
    from: &FromArchive<'_>,
    now_ms: u64,
    keep_expired: bool,
) -> Result<Restored, RestoreError> {
    restore_with(config, now_ms, keep_expired, |first_member, expired| {
        let restore = PointRestore {
            objects: &objects(config, from.url)?,
            point: from.point,
            inherited: (!from.is_detached).then(|| Inherited {
                id: ArchiveId(rand::random::<u64>().max(1)),
                url: from.url.trim_end_matches('/').to_owned(),
            }),
            progress: from.progress,
        };
        ticketrail_raft::restore_point(&restore, &config.data_dir, first_member, expired)
    })
}

fn objects(config: &ServerConfig, url: &str) -> Result<Objects, ArchiveError> {
    Ok(Objects::new(
        ticketrail_archive::open(url, &config.archive)?,
        Arc::default(),
    ))
}

fn restore_with(
    config: &ServerConfig,
    now_ms: u64,
    keep_expired: bool,
    restore: impl FnOnce(
        &FirstMember,
        Expired,
    ) -> Result<(BackupContents, Overdue), ticketrail_raft::RestoreError>,
) -> Result<Restored, RestoreError> {
    let first_member = FirstMember {
        cluster_id: config
            .cluster_id
            .unwrap_or_else(|| rand::random::<u128>().max(1)),
        node: config.node,
        address: address(config)?,
        disk: DiskId(rand::random::<u128>().max(1)),
        shard: config.shard.clone(),
    };
    let expired = Expired {
        now: WallTime(now_ms),
        keep: keep_expired,
    };
    let (contents, overdue) = restore(&first_member, expired)?;
    give_to_its_owner(&config.data_dir).map_err(|source| ticketrail_raft::RestoreError::Io {
        doing: "giving the files to the owner of the data directory",
        source,
    })?;
    Ok(Restored {
        contents,
        overdue,
        cluster_id: first_member.cluster_id,
        node: first_member.node,
        data_dir: config.data_dir.clone(),
    })
}

const ROOT: u32 = 0;

/// Gives the restored files to the owner of `folder`: root may run the restore, but the node's service user must be able to open them.
fn give_to_its_owner(folder: &Path) -> io::Result<()> {
    let owner = fs::metadata(folder)?;
    let mut folders = vec![folder.to_owned()];
    while let Some(folder) = folders.pop() {
        for entry in fs::read_dir(folder)? {
            let entry = entry?;
            if is_of_the_file_system(&entry.file_name()) {
                continue;
            }
            let there = entry.metadata()?;
            if there.uid() == ROOT && owner.uid() != ROOT {
                lchown(entry.path(), Some(owner.uid()), Some(owner.gid()))?;
            }
            if there.is_dir() {
                folders.push(entry.path());
            }
        }
    }
    Ok(())
}

/// Where the node is reached: written into the new cluster as its only member's address.
fn address(config: &ServerConfig) -> Result<PeerAddress, RestoreError> {
    let address = match &config.join_mode {
        JoinMode::Join { .. } => return Err(RestoreError::JoinMode { setting: "join" }),
        JoinMode::Bootstrap(Bootstrap { members, .. }) if members.len() > 1 => {
            let setting = "bootstrap";
            return Err(RestoreError::JoinMode { setting });
        }
        JoinMode::Bootstrap(_) | JoinMode::None => config.address.clone(),
    };
    for (setting, found) in [
        ("advertise", &address.client),
        ("peer_advertise", &address.peer),
    ] {
        if !is_reachable(found) {
            let found = found.clone();
            return Err(RestoreError::Unreachable { setting, found });
        }
    }
    Ok(address)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::RawConfig;

    fn refused(more: &str) -> String {
        let text = format!("node_id = 1\ndata_dir = \"nowhere\"\n{more}");
        let written: RawConfig = toml::from_str(&text).unwrap();
        let config = written.validate().unwrap();
        let error = restore(&config, Path::new("no-backup"), 0, false).unwrap_err();
        error.to_string()
    }

    #[test]
    fn a_configuration_that_is_not_for_a_first_member_is_refused() {
        let listens = "listen = \"a:1\"\npeer_listen = \"a:2\"\n";
        let join = refused(&format!("{listens}join = \"b:1\"\n"));
        assert!(join.contains("leave out `join`"), "{join}");
        let others = refused(&format!("{listens}bootstrap = \"1=a:2@a:1,2=b:2@b:1\"\n"));
        assert!(others.contains("leave out `bootstrap`"), "{others}");
        let anywhere = refused("listen = \"0.0.0.0:1\"\npeer_listen = \"a:2\"\n");
        assert!(anywhere.contains("`advertise`"), "{anywhere}");
        // These settings are valid, so the only remaining error is the missing backup.
        let alone = refused(&format!("{listens}bootstrap = \"1=a:2@a:1\"\n"));
        assert!(alone.contains("no `manifest`"), "{alone}");
        assert!(!Path::new("nowhere").exists());
    }
}
