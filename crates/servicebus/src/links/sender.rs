//! A sender. Its transfers are stored in order, and those that have arrived together are stored together.

use std::collections::VecDeque;
use std::task::Context;

use ticketrail_amqp1::{Ticket, Transfer};
use ticketrail_core::limits::PUBLISH_MESSAGES_MAX;

use super::Call;
use crate::entity::Access;
use crate::error::{BUSY, Result};
use crate::limits::WORK_OVERHEAD_BYTES;
use crate::sending::send;

type Answers = Vec<(Option<Ticket>, Result<()>)>;

pub(crate) struct Sender {
    pub(crate) access: Access,
    waiting: VecDeque<Transfer>,
    sending: Call<(Answers, usize)>,
    /// The memory of the transfers that have no answer yet.
    pub(crate) bytes: usize,
    /// Whether the client has detached. Its transfers are still stored.
    pub(crate) has_left: bool,
}

impl Sender {
    pub(crate) fn new(access: Access) -> Self {
        Self {
            access,
            waiting: VecDeque::new(),
            sending: Call::default(),
            bytes: 0,
            has_left: false,
        }
    }

    pub(crate) fn take(&mut self, transfer: Transfer) {
        self.bytes += size(&transfer);
        self.waiting.push_back(transfer);
    }

    pub(crate) fn poll(&mut self, cx: &mut Context<'_>) -> Option<Answers> {
        if self.sending.is_idle() && !self.waiting.is_empty() {
            let mut room = self.access.port.gateway.limits.batch_bytes_max / 2;
            // A batch goes alone, so that no other message makes it too long to be atomic.
            let fits = |it: &&Transfer| {
                it.format == 0
                    && room
                        .checked_sub(size(it))
                        .inspect(|left| room = *left)
                        .is_some()
            };
            let count = self
                .waiting
                .iter()
                .take(PUBLISH_MESSAGES_MAX)
                .take_while(fits)
                .count();
            let transfers = self.waiting.drain(..count.max(1)).collect();
            self.sending = Call::of(store(self.access.clone(), transfers));
        }
        let (answers, bytes) = self.sending.poll(cx)?;
        self.bytes -= bytes;
        Some(answers)
    }
}

fn size(transfer: &Transfer) -> usize {
    transfer.payload.len() + WORK_OVERHEAD_BYTES
}

async fn store(access: Access, transfers: Vec<Transfer>) -> (Answers, usize) {
    let calls = Vec::from_iter(
        transfers
            .iter()
            .map(|_| access.port.gateway.calls.begin(&access.port.method("send"))),
    );
    let payloads = Vec::from_iter(transfers.iter().map(|it| (it.format, it.payload.clone())));
    let together = send(&access, &payloads, &mut Vec::new()).await;
    // Unless the outcome is unknown, nothing is stored. Each is then tried by itself, and gets its own answer.
    let tries_each = payloads.len() > 1 && together.as_ref().is_err_and(|it| it.condition != BUSY);
    let mut answers = Vec::new();
    for ((transfer, one), call) in transfers.iter().zip(payloads.chunks(1)).zip(calls) {
        let result = match tries_each {
            true => send(&access, one, &mut Vec::new()).await,
            false => together.clone(),
        };
        call.end(result.as_ref().err().map(|it| &it.problem));
        answers.push((transfer.ticket, result));
    }
    (answers, transfers.iter().map(size).sum())
}
