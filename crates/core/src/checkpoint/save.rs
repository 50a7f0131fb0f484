//! Converts the state to rows: all of them, or those that changed. `restore` reads them back.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;

use crate::data::row::{MetaRow, Row, RowKey};
use crate::state::State;

impl State {
    /// All rows, in the order of their keys.
    #[must_use]
    pub fn rows(&self) -> Vec<(RowKey, Row)> {
        let mut rows = Vec::new();
        rows.push((RowKey::Meta, self.meta_row()));
        for (name, namespace) in self.namespaces.iter() {
            let row = Row::Namespace(namespace.row);
            rows.push((RowKey::Namespace(name.clone()), row));
        }
        for (id, producer) in self.producers.iter() {
            rows.push((RowKey::Producer(*id), Row::Producer(producer.row.clone())));
            for (chunk, stored) in producer.chunks.iter() {
                let row = Row::ProducerChunk(stored.clone());
                rows.push((RowKey::ProducerChunk(*id, *chunk), row));
            }
        }
        for (id, session) in self.context.sessions.iter() {
            rows.push((RowKey::Session(*id), Row::Session(session.row.clone())));
        }
        for queue in self.queues.values() {
            queue.rows(&self.context.messages, &mut rows);
        }
        for (id, node) in self.nodes.iter() {
            rows.push((RowKey::Node(*id), Row::Node(*node)));
        }
        for (id, exchange) in self.exchanges.iter() {
            rows.push((RowKey::Exchange(*id), Row::Exchange(exchange.row.clone())));
            for (number, binding) in exchange.bindings.iter() {
                let row = Row::Binding(binding.clone());
                rows.push((RowKey::Binding(*id, *number), row));
            }
        }
        for (id, job) in self.jobs.iter() {
            rows.push((RowKey::Job(*id), Row::Job(job.clone())));
        }
        for (chunk, requests) in self.requests.log.chunks.iter() {
            let row = Row::Requests(requests.clone());
            rows.push((RowKey::Requests(*chunk), row));
        }
        for (chunk, transactions) in self.transactions.chunks.iter() {
            let row = Row::Transactions(transactions.clone());
            rows.push((RowKey::Transactions(*chunk), row));
        }
        if let Some(rule) = self.tls_rule() {
            rows.push((RowKey::TlsRule, Row::TlsRule(rule)));
        }
        for (id, user) in self.users.rows.iter() {
            rows.push((RowKey::User(*id), Row::User(user.clone())));
        }
        for (number, row) in self.audit.iter() {
            rows.push((RowKey::Audit(*number), Row::Audit(row.clone())));
        }
        for (name, row) in self.schedules.rows.iter() {
            rows.push((RowKey::Schedule(name.clone()), Row::Schedule(row.clone())));
        }
        self.context.deduplication.rows(&mut rows);
        self.context.statuses.rows(&mut rows);
        self.context.memberships.rows(&mut rows);
        for (&(group, partition), row) in self.context.positions.rows.iter() {
            rows.push((
                RowKey::Position(group, partition),
                Row::Position(row.clone()),
            ));
        }
        for (key, row) in self.sequences.rows.iter() {
            rows.push((RowKey::Sequence(*key), Row::Sequence(row.clone())));
        }
        for (id, row) in self.transactionals.rows.iter() {
            let row = Row::Transactional(row.clone().into());
            rows.push((RowKey::Transactional(id.clone()), row));
        }
        self.archive.rows(&mut rows);
        self.catalog.rows(&mut rows);
        rows.extend(self.labels.rows());
        rows.extend(self.policies.rows());
        rows.extend(self.context.reasons.rows());
        rows.sort_by(|a, b| a.0.cmp(&b.0));
        rows
    }

    /// How many queues have rows in the next [`State::drain_changes`].
    #[must_use]
    pub fn changed_queues(&self) -> usize {
        self.context.dirty.len()
    }

    /// Reports the rows that changed since the last call (`None` = deleted), each once, in any
    /// order. A row that was created and deleted in between does not appear.
    pub fn drain_changes(&mut self, tell: impl FnMut(RowKey, Option<Row>)) {
        self.drain_some_changes(usize::MAX, tell);
    }

