//! The table of the settings of work queues, streams and consumer groups. [`Setting`] explains the columns.

use ticketrail_client::{
    DeduplicationMode, KeyFailurePolicy, OverflowPolicy, QueueKind, RejectPolicy,
};

use super::Field::*;
use super::Owner::{Group, Queue, Stream};
use super::{Access, Form, Setting, Word};

/// The [`Access`] to a field of `QueueSettings`.
macro_rules! access {
    ($field:ident) => {
        Access {
            get: |values| values.$field,
            set: |values, value| values.$field = value,
        }
    };
}

/// Every field of `QueueSettings`. For a new one, copy the row of `idle_expiry`.
#[rustfmt::skip]
pub static SETTINGS: &[Setting] = &[
    Setting {
        name: "lease_duration", flag: "--lease", owners: &[Queue, Group], field: Duration(access!(lease_duration)),
        help: "The time that a consumer has to settle or extend a delivery [default for a new queue: 30s]",
        form: form(4, "Lease", "30", "how long a consumer has to settle or extend a delivery"),
        in_policy: true,
        ..BLANK
    },
    Setting {
        name: "max_deliveries", flag: "--max-deliveries", owners: &[Queue, Group], field: CountOrNever(access!(max_deliveries)),
        help: "Stop retrying a message after N failed deliveries: a number, never or default. 0 is the same as never: the message is \
               retried without limit. With 1, a consumer's crash exhausts the retries of all its unsettled messages, so use a prefetch of \
               1 [default for a new queue: 10 with a dead-letter queue, else never]",
        form: form(2, "Delivery limit", "", "0 means no limit"),
        in_policy: true,
        ..BLANK
    },
    Setting {
        name: "dead_letter", flag: "--dead-letter", owners: &[Queue, Group], field: Target,
        off: Some(("--no-dead-letter", "Remove the dead-letter queue or exchange from the settings. Parked messages stay parked")),
        form: form(1, "Dead letters go to", "", ""),
        in_policy: true,
        ..BLANK
    },
    Setting {
        name: "on_reject", flag: "--on-reject", owners: &[Queue, Group], field: Choice(access!(on_reject), "WHAT", ON_REJECT),
        help: "The policy for rejected messages if there is no dead-letter queue [default for a new queue: drop]",
        exports_default: true,
        form: form(3, "A rejected message", "", ""),
        in_policy: true,
        ..BLANK
    },
    Setting {
        name: "on_key_failure", flag: "--on-key-failure", owners: &[Queue, Group], field: Choice(access!(on_key_failure), "WHAT", ON_KEY_FAILURE),
        help: "What happens to an ordering key when its message is rejected or out of retries: see `publish --group-key` [default for a \
            new queue: go-on]",
        form: form(14, "After a permanent failure, the ordering key", "", ""),
        in_policy: true,
        ..BLANK
    },
    Setting {
        name: "deduplication", flag: "--deduplication", owners: &[Queue], field: Choice(access!(deduplication), "HOW LONG", DEDUPLICATION),
        help: "How long the queue remembers the id of `publish --deduplication-id` [default for a new queue: window]",
        form: form(15, "A deduplication id is remembered", "", ""),
        ..BLANK
    },
    Setting {
        name: "deduplication_window", flag: "--deduplication-window", owners: &[Queue, Stream], field: Duration(access!(deduplication_window)),
        help: "The time for which a deduplication id is remembered, from its first message: 20s to 7d [default for a new queue: 5m]",
        form: form(16, "Deduplication window", "300", "from 20 seconds to a week"),
        in_policy: true,
        ..BLANK
    },
    Setting {
        name: "message_ttl", flag: "--message-ttl", owners: &[Queue], field: DurationOrNone(access!(message_ttl)),
        help: "The longest time that a message waits for a consumer, such as 1h, or none. An expired message becomes a dead letter. \
               Without a dead-letter target it is dropped. A change affects only new messages [default for a new queue: none]",
        form: form(5, "Messages expire after", "never", ""),
        in_policy: true,
        ..BLANK
    },
    Setting {
        name: "max_messages", flag: "--max-messages", owners: &[Queue, Stream], field: Count(access!(max_messages)),
        help: "The maximum number of messages in the queue, including those in flight, or none [default for a new queue: none]",
        form: form(7, "Maximum messages", "no limit", ""),
        in_policy: true,
        ..BLANK
    },
    Setting {
        name: "max_bytes", flag: "--max-bytes", owners: &[Queue, Stream], field: Size(access!(max_bytes)),
        help: "The maximum size of all messages in the queue, such as 1GiB, or none [default for a new queue: none]",
        form: form(8, "Maximum bytes", "no limit", ""),
        in_policy: true,
        ..BLANK
    },
    Setting {
        name: "overflow", flag: "--overflow", owners: &[Queue], field: Choice(access!(overflow), "WHAT", OVERFLOW),
        help: "The policy when the queue is full [default for a new queue: reject-publish]",
        form: form(10, "When it is full", "", ""),
        in_policy: true,
        ..BLANK
    },
    Setting {
        name: "messages_per_second", flag: "--rate", owners: &[Queue, Group], field: Rate(access!(messages_per_second)),
        help: "Deliver at most N messages per second, such as 100 or 0.5, or none. Use it to protect a slow system behind the \
               consumers [default for a new queue: none]",
        shown: Some(("delivers", "at most {} messages a second")),
        listed: Some("{}/s"),
        form: form(11, "Deliveries per second", "no limit", ""),
        in_policy: true,
        ..BLANK
    },
    Setting {
        name: "idle_expiry", flag: "--idle-expiry", owners: &[Queue, Group], field: DurationOrNone(access!(idle_expiry)),
        help: "Delete the queue and its ready messages when it has been unused for this long, such as 1h, or none. A queue is in use \
               while it has a consumer, a lease, a delayed message or a pending retry, and while it is paused. Receiving from it, \
               publishing to it by name, creating it again and an arriving dead letter also count as use [default for a new queue: none]",
        group_help: Some("Delete the group when it has been unused for this long, such as 30d, or none [default for a new group: none]"),
        shown: Some(("idle expiry", "deleted after {} without use")),
        listed: Some("idle {} → deleted"),
        form: form(12, "Deleted when unused for", "never", "with all its messages"),
        in_policy: true,
        ..BLANK
    },
    Setting {
        name: "single_active_consumer", flag: "--single-active-consumer", owners: &[Queue, Group], field: Switch(access!(single_active_consumer)),
        help: "Deliver messages to one consumer at a time, in order. Other consumers stand by",
        off: Some(("--no-single-active-consumer", "Deliver messages to all consumers")),
        form: form(13, "One consumer at a time", "", ""),
        ..BLANK
    },
    Setting {
        name: "auto_delete", flag: "--auto-delete", owners: &[Queue], field: Switch(access!(auto_delete)),
        help: "Delete the queue and its messages when its last consumer leaves",
        off: Some(("--no-auto-delete", "Keep the queue when its last consumer leaves")),
        shown: Some(("auto-delete", "deleted when its last consumer leaves")),
        listed: Some("auto-delete"),
        form: form(12, "Deleted when its last consumer leaves", "", "with all its messages"),
        ..BLANK
    },
    Setting {
        name: "max_priority", flag: "--max-priority", owners: &[Queue], field: Count(access!(max_priority)),
        help: "The highest priority, from 4 to 31, or none. A higher priority counts as this one, and one below 4 counts as 4 [default \
               for a new queue: none]",
        shown: Some(("priorities", "4 to {}")),
        form: form(16, "Highest priority", "", "from 4 to 31"),
        ..BLANK
    },
    Setting {
        name: "rabbitmq_rules", flag: "--rabbitmq-rules", owners: &[Queue], field: Switch(access!(rabbitmq_rules)),
        help: "Behave like a queue that an AMQP client declares: limits count only ready messages, and by default there are no \
               priorities, no delivery limit and no retry backoff",
        off: Some(("--no-rabbitmq-rules", "Follow Ticketrail's own rules and defaults")),
        shown: Some(("rules", "RabbitMQ's")),
        form: form(16, "RabbitMQ's rules", "", "as for a queue that an AMQP client declares"),
        ..BLANK
    },
    Setting {
        name: "keep_results", flag: "--keep-results", owners: &[Queue], field: DurationOrNone(access!(keep_results)),
        help: "Remember for this long how each message ended, and its result: 1s to 366d, or none. See `message status` [default for a \
               new queue: none]",
        shown: Some(("results", "kept for {}")),
        form: form(16, "Keeps results for", "not at all", "a day has 86,400"),
        in_policy: true,
        ..BLANK
    },
    Setting {
        name: "delivery_delay", flag: "--delivery-delay", owners: &[Queue], field: DurationOrNone(access!(delivery_delay)),
        help: "Delay each published message for this long, unless it has a delay or a delivery time of its own: 1ms to 366d, or none [default \
               for a new queue: none]",
        shown: Some(("delay", "new messages are ready after {}")),
        listed: Some("delay {}"),
        form: form(16, "Delays new messages by", "no delay", "unless a message has its own delay"),
        ..BLANK
    },
    Setting {
        name: "no_isolation", flag: "--no-isolation", owners: &[Queue, Group], field: Switch(access!(no_isolation)),
        help: "Never deliver a message alone, even if it may have crashed its consumers. A crash then uses up a delivery of all the \
               consumer's messages",
        off: Some(("--isolation", "Deliver a message alone if it may have crashed its consumers")),
        shown: Some(("isolation", "off: no message is delivered alone")),
        form: form(16, "No isolation", "", "never deliver a message alone, even after crashes"),
        ..BLANK
    },
    Setting {
        name: "retry_backoff", flag: "--retry-backoff", owners: &[Queue, Group], field: Backoff,
        form: form(17, "Retry backoff", "", ""),
        in_policy: true,
        ..BLANK
    },
    Setting {
        name: "kind", flag: "--kind", owners: &[Stream], field: Choice(access!(kind), "KIND", KIND),
        help: "The kind of the queue. It cannot be changed later [default: work]",
        ..BLANK
    },
    Setting {
        name: "max_age", flag: "--keep-age", owners: &[Stream], field: DurationOrNone(access!(max_age)),
        help: "A stream keeps each message for this long, such as 7d, or none. Retention deletes its oldest messages as soon as one limit \
               is exceeded, whether its groups have read them or not",
        form: form(6, "Keeps messages for", "no limit", "a day has 86,400, a week 604,800"),
        in_policy: true,
        ..BLANK
    },
    Setting {
        name: "keep_forever", flag: "--keep forever", owners: &[Stream], field: Switch(access!(keep_forever)),
        form: form(9, "Keeps all messages forever", "", ""),
        ..BLANK
    },
    Setting {
        name: "partitions", flag: "--partitions", owners: &[Stream], field: Count(access!(partitions)),
        help: "The number of partitions that Kafka's clients see in a stream: 1 to 10000. It can only grow [default for a new stream: 1]",
        shown: Some(("partitions", "{}")),
        listed: Some("partitions {}"),
        form: form(16, "Partitions", "1", "for Kafka's clients; the number can only grow"),
        ..BLANK
    },
    Setting {
        name: "priority_threshold", flag: "--priority-threshold", owners: &[Queue], field: Count(access!(priority_threshold)),
        help: "Have only two priorities: messages with at least this one, from 5 to 31, come first; or none. --max-priority overrides it \
               [default for a new queue: none]",
        shown: Some(("high priority", "from {}")),
        form: form(16, "Priority threshold", "", "from 5 to 31; leaves only two priorities"),
        ..BLANK
    },
    Setting {
        name: "ignore_keys", flag: "--ignore-keys", owners: &[Queue], field: Switch(access!(ignore_keys)),
        help: "Ordering keys have no effect in this queue. It cannot be changed later",
        off: Some(("--no-ignore-keys", "Deliver the messages of each ordering key in order")),
        shown: Some(("ordering keys", "ignored")),
        form: form(16, "Ignores ordering keys", "", "cannot be changed later"),
        ..BLANK
    },
    Setting {
        name: "drop_expired", flag: "--drop-expired", owners: &[Queue], field: Switch(access!(drop_expired)),
        help: "Drop expired messages, although the queue has a dead-letter target",
        off: Some(("--no-drop-expired", "Send expired messages to the dead-letter target")),
        shown: Some(("expired messages", "dropped")),
        form: form(16, "Drops expired messages", "", "they do not become dead letters"),
        ..BLANK
    },
    Setting {
        name: "compact", flag: "--compact", owners: &[Stream], field: Switch(access!(compact)),
        help: "A stream keeps only the last message of each ordering key, and refuses messages without a key. It needs no retention \
               limit. See `publish --tombstone`",
        off: Some(("--no-compact", "Stop compacting the stream. It then needs a retention limit, or `--keep forever`")),
        shown: Some(("compaction", "on: a later message of its key replaces a message")),
        listed: Some("compacted"),
        form: form(9, "Keeps only the last message of each key", "", "compaction; every message needs an ordering key"),
        ..BLANK
    },
    Setting {
        name: "min_compaction_lag", flag: "--min-compaction-lag", owners: &[Stream], field: DurationOrNone(access!(min_compaction_lag)),
        help: "With --compact, the time for which a new message is safe from compaction, such as 1h, or none [default for a new stream: none]",
        shown: Some(("min compaction lag", "{}")),
        form: form(16, "Compacts no message younger than", "", ""),
        ..BLANK
    },
    Setting {
        name: "max_compaction_lag", flag: "--max-compaction-lag", owners: &[Stream], field: DurationOrNone(access!(max_compaction_lag)),
        help: "With --compact, the longest time from a message's arrival until a compaction is due, such as 1d, or none [default for a \
               new stream: none]",
        shown: Some(("max compaction lag", "{}")),
        form: form(16, "Compacts at the latest after", "no limit", ""),
        ..BLANK
    },
    Setting {
        name: "tombstone_retention", flag: "--tombstone-retention", owners: &[Stream], field: Duration(access!(tombstone_retention)),
        help: "With --compact, the time for which a tombstone outlasts the messages that it replaces [default for a new stream: 1d]",
        shown: Some(("tombstones", "kept for {}")),
        form: form(16, "Keeps tombstones for", "86400", "with compaction"),
        ..BLANK
    },
    Setting {
        name: "max_partition_bytes", flag: "--max-partition-bytes", owners: &[Stream], field: Size(access!(max_partition_bytes)),
        help: "Each partition of a stream keeps this size, such as 1GiB, or none. Its oldest messages beyond that are deleted [default \
               for a new stream: none]",
        form: form(8, "Bytes of each partition", "no limit", ""),
        ..BLANK
    },
];

