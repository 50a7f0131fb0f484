//! Protection against a disk that was rolled back to an older state, and so has lost votes and entries that other nodes rely on. Raft cannot
//! tolerate that: such a node and one that was offline could elect a leader that lacks confirmed entries. There are two defences.
//!
//! * **Evidence** (`acknowledged`). Nodes remember what each member has acknowledged, and report it to that member, which stops if it has less.
//! * **Doubt** (`verify`). The nodes with the evidence may be offline. So a node that cannot tell whether its disk was rolled back
//!   is *unverified*: it neither votes nor acknowledges until it knows a [`Floor`], a term and log position that cover everything it may
//!   have promised. It is verified once its own disk has reached that floor.
//!
//! A floor comes from a leader that has a majority without this node (`leader`), or from the answers of the other voters (`verify`).
//! A majority that gets no floor in time proceeds anyway (`timer`); a voter that later returns with more committed entries stops (`fork`).

mod acknowledged;
mod fork;
mod leader;
mod timer;
mod verify;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use ticketrail_core::NodeId;
use ticketrail_proto::peer::{self, AppendOutcome};
use ticketrail_storage::Log;

use self::acknowledged::{Acknowledgements, Held};
use self::fork::Absences;
use self::leader::UnverifiedMembers;
use self::verify::Answer;
use crate::config::ReplicaConfig;
use crate::state::applied::ReplicaState;
use crate::types::LogId;
use crate::wire::codec;

/// An upper bound on what a node may have forgotten: the term of its last vote, and the last entry that it helped to commit.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Floor {
    term: u64,
    last: Option<LogId>,
}

/// What is known of this node's own disk.
#[derive(Default)]
struct DiskVerification {
    /// Why the disk is unverified; `None` if it is verified.
    doubt: Option<&'static str>,
    /// The term and log position that this disk must reach. While it is `None`, the node may neither vote nor acknowledge entries.
    floor: Option<Floor>,
    /// The voters that must still answer before `floor` can be computed.
    waits_for: BTreeSet<u64>,
    /// Why the node must stop.
    refusal: Option<String>,
    /// An earlier acknowledgement by this node that proves its disk outdated. Kept across restarts, since the reporting peer may then be down.
    evidence: Option<peer::Acknowledged>,
    /// The term, last entry and voters that each other node has reported since this process started.
    answers: BTreeMap<u64, Answer>,
    /// The boot ids of the other nodes that are unverified.
    doubters: BTreeMap<NodeId, u64>,
    /// When each other node was last heard from while this node was unverified.
    heard: BTreeMap<u64, Duration>,
    /// Since when this node has heard from a majority without following a leader.
    majority_since: Option<Duration>,
    /// The latest report from another unverified node, as (node, what it waits for, time received).
    peer_doubt: Option<(NodeId, String, Duration)>,
}

/// Protects the cluster from a disk that was rolled back to an older state.
pub(crate) struct RollbackGuard {
    shared: Arc<ReplicaState>,
    log: Log,
    boot_id: u64,
    catch_up: bool,
    accept_loss: bool,
    wait_max: Option<Duration>,
    committed_at_start: Option<u64>,
    disk: Mutex<DiskVerification>,
    absences: Absences,
    pub(crate) acknowledged: Acknowledgements,
    pub(crate) members: UnverifiedMembers,
}

impl RollbackGuard {
    pub(crate) fn new(config: &ReplicaConfig, shared: Arc<ReplicaState>, log: Log) -> Self {
        let past = &config.past;
        // A node with an empty disk needs no verification: it joins as a new member, and knows no voters to ask.
        let doubt = past.doubt.filter(|_| log.state().vote.is_some());
        let is_trusted = past.trust_disk || past.accept_loss;
        if let Some(why) = past.doubt.filter(|_| is_trusted) {
            tracing::warn!(
                why,
                "this node's disk is used unverified, as configured: if it was rolled back, confirmed messages can be lost"
            );
        }
        let disk = DiskVerification {
            doubt,
            floor: doubt.is_none().then(Floor::default),
            ..DiskVerification::default()
        };
        let guard = Self {
            wait_max: match is_trusted {
                true => Some(Duration::ZERO),
                false => past.wait_max.filter(|_| !past.catch_up),
            },
            committed_at_start: fork::committed_by(&past.acknowledged, &log),
            absences: Absences::default(),
            shared,
            log,
            boot_id: config.boot_id.0,
            catch_up: past.catch_up,
            accept_loss: past.accept_loss,
            disk: Mutex::new(disk),
            acknowledged: Acknowledgements::default(),
            members: UnverifiedMembers::default(),
        };
        guard.hear(config.node_id, &past.acknowledged);
        guard.note_absences(&past.absences);
        guard
    }

