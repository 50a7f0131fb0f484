//! The services of the public protos, each in a file or folder with its name.

mod all_shards;
mod cluster;
mod consume_stream;
mod consumer;
mod consumer_list;
mod dead_letters;
mod divided_settle;
mod health;
mod messages;
mod peek;
mod publish_stream;
mod publisher;
mod queue_admin;
mod schedules;
mod statuses;
mod stream_service;
mod topology;
mod transaction;
mod users;

pub(crate) use cluster::Cluster;
pub(crate) use consumer::Consumer;
pub(crate) use dead_letters::DeadLetters;
pub(crate) use health::{health, watch as watch_health};
pub(crate) use messages::Messages;
pub(crate) use publisher::Publisher;
pub(crate) use queue_admin::QueueAdmin;
pub(crate) use schedules::Schedules;
pub(crate) use statuses::Statuses;
pub(crate) use stream_service::Streams;
pub(crate) use topology::Topology;
pub(crate) use transaction::Transactions;
pub(crate) use users::Users;

type Answer<T> = Result<tonic::Response<T>, tonic::Status>;
