//! The archive. Each step and each kind of row has a sample.

use bytes::Bytes;
use ticketrail_core::archive::*;
use ticketrail_core::command::{
    AddPoint, ArchiveStep, BeginUpload, ChangeArchive, ForgetObjects, NoteComplete, SetPack,
};
use ticketrail_core::{Command, NodeId, Row, RowKey, WallTime};

const ID: ArchiveId = ArchiveId(0xa1);
const KEY: ObjectKey = ObjectKey(0xb2);
const PACK: PackObject = PackObject {
    key: KEY,
    bytes: 900,
    directory_bytes: 40,
    directory_crc32c: 7,
    live_bytes: 800,
};

fn settings() -> ArchiveSettings {
    ArchiveSettings {
        url: "s3://shop/prod".to_owned(),
        keep_local_bytes: Some(1 << 30),
        point_every_ms: 300_000,
        keep_points_ms: 86_400_000,
        grace_ms: 3_600_000,
    }
}

pub(crate) fn commands() -> Vec<(&'static str, Command, Vec<Bytes>)> {
    let steps = [
        ("change_archive", ArchiveStep::Enable(settings())),
        ("change_archive_disable", ArchiveStep::Disable(())),
        (
            "change_archive_begin_upload",
            ArchiveStep::BeginUpload(BeginUpload {
                uploads: 3,
                key: KEY,
                kind: ObjectKind::Pack,
            }),
        ),
        (
            "change_archive_set_pack",
            ArchiveStep::SetPack(SetPack {
                first: 5,
                end: 70,
                pack: Some(PACK),
            }),
        ),
        (
            "change_archive_add_point",
            ArchiveStep::AddPoint(AddPoint {
                key: KEY,
                index: 71,
                bytes: 600,
            }),
        ),
        (
            "change_archive_expire_points",
            ArchiveStep::ExpirePoints(72),
        ),
        (
            "change_archive_forget",
            ArchiveStep::Forget(ForgetObjects { keys: vec![KEY] }),
        ),
        (
            "change_archive_release_claim",
            ArchiveStep::ReleaseClaim(ArchiveId(0xc3)),
        ),
        (
            "change_archive_note_complete",
            ArchiveStep::NoteComplete(NoteComplete {
                node: NodeId(2),
                mode_index: 80,
            }),
        ),
        ("change_archive_end", ArchiveStep::End(80)),
    ];
    let sample = |(name, step)| {
        (
            name,
            Command::ChangeArchive(ChangeArchive { id: ID, step }.into()),
            Vec::new(),
        )
    };
    steps.map(sample).into()
}

pub(crate) fn rows() -> Vec<(&'static str, RowKey, Row)> {
    let at = WallTime(1_700_000_000_000);
    let row = |mode| ArchiveRow {
        id: ID,
        settings: settings(),
        mode,
        mode_index: 80,
        mode_since: at,
        complete_nodes: vec![NodeId(2)],
        packed_end: 70,
        uploads: 4,
        upload: Some(Upload {
            key: KEY,
            kind: ObjectKind::Point,
            began_at: at,
            began_index: 71,
        }),
        claims: vec![ArchiveId(0xc3)],
    };
    let archive = |name, mode| (name, RowKey::Archive, Row::Archive(row(mode).into()));
    let retired = RetiredRow {
        archive: ID,
        kind: ObjectKind::Pack,
        pack: Some(PACK),
        since: at,
        added_index: 71,
        retired_index: 75,
    };
    vec![
        archive("archive", ArchiveMode::On),
        archive("archive_disabling", ArchiveMode::Disabling),
        archive("archive_off", ArchiveMode::Off),
        (
            "pack",
            RowKey::Pack(5),
            Row::Pack(PackRow {
                end: 70,
                archive: ID,
                object: PACK,
                added_index: 71,
            }),
        ),
        (
            "point",
            RowKey::Point(71),
            Row::Point(PointRow {
                key: KEY,
                taken_at: at,
                bytes: 600,
            }),
        ),
        ("retired", RowKey::Retired(KEY), Row::Retired(retired)),
    ]
}
