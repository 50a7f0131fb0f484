//! The receipt of a delivery: the token with which a client settles it, on any node.
//!
//! To clients it is opaque bytes. It contains the queue's id, the message's offset, the lease's fencing
//! number, a hash of the queue's name, and a checksum that ties it to this cluster.
//!
//! A client without a login gets a *plain* receipt, whose checksum detects garbage and mix-ups but can be forged. A logged-in user gets a
//! *signed* receipt: since offsets and fences are easy to guess, its checksum depends on that user's key, which never leaves the nodes.

use std::fmt;

use bytes::{BufMut, Bytes, BytesMut};
use siphasher::sip::SipHasher13;
use ticketrail_core::{Fence, Offset, QueueId};
use xxhash_rust::xxh3::xxh3_64_with_seed;

/// The length of a plain receipt, in bytes.
pub const RECEIPT_BYTES: usize = BODY_BYTES + 4;
/// The length of a signed receipt, in bytes. With a shorter signature, a client could try all values on a stream during one long lease.
pub const SIGNED_RECEIPT_BYTES: usize = BODY_BYTES + 8;
const BODY_BYTES: usize = 1 + 3 * 8 + 4;
/// The first byte of a receipt says whether it is plain or signed.
const PLAIN: u8 = 1;
const SIGNED: u8 = 2;

/// The contents of a receipt.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Receipt {
    /// The queue's id, which changes if the queue is deleted and created again.
    pub queue: QueueId,
    /// The message's offset in the queue.
    pub offset: Offset,
    /// The lease's fencing number.
    pub fence: Fence,
    /// The [`queue_tag`] of the queue. Distinguishes a receipt for another queue from one for a deleted queue of the same name.
    pub queue_tag: u32,
}

/// Signs the receipts of one user in one cluster.
#[derive(Clone, Copy)]
pub struct ReceiptKey(u128);

/// Not a receipt of this cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("not a receipt of this cluster")]
pub struct BadReceipt;

/// A hash of a queue's namespace and name. It stays the same if the queue is deleted and created again.
#[must_use]
pub fn queue_tag(namespace: &str, queue: &str) -> u32 {
    let mut text = Vec::with_capacity(namespace.len() + 1 + queue.len());
    text.extend_from_slice(namespace.as_bytes());
    text.push(0); // in no name
    text.extend_from_slice(queue.as_bytes());
    xxh3_64_with_seed(&text, 0) as u32
}

/// A receipt in the 16 bytes of a UUID, without its queue: 44 bits each of its offset and its fence, and 40 of its checksum. With the
/// queue and the user, a node can make the receipt again, and compare.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ShortReceipt(pub u128);

impl ShortReceipt {
    const NUMBER: u64 = (1 << 44) - 1;

    /// Shortens the bytes of a receipt, without checking them.
    #[must_use]
    pub fn of(receipt: &[u8]) -> Option<Self> {
        let Receipt { offset, fence, .. } = Receipt::of(receipt.first_chunk()?);
        let check = xxh3_64_with_seed(receipt, 0) >> 24;
        let [offset, fence] = [offset.0, fence.0].map(|it| u128::from(it & Self::NUMBER));
        Some(Self(u128::from(check) << 88 | offset << 44 | fence))
    }

    /// The offset and the fence that it names.
    #[must_use]
    pub fn lease(self) -> (Offset, Fence) {
        let number = |shift: u32| (self.0 >> shift) as u64 & Self::NUMBER;
        (Offset(number(44)), Fence(number(0)))
    }
}

impl ReceiptKey {
    /// Derives the key from the user's key and the cluster id, so that a restored cluster with the same users refuses the old receipts.
    #[must_use]
    pub fn new(cluster_id: u128, user_key: u128) -> Self {
        Self(cluster_id ^ user_key)
    }

    /// The signature of these bytes.
    #[must_use]
    pub fn sign(self, body: &[u8]) -> u64 {
        SipHasher13::new_with_keys((self.0 >> 64) as u64, self.0 as u64).hash(body)
    }
}

impl fmt::Debug for ReceiptKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("ReceiptKey(..)")
    }
}

impl Receipt {
    /// Appends the receipt's [`RECEIPT_BYTES`] bytes.
    pub fn encode_into(&self, cluster_id: u128, out: &mut impl BufMut) {
        let body = self.body(PLAIN);
        out.put_slice(&body);
        out.put_u32(check(cluster_id, &body));
    }

    /// Appends the [`SIGNED_RECEIPT_BYTES`] bytes of a receipt that is good for one user.
    pub fn sign_into(&self, key: ReceiptKey, out: &mut impl BufMut) {
        let body = self.body(SIGNED);
        out.put_slice(&body);
        out.put_u64(key.sign(&body));
    }

    /// The queue that these bytes name, without checking them.
    #[must_use]
    pub fn queue_in(receipt: &[u8]) -> Option<QueueId> {
        Some(Self::of(receipt.first_chunk()?).queue)
    }

    /// The receipt's bytes.
    #[must_use]
    pub fn encode(&self, cluster_id: u128) -> Bytes {
        let mut out = BytesMut::with_capacity(RECEIPT_BYTES);
        self.encode_into(cluster_id, &mut out);
        out.freeze()
    }

