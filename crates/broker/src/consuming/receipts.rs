//! Receipts, on any protocol: each delivery goes out with one, and a client settles by it, on any node.

use bytes::{Bytes, BytesMut};
use ticketrail_proto::error::Problem;
use ticketrail_proto::receipt::{RECEIPT_BYTES, Receipt, queue_tag};

use super::deliver::Delivery;
use crate::input::namespace::namespace_or_default;

/// Makes and reads the receipts of one queue's deliveries.
#[derive(Clone, Copy, Debug)]
pub struct Receipts {
    cluster_id: u128,
    queue_tag: u32,
}

/// Reads a receipt of any queue that a client gave in `field`.
///
/// # Errors
/// It is none of this cluster.
pub fn read_receipt(
    cluster_id: u128,
    receipt: &[u8],
    field: impl Fn() -> String,
) -> Result<Receipt, Problem> {
    let must = "the receipt of a delivery, unchanged";
    Receipt::decode(cluster_id, receipt).map_err(|_| Problem::invalid_field(field(), must))
}

impl Receipts {
    /// For deliveries of a queue; an empty namespace is the default one.
    #[must_use]
    pub fn new(cluster_id: u128, namespace: &str, queue: &str) -> Self {
        Self {
            cluster_id,
            queue_tag: queue_tag(namespace_or_default(namespace), queue),
        }
    }

    /// Each delivery with its receipt.
    pub fn of(&self, deliveries: Vec<Delivery>) -> impl Iterator<Item = (Delivery, Bytes)> {
        // One buffer for the receipts of all.
        let mut receipts = BytesMut::with_capacity(deliveries.len() * RECEIPT_BYTES);
        deliveries.into_iter().map(move |delivery| {
            let receipt = Receipt {
                queue: delivery.queue,
                offset: delivery.offset,
                fence: delivery.fence,
                queue_tag: self.queue_tag,
            };
            receipt.encode_into(self.cluster_id, &mut receipts);
            (delivery, receipts.split().freeze())
        })
    }

    /// Reads a receipt that a client gave for this queue, in `field`.
    ///
    /// # Errors
    /// It is none of this cluster, or of another queue.
    pub fn read(&self, receipt: &[u8], field: impl Fn() -> String) -> Result<Receipt, Problem> {
        let receipt = read_receipt(self.cluster_id, receipt, &field)?;
        if receipt.queue_tag != self.queue_tag {
            let must = "the receipt of a delivery of the named queue, it is of another";
            return Err(Problem::invalid_field(field(), must));
        }
        Ok(receipt)
    }
}
