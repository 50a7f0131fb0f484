//! Users: a command changes a copy of all of them, which is kept if it still has an administrator.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use ticketrail_core::command::{AddSecret, CreateUser, DeleteUser, EndSecret, UpdateUser};
use ticketrail_core::outcome::{Outcome, Rejection};
use ticketrail_core::{
    ANONYMOUS, NewSecret, Permission, Right, Secret, SecretKind, UserId, UserRow, WallTime, limits,
};

use super::state::Model;
use super::{Answer, normal::invalid};

/// All users, by name.
pub(super) type Users = BTreeMap<String, UserRow>;

/// Those of a cluster before its first command.
pub(super) fn at_first() -> Users {
    let on_everything = |right| Permission {
        right,
        namespace: "*".to_owned(),
        name: "*".to_owned(),
        group: String::new(),
    };
    let anonymous = UserRow {
        id: UserId(0),
        name: ANONYMOUS.to_owned(),
        description: String::new(),
        disabled: false,
        permissions: Right::BROAD.map(on_everything).to_vec(),
        secrets: Vec::new(),
        max_connections: 0,
        home: String::new(),
        key: 0,
        created_at: WallTime(0),
    };
    Users::from([(ANONYMOUS.to_owned(), anonymous)])
}

/// Whether a user has a right on a name, or in a group of it.
pub(super) fn may(user: &UserRow, right: Right, [namespace, name, group]: [&str; 3]) -> bool {
    let matches = |pattern: &str, name: &str| match pattern.strip_suffix('*') {
        Some(beginning) => name.starts_with(beginning),
        None => name == pattern,
    };
    let allows = |p: &Permission| {
        let is_in_its_groups = match group {
            "" => right == Right::Watch,
            group => matches(&p.group, group),
        };
        let is_part = match right {
            Right::Watch => ![Right::Backup, Right::Audit, Right::Impersonate].contains(&p.right),
            Right::Redrive | Right::Pause => p.right == Right::Operate,
            _ => false,
        };
        ([right, Right::Admin].contains(&p.right) || is_part)
            && matches(&p.namespace, namespace)
            && matches(&p.name, name)
            && (p.group.is_empty() || is_in_its_groups)
    };
    !user.disabled && user.permissions.iter().any(allows)
}

impl Model {
    pub(super) fn create_user(&mut self, c: &CreateUser) -> Answer {
        if !is_text(&c.name, limits::USER_NAME_BYTES_MAX) || c.name.contains(':') {
            let (field, must) = ("name", "");
            return Err(Rejection::InvalidName { field, must });
        }
        if let Some(there) = self.users.get(&c.name).cloned() {
            if there.name == ANONYMOUS || there.key != c.key {
                let user = c.name.clone();
                return Err(Rejection::UserExists { user });
            }
            self.reached("creation of a user that came again");
            return Ok(answer(there, false));
        }
        check_description(&c.description)?;
        let permissions = with_more(Vec::new(), &c.permissions)?;
        let secret = c.secret.as_ref().map(|new| self.secret(&c.name, new));
        let secrets = secret.transpose()?.into_iter().collect();
        let home = match self.version >= 5 && !c.home.is_empty() {
            true => self.need_home(&c.home).map(|()| c.home.clone())?,
            false => String::new(),
        };
        if self.users.len() > limits::USERS_MAX {
            let (what, limit) = ("users", limits::USERS_MAX as u64);
            return Err(Rejection::TooMany { what, limit });
        }
        self.last_user += 1;
        let user = UserRow {
            id: UserId(self.last_user),
            name: c.name.clone(),
            description: c.description.clone(),
            disabled: false,
            permissions,
            secrets,
            max_connections: c.max_connections,
            home,
            key: c.key,
            created_at: self.wall_now,
        };
        self.users.insert(c.name.clone(), user.clone());
        self.catalog.changes();
        Ok(answer(user, true))
    }

    pub(super) fn update_user(&mut self, c: &UpdateUser) -> Answer {
        let mut user = self.need_user(&c.name)?;
        if let Some(description) = &c.description {
            check_description(description)?;
            user.description.clone_from(description);
        }
        user.disabled = c.disabled.unwrap_or(user.disabled);
        if user.disabled && user.name == ANONYMOUS {
            return Err(invalid("disabled"));
        }
        user.max_connections = c.max_connections.unwrap_or(user.max_connections);
        let stays = |p: &Permission| !c.replace_permissions && !c.disallow.contains(p);
        user.permissions.retain(stays);
        user.permissions = with_more(user.permissions, &c.allow)?;
        if let Some(home) = c.home.clone().filter(|_| self.version >= 5) {
            if !home.is_empty() && home != user.home {
                if user.name == ANONYMOUS {
                    return Err(invalid("home"));
                }
                self.need_home(&home)?;
            }
            user.home = home;
        }
        self.change_user(user)
    }

