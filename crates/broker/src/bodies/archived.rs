//! Reads the bodies that only the archive has. Blocks and directories of packs share one cache, and all who want one wait for the same request.
//!
//! A block that was fetched ahead and is then used doubles how far its queue is read ahead. So a replay hides the bucket's latency, a single
//! look fetches little, and no state for each reader is needed.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use futures::FutureExt;
use futures::channel::oneshot;
use futures::future::{Shared, try_join_all};
use ticketrail_core::BodyRef;
use ticketrail_core::archive::{ObjectKey, PackRow};
use ticketrail_proto::stored::merge_bodies;
use ticketrail_raft::{ArchiveError, Directory, Objects, Replica};
use tokio::sync::Semaphore;

use super::Entry;
use crate::bucket::{ArchiveWork, BucketAccess};
use crate::runtime::{Enclose, lock};

const CACHE_BYTES_MAX: usize = 48 << 20;
/// How much of the cache may be fetched ahead and not used yet. With more readers than that serves, reads become slower, not larger.
const UNUSED_BYTES_MAX: usize = CACHE_BYTES_MAX / 3;
const BLOCKS_AHEAD_MAX: usize = 8;
const REQUESTS_MAX: usize = 16;
/// The approximate memory overhead of a slot, and of a decoded entry.
const OVERHEAD_BYTES: usize = 512;

/// A pack, and the number of one of its blocks. `None` stands for its directory.
type Key = (ObjectKey, Option<usize>);
type Loading = Shared<oneshot::Receiver<Result<Loaded, ArchiveError>>>;

#[derive(Clone)]
enum Loaded {
    Directory(Arc<Directory>),
    /// Ascending by log index.
    Block(Arc<[(u64, Entry)]>),
}

/// The reader of packs. A node has one.
pub(crate) struct Archived {
    replica: Replica,
    pub(crate) access: Arc<BucketAccess>,
    enclose: Enclose,
    requests: Semaphore,
    cache: Mutex<Cache>,
}

#[derive(Default)]
struct Cache {
    slots: BTreeMap<Key, Slot>,
    /// The least recently used first.
    by_use: BTreeMap<u64, Key>,
    uses: u64,
    bytes: usize,
    unused_bytes: usize,
}

struct Slot {
    loading: Loading,
    bytes: usize,
    used: u64,
    /// Until a reader uses it: how many blocks are then fetched ahead.
    ahead: Option<usize>,
}

impl Archived {
    pub(crate) fn new(replica: Replica, access: Arc<BucketAccess>, enclose: Enclose) -> Self {
        Self {
            replica,
            access,
            enclose,
            requests: Semaphore::new(REQUESTS_MAX),
            cache: Mutex::default(),
        }
    }

    /// The pack to ask for an entry's bodies if this node's disk lacks them.
    pub(super) fn pack_of(&self, index: u64) -> Option<PackRow> {
        if !self.replica.archiver().is_offloaded() {
            return None;
        }
        let next = self
            .replica
            .with_state(|state| state.packs_from(index).next());
        next.filter(|(first, _)| *first <= index)
            .map(|(_, pack)| pack)
    }

    /// Like [`Self::read`], if that needs no request.
    pub(super) fn at_hand(
        self: &Arc<Self>,
        pack: &PackRow,
        body: BodyRef,
        count: u32,
    ) -> Option<Entry> {
        let ready = |number| {
            let loading = lock(&self.cache).touch((pack.object.key, number))?;
            loading.now_or_never()?.ok()?.ok()
        };
        let Loaded::Directory(directory) = ready(None)? else {
            return None;
        };
        let numbers = directory.find(body, count);
        let blocks = numbers.iter().map(|number| ready(Some(*number)));
        let blocks = blocks.collect::<Option<Vec<_>>>()?;
        numbers
            .iter()
            .for_each(|number| self.enter(pack, &directory, *number));
        entry_of(&blocks, body.position.index)
    }

