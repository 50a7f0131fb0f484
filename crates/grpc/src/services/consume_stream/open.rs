//! The first frame of a consume stream.

use std::sync::Arc;
use std::time::Duration;

use ticketrail_broker::{ConsumeRequest, OnBehalf, check};
use ticketrail_core::{QueueId, Rejection, limits as core};
use ticketrail_gateway::Gateway;
use ticketrail_proto::error::Problem;
use ticketrail_proto::v1::{self, consume_request};
use tokio::time::{Instant, timeout};

use super::{Credit, Frames, QueueName, Session};
use crate::call::stream::{first_frame_missing, next_frame};
use crate::convert::{self, Checked, duration_to_proto};
use crate::limits;
use crate::services::consumer::Connected;

/// Takes the first frame and attaches the consumer.
pub(super) async fn open(
    gateway: &Arc<Gateway>,
    broker: OnBehalf,
    client: Connected,
    frames: &mut Frames,
) -> Checked<(Session, v1::ConsumeOpened)> {
    let first = timeout(limits::OPEN_WAIT_MAX, next_frame(frames)).await;
    let first = first.unwrap_or_else(|_| Err(first_frame_missing()))?;
    let Some(consume_request::Frame::Open(mut open)) = first.and_then(|first| first.frame) else {
        return Err(first_frame_missing());
    };
    if open.exclusive && !open.group.is_empty() {
        let must = "empty with `exclusive`, which creates a work queue; for a temporary group set its `idle_expiry`";
        return Err(Problem::invalid_field("open.group", must));
    }
    if open.exclusive && !open.session_id.is_empty() {
        // For an ended session, report that it has ended, not that its queue is missing.
        let own = queue_of_session(&broker, &open).await?;
        if open.queue.is_empty() {
            open.queue = own;
        }
    }
    let mut request = consume_request(&open, client).map_err(|problem| problem.inside("open"))?;
    let credit = Credit {
        messages: request.prefetch,
        bytes: request.prefetch_bytes,
    };
    let (asked_session, asked_lease) = (request.session, request.lease);
    let deadline = Instant::now() + limits::DEADLINE_DEFAULT;
    if let Some(session) = asked_session {
        // Look the session up first, because attaching would create it and grant it messages.
        let found = broker.own_session(&open.namespace, &request.queue, session, deadline);
        let found = found.await?;
        // The state grants by the value of the first stream.
        request.key_prefetch = found.key_prefetch;
    }
    let settles_in_order = request.key_prefetch > 1;
    let consumer = broker.consume(request, deadline).await?;
    if asked_session.is_some() && !consumer.resumed {
        // The session ended in between and was just recreated, so it holds nothing that a client has seen.
        consumer.handle.close(deadline).await?;
        return Err(Problem::from(&Rejection::SessionNotFound));
    }
    if open.queue.is_empty() {
        consumer.queue_name().clone_into(&mut open.queue);
    }
    let receipts = broker.receipts(gateway.cluster_id, &open.namespace, &open.queue);
    let queue = consumer.handle.queue();
    let lease = asked_lease
        .or_else(|| queue_lease(gateway, queue))
        .unwrap_or_default();
    let opened = v1::ConsumeOpened {
        session_id: convert::id_to_proto(consumer.handle.session().0),
        lease_duration: Some(duration_to_proto(lease)),
        session_grace: Some(duration_to_proto(Duration::from_millis(
            core::SESSION_GRACE_MS,
        ))),
        prefetch: credit.messages,
        resumed: consumer.resumed,
        queue: open.queue.clone(),
    };
    let name = QueueName {
        namespace: open.namespace,
        queue: open.queue,
        group: open.group,
    };
    let session = Session::new(
        consumer,
        gateway.clone(),
        broker,
        receipts,
        name,
        (credit, open.auto_ack, settles_in_order),
    );
    Ok((session, opened))
}

/// The name of the queue that a session has for itself.
async fn queue_of_session(broker: &OnBehalf, open: &v1::ConsumeOpen) -> Checked<String> {
    let session = convert::session_id(&open.session_id, "open.session_id")?;
    let deadline = Instant::now() + limits::DEADLINE_DEFAULT;
    let name = broker.queue_of_session(session, deadline).await?;
    Ok(convert::queue_and_group(&name).0)
}

fn queue_lease(gateway: &Arc<Gateway>, queue: QueueId) -> Option<Duration> {
    gateway.broker.replica().with_state(|state| {
        state
            .queue_by_id(queue)
            .map(|view| Duration::from_millis(view.settings.lease_ms))
    })
}

fn consume_request(open: &v1::ConsumeOpen, client: Connected) -> Checked<ConsumeRequest> {
    let queue = match open.exclusive && open.queue.is_empty() {
        // The broker chooses the name.
        true => check::namespace(&open.namespace).map(|()| String::new())?,
        false => check::queue_or_group(&open.namespace, &open.queue, &open.group)?,
    };
    let name_bytes = open.consumer_name.len();
    check::at_most(name_bytes, limits::CONSUMER_NAME_BYTES_MAX, "consumer_name")?;
    // Frames are never delayed to fill them, which satisfies any maximum wait that a client asks for.
    convert::duration(
        open.max_batch_wait.as_ref(),
        limits::BATCH_WAIT_MAX,
        "max_batch_wait",
    )?;
    let lease = open.lease_duration.as_ref();
    let lease_ms = convert::millis(lease, 1..=core::LEASE_MS_MAX, "lease_duration")?;
    let session = match open.session_id.is_empty() {
        true => None,
        false => Some(convert::session_id(&open.session_id, "session_id")?),
    };
    Ok(ConsumeRequest {
        namespace: open.namespace.clone(),
        queue,
        prefetch: prefetch(
            open.prefetch.unwrap_or(limits::PREFETCH_DEFAULT),
            "prefetch",
        )?,
        prefetch_bytes: prefetch_bytes(open.prefetch_bytes, "prefetch_bytes")?,
        key_prefetch: convert::key_prefetch(open.key_prefetch)?,
        priority: priority(open.consumer_priority.unwrap_or_default())?,
        lease: lease_ms.map(Duration::from_millis),
        session,
        auto_ack: open.auto_ack,
        client: client.address,
        consumer_name: open.consumer_name.clone(),
        program: client.program,
        exclusive: open.exclusive,
    })
}

fn priority(asked: i32) -> Checked<i32> {
    let max = core::CONSUMER_PRIORITY_MAX;
    if !(-max..=max).contains(&asked) {
        let must = format!("-{max}..{max}, it is {asked}");
        return Err(Problem::invalid_field("consumer_priority", must));
    }
    Ok(asked)
}

/// The maximum bytes that a consumer may hold; `None` is unlimited.
pub(super) fn prefetch_bytes(asked: Option<u64>, field: &str) -> Checked<Option<u64>> {
    match asked {
        Some(0) => Err(Problem::invalid_field(field, "1 or more, or absent")),
        _ => Ok(asked),
    }
}

/// Validates a requested credit.
pub(super) fn prefetch(asked: u32, field: &str) -> Checked<u32> {
    if !(1..=core::PREFETCH_MAX).contains(&asked) {
        let must = format!("1..{}, it is {asked}", core::PREFETCH_MAX);
        return Err(Problem::invalid_field(field, must));
    }
    Ok(asked)
}
