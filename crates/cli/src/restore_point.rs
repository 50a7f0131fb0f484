//! `ticketrail restore --from URL`: chooses a restore point of an archive, and shows the progress of its download.

use std::collections::BTreeMap;
use std::path::Path;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use ticketrail_server::backup::{self, Download, FromArchive, PointName, RestoreError, Restored};
use ticketrail_server::{ServerConfig, wall_ms};
use ticketrail_verbs::args::Past;
use ticketrail_verbs::failure::{Failure, Result};
use ticketrail_verbs::process::signals;
use ticketrail_verbs::show;
use ticketrail_views::text::times::show_with_zone;
use tokio::task::{JoinError, spawn_blocking};

pub(crate) const PROGRESS: &str =
    "{spinner} {bar:30} {bytes} of about {total_bytes}   {bytes_per_sec}";

/// The URL of the archive that a path is, or is a cluster's folder of.
pub(crate) fn url_of(path: &Path) -> Option<String> {
    let path = path.canonicalize().ok()?;
    let is_of_a_cluster = |it: &Path| it.join("owner").is_file() && it.join("points").is_dir();
    let mut inside = path.read_dir().ok()?.flatten();
    let archive = match is_of_a_cluster(&path) {
        true => path.parent()?,
        false => inside
            .any(|it| is_of_a_cluster(&it.path()))
            .then_some(&path)?,
    };
    Some(format!("file://{}", archive.display()))
}

/// The newest restore point that is not after `at`. If several clusters have theirs below the URL, `folder` must name one.
pub(crate) async fn choose(
    config: &ServerConfig,
    url: &str,
    folder: Option<&str>,
    at: Option<Past>,
) -> Result<PointName> {
    let all = backup::restore_points(config, url).await;
    let all = all.map_err(|error| Failure::local("the archive", error))?;
    let folder_of = |point: &PointName| format!("{:016x}", point.archive.0);
    let newest = BTreeMap::from_iter(
        all.iter()
            .map(|(point, cluster_id)| (folder_of(point), (point, cluster_id))),
    );
    // A cluster that began empty after a loss has the newest points, and only its age shows that.
    let oldest = BTreeMap::from_iter(all.iter().rev().map(|(point, _)| (folder_of(point), point)));
    let folder = match folder {
        _ if all.is_empty() => {
            let of = config.shard.as_ref().map(|it| format!(" of shard `{it}`"));
            let why = format!(
                "has no restore point{}: give the URL of `archive enable`, without a cluster's folder",
                of.unwrap_or_default()
            );
            return Err(Failure::Local(format!("`{url}` {why}")));
        }
        Some(folder) if newest.contains_key(folder) => folder.to_owned(),
        None if newest.len() == 1 => folder_of(&all[0].0),
        _ => {
            let line = |(folder, (point, cluster_id))| {
                format!(
                    "\n  --folder {folder}   cluster {cluster_id:032x}, restore points from {} to {}",
                    time(oldest[&folder]),
                    time(point)
                )
            };
            let lines: String = newest.into_iter().map(line).collect();
            return Err(Failure::Usage(format!(
                "choose one of the folders at `{url}`:{lines}"
            )));
        }
    };
    let now = SystemTime::now();
    let latest = at.map(|at| match at {
        Past::Ago(age) => now.checked_sub(age).unwrap_or(UNIX_EPOCH),
        Past::At(time) => time.meant_before(now).try_into().unwrap_or(UNIX_EPOCH),
    });
    let points = Vec::from_iter(
        all.iter()
            .map(|(point, _)| *point)
            .filter(|it| folder_of(it) == folder),
    );
    // Times are shown in whole seconds, and one that is copied from there must find its point.
    let is_early = |it: &&PointName| {
        latest
            .is_none_or(|latest| UNIX_EPOCH + Duration::from_secs(it.taken_at.0 / 1_000) <= latest)
    };
    let chosen = points.iter().rfind(is_early).copied();
    chosen.ok_or_else(|| {
        Failure::Usage(format!(
            "no restore point is that old: the oldest is of {}",
            time(&points[0])
        ))
    })
}

/// A signal ends it after the present object, so that its claim and its files are removed.
pub(crate) async fn restore(
    config: ServerConfig,
    url: String,
    point: PointName,
    is_detached: bool,
    keep_expired: bool,
) -> Result<Result<Restored, RestoreError>, JoinError> {
    let goes_on = Arc::new(AtomicBool::new(true));
    let told = Arc::clone(&goes_on);
    let mut work = pin!(spawn_blocking(move || {
        let bar = show::progress(Some(0), PROGRESS);
        let progress = &|download: Download| {
            if let Some(bar) = &bar {
                bar.set_length(download.total);
                bar.set_position(download.done);
            }
            told.load(Ordering::Relaxed)
        };
        let from = FromArchive {
            url: &url,
            point,
            is_detached,
            progress,
        };
        let restored = backup::restore_from_archive(&config, &from, wall_ms(), keep_expired);
        bar.iter().for_each(|bar| bar.finish_and_clear());
        restored
    }));
    tokio::select! {
        done = &mut work => return done,
        _ = signals::stop_signal() => goes_on.store(false, Ordering::Relaxed),
    }
    work.await
}

pub(crate) fn describe(point: PointName, is_detached: bool) -> String {
    let rest = match is_detached {
        true => "the new cluster has all messages on its disk, and no archive",
        false => {
            "the new cluster reads its streams from the archive, and copies them to a folder of its own; check them with `ticketrail archive verify` once it runs"
        }
    };
    format!(
        "it has all that was confirmed before {}; {rest}",
        time(&point)
    )
}

fn time(point: &PointName) -> String {
    let at = UNIX_EPOCH + Duration::from_secs(point.taken_at.0 / 1_000);
    show_with_zone(&at.into()).unwrap_or_default()
}
