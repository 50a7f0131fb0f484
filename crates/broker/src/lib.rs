//! What a client asks of us, on any protocol: admission, batching, waiting and waking, sessions,
//! and the clock.
//!
//! Called by `server`, one call or stream per client request. Never speaks a protocol, never
//! touches a disk, never decides what a command does (that is `core`).
//!
//! The way of a command: a call encodes it with an *origin* (this node, this boot, a number) and
//! waits under that number ([`hub`]); the [`route`] task hands it to the local [`proposer`] or to
//! the leader; it comes back to every node as part of a committed entry; the hub completes who
//! waits here and hands deliveries to the sessions that are connected here. So an answer is always
//! one's own applied state, and a command whose term ended without it is known to be lost and is
//! tried again ([`submit`]).
//!
//! What is let in, and what is refused while a node is short of something, says [`Admission`]. Whether a node is well
//! says [`Broker::health`].
//!
//! A protocol reads requests and writes answers; what lies between is here. It says what a call does
//! ([`CallKind`]) and takes the share of its messages ([`CallBudgets`]), holds names and other fields to what
//! they must be ([`check`]), makes messages ready to be stored ([`NewMessage::new`], [`MessageLimits`] for
//! batches), and settles deliveries by number ([`delivery_ids`]) or by receipt ([`Receipts`]).
//!
//! One part works by itself: whoever leads sends dead letters on and makes the steps of jobs ([`dead_letters`]).
//!
//! Start reading at `hub`, then `submit`, then the calls: `publish`, `receive`, `consume`.
#![cfg_attr(test, allow(clippy::unwrap_used))]

mod bodies;
mod broker;
mod cluster;
mod consuming;
mod contents;
mod dead_letters;
mod hub;
mod input;
mod log;
mod needed_version;
mod overload;
mod publishing;
mod runtime;
mod topology;

pub use broker::{Broker, BrokerConfig, Enclose, Entropy, StartError, WallClockSource};
pub use cluster::health::{Health, Unwell, has_quorum};
pub use cluster::lost_nodes::PeerProcess;
pub use cluster::members::{LAG_ENTRIES_MAX, MembersAnswer, MembersRequest, Standing};
pub use consuming::consume::{
    ConsumeRequest, Consumer, ConsumerEnd, ConsumerEvent, ConsumerHandle,
};
pub use consuming::deliver::{Deliveries, Delivery};
pub use consuming::delivery_ids;
pub use consuming::receipts::{Receipts, read_receipt};
pub use consuming::receive::ReceiveRequest;
pub use consuming::settle::{SETTLE_MESSAGES_MAX, Settled};
pub use contents::filter::MessageFilter;
pub use contents::leases::LeaseHolders;
pub use contents::peek::{ClusterView, NodeView, PeekFilter, PeekedMessage, PeekedPart};
pub use dead_letters::{DeadLetterGroup, DeadLetterSummary, Replacing};
pub use hub::counts::BrokerFigures;
pub use hub::recent_losses::{Loss, Losses};
pub use input::batch::{BatchPart, MessageLimits};
pub use input::message::{NewMessage, check_headers, read_message};
pub use input::trace::{Trace, is_traceparent, traceparent_of};
pub use input::{check, limits};
pub use log::proposer::ACKS_HELD_MAX;
pub use log::route::{Forward, Link, LinkError, Urgency};
pub use needed_version::needed_version;
pub use overload::{
    Admission, AdmissionConfig, Blocked, Bound, Budget, BudgetSource, CallBudgets, CallKind, Level,
    MessageShare, PublishBudget, RefusalCounts, Share,
};
pub use publishing::publish::{KnownBy, Producer, Published};
pub use publishing::publish_stream::{Confirm, PublishStream, UNCONFIRMED_MAX};
pub use ticketrail_proto::error::Problem;
pub use ticketrail_raft::HistogramCounts;
pub use topology::explain_route::ExplainedRoute;
pub use topology::{
    ApplyOptions, ChangeKind, DeclaredTopology, DeletedQueue, QueueInfo, SettingChange, Subject,
    TopologyChange, Written, namespace_or_default,
};
