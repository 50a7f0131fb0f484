//! `ChangeArchive`. The naive model checks it.

use alloc::vec::Vec;

use super::{Answer, check};
use crate::command::{AddPoint, ArchiveStep, BeginUpload, ChangeArchive, SetPack};
use crate::data::archive::{
    ArchiveId, ArchiveMode, ArchiveRow, ArchiveSettings, ObjectKey, ObjectKind, PackRow, PointRow,
    RetiredRow, Upload,
};
use crate::data::limits::{ARCHIVE_OBJECTS_PER_COMMAND_MAX, ARCHIVE_URL_BYTES_MAX};
use crate::data::outcome::{Outcome, Rejection};
use crate::state::State;

impl State {
    pub(super) fn change_archive(&mut self, index: u64, command: &ChangeArchive) -> Answer {
        let mut row = match (self.archive(), &command.step) {
            (Some(row), _) => row.clone(),
            (None, ArchiveStep::Enable(settings)) => self.new_archive(command.id, settings)?,
            (None, _) => return Err(OUTDATED),
        };
        require(row.id == command.id)?;
        require(match command.step {
            ArchiveStep::Enable(_) => true,
            ArchiveStep::NoteComplete(_) | ArchiveStep::End(_) => {
                row.mode == ArchiveMode::Disabling
            }
            _ => row.mode == ArchiveMode::On,
        })?;
        match &command.step {
            ArchiveStep::Enable(settings) => {
                let must = "be that of the archive in use; disable that one first";
                check(settings.url == row.settings.url, "url", must)?;
                row.settings = settings.clone();
                self.set_mode(&mut row, ArchiveMode::On, index);
            }
            ArchiveStep::Disable(()) => {
                self.retire_upload(&mut row, index);
                self.set_mode(&mut row, ArchiveMode::Disabling, index);
            }
            ArchiveStep::BeginUpload(begin) => self.begin_upload(&mut row, begin, index)?,
            ArchiveStep::SetPack(set) => self.set_pack(&mut row, set, index)?,
            ArchiveStep::AddPoint(add) => self.add_point(&mut row, add, index)?,
            ArchiveStep::ExpirePoints(before) => self.expire_points(row.id, *before, index),
            ArchiveStep::Forget(forget) => {
                require(forget.keys.len() <= ARCHIVE_OBJECTS_PER_COMMAND_MAX)?;
                for key in &forget.keys {
                    self.archive.retired.remove(key);
                }
            }
            ArchiveStep::ReleaseClaim(other) => row.claims.retain(|it| it != other),
            ArchiveStep::NoteComplete(note) => {
                require(note.mode_index == row.mode_index)?;
                if let Err(at) = row.complete_nodes.binary_search(&note.node) {
                    row.complete_nodes.insert(at, note.node);
                }
            }
            ArchiveStep::End(mode_index) => {
                require(*mode_index == row.mode_index)?;
                self.end_archive(&mut row, index);
            }
        }
        self.archive.row.insert((), row);
        Ok(Outcome::Done)
    }

    fn new_archive(
        &self,
        id: ArchiveId,
        settings: &ArchiveSettings,
    ) -> Result<ArchiveRow, Rejection> {
        let has_url = (1..=ARCHIVE_URL_BYTES_MAX).contains(&settings.url.len());
        check(has_url, "url", "be 1 to 512 bytes")?;
        require(self.last_archive().is_none_or(|last| last.id != id))?;
        Ok(ArchiveRow {
            id,
            settings: settings.clone(),
            mode: ArchiveMode::Off,
            ..ArchiveRow::default()
        })
    }

    pub(crate) fn set_mode(&self, row: &mut ArchiveRow, mode: ArchiveMode, index: u64) {
        if row.mode != mode {
            (row.mode, row.mode_index, row.mode_since) = (mode, index, self.context.wall_now);
            row.complete_nodes.clear();
        }
    }

    pub(crate) fn end_archive(&mut self, row: &mut ArchiveRow, index: u64) {
        self.set_mode(row, ArchiveMode::Off, index);
        (row.packed_end, row.upload, row.claims) = (0, None, Vec::new());
        self.archive.packs.clear();
        self.archive.pack_bytes = 0;
        self.archive.forget_history();
    }

