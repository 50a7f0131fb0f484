//! A node's checkpoint. With an archive, each one is compared with the disk just before the next replaces it, when most has been freed:
//! every live body is on the disk, or in a pack that this checkpoint names.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use ticketrail_core::{RowKey, State};
use ticketrail_proto::stored::{decode_bodies, decode_row, decode_row_key};
use ticketrail_raft::CheckpointOpener;
use ticketrail_storage::checkpoint::Changes;
use ticketrail_storage::{CheckpointError, CheckpointStore, Log, MemoryCheckpoint, StorageError};

use super::archive::{has_body, live_bodies};
use super::history::History;
use super::invariants::Violation;

/// The checkpoint as one life of a node sees it.
#[derive(Clone)]
pub(crate) struct SimCheckpoint {
    pub(crate) durable: MemoryCheckpoint,
    pub(crate) audit: Option<Audit>,
    /// With a planted bug: the rows of packs, which are written only with later checkpoints, oldest first.
    pub(crate) late_rows: Option<[Arc<Changes>; 3]>,
}

/// Compares a node's checkpoints with its log.
#[derive(Clone)]
pub(crate) struct Audit {
    node: u64,
    log: Log,
    history: Arc<History>,
    /// The purged log segments and the body segments at the last comparison. While they stay, nothing is freed.
    files: (Vec<(u64, u64)>, Vec<u64>),
}

/// A checkpoint in memory never fails to open.
impl CheckpointOpener for SimCheckpoint {
    fn open(&mut self) -> Result<Box<dyn CheckpointStore>, CheckpointError> {
        Ok(Box::new(self.clone()))
    }

    fn set_aside(&mut self) -> std::io::Result<String> {
        self.clear().map_err(std::io::Error::other)?;
        Ok("nowhere".to_owned())
    }
}

impl CheckpointStore for SimCheckpoint {
    fn load_meta(&self) -> Result<Option<Bytes>, CheckpointError> {
        self.durable.load_meta()
    }

    fn for_each_row(&self, visit: &mut dyn FnMut(&[u8], &[u8])) -> Result<(), CheckpointError> {
        self.durable.for_each_row(visit)
    }

    fn write(&mut self, changes: &Changes, meta: Bytes) -> Result<(), CheckpointError> {
        if let Some(audit) = &mut self.audit {
            let checked = audit.check(&self.durable);
            audit.history.must(checked);
        }
        let Some(late_rows) = &mut self.late_rows else {
            return self.durable.write(changes, meta);
        };
        let is_pack = |(key, _): &(&[u8], _)| matches!(decode_row_key(key), Ok(RowKey::Pack(_)));
        let others = changes.iter().filter(|row| !is_pack(row));
        let written = Changes::from_iter(others.chain(late_rows[0].iter()));
        late_rows[0] = Arc::new(changes.iter().filter(is_pack).collect());
        late_rows.rotate_left(1);
        self.durable.write(&written, meta)
    }

    fn clear(&mut self) -> Result<(), CheckpointError> {
        self.durable.clear()
    }
}

impl Audit {
    pub(crate) fn new(node: u64, log: Log, history: Arc<History>) -> Self {
        Self {
            node,
            log,
            history,
            files: (Vec::new(), Vec::new()),
        }
    }

    fn check(&mut self, checkpoint: &MemoryCheckpoint) -> Result<(), Violation> {
        let (node, log) = (self.node, &self.log);
        let Some(purged) = log.state().purged.map(|purged| purged.index) else {
            return Ok(());
        };
        let segments = log.segments().into_iter().filter_map(|it| it.indexes);
        let files = (
            segments.filter(|(_, last)| *last <= purged).collect(),
            log.body_segments().iter().map(|it| it.id).collect(),
        );
        if std::mem::replace(&mut self.files, files) == self.files {
            return Ok(());
        }
        // A start takes the state from a peer's snapshot if the log has gone on from one.
        let Some(mut state) = state_of(checkpoint).filter(|it| it.applied_index() >= purged) else {
            return Ok(());
        };
        state.read_pages_from(&(self.history.clone() as _));
        let mut entries = BTreeMap::new();
        for (queue, body) in live_bodies(&state, 0..purged + 1) {
            let index = body.position.index;
            let entry = match entries.get(&index) {
                Some(entry) => entry,
                None => entries.entry(index).or_insert(match log.read_body(index) {
                    // A disk that was made to fail says nothing about its bytes.
                    Err(StorageError::Io { .. } | StorageError::Stopped { .. }) => return Ok(()),
                    read => read.ok().and_then(|payload| decode_bodies(payload).ok()),
                }),
            };
            if entry.as_ref().is_some_and(|entry| has_body(entry, body)) {
                continue;
            }
            let queue = state.queue_by_id(queue).ok_or("a body has no queue")?;
            let is_packed = self.history.archive(|it| it.packed(&state, body).is_some());
            // The default namespace has no stream, whose dead letters could have left the disk.
            if !is_packed || queue.namespace == "default" {
                let (namespace, name) = (queue.namespace, queue.name);
                return Err(format!(
                    "n{node} has freed {body:?} of `{namespace}/{name}`, which its checkpoint needs"
                ));
            }
            self.history.reached("bodies found only in a pack");
        }
        Ok(())
    }
}

/// `None` if it is empty.
fn state_of(checkpoint: &MemoryCheckpoint) -> Option<State> {
    let mut rows = Vec::new();
    let read = checkpoint.for_each_row(&mut |key, row| {
        let key = decode_row_key(key).expect("nothing damages a checkpoint");
        rows.push((key, decode_row(row).expect("nothing damages a checkpoint")));
    });
    read.expect("nothing damages a checkpoint");
    (!rows.is_empty()).then(|| State::restore(rows).expect("a checkpoint has a state"))
}
