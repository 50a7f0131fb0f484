//! Plain data that every other folder may use: ids, limits, versions, settings, outcomes, events and stored rows.
//!
//! Nothing here depends on the [`State`](crate::State). Start with `id`, then `outcome` and `event`.

pub(crate) mod ancestor;
pub mod archive;
pub(crate) mod audit;
pub(crate) mod cap;
pub mod digest;
pub mod event;
pub mod exchange;
pub mod failure;
pub(crate) mod fate;
pub mod filter;
pub(crate) mod grant;
pub mod group_name;
pub(crate) mod history;
pub mod id;
pub mod job;
pub mod labels;
pub mod limits;
pub(crate) mod membership;
pub mod outcome;
pub(crate) mod pages;
pub(crate) mod partitions;
pub(crate) mod pattern;
pub(crate) mod permission;
pub(crate) mod places;
pub(crate) mod policy;
pub(crate) mod quota;
pub(crate) mod reserved;
pub mod row;
pub(crate) mod schedule;
pub(crate) mod session_mode;
pub mod settings;
pub mod shard;
pub(crate) mod status;
pub(crate) mod tls;
pub mod trace;
pub(crate) mod transactional;
pub(crate) mod user;
pub mod version;
pub mod view;
