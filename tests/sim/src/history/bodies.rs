//! Checks the bodies on a node's disk, in its packs and in its snapshots against the log.

use std::fmt;

use bytes::Bytes;
use ticketrail_core::{BodyRef, MessageId, State};
use ticketrail_proto::stored::{decode_bodies, may_have_batches};
use ticketrail_storage::StorageError;

use super::{History, Record};
use crate::invariants::{Violation, message_at};
use crate::network::Reachable;

impl History {
    /// A node gave bodies of a snapshot to a peer.
    pub(crate) fn bodies_sent(&self, node: u64, bodies: &[(u64, Bytes)]) {
        let checked = {
            let mut record = self.lock();
            record.counts.bodies_sent += bodies.len() as u64;
            let with_batches = bodies
                .iter()
                .filter(|(_, payload)| may_have_batches(payload));
            record.counts.batches_sent += with_batches.count() as u64;
            let mut sent = bodies.iter();
            sent.try_for_each(|(index, payload)| record.payloads.check(*index, payload))
        };
        self.must(checked.map_err(|what| format!("n{node} sent a snapshot in which {what}")));
    }

    /// A node must have the bytes of this message, as they were published, on its disk or in a pack.
    pub(crate) fn check_body(&self, node: &Reachable, id: MessageId, body: BodyRef) {
        let stored = self.bytes_of(id);
        self.check_stored(node, format_args!("message {id}"), body, stored);
    }

    /// A node must have the bytes of each result that it has applied.
    pub(crate) fn check_results(&self, node: &Reachable) {
        let applied = node.broker.replica().with_state(State::applied_index);
        let mut results = self.lock().ledger.results.clone();
        results.retain(|(body, _)| body.position.index <= applied);
        self.count(|counts| counts.results_on_disk += results.len() as u64);
        for (body, stored) in results {
            self.check_stored(node, format_args!("a result"), body, Some(stored));
        }
    }

    fn check_stored(
        &self,
        node: &Reachable,
        what: fmt::Arguments<'_>,
        body: BodyRef,
        stored: Option<Bytes>,
    ) {
        let (replica, place) = (node.broker.replica(), body.position.place);
        let packed = |state: &State| {
            self.archive(|archive| message_at(archive.packed(state, body)?, place, body.item))
        };
        // A node that does not know that it lacks bodies never asks the bucket.
        let is_archived = || {
            replica.archiver().is_offloaded()
                && stored.is_some()
                && replica.with_state(packed) == stored
        };
        let payload = match replica.body(body.position.index) {
            Ok(payload) => payload,
            // A disk that was made to fail says nothing about its bytes.
            Err(StorageError::Io { .. } | StorageError::Stopped { .. }) => return,
            Err(StorageError::NoSuchEntry { .. }) if is_archived() => return,
            Err(error) => {
                let (n, is_offloaded) = (node.id, replica.archiver().is_offloaded());
                let packed = replica.with_state(packed);
                return self.violation(format!(
                    "n{n} has no body of {what} at {body:?}: {error}; offloaded: {is_offloaded}, packed: {packed:?}, in the log: {stored:?}"
                ));
            }
        };
        if may_have_batches(&payload) {
            let checked = self.lock().read_batches(body.position.index, &payload);
            self.must(checked.map_err(|what| format!("on n{}, {what}", node.id)));
        }
        let found = decode_bodies(payload)
            .ok()
            .and_then(|bodies| message_at(&bodies, place, body.item));
        if found.is_none() && is_archived() {
            return;
        }
        if found.is_none() || stored != found {
            let n = node.id;
            self.violation(format!(
                "n{n} has other bytes for {what} at {body:?}: {found:?}, and the log {stored:?}"
            ));
        }
        self.count(|counts| counts.bodies += 1);
    }
}

impl Record {
    /// An entry with batches was read from a disk. They must be the same byte for byte, not only in their records.
    fn read_batches(&mut self, index: u64, payload: &Bytes) -> Result<(), Violation> {
        self.counts.batches_compacted += u64::from(self.payloads.is_compacted(index, payload));
        self.payloads.check(index, payload)
    }
}
