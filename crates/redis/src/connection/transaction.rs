//! `MULTI` and `EXEC`. Each command is checked as it is queued, so that what cannot stay together is refused before anything is done.
//! The broker judges limits and quotas at `EXEC`, for all commands at once.

use std::collections::HashSet;

use ticketrail_broker::{Action, Bound, Caller, Holder, Load, Operation};
use ticketrail_proto::error::Reason;

use super::Connection;
use super::batch::{Item, Pending, add_load};
use crate::commands::{Command, Plan, Search, Step, writes};
use crate::error::Error;
use crate::limits::{ELEMENTS_MAX, TRANSACTION_COMMANDS_MAX, TRANSACTION_OVERHEAD_BYTES};
use crate::reply::Reply;

const PREVIOUS_ERRORS: Error = Error::fixed(
    "EXECABORT Transaction discarded because of previous errors.",
    Reason::TransactionRefused,
);
const NO_MEMORY: Error = Error::fixed(
    "OOM the open transactions and blocked calls of this node have their whole part of `limits.memory_bytes_max`; try again",
    Reason::Overloaded,
);

#[derive(Default)]
pub(super) struct Transaction {
    queued: Vec<(Queued, Pending)>,
    load: Load,
    bytes: usize,
    /// The lists that its commands change. A search runs before all of them, so it would not see that.
    written: HashSet<String>,
    is_aborted: bool,
}

enum Queued {
    Step(Result<Step, Error>),
    Search(Search),
}

impl Transaction {
    fn note_write(&mut self, operation: &Operation) {
        let (others, target) = match &operation.action {
            Action::Pop { others, to, .. } => (&others[..], to.as_ref().map(|(name, _)| name)),
            _ => (&[][..], None),
        };
        for name in others.iter().chain(target).chain([&operation.name]) {
            if !self.written.contains(name) {
                self.written.insert(name.clone());
            }
        }
    }
}

impl Connection {
    pub(super) async fn begin(&mut self) -> Result<Reply, Error> {
        if self.transaction.is_some() {
            return Err(Error::invalid("MULTI calls can not be nested"));
        }
        match self.link.admit().await {
            Err(error) if error.is_denial() => return Err(error),
            // After any other failure the commands that follow might succeed, and they must not be done one by one.
            _ => self.transaction = Some(Transaction::default()),
        }
        Ok(Reply::OK)
    }

    pub(super) fn discard(&mut self) -> Result<Reply, Error> {
        let discarded = self.transaction.take().map(|_| Reply::OK);
        discarded.ok_or_else(|| Error::invalid("DISCARD without MULTI"))
    }

    /// Refuses a command, and with it the open transaction.
    pub(super) async fn refuse(&mut self, error: Error, pending: Pending) -> Result<(), Error> {
        self.abandon();
        self.answer(Err(error), pending).await
    }

    pub(super) async fn queue(
        &mut self,
        command: &Command,
        plan: Result<Plan, Error>,
        mut pending: Pending,
    ) -> Result<(), Error> {
        let mut transaction = self.transaction.take().unwrap_or_default();
        let checked = self
            .check(&mut transaction, command, plan, &mut pending)
            .await;
        let transaction = self.transaction.insert(transaction);
        match checked {
            Err(error) => return Box::pin(self.refuse(error, pending)).await,
            Ok(_) if transaction.is_aborted => self.abandon(),
            Ok(queued) => transaction.queued.push((queued, pending)),
        }
        let queued = Ok(Reply::Status("QUEUED"));
        self.socket.write(queued, self.session.version).await
    }

    pub(super) async fn execute(&mut self, pending: Pending) -> Result<(), Error> {
        let items = match self.transaction.take() {
            None => Err(Error::invalid("EXEC without MULTI")),
            Some(transaction) if transaction.is_aborted => Err(PREVIOUS_ERRORS),
            Some(transaction) => self.search_first(transaction).await.map_err(aborted),
        };
        let items = match items {
            Ok(items) => items,
            Err(error) => return self.answer(Err(error), pending).await,
        };
        match self.perform_items(&items, &[], true).await {
            Err(error) => self.answer(Err(aborted(error)), pending).await,
            answers => {
                pending.count(None);
                self.socket.begin_array(items.len());
                self.write_items(items, &mut { answers }).await
            }
        }
    }

