//! Users, their permissions and their secrets.

use alloc::sync::Arc;
use std::format;
use std::vec;
use std::vec::Vec;

use crate::Right::{Admin, Consume, Operate, Peek, Publish, Watch};
use crate::command::{
    AddSecret, CreateNamespace, CreateUser, DeleteNamespace, DeleteUser, EndSecret, UpdateUser,
};
use crate::limits::{PERMISSIONS_MAX, SECRETS_MAX, USERS_MAX};
use crate::stories::script::Script;
use crate::*;

fn on(right: Right, namespace: &str, name: &str, group: &str) -> Permission {
    Permission {
        right,
        namespace: namespace.into(),
        name: name.into(),
        group: group.into(),
    }
}

fn token(id: u64) -> NewSecret {
    NewSecret {
        id: SecretId(id),
        kind: SecretKind::TOKEN,
        verifier: vec![171; 32],
        valid_for_ms: None,
        made_with: None,
    }
}

fn password(id: u64) -> NewSecret {
    NewSecret {
        kind: SecretKind::PASSWORD,
        ..token(id)
    }
}

fn made_with(password: u64, secret: NewSecret) -> NewSecret {
    NewSecret {
        made_with: Some(SecretId(password)),
        ..secret
    }
}

fn certificate(id: u64, name: &str) -> NewSecret {
    NewSecret {
        kind: SecretKind::CERTIFICATE,
        verifier: name.into(),
        ..token(id)
    }
}

/// A command that creates a user with one token. `secret` is used both as the token's id and as the command's `key`.
pub(super) fn create(name: &str, secret: u64, permissions: &[Permission]) -> Command {
    Command::CreateUser(CreateUser {
        name: name.into(),
        description: "".into(),
        permissions: permissions.into(),
        secret: Some(token(secret)),
        max_connections: 0,
        home: "".into(),
        key: secret.into(),
    })
}

pub(super) fn delete(name: &str) -> Command {
    Command::DeleteUser(DeleteUser { name: name.into() })
}

fn update(name: &str, change: impl FnOnce(&mut UpdateUser)) -> Command {
    let mut update = UpdateUser {
        name: name.into(),
        ..UpdateUser::default()
    };
    change(&mut update);
    Command::UpdateUser(update)
}

fn add(user: &str, secret: NewSecret, end_others_after_ms: Option<u64>) -> Command {
    Command::AddSecret(AddSecret {
        user: user.into(),
        secret,
        end_others_after_ms,
    })
}

fn end(user: &str, secret: u64, after_ms: u64) -> Command {
    Command::EndSecret(EndSecret {
        user: user.into(),
        secret: SecretId(secret),
        after_ms,
    })
}

/// The user's secrets, as (id, expiry time).
fn ends(user: &UserRow) -> Vec<(u64, Option<u64>)> {
    let end = |secret: &Secret| (secret.id.0, secret.ends_at.map(|end| end.0));
    user.secrets.iter().map(end).collect()
}

impl Script {
    fn changed(&mut self, command: Command) -> Arc<UserRow> {
        match self.run(command) {
            Outcome::UserChanged {
                user,
                changed: true,
            } => user,
            other => panic!("not changed but {other:?}"),
        }
    }

    fn unchanged(&mut self, command: Command) {
        let before = self.state.rows();
        let outcome = self.run(command);
        assert!(matches!(
            outcome,
            Outcome::UserChanged { changed: false, .. }
        ));
        assert_eq!(before[1..], self.state.rows()[1..]);
    }

    fn wrong_field(&mut self, command: Command) -> &'static str {
        match self.refused(command) {
            Rejection::InvalidField { field, .. } | Rejection::InvalidName { field, .. } => field,
            other => panic!("no wrong field but {other:?}"),
        }
    }

    fn user_names(&self, after: &str) -> Vec<&str> {
        self.state.users(after).map(|user| &*user.name).collect()
    }
}

#[test]
fn anonymous_has_every_right_and_no_row_until_it_is_changed() {
    let mut script = Script::newest();
    let has_row = |script: &Script| {
        script
            .state
            .rows()
            .iter()
            .any(|(key, _)| matches!(key, RowKey::User(_)))
    };
    assert_eq!(
        **script.state.user(ANONYMOUS).unwrap(),
        UserRow::anonymous()
    );
    script.unchanged(update(ANONYMOUS, |it| {
        it.allow = vec![Permission::everywhere(Peek)]
    }));
    assert!(!has_row(&script));

    script.changed(create("root", 1, &[Permission::everywhere(Admin)]));
    let user = script.changed(update(ANONYMOUS, |it| {
        it.disallow = vec![Permission::everywhere(Admin)]
    }));
    assert!(!user.is_admin() && user.may(Publish, "shop", "orders", ""));
    assert_eq!(script.run(delete(ANONYMOUS)), Outcome::Done);
    script.state = State::restore(script.state.rows()).unwrap();
    let user = script.state.user_by_id(UserId::ANONYMOUS).unwrap();
    assert_eq!(user.permissions, []);

    assert_eq!(
        script.wrong_field(update(ANONYMOUS, |it| it.disabled = Some(true))),
        "disabled"
    );
    assert_eq!(script.wrong_field(add(ANONYMOUS, token(2), None)), "user");
    let user = ANONYMOUS.into();
    assert_eq!(
        script.refused(create(ANONYMOUS, 0, &[])),
        Rejection::UserExists { user }
    );
}

