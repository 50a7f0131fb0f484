//! Plans the labels of a declared topology. Declared labels are set; other labels are kept, since somebody else may own them.

use std::collections::BTreeMap;

use ticketrail_core::command::{CreateLabelled, Creation, Declare, UpdateLabels};
use ticketrail_core::{Command, Labels};
use ticketrail_proto::error::{Problem, Problems};
use ticketrail_proto::v1::SettingChange;

use super::changes::{Changed, Subject};
use super::declared::DeclaredTopology;
use super::known::Known;
use super::plan::{binding_at, exchange_at, queue_at};
use super::planned_change::PlannedChange;
use super::protocols::is_lenient;
use super::setting_changes;

/// Gives labels to the changes that create or update something, and adds a change where only labels differ.
pub(super) fn add_labels(
    namespace: &str,
    declared: &DeclaredTopology,
    known: &Known,
    plan: &mut Vec<PlannedChange>,
    problems: &mut Problems,
) {
    if declared.labels.is_empty() {
        return;
    }
    let places = plan.iter().map(|planned| planned.change.subject.clone());
    let places: BTreeMap<Changed, usize> = places.zip(0..).collect();
    for (place, subject) in declared.subjects() {
        let Some(wanted) = declared.labels.get(&subject) else {
            continue;
        };
        let at = match subject {
            Subject::Namespace => "topology".to_owned(),
            Subject::Queue(_) => queue_at(place),
            Subject::Exchange(_) => exchange_at(place),
            Subject::Binding(_) => binding_at(place),
        };
        let there = known.labels.get(&subject).cloned().unwrap_or_default();
        if let Some(must) = there.changed(wanted, &[]).wrong() {
            problems.add(Problem::field_must(format!("{at}.labels"), must));
            continue;
        }
        let mut planned = places
            .get(&subject.clone().into())
            .and_then(|at| plan.get_mut(*at));
        if let Some(planned) = &mut planned
            && let Some(creation) = creation(&planned.command)
        {
            let labels = wanted.clone();
            planned.command = match creation {
                Creation::Binding(_) if is_lenient(wanted) => {
                    Command::Declare(Declare { creation, labels })
                }
                _ => Command::CreateLabelled(CreateLabelled { creation, labels }),
            };
            continue;
        }
        let told = differences(&there, wanted);
        if told.is_empty() {
            continue;
        }
        let command = Command::UpdateLabels(UpdateLabels {
            namespace: namespace.to_owned(),
            subject: subject.clone(),
            set: wanted.clone(),
            remove: Vec::new(),
        });
        match planned {
            Some(planned) => {
                planned.change.settings.extend(told);
                planned.then = Some(command);
            }
            None => plan.push(PlannedChange::update(subject, told, command, at)),
        }
    }
}

fn creation(command: &Command) -> Option<Creation> {
    match command {
        Command::CreateQueue(c) => Some(Creation::Queue(c.clone())),
        Command::CreateExchange(c) => Some(Creation::Exchange(c.clone())),
        Command::CreateBinding(c) => Some(Creation::Binding(c.clone())),
        _ => None,
    }
}

fn differences(there: &Labels, wanted: &Labels) -> Vec<SettingChange> {
    let there: BTreeMap<&str, &str> = there.iter().collect();
    let differing = wanted.iter().filter_map(|(key, text)| {
        let before = there.get(key).copied();
        (before != Some(text)).then(|| setting_changes::label_change(key, before, text))
    });
    differing.collect()
}
