//! A disk that was put back to an older state has forgotten votes and entries that the others rely on. Raft does not bear that: such
//! a node and one that was away would elect a leader without what was confirmed. Two things stand against it.
//!
//! * **Evidence** (`acknowledged`). Nodes remember what each member has acknowledged, and tell it. A node that holds less stops.
//! * **Doubt** (`verify`). Those who have the evidence may be away. So a node that cannot tell whether its disk is the one that it left
//!   is *unverified*: it neither votes nor acknowledges until it knows a [`Floor`] that is at least all that it may have promised.
//!   It is verified once its own disk has reached that floor.
//!
//! A floor comes from a leader that has a majority without this node (`vouch`), or from the answers of the other voters (`verify`).

mod acknowledged;
mod verify;
mod vouch;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard};

use ticketrail_core::NodeId;
use ticketrail_proto::peer::{self, AppendOutcome};
use ticketrail_storage::Log;

use self::acknowledged::{Acknowledgements, Held};
use self::verify::Answer;
pub(crate) use self::verify::verify;
use self::vouch::Vouching;
use crate::applied::ReplicaState;
use crate::codec;
use crate::config::ReplicaConfig;
use crate::types::LogId;

/// What a node knows of its own past when it starts, and what its operator says.
#[derive(Clone, Debug, Default)]
pub struct Past {
    /// Why the disk may not be as the last process left it, as a clause; none where it surely is.
    pub doubt: Option<&'static str>,
    /// What [`crate::Replica::acknowledged`] told at some time in the last process.
    pub acknowledged: Vec<peer::Acknowledged>,
    /// A disk that is found to be old is not refused: it takes what it lacks from the others.
    pub catch_up: bool,
    /// The node takes part without waiting for anybody to vouch for its disk.
    pub trust_disk: bool,
    /// The node takes part whatever is known against its disk.
    pub accept_loss: bool,
}

/// No vote that a node has forgotten is of a later term, and no entry that counted lies further on.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Floor {
    term: u64,
    last: Option<LogId>,
}

/// What is known of this node's own disk.
#[derive(Default)]
struct Standing {
    /// Why it is unverified.
    doubt: Option<&'static str>,
    /// None while it takes no part.
    floor: Option<Floor>,
    /// The voters whose answers are missing for a floor.
    waits_for: BTreeSet<u64>,
    /// Why it must stop.
    refusal: Option<String>,
    /// What the node had, and this disk lacks. It is kept over restarts, since who told it may be away then.
    evidence: Option<peer::Acknowledged>,
    /// What the others have said of themselves since this process started.
    answers: BTreeMap<u64, Answer>,
    /// The boots of others that are unverified.
    doubters: BTreeMap<NodeId, u64>,
}

/// See the module.
pub(crate) struct RollbackGuard {
    shared: Arc<ReplicaState>,
    log: Log,
    boot_id: u64,
    catch_up: bool,
    accept_loss: bool,
    standing: Mutex<Standing>,
    pub(crate) acknowledged: Acknowledgements,
    pub(crate) vouching: Vouching,
}

impl RollbackGuard {
    pub(crate) fn new(config: &ReplicaConfig, shared: Arc<ReplicaState>, log: Log) -> Self {
        let past = &config.past;
        // An empty disk has its own way in, and knows nobody to ask.
        let doubt = past
            .doubt
            .filter(|_| !past.trust_disk && !past.accept_loss && log.state().vote.is_some());
        if let Some(why) = past.doubt.filter(|_| past.trust_disk || past.accept_loss) {
            tracing::warn!(
                why,
                "this node's disk is used unverified, as its settings say: if it was put back, confirmed messages can be lost"
            );
        }
        let standing = Standing {
            doubt,
            floor: doubt.is_none().then(Floor::default),
            ..Standing::default()
        };
        let guard = Self {
            shared,
            log,
            boot_id: config.boot_id.0,
            catch_up: past.catch_up,
            accept_loss: past.accept_loss,
            standing: Mutex::new(standing),
            acknowledged: Acknowledgements::default(),
            vouching: Vouching::default(),
        };
        guard.hear(config.node_id, &past.acknowledged);
        guard
    }

