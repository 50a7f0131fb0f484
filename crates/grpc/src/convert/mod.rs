//! From the public types to those of the core and the broker, and back. Everything that a client
//! may get wrong in a request is found here, before anything is done, and named by its field. What
//! holds on any protocol is checked by the broker ([`ticketrail_broker::check`]).
//!
//! Fields that belong to a later release are refused by name, never ignored.

mod etag;
mod exchange;
mod job;
mod labels;
mod names;
mod publish;
mod settle;
mod topology;

pub(crate) use etag::{etag, revision};
pub(crate) use exchange::{
    binding, binding_to_proto, changed_alternate, exchange_settings, exchange_to_proto, headers,
    route_step,
};
pub(crate) use job::job;
pub(crate) use labels::{WireLabels, labels, labels_to_proto, removed_labels};
pub(crate) use names::{
    bad_token, filter_tag, id_to_proto, next_page_token, page_size, page_tag, page_token,
    queue_and_group,
};
pub(crate) use publish::{
    confirm, item_results, named_producer, paused, refuse, results, resumed, trace,
};
pub(crate) use settle::settled;
pub(crate) use ticketrail_proto::public::{
    commit_position, death_reason, duration_to_proto, timestamp,
};
pub(crate) use topology::{setting_changes, topology, topology_change, topology_to_proto};

use ticketrail_proto::error::Problem;

/// The result of a conversion.
pub(crate) type Checked<T> = Result<T, Problem>;
