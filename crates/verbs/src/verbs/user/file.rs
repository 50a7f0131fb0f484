//! The file of `user export` and `user apply`: users and their permissions, without secrets.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use ticketrail_client::proto::{Permission, User};
use ticketrail_hints::Allow;

use super::named;
use crate::show::user::grants;

/// The contents of a users file: users and their permissions.
#[derive(Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct UsersFile {
    #[serde(default)]
    users: BTreeMap<String, Declared>,
}

#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
struct Declared {
    #[serde(skip_serializing_if = "is_default")]
    description: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    disabled: Option<bool>,
    #[serde(skip_serializing_if = "is_default")]
    max_connections: u32,
    #[serde(skip_serializing_if = "is_default")]
    home: String,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    allow: Vec<Allow>,
}

/// A user as the file has it.
#[derive(Debug)]
pub(super) struct InFile {
    pub(super) user: User,
    /// The file has the key `disabled`.
    pub(super) has_disabled: bool,
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

impl UsersFile {
    pub(super) fn of(users: &[User]) -> Self {
        let declared = |user: &User| Declared {
            description: user.description.clone(),
            disabled: user.disabled.then_some(true),
            max_connections: user.max_connections,
            home: user.home.clone(),
            allow: allows(&user.permissions),
        };
        let users = users.iter().map(|user| (user.name.clone(), declared(user)));
        Self {
            users: users.collect(),
        }
    }

    pub(super) fn text(&self) -> String {
        toml::to_string(self).expect("it has only texts, numbers, lists and tables")
    }

    /// Parses the users in `text`. Errors never quote a line, since it might contain a password.
    /// `here` is the namespace for permissions that name none.
    pub(super) fn read(text: &str, here: &str) -> Result<Vec<InFile>, String> {
        let file: Self =
            toml::from_str(text).map_err(|error| ticketrail_hints::toml_mistake(text, &error))?;
        let users = file.users.into_iter().map(|(name, declared)| {
            let mut permissions = Vec::new();
            for allow in &declared.allow {
                let read = allow.permissions(here);
                for one in read.map_err(|why| format!("{}: {why}", named(&name)))? {
                    if !permissions.contains(&one) {
                        permissions.push(one);
                    }
                }
            }
            let user = User {
                name,
                description: declared.description,
                disabled: declared.disabled.unwrap_or_default(),
                max_connections: declared.max_connections,
                home: declared.home,
                permissions,
                ..User::default()
            };
            let has_disabled = declared.disabled.is_some();
            Ok(InFile { user, has_disabled })
        });
        users.collect()
    }
}

fn allows(permissions: &[Permission]) -> Vec<Allow> {
    let mut all: Vec<Allow> = Vec::new();
    for grant in grants(permissions) {
        let given =
            |text: &str| (!grant.is_cluster_wide() && !text.is_empty()).then(|| text.to_owned());
        let one = Allow {
            rights: grant
                .rights
                .iter()
                .map(|right| right.word().to_owned())
                .collect(),
            names: Vec::from_iter(given(grant.name)),
            namespace: given(grant.namespace),
            group: given(grant.group),
        };
        let is_alike = |other: &&mut Allow| {
            (&other.rights, &other.namespace, &other.group)
                == (&one.rights, &one.namespace, &one.group)
        };
        match all.iter_mut().find(is_alike) {
            Some(alike) => alike.names.extend(one.names),
            None => all.push(one),
        }
    }
    all
}

#[cfg(test)]
mod tests {
    use ticketrail_client::proto::Right;
    use ticketrail_hints::permission;

    use super::*;

    #[test]
    fn what_is_exported_is_read_alike() {
        let user = |name: &str, permissions| User {
            name: name.to_owned(),
            permissions,
            ..User::default()
        };
        let billing = vec![
            permission(Right::Backup, "", "", ""),
            permission(Right::Consume, "default", "events", "billing*"),
            permission(Right::Publish, "shop", "invoices", ""),
            permission(Right::Publish, "shop", "orders*", ""),
        ];
        let users = [
            user("ada.l", vec![permission(Right::Admin, "", "", "")]),
            user("anonymous", Vec::new()),
            User {
                description: "the \"billing\" service".to_owned(),
                disabled: true,
                max_connections: 5,
                home: "shop".to_owned(),
                ..user("billing", billing)
            },
        ];
        let text = UsersFile::of(&users).text();
        assert!(
            text.contains(r#"names = ["invoices", "orders*"]"#),
            "{text}"
        );
        let read = UsersFile::read(&text, "elsewhere").unwrap().into_iter();
        let read: Vec<User> = read.map(|one| one.user).collect();
        assert_eq!(read, users, "{text}");
    }

    #[test]
    fn a_mistake_is_told_with_its_line_or_its_user() {
        for (text, told) in [
            ("password = 'hunter22'", "line 2: unknown field `password`"),
            (
                "allow = [{ rights = ['read'], names = ['a'] }]",
                "user `ada`: there is no permission `read`",
            ),
            (
                "allow = [{ rights = ['peek'] }]",
                "needs `rights` and `names`",
            ),
            (
                "allow = [{ rights = ['admin'], namespace = 'shop' }]",
                "whole cluster",
            ),
        ] {
            let said = UsersFile::read(&format!("[users.ada]\n{text}"), "default").unwrap_err();
            assert!(said.contains(told) && !said.contains("hunter22"), "{said}");
        }
    }
}