    pub(super) fn add_secret(&mut self, c: &AddSecret) -> Answer {
        let mut user = self.need_user(&c.user)?;
        if user.name == ANONYMOUS {
            return Err(invalid("user"));
        }
        let new = &c.secret;
        let is_it = |s: &Secret| (s.id, s.kind, &s.verifier) == (new.id, new.kind, &new.verifier);
        if user.secrets.iter().any(is_it) {
            self.reached("secret that came again");
            return Ok(answer(user, false));
        }
        if c.end_others_after_ms > Some(limits::SECRET_MS_MAX) {
            return Err(invalid("end_others_after_ms"));
        }
        let secret = self.secret(&c.user, new)?;
        let mut working = user.secrets.clone();
        working.retain(|s| !self.has_ended(s));
        let may_be_refused =
            self.version < 4 || c.end_others_after_ms.is_none() && secret.session_of.is_none();
        let counted = working.iter().filter(|s| s.session_of.is_none());
        if may_be_refused && counted.count() >= limits::SECRETS_MAX {
            let (what, limit) = ("secrets", limits::SECRETS_MAX as u64);
            return Err(Rejection::TooMany { what, limit });
        }
        if let Some(end) = c.end_others_after_ms.map(|ms| self.wall_now.plus_ms(ms)) {
            for other in user.secrets.iter_mut().filter(|s| s.kind == new.kind) {
                other.ends_at = Some(other.ends_at.map_or(end, |earlier| earlier.min(end)));
            }
        }
        working.retain(|s| {
            (s.kind, s.session_of.is_some()) == (new.kind, secret.session_of.is_some())
        });
        if working.len() >= 2 * limits::SECRETS_MAX {
            user.secrets.retain(|s| s.id != working[0].id);
        }
        user.secrets.push(secret);
        self.change_user(user)
    }

    pub(super) fn end_secret(&mut self, c: &EndSecret) -> Answer {
        let mut user = self.need_user(&c.user)?;
        if c.after_ms > limits::SECRET_MS_MAX {
            return Err(invalid("after_ms"));
        }
        let Some(secret) = user.secrets.iter_mut().find(|s| s.id == c.secret) else {
            let (user, secret) = (c.user.clone(), c.secret);
            return Err(Rejection::SecretNotFound { user, secret });
        };
        if !self.has_ended(secret) {
            secret.ends_at = Some(self.wall_now.plus_ms(c.after_ms));
        }
        self.change_user(user)
    }

    pub(super) fn delete_user(&mut self, c: &DeleteUser) -> Answer {
        let mut user = self.need_user(&c.name)?;
        let mut users = self.users.clone();
        users.remove(&c.name);
        if c.name == ANONYMOUS {
            user.permissions.clear();
            users.insert(c.name.clone(), user);
        }
        self.keep_users(users)?;
        Ok(Outcome::Done)
    }

    /// Whether somebody other than `anonymous` has this id.
    pub(super) fn is_named_user(&self, id: UserId) -> bool {
        id != UserId::ANONYMOUS && self.users.values().any(|user| user.id == id)
    }

    fn need_home(&self, name: &str) -> Result<(), Rejection> {
        match self.catalog.placed.contains_key(name) {
            true => Ok(()),
            false => self.need_namespace(name),
        }
    }

    fn need_user(&self, name: &str) -> Result<UserRow, Rejection> {
        let user = name.to_owned();
        let found = self.users.get(name).cloned();
        found.ok_or(Rejection::UserNotFound { user })
    }

    /// Keeps a user as a command leaves it.
    fn change_user(&mut self, mut user: UserRow) -> Answer {
        let before = self.users[&user.name].clone();
        let all = user.secrets.clone();
        for session in user.secrets.iter_mut().filter(|s| s.session_of.is_some()) {
            let password = all.iter().rfind(|s| Some(s.id) == session.session_of);
            if let Some(end) = password.map_or(Some(self.wall_now), |p| p.ends_at) {
                session.ends_at = Some(session.ends_at.map_or(end, |own| own.min(end)));
            }
        }
        if user == before {
            return Ok(answer(user, false));
        }
        let had_ended = |s: &Secret| self.has_ended(s) && before.secrets.contains(s);
        let listed = user.secrets.len();
        user.secrets.retain(|s| !had_ended(s));
        let mut users = self.users.clone();
        users.insert(user.name.clone(), user.clone());
        self.keep_users(users)?;
        if user.secrets.len() < listed {
            self.reached("ended secret dropped");
        }
        Ok(answer(user, true))
    }

