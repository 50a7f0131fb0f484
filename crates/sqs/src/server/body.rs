//! Reading the body of a request, within bounds of size, memory and time.

use bytes::{Bytes, BytesMut};
use http_body_util::BodyExt;
use hyper::body::{Body as _, Incoming};
use ticketrail_broker::{CallBudgets, CallKind, MessageShare};
use ticketrail_gateway::runtime::patiently_for;
use tokio::time::timeout;

use super::Peer;
use crate::error::{Error, Kind, Result};
use crate::limits::{
    BODY_BYTES_FREE, BODY_BYTES_MAX, BODY_BYTES_SKIPPED_MAX, BODY_WAIT_MAX, MESSAGE_BYTES_MAX,
    PATIENCE,
};

/// Reads a body. A large one takes its share of the budget for `kind` before it is buffered; a small one has none yet.
pub(super) async fn read(
    peer: &Peer,
    mut incoming: Incoming,
    kind: CallKind,
) -> Result<(Bytes, Option<MessageShare>)> {
    let reading = async {
        let read = buffer(peer, &mut incoming, kind).await;
        if read.is_err() && incoming.size_hint().lower() <= BODY_BYTES_SKIPPED_MAX {
            // Most clients send all of a request before they read, and would see a broken connection in place of the error.
            while let Some(Ok(_)) = incoming.frame().await {}
        }
        read
    };
    timeout(BODY_WAIT_MAX, reading).await.unwrap_or_else(|_| {
        let message = format!(
            "The body of the request did not arrive within {} s.",
            BODY_WAIT_MAX.as_secs()
        );
        Err(Error::new(Kind::REQUEST_TIMEOUT, message))
    })
}

/// Takes a request's share of its budget, and waits a while if that is used up.
pub(super) async fn share(
    peer: &Peer,
    kind: CallKind,
    bytes: usize,
) -> Result<Option<MessageShare>> {
    let budgets = CallBudgets::new(
        peer.port.gateway.admission(),
        kind,
        Some(&peer.connection.publish),
    );
    Ok(patiently_for(PATIENCE, |_| std::future::ready(budgets.try_take(bytes))).await?)
}

async fn buffer(
    peer: &Peer,
    incoming: &mut Incoming,
    kind: CallKind,
) -> Result<(Bytes, Option<MessageShare>)> {
    // A body in chunks does not tell its length, and counts as the largest.
    let length = incoming
        .size_hint()
        .exact()
        .unwrap_or(BODY_BYTES_MAX as u64);
    let length = usize::try_from(length)
        .ok()
        .filter(|length| *length <= BODY_BYTES_MAX)
        .ok_or_else(too_large)?;
    let (mut body, mut taken) = (BytesMut::new(), None);
    while let Some(frame) = incoming.frame().await {
        let frame = frame.map_err(|error| {
            Error::invalid(format!("The body of the request cannot be read: {error}."))
        })?;
        let Ok(data) = frame.into_data() else {
            continue;
        };
        let total = body.len() + data.len();
        if total > length {
            return Err(too_large());
        }
        if total > BODY_BYTES_FREE && taken.is_none() {
            taken = share(peer, kind, length).await?;
            body.reserve(length - body.len());
        }
        body.extend_from_slice(&data);
    }
    Ok((body.freeze(), taken))
}

fn too_large() -> Error {
    Error::invalid(format!(
        "The request has more than {BODY_BYTES_MAX} bytes. Its messages must be shorter than {MESSAGE_BYTES_MAX} bytes."
    ))
}