    fn lock(&self) -> MutexGuard<'_, Standing> {
        self.standing.lock().expect("no panic under this lock")
    }

    /// Takes in what a node knows to be acknowledged, and holds this disk to it.
    pub(crate) fn hear(&self, teller: NodeId, all: &[peer::Acknowledged]) {
        for one in all {
            if one.node_id != self.shared.node_id.0 {
                self.acknowledged.note(*one);
            } else if let Some(lack) = Held::by(&self.log).lacks(one) {
                let source = match teller == self.shared.node_id {
                    true => "as it was told before this start".to_owned(),
                    false => format!("says node {teller}"),
                };
                self.found_old(*one, &format!("{lack} ({source})"));
            }
        }
    }

    fn found_old(&self, had: peer::Acknowledged, lack: &str) {
        let mut standing = self.lock();
        if standing.evidence.is_some() {
            return;
        }
        standing.evidence = Some(had);
        if self.accept_loss {
            return tracing::warn!(
                lack,
                "this node's disk is an older state, and is used as `accept_loss` says"
            );
        }
        let took_part = standing.floor.take().is_some();
        standing.doubt = Some("its disk is an older state");
        if self.catch_up {
            return tracing::warn!(
                lack,
                "this node's disk is an older state, and catches up as `catch_up` says"
            );
        }
        let node = self.shared.node_id;
        let refusal = format!(
            "OLD_DISK: this disk is an older state of node {node}: {lack}. Was it put back to a snapshot, or is the folder a copy? \
             If the newest disk is there, mount that at `data_dir`. Else start this node once with --catch-up (`catch_up = true`): \
             it takes what it lacks from the others, which must all be up or have a leader"
        );
        // Else `verify` stops it in a moment.
        if took_part {
            self.shared.fail(&refusal);
        }
        standing.refusal = Some(refusal);
    }

    /// Each floor is enough by itself, so the lowest counts: a higher one may stand on entries that were never committed, and are gone.
    fn learn(&self, new: Floor) {
        let mut standing = self.lock();
        let committed = standing.evidence.map_or(0, |had| had.committed_index);
        if standing.refusal.is_none() && new.last.map_or(0, |id| id.index) >= committed {
            let known = standing.floor.unwrap_or(new);
            standing.floor = Some(Floor {
                term: known.term.min(new.term),
                last: known.last.min(new.last),
            });
        }
    }

    /// Whether a candidate with this log, this node or another, holds all that this node may have acknowledged.
    pub(crate) fn is_complete(&self, last: Option<LogId>) -> bool {
        self.lock().floor.is_some_and(|floor| last >= floor.last)
    }

    /// Whether such a candidate may have this node's vote in a term.
    pub(crate) fn may_vote(&self, term: u64, last: Option<LogId>) -> bool {
        self.lock()
            .floor
            .is_some_and(|floor| term > floor.term && last >= floor.last)
    }

    /// Whether this node may acknowledge anything to the leader of a term.
    pub(crate) fn may_follow(&self, term: u64) -> bool {
        self.lock().floor.is_some_and(|floor| term >= floor.term)
    }

    /// Hears what a leader says beside its entries. An error is the answer to entries that Raft must not see.
    pub(crate) fn admit(
        &self,
        leader: NodeId,
        request: &peer::AppendEntriesRequest,
    ) -> Result<(), AppendOutcome> {
        self.hear(leader, &request.acknowledged);
        let term = request.vote.map_or(0, |vote| vote.term);
        if let Some(floor) = request.floor.filter(|floor| floor.boot_id == self.boot_id) {
            self.learn(Floor {
                term,
                last: floor.last_log_id.map(codec::id_from_peer),
            });
        }
        if let Some(index) = self.contradicted(term, request) {
            let node = self.shared.node_id;
            self.shared.fail(&format!(
                "FORKED: this node holds confirmed entries that its leader, node {leader}, lacks (entry {index} differs): the others went on \
                 from older disks while it was away. Keep this folder, which alone has these messages. Do `ticketrail cluster remove {node}`, \
                 and let an empty node join in its place"
            ));
            return Err(AppendOutcome::Unverified);
        }
        // A leader of a term that is over hears that from Raft.
        if self.may_follow(term) || term < Held::by(&self.log).term {
            return Ok(());
        }
        match self.lock().refusal {
            Some(_) => Err(AppendOutcome::OldDisk),
            None => Err(AppendOutcome::Unverified),
        }
    }

    /// An entry that is committed here, and that a leader who is not outdated has otherwise. Raft takes such entries for equal, unseen.
    fn contradicted(&self, term: u64, request: &peer::AppendEntriesRequest) -> Option<u64> {
        let committed = self.log.state().committed?;
        let ids = request
            .prev_log_id
            .into_iter()
            .chain(request.entries.iter().filter_map(|entry| entry.log_id));
        let mut settled = ids.take_while(|id| id.index <= committed);
        let other =
            settled.find(|id| self.log.term_of(id.index).is_some_and(|own| own != id.term))?;
        (term >= Held::by(&self.log).term).then_some(other.index)
    }

    /// What the next process shall know.
    pub(crate) fn to_keep(&self) -> Vec<peer::Acknowledged> {
        let mut all = self.acknowledged.all();
        all.extend(self.lock().evidence.filter(|_| !self.accept_loss));
        all
    }

    /// Whether this node surely holds all that it has promised.
    pub(crate) fn is_verified(&self) -> bool {
        self.lock().doubt.is_none()
    }

    /// Why it is not verified, and what it waits for.
    pub(crate) fn doubt(&self) -> Option<String> {
        let standing = self.lock();
        let doubt = standing.doubt?;
        let nodes: Vec<String> = standing
            .waits_for
            .iter()
            .map(|node| format!("node {node}"))
            .collect();
        let way_out = match standing.evidence {
            Some(_) => "--accept-loss",
            None => "--trust-disk",
        };
        Some(match standing.floor {
            _ if standing.refusal.is_some() => format!("{doubt}: it stops"),
            Some(_) => format!("{doubt}: it catches up with the others"),
            None if nodes.is_empty() && standing.evidence.is_some() => format!(
                "{doubt}: it looks for a node that holds what this disk lacks; if there is none, start this node once with {way_out}"
            ),
            None if nodes.is_empty() => format!("{doubt}: it asks the others how far they are"),
            None => format!(
                "{doubt}: it waits for {}, which may hold confirmed messages that this disk lacks; \
                 if that cannot come back, start this node once with {way_out}, and remove what stays away",
                nodes.join(" and ")
            ),
        })
    }
}
