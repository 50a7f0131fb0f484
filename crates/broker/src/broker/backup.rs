//! Exports a node's data for backups, and writes audit entries for actions that have no command of their own.

use std::time::Duration;

use bytes::Bytes;
use ticketrail_core::archive::ArchiveRow;
use ticketrail_core::{Act, Right};
use ticketrail_proto::error::{Problem, Reason};
use ticketrail_raft::{ArchiveError, BackupSource, Bodies, Objects, Source};
use tokio::time::{Instant, timeout_at};

use super::Broker;
use super::authorized::AuthorizedBroker;
use crate::access::Resource;
use crate::bucket::problem_of;
use crate::runtime::half_way;

/// The retry delay for a client whose export was refused.
const EXPORT_AGAIN_AFTER: Duration = Duration::from_secs(1);
/// How long an action waits for its audit entry to be written.
const NOTE_WAIT_MAX: Duration = Duration::from_secs(2);

/// A consistent copy of a node's state and of all message bodies, also those that only the archive has.
pub struct Export {
    copy: BackupSource,
    objects: Option<Objects>,
}

impl Export {
    /// Where it ends, and how large its state is.
    #[must_use]
    pub fn source(&self) -> &Source {
        &self.copy.source
    }

    /// About how many bytes of bodies there are.
    #[must_use]
    pub fn body_bytes(&self) -> u64 {
        self.copy.body_bytes()
    }

    /// Reads up to `bytes_max` bytes of the state.
    ///
    /// # Errors
    /// `CORRUPT`.
    pub async fn read_state(&self, offset: u64, bytes_max: usize) -> Result<Bytes, Problem> {
        self.copy
            .read_file(offset, bytes_max)
            .await
            .map_err(unreadable)
    }

    /// The next bodies, from the entry `from` on. Those of a pack come at once, also if they exceed `bytes_max`.
    ///
    /// # Errors
    /// `BACKUP_TOO_SLOW`, `CORRUPT`, `ARCHIVE_NOT_READY`.
    pub async fn read_bodies(&self, from: u64, bytes_max: usize) -> Result<Bodies, Problem> {
        self.copy
            .read_bodies(self.objects.as_ref(), from, bytes_max)
            .await
            .map_err(unreadable)
    }
}

fn unreadable(error: ArchiveError) -> Problem {
    match error {
        ArchiveError::TooSlow => Problem::new(
            Reason::BackupTooSlow,
            "the backup was read so slowly that the node no longer keeps its data; take it again over a faster connection, while less is \
             written, or with a larger `snapshots.hold_bytes_max`",
        ),
        ArchiveError::Local(why) => {
            let message = format!(
                "this node cannot read its own copy ({why}); take the backup from another node"
            );
            Problem::new(Reason::Corrupt, message)
        }
        error => problem_of(&error),
    }
}

impl AuthorizedBroker {
    /// Returns a consistent copy of this node's state and message bodies, to be read in pieces. It includes everything that
    /// was confirmed before this call.
    ///
    /// # Errors
    /// The caller lacks the right `backup`; no leader in time; too many exports are in progress; the copy was not ready in time.
    pub async fn export(&self, deadline: Instant) -> Result<Export, Problem> {
        self.caller()
            .require(Right::Backup, Resource::CLUSTER)
            .await?;
        self.log().read_barrier(deadline).await?;
        self.broker()
            .try_to_note(
                self.caller().act_in_cluster("Backup", "", String::new()),
                deadline,
            )
            .await;
        let export = timeout_at(deadline, self.replica().archiver().export()).await;
        let export = export
            .unwrap_or_else(|_| Err(ArchiveError::Local("it was not ready in time".to_owned())));
        let export = export.and_then(|copy| {
            let open = |row: &ArchiveRow| self.broker().bucket().objects(&row.settings.url);
            let objects = copy.needed_archive().map(open).transpose()?;
            Ok(Export { copy, objects })
        });
        export.map_err(|why| {
            let message = format!(
                "this node cannot take a backup now: {why}; try again, or ask another node"
            );
            Problem::new(Reason::Overloaded, message).retry_after(EXPORT_AGAIN_AFTER)
        })
    }
}

impl Broker {
    /// Tries briefly to write an audit entry, and returns whether that succeeded. On failure it only logs a warning, because a backup or
    /// a membership change may be needed to rescue a cluster that cannot write.
    pub async fn try_to_note(&self, act: Act, deadline: Instant) -> bool {
        let until = half_way(deadline).min(Instant::now() + NOTE_WAIT_MAX);
        let node = self.authorized_for(&self.own_caller());
        let Err(problem) = node.note(act.clone(), until).await else {
            return true;
        };
        tracing::warn!(
            target: "audit",
            user = act.user,
            address = act.address,
            action = act.action,
            name = act.name,
            detail = act.detail,
            %problem,
            "an action may be missing from the audit log"
        );
        false
    }
}
