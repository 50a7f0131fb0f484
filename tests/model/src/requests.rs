//! Requests to publish that come again.

use ticketrail_core::command::{Publish, PublishRequest};
use ticketrail_core::limits;
use ticketrail_core::outcome::{AcceptedRange, Outcome, Rejection};

use super::state::{Model, Request};
use super::{Answer, normal::invalid};

/// Only what stands for itself is known again as a whole.
pub(super) fn check_request(c: &Publish) -> Result<(), Rejection> {
    let is_alone = c.atomic && c.producer.is_none() && c.takes.is_none();
    match c.request.is_some() && !is_alone {
        true => Err(invalid("request")),
        false => Ok(()),
    }
}

impl Model {
    /// The answer to a request that was stored before; none where it is new.
    pub(super) fn asked_before(
        &mut self,
        namespace: &str,
        request: PublishRequest,
    ) -> Option<Answer> {
        // One that was stored before the namespace was made belongs to another one that had its name.
        let made = self.namespaces_made.get(namespace).copied();
        let is_same = |r: &&Request| r.id == request.id && made.is_none_or(|made| r.at >= made);
        let known = self.requests.iter().rev().find(is_same);
        // Where wall time has reached its end, a request is over as soon as it is stored.
        let known = known.filter(|request| self.wall_now < request.ends);
        let Some(known) = known.cloned() else {
            if self.requests.len() < limits::REQUESTS_MAX {
                return None;
            }
            let (what, limit) = ("requests", limits::REQUESTS_MAX as u64);
            return Some(Err(Rejection::TooMany { what, limit }));
        };
        if known.digest != request.digest {
            return Some(Err(Rejection::RequestReused));
        }
        self.reached("request to publish that came again");
        let again = known.accepted.into_iter().map(|range| AcceptedRange {
            duplicate: true,
            ..range
        });
        Some(Ok(Outcome::Published {
            accepted: again.collect(),
            refused: Vec::new(),
        }))
    }

    pub(super) fn remember_request(&mut self, request: PublishRequest, answer: &Outcome) {
        let Outcome::Published { accepted, .. } = answer else {
            unreachable!("it was published");
        };
        self.requests.push(Request {
            id: request.id,
            digest: request.digest,
            at: self.wall_now,
            ends: self.wall_now.plus_ms(limits::REQUEST_MEMORY_MS),
            accepted: accepted.clone(),
        });
    }

    /// After an outage the time of all that were known begins anew.
    pub(super) fn spare_requests(&mut self) {
        for request in &mut self.requests {
            request.ends = self.wall_now.plus_ms(limits::REQUEST_MEMORY_MS);
        }
        if !self.requests.is_empty() {
            self.reached("request to publish outlasts an outage");
        }
    }

    pub(super) fn forget_requests(&mut self) {
        let now = self.wall_now;
        let before = self.requests.len();
        self.requests.retain(|request| now < request.ends);
        if self.requests.len() < before {
            self.reached("request to publish forgotten");
        }
    }
}
