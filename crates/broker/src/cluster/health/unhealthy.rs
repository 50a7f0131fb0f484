//! Why a node is unhealthy, in the words that every tool shows.

use ticketrail_core::NodeId;

/// Why a node is unhealthy.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Unhealthy {
    /// The node is shutting down.
    #[error("this node is stopping")]
    Stops,
    /// Entries are waiting to be synced to the disk, and no sync completes.
    #[error("its disk hangs: writes from seconds ago are not synced")]
    DiskHangs,
    /// The node's disk may be an outdated copy. The text says why.
    #[error("{0}")]
    Unverified(String),
    /// There is an election, or no majority for one.
    #[error("no leader is known")]
    NoLeader,
    /// The node leads but no majority answers, or it follows a leader that has gone silent.
    #[error("it has not heard from a majority recently")]
    NoMajority,
    /// The leader reaches this node, but this node cannot reach the leader.
    #[error(
        "it hears its leader, node {leader}, but cannot reach it at `{address}` ({why}): check the network and firewall, or correct that \
         address with `ticketrail cluster add {leader}`"
    )]
    LeaderUnreachable {
        /// The leader.
        leader: NodeId,
        /// The address that was tried.
        address: String,
        /// Why the last probe failed.
        why: String,
    },
    /// The node's first probe of the leader has not finished.
    #[error("it has not reached its leader yet")]
    LeaderUntried,
    /// The leader's log begins after the end of this node's log.
    #[error("it is fetching a snapshot")]
    Fetches,
    /// The node needs a snapshot, which does not fit its disk.
    #[error(
        "it needs {} MiB more free disk space to catch up: enlarge its file system, or drain or purge queues",
        .missing_bytes.div_ceil(1 << 20)
    )]
    LacksSpace {
        /// How many more bytes must be free.
        missing_bytes: u64,
    },
    /// The node learns of committed entries, but applies none.
    #[error("it hears its leader but makes no progress: it is {} behind", count(*.entries))]
    Stuck {
        /// The number of committed entries that the node lacks.
        entries: u64,
    },
    /// The node makes progress, but lacks entries that were committed a while ago.
    #[error("it lags by more than {} s: it is {} behind", super::PATIENCE.as_secs(), count(*.entries))]
    Lags {
        /// The number of committed entries that the node lacks.
        entries: u64,
    },
    /// The node has just come back, and is catching up on the entries that it missed.
    #[error("it is still applying committed entries")]
    CatchesUp,
    /// The node leads, and a majority answers its heartbeats but does not store its entries.
    #[error("it is the leader, but no majority stores its entries")]
    CommitsNothing,
    /// The leader reports that this node's acknowledgements are overdue, whether or not the node has the entries.
    #[error("its leader has waited for seconds for it to acknowledge {}", count(*.entries))]
    Unacknowledged {
        /// The number of overdue entries.
        entries: u64,
    },
    /// The node refuses calls, since it cannot copy the users from the shard `main`. The text says why.
    #[error("it cannot follow the shard `main`: {0}")]
    WithoutMain(String),
    /// The node does not answer. Only a leader reports this, about another node.
    #[error("it does not answer its leader")]
    Silent,
}

impl Unhealthy {
    /// A stable label for metrics.
    #[must_use]
    pub fn word(&self) -> &'static str {
        match self {
            Self::Stops => "stops",
            Self::DiskHangs => "disk_hangs",
            Self::Unverified(_) => "unverified",
            Self::NoLeader => "no_leader",
            Self::NoMajority => "no_majority",
            Self::LeaderUnreachable { .. } => "leader_unreachable",
            Self::LeaderUntried | Self::Fetches | Self::CatchesUp => "catches_up",
            Self::LacksSpace { .. } => "lacks_space",
            Self::Stuck { .. } => "stuck",
            Self::Lags { .. } => "lags",
            Self::CommitsNothing => "commits_nothing",
            Self::WithoutMain(_) => "without_main",
            Self::Unacknowledged { .. } | Self::Silent => "unacknowledged",
        }
    }

    /// Whether the fault is worth logging. Faults caused by a start, a stop or an election are not, since those events are logged anyway.
    pub(super) fn is_alarming(&self) -> bool {
        let starts = matches!(self, Self::LeaderUntried | Self::Fetches | Self::CatchesUp);
        !starts
            && !matches!(
                self,
                Self::Stops | Self::Unverified(_) | Self::NoLeader | Self::NoMajority
            )
    }
}

fn count(entries: u64) -> String {
    match entries {
        1 => "1 entry".to_owned(),
        more => format!("{more} entries"),
    }
}
