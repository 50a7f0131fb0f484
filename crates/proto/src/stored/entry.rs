use bytes::Bytes;
use prost::Message as _;
use ticketrail_core::{Command, Entry, LeaseTime, Stamps, WallTime};

use super::bodies::Bodies;
use super::calls;
use super::command::{Origin, StoredCommand, runs_of};
use super::error::{DecodeError, known_version};
use crate::store;

/// The version of `store.v1.Entry` that this program writes, and the highest that it reads.
pub const ENTRY_VERSION: u32 = 1;

/// A log entry's payload, decoded.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoredEntry {
    /// The entry as the state machine sees it.
    pub entry: Entry,
    /// For each command, in the same order, who waits for it.
    pub origins: Vec<Option<Origin>>,
    /// The messages that its publishes and transactions hold.
    pub bodies: Bodies,
}

/// Encodes an entry for a cluster with this state version. Without `commands`, the entry is a tick.
#[must_use]
pub fn encode_entry(stamps: Stamps, commands: Vec<StoredCommand>, state_version: u32) -> Bytes {
    let entry = store::Entry {
        version: ENTRY_VERSION,
        lease_now_ms: stamps.lease_now.0,
        wall_now_ms: stamps.wall_now.0,
        has_batches: commands
            .iter()
            .any(|call| matches!(call.command, Command::Produce(_))),
        commands: calls::merge(commands, state_version),
    };
    entry.encode_to_vec().into()
}

/// Decodes an entry's payload. Message bodies stay slices of `payload`.
///
/// # Errors
/// When the bytes are not an entry that this program knows completely.
pub fn decode_entry(payload: Bytes) -> Result<StoredEntry, DecodeError> {
    let stored = store::Entry::decode(payload).map_err(DecodeError::malformed("Entry"))?;
    known_version("Entry", "Entry.version", stored.version, ENTRY_VERSION)?;
    let count = stored.commands.iter().map(calls::count).sum();
    let mut origins = Vec::with_capacity(count);
    let mut commands = Vec::with_capacity(count);
    let mut acts = Vec::new();
    let mut bodies = Bodies::default();
    for command in stored.commands {
        calls::split(command, |call, messages| {
            let place = commands.len() as u32;
            match &call.command {
                Command::Produce(produce) => {
                    messages.for_each(|batch| bodies.add_batch(place, &produce.stream, batch))
                }
                other => bodies.add(place, runs_of(other), messages),
            }
            acts.extend(call.act.map(|act| (place, *act)));
            origins.push(call.origin);
            commands.push(call.command);
        })?;
    }
    let stamps = Stamps {
        lease_now: LeaseTime(stored.lease_now_ms),
        wall_now: WallTime(stored.wall_now_ms),
    };
    Ok(StoredEntry {
        entry: Entry {
            stamps,
            commands,
            acts,
        },
        origins,
        bodies,
    })
}
