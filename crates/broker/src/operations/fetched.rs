//! The archived messages that a call keeps in memory, so that its answer no longer depends on the bucket.

use std::collections::BTreeMap;

use bytes::Bytes;
use ticketrail_core::BodyRef;
use ticketrail_proto::error::Problem;
use tokio::time::Instant;

use crate::bodies::{Bodies, NotRead};
use crate::runtime::half_way;

/// How much a call fetches before its entry, and again after it.
const BYTES_MAX: usize = 8 << 20;

pub(super) struct Fetched {
    messages: BTreeMap<BodyRef, Bytes>,
    bytes: usize,
    until: Instant,
}

pub(super) enum NotFetched {
    /// The call has fetched as much as it may.
    NoRoom,
    Failed(NotRead),
}

impl Fetched {
    pub(super) fn new(deadline: Instant) -> Self {
        Self {
            messages: BTreeMap::new(),
            bytes: 0,
            until: half_way(deadline),
        }
    }

    /// Gives new room and time, for the messages that the entry took instead of the expected ones.
    pub(super) fn renew(&mut self, deadline: Instant) {
        (self.bytes, self.until) = (0, half_way(deadline));
    }

    pub(super) fn get(&self, body: BodyRef) -> Option<Bytes> {
        self.messages.get(&body).cloned()
    }

    pub(super) async fn add(&mut self, bodies: &Bodies, body: BodyRef) -> Result<(), NotFetched> {
        if self.messages.contains_key(&body) {
            return Ok(());
        }
        if self.bytes >= BYTES_MAX {
            return Err(NotFetched::NoRoom);
        }
        let read = bodies.read(body, 1, self.until).await;
        let message = read.and_then(|entry| entry.message(body));
        // A slice would keep its whole block in memory.
        let message = Bytes::copy_from_slice(&message.map_err(NotFetched::Failed)?);
        self.bytes += message.len();
        self.messages.insert(body, message);
        Ok(())
    }
}

impl NotFetched {
    pub(super) fn into_problem(self) -> Problem {
        let must = "up to 8 MiB of archived messages beside other commands; read them in pages";
        match self {
            Self::NoRoom => Problem::invalid_field("request", must),
            Self::Failed(why) => why.into_problem(),
        }
    }
}
