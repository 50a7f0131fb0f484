//! The layers below [`crate::Consumer`], [`crate::Publisher`] and receipts, for the simulator and for tests.
//!
//! They guarantee neither per-key ordering nor a graceful shutdown, so the test `architecture` forbids them in production code.

use ticketrail_core::Position;
use ticketrail_core::command::SettleRange;
use ticketrail_proto::error::Problem;
use ticketrail_proto::v1;
use tokio::time::Instant;

use crate::broker::AuthorizedBroker;
pub use crate::consuming::attachment::{
    Attachment, AttachmentEnd, AttachmentEvent, AttachmentHandle,
};
pub use crate::consuming::deliver::{Deliveries, Delivery};
pub use crate::consuming::reasons::FailureReasons;
pub use crate::consuming::receipts::Receipts;
use crate::consuming::requests::{ClientInfo, ConsumeRequest, ConsumerOptions, ReceiveRequest};
pub use crate::consuming::settle::Settled;
use crate::log::route::Urgency;
pub use crate::publishing::pipeline::Pipeline;

/// Attaches a consumer. A session that does not exist is created.
pub async fn attach(
    broker: &AuthorizedBroker,
    open: v1::ConsumeOpen,
    deadline: Instant,
) -> Result<Attachment, Problem> {
    let request = ConsumeRequest::new(&open, ConsumerOptions::default(), ClientInfo::default())?;
    broker.attach(request, deadline).await
}

/// Receives messages with their leases in place of receipts.
pub async fn lease(
    broker: &AuthorizedBroker,
    request: v1::ReceiveRequest,
    deadline: Instant,
) -> Result<(Option<Position>, Deliveries), Problem> {
    let request = ReceiveRequest::new(&request, ClientInfo::default())?;
    broker.lease(request, deadline).await
}

/// Settles leases without their receipts.
pub async fn settle_leases(
    broker: &AuthorizedBroker,
    ranges: Vec<SettleRange>,
    reasons: &FailureReasons,
    urgency: Urgency,
    deadline: Instant,
) -> Result<Settled, Problem> {
    broker
        .settle_leases(ranges, reasons, urgency, deadline)
        .await
}
