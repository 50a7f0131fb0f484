//! From the public types to those of the core and the broker, and back. Everything that a client
//! may get wrong in a request is found here, before anything is done, and named by its field. What
//! holds on any protocol is checked by the broker ([`ticketrail_broker::check`]).
//!
//! Fields that belong to a later release are refused by name, never ignored.

mod delivery;
mod etag;
mod exchange;
mod job;
mod labels;
mod names;
mod position;
mod publish;
mod settle;
mod time;
mod topology;

pub(crate) use delivery::{
    commit_position, corrected_from, death_reason, deaths, deliveries, key_prefetch, timestamp,
};
pub(crate) use etag::{etag, revision};
pub(crate) use exchange::{
    binding, binding_to_proto, changed_alternate, exchange_settings, exchange_to_proto, headers,
    route_step,
};
pub(crate) use job::job;
pub(crate) use labels::{WireLabels, labels, labels_to_proto, removed_labels};
pub(crate) use names::{
    bad_token, filter_tag, id_to_proto, next_page_token, page_size, page_tag, page_token,
    producer_id, queue_and_group, session_id,
};
pub(crate) use position::position;
pub(crate) use publish::{
    confirm, expectation, item_results, known_by, messages, named_producer, refuse, results, trace,
};
pub(crate) use settle::{
    extension, failure_reason, items, kind, last_of, outcome, ranges, settled,
};
pub(crate) use time::{duration, duration_to_proto, millis};
pub(crate) use topology::{setting_changes, topology, topology_change, topology_to_proto};

use ticketrail_proto::error::Problem;

/// The result of a conversion.
pub(crate) type Checked<T> = Result<T, Problem>;