    fn lock(&self) -> MutexGuard<'_, DiskVerification> {
        self.disk.lock().expect("no panic under this lock")
    }

    /// Records the acknowledgements that a node reports, and checks this disk against them.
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
        let mut disk = self.lock();
        if disk.doubt.is_some() {
            disk.heard.insert(teller.0, (self.shared.now)());
        }
    }

    fn found_old(&self, had: peer::Acknowledged, lack: &str) {
        let mut disk = self.lock();
        if disk.evidence.is_some() {
            return;
        }
        disk.evidence = Some(had);
        if self.accept_loss {
            return tracing::warn!(
                lack,
                "this node's disk is an older state, and is used as `accept_loss` says"
            );
        }
        let took_part = disk.floor.take().is_some();
        disk.doubt = Some("its disk is an older state");
        if self.catch_up {
            return tracing::warn!(
                lack,
                "this node's disk is an older state, and catches up as `catch_up` says"
            );
        }
        let node = self.shared.node_id;
        let refusal = format!(
            "OLD_DISK: this disk is an older state of node {node}: {lack}. Was it rolled back to a snapshot, or is the directory a copy? \
             If the newest disk is available, mount that at `data_dir`. Otherwise start this node once with --catch-up (`catch_up = \
             true`): it fetches the missing entries from the others, which must all be up or have a leader"
        );
        // Stop immediately if this node was already taking part in Raft. Otherwise the task `verify_disk` stops it a moment later.
        if took_part {
            self.shared.fail(&refusal);
        }
        disk.refusal = Some(refusal);
    }

    /// Records a `Floor`, keeping the lowest. Any floor is sufficient, and a higher one may include uncommitted entries that no longer exist.
    fn learn(&self, new: Floor) {
        let mut disk = self.lock();
        let evidence = disk.evidence.filter(|_| !self.accept_loss);
        let committed = evidence.map_or(0, |had| had.committed_index);
        if disk.refusal.is_none() && new.last.map_or(0, |id| id.index) >= committed {
            let known = disk.floor.unwrap_or(new);
            disk.floor = Some(Floor {
                term: known.term.min(new.term),
                last: known.last.min(new.last),
            });
        }
    }

    /// Whether a candidate (this node or another) whose log ends at `last` has every entry that this node may have acknowledged.
    pub(crate) fn is_complete(&self, last: Option<LogId>) -> bool {
        self.lock().floor.is_some_and(|floor| last >= floor.last)
    }

    /// Whether this node may vote in `term` for a candidate whose log ends at `last`.
    pub(crate) fn may_vote(&self, term: u64, last: Option<LogId>) -> bool {
        self.lock()
            .floor
            .is_some_and(|floor| term > floor.term && last >= floor.last)
    }

    /// Whether this node may acknowledge anything to the leader of a term.
    pub(crate) fn may_follow(&self, term: u64) -> bool {
        self.lock().floor.is_some_and(|floor| term >= floor.term)
    }

    /// Processes the rollback fields of an append. On an error, Raft must not see the entries, and the leader gets that outcome.
    pub(crate) fn admit(
        &self,
        leader: NodeId,
        request: &peer::AppendEntriesRequest,
    ) -> Result<(), AppendOutcome> {
        let term = request.vote.map_or(0, |vote| vote.term);
        let entries = request.entries.iter().filter_map(|entry| entry.log_id);
        let named = request.prev_log_id.into_iter().chain(entries);
        // Check for a fork first, so that a forked node records nothing from this request, and detects the fork again after a restart.
        if self.stops_if_forked(leader, term, named, &request.absences) {
            return Err(AppendOutcome::Unverified);
        }
        self.hear(leader, &request.acknowledged);
        if let Some(floor) = request.floor.filter(|floor| floor.boot_id == self.boot_id) {
            self.learn(Floor {
                term,
                last: floor.last_log_id.map(codec::id_from_peer),
            });
        }
        if !request.absences.is_empty() && term >= Held::by(&self.log).term {
            self.note_absences(&request.absences);
        }
        // Also let an outdated leader's request through, so that Raft can tell that leader that its term is over.
        if self.may_follow(term) || term < Held::by(&self.log).term {
            return Ok(());
        }
        match self.lock().refusal {
            Some(_) => Err(AppendOutcome::OldDisk),
            None => Err(AppendOutcome::Unverified),
        }
    }

    /// The acknowledgements to keep for the next process.
    pub(crate) fn to_keep(&self) -> Vec<peer::Acknowledged> {
        let mut all = self.acknowledged.all();
        all.extend(self.lock().evidence.filter(|_| !self.accept_loss));
        all
    }

    /// Whether this node's disk is known to hold every vote and entry that the node has acknowledged.
    pub(crate) fn is_verified(&self) -> bool {
        self.lock().doubt.is_none()
    }

    /// Why this node's disk is not verified, and what the node waits for.
    pub(crate) fn doubt(&self) -> Option<String> {
        let disk = self.lock();
        let doubt = disk.doubt?;
        let nodes: Vec<String> = disk
            .waits_for
            .iter()
            .map(|node| format!("node {node}"))
            .collect();
        let way_out = match disk.evidence {
            Some(_) => "--accept-loss",
            None => "--trust-disk",
        };
        let wait_max = self.wait_max(&disk);
        let end = match (wait_max, disk.majority_since) {
            (Some(wait), Some(since)) => {
                let left = (since + wait).saturating_sub((self.shared.now)());
                format!(
                    "the majority continues by itself in {} s",
                    left.as_millis().div_ceil(1_000)
                )
            }
            (Some(wait), None) => format!(
                "once a majority is up, it continues by itself within {} s",
                wait.as_secs()
            ),
            (None, _) => format!(
                "if recovery is impossible, start this node once with {way_out}, and remove the nodes that stay down"
            ),
        };
        Some(match disk.floor {
            _ if disk.refusal.is_some() => format!("{doubt}: it is stopping"),
            Some(_) => format!("{doubt}: it catches up with the others"),
            None if wait_max == Some(Duration::ZERO) => {
                format!("{doubt}: it votes as soon as a majority is up")
            }
            None if nodes.is_empty() && disk.evidence.is_some() => format!(
                "{doubt}: it looks for a node that holds what this disk lacks; if there is none, start this node once with {way_out}"
            ),
            None if nodes.is_empty() => {
                format!("{doubt}: it asks the others for their log positions")
            }
            None => format!(
                "{doubt}: it waits for {}, which may hold confirmed messages that this disk lacks; {end}",
                nodes.join(" and ")
            ),
        })
    }
}