#[test]
fn permissions_add_up_and_each_includes_watch() {
    let permissions = [
        on(Publish, "shop", "orders*", ""),
        on(Peek, "team-*", "a*b", ""),
    ];
    let user = Script::newest().changed(create("billing", 1, &permissions));
    assert!(user.may(Publish, "shop", "orders", "") && user.may(Watch, "shop", "orders.eu", "g"));
    assert!(!user.may(Consume, "shop", "orders", "") && !user.may(Publish, "shops", "orders", ""));
    assert!(!user.may(Publish, "shop", "order", "") && !user.may(Admin, "shop", "orders", ""));
    assert!(user.may(Peek, "team-a", "a*b", "") && !user.may(Peek, "team-a", "axb", ""));
    assert!(user.may_somewhere(Publish, "shop") && !user.may_somewhere(Publish, "team-a"));
    assert!(!user.may_everywhere(Watch, "shop") && !user.is_admin());
}

#[test]
fn a_pattern_of_groups_allows_only_these_and_watching_their_stream() {
    let permissions = [
        on(Consume, "shop", "*", "billing*"),
        on(Operate, "own", "*", ""),
    ];
    let user = Script::newest().changed(create("billing", 1, &permissions));
    assert!(user.may(Consume, "shop", "events", "billing-eu"));
    assert!(
        !user.may(Consume, "shop", "events", "") && !user.may(Consume, "shop", "events", "mail")
    );
    assert!(user.may(Watch, "shop", "events", "") && !user.may(Watch, "shop", "events", "mail"));
    assert!(!user.may_everywhere(Consume, "shop") && !user.may_everywhere(Watch, "shop"));
    assert!(user.may_everywhere(Operate, "own") && user.may(Operate, "own", "events", "mail"));
}

#[test]
fn a_disabled_user_keeps_its_permissions_and_may_nothing() {
    let mut script = Script::newest();
    let user = script.changed(create("root", 1, &[Permission::everywhere(Admin)]));
    assert!(
        Right::ALL
            .iter()
            .all(|right| user.may(*right, "any", "any", "any"))
    );
    let user = script.changed(update("root", |it| it.disabled = Some(true)));
    assert!(!user.is_admin() && !user.may(Watch, "any", "any", ""));
    assert!(user.permission_for(Watch, "any", "any", "").is_some());
}

#[test]
fn an_update_removes_before_it_adds_and_keeps_each_permission_once() {
    let (a, b) = (on(Publish, "shop", "a", ""), on(Watch, "shop", "b", ""));
    let mut script = Script::newest();
    let user = script.changed(create("billing", 1, &[a.clone(), b.clone(), a.clone()]));
    assert_eq!(user.permissions, [b.clone(), a.clone()]);
    script.unchanged(update("billing", |it| {
        it.disallow = vec![a.clone(), on(Watch, "shop", "*", "")];
        it.allow = vec![a.clone()];
    }));
    let user = script.changed(update("billing", |it| {
        it.replace_permissions = true;
        it.allow = vec![b.clone()];
    }));
    assert_eq!(user.permissions, [b]);
}

#[test]
fn a_repeated_creation_changes_nothing_and_an_id_is_never_used_twice() {
    let mut script = Script::newest();
    assert_eq!(script.changed(create("billing", 1, &[])).id, UserId(1));
    script.unchanged(create("billing", 1, &[]));
    let user = "billing".into();
    assert_eq!(
        script.refused(create("billing", 2, &[])),
        Rejection::UserExists { user }
    );
    script.run(delete("billing"));
    let user = "billing".into();
    assert_eq!(
        script.refused(delete("billing")),
        Rejection::UserNotFound { user }
    );
    script.state = State::restore(script.state.rows()).unwrap();
    assert_eq!(script.changed(create("billing", 1, &[])).id, UserId(2));
    script.changed(create("alice", 2, &[]));
    assert_eq!(script.user_names(""), ["alice", ANONYMOUS, "billing"]);
    assert_eq!(script.user_names(ANONYMOUS), ["billing"]);
}

