//! Sends outside transactions. Those that have arrived together go to the log together.

use std::sync::Arc;
use std::{mem, slice};

use futures::future::join_all;
use ticketrail_broker::Share;
use ticketrail_gateway::metrics::OpenCall;
use ticketrail_proto::error::Reason;

use super::Connection;
use crate::codec::{Action, SendMessage};
use crate::link::Link;
use crate::publishing::{self, Checked, Manner, limits};
use crate::refusal::{Refusal, RefusalKind};

/// A send, whether its client waits for the answer, and its entry in the metrics.
pub(super) type Taken = (SendMessage, bool, OpenCall);

/// Sends that can be stored at the same time.
#[derive(Default)]
struct Run {
    messages: Vec<Checked>,
    calls: Vec<(bool, OpenCall)>,
    copies: usize,
    bytes: usize,
    _reservations: Vec<Share>,
}

pub(super) fn check(link: &Link, send: SendMessage) -> Result<Checked, Refusal> {
    let (to, message) = send.content?;
    Checked::new(link, &to, message, send.may_repeat)
}

impl Run {
    /// Messages that their client may repeat are stored each by itself, under its id. Two of one producer could then change places.
    fn takes(&self, next: &Checked, link: &Link) -> bool {
        let producer = |it: &Checked| it.repeats_as.map(|(_, producer)| producer);
        let fits = match producer(next) {
            Some(_) => (self.messages.iter())
                .all(|it| it.repeats_as.is_some() && producer(it) != producer(next)),
            None => self
                .messages
                .last()
                .is_none_or(|it| it.repeats_as.is_none()),
        };
        let limits = limits(link);
        fits && self.copies + next.count() <= limits.batch_messages_max
            && self.bytes + next.bytes <= limits.batch_bytes_max / 2
    }
}

impl Connection {
    /// Serves this send, and those that follow it directly.
    pub(super) async fn send(&mut self, link: Arc<Link>, first: Taken, reservation: Option<Share>) {
        let (mut run, mut next) = (Run::default(), Some((first, reservation)));
        while let Some(((send, is_awaited, call), reservation)) = next {
            let checked = check(&link, send);
            let is_last =
                !run.messages.is_empty() && !checked.as_ref().is_ok_and(|it| run.takes(it, &link));
            if is_last {
                self.store(&link, mem::take(&mut run)).await;
            }
            match checked {
                _ if self.end.is_some() => return,
                Ok(checked) => {
                    (run.copies, run.bytes) =
                        (run.copies + checked.count(), run.bytes + checked.bytes);
                    run.messages.push(checked);
                    run.calls.push((is_awaited, call));
                    run._reservations.extend(reservation);
                }
                Err(refusal) => return self.answer_send(Err(refusal), is_awaited, call).await,
            }
            next = self.next_send();
        }
        self.store(&link, run).await;
    }

    fn next_send(&mut self) -> Option<(Taken, Option<Share>)> {
        let is_plain = matches!(&self.socket.input.peek()?.action, Action::Send(it) if it.transaction.is_none());
        let (request, reservation) =
            (is_plain && self.socket.takes_answers()).then(|| self.socket.input.next())??;
        let Action::Send(send) = request.action else {
            unreachable!("it was just looked at");
        };
        Some((
            (*send, request.is_awaited, self.begin_call("send")),
            reservation,
        ))
    }

    async fn store(&mut self, link: &Arc<Link>, run: Run) {
        let is_of_worker =
            link.broker.byte_quota(link.namespace()).is_some() && self.subscriptions.holds_any();
        let send = |messages, is_awaited| {
            publishing::send(
                Arc::clone(link),
                messages,
                Manner {
                    is_awaited,
                    is_of_worker,
                },
            )
        };
        let each = run.messages.iter().map(slice::from_ref);
        let results = match (run.messages[0].repeats_as, &run.calls[..]) {
            (Some(_), _) => {
                let all = join_all(each.clone().map(|one| send(one, true)));
                self.beside(async { Ok(all.await) })
                    .await
                    .unwrap_or_default()
            }
            (None, [(is_awaited, _)]) => vec![self.beside(send(&run.messages, *is_awaited)).await],
            (None, calls) => {
                match self.beside(send(&run.messages, true)).await {
                    // Nothing is stored. Each is tried again by itself, and gets its own answer.
                    Err(refusal) if refusal.kind != RefusalKind::Node => Vec::new(),
                    result => vec![result; calls.len()],
                }
            }
        };
        let mut results = results.into_iter();
        for (one, (is_awaited, call)) in each.zip(run.calls) {
            let result = match results.next() {
                Some(result) => result,
                None if self.end.is_some() => return,
                None => self.beside(send(one, is_awaited)).await,
            };
            self.answer_send(result, is_awaited, call).await;
        }
    }

    async fn answer_send(&mut self, result: Result<(), Refusal>, is_awaited: bool, call: OpenCall) {
        // A reply to a client that has left is no reason to stop replying to the others.
        if !result
            .as_ref()
            .is_err_and(|it| it.is(Reason::QueueNotFound))
        {
            self.end_if_unheard(&result, is_awaited);
        }
        if is_awaited {
            self.catch_up().await;
        }
        self.answer(call, result.err());
    }
}
