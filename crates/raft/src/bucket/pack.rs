//! A *pack* has the live bodies of a range of log entries, sorted by queue.
//!
//! It consists of *blocks*, each with bodies of one queue, and ends with a *directory* that finds the block of any body. In log order, a
//! stream with 1 % of the traffic would have to read 100 times its bytes. A body that several queues share is stored once.

use std::collections::BTreeMap;
use std::ops::Range;

use bytes::Bytes;
use futures::{StreamExt as _, TryStreamExt as _, stream};
use prost::Message as _;
use ticketrail_core::archive::{ArchiveId, ObjectKey, PackObject, PackRow};
use ticketrail_core::{BodyRef, Position, QueueId, STATE_VERSION};
use ticketrail_proto::store;
use ticketrail_proto::stored::{
    Bodies, DecodeError, Items, decode_bodies, keep_from, merge_bodies,
};

use super::{ArchiveError, Objects, RANGE_BYTES, REQUESTS_TOGETHER};

const VERSION: u32 = 1;
/// A block ends once it has this size.
const BLOCK_BYTES: usize = 1 << 20;

/// The queue among whose bodies a pack stores one. Work queues sort first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Shelf {
    pub(crate) is_stream: bool,
    pub(crate) queue: QueueId,
}

/// One block of a pack.
#[derive(Clone, Debug)]
pub struct Block {
    pub(crate) shelf: Shelf,
    place: Range<u64>,
    crc32c: u32,
}

impl Block {
    /// The queue whose bodies it has.
    #[must_use]
    pub fn queue(&self) -> QueueId {
        self.shelf.queue
    }

    /// Its size.
    #[must_use]
    pub fn bytes(&self) -> usize {
        (self.place.end - self.place.start) as usize
    }
}

/// The directory of a pack.
pub struct Directory {
    /// In their order in the pack. Those of one queue are neighbours.
    pub blocks: Vec<Block>,
    /// Ascending: a body at which the block changes, and the number of that block.
    starts: Vec<(BodyRef, u32)>,
}

impl Directory {
    /// The numbers of the blocks that have those of `count` bodies from `first` on that are in the pack.
    #[must_use]
    pub fn find(&self, first: BodyRef, count: u32) -> Vec<usize> {
        let item = first.item.saturating_add(count.saturating_sub(1));
        let [from, to] = [first, BodyRef { item, ..first }]
            .map(|body| self.starts.partition_point(|(start, _)| *start <= body));
        let starts = self.starts[from.saturating_sub(1)..to].iter();
        let mut numbers = Vec::from_iter(starts.map(|(_, number)| *number as usize));
        numbers.sort_unstable();
        numbers.dedup();
        numbers
    }

    /// The memory that it takes.
    #[must_use]
    pub fn bytes(&self) -> usize {
        size_of_val(&*self.blocks) + size_of_val(&*self.starts)
    }

    fn decode(bytes: &[u8]) -> Option<Self> {
        let stored = store::PackDirectory::decode(&*zstd::decode_all(bytes).ok()?).ok()?;
        let mut at = 0;
        let blocks = Vec::from_iter(stored.blocks.iter().map(|it| {
            at += u64::from(it.bytes);
            let (is_stream, queue) = (it.is_of_stream, QueueId(it.queue_id));
            Block {
                shelf: Shelf { is_stream, queue },
                place: at - u64::from(it.bytes)..at,
                crc32c: it.crc32c,
            }
        }));
        let mut index = 0_u64;
        let starts = stored.index_steps.iter().enumerate().map(|(nth, step)| {
            index = index.checked_add(*step)?;
            let (place, item) = (*stored.places.get(nth)?, *stored.items.get(nth)?);
            let number = stored
                .block_numbers
                .get(nth)
                .filter(|it| (**it as usize) < blocks.len())?;
            let position = Position { index, place };
            Some((BodyRef { position, item }, *number))
        });
        let starts = starts.collect::<Option<_>>()?;
        (stored.version == VERSION).then_some(Self { blocks, starts })
    }
}

/// Builds a pack in memory, from entries in ascending order.
#[derive(Default)]
pub(crate) struct PackWriter {
    shelves: BTreeMap<Shelf, Filling>,
    /// As in a directory, but with the block's number in its shelf.
    starts: Vec<(BodyRef, Shelf, usize)>,
    bytes: usize,
}

#[derive(Default)]
struct Filling {
    full: Vec<Bytes>,
    open: store::PackBlock,
    open_bytes: usize,
}

impl Filling {
    fn close(&mut self) {
        if std::mem::take(&mut self.open_bytes) > 0 {
            self.full
                .push(std::mem::take(&mut self.open).encode_to_vec().into());
        }
    }
}

/// A pack that is ready for its upload.
pub struct NewPack {
    pieces: Vec<Bytes>,
}

