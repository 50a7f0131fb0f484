//! Exchanges and bindings with any values in any field.

use ticketrail_core::command::{
    Command, CreateBinding, CreateExchange, DeleteBinding, DeleteExchange, ReplaceBindings,
    UpdateExchange,
};
use ticketrail_core::{
    Binding, BindingRule, Destination, ExchangeSettings, ExchangeType, HeaderMatch,
};

use super::super::dice::Dice;
use super::wild::{coin, name};

/// Any of the commands that have to do with exchanges.
pub(super) fn command(dice: &mut Dice) -> Command {
    match dice.below(8) {
        0 | 1 => Command::CreateExchange(CreateExchange {
            namespace: name(dice),
            exchange: name(dice),
            settings: ExchangeSettings {
                kind: kind(dice),
                alternate_exchange: dice.maybe(4, name),
                ..ExchangeSettings::default()
            },
        }),
        2 => Command::UpdateExchange(UpdateExchange {
            namespace: name(dice),
            exchange: name(dice),
            alternate_exchange: dice.maybe(2, name),
        }),
        3 => Command::DeleteExchange(DeleteExchange {
            namespace: name(dice),
            exchange: name(dice),
            with_bindings: coin(dice),
            with_sources: false,
        }),
        4 => Command::DeleteBinding(DeleteBinding {
            namespace: name(dice),
            binding: binding(dice),
        }),
        5 => {
            let Binding { exchange, to, rule } = binding(dice);
            Command::ReplaceBindings(ReplaceBindings {
                namespace: name(dice),
                exchange,
                to,
                key_prefix: key(dice),
                expected_keys: (0..dice.below(2)).map(|_| key(dice)).collect(),
                rule: coin(dice).then_some(rule),
                labels: Default::default(),
            })
        }
        _ => Command::CreateBinding(CreateBinding {
            namespace: name(dice),
            binding: binding(dice),
        }),
    }
}

fn kind(dice: &mut Dice) -> ExchangeType {
    *dice.pick(ExchangeType::ALL)
}

fn binding(dice: &mut Dice) -> Binding {
    let most = if dice.one_in(9) { 20 } else { 3 };
    let headers = (0..dice.below(most)).map(|_| HeaderMatch {
        name: name(dice),
        value: dice.maybe(2, |dice| name(dice).into_bytes()),
    });
    let headers = headers.collect();
    Binding {
        exchange: name(dice),
        to: match coin(dice) {
            true => Destination::Queue(name(dice)),
            false => Destination::Exchange(name(dice)),
        },
        rule: BindingRule {
            key: key(dice),
            headers,
            any: coin(dice),
            filter: dice.maybe(2, super::filters::wild_filter),
        },
    }
}

/// Few words: the model tries every number of them for each `#`.
fn key(dice: &mut Dice) -> String {
    let words = (0..dice.below(5)).map(|_| match dice.below(4) {
        0 => "*".to_owned(),
        1 => "#".to_owned(),
        _ => name(dice),
    });
    let words: Vec<String> = words.collect();
    words.join(".")
}
