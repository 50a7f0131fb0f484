//! Receipts, for all protocols. Each delivery carries a receipt, with which its user can settle it on any node.

use bytes::{BufMut, Bytes, BytesMut};
use ticketrail_core::{Fence, Offset, QueueId};
use ticketrail_proto::receipt::{Receipt, ReceiptKey, SIGNED_RECEIPT_BYTES, queue_tag};

use super::deliver::Delivery;
use crate::input::namespace::namespace_or_default;

/// Makes the receipts of one queue's deliveries to one user.
#[derive(Clone, Copy, Debug)]
pub struct Receipts {
    cluster_id: u128,
    /// The key that signs the receipts; `None` for a client without a login.
    key: Option<ReceiptKey>,
    pub(crate) queue_tag: u32,
}

impl Receipts {
    /// Creates the receipt builder for one queue and user. `user_key` is `None` without a login. An empty namespace means the default.
    #[must_use]
    pub fn new(cluster_id: u128, user_key: Option<u128>, namespace: &str, queue: &str) -> Self {
        Self {
            cluster_id,
            key: user_key.map(|key| ReceiptKey::new(cluster_id, key)),
            queue_tag: queue_tag(namespace_or_default(namespace), queue),
        }
    }

    /// Pairs each delivery with its receipt.
    pub fn of(&self, deliveries: Vec<Delivery>) -> impl Iterator<Item = (Delivery, Bytes)> {
        // All receipts share one allocation.
        let mut receipts = BytesMut::with_capacity(deliveries.len() * SIGNED_RECEIPT_BYTES);
        deliveries.into_iter().map(move |delivery| {
            self.write(&delivery, &mut receipts);
            (delivery, receipts.split().freeze())
        })
    }

    /// Appends the receipt of a delivery.
    pub(super) fn write(&self, delivery: &Delivery, out: &mut impl BufMut) {
        self.write_lease(delivery.queue, (delivery.offset, delivery.fence), out);
    }

    pub(crate) fn write_lease(
        &self,
        queue: QueueId,
        (offset, fence): (Offset, Fence),
        out: &mut impl BufMut,
    ) {
        let receipt = Receipt {
            queue,
            offset,
            fence,
            queue_tag: self.queue_tag,
        };
        match self.key {
            Some(key) => receipt.sign_into(key, out),
            None => receipt.encode_into(self.cluster_id, out),
        }
    }
}
