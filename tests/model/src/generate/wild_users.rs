//! Commands on users and quotas, and acts, with any values.

use ticketrail_core::command::{
    AddSecret, Command, CreateUser, DeleteUser, EndSecret, Entry, SetQuota, UpdateUser,
};
use ticketrail_core::{
    ANONYMOUS, Act, NewSecret, NodeId, Permission, Right, SecretId, SecretKind, UserId, limits,
};

use super::super::dice::Dice;
use super::wild::{coin, name, number, small};

/// Gives the commands of an entry their users, and some of them acts. Now and then it adds a command.
pub(super) fn add_to(dice: &mut Dice, entry: &mut Entry) {
    for command in &mut entry.commands {
        let user = UserId(dice.maybe(4, number).unwrap_or(0));
        match command {
            Command::AttachConsumer(c) => c.user = user,
            Command::OpenProducer(c) => (c.user, c.may_take_over) = (user, dice.one_in(4)),
            Command::Publish(c) => c.producer.iter_mut().for_each(|claim| claim.user = user),
            _ => {}
        }
    }
    entry.commands.extend(dice.maybe(4, command));
    entry.acts = acts(dice, entry.commands.len());
}

/// Mostly none. They come in any order, and may name a place without a command.
pub(super) fn acts(dice: &mut Dice, commands: usize) -> Vec<(u32, Act)> {
    let one = |dice: &mut Dice| {
        let act = Act {
            user: name(dice),
            address: name(dice),
            node: NodeId(number(dice)),
            action: name(dice),
            namespace: name(dice),
            name: name(dice),
            group: name(dice),
            detail: name(dice),
        };
        (dice.below(commands as u64 + 1) as u32, act)
    };
    let count = *dice.pick(&[0, 0, 0, 0, 0, 1, 1, 3]);
    (0..count).map(|_| one(dice)).collect()
}

pub(super) fn command(dice: &mut Dice) -> Command {
    match dice.below(16) {
        0..=3 => Command::CreateUser(CreateUser {
            name: user(dice),
            description: description(dice),
            permissions: permissions(dice),
            secret: dice.maybe(2, secret),
            max_connections: small(dice),
            home: dice.maybe(4, name).unwrap_or_default(),
            key: number(dice).into(),
        }),
        4..=7 => Command::UpdateUser(UpdateUser {
            name: user(dice),
            description: dice.maybe(3, description),
            disabled: dice.maybe(3, coin),
            max_connections: dice.maybe(3, small),
            home: dice.maybe(4, name),
            replace_permissions: dice.one_in(4),
            disallow: permissions(dice),
            allow: permissions(dice),
        }),
        8..=10 => Command::AddSecret(AddSecret {
            user: user(dice),
            secret: secret(dice),
            end_others_after_ms: dice.maybe(3, number),
        }),
        11 | 12 => Command::EndSecret(EndSecret {
            user: user(dice),
            secret: SecretId(number(dice)),
            after_ms: number(dice),
        }),
        13 => Command::DeleteUser(DeleteUser { name: user(dice) }),
        14 => {
            // Mostly none: beside a tiny limit little else would happen.
            let limit = |dice: &mut Dice| dice.maybe(3, number).unwrap_or(0);
            let mut quota = SetQuota {
                namespace: name(dice),
                max_queues: dice.maybe(2, limit),
                max_bytes: dice.maybe(2, limit),
                max_routes: dice.maybe(2, limit),
                max_deduplication_ids: None,
            };
            quota.max_deduplication_ids = quota.max_routes.map(|n| n.saturating_mul(1_000_000));
            Command::SetQuota(quota)
        }
        _ => Command::Note,
    }
}

fn user(dice: &mut Dice) -> String {
    match dice.below(8) {
        0 => ANONYMOUS.to_owned(),
        1 => "a:b".to_owned(),
        _ => name(dice),
    }
}

fn description(dice: &mut Dice) -> String {
    match dice.one_in(8) {
        true => "d".repeat(limits::DESCRIPTION_BYTES_MAX + usize::from(coin(dice))),
        false => name(dice),
    }
}

fn permissions(dice: &mut Dice) -> Vec<Permission> {
    if dice.one_in(40) {
        let numbered = |number: usize| Permission {
            name: number.to_string(),
            ..Permission::everywhere(Right::Peek)
        };
        let count = limits::PERMISSIONS_MAX + usize::from(coin(dice));
        return (0..count).map(numbered).collect();
    }
    let pattern = |dice: &mut Dice| dice.maybe(3, name).unwrap_or_else(|| "*".to_owned());
    let one = |dice: &mut Dice| Permission {
        right: *dice.pick(&Right::ALL),
        namespace: pattern(dice),
        name: pattern(dice),
        group: dice.maybe(5, pattern).unwrap_or_default(),
    };
    (0..dice.below(3)).map(|_| one(dice)).collect()
}

fn secret(dice: &mut Dice) -> NewSecret {
    NewSecret {
        id: SecretId(number(dice)),
        kind: SecretKind(small(dice)),
        verifier: match dice.one_in(8) {
            true => vec![0xFF; limits::VERIFIER_BYTES_MAX + usize::from(coin(dice))],
            false => name(dice).into(),
        },
        valid_for_ms: dice.maybe(3, number),
        made_with: dice.maybe(8, number).map(SecretId),
    }
}
