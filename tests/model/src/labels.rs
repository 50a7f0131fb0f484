//! Labels: maps by the name of what has them, and forgotten as soon as nothing has that name.

use std::collections::BTreeMap;

use ticketrail_core::command::{CreateLabelled, Creation, Declare, UpdateLabels};
use ticketrail_core::outcome::{Outcome, Rejection};
use ticketrail_core::{Labelled, Labels, Position, limits};

use super::bindings::sorted;
use super::queues::queue_answer;
use super::state::Model;
use super::{Answer, normal::invalid};

type Name = (String, Labelled);
type Texts = BTreeMap<String, String>;

impl Model {
    pub(super) fn create_labelled(&mut self, position: Position, c: &CreateLabelled) -> Answer {
        let (namespace, subject) = c.creation.subject();
        let name = name(namespace, &subject);
        let labels = self.labels_after(&name, &c.labels, &[], "labels")?;
        let outcome = self.command(position, &c.creation.clone().into())?;
        self.labels.insert(name, labels);
        Ok(outcome)
    }

    pub(super) fn declare(&mut self, position: Position, c: &Declare) -> Answer {
        let (namespace, subject) = c.creation.subject();
        let name = name(namespace, &subject);
        if let Some(found) = self.find_declared(&name) {
            self.reached("declared what exists");
            return Ok(found);
        }
        let labels = self.labels_after(&name, &c.labels, &[], "labels")?;
        let outcome = match &c.creation {
            Creation::Binding(c) => self.create_binding(c, true)?,
            other => self.command(position, &other.clone().into())?,
        };
        self.labels.insert(name, labels);
        Ok(match outcome {
            Outcome::Done => Outcome::Declared { created: true },
            other => other,
        })
    }

    fn find_declared(&mut self, name: &Name) -> Option<Outcome> {
        let (namespace, Labelled::Queue(queue)) = name else {
            self.need_labelled(name).ok()?;
            return Some(Outcome::Declared { created: false });
        };
        let id = self.target(namespace, queue)?.id;
        self.keep_queue(id);
        Some(queue_answer(&self.queues[&id], false))
    }

    pub(super) fn update_labels(&mut self, c: &UpdateLabels) -> Answer {
        let name = name(&c.namespace, &c.subject);
        self.need_labelled(&name)?;
        let labels = self.labels_after(&name, &c.set, &c.remove, "set")?;
        self.labels.insert(name, labels);
        Ok(Outcome::Done)
    }

    /// Labels end with what has them.
    pub(super) fn forget_labels(&mut self) {
        let mut all = std::mem::take(&mut self.labels);
        all.retain(|_, labels| !labels.is_empty());
        let before = all.len();
        all.retain(|name, _| self.need_labelled(name).is_ok());
        if all.len() < before {
            self.reached("labels gone with what had them");
        }
        self.labels = all;
    }

    fn need_labelled(&self, (namespace, subject): &Name) -> Result<(), Rejection> {
        match subject {
            Labelled::Namespace => self.need_namespace(namespace),
            Labelled::Queue(name) => self.need_queue(namespace, name).map(drop),
            Labelled::Exchange(name) => self.need_exchange(namespace, name).map(drop),
            Labelled::Binding(binding) => {
                let exchange = self.need_exchange(namespace, &binding.exchange)?;
                self.need_destination(namespace, &binding.to)?;
                let is_there = exchange.bindings.contains(binding);
                is_there.then_some(()).ok_or(Rejection::BindingNotFound)
            }
        }
    }

    /// The labels of something new.
    pub(super) fn first_labels(&self, set: &Labels) -> Result<Texts, Rejection> {
        let nothing = (String::new(), Labelled::Namespace);
        self.labels_after(&nothing, set, &[], "labels")
    }

    fn labels_after(
        &self,
        name: &Name,
        set: &Labels,
        remove: &[String],
        field: &'static str,
    ) -> Result<Texts, Rejection> {
        let mut labels = self.labels.get(name).cloned().unwrap_or_default();
        labels.retain(|key, _| !remove.contains(key));
        labels.extend(set.iter().map(|(key, text)| (key.into(), text.into())));
        let is_wrong = |key: &String| {
            key.is_empty()
                || key.len() > limits::LABEL_KEY_BYTES_MAX
                || key.chars().any(char::is_control)
        };
        if labels.len() > limits::LABELS_MAX
            || bytes(&labels) > limits::LABELS_BYTES_MAX
            || labels.keys().any(is_wrong)
        {
            return Err(invalid(field));
        }
        Ok(labels)
    }
}

fn name(namespace: &str, subject: &Labelled) -> Name {
    let subject = match subject {
        Labelled::Binding(binding) => Labelled::Binding(sorted(binding)),
        other => other.clone(),
    };
    (namespace.to_owned(), subject)
}

fn bytes(labels: &Texts) -> usize {
    labels
        .iter()
        .map(|(key, text)| key.len() + text.len())
        .sum()
}
