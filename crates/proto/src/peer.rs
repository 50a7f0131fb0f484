//! Messages between nodes, package `ticketrail.peer.v1`.
#![allow(missing_docs, unreachable_pub, clippy::all)]

tonic::include_proto!("ticketrail.peer.v1");

impl Header {
    /// The newest version of the state machine that the sender's program knows.
    #[must_use]
    pub fn state_version(&self) -> u32 {
        self.state_version_max.max(1)
    }
}
