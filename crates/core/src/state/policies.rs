//! The policies of all namespaces, and how far their last changes have reached the queues.

use alloc::collections::BTreeSet;
use alloc::string::String;

use crate::collections::tracked::Tracked;
use crate::data::policy::Policies;
use crate::data::row::{PoliciesRow, Row, RowKey};
use crate::state::State;

/// The policies of each namespace that has a [`PoliciesRow`].
#[derive(Default)]
pub(crate) struct PolicyRows {
    rows: Tracked<String, OfNamespace>,
    /// The namespaces whose rows have a `pending_after`.
    pub(crate) pending: BTreeSet<String>,
}

struct OfNamespace {
    policies: Policies,
    /// See [`PoliciesRow::pending_after`].
    pending_after: Option<String>,
}

impl PolicyRows {
    pub(crate) fn set(
        &mut self,
        namespace: &str,
        policies: Policies,
        pending_after: Option<String>,
    ) {
        let namespace = String::from(namespace);
        match pending_after {
            Some(_) => self.pending.insert(namespace.clone()),
            None => self.pending.remove(&namespace),
        };
        if pending_after.is_none() && policies.iter().next().is_none() {
            self.rows.remove(&namespace);
        } else {
            let row = OfNamespace {
                policies,
                pending_after,
            };
            self.rows.insert(namespace, row);
        }
    }

    pub(crate) fn pending_after(&self, namespace: &str) -> Option<&str> {
        self.rows.get(namespace)?.pending_after.as_deref()
    }

    /// Loads a stored row. Returns false if it is invalid.
    pub(crate) fn load(&mut self, namespace: String, row: PoliciesRow) -> bool {
        let Ok(policies) = Policies::default().changed(&row.policies, &[]) else {
            return false;
        };
        let pending_after = row.pending_after;
        if pending_after.is_some() {
            self.pending.insert(namespace.clone());
        }
        let row = OfNamespace {
            policies,
            pending_after,
        };
        self.rows.load(namespace, row)
    }

    pub(crate) fn namespaces(&self) -> impl Iterator<Item = &String> {
        self.rows.keys()
    }

    pub(crate) fn rows(&self) -> impl Iterator<Item = (RowKey, Row)> {
        let rows = self.rows.iter();
        rows.map(|(namespace, row)| (RowKey::Policies(namespace.clone()), row.stored()))
    }

    pub(crate) fn drain_changes(
        &mut self,
        rows_left: &mut usize,
        tell: &mut dyn FnMut(RowKey, Option<Row>),
    ) {
        self.rows.drain_dirty(rows_left, |namespace, row| {
            let key = RowKey::Policies(namespace.clone());
            tell(key, row.map(OfNamespace::stored));
        });
    }
}

impl OfNamespace {
    fn stored(&self) -> Row {
        Row::Policies(PoliciesRow {
            policies: self.policies.iter().cloned().collect(),
            pending_after: self.pending_after.clone(),
        })
    }
}

impl State {
    /// The policies of a namespace. `None` means that there are none.
    #[must_use]
    pub fn policies(&self, namespace: &str) -> Option<&Policies> {
        self.policies.rows.get(namespace).map(|row| &row.policies)
    }

    /// Whether the last change of a namespace's policies has not reached all its queues yet.
    #[must_use]
    pub fn has_pending_policies(&self, namespace: &str) -> bool {
        self.policies.pending.contains(namespace)
    }
}
