//! The labels of a cluster. They are stored in separate rows, because a queue's row is rewritten whenever a message arrives or leaves.

use crate::collections::tracked::Tracked;
use crate::data::labels::{Labelled, Labels};
use crate::data::outcome::Rejection;
use crate::data::row::{LabelsOf, Row, RowKey};
use crate::state::State;

/// The labels of every object that has any.
#[derive(Default)]
pub(crate) struct LabelRows {
    rows: Tracked<LabelsOf, Labels>,
    /// The sum of [`Labels::weight`] over all rows.
    weight: usize,
}

impl LabelRows {
    pub(crate) fn weight(&self) -> usize {
        self.weight
    }

    pub(crate) fn set(&mut self, of: LabelsOf, labels: Labels) {
        if labels.is_empty() {
            return self.remove(&of);
        }
        if self.rows.get(&of) != Some(&labels) {
            self.weight += labels.weight();
            let before = self.rows.insert(of, labels);
            self.weight -= before.map_or(0, |before| before.weight());
        }
    }

    /// Removes an object's labels. Must be called whenever a namespace, queue, exchange or binding is removed.
    pub(crate) fn remove(&mut self, of: &LabelsOf) {
        self.weight -= self.rows.remove(of).map_or(0, |gone| gone.weight());
    }

    /// Loads a stored row. Returns false if it is invalid.
    pub(crate) fn load(&mut self, of: LabelsOf, labels: Labels) -> bool {
        self.weight += labels.weight();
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

    /// Whether every row of labels belongs to an existing object.
    pub(crate) fn labels_have_owners(&self) -> bool {
        self.labels.rows.keys().all(|of| match of {
            LabelsOf::Namespace(name) => self.has_namespace(name),
            LabelsOf::Queue(id) => self.queues.contains_key(id),
            LabelsOf::Exchange(id) => self.exchanges.get(id).is_some(),
            LabelsOf::Binding(id, number) => {
                let exchange = self.exchanges.get(id);
                exchange.is_some_and(|exchange| exchange.bindings.get(number).is_some())
            }
        })
    }
}
