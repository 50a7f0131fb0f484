//! The calls of a producer whose transactions stay open between calls. Each is one command: [`InitTransactional`] has the rules.

use std::collections::BTreeMap;

use ticketrail_core::command::{
    AddToTransaction, EndTransaction, InitTransactional, RequestOrigin,
};
use ticketrail_core::version::TRANSACTIONAL_PRODUCERS;
use ticketrail_core::{
    Command, MemberRefusal, Outcome, ProducerEpoch, Rejection, Right, TransactionalId,
    TransactionalRefusal,
};
use ticketrail_proto::error::Problem;
use tokio::time::{Instant, sleep};

use crate::access::Resource;
use crate::broker::AuthorizedBroker;
use crate::input::limits::{ABORT_RETRY_PAUSE, ABORT_WAIT_MAX};
use crate::log::route::Urgency;
use crate::log::submit::unexpected;

/// A request for one of the caller's transactional ids.
#[derive(Clone, Copy, Debug)]
pub struct TransactionCall<'a> {
    /// The id's namespace.
    pub namespace: &'a str,
    /// The id's name.
    pub name: &'a str,
    /// Where the request comes from.
    pub origin: RequestOrigin,
}

/// Why a call of a transactional producer has failed.
#[derive(Debug)]
pub enum TransactionError {
    /// The state of its id does not allow it.
    Refused(TransactionalRefusal),
    /// The member whose positions it adds is not a current one.
    Member(MemberRefusal),
    /// Any other cause, which may be an unknown outcome.
    Problem(Problem),
}

impl From<Problem> for TransactionError {
    fn from(problem: Problem) -> Self {
        Self::Problem(problem)
    }
}

impl AuthorizedBroker {
    /// A number for [`RequestOrigin::connection`].
    #[must_use]
    pub fn new_connection_number(&self) -> u64 {
        (self.broker().random() as u64).max(1)
    }

    /// Returns once all nodes know transactional ids. A refusal is fatal for a producer, so it never comes from a state that lags.
    ///
    /// # Errors
    /// The cluster is being upgraded; no leader in time.
    pub async fn await_transactional_ids(&self, deadline: Instant) -> Result<(), Problem> {
        if self.is_upgraded_to(TRANSACTIONAL_PRODUCERS) {
            return Ok(());
        }
        self.log().read_barrier(deadline).await?;
        let sample = Command::EndTransaction(EndTransaction {
            id: self.own_transactional_id("", ""),
            producer: ProducerEpoch::default(),
            origin: RequestOrigin::default(),
            commits: false,
        });
        self.log().await_version(&sample, deadline).await
    }

    /// Makes the caller the only producer of an id, and aborts its open transaction. `current` is a producer that asks for its next epoch.
    ///
    /// # Errors
    /// The caller may neither publish nor consume in the namespace; the rejections of [`InitTransactional`]; no leader in time; outcome unknown.
    pub async fn init_transactional(
        &self,
        call: TransactionCall<'_>,
        current: Option<ProducerEpoch>,
        timeout_ms: u64,
        deadline: Instant,
    ) -> Result<ProducerEpoch, TransactionError> {
        let command = Command::InitTransactional(InitTransactional {
            id: self.own_transactional_id(call.namespace, call.name),
            new_id: self.new_producer_id().cast_unsigned(),
            current,
            timeout_ms,
            origin: call.origin,
        });
        match self.submit_for_id(call, command, deadline).await? {
            Outcome::ProducerInitialized(producer) => Ok(producer),
            other => Err(unexpected(&other).into()),
        }
    }

    /// Lets the transaction write to these partitions, or take positions. Begins it if none is open.
    ///
    /// # Errors
    /// The caller lacks `publish` on a stream; the rejections of [`AddToTransaction`]; no leader in time; outcome unknown.
    pub async fn add_to_transaction(
        &self,
        call: TransactionCall<'_>,
        producer: ProducerEpoch,
        partitions: BTreeMap<String, Vec<u32>>,
        announces_positions: bool,
        deadline: Instant,
    ) -> Result<(), TransactionError> {
        for stream in partitions.keys() {
            let stream = Resource::name(call.namespace, stream);
            self.caller().require(Right::Publish, stream).await?;
        }
        let command = Command::AddToTransaction(AddToTransaction {
            id: self.own_transactional_id(call.namespace, call.name),
            producer,
            origin: call.origin,
            partitions,
            announces_positions,
        });
        self.submit_for_id(call, command, deadline).await.map(drop)
    }

    /// Commits or aborts the open transaction. After an unknown outcome, repeat the call.
    ///
    /// # Errors
    /// The caller may neither publish nor consume in the namespace; the rejections of [`EndTransaction`]; no leader in time; outcome unknown.
    pub async fn end_transaction(
        &self,
        call: TransactionCall<'_>,
        producer: ProducerEpoch,
        commits: bool,
        deadline: Instant,
    ) -> Result<(), TransactionError> {
        let command = Command::EndTransaction(EndTransaction {
            id: self.own_transactional_id(call.namespace, call.name),
            producer,
            origin: call.origin,
            commits,
        });
        self.submit_for_id(call, command, deadline).await.map(drop)
    }

    pub(crate) fn own_transactional_id(&self, namespace: &str, name: &str) -> TransactionalId {
        TransactionalId {
            namespace: namespace.to_owned(),
            user: self.caller().user(),
            name: name.to_owned(),
        }
    }

    /// Submits a command whose rights on streams and groups are checked. It waits briefly for the end of the id's last abort.
    pub(crate) async fn submit_for_id(
        &self,
        call: TransactionCall<'_>,
        command: Command,
        deadline: Instant,
    ) -> Result<Outcome, TransactionError> {
        self.await_transactional_ids(deadline).await?;
        self.require_to_use_ids(call.namespace, deadline).await?;
        let (log, stored) = (self.log(), [command.into()]);
        log.check_size(&stored)?;
        let waits_until = deadline.min(Instant::now() + ABORT_WAIT_MAX);
        loop {
            let applied = log.applied(None, &stored[0].command, &[], Urgency::Now, deadline);
            let (_, outcome) = applied.await?;
            let Outcome::Rejected(rejection) = outcome else {
                return Ok(outcome);
            };
            match rejection {
                Rejection::Transactional(TransactionalRefusal::StillAborting)
                    if Instant::now() + ABORT_RETRY_PAUSE < waits_until => {}
                Rejection::Transactional(why) => return Err(TransactionError::Refused(why)),
                Rejection::Member(why) => return Err(TransactionError::Member(why)),
                other => return Err(self.problem_in(call.namespace, &other).into()),
            }
            sleep(ABORT_RETRY_PAUSE).await;
        }
    }

    async fn require_to_use_ids(&self, namespace: &str, deadline: Instant) -> Result<(), Problem> {
        let may = |right| self.caller().may_somewhere(right, namespace);
        if !may(Right::Publish) && !may(Right::Consume) {
            // Either right may just have been granted.
            self.log().read_barrier(deadline).await?;
        }
        let right = match !may(Right::Publish) && may(Right::Consume) {
            true => Right::Consume,
            false => Right::Publish,
        };
        self.caller().require_somewhere(right, namespace).await
    }
}