impl PackWriter {
    pub(crate) fn bytes(&self) -> usize {
        self.bytes
    }

    /// Adds the live messages of an entry. `wanted` has each once for each queue that has it.
    pub(crate) fn push(
        &mut self,
        index: u64,
        payload: Bytes,
        wanted: Vec<(Items, Shelf)>,
    ) -> Result<(), DecodeError> {
        let bodies = decode_bodies(payload)?;
        let mut by_shelf: BTreeMap<Shelf, Vec<Items>> = BTreeMap::new();
        for (items, shelf) in assign(&bodies, wanted) {
            by_shelf.entry(shelf).or_default().push(items);
            let number = self.shelves.entry(shelf).or_default().full.len();
            if self
                .starts
                .last()
                .is_none_or(|last| (last.1, last.2) != (shelf, number))
            {
                let (place, is_batch) = (items.place, bodies.batch(items.place).is_some());
                // A reader may ask for a batch by a record that has been removed.
                let item = if is_batch { 0 } else { items.first_item };
                let position = Position { index, place };
                self.starts
                    .push((BodyRef { position, item }, shelf, number));
            }
        }
        for (shelf, items) in by_shelf {
            let kept = keep_from(&bodies, &items, STATE_VERSION)?;
            let filling = self.shelves.entry(shelf).or_default();
            self.bytes += kept.len();
            filling.open_bytes += kept.len();
            filling.open.indexes.push(index);
            filling.open.payloads.push(kept);
            if filling.open_bytes >= BLOCK_BYTES {
                filling.close();
            }
        }
        Ok(())
    }

    /// `None` if it has no body.
    pub(crate) fn finish(mut self) -> Option<NewPack> {
        let mut directory = store::PackDirectory {
            version: VERSION,
            ..Default::default()
        };
        let (mut pieces, mut first_blocks) = (Vec::new(), BTreeMap::new());
        for (shelf, filling) in &mut self.shelves {
            filling.close();
            first_blocks.insert(*shelf, pieces.len());
            directory
                .blocks
                .extend(filling.full.iter().map(|block| store::PackBlockInfo {
                    queue_id: shelf.queue.0,
                    is_of_stream: shelf.is_stream,
                    bytes: block.len() as u32,
                    crc32c: crc32c::crc32c(block),
                }));
            pieces.append(&mut filling.full);
        }
        let mut before = 0;
        for (BodyRef { position, item }, shelf, number) in self.starts {
            directory
                .index_steps
                .push(position.index - std::mem::replace(&mut before, position.index));
            directory.places.push(position.place);
            directory.items.push(item);
            directory
                .block_numbers
                .push((first_blocks[&shelf] + number) as u32);
        }
        pieces.first()?;
        let packed = zstd::encode_all(&*directory.encode_to_vec(), 1);
        pieces.push(packed.expect("a slice can be read").into());
        Some(NewPack { pieces })
    }
}

/// Gives each message one shelf, in ascending order. A record batch is not divided.
fn assign(bodies: &Bodies, mut wanted: Vec<(Items, Shelf)>) -> Vec<(Items, Shelf)> {
    wanted.sort_unstable_by_key(|(items, shelf)| (items.place, items.first_item, *shelf));
    let mut assigned = Vec::with_capacity(wanted.len());
    for of_place in wanted.chunk_by(|one, next| one.0.place == next.0.place) {
        let shelves = of_place.iter().map(|(_, shelf)| *shelf);
        let of_batch = bodies
            .batch(of_place[0].0.place)
            .and_then(|_| shelves.min());
        let mut end = 0;
        for &(items, shelf) in of_place {
            let first_item = items.first_item.max(end);
            end = end.max(items.first_item.saturating_add(items.count));
            if let count @ 1.. = end - first_item {
                let items = Items {
                    first_item,
                    count,
                    ..items
                };
                assigned.push((items, of_batch.unwrap_or(shelf)));
            }
        }
    }
    assigned
}

impl Objects {
    /// Uploads a pack, and reads it back.
    ///
    /// # Errors
    /// [`ArchiveError`].
    pub async fn put_pack(
        &self,
        id: ArchiveId,
        key: ObjectKey,
        NewPack { pieces }: NewPack,
        live_bytes: u64,
    ) -> Result<PackObject, ArchiveError> {
        let directory = pieces.last().expect("a pack has a directory");
        let object = PackObject {
            key,
            bytes: pieces.iter().map(|piece| piece.len() as u64).sum(),
            directory_bytes: directory.len() as u32,
            directory_crc32c: crc32c::crc32c(directory),
            live_bytes,
        };
        self.put_checked(&name(id, key), pieces).await?;
        Ok(object)
    }