#[test]
fn a_rotation_ends_the_older_secrets_of_its_kind_and_the_next_change_drops_them() {
    let mut script = Script::newest();
    script.changed(create("billing", 1, &[]));
    script.changed(add("billing", certificate(2, "billing.shop"), None));
    script.changed(add("billing", token(3), Some(1_000)));
    script.unchanged(add("billing", token(3), Some(0)));
    let user = script.changed(add("billing", token(4), Some(5_000)));
    assert_eq!(
        ends(&user),
        [(1, Some(1_000)), (2, None), (3, Some(5_000)), (4, None)]
    );

    script.pass(1_000);
    script.unchanged(end("billing", 1, 60_000));
    let user = script.changed(end("billing", 3, 60_000));
    assert_eq!(ends(&user), [(2, None), (3, Some(61_000)), (4, None)]);
    let user = script.changed(end("billing", 4, 0));
    assert!(user.secrets[2].has_ended(script.state.wall_now()));
    let (user, secret) = ("billing".into(), SecretId(1));
    assert_eq!(
        script.refused(end("billing", 1, 0)),
        Rejection::SecretNotFound { user, secret }
    );
}

#[test]
fn a_secret_and_the_name_of_a_certificate_belong_to_one_user() {
    let mut script = Script::newest();
    script.changed(create("a", 1, &[]));
    script.changed(create("b", 2, &[]));
    script.changed(add("a", certificate(3, "shop"), None));
    script.state = State::restore(script.state.rows()).unwrap();
    assert_eq!(script.wrong_field(create("c", 1, &[])), "secret.id");
    assert!(matches!(
        script.refused(end("b", 1, 0)),
        Rejection::SecretNotFound { .. }
    ));
    for user in ["a", "b"] {
        let again = add(user, certificate(4, "shop"), None);
        assert_eq!(script.wrong_field(again), "secret.certificate_name");
    }
    script.run(delete("a"));
    script.changed(add("b", certificate(1, "shop"), None));
}

#[test]
fn the_last_administrator_cannot_be_removed_or_weakened() {
    let admin = [Permission::everywhere(Admin)];
    let expiring = |id| NewSecret {
        valid_for_ms: Some(1_000),
        ..token(id)
    };
    let mut script = Script::newest();
    assert_eq!(script.refused(delete(ANONYMOUS)), Rejection::LastAdmin);
    script.changed(create("root", 1, &admin));
    assert_eq!(script.run(delete(ANONYMOUS)), Outcome::Done);
    // An administrator whose only secret has an expiry time does not count as a remaining administrator.
    script.changed(create("guest", 2, &admin));
    script.changed(add("guest", expiring(3), Some(0)));
    // Nor does an access key count: it works only over SQS, which cannot manage users.
    let access_key = NewSecret {
        kind: SecretKind::ACCESS_KEY,
        ..token(6)
    };
    script.changed(add("guest", access_key, None));
    let identity = NewSecret {
        kind: SecretKind::OIDC,
        ..token(7)
    };
    script.changed(add("guest", identity, None));
    script.state = State::restore(script.state.rows()).unwrap();
    for command in [
        delete("root"),
        update("root", |it| it.disabled = Some(true)),
        update("root", |it| it.replace_permissions = true),
        end("root", 1, 86_400_000),
        add("root", expiring(4), Some(0)),
    ] {
        assert_eq!(script.refused(command), Rejection::LastAdmin);
    }
    script.changed(add("root", token(4), Some(0)));
    script.changed(add("guest", token(5), None));
    assert_eq!(script.run(delete("root")), Outcome::Done);
}

#[test]
fn a_home_must_exist_when_it_is_set_and_outlives_its_namespace() {
    let mut script = Script::newest();
    let move_to = |name, home: &str| update(name, |it| it.home = Some(home.into()));
    let namespace = || "shop".into();
    script.changed(create("ada", 1, &[]));
    assert!(matches!(
        script.refused(move_to("ada", "shop")),
        Rejection::NamespaceNotFound { .. }
    ));
    script.run(Command::CreateNamespace(CreateNamespace {
        namespace: namespace(),
    }));
    assert_eq!(script.wrong_field(move_to(ANONYMOUS, "shop")), "home");
    assert_eq!(script.changed(move_to("ada", "shop")).home, "shop");
    script.run(Command::DeleteNamespace(DeleteNamespace {
        namespace: namespace(),
    }));
    script.unchanged(move_to("ada", "shop"));
    assert_eq!(script.changed(move_to("ada", "")).home, "");
}

