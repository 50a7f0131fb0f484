//! From a topic's values to the settings of its stream, and back.

use std::collections::BTreeMap;

use ticketrail_broker::StreamShape;
use ticketrail_core::limits::{AGE_MS_MAX, AGE_MS_MIN, TOMBSTONE_RETENTION_MS_DEFAULT};

use super::configs::Configs;
use super::table::{
    CLEANUP_POLICY, COMPACT, DELETE_OLD, MAX_LAG, MIN_LAG, NEVER, RETENTION_BYTES, RETENTION_MS,
    SEGMENT_MS, TOMBSTONE_RETENTION, words,
};

/// The settings that a stream has in its own terms. Each depends only on those before it.
pub(super) const OF_STREAM: [&str; 6] = [
    CLEANUP_POLICY,
    RETENTION_MS,
    RETENTION_BYTES,
    MIN_LAG,
    MAX_LAG,
    TOMBSTONE_RETENTION,
];

/// The values that a topic has in place of the defaults, by name.
pub(super) type OwnValues = BTreeMap<&'static str, String>;

/// Whether `cleanup.policy` has this word.
pub(super) fn has_policy(own: &OwnValues, word: &str) -> bool {
    let policy = own.get(CLEANUP_POLICY).map_or(DELETE_OLD, String::as_str);
    words(policy).any(|it| it == word)
}

/// An own value that is a number from 0 on.
pub(super) fn number(own: &OwnValues, name: &str) -> Option<u64> {
    own.get(name)?.parse().ok()
}

impl Configs {
    /// The stream for a topic with these values. Kafka keeps at least what they say, so a limit that a stream cannot have becomes the next
    /// larger one, or none.
    pub(super) fn shape(self, own: &OwnValues, partitions: u64) -> StreamShape {
        let mut shape = StreamShape {
            partitions,
            compact: has_policy(own, COMPACT),
            ..StreamShape::default()
        };
        if has_policy(own, DELETE_OLD) {
            shape.max_age_ms = match own.contains_key(RETENTION_MS) {
                true => number(own, RETENTION_MS)
                    .map(|it| it.max(AGE_MS_MIN))
                    .filter(|it| *it <= AGE_MS_MAX),
                false => self.default_age_ms,
            };
            let bytes = number(own, RETENTION_BYTES).map(|it| it.max(1));
            match self.is_upgraded {
                true => shape.max_partition_bytes = bytes.filter(|it| *it < i64::MAX as u64),
                false => shape.max_bytes = bytes.and_then(|it| it.checked_mul(partitions)),
            }
        }
        if self.is_upgraded {
            let min_lag = number(own, MIN_LAG).unwrap_or(0).min(AGE_MS_MAX);
            // Kafka compacts only closed segments, so people shorten them to see compaction soon.
            let segment = number(own, SEGMENT_MS).filter(|_| shape.compact);
            let max_lag = number(own, MAX_LAG).into_iter().chain(segment).min();
            shape.min_compaction_lag_ms = Some(min_lag).filter(|it| *it > 0);
            shape.max_compaction_lag_ms = max_lag
                .map(|it| it.max(min_lag))
                .filter(|it| *it <= AGE_MS_MAX);
            shape.tombstone_retention_ms =
                number(own, TOMBSTONE_RETENTION).map(|it| it.clamp(1, AGE_MS_MAX));
        }
        shape
    }

    /// A topic's own values: those that were asked for, unless its stream says otherwise. Other protocols and policies change streams, too.
    pub(super) fn in_force(self, mut own: OwnValues, shape: StreamShape) -> OwnValues {
        let default = self.default_shape(shape.partitions);
        for name in OF_STREAM {
            let actual = value_in(shape, name);
            let is_default = actual == value_in(default, name);
            // Before version 5 these were only labels. They take effect at the topic's next change.
            let is_waiting = is_default
                && !shape.compact
                && [MIN_LAG, MAX_LAG, TOMBSTONE_RETENTION].contains(&name);
            if is_waiting || actual == value_in(self.shape(&own, shape.partitions), name) {
                continue;
            }
            match actual.filter(|_| !is_default) {
                Some(value) => own.insert(name, value),
                None => own.remove(name),
            };
        }
        own
    }
}

/// The value that a stream has for a setting, if that is one [of streams](OF_STREAM).
pub(super) fn value_in(shape: StreamShape, name: &str) -> Option<String> {
    let text = |number: Option<u64>, without: &str| {
        let number = number.and_then(|it| i64::try_from(it).ok());
        number.map_or_else(|| without.to_owned(), |it| it.to_string())
    };
    Some(match name {
        CLEANUP_POLICY if !shape.compact => DELETE_OLD.to_owned(),
        CLEANUP_POLICY if shape.is_only_compacted() => COMPACT.to_owned(),
        CLEANUP_POLICY => format!("{COMPACT},{DELETE_OLD}"),
        RETENTION_MS => text(shape.max_age_ms, "-1"),
        RETENTION_BYTES => {
            let share = shape.max_bytes.map(|it| it.div_ceil(shape.partitions));
            text(shape.max_partition_bytes.or(share), "-1")
        }
        MIN_LAG => text(shape.min_compaction_lag_ms, "0"),
        MAX_LAG => text(shape.max_compaction_lag_ms, NEVER),
        TOMBSTONE_RETENTION => shape
            .tombstone_retention_ms
            .unwrap_or(TOMBSTONE_RETENTION_MS_DEFAULT)
            .to_string(),
        _ => return None,
    })
}