    /// A part of an entry with those of `count` messages from `body` on that the pack has; `None` if it has nothing of the entry there.
    /// The requests go on if the caller gives up, so a retry can use them.
    pub(super) async fn read(
        self: &Arc<Self>,
        pack: &PackRow,
        body: BodyRef,
        count: u32,
    ) -> Result<Option<Entry>, ArchiveError> {
        let read = async {
            let directory = self.directory(pack).await?;
            let blocks = directory.find(body, count).into_iter().map(|number| {
                let loading = self.begin(pack, Some((&directory, number)), 1);
                self.enter(pack, &directory, number);
                self.loaded((pack.object.key, Some(number)), loading)
            });
            Ok(entry_of(
                &try_join_all(Vec::from_iter(blocks)).await?,
                body.position.index,
            ))
        };
        self.access.note(ArchiveWork::Read, read.await)
    }

    async fn directory(self: &Arc<Self>, pack: &PackRow) -> Result<Arc<Directory>, ArchiveError> {
        match self
            .loaded((pack.object.key, None), self.begin(pack, None, 0))
            .await?
        {
            Loaded::Directory(directory) => Ok(directory),
            Loaded::Block(_) => unreachable!("the key is that of a directory"),
        }
    }

    async fn loaded(&self, key: Key, loading: Loading) -> Result<Loaded, ArchiveError> {
        let interrupted = |_| Err(ArchiveError::Local("the node is stopping".to_owned()));
        let loaded = loading.await.unwrap_or_else(interrupted);
        if loaded.is_err() {
            lock(&self.cache).remove(key);
        }
        loaded
    }

    /// Begins to load a block, or else the directory, unless the cache has it.
    fn begin(
        self: &Arc<Self>,
        pack: &PackRow,
        block: Option<(&Arc<Directory>, usize)>,
        ahead: usize,
    ) -> Loading {
        let key = (pack.object.key, block.map(|(_, number)| number));
        let mut cache = lock(&self.cache);
        if let Some(loading) = cache.touch(key) {
            return loading;
        }
        let (mut done, loading) = oneshot::channel();
        let (loading, bytes) = (
            loading.shared(),
            block.map_or(0, |(it, number)| it.blocks[number].bytes()),
        );
        cache.insert(key, loading.clone(), bytes, block.map(|_| ahead));
        drop(cache);
        let (this, pack) = (Arc::clone(self), *pack);
        let block = block.map(|(directory, number)| (Arc::clone(directory), number));
        // The task ends as soon as neither the cache nor a reader waits for it.
        self.spawn(async move {
            let loaded = tokio::select! {
                biased;
                () = done.cancellation() => return,
                loaded = this.load(&pack, block) => loaded,
            };
            match &loaded {
                Ok(loaded) => lock(&this.cache).resize(key, loaded.bytes()),
                Err(_) => lock(&this.cache).remove(key),
            }
            drop(done.send(loaded));
        });
        loading
    }

    async fn load(
        &self,
        pack: &PackRow,
        block: Option<(Arc<Directory>, usize)>,
    ) -> Result<Loaded, ArchiveError> {
        let _request = self.requests.acquire().await;
        let url = self
            .replica
            .with_state(|state| state.last_archive().map(|it| it.settings.url.clone()));
        let objects: Objects = self.access.objects(&url.unwrap_or_default())?;
        let Some((directory, number)) = block else {
            return Ok(Loaded::Directory(Arc::new(objects.directory(pack).await?)));
        };
        let entries = objects
            .blocks(pack, &directory.blocks[number..=number])
            .await?;
        let decode = move || {
            let decode = |(index, payload)| Ok((index, Entry::decode(payload, true)?.of_archive()));
            entries
                .into_iter()
                .map(decode)
                .collect::<Result<_, String>>()
        };
        let decoded = self
            .replica
            .unpack(directory.blocks[number].bytes(), decode)
            .await;
        let decoded = decoded.unwrap_or_else(|error| Err(error.to_string()));
        decoded.map(Loaded::Block).map_err(ArchiveError::Local)
    }

    /// Reads ahead when a block is used for the first time.
    fn enter(self: &Arc<Self>, pack: &PackRow, directory: &Arc<Directory>, number: usize) {
        let Some(ahead) = lock(&self.cache).enter((pack.object.key, Some(number))) else {
            return;
        };
        let (this, pack, directory) = (Arc::clone(self), *pack, Arc::clone(directory));
        self.spawn(async move {
            this.read_ahead(pack, directory, number, ahead).await;
        });
    }