#[rustfmt::skip]
const ON_REJECT: &[Word] = &[
    Word { number: RejectPolicy::Drop as i32, name: "drop", argument: "drop", label: "is dropped",
           help: "The message is deleted and counted as dropped" },
    Word { number: RejectPolicy::Park as i32, name: "park", argument: "park", label: "stays here, parked",
           help: "The message stays in the queue and is not delivered: see `ticketrail dead`" },
];

#[rustfmt::skip]
const ON_KEY_FAILURE: &[Word] = &[
    Word { number: KeyFailurePolicy::GoOn as i32, name: "go_on", argument: "go-on", label: "continues with its next message",
           help: "The message is handled like one without an ordering key, and the next message of its key is delivered" },
    Word { number: KeyFailurePolicy::Hold as i32, name: "hold", argument: "hold", label: "is blocked until an operator intervenes",
           help: "The message is parked in its place. Its ordering key is blocked until you redrive, edit or delete it: see `ticketrail \
               queue keys`" },
];

#[rustfmt::skip]
const DEDUPLICATION: &[Word] = &[
    Word { number: DeduplicationMode::Window as i32, name: "window", argument: "window", label: "for the window",
           help: "For the --deduplication-window, unless the message is cancelled, deleted or purged" },
    Word { number: DeduplicationMode::UntilDone as i32, name: "until_done", argument: "until-done", label: "until its message is done",
           help: "While the message is ready, delayed or in flight. Not for a stream" },
];

