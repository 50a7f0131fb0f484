//! The errors of this crate, with the details that a caller needs to handle them.

use ticketrail_core::NodeId;
use ticketrail_storage::StorageError;

/// Why a replica did not start.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// A setting makes no sense.
    #[error("raft configuration: {0}")]
    Config(String),
    /// A storage error in the log, the checkpoint or the snapshot files.
    #[error(transparent)]
    Storage(#[from] StorageError),
    /// An I/O error in the log, the checkpoint or the snapshot files.
    #[error("the disk refuses {doing}: {source}")]
    Io {
        /// What was being done.
        doing: &'static str,
        /// What went wrong.
        source: std::io::Error,
    },
    /// The data folder is left over from a backup restore that did not finish.
    #[error("`{0}` contains an incomplete restore: empty it and restore again")]
    UnfinishedRestore(String),
    /// There is a gap between the end of the state and the start of the log, and no peer is configured from which
    /// to fetch a newer state.
    #[error(
        "DATA_LOSS: the log starts after entry {purged}, the newest checkpoint or snapshot ends at entry {}, and the \
         configuration names no other member to take a newer state from. Start it with the cluster's `bootstrap` members: it \
         takes the state from one of them", show(*applied)
    )]
    StateLost {
        /// The last index that was purged from the log.
        purged: u64,
        /// The last entry in the state.
        applied: Option<u64>,
    },
    /// This node's state differs from the majority's, and no peer is configured from which to fetch a correct one.
    #[error(
        "DIVERGED: this node's state differs from a majority's, and the configuration names no other member to take it \
         from. Start it with the cluster's `bootstrap` members: it takes the state from one of them"
    )]
    Diverged,
    /// A snapshot could not be fetched from a peer.
    #[error("rejoining: {0}")]
    Rejoin(String),
    /// The log ends before the state: synced entries are gone.
    #[error(
        "DATA_LOSS: the checkpoint ends at entry {applied}, the log at entry {}. To rejoin: move this node's directory aside and start \
         it empty under a new node id", show(*last)
    )]
    LogLost {
        /// The last entry in the state.
        applied: u64,
        /// The last entry in the log.
        last: Option<u64>,
    },
    /// Raft did not start.
    #[error("raft: {0}")]
    Raft(String),
}

impl StartError {
    pub(crate) fn io(doing: &'static str) -> impl FnOnce(std::io::Error) -> Self {
        move |source| Self::Io { doing, source }
    }
}

fn show(index: Option<u64>) -> String {
    index.map_or_else(|| "none".to_owned(), |index| index.to_string())
}

/// Why a cluster was not formed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum BootstrapError {
    /// The cluster was already formed.
    #[error("this node is part of a cluster already")]
    AlreadyInitialized,
    /// This node is not one of the members.
    #[error("this node is not among the members")]
    NotAMember,
    /// The replica stopped.
    #[error("the replica stopped")]
    Stopped,
}

/// Why a proposal failed, or has an unknown outcome.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ProposeError {
    /// This node does not lead in that term. The entry is not in the log and never will be.
    #[error("this node does not lead in that term")]
    NotLeader {
        /// The leader, if known.
        leader: Option<NodeId>,
    },
    /// The payload is empty, is not an entry, or is larger than [`crate::ReplicaConfig::entry_bytes_max`].
    /// It is not in the log and never will be.
    #[error("the entry is empty, too large, or not an entry")]
    Invalid,
    /// The entry may or may not be committed.
    #[error("the outcome of the proposal is not known")]
    Unknown,
    /// This replica stopped. The entry may or may not be committed.
    #[error("the replica stopped")]
    Stopped,
}

/// Why a read was not confirmed. It had no effect.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ReadError {
    /// No leader is known.
    #[error("no leader is known")]
    NoLeader,
    /// The leader did not confirm the read in time, or is no longer the leader.
    #[error("the leader did not confirm the read: {0}")]
    NotConfirmed(String),
    /// This replica did not apply the entries up to the read index in time.
    #[error("this node lags behind the leader")]
    Lagging,
    /// The replica stopped.
    #[error("the replica stopped")]
    Stopped,
}

/// Why a peer's request is refused; nothing was done.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PeerRefusal {
    /// The header names another cluster, group or node than this one.
    #[error("WRONG_CLUSTER: the message is not for node {node_id} of this cluster")]
    WrongTarget {
        /// This node.
        node_id: NodeId,
    },
    /// The sender was removed from the cluster, or uses another node's id.
    #[error("UNKNOWN_PEER: node {sender} has no say here")]
    UnknownSender {
        /// The node id that the sender claims.
        sender: NodeId,
    },
    /// This node's disk is not verified yet: it may have been rolled back to an older state.
    #[error("this node's disk is not verified yet")]
    Unverified,
    /// A field is missing or broken.
    #[error("the message is malformed: {0}")]
    Malformed(String),
    /// The replica stopped.
    #[error("the replica stopped")]
    Stopped,
}
