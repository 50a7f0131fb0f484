//! What was wrong with a transaction, item by item.

use ticketrail_api::v1;
use tonic::Status;

use super::Error;

/// One item that made the cluster refuse a [transaction](crate::Client::transact).
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct RefusedItem {
    /// The item's zero-based index in the transaction's list of settlements or of messages.
    pub index: usize,
    /// Why the item was refused. If many items share a reason, only the first few have an error message.
    pub error: Error,
}

#[derive(Clone, Default)]
pub(super) struct RefusedItems {
    settlements: Vec<RefusedItem>,
    publications: Vec<RefusedItem>,
}

impl Error {
    /// For `TRANSACTION_REFUSED`, the first 20 settlements that were refused. Their reasons are `LEASE_LOST`, `ALREADY_SETTLED` and
    /// `MESSAGE_NOT_FOUND`.
    pub fn refused_settlements(&self) -> &[RefusedItem] {
        &self.0.refused.settlements
    }

    /// For `TRANSACTION_REFUSED`, the first 20 messages that were refused. Their reasons are those of
    /// [`Client::publish`](crate::Client::publish).
    pub fn refused_publications(&self) -> &[RefusedItem] {
        &self.0.refused.publications
    }
}

impl RefusedItems {
    pub(super) fn from_status(status: &Status) -> Self {
        let refusal = v1::TransactionRefusal::from_status(status).unwrap_or_default();
        let item = |item: v1::RefusedItem| RefusedItem {
            index: item.index as usize,
            error: Error::from(&item.refusal.unwrap_or_default()),
        };
        Self {
            settlements: refusal.settlements.into_iter().map(item).collect(),
            publications: refusal.items.into_iter().map(item).collect(),
        }
    }
}
