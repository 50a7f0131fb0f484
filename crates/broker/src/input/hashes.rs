//! The state machine knows a key and a deduplication id only by its hash. Hashes are stored, so these functions never change.

use std::hash::Hasher;

use siphasher::sip128::{Hasher128, SipHasher13};
use ticketrail_core::{DeduplicationHash, KeyHash};
use xxhash_rust::xxh3::{xxh3_64, xxh3_128};

/// The hash of an ordering key; `None` if the key is empty.
pub(crate) fn key_hash(key: impl AsRef<[u8]>) -> Option<KeyHash> {
    let key = key.as_ref();
    (!key.is_empty()).then(|| KeyHash::new(xxh3_64(key)))
}

/// The hash of a `deduplication_id`; `None` if the id is empty.
pub(crate) fn deduplication_hash(id: &str) -> Option<DeduplicationHash> {
    (!id.is_empty()).then(|| DeduplicationHash::new(xxh3_128(id.as_bytes())))
}

/// Hashes a client's id with its user's secret key. Other users cannot produce the same hash, so they can neither get this user's answer
/// nor turn this user's request into a duplicate.
pub(crate) fn hash_of_user(user_key: u128, namespace: &str, id: &[u8]) -> u128 {
    let mut hash = SipHasher13::new_with_keys((user_key >> 64) as u64, user_key as u64);
    hash.write(&(namespace.len() as u64).to_le_bytes());
    hash.write(namespace.as_bytes());
    hash.write(id);
    hash.finish128().into()
}

/// The attempt id of a user's `Receive`. It begins with 0xff, which is not UTF-8. So an anonymous client cannot send it, even after seeing
/// it in a list of leases.
pub(crate) fn attempt_of_user(user_key: u128, attempt: &[u8]) -> Vec<u8> {
    let hash = hash_of_user(user_key, "", attempt).to_be_bytes();
    [[0xff].as_slice(), hash.as_slice()].concat()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_same_id_is_another_one_for_another_user() {
        assert_ne!(hash_of_user(1, "shop", b"a"), hash_of_user(2, "shop", b"a"));
        assert_ne!(hash_of_user(1, "shop", b"a"), hash_of_user(1, "sho", b"pa"));
        let attempt = attempt_of_user(1, b"a");
        assert_eq!(attempt, attempt_of_user(1, b"a"));
        assert!(String::from_utf8(attempt).is_err());
    }

    #[test]
    fn hashes_stay_as_they_were_stored() {
        assert_eq!((key_hash(""), deduplication_hash("")), (None, None));
        let key = key_hash("abc").map(KeyHash::get);
        assert_eq!(key, Some(0x78af_5f94_892f_3950));
        let id = deduplication_hash("abc").map(DeduplicationHash::get);
        assert_eq!(id, Some(0x06b0_5ab6_733a_6185_78af_5f94_892f_3950));
    }
}