    fn begin_upload(
        &mut self,
        row: &mut ArchiveRow,
        &BeginUpload { uploads, key, kind }: &BeginUpload,
        index: u64,
    ) -> Result<(), Rejection> {
        require(uploads == row.uploads)?;
        self.retire_upload(row, index);
        row.uploads += 1;
        row.upload = Some(Upload {
            key,
            kind,
            began_at: self.context.wall_now,
            began_index: index,
        });
        Ok(())
    }

    fn retire_upload(&mut self, row: &mut ArchiveRow, index: u64) {
        let Some(upload) = row.upload.take() else {
            return;
        };
        let (since, added_index) = match upload.kind {
            ObjectKind::Pack => (self.context.wall_now, index),
            ObjectKind::Point => (upload.began_at, upload.began_index),
        };
        let retired = RetiredRow {
            archive: row.id,
            kind: upload.kind,
            pack: None,
            since,
            added_index,
            retired_index: index,
        };
        self.archive.retired.insert(upload.key, retired);
    }

    fn set_pack(
        &mut self,
        row: &mut ArchiveRow,
        &SetPack { first, end, pack }: &SetPack,
        index: u64,
    ) -> Result<(), Rejection> {
        require(first < end && end <= index)?;
        require(first == row.packed_end || end <= row.packed_end)?;
        let overlapped = self.packs_from(first).take_while(|(at, _)| *at < end);
        let old = Vec::from_iter(overlapped.take(ARCHIVE_OBJECTS_PER_COMMAND_MAX + 1));
        require(old.len() <= ARCHIVE_OBJECTS_PER_COMMAND_MAX)?;
        require(old.iter().all(|(at, it)| first <= *at && it.end <= end))?;
        if let Some(object) = pack {
            pending(row, object.key, ObjectKind::Pack)?;
        }
        let archive = &mut self.archive;
        for (at, pack) in old {
            archive.packs.remove(&at);
            archive.pack_bytes = archive.pack_bytes.wrapping_sub(pack.object.bytes);
            let retired = RetiredRow {
                archive: pack.archive,
                kind: ObjectKind::Pack,
                pack: Some(pack.object),
                since: self.context.wall_now,
                added_index: pack.added_index,
                retired_index: index,
            };
            archive.retired.insert(pack.object.key, retired);
        }
        if let Some(object) = pack {
            let pack = PackRow {
                end,
                archive: row.id,
                object,
                added_index: index,
            };
            archive.packs.insert(first, pack);
            archive.pack_bytes = archive.pack_bytes.wrapping_add(object.bytes);
            row.upload = None;
        }
        row.packed_end = row.packed_end.max(end);
        Ok(())
    }

    fn add_point(
        &mut self,
        row: &mut ArchiveRow,
        &AddPoint { key, index, bytes }: &AddPoint,
        now_index: u64,
    ) -> Result<(), Rejection> {
        let upload = pending(row, key, ObjectKind::Point)?;
        require((upload.began_index..now_index).contains(&index))?;
        let point = PointRow {
            key,
            taken_at: upload.began_at,
            bytes,
        };
        self.archive.points.insert(index, point);
        row.upload = None;
        Ok(())
    }

    fn expire_points(&mut self, id: ArchiveId, before: u64, index: u64) {
        let all_but_newest = self.archive.points.len().saturating_sub(1);
        let oldest = self
            .points_from(0)
            .take(all_but_newest.min(ARCHIVE_OBJECTS_PER_COMMAND_MAX));
        for (at, point) in Vec::from_iter(oldest.take_while(|(at, _)| *at < before)) {
            self.archive.points.remove(&at);
            let retired = RetiredRow {
                archive: id,
                kind: ObjectKind::Point,
                pack: None,
                since: point.taken_at,
                added_index: at,
                retired_index: index,
            };
            self.archive.retired.insert(point.key, retired);
        }
    }
}

fn pending(row: &ArchiveRow, key: ObjectKey, kind: ObjectKind) -> Result<Upload, Rejection> {
    let upload = row.upload.filter(|it| (it.key, it.kind) == (key, kind));
    upload.ok_or(OUTDATED)
}

const OUTDATED: Rejection = Rejection::InvalidField {
    field: "archive",
    must: "be as it was when this step was prepared; try again",
};

fn require(condition: bool) -> Result<(), Rejection> {
    condition.then_some(()).ok_or(OUTDATED)
}
