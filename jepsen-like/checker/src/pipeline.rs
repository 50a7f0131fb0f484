//! The transactions of a pipeline, and what each reader got of them.

use std::collections::BTreeMap;

use crate::history::{Action, Delivery, Operation, Outcome, Step, Value};
use crate::index::Index;

#[derive(Default)]
pub(crate) struct Pipeline<'a> {
    pub(crate) transactions: Vec<Transaction<'a>>,
    /// The step that wrote each output, and its transaction.
    pub(crate) origins: BTreeMap<Value, (&'a Operation, &'a Step)>,
    pub(crate) readers: BTreeMap<&'a str, Reader<'a>>,
}

pub(crate) struct Transaction<'a> {
    pub(crate) operation: &'a Operation,
    pub(crate) steps: &'a [Step],
    /// The earliest sign that it is committed: its own answer, or a read of one of its records. An aborted one has none.
    pub(crate) proof: Option<&'a Operation>,
}

#[derive(Default)]
pub(crate) struct Reader<'a> {
    pub(crate) is_of_table: bool,
    /// The operation with which it had read everything.
    pub(crate) end: Option<&'a Operation>,
    /// Each time that it got a value.
    pub(crate) got: BTreeMap<Value, Vec<(&'a Operation, &'a Delivery)>>,
}

impl<'a> Pipeline<'a> {
    pub(crate) fn of(index: &Index<'a>) -> Self {
        let mut pipeline = Self::default();
        for operation in index.operations {
            if let Action::Observe(seen) = &operation.action {
                let reader = pipeline.readers.entry(&seen.reader).or_default();
                reader.is_of_table = seen.table;
                reader.end = reader.end.or(seen.complete.then_some(operation));
                for record in &seen.records {
                    let reads = reader.got.entry(record.value).or_default();
                    reads.push((operation, record));
                }
            }
        }
        pipeline.add_groups(index);
        for operation in index.operations {
            if let Action::Transform(steps) = &operation.action {
                pipeline.add_transaction(operation, steps);
            }
        }
        pipeline
    }

    /// The readers of the outputs or of the table that have read everything, each with its name and its last operation.
    pub(crate) fn complete_readers(
        &self,
        of_table: bool,
    ) -> impl Iterator<Item = (&'a str, &Reader<'a>, &'a Operation)> {
        let all = self.readers.iter();
        all.filter(move |(_, reader)| reader.is_of_table == of_table)
            .filter_map(|(name, reader)| Some((*name, reader, reader.end?)))
    }

    /// The steps of the committed transactions.
    pub(crate) fn committed_steps(&self) -> impl Iterator<Item = (&'a Operation, &'a Step)> {
        let committed = self.transactions.iter().filter(|one| one.proof.is_some());
        committed.flat_map(|one| {
            let (operation, steps) = (one.operation, one.steps);
            steps.iter().map(move |step| (operation, step))
        })
    }

    /// Whether the table has lost a committed record. Unless that is a key's last value, compaction has removed it.
    pub(crate) fn was_compacted(&self) -> bool {
        self.complete_readers(true).any(|(_, reader, _)| {
            let mut steps = self.committed_steps();
            steps.any(|(_, step)| !reader.got.contains_key(&step.output))
        })
    }

    /// A group that leases may get a message again, so only one delivery counts. `duplicated` finds a message that is stored twice.
    fn add_groups(&mut self, index: &Index<'a>) {
        for (name, group) in &index.queues {
            let stream = group.rules.stream.as_deref();
            if stream.is_some_and(|stream| index.is_in_pipeline(stream)) {
                let firsts = group.messages.iter().filter_map(|(value, message)| {
                    let first = message.deliveries.iter().min_by_key(|(read, _)| read.end)?;
                    Some((*value, vec![*first]))
                });
                let reader = Reader {
                    is_of_table: false,
                    end: group.drained.as_ref().map(|drained| drained.operation),
                    got: firsts.collect(),
                };
                self.readers.insert(*name, reader);
            }
        }
    }

    fn add_transaction(&mut self, operation: &'a Operation, steps: &'a [Step]) {
        let mut signs = Vec::from_iter(operation.is_ok().then_some(operation));
        for step in steps {
            self.origins.insert(step.output, (operation, step));
            let readers = self.readers.values();
            let reads = readers.filter_map(|reader| reader.got.get(&step.output));
            signs.extend(reads.flatten().map(|(read, _)| *read));
        }
        let first = signs.into_iter().min_by_key(|sign| sign.end);
        self.transactions.push(Transaction {
            operation,
            steps,
            proof: first.filter(|_| operation.outcome != Outcome::Fail),
        });
    }
}
