//! Labels, on what is made and on what is there.

use ticketrail_core::command::{Command, CreateLabelled, Creation, UpdateLabels};
use ticketrail_core::version::LABELS;
use ticketrail_core::{Labelled, Labels, limits};

use super::super::dice::Dice;
use super::super::state::Model;
use super::Generator;

const KEYS: [&str; 4] = ["team", "note", "tr.x", "größe"];

impl Generator {
    /// The command, now and then with labels or with a change of labels behind it.
    pub(super) fn with_labels(&mut self, model: &Model, command: Command) -> Vec<Command> {
        let dice = &mut self.label_dice;
        if model.version < LABELS {
            return vec![command];
        }
        let first = match creation(&command) {
            Some(creation) if dice.one_in(3) => {
                let labels = labels(dice, false);
                Command::CreateLabelled(CreateLabelled { creation, labels })
            }
            _ => command,
        };
        let update = dice.maybe(40, |dice| update(dice, model));
        [first].into_iter().chain(update).collect()
    }
}

pub(super) fn creation(command: &Command) -> Option<Creation> {
    match command {
        Command::CreateNamespace(c) => Some(Creation::Namespace(c.clone())),
        Command::CreateQueue(c) => Some(Creation::Queue(c.clone())),
        Command::CreateExchange(c) => Some(Creation::Exchange(c.clone())),
        Command::CreateBinding(c) => Some(Creation::Binding(c.clone())),
        _ => None,
    }
}

fn update(dice: &mut Dice, model: &Model) -> Command {
    let default = limits::DEFAULT_NAMESPACE.to_owned();
    let mut all = vec![(&default, Labelled::Queue("none".to_owned()))];
    all.extend(
        model
            .namespaces
            .iter()
            .map(|name| (name, Labelled::Namespace)),
    );
    for queue in model.queues.values() {
        all.push((&queue.namespace, Labelled::Queue(queue.name.clone())));
    }
    for exchange in &model.exchanges {
        all.push((
            &exchange.namespace,
            Labelled::Exchange(exchange.name.clone()),
        ));
        let bindings = exchange.bindings.iter().cloned().map(Labelled::Binding);
        all.extend(bindings.map(|binding| (&exchange.namespace, binding)));
    }
    let (namespace, subject) = dice.pick(&all).clone();
    Command::UpdateLabels(UpdateLabels {
        namespace: namespace.clone(),
        subject,
        set: labels(dice, true),
        remove: (0..dice.below(3))
            .map(|_| dice.pick(&KEYS).to_string())
            .collect(),
    })
}

/// Two large texts are more than one thing may have.
pub(super) fn labels(dice: &mut Dice, may_be_large: bool) -> Labels {
    let large = "x".repeat(limits::LABELS_BYTES_MAX / 2);
    let label = |dice: &mut Dice| {
        let key = match dice.one_in(60) {
            true => *dice.pick(&["", "a\tb"]),
            false => *dice.pick(&KEYS),
        };
        let text = match may_be_large && dice.one_in(6) {
            true => large.as_str(),
            false => *dice.pick(&["", "a", "zwei\nZeilen"]),
        };
        (key, text)
    };
    (0..dice.below(4)).map(|_| label(dice)).collect()
}
