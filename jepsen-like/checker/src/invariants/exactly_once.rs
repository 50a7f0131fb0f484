//! Workers that read, transform and write in transactions. A transaction without an answer counts as committed if a reader got any of it.

use std::collections::{BTreeMap, BTreeSet};

use super::partitions::{confirmed, told};
use super::{Findings, Ranked, inversions};
use crate::history::{Action, CORRUPT, Operation, Outcome, Step, Value};
use crate::index::Index;
use crate::pipeline::Pipeline;

pub(super) fn one_output(index: &Index, findings: &mut Findings) {
    let pipeline = Pipeline::of(index);
    let queues = index.queues.values().filter(|queue| queue.rules.pipeline);
    let inputs: Vec<(Value, &Operation)> = queues
        .flat_map(|queue| &queue.messages)
        .filter_map(|(input, message)| Some((*input, message.confirm()?)))
        .collect();
    for (name, reader) in pipeline.readers.iter().filter(|(_, one)| !one.is_of_table) {
        // For each input: the transaction and the read of each of its outputs.
        let mut outputs: BTreeMap<Value, Vec<[&Operation; 2]>> = BTreeMap::new();
        for (transaction, step) in pipeline.committed_steps() {
            for (read, _) in reader.got.get(&step.output).into_iter().flatten() {
                let all = outputs.entry(step.input).or_default();
                all.push([transaction, *read]);
            }
        }
        for (input, all) in outputs.iter().filter(|(_, all)| all.len() > 1) {
            let text = format!("`{name}` got {} outputs of input {input}", all.len());
            findings.add(text, all.iter().flatten().copied());
        }
        let Some(end) = reader.end else { continue };
        for (input, confirm) in &inputs {
            if !outputs.contains_key(input) {
                let text = format!("`{name}` got no output of the confirmed input {input}");
                findings.add(text, [*confirm, end]);
            }
        }
    }
}

pub(super) fn only_committed(index: &Index, findings: &mut Findings) {
    let pipeline = Pipeline::of(index);
    for (name, reader) in &pipeline.readers {
        for (output, reads) in &reader.got {
            let origin = pipeline.origins.get(output).map(|(origin, _)| *origin);
            let why = match origin {
                None => "no transaction wrote",
                Some(origin) if origin.outcome == Outcome::Fail => "an aborted transaction wrote",
                Some(_) => continue,
            };
            let proof = reads.iter().map(|(read, _)| *read).chain(origin);
            findings.add(format!("`{name}` got record {output}, which {why}"), proof);
        }
    }
    // The readers that lease have no entry for a corrupt body.
    for (name, stream) in index.queues.iter().filter(|(_, one)| one.rules.pipeline) {
        if let Some(corrupt) = stream.messages.get(&CORRUPT) {
            let text = format!("`{name}` delivered a corrupt record");
            findings.add(text, corrupt.operations());
        }
    }
}

pub(super) fn all_or_nothing(index: &Index, findings: &mut Findings) {
    let pipeline = Pipeline::of(index);
    for transaction in &pipeline.transactions {
        let Some(proof) = transaction.proof else {
            continue;
        };
        for (name, reader, end) in pipeline.complete_readers(false) {
            let mut outputs = transaction.steps.iter().map(|step| step.output);
            if let Some(output) = outputs.find(|output| !reader.got.contains_key(output)) {
                let text = format!("`{name}` never got record {output} of a committed transaction");
                findings.add(text, [transaction.operation, proof, end]);
            }
        }
    }
    positions(index, &pipeline, findings);
}

/// A position is that of a transaction whose records took effect, and is not behind any such transaction.
fn positions(index: &Index, pipeline: &Pipeline, findings: &mut Findings) {
    let is_all_read = pipeline.complete_readers(false).next().is_some();
    let mut possible = BTreeSet::new();
    let mut events: BTreeMap<&str, Vec<Ranked<&Operation>>> = BTreeMap::new();
    for transaction in &pipeline.transactions {
        let is_in_doubt = transaction.operation.outcome == Outcome::Info && !is_all_read;
        for (queue, position) in positions_after(transaction.steps) {
            if is_in_doubt || transaction.proof.is_some() {
                possible.insert((queue, position));
            }
            let commit = transaction.proof.map(|proof| confirmed(position, proof));
            events.entry(queue).or_default().extend(commit);
        }
    }
    for read in index.operations {
        if let Action::Position { queue, offset } = &read.action
            && index.is_in_pipeline(queue)
        {
            if *offset != 0 && !possible.contains(&(queue.as_str(), *offset)) {
                let text = format!(
                    "`{queue}` had the position {offset}, but no transaction's records took effect with it"
                );
                findings.add(text, [read]);
            }
            events.entry(queue).or_default().push(told(*offset, read));
        }
    }
    for (queue, events) in events {
        for (proof, read) in inversions(events) {
            let text = format!("a transaction took effect without its position in `{queue}`");
            findings.add(text, [proof, read]);
        }
    }
}

/// The steps of each partition ascend, so the last one stays.
fn positions_after(steps: &[Step]) -> BTreeMap<&str, u64> {
    let mut positions = BTreeMap::new();
    for step in steps {
        positions.insert(step.queue.as_str(), step.offset.saturating_add(1));
    }
    positions
}

pub(super) fn last_values(index: &Index, findings: &mut Findings) {
    let pipeline = Pipeline::of(index);
    let mut steps: Vec<_> = pipeline.committed_steps().collect();
    steps.sort_by_key(|(transaction, step)| (step.offset, transaction.start));
    let mut expected = BTreeMap::new();
    for (transaction, step) in steps {
        expected.insert(step.key, (transaction, step.output));
    }
    for (name, reader, end) in pipeline.complete_readers(true) {
        let mut records: Vec<_> = reader.got.values().flatten().collect();
        records.sort_by_key(|(_, record)| record.offset);
        let mut table = BTreeMap::new();
        for (_, record) in records {
            table.insert(record.key, record.value);
        }
        for (key, (transaction, output)) in &expected {
            let found = match table.get(&Some(*key)) {
                Some(value) if value == output => continue,
                Some(value) => value.to_string(),
                None => "none".to_owned(),
            };
            let text = format!("the last value of key {key} is {output}, but `{name}` got {found}");
            findings.add(text, [*transaction, end]);
        }
    }
}
