//! The limits at which a node refuses requests, and a refusal counter for each.

use std::sync::atomic::{AtomicU64, Ordering};

macro_rules! bounds {
    ($($(#[$doc:meta])* $name:ident = $word:literal, $what:literal, $setting:literal;)*) => {
        /// A resource limit of this node. Requests that would exceed it are refused.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        pub enum Bound {
            $($(#[$doc])* $name,)*
        }

        impl Bound {
            /// All bounds.
            pub const ALL: &[Bound] = &[$(Bound::$name,)*];

            /// A stable word, for metrics and for the metadata of a refusal.
            #[must_use]
            pub const fn word(self) -> &'static str {
                match self { $(Bound::$name => $word,)* }
            }

            /// Describes the limited resource, to complete the sentence "this node is over its bound of ...".
            #[must_use]
            pub const fn what(self) -> &'static str {
                match self { $(Bound::$name => $what,)* }
            }

            /// The setting that configures the bound.
            #[must_use]
            pub const fn setting(self) -> &'static str {
                match self { $(Bound::$name => $setting,)* }
            }
        }
    };
}

bounds! {
    /// Bytes of publishes under way on this node.
    PublishBytes = "publish_bytes", "bytes of publishes in flight", "limits.publish_bytes_max";
    /// Bytes of publishes under way on one connection.
    ConnectionBytes = "connection_bytes", "bytes of publishes in flight on one connection", "limits.connection_bytes_max";
    /// Bytes of all other requests under way on this node.
    ReservedBytes = "reserved_bytes", "bytes of requests in flight", "limits.reserved_bytes_max";
    /// Bytes of answers that clients have not read yet. This bound and the next seven are [parts of the memory limit](super::ClientMemory).
    AnswerBytes = "answer_bytes", "bytes of messages in unread responses", "limits.memory_bytes_max";
    /// Bytes of large publishes that are still arriving.
    ArrivingPublishBytes = "arriving_publish_bytes", "bytes of large publishes that are arriving", "limits.memory_bytes_max";
    /// Bytes of other large requests that are still arriving.
    ArrivingCallBytes = "arriving_call_bytes", "bytes of large calls that are arriving", "limits.memory_bytes_max";
    /// Bytes of decoded requests that are much larger than their frames.
    LargeCallBytes = "large_call_bytes", "bytes of large calls in progress", "limits.memory_bytes_max";
    /// The same, of calls that may wait long.
    WaitingCallBytes = "waiting_call_bytes", "bytes of large calls that wait", "limits.memory_bytes_max";
    /// Bytes of requests that may be kept for long.
    HeldBytes = "held_bytes", "bytes of open transactions and blocked requests", "limits.memory_bytes_max";
    /// Bytes that connections have read, and that no other bound counts.
    InputBytes = "input_bytes", "bytes in the input buffers of connections", "limits.memory_bytes_max";
    /// Bytes that connections cannot write yet, and that no other bound counts.
    OutputBytes = "output_bytes", "bytes in the output buffers of connections", "limits.memory_bytes_max";
    /// Memory use, on this node or on any node that replicates the log.
    Memory = "memory", "memory", "limits.memory_bytes_max";
    /// Free disk space, on this node or on any node that replicates the log.
    Disk = "disk", "disk space", "limits.disk_free_bytes_min";
    /// Committed entries that are not applied here yet.
    ApplyLag = "apply_lag", "committed entries that are not applied yet", "limits.apply_lag_entries_max";
    /// Connections of clients.
    Connections = "connections", "connections", "limits.connections_max";
    /// Open publish streams.
    PublishStreams = "publish_streams", "publish streams", "limits.publish_streams_max";
    /// Open consume streams, and AMQP's consumers, sessions for gets, and exclusive queues.
    Consumers = "consumers", "consumers", "limits.consumers_max";
    /// Those of them that use gRPC. Each costs an HTTP/2 window, which is far more than other consumers cost.
    GrpcConsumers = "grpc_consumers", "consume streams of gRPC", "limits.memory_bytes_max";
    /// Open channels of AMQP.
    Channels = "channels", "AMQP channels", "limits.memory_bytes_max";
    /// Calls that wait for messages.
    LongPolls = "long_polls", "calls that wait for messages", "limits.long_polls_max";
}

impl Bound {
    /// Whether the bound is a measured level, which refuses all publishes from when it is reached until it is cleared.
    #[must_use]
    pub const fn is_watermark(self) -> bool {
        matches!(self, Self::Memory | Self::Disk | Self::ApplyLag)
    }
}

/// How often each bound refused, since the start of the process.
#[derive(Debug, Default)]
pub struct RefusalCounts([AtomicU64; Bound::ALL.len()]);

impl RefusalCounts {
    /// How often this bound refused.
    #[must_use]
    pub fn of(&self, bound: Bound) -> u64 {
        self.0[bound as usize].load(Ordering::Relaxed)
    }

    pub(super) fn count(&self, bound: Bound) {
        self.0[bound as usize].fetch_add(1, Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_bound_is_counted_for_itself_and_has_its_own_words() {
        let counts = RefusalCounts::default();
        for (place, bound) in Bound::ALL.iter().enumerate() {
            (0..=place).for_each(|_| counts.count(*bound));
            assert!(
                Bound::ALL[..place]
                    .iter()
                    .all(|other| other.word() != bound.word() && other.what() != bound.what())
            );
        }
        for (place, bound) in Bound::ALL.iter().enumerate() {
            assert_eq!(counts.of(*bound), place as u64 + 1);
        }
    }
}
