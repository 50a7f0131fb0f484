//! What the log and the bucket tell of the archive, told to its invariants.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use futures::FutureExt as _;
use prost::Message as _;
use ticketrail_core::archive::{ArchiveId, ArchiveMode, ArchiveRow, ObjectKey, PackRow};
use ticketrail_core::command::{ArchiveStep, SetPack};
use ticketrail_core::{
    BodyRef, Command, LiveRun, Outcome, Page, PageRef, PageSource, QueueId, State, SurveyCursor,
};
use ticketrail_proto::store;
use ticketrail_proto::stored::{Bodies, Items, decode_bodies, decode_page, has_items};
use ticketrail_raft::{AppliedEntry, Directory, Objects, PointName};

use super::bucket::Stored;
use super::counts::Counts;
use super::history::History;
use super::invariants::{ObjectNames, Payloads, Violation};

/// The invariants of the archive.
#[derive(Default)]
pub(crate) struct ArchiveRecord {
    pub(crate) stored: Arc<Stored>,
    pub(crate) objects: ObjectNames,
    /// Who began to lead last.
    pub(crate) leader: u64,
    /// The archive in the committed state.
    row: Option<ArchiveRow>,
    /// Each pack that was ever accepted, by its name.
    packs: BTreeMap<String, Pack>,
    /// The packs that the state names from a log index on.
    packs_from: BTreeMap<u64, Vec<String>>,
    /// The entries that have made a page of a stream's index.
    pages: BTreeMap<u64, Bytes>,
}

struct Pack {
    directory: Directory,
    /// The entries of each block.
    blocks: Vec<BTreeMap<u64, Bodies>>,
}

impl ArchiveRecord {
    /// An entry is applied for the first time anywhere.
    pub(crate) fn committed(
        &mut self,
        state: &State,
        applied: &AppliedEntry<'_>,
        (payloads, counts): (&Payloads, &mut Counts),
    ) -> Result<(), Violation> {
        let packed_end = self.row.as_ref().map_or(0, |row| row.packed_end);
        let mut has_changed = false;
        for (command, outcome) in applied.entry.commands.iter().zip(applied.outcomes) {
            if let Command::ChangeArchive(change) = command {
                has_changed = true;
                counts.reach(kind_of(&change.step, outcome, packed_end));
            }
            if let (Command::PageIndex(_), Outcome::Done) = (command, outcome) {
                self.pages.insert(applied.index, applied.payload.clone());
                counts.reach("pages");
            }
        }
        if !has_changed {
            return Ok(());
        }
        self.row = state.archive().cloned();
        let mut names = Vec::new();
        for (_, pack) in state.packs_from(0) {
            let name = pack_name(pack.archive, pack.object.key);
            let retired = state.retired_from(pack.object.key).next();
            if retired.is_some_and(|(key, _)| key == pack.object.key) {
                return Err(format!("`{name}` is accepted after it was given up"));
            }
            if !self.packs.contains_key(&name) {
                let read = self.read(&pack, payloads);
                let read = read.map_err(|why| format!("`{name}` is accepted, but {why}"))?;
                self.packs.insert(name.clone(), read);
            }
            names.push(name);
        }
        self.packs_from.insert(applied.index, names.clone());
        names.extend(state.points_from(0).filter_map(|(_, point)| {
            let name = PointName {
                taken_at: point.taken_at,
                archive: self.row.as_ref()?.id,
                key: point.key,
            };
            Some(name.manifest())
        }));
        self.objects.named_by_state(names)?;
        let mut live = live_bodies(state, 0..state.packed_end()).into_iter();
        match live.find(|(_, body)| self.packed(state, *body).is_none()) {
            Some((_, body)) => Err(format!("{body:?} is live, and its pack lacks it")),
            None => Ok(()),
        }
    }

    /// An object arrives, which was sent as these bytes.
    pub(crate) fn written(&mut self, name: &str, sent: &Bytes) -> Result<(), Violation> {
        // Enabling writes it twice, to see that it can be deleted.
        if name.ends_with("/owner") {
            return Ok(());
        }
        self.objects.written(name)?;
        // A manifest that comes after its upload was given up may find its parts deleted.
        let pending = self
            .row
            .as_ref()
            .and_then(|row| Some((row.id, row.upload?)));
        let Some((archive, upload)) = pending else {
            return Ok(());
        };
        let (taken_at, key) = (upload.began_at, upload.key);
        let point = PointName {
            taken_at,
            archive,
            key,
        };
        if name != point.manifest() {
            return Ok(());
        }
        let manifest = store::PointManifest::decode(&sent[..sent.len() - size_of::<u32>()]);
        let manifest = manifest.map_err(|error| format!("`{name}` is no manifest: {error}"))?;
        let parts = (0..manifest.state.len() + manifest.bodies.len())
            .map(|part| format!("{:016x}/parts/{:016x}/{part}", archive.0, key.0));
        let packs = self.packs_from.range(..=manifest.last_index).next_back();
        let packs = packs.into_iter().flat_map(|(_, names)| names.clone());
        self.objects
            .named_by_point(name, parts.chain(packs).collect())
    }

