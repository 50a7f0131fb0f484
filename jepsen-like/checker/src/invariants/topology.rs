//! Bindings and permissions that are created and removed under load.

use std::collections::HashMap;

use super::Findings;
use crate::history::{Action, Micros, Operation, Outcome};
use crate::index::Index;

/// The calls that may have created or removed one binding or permission.
#[derive(Default)]
struct Changes<'a> {
    enables: Vec<&'a Operation>,
    disables: Vec<(&'a Operation, Micros)>,
}

pub(super) fn takes_effect(index: &Index, findings: &mut Findings) {
    let mut all: HashMap<&str, Changes> = HashMap::new();
    for operation in index
        .operations
        .iter()
        .filter(|operation| operation.outcome != Outcome::Fail)
    {
        match &operation.action {
            Action::Enable { name } => all.entry(name).or_default().enables.push(operation),
            Action::Disable { name, grace } => all
                .entry(name)
                .or_default()
                .disables
                .push((operation, *grace)),
            _ => {}
        }
    }
    for (_, value, message) in index.messages() {
        let Some(name) = message
            .publishes
            .first()
            .and_then(|(_, item)| item.needs.as_deref())
        else {
            continue;
        };
        let changes = all.entry(name).or_default();
        // A retry may be answered with the result of the first attempt.
        let start = message
            .publishes
            .iter()
            .map(|(publish, _)| publish.start)
            .min()
            .unwrap_or(0);
        let stored = message.stored_by();
        let what = if stored.is_some_and(|end| changes.is_off(start, end)) {
            "stored without"
        } else if message
            .publishes
            .iter()
            .any(|(publish, item)| item.refused && changes.is_on(start, publish.end))
        {
            "refused in spite of"
        } else {
            continue;
        };
        let disables = changes.disables.iter().map(|(disable, _)| disable);
        let proof = message
            .operations()
            .chain(changes.enables.iter().chain(disables).copied());
        findings.add(format!("message {value} was {what} `{name}`"), proof);
    }
}

impl Changes<'_> {
    /// Whether it certainly existed all the time.
    fn is_on(&self, start: Micros, end: Micros) -> bool {
        self.enables
            .iter()
            .any(|enable| enable.is_ok() && enable.end < start)
            && self.disables.iter().all(|(disable, _)| end < disable.start)
    }

    /// Whether it certainly existed at no time. A creation with an unknown outcome may take effect after the removal.
    fn is_off(&self, start: Micros, end: Micros) -> bool {
        self.enables.iter().all(|enable| {
            let undoes = |(disable, grace): &(&Operation, Micros)| {
                disable.is_ok()
                    && enable.end <= disable.start
                    && disable.end.saturating_add(*grace) < start
            };
            end < enable.start || (enable.is_ok() && self.disables.iter().any(undoes))
        })
    }
}
