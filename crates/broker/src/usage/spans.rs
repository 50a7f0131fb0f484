//! The spans of a message, in the trace that its `traceparent` names. Only sampled messages get any, and only with a [`Tracer`].

use std::collections::BTreeMap;
use std::mem;
use std::sync::Arc;
use std::time::SystemTime;

use ticketrail_proto::batch::{BatchError, Records};
use ticketrail_proto::error::Reason;
use ticketrail_proto::v1;

use crate::input::settlement::delivery_ids_of;
use crate::input::trace::{TRACEPARENT, is_traceparent, traceparent_of};

/// How many unsettled deliveries of a consumer are remembered. Beyond that, the oldest gets no span for its settlement.
const UNSETTLED_MAX: usize = 10_000;

/// Takes the spans of a node. It must not block.
pub trait Tracer: Send + Sync {
    /// Records a span, and returns its own `traceparent`.
    fn record(&self, span: Span<'_>) -> String;
}

/// Some work on one message.
#[derive(Clone, Copy, Debug)]
pub struct Span<'a> {
    /// What was done.
    pub work: Work<'a>,
    /// The `traceparent` of its parent, which is valid and sampled.
    pub parent: &'a str,
    /// When it began.
    pub began: SystemTime,
    /// When it ended.
    pub ended: SystemTime,
    /// Why it failed.
    pub error: Option<Reason>,
}

/// What a [`Span`] covers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Work<'a> {
    /// From its arrival to its confirm, with the name of its exchange or queue.
    Publish(&'a str),
    /// Replicating and applying, with the index of the entry if that is known.
    Commit(Option<u64>),
    /// The moment of sending.
    Deliver {
        /// The queue or stream.
        queue: &'a str,
        /// The message's id, if it is known.
        message_id: Option<u64>,
        /// The number of this delivery, if the message is leased.
        delivery_count: Option<u32>,
    },
    /// A settlement by the consumer that got the message.
    Settle(v1::SettleKind),
}

/// The sampled deliveries of one consumer.
pub(crate) struct ConsumerSpans {
    tracer: Arc<dyn Tracer>,
    /// The span of each unsettled delivery, by its id.
    delivered: BTreeMap<u64, String>,
    /// The settlements that are not submitted yet.
    settled: Vec<(String, v1::SettleKind)>,
}

impl<'a> Span<'a> {
    /// A span without a duration.
    pub(crate) fn instant(work: Work<'a>, parent: &'a str) -> Self {
        let now = SystemTime::now();
        Self {
            work,
            parent,
            began: now,
            ended: now,
            error: None,
        }
    }

    /// The delivery of a message that has no receipt.
    pub(crate) fn unleased_delivery(
        queue: &'a str,
        message_id: Option<u64>,
        parent: &'a str,
    ) -> Self {
        let work = Work::Deliver {
            queue,
            message_id,
            delivery_count: None,
        };
        Self::instant(work, parent)
    }
}

impl ConsumerSpans {
    pub(crate) fn new(tracer: &Arc<dyn Tracer>) -> Box<Self> {
        Box::new(Self {
            tracer: Arc::clone(tracer),
            delivered: BTreeMap::new(),
            settled: Vec::new(),
        })
    }

    pub(crate) fn await_settlements(&mut self, spans: Vec<(u64, String)>) {
        self.delivered.extend(spans);
        while self.delivered.len() > UNSETTLED_MAX {
            self.delivered.pop_first();
        }
    }

    /// Forgets deliveries that this consumer will not settle.
    pub(crate) fn forget(&mut self, ids: &[u64]) {
        ids.iter().for_each(|id| drop(self.delivered.remove(id)));
    }

    pub(crate) fn settle(&mut self, range: &v1::SettleRange) {
        let (ids, kind) = (delivery_ids_of(range), range.kind());
        if ids.is_empty() {
            return;
        }
        let found = self.delivered.range(ids);
        let (ids, spans): (Vec<_>, Vec<_>) =
            found.map(|(id, it)| (*id, (it.clone(), kind))).unzip();
        self.settled.extend(spans);
        if kind != v1::SettleKind::Extend {
            self.forget(&ids);
        }
    }

    /// Begins the spans of the settlements so far. The returned function ends them.
    pub(crate) fn submit(&mut self) -> impl FnOnce(Option<Reason>) + Send + use<> {
        let (tracer, settled) = (Arc::clone(&self.tracer), mem::take(&mut self.settled));
        let began = SystemTime::now();
        move |error| {
            for (parent, kind) in settled {
                tracer.record(Span {
                    began,
                    error,
                    ..Span::instant(Work::Settle(kind), &parent)
                });
            }
        }
    }
}

/// A message's `traceparent`, if it is valid and sampled.
pub(crate) fn sampled_parent(message: &v1::Message) -> Option<&str> {
    traceparent_of(message).filter(|parent| is_sampled(parent))
}

/// The same for the records of a batch, each with its place.
pub(crate) fn sampled_parents(records: &Records) -> Result<Vec<(u32, String)>, BatchError> {
    let mut parents = Vec::new();
    records.each(|record| {
        let header = record.headers().filter(|it| it.0 == TRACEPARENT).last();
        let parent = header.and_then(|(_, value)| str::from_utf8(value?).ok());
        let sampled = parent.filter(|parent| is_sampled(parent));
        parents.extend(sampled.map(|parent| (record.item, parent.to_owned())));
    })?;
    Ok(parents)
}

/// The lowest bit of the flags, which come last, says so.
fn is_sampled(traceparent: &str) -> bool {
    is_traceparent(traceparent) && traceparent.ends_with(['1', '3', '5', '7', '9', 'b', 'd', 'f'])
}
