//! Measures memory and disk use, for the broker's admission control and for monitoring.

use std::path::{Path, PathBuf};
use std::sync::PoisonError;

use ticketrail_storage::{DiskSpace, disk_space};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use crate::host::data_folder::DataFolder;
use crate::node::SharedNode;
use crate::{host, limits};

struct Measured {
    resident_bytes: u64,
    space: DiskSpace,
    /// Scanned only on request, since that takes a system call for each file.
    data: Option<DataFolder>,
}

pub(super) async fn measure(node: SharedNode, data_dir: PathBuf, stop: CancellationToken) {
    let mut look = tokio::time::interval(limits::MEASURE_EVERY);
    look.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    // Whether the last measurement failed. Only the first failure in a row is logged.
    let mut unknown = false;
    let mut looked_at: Option<Instant> = None;
    loop {
        tokio::select! {
            _ = look.tick() => {}
            () = stop.cancelled() => return,
        }
        let folder = data_dir.clone();
        let scan_files = looked_at.is_none_or(|at| at.elapsed() >= limits::DATA_FOLDER_LOOK_EVERY);
        // Measure on a blocking thread, so that a hanging disk does not stall other tasks.
        let measured = tokio::task::spawn_blocking(move || measured(&folder, scan_files)).await;
        let measured = measured.unwrap_or_else(|error| Err(std::io::Error::other(error)));
        match measured {
            Ok(measured) => {
                unknown = false;
                if scan_files {
                    looked_at = Some(Instant::now());
                }
                tell(&node, measured);
            }
            Err(error) if !unknown => {
                unknown = true;
                tracing::warn!(%error, "memory and disk cannot be measured");
            }
            Err(_) => {}
        }
    }
}

fn measured(folder: &Path, scan_files: bool) -> std::io::Result<Measured> {
    Ok(Measured {
        resident_bytes: host::resident_bytes()?,
        space: disk_space(folder)?,
        data: scan_files.then(|| DataFolder::look(folder)).transpose()?,
    })
}

fn tell(node: &SharedNode, measured: Measured) {
    let (admission, replica) = (node.broker.admission(), node.broker.replica());
    admission.memory_measured(measured.resident_bytes);
    let free_bytes = measured.space.free_bytes;
    let space = free_bytes + replica.spare_log_bytes();
    let space = space.saturating_sub(replica.log_shortage().shared_bytes);
    let short = admission.disk_measured(space, measured.space.total_bytes);
    let floor = admission.disk_floor(measured.space.total_bytes);
    replica.disk_measured(free_bytes, floor, short);
    if measured.data.is_some() {
        *node.data.lock().unwrap_or_else(PoisonError::into_inner) = measured.data;
    }
}
