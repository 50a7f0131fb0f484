//! Amazon's bounds, and those of this crate.

use std::ops::RangeInclusive;
use std::time::Duration;

use ticketrail_gateway::limits::{CALL_TIME_MAX, HTTP_BODY_WAIT_MAX};

/// The size of a message with its attributes, and of all messages of a batch.
pub(crate) const MESSAGE_BYTES_MAX: u32 = 1 << 20;
/// The entries of a batch, and the messages of one answer.
pub(crate) const BATCH_ENTRIES_MAX: u32 = 10;
/// The length of a queue's name, and of the id of an entry.
pub(crate) const NAME_BYTES_MAX: usize = 80;
/// The attributes that a sender may give a message.
pub(crate) const MESSAGE_ATTRIBUTES_MAX: usize = 10;
/// The length of an attribute's name, and of its type. Amazon allows one more than a header has room for.
pub(crate) const ATTRIBUTE_NAME_BYTES_MAX: usize = ticketrail_broker::limits::HEADER_KEY_BYTES_MAX;
/// The significant digits of a `Number`.
pub(crate) const NUMBER_DIGITS_MAX: usize = 38;
/// The length of the id of a group, a deduplication or a receive attempt.
pub(crate) const ID_BYTES_MAX: usize = 128;
/// The length of `AWSTraceHeader`.
pub(crate) const TRACE_HEADER_BYTES_MAX: usize = 1_024;

pub(crate) const DELAY_SECONDS: RangeInclusive<u32> = 0..=900;
pub(crate) const VISIBILITY_SECONDS: RangeInclusive<u32> = 0..=43_200;
pub(crate) const WAIT_SECONDS: RangeInclusive<u32> = 0..=20;
pub(crate) const RETENTION_SECONDS: RangeInclusive<u32> = 60..=1_209_600;
pub(crate) const KEY_REUSE_SECONDS: RangeInclusive<u32> = 60..=86_400;
pub(crate) const MAXIMUM_MESSAGE_SIZE: RangeInclusive<u32> = 1_024..=MESSAGE_BYTES_MAX;
pub(crate) const RECEIVE_COUNT: RangeInclusive<u32> = 1..=1_000;
pub(crate) const MOVES_PER_SECOND: RangeInclusive<u32> = 1..=500;

/// The queues that a `RedriveAllowPolicy` names.
pub(crate) const ALLOWED_SOURCES_MAX: usize = 10;
/// The queues on one page.
pub(crate) const LISTED_QUEUES_MAX: u32 = 1_000;
/// The move tasks in one answer.
pub(crate) const LISTED_MOVES_MAX: u32 = 10;
/// The tags of a queue, and the characters of each.
pub(crate) const TAGS_MAX: usize = 50;
pub(crate) const TAG_KEY_CHARS_MAX: usize = 128;
pub(crate) const TAG_VALUE_CHARS_MAX: usize = 256;

/// A topic's `MaximumMessageSize`, which bounds a message and a batch, and its default.
pub(crate) const TOPIC_MESSAGE_BYTES: RangeInclusive<usize> = 1_024..=MESSAGE_BYTES_MAX as usize;
pub(crate) const TOPIC_MESSAGE_BYTES_DEFAULT: usize = 256 << 10;
/// The characters of a `Subject` or a `DisplayName`.
pub(crate) const SUBJECT_CHARS_MAX: usize = 100;
/// The topics or subscriptions on one page.
pub(crate) const SNS_PAGE_ITEMS: u32 = 100;
/// How often a change of a subscription is tried while others interfere.
pub(crate) const SUBSCRIPTION_TRIES_MAX: usize = 100;
/// How many of a topic's bindings a publish reads to note the forms of their subscriptions. Each takes 8 bytes of the message.
pub(crate) const BINDINGS_NOTED_MAX: usize = 256;
/// The bindings that are read under one lock of the state. It is more than a subscription has during a change.
pub(crate) const BINDINGS_READ_TOGETHER: usize = 512;
/// The bindings that one request creates or deletes at a time.
pub(crate) const BINDINGS_CHANGED_TOGETHER: usize = 32;

/// The size of a request's line and headers.
pub(crate) const HEAD_BYTES_MAX: usize = 64 << 10;
/// The size of a request's body. JSON may spell a byte of a message with six.
pub(crate) const BODY_BYTES_MAX: usize = 7 * MESSAGE_BYTES_MAX as usize;
/// The values in a request, and how deeply they nest. These bound the memory that a parsed request takes beyond its bytes.
pub(crate) const VALUES_MAX: usize = 4_096;
pub(crate) const DEPTH_MAX: usize = 12;
/// The characters of a client's value that an error repeats.
pub(crate) const QUOTED_CHARS_MAX: usize = 300;

/// How far the time of a signature may be from this node's clock, and how long a presigned URL may work, in seconds as at Amazon.
pub(crate) const CLOCK_SKEW_S_MAX: i64 = 15 * 60;
pub(crate) const PRESIGNED_S_MAX: i64 = 7 * 24 * 60 * 60;
/// The region of a signature, which ARNs repeat.
pub(crate) const REGION_BYTES_MAX: usize = 64;

/// How long a request is tried again for lack of a leader or of capacity. An SDK tries only three times, within a few seconds.
pub(crate) const PATIENCE: Duration = Duration::from_secs(10);
/// The time for an operation, or what a long poll has beyond its wait. Some SDKs give up after 30 s.
pub(crate) const OPERATION_TIME_MAX: Duration = Duration::from_secs(20);
pub(crate) const AFTER_WAIT_MAX: Duration = Duration::from_secs(8);

/// The lease of a receive with a visibility of 0. It runs out only if the node fails before it has ended it.
pub(crate) const BRIEF_LEASE_SECONDS: u32 = 5;
/// A long poll with an attempt id ends after this many turns in vain: the cluster may remember that the attempt got nothing.
pub(crate) const VAIN_TURNS_MAX: u32 = 3;

const _: () = {
    let long_poll = *WAIT_SECONDS.end() as u64 + AFTER_WAIT_MAX.as_secs();
    assert!(
        OPERATION_TIME_MAX.as_secs() <= long_poll
            && PATIENCE.as_secs() < OPERATION_TIME_MAX.as_secs()
    );
    assert!(HTTP_BODY_WAIT_MAX.as_secs() + long_poll < CALL_TIME_MAX.as_secs());
};
