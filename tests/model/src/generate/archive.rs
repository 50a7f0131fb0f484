//! Steps of the archive, most of which fit its state.

use ticketrail_core::NodeId;
use ticketrail_core::archive::{
    ArchiveId, ArchiveMode, ArchiveRow, ArchiveSettings, ObjectKey, ObjectKind, PackObject,
};
use ticketrail_core::command::{
    AddPoint, ArchiveStep, BeginUpload, ChangeArchive, Command, ForgetObjects, NoteComplete,
    SetPack,
};
use ticketrail_core::version::ARCHIVE;

use super::super::archive::Archive;
use super::super::dice::Dice;
use super::super::state::Model;
use super::Generator;

impl Generator {
    pub(super) fn archive(&mut self, model: &Model) -> Option<Command> {
        let is_drawn = model.version >= ARCHIVE && self.archive_dice.one_in(5);
        is_drawn
            .then(|| Command::ChangeArchive(change(&mut self.archive_dice, &model.archive).into()))
    }
}

pub(super) fn change(dice: &mut Dice, archive: &Archive) -> ChangeArchive {
    let none = ArchiveRow {
        mode: ArchiveMode::Off,
        ..ArchiveRow::default()
    };
    let row = archive.row.as_ref().unwrap_or(&none);
    let mut near = |number: u64| number + u64::from(dice.one_in(12));
    let (id, uploads, mode_index) = (near(row.id.0), near(row.uploads), near(row.mode_index));
    let key = ObjectKey(near(row.upload.map_or(0, |it| it.key.0)));
    let enable = |dice: &mut Dice| {
        let url = (*dice.pick(&["s3://a", "s3://a", "s3://a", "s3://b", ""])).to_owned();
        ArchiveStep::Enable(ArchiveSettings {
            url,
            grace_ms: dice.below(3),
            keep_local_bytes: Some(4),
            point_every_ms: 5,
            keep_points_ms: 6,
        })
    };
    let step = match (row.mode, row.upload, dice.below(16)) {
        (ArchiveMode::Off, _, 2..) => {
            return ChangeArchive {
                id: ArchiveId(dice.below(3)),
                step: enable(dice),
            };
        }
        (_, _, 0) => enable(dice),
        (_, _, 1) => ArchiveStep::Disable(()),
        (ArchiveMode::Disabling, _, 2..8) => ArchiveStep::End(mode_index),
        (ArchiveMode::Disabling, ..) => ArchiveStep::NoteComplete(NoteComplete {
            node: NodeId(dice.below(3)),
            mode_index,
        }),
        (_, _, 2) => ArchiveStep::ExpirePoints(dice.below(400)),
        (_, _, 3) => ArchiveStep::Forget(ForgetObjects {
            keys: archive
                .retired
                .iter()
                .map(|(key, _)| *key)
                .filter(|_| dice.one_in(2))
                .collect(),
        }),
        (_, _, 4) => ArchiveStep::ReleaseClaim(ArchiveId(dice.below(3))),
        (_, None, 5..14) | (_, _, 5) => {
            let kind = *dice.pick(&[ObjectKind::Pack, ObjectKind::Point]);
            ArchiveStep::BeginUpload(BeginUpload {
                uploads,
                key: ObjectKey(dice.below(50)),
                kind,
            })
        }
        (_, Some(upload), 6..14) if upload.kind == ObjectKind::Point => {
            ArchiveStep::AddPoint(AddPoint {
                key,
                index: (upload.began_index + dice.below(3)).saturating_sub(1),
                bytes: 9,
            })
        }
        (_, upload, _) => {
            let starts = Vec::from_iter(
                archive
                    .packs
                    .iter()
                    .map(|(first, _)| *first)
                    .chain([row.packed_end]),
            );
            let first = *dice.pick(&starts) + u64::from(dice.one_in(12));
            let end = if dice.one_in(2) {
                *dice.pick(&starts)
            } else {
                first + dice.below(4)
            };
            let pack = upload.map(|_| PackObject {
                key,
                bytes: dice.below(99),
                directory_bytes: 7,
                directory_crc32c: 8,
                live_bytes: 9,
            });
            ArchiveStep::SetPack(SetPack { first, end, pack })
        }
    };
    ChangeArchive {
        id: ArchiveId(id),
        step,
    }
}
