//! Reports each publish, refusal and delivery to the list of clients, the metrics and the traces. Every way into the broker calls these, so
//! no protocol has to.

use std::sync::Arc;
use std::time::SystemTime;

use ticketrail_core::outcome::{AcceptedRange, RefusedItem};
use ticketrail_core::{Position, Rejection, split_group};
use ticketrail_proto::error::{Problem, Reason};
use ticketrail_proto::stored::decode_message;

use super::{AuthorizedBroker, Broker};
use crate::consuming::deliver::Delivery;
use crate::input::message::NewMessage;
use crate::input::names::is_same_name;
use crate::usage::Usage;
use crate::usage::spans::{Span, Tracer, Work, sampled_parent};
use crate::usage::totals::Totals;

/// Messages on their way to the log, until [`AuthorizedBroker::report_publish`] gets their outcome.
#[derive(Debug, Default)]
pub(crate) struct PendingPublish {
    count: u64,
    sampled: Vec<Sampled>,
}

#[derive(Debug)]
struct Sampled {
    place: u32,
    destination: String,
    parent: String,
    began: SystemTime,
}

/// What the log has decided on the messages of a [`PendingPublish`].
#[derive(Clone, Copy, Default)]
pub(crate) struct Decision<'a> {
    pub(crate) position: Option<Position>,
    /// Duplicates and messages that reached no queue are neither stored nor refused.
    pub(crate) stored: u64,
    pub(crate) refused: &'a [RefusedItem],
    /// Whether all messages have failed, though `refused` lists only those at fault.
    pub(crate) is_void: bool,
}

impl Broker {
    /// The refusals and transactions of this node's clients.
    #[must_use]
    pub fn totals(&self) -> &Totals {
        &self.parts.totals
    }

    /// Gives the spans of sampled messages to a tracer from now on. Only the first call has an effect.
    pub fn trace_with(&self, tracer: Arc<dyn Tracer>) {
        self.parts.tracer.get_or_init(|| tracer);
    }
}

impl PendingPublish {
    pub(crate) fn of(count: usize) -> Self {
        Self {
            count: count as u64,
            sampled: Vec::new(),
        }
    }

    /// Adds the span of a sampled message.
    pub(crate) fn trace(&mut self, place: u32, destination: &str, parent: &str) {
        self.sampled.push(Sampled {
            place,
            destination: destination.to_owned(),
            parent: parent.to_owned(),
            began: SystemTime::now(),
        });
    }
}

impl<'a> Decision<'a> {
    pub(crate) fn of(
        position: Position,
        accepted: &[AcceptedRange],
        refused: &'a [RefusedItem],
    ) -> Self {
        let stored = accepted.iter().filter(|it| it.queues > 0 && !it.duplicate);
        Self {
            position: Some(position),
            stored: stored.map(|range| u64::from(range.count)).sum(),
            refused,
            is_void: false,
        }
    }
}

impl AuthorizedBroker {
    pub(crate) fn usage(&self) -> &Usage {
        self.caller().source().usage()
    }

    pub(crate) fn spans(&self) -> Option<&Arc<dyn Tracer>> {
        self.broker().parts.tracer.get()
    }

    pub(crate) fn begin_publish(&self, namespace: &str, messages: &[NewMessage]) -> PendingPublish {
        let is_same = |one: &NewMessage, next: &NewMessage| {
            let (one, next) = (destination(one), destination(next));
            is_same_name(one.0, next.0) && is_same_name(one.1, next.1)
        };
        for run in messages.chunk_by(is_same) {
            self.usage()
                .sends(namespace, destination(&run[0]), run.len());
        }
        self.repeat_publish(messages)
    }

