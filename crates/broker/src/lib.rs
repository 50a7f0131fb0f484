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

mod announce;
mod batch;
mod bodies;
mod broker;
pub mod check;
mod clock;
mod consume;
mod counts;
mod dead_letters;
mod delayed;
mod deliver;
pub mod delivery_ids;
mod exchanges;
mod explain_route;
mod farewell;
mod given_up_log;
mod health;
mod hub;
mod in_flight;
mod labels;
mod lane;
mod leases;
pub mod limits;
mod lost_nodes;
mod members;
mod message;
mod nearest_binding;
mod needed_version;
mod overload;
mod proposer;
mod publish;
mod publish_stream;
mod receipts;
mod receive;
mod recent_losses;
mod route;
mod sessions;
mod settle;
mod submit;
mod timing;
mod topology;
mod trace;
mod unroutable;
mod unseen;
mod upgrade;
mod view;
mod waiters;

pub use batch::{BatchPart, MessageLimits};
pub use broker::{Broker, BrokerConfig, Enclose, Entropy, StartError, WallClockSource};
pub use consume::{ConsumeRequest, Consumer, ConsumerEnd, ConsumerEvent, ConsumerHandle};
pub use counts::BrokerFigures;
pub use dead_letters::{DeadLetterGroup, DeadLetterSummary, MessageFilter, Replacing};
pub use deliver::{Deliveries, Delivery};
pub use explain_route::ExplainedRoute;
pub use health::{Health, Unwell, has_quorum};
pub use leases::LeaseHolders;
pub use lost_nodes::PeerProcess;
pub use members::{LAG_ENTRIES_MAX, MembersAnswer, MembersRequest, Standing};
pub use message::{NewMessage, check_headers, read_message};
pub use needed_version::needed_version;
pub use overload::{
    Admission, AdmissionConfig, Blocked, Bound, Budget, BudgetSource, CallBudgets, CallKind, Level,
    MessageShare, PublishBudget, RefusalCounts, Share,
};
pub use proposer::ACKS_HELD_MAX;
pub use publish::{KnownBy, Producer, Published};
pub use publish_stream::{Confirm, PublishStream, UNCONFIRMED_MAX};
pub use receipts::{Receipts, read_receipt};
pub use receive::ReceiveRequest;
pub use recent_losses::{Loss, Losses};
pub use route::{Forward, Link, LinkError, Urgency};
pub use settle::{SETTLE_MESSAGES_MAX, Settled};
pub use ticketrail_proto::error::Problem;
pub use ticketrail_raft::HistogramCounts;
pub use topology::{
    ApplyOptions, ChangeKind, DeclaredTopology, DeletedQueue, QueueInfo, SettingChange, Subject,
    TopologyChange, Written, namespace_or_default,
};
pub use trace::{Trace, is_traceparent, traceparent_of};
pub use view::{ClusterView, NodeView, PeekFilter, PeekedMessage, PeekedPart};
