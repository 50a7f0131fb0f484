//! At most once: a batch is acknowledged before it is delivered.

use ticketrail_core::Fence;
use ticketrail_core::command::{SettleKind, SettleRange};
use ticketrail_proto::error::Problem;
use tokio::time::Instant;

use super::AttachmentHandle;
use super::detach::DETACH_MAX;
use crate::consuming::deliver::Delivery;
use crate::log::route::Urgency;

/// Acknowledges a batch before it is delivered. Returns the deliveries that were still leased.
pub(super) async fn acknowledge(
    handle: AttachmentHandle,
    batch: Vec<Delivery>,
) -> Result<Vec<Delivery>, Problem> {
    let ranges = ranges(&batch, SettleKind::Ack);
    let deadline = Instant::now() + DETACH_MAX;
    let settled = handle.settle(ranges, Urgency::Now, deadline).await?;
    let refused = |delivery: &Delivery| {
        settled.exceptions.iter().any(|exception| {
            let first = exception.first_offset.0;
            (first..first + u64::from(exception.count)).contains(&delivery.offset.0)
        })
    };
    Ok(batch
        .into_iter()
        .filter(|delivery| !refused(delivery))
        .collect())
}

/// Joins neighbouring deliveries into ranges.
fn ranges(batch: &[Delivery], kind: SettleKind) -> Vec<SettleRange> {
    let mut ranges: Vec<SettleRange> = Vec::new();
    for delivery in batch {
        match ranges.last_mut() {
            Some(last)
                if last.first_offset.plus(u64::from(last.count)) == delivery.offset
                    && last.first_fence.0 + u64::from(last.count) == delivery.fence.0 =>
            {
                last.count += 1;
            }
            _ => ranges.push(SettleRange {
                queue: delivery.queue,
                first_offset: delivery.offset,
                count: 1,
                first_fence: Fence(delivery.fence.0),
                kind,
                reason: None,
            }),
        }
    }
    ranges
}
