//! Conversions between the public types and those of the core and the broker. Only what is specific to gRPC is checked here, such as page
//! tokens and masks. The broker checks the rest.
//!
//! Fields that belong to a later release are refused by name, never ignored.

mod etag;
mod exchange;
mod pages;
mod publish;
mod settle;

pub(crate) use etag::revision;
pub(crate) use exchange::{changed_alternate, route_step};
pub(crate) use pages::{bad_token, filter_tag, next_page_token, page, page_tag, page_token};
pub(crate) use publish::{
    confirm, item_results, named_producer, paused, refuse, results, resumed, trace,
};
pub(crate) use settle::settled;

use ticketrail_broker::AuthorizedBroker;
use ticketrail_core::Position;
use ticketrail_proto::error::Problem;
use ticketrail_proto::{public, v1};

pub(crate) type Checked<T> = Result<T, Problem>;

/// The log position at which a change was written, or this node's applied position if nothing had to be written.
pub(crate) fn position_or_applied(
    written: Option<Position>,
    broker: &AuthorizedBroker,
) -> v1::CommitPosition {
    public::commit_position(written.unwrap_or_else(|| broker.applied_position()))
}