    /// Reports up to `rows_max` changed rows, fewer if they are long, and returns whether that was all. Entries may be applied between
    /// calls, and a row may then be reported again. The reported rows add up to a state only when a call returns true.
    pub fn drain_some_changes(
        &mut self,
        rows_max: usize,
        mut tell: impl FnMut(RowKey, Option<Row>),
    ) -> bool {
        // Handle the deleted rows before any other change, because a deleted row may since have been recreated.
        let all_gone = &mut self.context.gone;
        let gone = match all_gone.len().saturating_sub(rows_max) {
            0 => core::mem::take(all_gone),
            later => all_gone.split_off(later),
        };
        let rows_left = &mut (rows_max - gone.len());
        let mut gone: BTreeSet<RowKey> = gone.into_iter().collect();
        let mut tell_new = |key: RowKey, row| {
            if !gone.is_empty() {
                gone.remove(&key);
            }
            tell(key, row);
        };
        self.namespaces.drain_dirty(rows_left, |name, namespace| {
            let row = namespace.map(|namespace| Row::Namespace(namespace.row));
            tell_new(RowKey::Namespace(name.clone()), row);
        });
        self.drain_producers(rows_left, &mut tell_new);
        self.drain_exchanges(rows_left, &mut tell_new);
        self.labels.drain_changes(rows_left, &mut tell_new);
        self.policies.drain_changes(rows_left, &mut tell_new);
        self.archive.drain_changes(rows_left, &mut tell_new);
        self.catalog.drain_changes(rows_left, &mut tell_new);
        self.context.reasons.drain_changes(rows_left, &mut tell_new);
        self.context.sessions.drain_dirty(rows_left, |id, session| {
            let row = session.map(|session| Row::Session(session.row.clone()));
            tell_new(RowKey::Session(*id), row);
        });
        self.nodes.drain_dirty(rows_left, |id, node| {
            tell_new(RowKey::Node(*id), node.map(|node| Row::Node(*node)));
        });
        self.tls_rule.drain_dirty(rows_left, |(), rule| {
            tell_new(RowKey::TlsRule, rule.copied().map(Row::TlsRule));
        });
        self.users.rows.drain_dirty(rows_left, |id, user| {
            tell_new(RowKey::User(*id), user.cloned().map(Row::User));
        });
        self.audit.drain_dirty(rows_left, |number, row| {
            tell_new(RowKey::Audit(*number), row.cloned().map(Row::Audit));
        });
        self.jobs.drain_dirty(rows_left, |id, job| {
            tell_new(RowKey::Job(*id), job.map(|job| Row::Job(job.clone())));
        });
        self.requests
            .log
            .chunks
            .drain_dirty(rows_left, |chunk, requests| {
                let row = requests.map(|requests| Row::Requests(requests.clone()));
                tell_new(RowKey::Requests(*chunk), row);
            });
        let transactions = &mut self.transactions.chunks;
        transactions.drain_dirty(rows_left, |chunk, transactions| {
            let row = transactions.cloned().map(Row::Transactions);
            tell_new(RowKey::Transactions(*chunk), row);
        });
        let ids = &mut self.context.deduplication;
        ids.drain_changes(rows_left, &mut tell_new);
        (self.context.statuses).drain_changes(rows_left, &mut tell_new);
        (self.context.memberships).drain_changes(rows_left, &mut tell_new);
        let positions = &mut self.context.positions.rows;
        positions.drain_dirty(rows_left, |&(group, partition), row| {
            tell_new(
                RowKey::Position(group, partition),
                row.cloned().map(Row::Position),
            );
        });
        self.sequences.rows.drain_dirty(rows_left, |key, row| {
            tell_new(RowKey::Sequence(*key), row.cloned().map(Row::Sequence));
        });
        self.transactionals.rows.drain_dirty(rows_left, |id, row| {
            let row = row.map(|row| Row::Transactional(row.clone().into()));
            tell_new(RowKey::Transactional(id.clone()), row);
        });
        self.schedules.rows.drain_dirty(rows_left, |name, row| {
            tell_new(
                RowKey::Schedule(name.clone()),
                row.cloned().map(Row::Schedule),
            );
        });
        while *rows_left > 0
            && let Some(id) = self.context.dirty.first()
        {
            let queue = self.queues.get_mut(id);
            if queue.is_none_or(|queue| {
                queue.drain_changes(&mut self.context.messages, rows_left, &mut tell_new)
            }) {
                self.context.dirty.pop_first();
            }
        }
        let is_all = *rows_left > 0;
        if is_all && core::mem::take(&mut self.meta_dirty) {
            tell_new(RowKey::Meta, Some(self.meta_row()));
        }
        gone.into_iter().for_each(|key| tell(key, None));
        is_all
    }

    /// Reports changed producers. Each stays dirty until all its chunks are reported, because chunks are found only through their producer.
    fn drain_producers(
        &mut self,
        rows_left: &mut usize,
        tell: &mut dyn FnMut(RowKey, Option<Row>),
    ) {
        while let Some(id) = self.producers.first_dirty() {
            if let Some(producer) = self.producers.get_unmarked(&id) {
                producer.chunks.drain_dirty(rows_left, |chunk, stored| {
                    let row = stored.map(|stored| Row::ProducerChunk(stored.clone()));
                    tell(RowKey::ProducerChunk(id, *chunk), row);
                });
            }
            if *rows_left == 0 {
                return;
            }
            *rows_left -= 1;
            self.producers.drain_dirty(&mut 1, |_, producer| {
                let row = producer.map(|producer| Row::Producer(producer.row.clone()));
                tell(RowKey::Producer(id), row);
            });
        }
    }

    /// Reports changed exchanges. Each stays dirty until all its bindings are reported, because bindings are found only through their exchange.
    fn drain_exchanges(
        &mut self,
        rows_left: &mut usize,
        tell: &mut dyn FnMut(RowKey, Option<Row>),
    ) {
        while let Some(id) = self.exchanges.first_dirty() {
            if let Some(exchange) = self.exchanges.get_unmarked(&id) {
                exchange.bindings.drain_dirty(rows_left, |number, binding| {
                    let row = binding.map(|binding| Row::Binding(binding.clone()));
                    tell(RowKey::Binding(id, *number), row);
                });
            }
            if *rows_left == 0 {
                return;
            }
            *rows_left -= 1;
            self.exchanges.drain_dirty(&mut 1, |_, exchange| {
                let row = exchange.map(|exchange| Row::Exchange(exchange.row.clone()));
                tell(RowKey::Exchange(id), row);
            });
        }
    }

    fn meta_row(&self) -> Row {
        Row::Meta(MetaRow {
            applied_index: self.applied_index,
            lease_now: self.context.lease_now,
            wall_now: self.context.wall_now,
            digest: self.digest,
            version: self.context.version,
            bootstrap: self.bootstrap,
            next_queue: self.next_queue,
            next_exchange: self.next_exchange,
            next_job: self.next_job,
            next_message_id: self.next_message_id,
            unroutable: self.unroutable,
            reprieve: self.requests.reprieve,
            last_user: self.users.last_id,
            ancestors: self.ancestors.clone(),
            sequence_losses: self.sequences.losses,
        })
    }
}
