//! This node's connection to the archive's bucket, and what has failed on it.

use std::collections::BTreeMap;
use std::sync::atomic::AtomicU64;
use std::sync::{Arc, Mutex};

use ticketrail_core::WallTime;
use ticketrail_proto::error::{Problem, Reason};
use ticketrail_raft::{ArchiveError, BucketCounts, Objects, OpenBucket};

use crate::runtime::{WallClockSource, lock};

/// What a node does with the bucket.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ArchiveWork {
    /// Each node checks that it can read its cluster's folder.
    Check,
    /// Each node reads messages for its clients.
    Read,
    /// The leader uploads packs and restore points.
    Upload,
    /// The leader replaces packs by smaller ones.
    Rewrite,
    /// The leader deletes what is no longer needed.
    Delete,
    /// Each node fetches what it lacks, while the archive is being disabled.
    FetchBack,
    /// A node reads every object, when an operator asks for that.
    Verify,
}

impl ArchiveWork {
    /// All kinds.
    pub const ALL: [Self; 7] = [
        Self::Check,
        Self::Read,
        Self::Upload,
        Self::Rewrite,
        Self::Delete,
        Self::FetchBack,
        Self::Verify,
    ];

    /// Its name in metrics and in the status.
    #[must_use]
    pub fn word(self) -> &'static str {
        match self {
            Self::Check => "check",
            Self::Read => "read",
            Self::Upload => "upload",
            Self::Rewrite => "rewrite",
            Self::Delete => "delete",
            Self::FetchBack => "fetch_back",
            Self::Verify => "verify",
        }
    }
}

/// Work whose last attempt has failed.
#[derive(Clone, Debug)]
pub(crate) struct Failing {
    pub(crate) since: WallTime,
    pub(crate) last_at: WallTime,
    pub(crate) why: String,
}

/// Opens the bucket on demand, and remembers failures for operators.
pub(crate) struct BucketAccess {
    open: OpenBucket,
    wall_clock: WallClockSource,
    opened: Mutex<Option<(String, Objects)>>,
    pub(crate) counts: Arc<BucketCounts>,
    pub(crate) failing: Mutex<BTreeMap<ArchiveWork, Failing>>,
    /// Held for an upload, since the state accepts only the newest one.
    pub(crate) uploading: tokio::sync::Mutex<()>,
    /// The bytes of the packs that this node has still to go through, while the archive is being disabled.
    pub(crate) bytes_to_fetch: AtomicU64,
}

impl BucketAccess {
    pub(crate) fn new(open: OpenBucket, wall_clock: WallClockSource) -> Self {
        Self {
            open,
            wall_clock,
            opened: Mutex::default(),
            counts: Arc::default(),
            failing: Mutex::default(),
            uploading: tokio::sync::Mutex::default(),
            bytes_to_fetch: AtomicU64::default(),
        }
    }

    pub(crate) fn objects(&self, url: &str) -> Result<Objects, ArchiveError> {
        let mut opened = lock(&self.opened);
        if let Some((_, objects)) = opened.as_ref().filter(|(known, _)| known == url) {
            return Ok(objects.clone());
        }
        let objects = self.open_anew(url)?;
        *opened = Some((url.to_owned(), objects.clone()));
        Ok(objects)
    }

    /// Reads this node's credentials again.
    pub(crate) fn open_anew(&self, url: &str) -> Result<Objects, ArchiveError> {
        Ok(Objects::new((self.open)(url)?, Arc::clone(&self.counts)))
    }

    /// Records how an attempt has ended, and logs a change.
    pub(crate) fn note<T>(
        &self,
        work: ArchiveWork,
        result: Result<T, ArchiveError>,
    ) -> Result<T, ArchiveError> {
        let mut failing = lock(&self.failing);
        let Err(error) = &result else {
            if failing.remove(&work).is_some() {
                tracing::info!(work = work.word(), "the archive works again");
            }
            return result;
        };
        let (why, now) = (error.to_string(), WallTime((self.wall_clock)()));
        let before = failing.remove(&work);
        if before.as_ref().is_none_or(|it| it.why != why) {
            tracing::warn!(
                work = work.word(),
                error = why,
                "work on the archive has failed"
            );
        }
        let since = before.map_or(now, |it| it.since);
        failing.insert(
            work,
            Failing {
                since,
                last_at: now,
                why,
            },
        );
        if let ArchiveError::Bucket(_) = error {
            // The credentials may have been replaced.
            *lock(&self.opened) = None;
        }
        result
    }

    /// Forgets the failures of work that this node no longer does.
    pub(crate) fn forget(&self, is_over: impl Fn(ArchiveWork, &Failing) -> bool) {
        lock(&self.failing).retain(|work, failing| !is_over(*work, failing));
    }
}

/// The error for an operator's call.
pub(crate) fn problem_of(error: &ArchiveError) -> Problem {
    Problem::new(Reason::ArchiveNotReady, error.to_string())
}
