//! What clients of RabbitMQ need, with any values in any field.

use ticketrail_core::SessionId;
use ticketrail_core::command::{Command, Declare, Fetch, QueueDeclaration};
use ticketrail_core::{KeyHash, Offset};

use super::super::dice::Dice;
use super::labels::creation;
use super::rabbitmq::mode;
use super::wild::{coin, number, settings};
use super::wild_labels::labels;

/// Fills in a command's fields of version 4, or turns it into a command of that version.
pub(super) fn change(dice: &mut Dice, command: &mut Command) {
    match command {
        Command::AttachConsumer(c) => {
            c.mode = dice.maybe(2, mode).unwrap_or_default();
            c.mode.key = dice.maybe(10, number).map(KeyHash::new);
            c.declaration = dice.maybe(3, |dice| {
                Box::new(QueueDeclaration {
                    settings: settings(dice),
                    labels: labels(dice),
                })
            });
            c.queue_owner = dice.maybe(3, |dice| SessionId(number(dice).into()));
        }
        Command::SetPrefetch(c) if coin(dice) => c.passive = coin(dice),
        Command::SetPrefetch(c) => {
            let (session, owner) = (c.session, c.owner);
            let count = *dice.pick(&[0, 0, 1, 3, 300]);
            let offsets = (0..count).map(|_| Offset(number(dice))).collect();
            *command = Command::Fetch(Fetch {
                session,
                owner,
                offsets,
            });
        }
        Command::Receive(c) => c.offsets = Vec::from_iter(dice.maybe(4, number).map(Offset)),
        Command::DeleteQueue(c) => (c.if_unused, c.ignores_leased) = (coin(dice), coin(dice)),
        Command::DeleteExchange(c) => c.with_sources = coin(dice),
        Command::CreateExchange(c) => {
            c.settings.auto_delete = dice.one_in(3);
            c.settings.rabbitmq_rules = coin(dice);
        }
        _ => {}
    }
    if let Some(creation) = creation(command).filter(|_| dice.one_in(4)) {
        let labels = labels(dice);
        *command = Command::Declare(Declare { creation, labels });
    }
}

pub(super) fn max_priority(dice: &mut Dice) -> u64 {
    match dice.one_in(3) {
        true => number(dice),
        false => *dice.pick(&[4, 9, 31, 32, 260]),
    }
}