    /// Reads a plain receipt.
    ///
    /// # Errors
    /// When the bytes are not a plain receipt that this cluster made.
    pub fn decode(cluster_id: u128, receipt: &[u8]) -> Result<Self, BadReceipt> {
        let (body, found) = receipt
            .split_first_chunk::<BODY_BYTES>()
            .ok_or(BadReceipt)?;
        let found = u32::from_be_bytes(found.try_into().map_err(|_| BadReceipt)?);
        let is_good = body[0] == PLAIN && check(cluster_id, body) == found;
        is_good.then(|| Self::of(body)).ok_or(BadReceipt)
    }

    /// Reads a signed receipt.
    ///
    /// # Errors
    /// When the bytes are not a receipt that was signed with this key.
    pub fn decode_signed(key: ReceiptKey, receipt: &[u8]) -> Result<Self, BadReceipt> {
        let (body, found) = receipt
            .split_first_chunk::<BODY_BYTES>()
            .ok_or(BadReceipt)?;
        let found = u64::from_be_bytes(found.try_into().map_err(|_| BadReceipt)?);
        let is_good = body[0] == SIGNED && key.sign(body) == found;
        is_good.then(|| Self::of(body)).ok_or(BadReceipt)
    }

    fn body(&self, form: u8) -> [u8; BODY_BYTES] {
        let mut body = [form; BODY_BYTES];
        body[1..9].copy_from_slice(&self.queue.0.to_be_bytes());
        body[9..17].copy_from_slice(&self.offset.0.to_be_bytes());
        body[17..25].copy_from_slice(&self.fence.0.to_be_bytes());
        body[25..].copy_from_slice(&self.queue_tag.to_be_bytes());
        body
    }

    fn of(body: &[u8; BODY_BYTES]) -> Self {
        let number = |at: usize| {
            u64::from_be_bytes(
                body[at..at + 8]
                    .try_into()
                    .expect("eight bytes are eight bytes"),
            )
        };
        let tag = body[25..].try_into().expect("four bytes are four bytes");
        Self {
            queue: QueueId(number(1)),
            offset: Offset(number(9)),
            fence: Fence(number(17)),
            queue_tag: u32::from_be_bytes(tag),
        }
    }
}

fn check(cluster_id: u128, body: &[u8]) -> u32 {
    let seed = (cluster_id >> 64) as u64 ^ cluster_id as u64;
    xxh3_64_with_seed(body, seed) as u32
}

#[cfg(test)]
mod tests {
    use super::*;

    const CLUSTER: u128 = 0x0123_4567_89ab_cdef_0011_2233_4455_6677;

    fn receipt() -> Receipt {
        Receipt {
            queue: QueueId(7),
            offset: Offset(1 << 40),
            fence: Fence(u64::MAX),
            queue_tag: queue_tag("default", "orders"),
        }
    }

    #[test]
    fn a_receipt_reads_back() {
        let bytes = receipt().encode(CLUSTER);
        assert_eq!(bytes.len(), RECEIPT_BYTES);
        assert_eq!(Receipt::decode(CLUSTER, &bytes), Ok(receipt()));
    }

    #[test]
    fn every_flipped_bit_and_every_other_length_is_refused() {
        let bytes = receipt().encode(CLUSTER);
        for bit in 0..bytes.len() * 8 {
            let mut bad = bytes.to_vec();
            bad[bit / 8] ^= 1 << (bit % 8);
            assert_eq!(Receipt::decode(CLUSTER, &bad), Err(BadReceipt), "bit {bit}");
        }
        for length in 0..bytes.len() {
            assert_eq!(Receipt::decode(CLUSTER, &bytes[..length]), Err(BadReceipt));
        }
    }

    #[test]
    fn a_receipt_of_another_cluster_is_refused() {
        let bytes = receipt().encode(CLUSTER);
        assert_eq!(Receipt::decode(CLUSTER + 1, &bytes), Err(BadReceipt));
    }

    #[test]
    fn a_signed_receipt_is_good_for_its_user_and_its_cluster_alone() {
        let key = ReceiptKey::new(CLUSTER, 7);
        let mut bytes = BytesMut::new();
        receipt().sign_into(key, &mut bytes);
        assert_eq!(bytes.len(), SIGNED_RECEIPT_BYTES);
        assert_eq!(Receipt::decode_signed(key, &bytes), Ok(receipt()));
        for other in [ReceiptKey::new(CLUSTER, 8), ReceiptKey::new(CLUSTER + 1, 7)] {
            assert_eq!(Receipt::decode_signed(other, &bytes), Err(BadReceipt));
        }
        assert_eq!(Receipt::decode(CLUSTER, &bytes), Err(BadReceipt));
        let plain = receipt().encode(CLUSTER);
        assert_eq!(Receipt::decode_signed(key, &plain), Err(BadReceipt));
        for bit in 0..bytes.len() * 8 {
            let mut bad = bytes.to_vec();
            bad[bit / 8] ^= 1 << (bit % 8);
            let read = Receipt::decode_signed(key, &bad);
            assert_eq!(read, Err(BadReceipt), "bit {bit}");
        }
        assert_eq!(format!("{key:?}"), "ReceiptKey(..)");
    }

    #[test]
    fn names_of_other_queues_have_other_tags() {
        assert_ne!(queue_tag("a", "bc"), queue_tag("ab", "c"));
        assert_eq!(queue_tag("default", "orders"), receipt().queue_tag);
    }
}
