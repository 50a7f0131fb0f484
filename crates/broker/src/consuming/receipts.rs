//! Receipts, on any protocol: each delivery goes out with one, and its user settles by it, on any node.

use bytes::{Bytes, BytesMut};
use ticketrail_proto::receipt::{Receipt, ReceiptKey, SIGNED_RECEIPT_BYTES, queue_tag};

use super::deliver::Delivery;
use crate::input::namespace::namespace_or_default;

/// Makes the receipts of one queue's deliveries to one user.
#[derive(Clone, Copy, Debug)]
pub struct Receipts {
    cluster_id: u128,
    /// None without a login.
    key: Option<ReceiptKey>,
    pub(crate) queue_tag: u32,
}

impl Receipts {
    /// For deliveries of a queue to the user with this key, or to a client without a login. An empty namespace is the default one.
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
        // One buffer for the receipts of all.
        let mut receipts = BytesMut::with_capacity(deliveries.len() * SIGNED_RECEIPT_BYTES);
        deliveries.into_iter().map(move |delivery| {
            let receipt = Receipt {
                queue: delivery.queue,
                offset: delivery.offset,
                fence: delivery.fence,
                queue_tag: self.queue_tag,
            };
            match self.key {
                Some(key) => receipt.sign_into(key, &mut receipts),
                None => receipt.encode_into(self.cluster_id, &mut receipts),
            }
            (delivery, receipts.split().freeze())
        })
    }
}
