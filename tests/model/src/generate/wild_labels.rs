//! Labels with any values in any field.

use ticketrail_core::Labels;
use ticketrail_core::command::{Command, CreateLabelled, UpdateLabels};

use super::super::dice::Dice;
use super::labels::creation;
use super::wild::name;

/// What makes something gets labels now and then, or becomes a change of the labels of that.
pub(super) fn perhaps(dice: &mut Dice, command: Command) -> Command {
    let Some(creation) = creation(&command) else {
        return command;
    };
    match dice.below(6) {
        0 => {
            let labels = labels(dice);
            Command::CreateLabelled(CreateLabelled { creation, labels })
        }
        1 => {
            let (namespace, subject) = creation.subject();
            Command::UpdateLabels(UpdateLabels {
                namespace: namespace.to_owned(),
                subject,
                set: labels(dice),
                remove: (0..dice.below(3)).map(|_| name(dice)).collect(),
            })
        }
        _ => command,
    }
}

pub(super) fn labels(dice: &mut Dice) -> Labels {
    let all: Vec<_> = (0..dice.below(3))
        .map(|_| (name(dice), name(dice)))
        .collect();
    all.iter().map(|(key, text)| (&**key, &**text)).collect()
}