    /// Like [`Self::begin_publish`], for messages that the list of clients already shows.
    pub(crate) fn repeat_publish(&self, messages: &[NewMessage]) -> PendingPublish {
        let mut pending = PendingPublish::of(messages.len());
        if self.spans().is_some() {
            for (place, message) in (0..).zip(messages).filter(|it| it.1.may_have_trace()) {
                if let Ok(decoded) = decode_message(message.message.clone())
                    && let Some(parent) = sampled_parent(&decoded)
                {
                    let (exchange, queue) = destination(message);
                    pending.trace(place, &[exchange, queue].concat(), parent);
                }
            }
        }
        pending
    }

    /// Like [`Self::begin_publish`], for messages that all go to one queue. The caller adds their spans.
    pub(crate) fn begin_publish_to(
        &self,
        namespace: &str,
        queue: &str,
        count: usize,
    ) -> PendingPublish {
        self.usage().sends(namespace, ("", queue), count);
        PendingPublish::of(count)
    }

    pub(crate) fn report_publish(
        &self,
        namespace: &str,
        pending: PendingPublish,
        outcome: Result<Decision<'_>, &Problem>,
    ) {
        match outcome {
            Ok(decision) => {
                self.usage().messages.stored.add(decision.stored);
                let at_fault = decision.refused.iter();
                for item in at_fault.filter(|item| item.rejection != Rejection::BatchRefused) {
                    self.report_refusal(namespace, &Problem::from(&item.rejection), 1);
                }
            }
            Err(problem) => self.report_refusal(namespace, problem, pending.count),
        }
        let Some(tracer) = self.spans() else { return };
        for message in pending.sampled {
            let refusal = |decision: Decision<'_>| {
                let item = decision.refused.iter().find(|it| it.item == message.place);
                let with_others = Rejection::BatchRefused;
                let for_others = decision.is_void.then_some(&with_others);
                let rejection = item.map(|item| &item.rejection).or(for_others);
                rejection.map(|why| Problem::from(why).reason())
            };
            let publish = Span {
                began: message.began,
                error: outcome.map_or_else(|problem| Some(problem.reason()), refusal),
                ..Span::instant(Work::Publish(&message.destination), &message.parent)
            };
            let parent = tracer.record(publish);
            if let Ok(Decision { position, .. }) = outcome {
                tracer.record(Span {
                    work: Work::Commit(position.map(|position| position.index)),
                    parent: &parent,
                    error: None,
                    ..publish
                });
            }
        }
    }

    /// Counts refused messages. A node's own trouble refuses none: they are sent again, and its bounds have their own counters.
    pub(crate) fn report_refusal(&self, namespace: &str, why: &Problem, messages: u64) {
        use Reason::{NoLeader, NotProposed, OutcomeUnknown, Overloaded};
        if !matches!(
            why.reason(),
            NoLeader | NotProposed | OutcomeUnknown | Overloaded
        ) {
            self.usage().messages.refused.add(messages);
            let totals = self.broker().totals();
            totals.full_queues.count(namespace, why, messages);
        }
    }

    /// Reports leased messages, whose delivery ids count from `first_id`. Returns the id and the span of those that are sampled.
    pub(crate) fn report_deliveries(
        &self,
        queue: &str,
        all: &[Delivery],
        first_id: u64,
    ) -> Vec<(u64, String)> {
        self.usage().messages.delivered.add(all.len() as u64);
        let Some(tracer) = self.spans() else {
            return Vec::new();
        };
        let span = |(delivery, id): (&Delivery, u64)| {
            let message = decode_message(delivery.message.clone()).ok()?;
            let parent = sampled_parent(&message)?;
            let work = Work::Deliver {
                queue: split_group(queue).0,
                message_id: Some(delivery.message_id.0),
                delivery_count: Some(delivery.delivery_count),
            };
            let span = tracer.record(Span::instant(work, parent));
            Some((id, span))
        };
        all.iter().zip(first_id..).filter_map(span).collect()
    }
}

/// A message's exchange and queue, one of which is empty. Routing keys for an exchange are left out, as they may all differ.
fn destination(message: &NewMessage) -> (&str, &str) {
    match message.exchange.as_str() {
        "" => ("", &message.routing_key),
        exchange => (exchange, ""),
    }
}
