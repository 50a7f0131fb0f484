//! Recognises repeated transactions by their request id.
//!
//! Like settled leases, the ids expire by lease time, which stops during an outage. So no outage expires an id before its client can retry.

use alloc::vec::Vec;

use crate::command::PublishRequest;
use crate::data::id::WallTime;
use crate::data::limits::{EXPIRIES_PER_ENTRY_MAX, TRANSACTION_MEMORY_MS, TRANSACTIONS_MAX};
use crate::data::outcome::{AcceptedRange, Rejection};
use crate::data::row::{RequestRow, TransactionRow};
use crate::state::State;
use crate::state::request_log::Answered;

impl Answered for TransactionRow {
    fn request(&self) -> &RequestRow {
        &self.request
    }
}

impl State {
    /// The earlier answer to this transaction, if remembered. Ignores answers from before `created_at`, the namespace's creation time.
    pub(crate) fn known_transaction(
        &self,
        request: PublishRequest,
        created_at: Option<WallTime>,
    ) -> Result<Option<Vec<AcceptedRange>>, Rejection> {
        let is_over = |row: &TransactionRow| row.until <= self.context.lease_now;
        self.transactions
            .answer(request, created_at, TRANSACTIONS_MAX, is_over)
    }

    pub(crate) fn count_transactions(&self) -> u64 {
        self.transactions
            .count(|row| row.until <= self.context.lease_now)
    }

    pub(crate) fn remember_transaction(
        &mut self,
        request: PublishRequest,
        accepted: &[AcceptedRange],
    ) {
        self.transactions.push(TransactionRow {
            request: RequestRow::new(request, accepted, self.context.wall_now),
            until: self.context.lease_now.plus_ms(TRANSACTION_MEMORY_MS),
        });
    }

    /// Forgets as many expired transactions as one entry may.
    pub(crate) fn forget_transactions(&mut self) {
        let (mut left, now) = (EXPIRIES_PER_ENTRY_MAX, self.context.lease_now);
        while left > 0
            && let Some(forgotten) = self.transactions.forget_some(|row| row.until <= now)
        {
            left = left.saturating_sub(forgotten);
        }
    }
}
