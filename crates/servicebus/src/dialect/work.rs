//! What a connection finishes even if its link has ended: settlements, requests, and the ends of sessions.
//!
//! A client may not wait for its settlements. So they are committed in order, and whatever follows them begins after them.

use std::collections::VecDeque;
use std::sync::Arc;
use std::task::{Context, Poll};

use futures::StreamExt as _;
use futures::future::BoxFuture;
use futures::stream::FuturesUnordered;
use ticketrail_amqp1::{Error, LinkId, Map, Outcome, Ticket, Value};
use ticketrail_broker::Caller;
use ticketrail_proto::receipt::ShortReceipt;

use crate::entity::Access;
use crate::error::Result;
use crate::limits::{OPERATIONS_MAX, WORK_OVERHEAD_BYTES};
use crate::links::Call;
use crate::login::Grant;
use crate::settling::{Verdict, lock_lost, settle};

/// What is left to say when work is done.
pub(super) enum Done {
    /// The outcome for each delivery whose client waits.
    Settled(Vec<(Ticket, Outcome)>),
    /// To the request with this id, on this link.
    Answered(Option<LinkId>, Value, Result<Option<Map>>),
    /// The same for a token.
    Granted(Option<LinkId>, Value, Result<(Grant, Caller)>),
    Closed(LinkId, Option<Error>),
}

/// Settlements of one kind in one entity.
pub(super) struct Settlements {
    pub(super) access: Access,
    pub(super) verdict: Verdict,
    /// What the client is told if one succeeds.
    pub(super) outcome: Outcome,
    pub(super) deliveries: Vec<(ShortReceipt, Option<Ticket>)>,
}

enum Step {
    Settle(Settlements),
    /// With its memory, and whether its answer may be large.
    Other(BoxFuture<'static, Done>, usize, bool),
}

#[derive(Default)]
pub(super) struct Work {
    waiting: VecDeque<Step>,
    settling: Call<(Done, usize)>,
    running: FuturesUnordered<BoxFuture<'static, (Done, usize)>>,
    /// The memory of all that is not done.
    pub(super) bytes: usize,
}

impl Work {
    pub(super) fn settle(&mut self, more: Settlements) {
        self.bytes += more.bytes();
        if let Some(Step::Settle(last)) = self.waiting.back_mut()
            && Arc::ptr_eq(&last.access.path, &more.access.path)
            && (&last.verdict, &last.outcome) == (&more.verdict, &more.outcome)
        {
            self.bytes -= last.bytes() + more.bytes();
            last.deliveries.extend(more.deliveries);
            self.bytes += last.bytes();
        } else {
            self.waiting.push_back(Step::Settle(more));
        }
    }

    pub(super) fn add(
        &mut self,
        work: impl Future<Output = Done> + Send + 'static,
        bytes: usize,
        may_be_large: bool,
    ) {
        self.bytes += bytes + WORK_OVERHEAD_BYTES;
        self.waiting.push_back(Step::Other(
            Box::pin(work),
            bytes + WORK_OVERHEAD_BYTES,
            may_be_large,
        ));
    }

    pub(super) fn poll(&mut self, has_room: bool, cx: &mut Context<'_>) -> Option<Done> {
        while self.settling.is_idle()
            && let Some(step) = self.waiting.pop_front()
        {
            match step {
                Step::Settle(settlements) => self.settling = Call::of(settlements.commit()),
                step @ Step::Other(.., true)
                    if !has_room || self.running.len() >= OPERATIONS_MAX =>
                {
                    self.waiting.push_front(step);
                    break;
                }
                Step::Other(work, bytes, _) => self
                    .running
                    .push(Box::pin(async move { (work.await, bytes) })),
            }
        }
        let (done, bytes) =
            self.settling
                .poll(cx)
                .or_else(|| match self.running.poll_next_unpin(cx) {
                    Poll::Ready(done) => done,
                    Poll::Pending => None,
                })?;
        self.bytes -= bytes;
        Some(done)
    }
}

impl Settlements {
    fn bytes(&self) -> usize {
        let texts = match &self.verdict {
            Verdict::DeadLetter(reason, description) => reason.len() + description.len(),
            _ => 0,
        };
        WORK_OVERHEAD_BYTES + texts + size_of_val(&self.deliveries[..])
    }

    async fn commit(self) -> (Done, usize) {
        let call = self
            .access
            .port
            .gateway
            .calls
            .begin(&self.access.port.method("ack"));
        let tokens = Vec::from_iter(self.deliveries.iter().map(|(token, _)| *token));
        let settled = settle(&self.access, &self.verdict, &tokens).await;
        call.end(settled.as_ref().err().map(|it| &it.problem));
        let answer = |(place, (_, ticket)): (usize, &(_, Option<Ticket>))| {
            let outcome = match &settled {
                Ok(had_locks) if had_locks[place] => self.outcome.clone(),
                Ok(_) => Outcome::Rejected(Some(lock_lost().error())),
                Err(failure) => Outcome::Rejected(Some(failure.error())),
            };
            Some(((*ticket)?, outcome))
        };
        let answers = self
            .deliveries
            .iter()
            .enumerate()
            .filter_map(answer)
            .collect();
        (Done::Settled(answers), self.bytes())
    }
}
