//! How many copies of its messages one publish may make.

use ticketrail_core::command::PublishRun;
use ticketrail_core::exchange::{MessageHeaders, RouteStep};
use ticketrail_core::outcome::Rejection;
use ticketrail_core::{Destination, QueueId, limits};

use super::headers::DrawnHeaders;
use super::state::Model;

/// What the messages of a publish passed so far.
pub(super) struct Copies {
    /// The place of the publish in its entry.
    place: u32,
    /// Exchanges and queues that they may pass still, each as often as something leads there.
    left: usize,
    /// The message before is of the same run and went the same way.
    pub(super) is_counted: bool,
    /// Why the rest of this run goes nowhere.
    failed: Option<Rejection>,
}

impl Copies {
    pub(super) fn new(place: u32) -> Self {
        Self {
            place,
            left: limits::ROUTE_HOPS_MAX,
            is_counted: false,
            failed: None,
        }
    }

    /// The next message is the first one of a run.
    pub(super) fn begin_run(&mut self) {
        (self.is_counted, self.failed) = (false, None);
    }
}

impl Model {
    /// The queues that get message `k` of a publish, in the order of their ids; none where it is accepted all the same.
    pub(super) fn queues_for(
        &mut self,
        namespace: &str,
        run: &PublishRun,
        k: usize,
        copies: &mut Copies,
    ) -> Result<Vec<QueueId>, Rejection> {
        let unroutable = || Rejection::Unroutable {
            exchange: run.exchange.clone(),
            routing_key: run.routing_key.clone(),
        };
        let extra = run.options.routing.as_deref();
        if run.exchange.is_empty() {
            // A key is a queue's name, and a misspelt one must not be confirmed; version 1 did so.
            let is_filler = run.routing_key.is_empty() || !self.is_careful();
            let queues = self.named_by(namespace, &run.routing_key, extra);
            return match queues.is_empty() && (run.mandatory || !is_filler) {
                true => Err(unroutable()),
                false => Ok(queues.into_iter().collect()),
            };
        }
        let exchange = self.need_exchange(namespace, &run.exchange)?;
        if let Some(rejection) = &copies.failed {
            return Err(rejection.clone());
        }
        let item = u32::try_from(k).expect("a thousand");
        let headers = DrawnHeaders.headers(copies.place, item);
        let route = self.route_with(exchange, &run.routing_key, extra, &headers);
        let steps = match copies.is_counted {
            true => 0,
            false => 1 + extra.map_or(0, |extra| extra.more_keys.len()) + route.steps.len(),
        };
        if steps > copies.left {
            copies.left = 0;
            let limit = limits::ROUTE_HOPS_MAX as u64;
            return Err(Rejection::TooManyCopies { limit });
        }
        copies.left -= steps;
        if let Some(queue) = route.lacks {
            copies.left = 0;
            let namespace = namespace.to_owned();
            let rejection = Rejection::QueueNotFound { namespace, queue };
            copies.failed = Some(rejection.clone());
            return Err(rejection);
        }
        if route.steps.iter().any(|step| step.rule.is_none()) {
            self.reached("sent on to an alternate exchange");
        }
        let queue = |step: &&RouteStep| matches!(step.to, Destination::Queue(_));
        if route.steps.iter().filter(queue).count() > route.queues.len() {
            self.reached("one copy for a queue that many bindings lead to");
        }
        copies.is_counted = !route.saw_headers;
        if run.mandatory && route.queues.is_empty() {
            return Err(unroutable());
        }
        Ok(route.queues.into_iter().collect())
    }
}
