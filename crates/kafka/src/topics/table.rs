//! All settings that a topic has on Kafka 3 or 4, and what becomes of each here.

use self::Support::{Harmless, OnlyDefault, Works};
use self::Values::{Boolean, Int, List, Long, OneOf, Policies, Ratio, Version};

pub(super) const CLEANUP_POLICY: &str = "cleanup.policy";
// Its words.
pub(super) const COMPACT: &str = "compact";
pub(super) const DELETE_OLD: &str = "delete";
pub(super) const MIN_LAG: &str = "min.compaction.lag.ms";
pub(super) const MAX_LAG: &str = "max.compaction.lag.ms";
pub(super) const TOMBSTONE_RETENTION: &str = "delete.retention.ms";
pub(super) const SEGMENT_MS: &str = "segment.ms";
pub(super) const RETENTION_MS: &str = "retention.ms";
pub(super) const RETENTION_BYTES: &str = "retention.bytes";
pub(super) const MAX_MESSAGE_BYTES: &str = "max.message.bytes";
pub(super) const TIMESTAMP_TYPE: &str = "message.timestamp.type";
pub(super) const BEFORE_MAX: &str = "message.timestamp.before.max.ms";
pub(super) const AFTER_MAX: &str = "message.timestamp.after.max.ms";
pub(super) const DIFFERENCE_MAX: &str = "message.timestamp.difference.max.ms";
const DOWNCONVERSION: &str = "message.downconversion.enable";
const FORMAT_VERSION: &str = "message.format.version";
/// The settings that Kafka 4 has dropped. They are shown only if they are set.
pub(super) const DROPPED: [&str; 3] = [DIFFERENCE_MAX, DOWNCONVERSION, FORMAT_VERSION];
pub(super) const LOG_APPEND_TIME: &str = "LogAppendTime";
pub(super) const MAX_MESSAGE_BYTES_DEFAULT: usize = 1_048_588;

/// A setting of a topic.
pub(crate) struct Config {
    pub(crate) name: &'static str,
    pub(crate) values: Values,
    pub(super) default: &'static str,
    pub(super) support: Support,
}

/// The values that Kafka takes for a setting.
#[derive(Clone, Copy)]
pub(crate) enum Values {
    Boolean,
    /// The least and the greatest.
    Int(i32, i32),
    /// The least.
    Long(i64),
    Ratio,
    OneOf(&'static [&'static str]),
    List,
    /// A list of `compact`, `delete` or both.
    Policies,
    /// A release of Kafka.
    Version,
}

