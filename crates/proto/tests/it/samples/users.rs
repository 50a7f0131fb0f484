//! Users, quotas and the audit log, and what belongs to a user. Each right has a sample.

use std::sync::Arc;

use bytes::Bytes;
use ticketrail_core::command::*;
use ticketrail_core::row::{MetaRow, NamespaceRow, ProducerRow, SessionRow};
use ticketrail_core::*;

use super::rows::{meta, producer, session};
use super::{ID, released};

const BILLING: UserId = UserId(7);
const SECRET: SecretId = SecretId(0x0123_4567_89ab_cdef);

pub(crate) fn act() -> Act {
    Act {
        user: "alice".to_owned(),
        address: "192.0.2.7:50000".to_owned(),
        node: NodeId(2),
        action: "SeekGroup".to_owned(),
        namespace: "shop".to_owned(),
        name: "events".to_owned(),
        group: "billing".to_owned(),
        detail: "to offset 9".to_owned(),
    }
}

fn in_groups() -> Permission {
    Permission {
        right: Right::Consume,
        namespace: "shop".to_owned(),
        name: "events*".to_owned(),
        group: "billing*".to_owned(),
    }
}

fn new_secret() -> NewSecret {
    NewSecret {
        id: SECRET,
        kind: SecretKind::TOKEN,
        verifier: vec![0xab; 32],
        valid_for_ms: Some(86_400_000),
        made_with: None,
    }
}

pub(super) fn commands() -> Vec<(&'static str, Command, Vec<Bytes>)> {
    let name = || "billing".to_owned();
    let create = CreateUser {
        name: name(),
        description: "sends invoices".to_owned(),
        permissions: vec![in_groups()],
        secret: Some(new_secret()),
        max_connections: 40,
        home: String::new(),
        key: ID,
    };
    let update = UpdateUser {
        name: name(),
        description: Some(String::new()),
        disabled: Some(false),
        max_connections: Some(0),
        home: None,
        replace_permissions: true,
        disallow: vec![in_groups()],
        allow: Right::BROAD.map(Permission::everywhere).into(),
    };
    let at_home = CreateUser {
        home: "shop".to_owned(),
        ..create.clone()
    };
    let without_home = UpdateUser {
        name: name(),
        home: Some(String::new()),
        ..UpdateUser::default()
    };
    let narrow = UpdateUser {
        name: name(),
        allow: [Right::Redrive, Right::Pause, Right::Backup, Right::Audit]
            .map(Permission::everywhere)
            .into(),
        ..UpdateUser::default()
    };
    let add = AddSecret {
        user: name(),
        secret: new_secret(),
        end_others_after_ms: Some(0),
    };
    let mut log_in = add.clone();
    log_in.secret.made_with = Some(SecretId(9));
    let end = EndSecret {
        user: name(),
        secret: SECRET,
        after_ms: 60_000,
    };
    let quota = SetQuota {
        namespace: "shop".to_owned(),
        max_queues: Some(100),
        max_bytes: Some(1 << 40),
        max_routes: Some(0),
        max_deduplication_ids: None,
    };
    let of_ids = SetQuota {
        max_deduplication_ids: Some(20_000_000),
        ..quota.clone()
    };
    let all = [
        ("create_user", Command::CreateUser(create)),
        ("update_user", Command::UpdateUser(update)),
        ("create_user_with_a_home", Command::CreateUser(at_home)),
        (
            "update_user_without_a_home",
            Command::UpdateUser(without_home),
        ),
        (
            "update_user_with_narrow_rights",
            Command::UpdateUser(narrow),
        ),
        ("add_secret", Command::AddSecret(add)),
        ("add_secret_with_a_password", Command::AddSecret(log_in)),
        ("end_secret", Command::EndSecret(end)),
        (
            "delete_user",
            Command::DeleteUser(DeleteUser { name: name() }),
        ),
        ("set_quota", Command::SetQuota(quota)),
        ("set_quota_of_deduplication_ids", Command::SetQuota(of_ids)),
        ("note", Command::Note),
    ];
    let all = all.map(|(name, command)| (name, command, Vec::new()));
    let owned = released::commands().into_iter().filter_map(of_a_user);
    all.into_iter().chain(owned).collect()
}

/// A command of release 0.1.0 as a user sends it, if the command names a user.
fn of_a_user(
    (_, mut command, messages): (&str, Command, Vec<Bytes>),
) -> Option<(&'static str, Command, Vec<Bytes>)> {
    let name = match &mut command {
        Command::AttachConsumer(attach) => {
            attach.user = BILLING;
            "attach_consumer_of_a_user"
        }
        Command::OpenProducer(open) => {
            (open.user, open.may_take_over) = (BILLING, true);
            "open_producer_of_a_user"
        }
        Command::Publish(publish) => {
            publish.producer.as_mut()?.user = BILLING;
            "publish_of_a_user"
        }
        _ => return None,
    };
    Some((name, command, messages))
}

pub(super) fn rows() -> Vec<(&'static str, RowKey, Row)> {
    let time = WallTime(1_800_000_000_000);
    let user = UserRow {
        id: BILLING,
        name: "billing".to_owned(),
        description: "sends invoices".to_owned(),
        disabled: true,
        permissions: vec![in_groups()],
        secrets: vec![Secret {
            id: SECRET,
            kind: SecretKind::CERTIFICATE,
            verifier: b"billing.shop".to_vec(),
            created_at: time,
            ends_at: Some(WallTime(time.0 + 1)),
            session_of: None,
        }],
        max_connections: 40,
        home: String::new(),
        key: ID,
        created_at: time,
    };
    let mut logged_in = user.clone();
    logged_in.secrets[0].kind = SecretKind::TOKEN;
    logged_in.secrets[0].session_of = Some(SecretId(9));
    let at_home = UserRow {
        home: "shop".to_owned(),
        ..user.clone()
    };
    let audit = AuditRow {
        number: 1 << 33,
        time,
        act: act(),
    };
    let namespace = NamespaceRow {
        created_at: Some(time),
        quota: Quota {
            max_queues: 100,
            max_bytes: 1 << 40,
            max_routes: 1_000,
            max_deduplication_ids: 0,
        },
        excess_bytes: 0,
    };
    let mut with_ids = NamespaceRow::default();
    with_ids.quota.max_deduplication_ids = 20_000_000;
    let meta = MetaRow {
        last_user: BILLING,
        ..meta()
    };
    let producer = ProducerRow {
        user: BILLING,
        ..producer()
    };
    let session = SessionRow {
        user: BILLING,
        ..session()
    };
    vec![
        ("user", RowKey::User(BILLING), Row::User(Arc::new(user))),
        (
            "user_with_a_home",
            RowKey::User(BILLING),
            Row::User(Arc::new(at_home)),
        ),
        (
            "user_with_a_session",
            RowKey::User(BILLING),
            Row::User(Arc::new(logged_in)),
        ),
        (
            "audit",
            RowKey::Audit(audit.number),
            Row::Audit(Box::new(audit)),
        ),
        (
            "namespace_with_a_quota_of_deduplication_ids",
            RowKey::Namespace("shop".to_owned()),
            Row::Namespace(with_ids),
        ),
        (
            "namespace_with_a_quota",
            RowKey::Namespace("shop".to_owned()),
            Row::Namespace(namespace),
        ),
        ("meta_with_users", RowKey::Meta, Row::Meta(meta)),
        (
            "producer_of_a_user",
            RowKey::Producer(ProducerId(ID)),
            Row::Producer(producer),
        ),
        (
            "session_of_a_user",
            RowKey::Session(SessionId(ID)),
            Row::Session(session),
        ),
    ]
}
