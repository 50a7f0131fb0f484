//! One replicated copy of the core: Raft over our log, our state machine and our messages. The only
//! crate that knows openraft.
//!
//! `broker` holds a [`Replica`]: it proposes entries, confirms reads, looks at the state and hears
//! of every applied entry ([`AppliedSink`]). `server` carries peer messages: it implements
//! [`Transport`] and calls [`Replica::handle`]. This crate never reads a wall clock, opens no socket
//! and knows no client; runtime, network and disk are seams, so that a simulator runs three
//! replicas on one thread from a seed ([`Runtime`]).
//!
//! A folder uses only folders that stand before it in this table.
//!
//! | folder | subject |
//! | --- | --- |
//! | `config` | [`ReplicaConfig`], and every limit |
//! | `error` | the errors of a start, a proposal, a read and a peer's request |
//! | `types` | openraft's type parameters |
//! | `status` | what a replica reports about itself |
//! | `runtime` | threads, time and watch channels, which the simulator replaces |
//! | `wire` | the messages between replicas, and [`Transport`] |
//! | `log` | Raft's log, and reads from the disk |
//! | `state` | the applied state, who waits for it, pins on bodies, the pages of indexes, and the comparison of digests |
//! | `snapshot` | snapshot files, and the holds of their readers |
//! | `state_machine` | openraft's state machine over `state` and `snapshot` |
//! | `compaction` | moving live bodies out of files that are mostly dead |
//! | `checkpoint` | writing the checkpoint, and restoring the state at a start |
//! | `folders` | a node's folders on the disk |
//! | `bucket` | the objects of an archive, and the [`Bucket`] that stores them |
//! | `backup` | checking a backup, and founding a cluster from it or from a restore point |
//! | `transfer` | snapshots for nodes that lag beyond the log |
//! | `archive` | making packs and restore points, and fetching bodies back ([`Archiver`]) |
//! | `rollback` | protection from a disk that was put back to an older state |
//! | `replication` | votes and appends on their way to peers |
//! | `node` | the running Raft node: proposals, reads, members, and answers to peers |
//! | `start` | the state that Raft starts with |
//! | `replica` | [`Replica`], which builds all of these |
//!
//! Start reading at [`Replica`], then `state/applied.rs`, then both ends of the wire: `replication/network.rs` and `node/serve.rs`.
#![cfg_attr(test, allow(clippy::unwrap_used))]

mod archive;
mod backup;
mod bucket;
mod checkpoint;
mod compaction;
mod config;
mod error;
mod folders;
mod log;
mod node;
mod replica;
mod replication;
mod rollback;
mod runtime;
mod snapshot;
mod start;
mod state;
mod state_machine;
mod status;
#[cfg(test)]
mod suite;
mod transfer;
mod types;
mod wire;

pub use archive::{Archiver, BackupSource, PACK_BYTES, Packed};
pub use backup::{
    BackupContents, Download, Expired, FirstMember, Inherited, PointRestore, RestoreError,
    check_backup, restore_backup, restore_point,
};
pub use bucket::pack::NewPack;
pub use bucket::{
    ArchiveError, ArchiveOwner, Block, Bucket, BucketCounts, Directory, Objects, OpenBucket,
    PointName,
};
pub use checkpoint::restore::CheckpointOpener;
pub use compaction::{CompactionCounts, DiskUse};
pub use config::{
    DIGEST_EVERY, DIGESTS_KEPT, ELECTION_TIMEOUT_DEFAULT, FRAME_BYTES_MAX, GROUP, HEARTBEAT_MAX,
    Past, ReplicaConfig,
};
pub use error::{BootstrapError, PeerRefusal, ProposeError, ReadError, StartError};
pub use folders::{Folders, Storage};
pub use node::Committed;
pub use node::membership::{ChangeError, MemberChange};
pub use replica::Replica;
pub use runtime::in_order::InOrder;
pub use runtime::watched::{Look, WatchEnded, WatchInOrder, Watched, Watcher};
pub use runtime::{Runtime, Stop, Worker};
pub use state::applied::{AppliedEntry, AppliedSink, Observer, Replaced};
pub use state::divergence::DigestCounts;
pub use state::figures::Figures;
pub use state::pins::Pinned;
pub use status::{Leadership, Member, Status, TransferProgress};
pub use ticketrail_proto::stored::Origin;
pub use ticketrail_storage::{Histogram, HistogramCounts, Stretch};
pub use transfer::{Bodies, Source, SourceError, TransferCounts};
pub use types::PeerAddress;
pub use wire::transport::{PeerRequest, PeerResponse, Transport, TransportError};