    fn keep_users(&mut self, users: Users) -> Result<(), Rejection> {
        let lasts = |user: &UserRow| {
            let secrets = user.secrets.iter();
            let mut managing =
                secrets.filter(|s| s.kind != SecretKind::ACCESS_KEY && s.kind != SecretKind::OIDC);
            let logs_in = user.name == ANONYMOUS || managing.any(|s| s.ends_at.is_none());
            logs_in && !user.disabled && user.permissions.iter().any(|p| p.right == Right::Admin)
        };
        if self.users.values().any(lasts) && !users.values().any(lasts) {
            return Err(Rejection::LastAdmin);
        }
        if self.users != users {
            self.catalog.changes();
        }
        self.users = users;
        Ok(())
    }

    /// Checks a new secret of a user.
    fn secret(&self, owner: &str, new: &NewSecret) -> Result<Secret, Rejection> {
        if !(1..=limits::VERIFIER_BYTES_MAX).contains(&new.verifier.len()) {
            return Err(invalid("secret.verifier"));
        }
        let is_certificate = new.kind == SecretKind::CERTIFICATE;
        let name = std::str::from_utf8(&new.verifier).unwrap_or_default();
        if is_certificate && !is_text(name, limits::CERTIFICATE_NAME_BYTES_MAX) {
            return Err(invalid("secret.certificate_name"));
        }
        let times = 1..=limits::SECRET_MS_MAX;
        if new.valid_for_ms.is_some_and(|ms| !times.contains(&ms)) {
            return Err(invalid("secret.valid_for_ms"));
        }
        let mut taken = Vec::new();
        for user in self.users.values() {
            let stays = |s: &&Secret| user.name != owner || !self.has_ended(s);
            taken.extend(user.secrets.iter().filter(stays));
        }
        if taken.iter().any(|s| s.id == new.id) {
            return Err(invalid("secret.id"));
        }
        let has_its_name = |s: &&Secret| s.kind == new.kind && s.verifier == new.verifier;
        if is_certificate && taken.iter().any(has_its_name) {
            return Err(invalid("secret.certificate_name"));
        }
        if let Some(secret) = new.made_with {
            let mut own = self.users.get(owner).into_iter().flat_map(|u| &u.secrets);
            if !own.any(|s| s.id == secret && s.kind == SecretKind::PASSWORD && !self.has_ended(s))
            {
                let user = owner.to_owned();
                return Err(Rejection::SecretNotFound { user, secret });
            }
        }
        Ok(Secret {
            id: new.id,
            kind: new.kind,
            verifier: new.verifier.clone(),
            created_at: self.wall_now,
            ends_at: new.valid_for_ms.map(|ms| self.wall_now.plus_ms(ms)),
            session_of: new.made_with.filter(|_| new.kind == SecretKind::TOKEN),
        })
    }

    fn has_ended(&self, secret: &Secret) -> bool {
        secret.ends_at.is_some_and(|end| end <= self.wall_now)
    }
}

fn answer(user: UserRow, changed: bool) -> Outcome {
    let user = Arc::new(user);
    Outcome::UserChanged { user, changed }
}

fn is_text(text: &str, bytes_max: usize) -> bool {
    (1..=bytes_max).contains(&text.len()) && !text.chars().any(char::is_control)
}

fn check_description(description: &str) -> Result<(), Rejection> {
    match description.len() > limits::DESCRIPTION_BYTES_MAX {
        true => Err(invalid("description")),
        false => Ok(()),
    }
}

/// Checks new permissions, and adds them to some others.
fn with_more(there: Vec<Permission>, new: &[Permission]) -> Result<Vec<Permission>, Rejection> {
    new.iter().try_for_each(check_permission)?;
    let all: BTreeSet<Permission> = there.into_iter().chain(new.iter().cloned()).collect();
    match all.len() > limits::PERMISSIONS_MAX {
        true => Err(invalid("permissions")),
        false => Ok(all.into_iter().collect()),
    }
}

fn check_permission(p: &Permission) -> Result<(), Rejection> {
    let is_pattern = |text: &str| is_text(text, limits::PATTERN_BYTES_MAX);
    let may_have_a_group =
        [Right::Consume, Right::Operate, Right::Redrive, Right::Pause].contains(&p.right);
    let is_on_names = ![
        Right::Admin,
        Right::Backup,
        Right::Audit,
        Right::Impersonate,
    ]
    .contains(&p.right);
    let is_everything = p.namespace == "*" && p.name == "*";
    let rules = [
        ("permission.namespace", is_pattern(&p.namespace)),
        ("permission.name", is_pattern(&p.name)),
        (
            "permission.group",
            p.group.is_empty() || is_pattern(&p.group) && may_have_a_group,
        ),
        ("permission.right", is_on_names || is_everything),
    ];
    match rules.into_iter().find(|(_, holds)| !holds) {
        Some((field, _)) => Err(invalid(field)),
        None => Ok(()),
    }
}
