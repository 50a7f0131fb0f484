//! Reads the contents of a backup: a state, and the bytes of every message in it.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::path::Path;

use bytes::Bytes;
use ticketrail_core::shard::ShardId;
use ticketrail_core::{LiveRun, STATE_VERSION, State, SurveyCursor, UserId};
use ticketrail_proto::stored::{DecodeError, Items, check_items};
use ticketrail_storage::snapshot::Snapshot;
use ticketrail_storage::{Backup, BackupManifest};

use super::RestoreError;
use crate::compaction::normalise;
use crate::state::pages::{PageCache, page_in};
use crate::state::rows::Reading;

/// How many runs of messages one `State::survey` call visits. It can be large, since scanning a backup's state blocks no apply loop.
const SURVEY_RUNS: usize = 1 << 16;

/// What is in a backup.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BackupContents {
    /// The backup's manifest.
    pub manifest: BackupManifest,
    /// The number of work queues and streams, not counting consumer groups.
    pub queues: u64,
    /// Messages in any state.
    pub messages: u64,
    /// The size of the messages, with headers and properties. A message that several queues share counts once, unless a stream has it in a page.
    pub message_bytes: u64,
    /// Users, without `anonymous`.
    pub users: u64,
    /// Whether the user `anonymous` has any permission.
    pub is_open: bool,
    /// The URL of the archive that its cluster had.
    pub archive_url: Option<String>,
    /// Its shard, unless that is `main`.
    pub shard: Option<String>,
    /// The other shards of its cluster, each with the id of its group.
    pub other_shards: BTreeMap<String, u128>,
    /// The offset that the next message of each stream gets, by namespace and name.
    pub stream_ends: BTreeMap<(String, String), u64>,
}

/// Reads a whole backup and verifies it: all checksums match, the rows form a valid state, and every message has its body.
///
/// # Errors
/// [`RestoreError`].
pub fn check_backup(folder: &Path) -> Result<BackupContents, RestoreError> {
    let opened = Opened::read(folder, false)?;
    opened.check_bodies()?;
    Ok(opened.contents)
}

/// A backup whose state was read.
pub(super) struct Opened {
    pub(super) backup: Backup,
    pub(super) state: State,
    pub(super) contents: BackupContents,
    /// The state's live messages, as (log index, messages in that entry), sorted.
    wanted: Vec<(u64, Items)>,
    /// The entries before this one may be missing, or lack messages.
    pub(super) packed_end: u64,
}

/// A callback that gets an entry's index, its payload, and the live messages in that payload.
pub(super) type EachBody<'a> = dyn FnMut(u64, Bytes, &[Items]) -> Result<(), BodyError> + 'a;

/// An error from the callback that processes an entry's message bodies.
#[derive(Debug, thiserror::Error)]
pub(super) enum BodyError {
    #[error(transparent)]
    Broken(#[from] DecodeError),
    #[error(transparent)]
    Other(RestoreError),
}

impl Opened {
    /// Reads the state and checks it. If the backup `relies_on_packs`, it may lack the bodies that they have.
    pub(super) fn read(folder: &Path, relies_on_packs: bool) -> Result<Self, RestoreError> {
        let backup = Backup::open_in(folder)?;
        let mut state = read_state(&backup.state()?)?;
        find_pages(&backup, &mut state)?;
        let manifest = *backup.manifest();
        if state.cluster_id() != Some(manifest.owner.cluster_id) {
            return Err(broken(&"its state is of another cluster, or of none yet"));
        }
        if state.applied_index() > manifest.last.index {
            return Err(broken(&"its state goes beyond its last entry"));
        }
        let anonymous = state.user_by_id(UserId::ANONYMOUS);
        let named = state.users("").filter(|user| user.id != UserId::ANONYMOUS);
        let stream_ends = state.queues_in_order(None).filter_map(|queue| {
            let end = queue.stream?.end_offset.0;
            Some(((queue.namespace.to_owned(), queue.name.to_owned()), end))
        });
        let shards = state.catalog().into_iter().flat_map(|it| &it.shards);
        let (own, others): (Vec<_>, Vec<_>) = shards.partition(|it| it.id == state.own_shard());
        let own = own.into_iter().find(|it| it.id != ShardId::MAIN);
        let others = others.iter().map(|it| (it.name.clone(), it.cluster_id));
        let mut contents = BackupContents {
            shard: own.map(|it| it.name.clone()),
            other_shards: others.collect(),
            manifest,
            queues: (state.queue_count() - state.group_count()) as u64,
            messages: 0,
            message_bytes: 0,
            users: named.count() as u64,
            is_open: anonymous.is_some_and(|user| !user.permissions.is_empty()),
            archive_url: state.archive().map(|it| it.settings.url.clone()),
            stream_ends: stream_ends.collect(),
        };
        let packed_end = if relies_on_packs {
            state.packed_end()
        } else {
            0
        };
        let wanted = survey(&state, packed_end, &mut contents);
        Ok(Self {
            packed_end,
            backup,
            state,
            contents,
            wanted,
        })
    }

