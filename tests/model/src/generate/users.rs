//! Users and their secrets, who sends the other commands, what is audited, and quotas.

use ticketrail_core::command::{
    AddSecret, Command, CreateUser, DeleteUser, EndSecret, Entry, SetQuota, UpdateUser,
};
use ticketrail_core::version::{CREDENTIAL_CHANGES, USERS};
use ticketrail_core::{
    ANONYMOUS, NewSecret, Permission, Right, SecretId, SecretKind, UserId, limits,
};

use super::super::dice::Dice;
use super::super::state::Model;
use super::{Generator, wild_users};

const NAMES: [&str; 4] = [ANONYMOUS, "admin", "billing", "zoë"];

impl Generator {
    /// The entry as a cluster with users has it, in an episode that has some.
    pub(super) fn with_users(&mut self, model: &Model, mut entry: Entry) -> Entry {
        let (Some(dice), USERS..) = (&mut self.user_dice, model.version) else {
            return entry;
        };
        for command in &mut entry.commands {
            sign(dice, model, command);
        }
        if dice.one_in(3) {
            let place = dice.below(entry.commands.len() as u64 + 1) as usize;
            entry.commands.insert(place, command(dice, model));
        }
        entry.acts = wild_users::acts(dice, entry.commands.len());
        entry
    }
}

/// Says who sends a command: mostly the user to whom its session or producer belongs.
fn sign(dice: &mut Dice, model: &Model, command: &mut Command) {
    let mut users: Vec<UserId> = model.users.values().map(|user| user.id).collect();
    // Perhaps one that was deleted.
    users.push(UserId(dice.below(model.last_user + 1)));
    let anybody = *dice.pick(&users);
    let is_own = !dice.one_in(8);
    let mostly = |owner: Option<UserId>| owner.filter(|_| is_own).unwrap_or(anybody);
    match command {
        Command::AttachConsumer(c) => {
            c.user = mostly(model.sessions.get(&c.session).map(|s| s.user));
        }
        Command::OpenProducer(c) => (c.user, c.may_take_over) = (anybody, dice.one_in(3)),
        Command::Publish(c) => {
            if let Some(claim) = &mut c.producer {
                claim.user = mostly(model.producers.get(&claim.id).map(|p| p.user));
            }
        }
        _ => {}
    }
}

fn home(dice: &mut Dice) -> String {
    (*dice.pick(&["", "default", "other"])).to_owned()
}

fn command(dice: &mut Dice, model: &Model) -> Command {
    let name = (*dice.pick(&NAMES)).to_owned();
    match dice.below(20) {
        0..=3 => Command::CreateUser(CreateUser {
            name,
            description: String::new(),
            permissions: permissions(dice),
            secret: (!dice.one_in(4)).then(|| secret(dice)),
            max_connections: dice.below(2) as u32,
            home: dice.maybe(4, home).unwrap_or_default(),
            key: dice.below(3).into(),
        }),
        4..=7 => {
            let has = model.users.get(&name).into_iter();
            let mut disallow: Vec<Permission> = has.flat_map(|u| u.permissions.clone()).collect();
            disallow.retain(|_| dice.one_in(3));
            Command::UpdateUser(UpdateUser {
                name,
                description: dice.maybe(4, |dice| dice.below(2).to_string()),
                disabled: dice.maybe(3, |dice| dice.one_in(2)),
                max_connections: dice.maybe(4, |dice| dice.below(2) as u32),
                home: dice.maybe(4, home),
                replace_permissions: dice.one_in(8),
                disallow,
                allow: permissions(dice),
            })
        }
        8..=11 => {
            let mut has = model.users.get(&name).into_iter().flat_map(|u| &u.secrets);
            let password = has.find(|s| s.kind == SecretKind::PASSWORD).map(|s| s.id);
            let made_with =
                password.filter(|_| model.version >= CREDENTIAL_CHANGES && !dice.one_in(4));
            Command::AddSecret(AddSecret {
                user: name,
                secret: NewSecret {
                    made_with,
                    ..secret(dice)
                },
                end_others_after_ms: dice.maybe(3, time_ms),
            })
        }
        12 | 13 => {
            let has = model.users.get(&name).into_iter();
            let mut ids: Vec<SecretId> = has.flat_map(|u| &u.secrets).map(|s| s.id).collect();
            ids.push(SecretId(0));
            Command::EndSecret(EndSecret {
                user: name,
                secret: *dice.pick(&ids),
                after_ms: time_ms(dice),
            })
        }
        14 => Command::DeleteUser(DeleteUser { name }),
        15 | 16 => quota(dice, model),
        17 => Command::Note,
        _ => wild_users::command(dice),
    }
}

fn permissions(dice: &mut Dice) -> Vec<Permission> {
    let one = |dice: &mut Dice| {
        let right = *dice.pick(&Right::ALL);
        let mut permission = Permission::everywhere(right);
        if !right.is_cluster_wide() {
            permission.namespace = (*dice.pick(&["default", "o*", "*"])).to_owned();
            permission.name = (*dice.pick(&["orders", "orders*", "*s", "*"])).to_owned();
        }
        if right.takes_groups() {
            permission.group = (*dice.pick(&["", "billing", "billing*", "*"])).to_owned();
        }
        permission
    };
    (0..dice.below(4)).map(|_| one(dice)).collect()
}

/// From so few that they meet.
fn secret(dice: &mut Dice) -> NewSecret {
    NewSecret {
        id: SecretId(dice.below(12)),
        kind: *dice.pick(&[
            SecretKind::TOKEN,
            SecretKind::PASSWORD,
            SecretKind::CERTIFICATE,
        ]),
        verifier: dice.below(2).to_string().into(),
        valid_for_ms: dice.maybe(3, time_ms),
        made_with: None,
    }
}

fn time_ms(dice: &mut Dice) -> u64 {
    *dice.pick(&[0, 1, 2_000, 60_000, limits::SECRET_MS_MAX])
}

/// Near to what the namespace holds, or no limit.
fn quota(dice: &mut Dice, model: &Model) -> Command {
    let namespace = (*dice.pick(&["default", "default", "other"])).to_owned();
    let queues = model.queues.values().filter(|q| q.namespace == namespace);
    let bytes = u64::try_from(queues.map(|q| q.bytes()).sum::<u128>()).unwrap_or(0);
    let mut up_to = |most: u64| dice.maybe(2, |dice| dice.below(2) * dice.between(most / 2, most));
    Command::SetQuota(SetQuota {
        namespace,
        max_queues: up_to(6),
        max_bytes: up_to(bytes.min(1 << 40) * 2 + 200),
        max_routes: up_to(8),
        max_deduplication_ids: None,
    })
}
