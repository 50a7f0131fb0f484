//! Each node's work for the archive: it checks that it can read the bucket, and fetches back what it lacks when the archive is disabled.

use std::sync::atomic::Ordering;
use std::time::Duration;

use ticketrail_core::archive::{ArchiveMode, ArchiveRow};
use ticketrail_core::command::{ArchiveStep, NoteComplete};
use ticketrail_raft::ArchiveError;
use tokio::time::{Instant, sleep};

use super::{Archive, LOOK_EVERY};
use crate::bucket::ArchiveWork;

const CHECK_EVERY: Duration = Duration::from_secs(30);
const AGAIN_AFTER: Duration = Duration::from_secs(5);
/// How long a read that has failed shows in the status. Its reader may never come back.
const FAILED_READ_SHOWN_MS: u64 = 10 * 60_000;

/// Never returns.
pub(crate) async fn follow(archive: Archive) {
    let (access, mut rest) = (&archive.access, None);
    loop {
        sleep(LOOK_EVERY).await;
        let Some(row) = archive.row() else {
            access.forget(|_, _| true);
            let archiver = archive.log.replica.archiver();
            // After a failure, the next look tries again.
            let _ = archiver.forget_ended_archives().await;
            if !archiver.is_offloaded() {
                archive.log.hub.wait_for_archive().await;
            }
            continue;
        };
        if rest.is_some_and(|(mode_index, until)| {
            mode_index == row.mode_index && Instant::now() < until
        }) {
            continue;
        }
        let (now, is_on) = (archive.log.wall_now(), row.mode == ArchiveMode::On);
        access.forget(|work, failing| match work {
            ArchiveWork::Read => failing.last_at.plus_ms(FAILED_READ_SHOWN_MS) < now,
            ArchiveWork::FetchBack => is_on,
            _ => !is_on && work == ArchiveWork::Check,
        });
        let pause = match is_on {
            true => access
                .note(ArchiveWork::Check, archive.check(&row).await)
                .map(|()| CHECK_EVERY),
            false => access
                .note(ArchiveWork::FetchBack, archive.fetch_back(&row).await)
                .map(|()| LOOK_EVERY),
        };
        rest = Some((
            row.mode_index,
            Instant::now() + pause.unwrap_or(AGAIN_AFTER),
        ));
    }
}

impl Archive {
    async fn check(&self, row: &ArchiveRow) -> Result<(), ArchiveError> {
        let opened = self.open(row).await;
        let readable = opened.is_ok().then_some(row.id);
        self.log.replica.archiver().note_readable(readable);
        opened.map(drop)
    }

    /// A node that lacks nothing needs no bucket for this.
    async fn fetch_back(&self, row: &ArchiveRow) -> Result<(), ArchiveError> {
        let (archiver, node, mode_index) =
            (self.log.replica.archiver(), self.log.node(), row.mode_index);
        if row.complete_nodes.contains(&node) && !archiver.is_offloaded() {
            return Ok(());
        }
        let objects = || self.access.objects(&row.settings.url);
        let progress = |left| self.access.bytes_to_fetch.store(left, Ordering::Relaxed);
        if archiver.fetch_back(objects, mode_index, progress).await? {
            self.submit(
                row.id,
                ArchiveStep::NoteComplete(NoteComplete { node, mode_index }),
            )
            .await?;
        }
        Ok(())
    }
}