    /// Whether only a client can be the reason why this node reads this object.
    pub(crate) fn is_read_for_client(&self, node: u64, name: &str) -> bool {
        let is_on = self.row.as_ref().map(|row| row.mode) == Some(ArchiveMode::On);
        is_on && node != self.leader && self.packs.contains_key(name)
    }

    /// The part of its entry with which a body is found in the packs that `state` names.
    pub(crate) fn packed(&self, state: &State, body: BodyRef) -> Option<&Bodies> {
        let (_, row) = state.packs_from(body.position.index).next()?;
        let pack = self.packs.get(&pack_name(row.archive, row.object.key))?;
        let number = *pack.directory.find(body, 1).first()?;
        let part = pack.blocks[number].get(&body.position.index);
        part.filter(|part| has_body(part, body))
    }

    /// A pack must have nothing but what was committed.
    fn read(&self, row: &PackRow, payloads: &Payloads) -> Result<Pack, Violation> {
        let objects = Objects::new(self.stored.clone(), Arc::default());
        let read = async {
            let directory = objects.directory(row).await?;
            let mut blocks = Vec::new();
            for block in directory.blocks.chunks(1) {
                let mut entries = BTreeMap::new();
                for (index, payload) in objects.blocks(row, block).await? {
                    payloads.check(index, &payload)?;
                    entries.insert(index, decode_bodies(payload)?);
                }
                blocks.push(entries);
            }
            Ok::<_, Box<dyn std::error::Error>>(Pack { directory, blocks })
        };
        let read = read.now_or_never().expect("the objects answer at once");
        read.map_err(|error| error.to_string())
    }
}

/// For the states of checkpoints.
impl PageSource for History {
    fn read(&self, page: &PageRef) -> Arc<Page> {
        let payload = self.archive(|it| it.pages[&page.index].clone());
        let bodies = decode_bodies(payload).expect("it was committed");
        let body = bodies.get(page.place, 0).expect("it has the page");
        let contents = decode_page(body.message).expect("it is a page");
        Arc::new(Page::new(contents, page).expect("it is that page"))
    }
}

pub(crate) fn pack_name(archive: ArchiveId, key: ObjectKey) -> String {
    format!("{:016x}/packs/{:016x}", archive.0, key.0)
}

/// Each live body in these entries, once for each queue that has it.
pub(crate) fn live_bodies(state: &State, indexes: Range<u64>) -> Vec<(QueueId, BodyRef)> {
    let (mut live, mut at) = (Vec::new(), Some(SurveyCursor::within(indexes)));
    while let Some(from) = at {
        at = state.survey(from, usize::MAX, &mut |run: LiveRun| {
            let items = run.body.item..run.body.item + run.count;
            live.extend(items.map(|item| (run.queue, BodyRef { item, ..run.body })));
        });
    }
    live
}

pub(crate) fn has_body(entry: &Bodies, body: BodyRef) -> bool {
    let items = Items {
        place: body.position.place,
        first_item: body.item,
        count: 1,
    };
    has_items(entry, items)
}

/// What a step is counted as. `packed_end` is that before its entry.
fn kind_of(step: &ArchiveStep, outcome: &Outcome, packed_end: u64) -> &'static str {
    match (step, outcome) {
        (ArchiveStep::SetPack(_), Outcome::Rejected(_)) => "refused packs",
        (_, Outcome::Rejected(_)) => "other refused steps",
        (ArchiveStep::SetPack(SetPack { end, pack, .. }), _) => match (*end > packed_end, pack) {
            (true, Some(_)) => "new packs",
            (false, Some(_)) => "rewritten packs",
            (true, None) => "empty ranges",
            (false, None) => "dead packs",
        },
        (ArchiveStep::AddPoint(_), _) => "restore points",
        (ArchiveStep::End(_), _) => "archives that ended",
        _ => "other steps",
    }
}
