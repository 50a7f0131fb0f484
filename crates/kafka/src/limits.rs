//! The limits of this crate, and the constraints between them.

use std::ops::RangeInclusive;
use std::time::Duration;

/// A frame up to this size is read without a login and without a share of a budget. Of a larger one, this much must have arrived
/// before it gets its share, so a length alone takes nothing from other clients.
pub(crate) const FREE_FRAME_BYTES_MAX: usize = 64 << 10;
/// The largest frame, unless the node's limits for messages allow more.
pub(crate) const FRAME_BYTES_MAX: usize = 16 << 20;
/// A larger Produce request is read past and answered, up to the size that librdkafka can be set to send.
pub(crate) const REFUSED_FRAME_BYTES_MAX: usize = 1_000_000_000;
/// What is kept of it, which is all but its records.
pub(crate) const OUTLINE_BYTES_MAX: usize = 256 << 10;
/// How long a connection may go without a request, as on Kafka. Clients close theirs after 9 minutes, or connect again.
pub(crate) const IDLE_MAX: Duration = Duration::from_secs(600);
/// How long a request must have waited unread to count as held up. No client gives a request up sooner.
pub(crate) const HELD_UP_AFTER: Duration = Duration::from_millis(100);
/// How long a connection may go without a request before it has passed the gate.
pub(crate) const IDLE_BEFORE_LOGIN_MAX: Duration = Duration::from_secs(60);

/// The items in all arrays of a request.
pub(crate) const ITEMS_MAX: usize = 1 << 16;
/// A request with up to this many items needs no share of the node's memory.
pub(crate) const FREE_ITEMS_MAX: usize = 256;
/// What an item is taken to need in memory, with its part of the answer.
pub(crate) const ITEM_BYTES: usize = 512;
/// A string is in memory this often: in the frame, in the decoded request, and in the answer.
pub(crate) const STRING_COPIES: usize = 3;
/// Bytes up to this size are copied into an answer. Larger ones are written from where they are.
pub(crate) const COPIED_BYTES_MAX: usize = 2 << 10;
/// An error's text is cut to this length, since it may quote the request.
pub(crate) const ERROR_CHARS_MAX: usize = 600;

/// The unanswered Produce requests of a connection.
pub(crate) const PIPELINED_REQUESTS_MAX: usize = 256;
/// With this many bytes in unanswered Produce requests, a connection reads no further one.
pub(crate) const PIPELINED_BYTES_MAX: usize = 8 << 20;

/// How long a fetch waits for records.
pub(crate) const FETCH_WAIT_MAX: Duration = Duration::from_secs(300);
/// The same for one that holds a share of a budget meanwhile.
pub(crate) const LARGE_FETCH_WAIT_MAX: Duration = Duration::from_secs(1);
/// The session timeouts that members may ask for. Kafka allows 6 s to 30 minutes, unless it is configured otherwise.
pub(crate) const SESSION_TIMEOUTS_MS: RangeInclusive<u32> = 1_000..=1_800_000;
/// The topics of one commit that are on their way to the log at once.
pub(crate) const COMMITS_TOGETHER: usize = 128;
/// The memory that an answer with the positions of several groups may take. The other groups need a request of their own.
pub(crate) const OFFSETS_ANSWER_BYTES_MAX: usize = 32 << 20;
/// The metadata of a position is in memory this often while it is answered: decoded, and in the frame.
pub(crate) const METADATA_COPIES: usize = 2;

/// The length of a topic's name, as on Kafka.
pub(crate) const TOPIC_NAME_BYTES_MAX: usize = 249;
/// The topics of one request that are created, enlarged or deleted at once, so that they share the syncs of the log.
pub(crate) const TOPICS_TOGETHER: usize = 32;
/// The topics that one Metadata request creates. The client asks again for the others.
pub(crate) const AUTO_CREATED_TOPICS_MAX: usize = 100;
/// Before a topic gets this many partitions, those of all topics are counted.
pub(crate) const COUNTED_PARTITIONS_MIN: u64 = 100;
/// The partitions that one answer describes, and so those of all topics.
pub(crate) const DESCRIBED_PARTITIONS_MAX: usize = 1_000_000;
/// What a described partition is taken to need in memory.
pub(crate) const DESCRIBED_PARTITION_BYTES: usize = 64;
/// The topics whose settings one answer shows.
pub(crate) const DESCRIBED_CONFIGS_MAX: usize = 4_000;
/// What the described settings of a topic are taken to need in memory.
pub(crate) const DESCRIBED_CONFIG_BYTES: usize = 16 << 10;
/// The length of the value of a topic's setting.
pub(crate) const CONFIG_VALUE_BYTES_MAX: usize = 64;

/// How long the machine's routes and the addresses of its peer host are not read again.
pub(crate) const NETWORK_FRESH: Duration = Duration::from_secs(10);
/// Timeout for resolving this node's peer host.
pub(crate) const LOOKUP_WAIT_MAX: Duration = Duration::from_secs(1);
/// How long a client must ask for brokers without using one before that is logged.
pub(crate) const STRANDED_AFTER: Duration = Duration::from_secs(10);
/// How often it must ask meanwhile.
pub(crate) const STRANDED_QUESTIONS_MIN: u32 = 5;
/// After a longer pause, a client's questions are counted anew.
pub(crate) const ASKING_PAUSE_MAX: Duration = Duration::from_secs(12);
/// Maximum clients whose questions are counted.
pub(crate) const ASKING_CLIENTS_MAX: u64 = 1_024;
/// Maximum clients whose arrival is awaited after a single question.
pub(crate) const AWAITED_CLIENTS_MAX: usize = 64;
/// The pause between two hints about such clients, which may just be idle.
pub(crate) const ADDRESS_HINT_PAUSE: Duration = Duration::from_secs(600);
/// The pause between two warnings about addresses.
pub(crate) const ADDRESS_LOG_PAUSE: Duration = Duration::from_secs(60);
/// How much of a client id such a warning shows.
pub(crate) const LOGGED_ID_CHARS_MAX: usize = 300;