    /// Deletes a pack.
    ///
    /// # Errors
    /// [`ArchiveError`].
    pub async fn delete_pack(&self, id: ArchiveId, key: ObjectKey) -> Result<(), ArchiveError> {
        self.delete(&name(id, key)).await
    }

    /// The keys of the packs that the bucket lists for an archive.
    pub(crate) async fn pack_keys(&self, id: ArchiveId) -> Result<Vec<ObjectKey>, ArchiveError> {
        let names = self.list(&format!("{:016x}/packs", id.0)).await?;
        Ok(names
            .iter()
            .filter_map(|name| super::number(name))
            .map(ObjectKey)
            .collect())
    }

    /// Reads the directory of a pack.
    ///
    /// # Errors
    /// [`ArchiveError`].
    pub async fn directory(&self, pack: &PackRow) -> Result<Directory, ArchiveError> {
        let (name, object) = (name(pack.archive, pack.object.key), pack.object);
        let start = object.bytes.saturating_sub(object.directory_bytes.into());
        let bytes = self.get(&name, Some(start..object.bytes)).await?;
        let intact = Some(bytes).filter(|it| crc32c::crc32c(it) == object.directory_crc32c);
        intact
            .and_then(|it| Directory::decode(&it))
            .ok_or(ArchiveError::Damaged(name))
    }

    /// Reads neighbouring blocks with one request. Returns their entries as (log index, payload).
    ///
    /// # Errors
    /// [`ArchiveError`].
    pub async fn blocks(
        &self,
        pack: &PackRow,
        blocks: &[Block],
    ) -> Result<Vec<(u64, Bytes)>, ArchiveError> {
        let Some((first, last)) = blocks.first().zip(blocks.last()) else {
            return Ok(Vec::new());
        };
        let name = name(pack.archive, pack.object.key);
        let mut bytes = self
            .get(&name, Some(first.place.start..last.place.end))
            .await?;
        let mut entries = Vec::new();
        for block in blocks {
            let intact =
                Some(bytes.split_to(block.bytes())).filter(|it| crc32c::crc32c(it) == block.crc32c);
            let stored = intact.and_then(|it| store::PackBlock::decode(it).ok());
            let stored = stored.ok_or_else(|| ArchiveError::Damaged(name.clone()))?;
            entries.extend(stored.indexes.into_iter().zip(stored.payloads));
        }
        Ok(entries)
    }

    /// Reads a whole pack, or with `has_streams` false only what work queues had in it.
    pub(crate) async fn read_pack(
        &self,
        pack: &PackRow,
        has_streams: bool,
    ) -> Result<PackEntries, ArchiveError> {
        let mut blocks = self.directory(pack).await?.blocks;
        blocks.retain(|block| has_streams || !block.shelf.is_stream);
        let range_of = |block: &Block| block.place.start / RANGE_BYTES;
        let reads = blocks.chunk_by(|one, next| range_of(one) == range_of(next));
        let reads = Vec::from_iter(reads.map(|blocks| self.blocks(pack, blocks)));
        let read: Vec<_> = stream::iter(reads)
            .buffered(REQUESTS_TOGETHER)
            .try_concat()
            .await?;
        let mut entries = PackEntries::default();
        for (index, payload) in read {
            entries.0.entry(index).or_default().push(payload);
        }
        Ok(entries)
    }

    /// Reads a whole pack, and checks every byte of it.
    ///
    /// # Errors
    /// [`ArchiveError`].
    pub async fn verify_pack(&self, pack: &PackRow) -> Result<(), ArchiveError> {
        self.read_pack(pack, true).await.map(drop)
    }
}

/// The entries of packs, each as the parts that their blocks have.
#[derive(Default)]
pub(crate) struct PackEntries(pub(crate) BTreeMap<u64, Vec<Bytes>>);

impl PackEntries {
    /// Removes an entry, and joins its parts.
    pub(crate) fn take(&mut self, index: u64) -> Option<Result<Bytes, DecodeError>> {
        self.0.remove(&index).map(join)
    }

    /// The entries in ascending order.
    pub(crate) fn joined(self) -> impl Iterator<Item = Result<(u64, Bytes), DecodeError>> {
        self.0
            .into_iter()
            .map(|(index, parts)| Ok((index, join(parts)?)))
    }
}

/// Joins payloads of one entry. Where several have a message or a batch, the first one counts.
pub(crate) fn join(mut parts: Vec<Bytes>) -> Result<Bytes, DecodeError> {
    if parts.len() == 1 {
        return Ok(parts.remove(0));
    }
    let parts = parts
        .into_iter()
        .map(decode_bodies)
        .collect::<Result<Vec<_>, _>>()?;
    Ok(merge_bodies(&Vec::from_iter(&parts)))
}

pub(crate) fn name(id: ArchiveId, key: ObjectKey) -> String {
    format!("{:016x}/packs/{:016x}", id.0, key.0)
}
