//! The archive: plain lists of its objects.

use ticketrail_core::State;
use ticketrail_core::WallTime;
use ticketrail_core::archive::{
    ArchiveMode, ArchiveRow, ObjectKey, ObjectKind, PackRow, PointRow, RetiredRow, Upload,
};
use ticketrail_core::command::{ArchiveStep, ChangeArchive};
use ticketrail_core::limits::{ARCHIVE_OBJECTS_PER_COMMAND_MAX, ARCHIVE_URL_BYTES_MAX};
use ticketrail_core::outcome::{Outcome, Rejection};

use super::normal::invalid;
use super::state::Model;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Archive {
    pub(super) row: Option<ArchiveRow>,
    pub(super) packs: Vec<(u64, PackRow)>,
    points: Vec<(u64, PointRow)>,
    pub(super) retired: Vec<(ObjectKey, RetiredRow)>,
}

impl Model {
    pub(super) fn change_archive(
        &mut self,
        index: u64,
        c: &ChangeArchive,
    ) -> Result<Outcome, Rejection> {
        let mut changed = self.archive.clone();
        changed.apply(index, self.wall_now, c)?;
        changed.packs.sort_by_key(|(first, _)| *first);
        changed.retired.sort_by_key(|(key, _)| *key);
        if changed.retired.iter().any(|(_, it)| it.pack.is_some()) {
            self.reached("a pack that was replaced");
        }
        if changed
            .row
            .as_ref()
            .is_some_and(|it| it.mode == ArchiveMode::Off)
        {
            self.reached("an archive that is off again");
        }
        self.archive = changed;
        Ok(Outcome::Done)
    }
}

impl Archive {
    pub(super) fn of(core: &State) -> Self {
        Self {
            row: core.last_archive().cloned(),
            packs: core.packs_from(0).collect(),
            points: core.points_from(0).collect(),
            retired: core.retired_from(ObjectKey(0)).collect(),
        }
    }

    fn apply(&mut self, index: u64, now: WallTime, c: &ChangeArchive) -> Result<(), Rejection> {
        let need = |holds: bool| holds.then_some(()).ok_or(invalid("archive"));
        let before = self.row.clone();
        let mut row = match (
            &c.step,
            before.clone().filter(|it| it.mode != ArchiveMode::Off),
        ) {
            (ArchiveStep::Enable(settings), None) => {
                if settings.url.is_empty() || settings.url.len() > ARCHIVE_URL_BYTES_MAX {
                    return Err(invalid("url"));
                }
                need(before.as_ref().map(|it| it.id) != Some(c.id))?;
                let settings = settings.clone();
                ArchiveRow {
                    id: c.id,
                    settings,
                    ..ArchiveRow::default()
                }
            }
            (_, row) => row.filter(|it| it.id == c.id).ok_or(invalid("archive"))?,
        };
        let is_on = row.mode == ArchiveMode::On;
        let retired = |kind, pack, since, added_index| RetiredRow {
            archive: c.id,
            kind,
            pack,
            since,
            added_index,
            retired_index: index,
        };
        let given_up = row.upload.map(|it| match it.kind {
            ObjectKind::Pack => (it.key, retired(it.kind, None, now, index)),
            ObjectKind::Point => (it.key, retired(it.kind, None, it.began_at, it.began_index)),
        });
        let mut newly_retired = Vec::new();
        match &c.step {
            ArchiveStep::Enable(settings) if settings.url != row.settings.url => {
                return Err(invalid("url"));
            }
            ArchiveStep::Enable(settings) => {
                (row.settings, row.mode) = (settings.clone(), ArchiveMode::On)
            }
            ArchiveStep::NoteComplete(note) => {
                need(!is_on && note.mode_index == row.mode_index)?;
                row.complete_nodes.push(note.node);
                row.complete_nodes.sort();
                row.complete_nodes.dedup();
            }
            ArchiveStep::End(mode_index) => {
                need(!is_on && *mode_index == row.mode_index)?;
                (row.mode, row.packed_end, *self) = (ArchiveMode::Off, 0, Self::default());
            }
            _ if !is_on => need(false)?,
            ArchiveStep::Disable(()) => {
                (row.mode, row.upload) = (ArchiveMode::Disabling, None);
                newly_retired.extend(given_up);
            }
            ArchiveStep::BeginUpload(begin) => {
                need(begin.uploads == row.uploads)?;
                newly_retired.extend(given_up);
                row.uploads += 1;
                row.upload = Some(Upload {
                    key: begin.key,
                    kind: begin.kind,
                    began_at: now,
                    began_index: index,
                });
            }
            ArchiveStep::SetPack(set) => {
                need(set.first < set.end && set.end <= index)?;
                need(set.first == row.packed_end || set.end <= row.packed_end)?;
                let (old, others): (Vec<_>, _) = self
                    .packs
                    .iter()
                    .partition(|(first, it)| *first < set.end && set.first < it.end);
                need(
                    old.iter().all(|(first, it): &(u64, PackRow)| {
                        set.first <= *first && it.end <= set.end
                    }),
                )?;
                self.packs = others;
                let retire = |(_, it): (u64, PackRow)| {
                    (
                        it.object.key,
                        retired(ObjectKind::Pack, Some(it.object), now, it.added_index),
                    )
                };
                newly_retired.extend(old.into_iter().map(retire));
                if let Some(object) = set.pack {
                    need(
                        row.upload
                            .take()
                            .is_some_and(|it| it.key == object.key && it.kind == ObjectKind::Pack),
                    )?;
                    self.packs.push((
                        set.first,
                        PackRow {
                            end: set.end,
                            archive: c.id,
                            object,
                            added_index: index,
                        },
                    ));
                }
                row.packed_end = row.packed_end.max(set.end);
            }
            ArchiveStep::AddPoint(add) => {
                let upload = row
                    .upload
                    .take()
                    .filter(|it| it.key == add.key && it.kind == ObjectKind::Point);
                let upload = upload
                    .filter(|it| it.began_index <= add.index && add.index < index)
                    .ok_or(invalid("archive"))?;
                self.points.push((
                    add.index,
                    PointRow {
                        key: add.key,
                        taken_at: upload.began_at,
                        bytes: add.bytes,
                    },
                ));
            }
            ArchiveStep::ExpirePoints(before) => {
                while self.points.len() > 1 && self.points[0].0 < *before {
                    let (at, point) = self.points.remove(0);
                    newly_retired.push((
                        point.key,
                        retired(ObjectKind::Point, None, point.taken_at, at),
                    ));
                }
            }
            ArchiveStep::Forget(forget) => {
                need(forget.keys.len() <= ARCHIVE_OBJECTS_PER_COMMAND_MAX)?;
                self.retired.retain(|(key, _)| !forget.keys.contains(key));
            }
            ArchiveStep::ReleaseClaim(_) => {}
        }
        for (key, it) in newly_retired {
            self.retired.retain(|(other, _)| *other != key);
            self.retired.push((key, it));
        }
        if before.map(|it| it.mode) != Some(row.mode) {
            (row.mode_index, row.mode_since, row.complete_nodes) = (index, now, Vec::new());
        }
        self.row = Some(row);
        Ok(())
    }
}
