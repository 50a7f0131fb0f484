//! Record batches in the partitions of streams, as Kafka's clients write and read them. Any node serves each call.
//!
//! `produce` stores batches. `fetch` chooses what an answer gets, and `assemble` reads it. `offsets` finds and trims offsets. `keys` is the
//! leader's work for the groups that lease such records. `refusals` remembers the topics that must not be created by their first use.
//! `cleaning` compacts streams, and limits their partitions.
//! `transactions` has the calls of transactional producers, and `own_transactions` shows their ids.

mod assemble;
pub(crate) mod cleaning;
mod fetch;
pub(crate) mod keys;
mod offsets;
mod open_transactions;
mod own_transactions;
mod produce;
mod refusals;
mod transactions;

use ticketrail_core::version::RESTORE_EPOCHS;
use ticketrail_core::{Offset, PartitionView, QueueId, Rejection, State};

pub use self::fetch::{Fetch, FetchFrom, Fetched, PartitionRecords};
pub use self::offsets::{FoundOffset, OffsetQuery, Offsets};
pub use self::own_transactions::{
    OwnTransactions, PartitionProducer, TransactionalOutline, TransactionalPhase,
};
pub use self::produce::{BatchPublisher, BatchRefusal, BatchRules, SentBatch};
pub use self::transactions::{TransactionCall, TransactionError};
use crate::broker::AuthorizedBroker;

/// A partition of a stream.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct PartitionRef<'a> {
    /// The stream's namespace.
    pub namespace: &'a str,
    /// The stream's name.
    pub stream: &'a str,
    /// The partition, from 0.
    pub partition: u32,
}

impl PartitionRef<'_> {
    fn find(self, state: &State) -> Result<(QueueId, PartitionView), Rejection> {
        let Self {
            namespace,
            stream,
            partition,
        } = self;
        let id = state.find_stream_id(namespace, stream)?;
        let missing = || Rejection::PartitionNotFound {
            stream: stream.to_owned(),
            partition,
        };
        Ok((id, state.partition(id, partition).ok_or_else(missing)?))
    }
}

impl AuthorizedBroker {
    /// The leader epoch of all partitions, which only a restore raises. It is -1 during an upgrade, since older nodes tell none.
    #[must_use]
    pub fn leader_epoch(&self) -> i32 {
        self.replica().with_state(|state| match state.epoch() {
            0 if state.version() < RESTORE_EPOCHS => -1,
            epoch => epoch.cast_signed(),
        })
    }
}

fn out_of_range(view: PartitionView) -> Rejection {
    Rejection::PositionOutOfRange {
        first_offset: Offset(view.start),
        end_offset: Offset(view.end),
    }
}