#[test]
fn what_is_out_of_bounds_is_named() {
    let mut script = Script::newest();
    for name in ["", "a:b", "a\n", &"n".repeat(129)] {
        assert_eq!(script.wrong_field(create(name, 1, &[])), "name");
    }
    for (permission, field) in [
        (on(Watch, "", "*", ""), "permission.namespace"),
        (on(Watch, "*", "a\u{1f}b", ""), "permission.name"),
        (on(Publish, "*", "*", "g"), "permission.group"),
        (on(Admin, "shop", "*", ""), "permission.right"),
    ] {
        assert_eq!(script.wrong_field(create("a", 1, &[permission])), field);
    }
    let many = (0..=PERMISSIONS_MAX).map(|k| on(Watch, "*", &format!("{k}"), ""));
    let many: Vec<Permission> = many.collect();
    assert_eq!(script.wrong_field(create("a", 1, &many)), "permissions");
    script.changed(create("a", 1, &many[1..]));
    let long = Some("d".repeat(1_025));
    assert_eq!(
        script.wrong_field(update("a", |it| it.description = long)),
        "description"
    );
    assert_eq!(
        script.wrong_field(add("a", certificate(2, "a\n"), None)),
        "secret.certificate_name"
    );
    assert_eq!(script.wrong_field(end("a", 1, u64::MAX)), "after_ms");
}

#[test]
fn users_and_their_secrets_are_bounded() {
    let too_many = |what, limit: usize| Rejection::TooMany {
        what,
        limit: limit as u64,
    };
    let mut script = Script::newest();
    for k in 0..USERS_MAX as u64 {
        script.changed(create(&format!("u{k}"), k, &[]));
    }
    assert_eq!(
        script.refused(create("one more", 99, &[])),
        too_many("users", USERS_MAX)
    );
    for k in 1..SECRETS_MAX as u64 {
        script.changed(add("u0", token(100 + k), None));
    }
    assert_eq!(
        script.refused(add("u0", token(99), None)),
        too_many("secrets", SECRETS_MAX)
    );
    script.changed(end("u0", 0, 0));
    script.changed(add("u0", token(99), None));
}

#[test]
fn a_session_ends_with_its_password_and_other_tokens_stay() {
    for (ending, at) in [
        (add("ada", password(4), Some(0)), 0),
        (add("ada", password(4), Some(500)), 500),
        (end("ada", 2, 0), 0),
    ] {
        let mut script = Script::newest();
        script.changed(create("ada", 1, &[]));
        script.changed(add("ada", password(2), None));
        script.changed(add("ada", made_with(2, token(3)), None));
        let user = script.changed(ending);
        assert_eq!(ends(&user)[..3], [(1, None), (2, Some(at)), (3, Some(at))]);
        script.unchanged(end("ada", 3, 60_000));

        script.pass(500);
        for late in [token(5), password(5)] {
            let refusal = script.refused(add("ada", made_with(2, late), None));
            assert!(matches!(refusal, Rejection::SecretNotFound { .. }));
        }
    }
}

#[test]
fn a_full_list_of_secrets_refuses_no_login_and_no_replacement_and_stays_bounded() {
    let mut script = Script::new();
    script.changed(create("ada", 0, &[]));
    for id in 1..SECRETS_MAX as u64 {
        script.changed(add("ada", password(id), None));
    }
    let before_version_4 = script.refused(add("ada", password(99), Some(0)));
    assert!(matches!(before_version_4, Rejection::TooMany { .. }));
    let version = version::CREDENTIAL_CHANGES;
    script.run(Command::SetVersion(command::SetVersion { version }));

    for id in 100..200 {
        script.changed(add("ada", made_with(1, token(id)), None));
    }
    let secrets = &script.state.user("ada").unwrap().secrets;
    assert_eq!(
        (secrets.len(), secrets[0].id),
        (3 * SECRETS_MAX, SecretId(0))
    );
    for id in 200..300 {
        script.changed(add("ada", password(id), Some(60_000)));
    }
    // The session tokens were removed together with the first password, with which they were created.
    let user = script.changed(add("ada", password(300), Some(0)));
    assert_eq!(user.secrets.len(), 1 + 2 * SECRETS_MAX);
    let user = script.changed(add("ada", token(301), Some(0)));
    assert_eq!(ends(&user), [(0, Some(0)), (300, None), (301, None)]);
}

#[test]
fn debug_shows_no_key_and_no_verifier() {
    let command = create("billing", 1, &[]);
    let mut script = Script::newest();
    let outcome = script.run(command.clone());
    let rows = script.state.rows();
    let shown = format!("{command:?} {outcome:?} {:?}", rows.last());
    assert!(
        shown.contains("billing") && !shown.contains("171") && !shown.contains("key"),
        "{shown}"
    );
}