/// What a setting does here, with the sentence that says so.
#[derive(Clone, Copy)]
pub(super) enum Support {
    Works(&'static str),
    /// It is kept and shown. No program can tell that it has no effect.
    Harmless(&'static str),
    /// Any other value is refused.
    OnlyDefault(&'static str),
}

pub(super) const NEVER: &str = "9223372036854775807";
const CODECS: &[&str] = &["producer", "uncompressed", "gzip", "snappy", "lz4", "zstd"];

const FILES: Support = Harmless("no effect: all topics share the files of one log");
const DURABLE: Support =
    Harmless("no effect: a confirmed record is always on the disks of a majority");
const LEVEL: Support = Harmless("no effect: only producers compress");
const TIERS: Support = Harmless("no effect: it concerns tiered storage");
const THROTTLE: Support = OnlyDefault("replication cannot be throttled for a topic");
const FORMAT: Support = Harmless("no effect: all records have the format of Kafka 0.11 and later");

#[rustfmt::skip]
pub(super) static CONFIGS: &[Config] = &[
    config(CLEANUP_POLICY, Policies, DELETE_OLD, Works("`compact` keeps the last record of each key, and `delete` applies the retention")),
    config("compression.gzip.level", Int(-1, 9), "-1", LEVEL),
    config("compression.lz4.level", Int(1, 17), "9", LEVEL),
    config("compression.type", OneOf(CODECS), "producer", Harmless("no effect: a batch is stored with the codec of its producer")),
    config("compression.zstd.level", Int(-131_072, 22), "3", LEVEL),
    config(TOMBSTONE_RETENTION, Long(0), "86400000", Works("how long a tombstone outlasts the records that it replaces")),
    config("file.delete.delay.ms", Long(0), "60000", FILES),
    config("flush.messages", Long(1), NEVER, DURABLE),
    config("flush.ms", Long(0), NEVER, DURABLE),
    config("follower.replication.throttled.replicas", List, "", THROTTLE),
    config("index.interval.bytes", Int(0, i32::MAX), "4096", FILES),
    config("leader.replication.throttled.replicas", List, "", THROTTLE),
    config("local.retention.bytes", Long(-2), "-2", TIERS),
    config("local.retention.ms", Long(-2), "-2", TIERS),
    config(MAX_LAG, Long(1), NEVER, Works("how long after its arrival a record makes a compaction due")),
    config(MAX_MESSAGE_BYTES, Int(0, i32::MAX), "1048588", Works("the largest batch, as it is sent")),
    config(DOWNCONVERSION, Boolean, "true", FORMAT),
    config(FORMAT_VERSION, Version, "3.0-IV1", FORMAT),
    config(AFTER_MAX, Long(0), NEVER, Works("how far a record's time may be ahead of the node's clock")),
    config(BEFORE_MAX, Long(0), NEVER, Works("how far a record's time may be behind the node's clock")),
    config(DIFFERENCE_MAX, Long(0), NEVER, Works("the default of `message.timestamp.before.max.ms` and `message.timestamp.after.max.ms`")),
    config(TIMESTAMP_TYPE, OneOf(&["CreateTime", LOG_APPEND_TIME]), "CreateTime", Works("whether a record has its producer's time, or that of its arrival")),
    config("min.cleanable.dirty.ratio", Ratio, "0.5", Harmless("no effect: the leader decides when a compaction is worth its work")),
    config(MIN_LAG, Long(0), "0", Works("how long after its arrival a record is safe from compaction")),
    config("min.insync.replicas", Int(1, i32::MAX), "1", DURABLE),
    config("preallocate", Boolean, "false", FILES),
    config("remote.log.copy.disable", Boolean, "false", TIERS),
    config("remote.log.delete.on.disable", Boolean, "false", TIERS),
    config("remote.storage.enable", Boolean, "false", OnlyDefault("tiered storage is not supported")),
    config(RETENTION_BYTES, Long(-1), "-1", Works("the stream's `max_partition_bytes`: what each partition keeps")),
    // `kafka.default_retention` takes the place of this default.
    config(RETENTION_MS, Long(-1), "-1", Works("the stream's `max_age`, counted from a record's arrival")),
    config("segment.bytes", Int(14, i32::MAX), "1073741824", FILES),
    config("segment.index.bytes", Int(4, i32::MAX), "10485760", FILES),
    config("segment.jitter.ms", Long(0), "0", FILES),
    config(SEGMENT_MS, Long(1), "604800000", Works("if a compacted topic sets it, a record makes a compaction due after this time")),
    config("unclean.leader.election.enable", Boolean, "false", DURABLE),
];

const fn config(
    name: &'static str,
    values: Values,
    default: &'static str,
    support: Support,
) -> Config {
    Config {
        name,
        values,
        default,
        support,
    }
}

/// The items of a list.
pub(super) fn words(list: &str) -> impl Iterator<Item = &str> {
    list.split(',').map(str::trim).filter(|it| !it.is_empty())
}

impl Config {
    pub(crate) fn documentation(&self) -> &'static str {
        let (Works(text) | Harmless(text) | OnlyDefault(text)) = self.support;
        text
    }
}

impl Values {
    /// The number of this type in DescribeConfigs.
    pub(crate) fn type_code(self) -> i8 {
        match self {
            Boolean => 1,
            OneOf(_) | Version => 2,
            Int(..) => 3,
            Long(_) => 5,
            Ratio => 6,
            List | Policies => 7,
        }
    }

    /// A value in its usual spelling, or what it must be.
    pub(super) fn read(self, text: &str) -> Result<String, String> {
        let number = |min: i64, max: i64| match text.parse::<i64>() {
            Ok(number) if (min..=max).contains(&number) => Ok(number.to_string()),
            _ => Err(format!("a whole number from {min} to {max}")),
        };
        match self {
            Boolean => OneOf(&["true", "false"]).read(&text.to_ascii_lowercase()),
            Int(min, max) => number(min.into(), max.into()),
            Long(min) => number(min, i64::MAX),
            Ratio if !matches!(text.parse::<f64>(), Ok(0.0..=1.0)) => {
                Err("a number from 0 to 1".into())
            }
            OneOf(words) if !words.contains(&text) => Err(format!("one of {}", words.join(", "))),
            Version if !text.starts_with(|it: char| it.is_ascii_digit()) => {
                Err("a release of Kafka, such as 2.8".into())
            }
            Policies => {
                let mut all: Vec<&str> = words(text).collect();
                all.dedup();
                if all.is_empty() || all.iter().any(|it| ![COMPACT, DELETE_OLD].contains(it)) {
                    return Err(
                        "`compact`, `delete` or both; `retention.ms=-1` keeps all records".into(),
                    );
                }
                // Any further word repeats one of the first two.
                all.truncate(2);
                Ok(all.join(","))
            }
            Ratio | OneOf(_) | List | Version => Ok(text.to_owned()),
        }
    }
}