    /// Begins to load the next blocks of a block's queue, also in the packs that follow. Errors are left to whoever needs them.
    async fn read_ahead(
        self: &Arc<Self>,
        mut pack: PackRow,
        mut directory: Arc<Directory>,
        mut number: usize,
        ahead: usize,
    ) -> Option<()> {
        let queue = directory.blocks[number].queue();
        for _ in 0..ahead {
            number += 1;
            if directory
                .blocks
                .get(number)
                .is_none_or(|it| it.queue() != queue)
            {
                (_, pack) = self
                    .replica
                    .with_state(|state| state.packs_from(pack.end).next())?;
                directory = self.directory(&pack).await.ok()?;
                number = directory.blocks.iter().position(|it| it.queue() == queue)?;
            }
            if lock(&self.cache).unused_bytes >= UNUSED_BYTES_MAX {
                return None;
            }
            drop(self.begin(
                &pack,
                Some((&directory, number)),
                (2 * ahead).min(BLOCKS_AHEAD_MAX),
            ));
        }
        Some(())
    }

    fn spawn(&self, task: impl Future<Output = ()> + Send + 'static) {
        tokio::spawn((self.enclose)(task.boxed()));
    }
}

/// Joins what these blocks have of an entry.
fn entry_of(blocks: &[Loaded], index: u64) -> Option<Entry> {
    let parts = Vec::from_iter(blocks.iter().filter_map(|block| match block {
        Loaded::Block(entries) => {
            Some(&entries[entries.binary_search_by_key(&index, |it| it.0).ok()?].1)
        }
        Loaded::Directory(_) => None,
    }));
    match parts[..] {
        [] => None,
        [only] => Some(only.clone()),
        _ => {
            let merged = merge_bodies(&Vec::from_iter(parts.iter().map(|it| &*it.messages)));
            Entry::decode(merged, true).ok().map(Entry::of_archive)
        }
    }
}

impl Loaded {
    fn bytes(&self) -> usize {
        match self {
            Self::Directory(directory) => directory.bytes(),
            Self::Block(entries) => (entries.iter())
                .map(|(_, it)| it.bytes + it.messages.index_bytes() + OVERHEAD_BYTES)
                .sum(),
        }
    }
}

impl Cache {
    fn touch(&mut self, key: Key) -> Option<Loading> {
        let slot = self.slots.get_mut(&key)?;
        self.uses += 1;
        self.by_use
            .remove(&std::mem::replace(&mut slot.used, self.uses));
        self.by_use.insert(self.uses, key);
        Some(slot.loading.clone())
    }

    fn insert(&mut self, key: Key, loading: Loading, bytes: usize, ahead: Option<usize>) {
        let slot = Slot {
            loading,
            bytes: 0,
            used: 0,
            ahead,
        };
        self.slots.insert(key, slot);
        self.touch(key);
        self.resize(key, bytes);
    }

    /// Evicts other slots if need be. Even one that is larger than the whole cache stays until the next one comes.
    fn resize(&mut self, key: Key, bytes: usize) {
        let Some(slot) = self.slots.get_mut(&key) else {
            return;
        };
        let (before, bytes) = (slot.bytes, bytes + OVERHEAD_BYTES);
        slot.bytes = bytes;
        self.bytes = self.bytes - before + bytes;
        if slot.ahead.is_some() {
            self.unused_bytes = self.unused_bytes - before + bytes;
        }
        while self.bytes > CACHE_BYTES_MAX
            && let Some(oldest) = self.by_use.values().find(|it| **it != key).copied()
        {
            self.remove(oldest);
        }
    }

    /// Marks a block as used. The first time, returns how far to read ahead.
    fn enter(&mut self, key: Key) -> Option<usize> {
        let slot = self.slots.get_mut(&key)?;
        let ahead = slot.ahead.take()?;
        self.unused_bytes -= slot.bytes;
        Some(ahead)
    }

    fn remove(&mut self, key: Key) {
        self.enter(key);
        if let Some(slot) = self.slots.remove(&key) {
            self.by_use.remove(&slot.used);
            self.bytes -= slot.bytes;
        }
    }
}