#[rustfmt::skip]
const OVERFLOW: &[Word] = &[
    Word { number: OverflowPolicy::RejectPublish as i32, name: "reject_publish", argument: "reject-publish", label: "it refuses new messages",
           help: "New messages are refused. Producers wait until the queue is no longer full" },
    Word { number: OverflowPolicy::DropHead as i32, name: "drop_head", argument: "drop-head", label: "it drops the oldest",
           help: "The oldest messages are dropped and counted" },
    Word { number: OverflowPolicy::DeadLetterHead as i32, name: "dead_letter_head", argument: "dead-letter-head", label: "it dead-letters the oldest",
           help: "The oldest messages become dead letters" },
];

#[rustfmt::skip]
const KIND: &[Word] = &[
    Word { number: QueueKind::Work as i32, name: "work", argument: "work", label: "",
           help: "Each message goes to one consumer, and is deleted when it is acknowledged" },
    Word { number: QueueKind::Stream as i32, name: "stream", argument: "stream", label: "",
           help: "Messages are kept, and each group gets all of them: see `ticketrail group`" },
];

/// Default values for the fields that a row of `SETTINGS` omits. Every row sets `name`, `flag`, `owners` and `field` itself.
const BLANK: Setting = Setting {
    name: "",
    field: Target,
    owners: &[],
    flag: "",
    help: "",
    group_help: None,
    off: None,
    exports_default: false,
    in_policy: false,
    shown: None,
    listed: None,
    form: None,
};

const fn form(
    order: u8,
    label: &'static str,
    placeholder: &'static str,
    hint: &'static str,
) -> Option<Form> {
    Some(Form {
        order,
        label,
        placeholder,
        hint,
    })
}
