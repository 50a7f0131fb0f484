//! `CreateUser`, `UpdateUser` and `DeleteUser`. Their tests are in `stories/users.rs`.

use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;

use super::{Answer, check, check_cap};
use crate::command::{CreateUser, DeleteUser, UpdateUser};
use crate::data::id::UserId;
use crate::data::limits;
use crate::data::outcome::{Outcome, Rejection};
use crate::data::permission::Permission;
use crate::data::user::UserRow;
use crate::data::version::HOMES;
use crate::state::State;

impl State {
    pub(super) fn create_user(&mut self, command: &CreateUser) -> Answer {
        self.check_main()?;
        check_user_name(&command.name)?;
        if let Some(there) = self.user(&command.name) {
            if there.id != UserId::ANONYMOUS && there.key == command.key {
                return Ok(unchanged(there));
            }
            let user = command.name.clone();
            return Err(Rejection::UserExists { user });
        }
        check_description(&command.description)?;
        let mut user = UserRow {
            id: UserId(self.users.last_id.0.saturating_add(1)),
            name: command.name.clone(),
            description: command.description.clone(),
            disabled: false,
            permissions: joined(Vec::new(), &command.permissions)?,
            secrets: Vec::new(),
            max_connections: command.max_connections,
            home: String::new(),
            key: command.key,
            created_at: self.context.wall_now,
        };
        if let Some(secret) = &command.secret {
            user.secrets.push(self.secret_for(&user, secret)?);
        }
        self.set_home(&mut user, &command.home)?;
        check_cap("users", self.users.count(), limits::USERS_MAX)?;
        self.users.last_id = user.id;
        self.put_user(user)
    }

    pub(super) fn update_user(&mut self, command: &UpdateUser) -> Answer {
        let before = self.find_user(&command.name)?;
        let mut user = self.without_ended_secrets(before);
        if let Some(description) = &command.description {
            check_description(description)?;
            user.description.clone_from(description);
        }
        user.disabled = command.disabled.unwrap_or(user.disabled);
        check(
            !user.disabled || user.id != UserId::ANONYMOUS,
            "disabled",
            "not be set for `anonymous`: take its rights instead",
        )?;
        user.max_connections = command.max_connections.unwrap_or(user.max_connections);
        let stays =
            |there: &Permission| !command.replace_permissions && !command.disallow.contains(there);
        user.permissions.retain(stays);
        user.permissions = joined(user.permissions, &command.allow)?;
        if let Some(home) = &command.home {
            self.set_home(&mut user, home)?;
        }
        if user == self.without_ended_secrets(before) {
            return Ok(unchanged(before));
        }
        self.put_user(user)
    }

    pub(super) fn delete_user(&mut self, command: &DeleteUser) -> Answer {
        let id = self.find_user(&command.name)?.id;
        if id == UserId::ANONYMOUS {
            self.update_user(&UpdateUser {
                name: command.name.clone(),
                replace_permissions: true,
                ..UpdateUser::default()
            })?;
        } else if self.users.is_last_admin(id) {
            return Err(Rejection::LastAdmin);
        } else {
            self.users.remove(id);
            self.catalog.note_change();
        }
        Ok(Outcome::Done)
    }

    fn set_home(&self, user: &mut UserRow, home: &str) -> Result<(), Rejection> {
        if !self.has(HOMES) || user.home == home {
            return Ok(());
        }
        if !home.is_empty() {
            check(
                user.id != UserId::ANONYMOUS,
                "home",
                "not be set for `anonymous`: change the port's setting, such as `kafka.namespace`",
            )?;
            if self.placement(home).is_none() {
                self.find_namespace(home)?;
            }
        }
        user.home = home.into();
        Ok(())
    }

    /// Finds a user in order to change it.
    pub(super) fn find_user(&self, name: &str) -> Result<&Arc<UserRow>, Rejection> {
        self.check_main()?;
        let missing = || Rejection::UserNotFound { user: name.into() };
        self.user(name).ok_or_else(missing)
    }

    /// Copies a user without its ended secrets. Every change of a user begins with this.
    pub(super) fn without_ended_secrets(&self, user: &UserRow) -> UserRow {
        let (mut user, now) = (user.clone(), self.context.wall_now);
        user.secrets.retain(|secret| !secret.has_ended(now));
        user
    }

    /// Stores a user. Every change of a user ends with this.
    pub(super) fn put_user(&mut self, user: UserRow) -> Answer {
        if self.users.is_last_admin(user.id) && !user.is_lasting_admin() {
            return Err(Rejection::LastAdmin);
        }
        let user = Arc::new(user);
        self.users.put(Arc::clone(&user));
        self.catalog.note_change();
        Ok(Outcome::UserChanged {
            user,
            changed: true,
        })
    }
}

pub(super) fn unchanged(user: &Arc<UserRow>) -> Outcome {
    Outcome::UserChanged {
        user: Arc::clone(user),
        changed: false,
    }
}

/// Whether `text` has 1 to `bytes_max` bytes and no control character.
pub(super) fn is_line(text: &str, bytes_max: usize) -> bool {
    (1..=bytes_max).contains(&text.len()) && !text.chars().any(char::is_control)
}

/// Validates a user name. `:` is forbidden, because it separates name and password in a password login.
fn check_user_name(name: &str) -> Result<(), Rejection> {
    if is_line(name, limits::USER_NAME_BYTES_MAX) && !name.contains(':') {
        return Ok(());
    }
    Err(Rejection::InvalidName {
        field: "name",
        must: "be 1 to 128 bytes without `:` and control characters",
    })
}

fn check_description(description: &str) -> Result<(), Rejection> {
    let fits = description.len() <= limits::DESCRIPTION_BYTES_MAX;
    check(fits, "description", "be up to 1,024 bytes")
}

/// Merges two lists of permissions into the form that a row stores.
fn joined(mut all: Vec<Permission>, more: &[Permission]) -> Result<Vec<Permission>, Rejection> {
    more.iter().try_for_each(check_permission)?;
    all.extend_from_slice(more);
    all.sort_unstable();
    all.dedup();
    let fit = all.len() <= limits::PERMISSIONS_MAX;
    check(fit, "permissions", "be up to 100 for a user")?;
    all.shrink_to_fit();
    Ok(all)
}

fn check_permission(permission: &Permission) -> Result<(), Rejection> {
    let check_pattern = |field, pattern| {
        let must = "be a pattern of 1 to 256 bytes without control characters";
        check(is_line(pattern, limits::PATTERN_BYTES_MAX), field, must)
    };
    check_pattern("permission.namespace", &permission.namespace)?;
    check_pattern("permission.name", &permission.name)?;
    if !permission.group.is_empty() {
        check_pattern("permission.group", &permission.group)?;
        check(
            permission.right.takes_groups(),
            "permission.group",
            "be left out: only `consume` and `operate` can be limited to groups",
        )?;
    }
    check(
        !permission.right.is_cluster_wide()
            || *permission == Permission::everywhere(permission.right),
        "permission.right",
        "not be `admin` on some names: it holds for the whole cluster",
    )
}
