//! Who holds messages of a queue, and how an operator takes them back.

use std::net::SocketAddr;
use std::time::Duration;

use ticketrail_broker::{LeaseHolders, QueueRef, check};
use ticketrail_core::command::Holder;
use ticketrail_core::{HolderView, LeaseTime};
use ticketrail_gateway::Gateway;
use ticketrail_proto::error::Problem;
use ticketrail_proto::public::duration_to_proto;
use ticketrail_proto::v1::end_leases_request;
use ticketrail_proto::{public, v1};
use tonic::Request;

use crate::call::admitted;
use crate::convert::Checked;
use crate::limits;

pub(super) async fn list(
    gateway: &Gateway,
    request: Request<v1::ListLeasesRequest>,
) -> Checked<v1::ListLeasesResponse> {
    let (request, deadline, broker) = admitted(gateway, request)?;
    let queue = QueueRef::new(&request.namespace, &request.queue, &request.group)?;
    let found = broker.lease_holders(queue, deadline);
    let LeaseHolders { now, holders } = found.await?;
    let holder_count = u32::try_from(holders.len()).unwrap_or(u32::MAX);
    let holders = holders.into_iter().take(limits::HOLDERS_MAX);
    Ok(v1::ListLeasesResponse {
        holders: holders.map(|view| holder_to_proto(view, now)).collect(),
        holder_count,
    })
}

fn holder_to_proto(view: HolderView, now: LeaseTime) -> v1::LeaseHolder {
    let span = |from: LeaseTime, to: LeaseTime| {
        duration_to_proto(Duration::from_millis(to.0.saturating_sub(from.0)))
    };
    let mut wire = v1::LeaseHolder {
        client: view
            .client
            .as_ref()
            .map(SocketAddr::to_string)
            .unwrap_or_default(),
        messages: view.messages,
        held_for: view.since.map(|since| span(since, now)),
        lease_remaining: Some(span(now, view.until)),
        ..v1::LeaseHolder::default()
    };
    match view.holder {
        Some(Holder::Session(session)) => wire.session_id = public::id(session.0),
        Some(Holder::Attempt(id)) => wire.receive_attempt_id = id.into(),
        None => {}
    }
    wire
}

pub(super) async fn end(
    gateway: &Gateway,
    request: Request<v1::EndLeasesRequest>,
) -> Checked<v1::EndLeasesResponse> {
    let (request, deadline, broker) = admitted(gateway, request)?;
    let queue = QueueRef::new(&request.namespace, &request.queue, &request.group)?;
    let holder = chosen(request.holder)?;
    let committed = broker.end_leases(queue, holder, deadline).await?;
    Ok(v1::EndLeasesResponse {
        ended: committed.value,
        position: committed.position.map(public::commit_position),
    })
}

/// The holder whose leases are ended. `None` means all holders, which the client must request explicitly.
fn chosen(wire: Option<end_leases_request::Holder>) -> Checked<Option<Holder>> {
    match wire {
        Some(end_leases_request::Holder::SessionId(id)) => {
            let session = check::session_id(&id, "session_id")?;
            Ok(Some(Holder::Session(session)))
        }
        Some(end_leases_request::Holder::ReceiveAttemptId(id)) => {
            Ok(Some(Holder::Attempt(id.to_vec())))
        }
        Some(end_leases_request::Holder::Everybody(true)) => Ok(None),
        Some(end_leases_request::Holder::Everybody(false)) => {
            let must = "true, or name one holder instead";
            Err(Problem::invalid_field("everybody", must))
        }
        None => {
            let must = "given, or `receive_attempt_id`, or `everybody`";
            Err(Problem::invalid_field("session_id", must))
        }
    }
}
