//! The memory of an answer whose size depends on the state. It counts against the node's budget until the answer has been sent.

use std::sync::Arc;

use bytes::Bytes;
use http::StatusCode;
use ticketrail_broker::{Admission, Problem, Share};
use tokio::time::Instant;

use super::answer::{self, Answer};
use super::limits::{GROWTH_WAIT_MAX, LIST_BYTES_MAX};
use super::request::Request;

pub(super) struct AnswerMemory {
    admission: Arc<Admission>,
    shares: Vec<Share>,
    bytes: usize,
}

struct Body {
    json: String,
    _shares: Vec<Share>,
}

impl AnswerMemory {
    pub(super) async fn new(request: &Request<'_>) -> Result<Self, Problem> {
        let admission = Arc::clone(request.broker.admission());
        let first = admission.answer(request.deadline).await?;
        Ok(Self {
            admission,
            shares: vec![first],
            bytes: 0,
        })
    }

    /// Makes room for more bytes. Returns `false` if the answer would exceed its bound.
    pub(super) async fn grow(&mut self, bytes: usize) -> Result<bool, Problem> {
        self.bytes += bytes;
        if self.bytes > LIST_BYTES_MAX as usize {
            return Ok(false);
        }
        while self.bytes > self.shares.iter().map(Share::amount).sum::<usize>() {
            let soon = Instant::now() + GROWTH_WAIT_MAX;
            let share = self.admission.answer(soon).await?;
            self.shares.push(share);
        }
        Ok(true)
    }

    pub(super) fn answer(self, json: String) -> Answer {
        let (mut shares, mut left) = (self.shares, json.len());
        for share in &mut shares {
            share.shrink_to(left);
            left -= share.amount();
        }
        let body = Body {
            json,
            _shares: shares,
        };
        answer::with_status(StatusCode::OK, Bytes::from_owner(body))
    }
}

impl AsRef<[u8]> for Body {
    fn as_ref(&self) -> &[u8] {
        self.json.as_bytes()
    }
}
