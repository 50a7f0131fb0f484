//! Produce. Until the broker stores batches, every request is refused.

use std::collections::VecDeque;

use ticketrail_broker::MessageShare;
use ticketrail_proto::error::Problem;

use crate::call::Call;
use crate::error::{Error, Subject};
use crate::wire::{ProduceRequest, ProduceResponse, Request};

/// The answer to a Produce request.
pub(crate) struct Produced {
    /// `None` with `acks=0`.
    pub(crate) response: Option<ProduceResponse>,
    /// Whether the connection takes no further request.
    pub(crate) closes: bool,
    /// The first refusal, for the metrics.
    pub(crate) problem: Option<Problem>,
}

/// The unanswered Produce requests of a connection.
#[derive(Default)]
pub(crate) struct Producing(VecDeque<ProduceRequest>);

impl Producing {
    pub(crate) async fn start(&mut self, _: Call, request: ProduceRequest, _: MessageShare) {
        self.0.push_back(request);
    }

    /// The answer to the oldest request. Cancel-safe.
    pub(crate) async fn next(&mut self) -> Produced {
        let request = self.0.pop_front().expect("a request was started");
        let problem = Problem::not_yet("Produce");
        Produced {
            closes: request.acks == 0,
            response: (request.acks != 0)
                .then(|| request.refuse(&Error::of(&problem, Subject::Writing))),
            problem: Some(problem),
        }
    }
}
