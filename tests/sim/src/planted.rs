//! Bugs that the simulation must catch, or it proves nothing. They are bugs of what is
//! simulated around the product; the product is as it is.

use prost::Message as _;
use ticketrail_core::archive::ObjectKey;
use ticketrail_proto::stored::{decode_commands, encode_commands};
use ticketrail_proto::{peer, store};
use ticketrail_raft::{PeerRequest, PeerResponse};

use super::archive::pack_name;
use super::members::leading;
use super::network::{Letter, Network};

/// Bugs that must be caught.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Planted {
    /// Entries are acknowledged before they are on the disk.
    AckBeforeSync,
    /// A vote is answered before it is on the disk.
    VoteUnsynced,
    /// The log's syncs do nothing.
    LogUnsynced,
    /// What is forwarded to the leader is handed over twice.
    ForwardTwice,
    /// One node leaves out the last command of an entry.
    HalfEntry,
    /// Reads see what a node happens to have applied.
    StaleReads,
    /// A node takes a leader that it hears for one that it reaches.
    WayUntried,
    /// A node takes whatever disk it finds for the one that it left.
    OldDisksTrusted,
    /// A node frees bodies for a pack that only a later checkpoint names.
    FreedBeforeCheckpoint,
    /// Retired packs are deleted without a look at the restore points.
    NamedPackDeleted,
    /// A deposed leader's pack is accepted, although its successor has begun another upload.
    LatePackAccepted,
}

/// The node that leaves something out.
const HALF_NODE: u64 = 2;

impl Planted {
    /// Files whose syncs do nothing.
    pub(crate) fn lies_about(self) -> Option<&'static str> {
        match self {
            Self::VoteUnsynced => Some("vote"),
            Self::LogUnsynced => Some("log-"),
            _ => None,
        }
    }
}

/// A request as a node gets it.
pub(crate) fn on_arrival(planted: Option<Planted>, node: u64, mut letter: Letter) -> Letter {
    if planted == Some(Planted::HalfEntry)
        && node == HALF_NODE
        && let PeerRequest::AppendEntries(request) = &mut letter.request
    {
        request.entries.iter_mut().for_each(halve);
    }
    letter
}

fn halve(entry: &mut peer::Entry) {
    if let Some(peer::entry::Payload::Normal(payload)) = &mut entry.payload
        && let Ok(mut stored) = store::Entry::decode(payload.clone())
    {
        let split = |one: store::Command| decode_commands(one.encode_to_vec().into());
        let mut calls: Vec<_> = stored
            .commands
            .drain(..)
            .flat_map(split)
            .flatten()
            .collect();
        if calls.len() > 1 {
            calls.pop();
            let encoded = encode_commands(calls, 1).into_iter();
            stored.commands = encoded.flat_map(store::Command::decode).collect();
            *payload = stored.encode_to_vec().into();
        }
    }
}

/// The leader deletes each pack that its state has retired.
pub(crate) fn delete_retired_packs(network: &Network) -> Option<()> {
    let leader = leading(network)?;
    let bucket = network.bucket_for(leader.id).ok()?;
    let names: Vec<String> = leader.broker.replica().with_state(|state| {
        let packs = state
            .retired_from(ObjectKey(0))
            .filter(|(_, it)| it.pack.is_some());
        packs.map(|(key, it)| pack_name(it.archive, key)).collect()
    });
    drop(leader.life.spawn(async move {
        for name in names {
            // After a failure, the next look tries again.
            let _ = bucket.delete(&name).await;
        }
    }));
    Some(())
}

/// The answer before the entries are on the disk.
pub(crate) fn hasty_answer(planted: Option<Planted>, letter: &Letter) -> Option<PeerResponse> {
    let PeerRequest::AppendEntries(request) = &letter.request else {
        return None;
    };
    if planted != Some(Planted::AckBeforeSync) || request.entries.is_empty() {
        return None;
    }
    let asked = request.header.clone()?;
    let mut answer = peer::AppendEntriesResponse {
        header: Some(peer::Header {
            sender_node_id: asked.target_node_id,
            target_node_id: asked.sender_node_id,
            ..asked
        }),
        ..Default::default()
    };
    answer.set_outcome(peer::AppendOutcome::Success);
    Some(PeerResponse::AppendEntries(answer))
}
