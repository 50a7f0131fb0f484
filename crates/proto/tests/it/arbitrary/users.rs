//! Any user, act and quota, in commands and in rows.

use std::sync::Arc;

use proptest::collection::vec;
use proptest::option::of;
use proptest::prelude::*;
use ticketrail_core::command::*;
use ticketrail_core::*;

use super::name;

fn permissions() -> BoxedStrategy<Vec<Permission>> {
    let right = proptest::sample::select(Right::ALL.to_vec());
    let one = (right, name(), name(), name());
    let one = one.prop_map(|(right, namespace, name, group)| Permission {
        right,
        namespace,
        name,
        group,
    });
    vec(one, 0..3).boxed()
}

fn new_secret() -> BoxedStrategy<NewSecret> {
    let kind = prop_oneof![0_u32..5, any::<u32>()];
    let parts = (
        any::<(u64, Option<u64>, Option<u64>)>(),
        kind,
        vec(any::<u8>(), 0..40),
    );
    let secret = parts.prop_map(
        |((id, valid_for_ms, made_with), kind, verifier)| NewSecret {
            id: SecretId(id),
            kind: SecretKind(kind),
            verifier,
            valid_for_ms,
            made_with: made_with.map(SecretId),
        },
    );
    secret.boxed()
}

pub(crate) fn act() -> BoxedStrategy<Act> {
    let who = (name(), name(), any::<u64>());
    let act = (who, name(), (name(), name(), name()), name()).prop_map(
        |((user, address, node), action, (namespace, name, group), detail)| Act {
            user,
            address,
            node: NodeId(node),
            action,
            namespace,
            name,
            group,
            detail,
        },
    );
    act.boxed()
}

pub(super) fn quota() -> impl Strategy<Value = Quota> {
    let limit = || prop_oneof![Just(0), any::<u64>()];
    (limit(), limit(), limit(), limit()).prop_map(
        |(max_queues, max_bytes, max_routes, max_deduplication_ids)| Quota {
            max_queues,
            max_bytes,
            max_routes,
            max_deduplication_ids,
        },
    )
}

pub(super) fn command() -> impl Strategy<Value = Command> {
    let numbers = (any::<u32>(), name(), any::<u128>());
    let create = (name(), name(), permissions(), of(new_secret()), numbers).prop_map(
        |(name, description, permissions, secret, (max_connections, home, key))| {
            Command::CreateUser(CreateUser {
                name,
                description,
                permissions,
                secret,
                max_connections,
                home,
                key,
            })
        },
    );
    let changes = (any::<(Option<bool>, bool)>(), of(0_u32..3), of(name()));
    let update = (name(), of(name()), changes, permissions(), permissions()).prop_map(
        |(
            name,
            description,
            ((disabled, replace_permissions), max_connections, home),
            disallow,
            allow,
        )| {
            Command::UpdateUser(UpdateUser {
                name,
                description,
                disabled,
                max_connections,
                home,
                replace_permissions,
                disallow,
                allow,
            })
        },
    );
    // `Some(0)` must stay distinct from `None`.
    let number = || of(prop_oneof![Just(0), any::<u64>()]);
    prop_oneof![
        create.boxed(),
        update.boxed(),
        (name(), new_secret(), number()).prop_map(|(user, secret, end_others_after_ms)| {
            Command::AddSecret(AddSecret {
                user,
                secret,
                end_others_after_ms,
            })
        }),
        (name(), any::<(u64, u64)>()).prop_map(|(user, (secret, after_ms))| {
            Command::EndSecret(EndSecret {
                user,
                secret: SecretId(secret),
                after_ms,
            })
        }),
        name().prop_map(|name| Command::DeleteUser(DeleteUser { name })),
        (name(), number(), number(), number(), number()).prop_map(
            |(namespace, max_queues, max_bytes, max_routes, max_deduplication_ids)| {
                Command::SetQuota(SetQuota {
                    namespace,
                    max_queues,
                    max_bytes,
                    max_routes,
                    max_deduplication_ids,
                })
            }
        ),
        Just(Command::Note),
    ]
}

pub(super) fn row() -> impl Strategy<Value = Row> {
    let secret = (new_secret(), any::<u64>()).prop_map(|(new, created_at)| Secret {
        id: new.id,
        kind: new.kind,
        verifier: new.verifier,
        created_at: WallTime(created_at),
        ends_at: new.valid_for_ms.map(WallTime),
        session_of: new.made_with,
    });
    let numbers = (any::<(u64, bool, u32, u128, u64)>(), name());
    let user = (name(), name(), permissions(), vec(secret, 0..3), numbers).prop_map(
        |(name, description, permissions, secrets, numbers)| {
            let ((id, disabled, max_connections, key, created_at), home) = numbers;
            Row::User(Arc::new(UserRow {
                id: UserId(id),
                name,
                description,
                disabled,
                permissions,
                secrets,
                max_connections,
                home,
                key,
                created_at: WallTime(created_at),
            }))
        },
    );
    let audit = (any::<(u64, u64)>(), act()).prop_map(|((number, time), act)| {
        let time = WallTime(time);
        Row::Audit(Box::new(AuditRow { number, time, act }))
    });
    prop_oneof![user.boxed(), audit.boxed()]
}
