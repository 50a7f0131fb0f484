//! The state machine knows a key and a deduplication id only by its hash. Hashes are stored, so these functions never change.

use ticketrail_core::{DeduplicationHash, KeyHash};
use xxhash_rust::xxh3::{xxh3_64, xxh3_128};

/// The hash of a `group_key`; none of an empty one.
pub(crate) fn key_hash(key: &str) -> Option<KeyHash> {
    (!key.is_empty()).then(|| KeyHash::new(xxh3_64(key.as_bytes())))
}

/// The hash of a `deduplication_id`; none of an empty one.
pub(crate) fn deduplication_hash(id: &str) -> Option<DeduplicationHash> {
    (!id.is_empty()).then(|| DeduplicationHash::new(xxh3_128(id.as_bytes())))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hashes_stay_as_they_were_stored() {
        assert_eq!((key_hash(""), deduplication_hash("")), (None, None));
        let key = key_hash("abc").map(KeyHash::get);
        assert_eq!(key, Some(0x78af_5f94_892f_3950));
        let id = deduplication_hash("abc").map(DeduplicationHash::get);
        assert_eq!(id, Some(0x06b0_5ab6_733a_6185_78af_5f94_892f_3950));
    }
}
