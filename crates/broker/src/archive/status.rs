//! The archive as this node sees it.

use std::sync::atomic::Ordering;

use ticketrail_core::State;
use ticketrail_core::archive::{ArchiveMode, ArchiveRow, ObjectKey};
use ticketrail_proto::public::timestamp;
use ticketrail_proto::settings::duration;
use ticketrail_proto::v1;

use super::upload::point_every_ms;
use crate::broker::Broker;
use crate::runtime::lock;

/// How many buckets of live bodies, and how many retired objects, are added up. This holds up apply for under a millisecond.
const COUNTED_MAX: usize = 65_536;

impl Broker {
    /// `None` without an archive. It asks neither the bucket nor another node.
    #[must_use]
    pub fn archive_status(&self) -> Option<v1::ArchiveStatus> {
        let mut status = self.replica().with_state(|state| {
            let mut status = of_state(state, state.archive()?);
            // The state counts whole buckets, and the first may have only entries that are uploaded.
            if !self.log().hub.has_bodies_from(state.packed_end()) {
                status.waiting_bytes = 0;
            }
            Some(status)
        })?;
        let access = self.bucket();
        status.failures = Vec::from_iter(lock(&access.failing).iter().map(|(work, failing)| {
            v1::ArchiveFailure {
                work: work.word().to_owned(),
                since: Some(timestamp(failing.since)),
                message: failing.why.clone(),
            }
        }));
        status.is_offloaded = self.replica().archiver().is_offloaded();
        if status.is_disabling {
            status.bytes_to_fetch = access.bytes_to_fetch.load(Ordering::Relaxed);
        }
        let counts = &access.counts;
        [
            status.requests,
            status.failed_requests,
            status.bytes_written,
            status.bytes_read,
        ] = [
            &counts.requests,
            &counts.failures,
            &counts.bytes_written,
            &counts.bytes_read,
        ]
        .map(|it| it.load(Ordering::Relaxed));
        Some(status)
    }
}

fn of_state(state: &State, row: &ArchiveRow) -> v1::ArchiveStatus {
    let (packs, pack_bytes) = state.pack_totals();
    let (waiting, _) = state.live_in(row.packed_end, u64::MAX, COUNTED_MAX);
    let points = || state.points_from(0).map(|(_, point)| point);
    let retired = state.retired_from(ObjectKey(0)).take(COUNTED_MAX);
    let inherited = state.packs_from(0).take_while(|_| !row.claims.is_empty());
    v1::ArchiveStatus {
        url: row.settings.url.clone(),
        folder: format!("{:016x}", row.id.0),
        settings: Some(v1::ArchiveSettings {
            keep_local_bytes: row.settings.keep_local_bytes,
            restore_point_every: Some(duration(row.settings.point_every_ms)),
            keep_restore_points: Some(duration(row.settings.keep_points_ms)),
            delete_after: Some(duration(row.settings.grace_ms)),
        }),
        is_disabling: row.mode == ArchiveMode::Disabling,
        since: Some(timestamp(row.mode_since)),
        complete_node_ids: row.complete_nodes.iter().map(|it| it.0).collect(),
        packs,
        pack_bytes,
        waiting_bytes: waiting.bytes,
        restore_points: points().count() as u64,
        restore_point_bytes: points().map(|it| it.bytes).sum(),
        oldest_restore_point: points().next().map(|it| timestamp(it.taken_at)),
        newest_restore_point: state.newest_point().map(|it| timestamp(it.taken_at)),
        restore_point_interval: Some(duration(point_every_ms(row, state.newest_point()))),
        retired_bytes: retired
            .filter(|(_, it)| it.archive == row.id)
            .filter_map(|(_, it)| Some(it.pack?.bytes))
            .sum(),
        needed_folders: row
            .claims
            .iter()
            .map(|it| format!("{:016x}", it.0))
            .collect(),
        bytes_to_copy: inherited
            .filter(|(_, it)| it.archive != row.id)
            .map(|(_, it)| it.object.bytes)
            .sum(),
        ..v1::ArchiveStatus::default()
    }
}
