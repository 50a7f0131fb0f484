//! The labels of a cluster. They are stored in separate rows, because a queue's row is rewritten whenever a message arrives or leaves.

use crate::collections::tally::Tally;
use crate::collections::tracked::Tracked;
use crate::data::labels::{Labelled, Labels};
use crate::data::outcome::Rejection;
use crate::data::row::{LabelsOf, Row, RowKey};
use crate::state::State;

/// The labels of every object that has any.
#[derive(Default)]
pub(crate) struct LabelRows {
    rows: Tracked<LabelsOf, Labels>,
    /// The sum of [`Labels::weight`] over the rows of each namespace.
    pub(crate) weights: Tally,
}

impl LabelRows {
    pub(crate) fn set(&mut self, namespace: &str, of: LabelsOf, labels: Labels) {
        if labels.is_empty() {
            return self.remove(namespace, &of);
        }
        if self.rows.get(&of) != Some(&labels) {
            let after = labels.weight();
            let before = self.rows.insert(of, labels).map_or(0, |old| old.weight());
            self.weights.change(namespace, before, after);
        }
    }

    /// Removes an object's labels. Must be called whenever a namespace, queue, exchange or binding is removed.
    pub(crate) fn remove(&mut self, namespace: &str, of: &LabelsOf) {
        let weight = self.rows.remove(of).map_or(0, |gone| gone.weight());
        self.weights.take(namespace, weight);
    }

    /// Loads a stored row, which `State::weigh_labels` counts later. Returns false if it is invalid.
    pub(crate) fn load(&mut self, of: LabelsOf, labels: Labels) -> bool {
        !labels.is_empty() && self.rows.load(of, labels)
    }

    pub(crate) fn rows(&self) -> impl Iterator<Item = (RowKey, Row)> {
        let rows = self.rows.iter();
        rows.map(|(of, labels)| (RowKey::Labels(of.clone()), Row::Labels(labels.clone())))
    }

    pub(crate) fn drain_changes(
        &mut self,
        rows_left: &mut usize,
        tell: &mut dyn FnMut(RowKey, Option<Row>),
    ) {
        self.rows.drain_dirty(rows_left, |of, labels| {
            tell(RowKey::Labels(of.clone()), labels.cloned().map(Row::Labels));
        });
    }
}

impl State {
    /// The labels of an object; empty if it does not exist.
    #[must_use]
    pub fn labels(&self, of: &LabelsOf) -> Labels {
        self.labels.rows.get(of).cloned().unwrap_or_default()
    }

    /// Whether anything has labels.
    #[must_use]
    pub fn has_labels(&self) -> bool {
        !self.labels.rows.is_empty()
    }

    /// Looks up the labels of a namespace, queue, exchange or binding by name.
    ///
    /// # Errors
    /// `NamespaceNotFound`, `QueueNotFound`, `ExchangeNotFound`, `BindingNotFound`.
    pub fn labels_by_name(&self, namespace: &str, subject: &Labelled) -> Result<Labels, Rejection> {
        Ok(self.labels(&self.find_labelled(namespace, subject)?))
    }

    pub(crate) fn find_labelled(
        &self,
        namespace: &str,
        subject: &Labelled,
    ) -> Result<LabelsOf, Rejection> {
        Ok(match subject {
            Labelled::Namespace => {
                self.find_namespace(namespace)?;
                LabelsOf::Namespace(namespace.into())
            }
            Labelled::Queue(name) => LabelsOf::Queue(self.find_queue(namespace, name)?),
            Labelled::Exchange(name) => LabelsOf::Exchange(self.find_exchange(namespace, name)?),
            Labelled::Binding(binding) => {
                let (exchange, number) = self.find_binding(namespace, binding)?;
                LabelsOf::Binding(exchange, number)
            }
        })
    }

    /// Counts the labels after a restore. Returns false if a row belongs to no existing object.
    pub(crate) fn weigh_labels(&mut self) -> bool {
        let mut weights: Tally = Tally::default();
        for (of, labels) in self.labels.rows.iter() {
            let Some(namespace) = self.namespace_of_labelled(of) else {
                return false;
            };
            weights.add(namespace, labels.weight());
        }
        self.labels.weights = weights;
        true
    }

    /// `None` if the object does not exist.
    fn namespace_of_labelled<'a>(&'a self, of: &'a LabelsOf) -> Option<&'a str> {
        match of {
            LabelsOf::Namespace(name) => self.has_namespace(name).then_some(name.as_str()),
            LabelsOf::Queue(id) => Some(&*self.queues.get(id)?.namespace),
            LabelsOf::Exchange(id) => Some(self.exchanges.get(id)?.row.namespace.as_str()),
            LabelsOf::Binding(id, number) => {
                let exchange = self.exchanges.get(id)?;
                let binding = exchange.bindings.get(number);
                binding.map(|_| exchange.row.namespace.as_str())
            }
        }
    }
}