    /// Checks that each message has its bytes.
    pub(super) fn check_bodies(&self) -> Result<(), RestoreError> {
        self.each_body(&mut |index, payload, items| match index < self.packed_end {
            true => Ok(()),
            false => Ok(check_items(payload, items)?),
        })
    }

    /// Calls `each` for every entry that holds wanted messages, in the order of entries.
    pub(super) fn each_body(&self, each: &mut EachBody<'_>) -> Result<(), RestoreError> {
        let mut bodies = self.backup.bodies()?;
        let mut wanted = self.wanted.as_slice();
        let mut items = Vec::new();
        while let Some((index, payload)) = bodies.next()? {
            wanted = &wanted[wanted.partition_point(|(of, _)| *of < index.min(self.packed_end))..];
            match wanted.first() {
                Some((first, _)) if *first < index => return Err(missing(*first)),
                _ => {}
            }
            let here = wanted.partition_point(|(of, _)| *of == index);
            items.clear();
            items.extend(wanted[..here].iter().map(|(_, items)| *items));
            normalise(&mut items);
            wanted = &wanted[here..];
            if items.is_empty() {
                continue;
            }
            each(index, payload, &items).map_err(|error| match error {
                BodyError::Broken(error) => {
                    RestoreError::Broken(format!("log entry {index}: {error}"))
                }
                BodyError::Other(error) => error,
            })?;
        }
        let mut unread = wanted.iter().filter(|(index, _)| *index >= self.packed_end);
        unread
            .next()
            .map_or(Ok(()), |(index, _)| Err(missing(*index)))
    }
}

pub(super) fn read_state(rows: &Snapshot) -> Result<State, RestoreError> {
    let found = rows.manifest().machine_version;
    if found > STATE_VERSION {
        let known = STATE_VERSION;
        return Err(RestoreError::NewerState { found, known });
    }
    let mut reading = Reading::default();
    let read = rows.for_each_row(&mut |key, value| reading.row(key, value));
    read.map_err(|error| broken(&error))?;
    reading.state().map_err(|error| broken(&error))
}

/// Checks all pages of the state's indexes, and lets it read them from the backup.
fn find_pages(backup: &Backup, state: &mut State) -> Result<(), RestoreError> {
    let mut wanted = Vec::from_iter(state.pages().map(|row| row.stored));
    wanted.sort_unstable_by_key(|page| Reverse(page.index));
    let (mut bodies, mut places) = (backup.bodies()?, BTreeMap::new());
    while let Some(next) = wanted.last() {
        let found = bodies.next()?.filter(|(index, _)| *index <= next.index);
        let (index, payload) = found.ok_or_else(|| missing(next.index))?;
        while let Some(page) = wanted.pop_if(|page| page.index == index) {
            page_in(payload.clone(), &page)
                .map_err(|why| broken(&format!("the page in log entry {index}: {why}")))?;
            places.insert(index, (bodies.offset(), payload.len()));
        }
    }
    let read = move |index| {
        let (end, bytes) = places[&index];
        bodies
            .read_again(end, bytes)
            .map_err(|error| error.to_string())
    };
    state.read_pages_from(&(PageCache::new(read, || ()) as _));
    Ok(())
}

fn missing(index: u64) -> RestoreError {
    RestoreError::Broken(format!("the bytes of log entry {index} are missing"))
}

fn broken(error: &dyn std::fmt::Display) -> RestoreError {
    RestoreError::Broken(error.to_string())
}

/// Lists the state's live bodies as (log index, messages in that entry), sorted, without those that streams have before `packed_end`. Adds
/// the count and size of all its messages to `contents`.
fn survey(state: &State, packed_end: u64, contents: &mut BackupContents) -> Vec<(u64, Items)> {
    let all = |cursor, tell: &mut dyn FnMut(LiveRun)| {
        let mut at = Some(cursor);
        while let Some(from) = at {
            at = state.survey(from, SURVEY_RUNS, tell);
        }
    };
    let mut count = |messages: u64, bytes: u64| {
        contents.messages += messages;
        contents.message_bytes = contents.message_bytes.saturating_add(bytes);
    };
    for paged in state.pages().flat_map(|row| &row.bodies) {
        count(paged.messages, paged.bytes);
    }
    all(
        SurveyCursor::default().without_paged_messages(),
        &mut |run| {
            if !run.is_output {
                count(run.count.into(), run.bytes / u64::from(run.copies.max(1)));
            }
        },
    );
    let mut wanted = Vec::new();
    all(
        SurveyCursor::default().with_streams_from(packed_end),
        &mut |run| {
            let items = Items {
                place: run.body.position.place,
                first_item: run.body.item,
                count: run.count,
            };
            wanted.push((run.body.position.index, items));
        },
    );
    wanted.sort_unstable();
    wanted
}