    /// Frees all that the open transaction holds. Its `EXEC` will fail.
    fn abandon(&mut self) {
        if let Some(transaction) = &mut self.transaction {
            *transaction = Transaction::default();
            transaction.is_aborted = true;
        }
    }

    /// Counts a command in the transaction, if it can be a part of it.
    async fn check(
        &mut self,
        transaction: &mut Transaction,
        command: &Command,
        plan: Result<Plan, Error>,
        pending: &mut Pending,
    ) -> Result<Queued, Error> {
        let name = || command.name.replace('|', " ").to_uppercase();
        let limits = self.link.gateway.limits;
        let queued = match plan {
            Err(error) if error.is(Reason::InvalidField) => Queued::Step(Err(error)),
            Err(error) => return Err(error),
            Ok(Plan::Step(step)) => {
                add_load(&mut transaction.load, &step.operations, &limits)?;
                self.link.check(&step.operations).await?;
                let changes = step.operations.iter().filter(|it| writes(it));
                changes.for_each(|it| transaction.note_write(it));
                Queued::Step(Ok(step))
            }
            Ok(Plan::Search(search)) if transaction.written.contains(&search.name) => {
                return Err(Error::unsupported(format_args!(
                    "{} cannot follow a change of its list in a transaction; put it first, or outside",
                    name()
                )));
            }
            Ok(Plan::Search(search)) => {
                let removal = search.removes().then(|| search.name.clone());
                transaction.written.extend(removal);
                Queued::Search(search)
            }
            Ok(_) => {
                return Err(Error::unsupported(format_args!(
                    "this {} cannot be a part of a transaction; send it before MULTI or after EXEC",
                    name()
                )));
            }
        };
        transaction.bytes += pending.bytes;
        let bytes_max = self.socket.input.request_bytes_max() + TRANSACTION_OVERHEAD_BYTES;
        if transaction.queued.len() == TRANSACTION_COMMANDS_MAX || transaction.bytes > bytes_max {
            return Err(Error::unsupported(format_args!(
                "a transaction may have up to {TRANSACTION_COMMANDS_MAX} commands and {bytes_max} bytes; split it"
            )));
        }
        self.hold(pending)?;
        Ok(queued)
    }

    /// Moves a command to the memory for those that a client can keep waiting for ever.
    pub(super) fn hold(&self, pending: &mut Pending) -> Result<(), Error> {
        let caller = self.link.connection.login.last_caller();
        let holder = Holder {
            name: caller.as_ref().map_or("", Caller::name),
            namespace: (caller.as_ref()).map_or("", |it| self.link.database.namespace(it)),
        };
        let admission = self.link.gateway.admission();
        let held = admission.hold(Bound::HeldBytes, holder, pending.bytes);
        pending._held = Some(held.map_err(|_| NO_MEMORY)?);
        pending.reservation = None;
        Ok(())
    }

    /// Turns the searches into steps.
    async fn search_first(&mut self, mut transaction: Transaction) -> Result<Vec<Item>, Error> {
        let mut items = Vec::with_capacity(transaction.queued.len());
        // One more than fits is enough to refuse the transaction.
        let mut matches_left = u64::from(ELEMENTS_MAX) + 1;
        for (queued, pending) in transaction.queued {
            let search = match queued {
                Queued::Step(step) => {
                    items.push((step, pending));
                    continue;
                }
                Queued::Search(search) => search,
            };
            let step = match self.find(&search, search.count.min(matches_left)).await {
                Ok(matches) => {
                    matches_left -= matches.len() as u64;
                    if matches_left == 0 {
                        return Err(Error::unsupported(format_args!(
                            "its searches may find up to {ELEMENTS_MAX} elements; send them outside"
                        )));
                    }
                    let (step, limits) = (search.step(matches), self.link.gateway.limits);
                    add_load(&mut transaction.load, &step.operations, &limits)?;
                    self.link.check(&step.operations).await?;
                    Ok(step)
                }
                Err(error) if error.is(Reason::GroupRequired) => Err(error),
                Err(error) => return Err(error),
            };
            items.push((step, pending));
        }
        Ok(items)
    }
}

/// The error of an `EXEC` that has done nothing.
pub(super) fn aborted(error: Error) -> Error {
    let Some(text) = &error.text else {
        return error;
    };
    let cause = text.strip_prefix("ERR ").unwrap_or(text);
    let text = format!("EXECABORT Transaction discarded because of: {cause}");
    error.reworded(text)
}
