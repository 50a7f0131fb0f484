//! Options of publishes and of dead letters: further keys, delays before routing, full queues that are skipped, and allowances.

use ticketrail_core::command::{
    Allowance, Command, ExtraRouting, Publish, RunOptions, delay_queue_of,
};
use ticketrail_core::{DeadLetter, QueueSettings};

use super::super::dice::Dice;
use super::super::state::Model;

pub(super) fn add_to(dice: &mut Dice, model: &Model, command: &mut Command) {
    let exchanges = Vec::from_iter(model.exchanges.iter().map(|it| it.name.clone()));
    let bindings = model.exchanges.iter().flat_map(|it| &it.bindings);
    let keys = bindings.map(|binding| binding.rule.key.clone());
    let keys = Vec::from_iter(keys.chain(model.queues.values().map(|it| it.name.clone())));
    match command {
        Command::CreateQueue(c) if !exchanges.is_empty() && dice.one_in(4) => {
            let exchange = dice.pick(&exchanges).clone();
            c.queue = delay_queue_of(&exchange);
            c.settings = delay_queue(&exchange);
        }
        _ => add_named(dice, &keys, &exchanges, command),
    }
}

/// The settings of the delay queue of an exchange.
pub(crate) fn delay_queue(exchange: &str) -> QueueSettings {
    QueueSettings {
        rabbitmq_rules: true,
        message_ttl_ms: Some(1),
        dead_letter: Some(DeadLetter {
            exchange: exchange.to_owned(),
            routing_key: None,
        }),
        ..QueueSettings::default()
    }
}

/// Gives a command options that name some of these keys and exchanges.
pub(super) fn add_named(
    dice: &mut Dice,
    keys: &[String],
    exchanges: &[String],
    command: &mut Command,
) {
    let routing = |dice: &mut Dice| {
        let mut some =
            |all: &[String]| Vec::from_iter(all.iter().filter(|_| dice.one_in(4)).take(3).cloned());
        let (more_keys, delayed_by) = (some(keys), some(exchanges));
        Box::new(ExtraRouting {
            more_keys,
            delayed_by,
            delay_ms: *dice.pick(&[0, 1, 300, 2_000]),
        })
    };
    let publish = |dice: &mut Dice, publish: &mut Publish| {
        // The state knows only the size of a run, so parts of one can be compared only if its messages are equally large.
        let runs = publish.runs.iter_mut();
        for run in runs.filter(|run| run.count > 0 && run.bytes.is_multiple_of(run.count.into())) {
            let parts = [
                Allowance::None,
                Allowance::HalfIfTemporary,
                Allowance::HalfIfCompacted,
                Allowance::Half,
                Allowance::Whole,
            ];
            run.options = RunOptions {
                routing: dice.maybe(3, routing),
                skips_full_queues: dice.one_in(2),
                stops_at_quota: dice.one_in(2),
                allowance: *dice.pick(&parts),
                body_bytes: dice.maybe(2, |dice| dice.below(40) as u32),
            };
        }
    };
    match command {
        Command::Publish(c) if c.takes.is_none() && dice.one_in(2) => publish(dice, c),
        Command::Transact(c) if dice.one_in(2) => publish(dice, &mut c.publish),
        Command::ForwardDeadLetters(c) => {
            for letter in &mut c.letters {
                letter.routing = dice.maybe(3, routing);
                letter.ttl_ms = dice.maybe(3, |dice| dice.between(1, 3_000));
            }
        }
        _ => {}
    }
}
