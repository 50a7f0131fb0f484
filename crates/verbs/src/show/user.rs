//! Users, their permissions and their secrets.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value, json};
use ticketrail_client::Clock;
use ticketrail_client::proto::{Permission, Right, Secret, SecretKind, SecretUse, User};
use ticketrail_views::json::text;
use ticketrail_views::json::user::permission_json;
use ticketrail_views::text::units::plural;

use super::{name, or_dash, quoted, second, table_of, time_json};

pub(crate) use ticketrail_client::ANONYMOUS;

/// A set of rights on the same namespace, name and group, as one `ticketrail user allow` command grants them.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Grant<'a> {
    pub(crate) rights: Vec<Right>,
    pub(crate) namespace: &'a str,
    pub(crate) name: &'a str,
    pub(crate) group: &'a str,
}

/// Groups permissions by what they apply to. Cluster-wide rights come first, each in its own `Grant`.
pub(crate) fn grants<'a>(permissions: impl IntoIterator<Item = &'a Permission>) -> Vec<Grant<'a>> {
    let mut on: BTreeMap<_, BTreeSet<Right>> = BTreeMap::new();
    for one in permissions {
        let names = (&*one.namespace, &*one.name, &*one.group);
        let alone = Some(one.right()).filter(|right| right.is_cluster_wide());
        let key = (alone.is_none(), alone, names);
        on.entry(key).or_default().insert(one.right());
    }
    let grants = on
        .into_iter()
        .map(|((_, _, (namespace, name, group)), rights)| Grant {
            rights: rights.into_iter().collect(),
            namespace,
            name,
            group,
        });
    grants.collect()
}

impl Grant<'_> {
    pub(crate) fn is_cluster_wide(&self) -> bool {
        self.rights.iter().any(|right| right.is_cluster_wide())
    }

    /// Describes the grant so that it completes "the user may ...", as in "publish `orders*` in namespace `shop`".
    pub(crate) fn in_words(&self) -> String {
        match self.rights[..] {
            [Right::Admin] => return "administer the cluster".to_owned(),
            [Right::Backup] => return "make backups".to_owned(),
            [Right::Audit] => return "read the audit log".to_owned(),
            [Right::Impersonate] => return "publish in the name of other users".to_owned(),
            _ => {}
        }
        let rights = rights(&self.rights, ", ");
        // The name is empty only in a refusal for which a right on any name would have been enough.
        if self.name.is_empty() {
            return format!("{rights} anything in namespace `{}`", name(self.namespace));
        }
        let mut words = format!("{rights} `{}`", name(self.name));
        if !self.group.is_empty() {
            words += &format!(" in group `{}`", name(self.group));
        }
        if self.namespace != "default" {
            words += &format!(" in namespace `{}`", name(self.namespace));
        }
        words
    }

    /// Like `in_words`, but also names the namespace `default` if the current namespace, `here`, is a different one.
    pub(crate) fn in_words_beside(&self, here: &str) -> String {
        let is_unnamed = self.namespace == "default" && !self.name.is_empty();
        match is_unnamed && !matches!(here, "" | "default") {
            true => format!("{} in namespace `default`", self.in_words()),
            false => self.in_words(),
        }
    }

    /// The `user allow` or `user disallow` command for this grant. `here` is the namespace that applies without --namespace.
    pub(crate) fn command(&self, verb: &str, user: &str, here: &str) -> String {
        let (user, rights) = (quoted(user), rights(&self.rights, ","));
        let mut command = format!("ticketrail user {verb} {user} {rights}");
        if self.is_cluster_wide() {
            return command;
        }
        command += &format!(" {}", quoted(self.name));
        if !self.group.is_empty() {
            command += &format!(" --group {}", quoted(self.group));
        }
        if self.namespace != "default" || here != "default" {
            command += &format!(" --namespace {}", quoted(self.namespace));
        }
        command
    }
}

pub(crate) fn rights<'a>(rights: impl IntoIterator<Item = &'a Right>, between: &str) -> String {
    let words = rights.into_iter().map(|right| right.word());
    words.collect::<Vec<_>>().join(between)
}

/// The rights that a user has on any name.
pub(crate) fn rights_of(user: &User) -> BTreeSet<Right> {
    user.permissions.iter().map(Permission::right).collect()
}

pub(crate) fn is_admin(user: &User) -> bool {
    rights_of(user).contains(&Right::Admin)
}

/// Describes one permission so that it completes "the user may ...".
pub(crate) fn permission_in_words(permission: &Permission) -> String {
    grants([permission]).iter().map(Grant::in_words).collect()
}

/// A table of a user's permissions, or "no rights".
pub(crate) fn permissions(user: &User) -> String {
    if user.permissions.is_empty() {
        return "no rights".to_owned();
    }
    let rows = grants(&user.permissions).into_iter().map(|grant| {
        let rights = rights(&grant.rights, ", ");
        let [namespace, names, groups] = [grant.namespace, grant.name, grant.group].map(name);
        [rights, namespace, names, groups]
    });
    let titles = ["RIGHTS", "NAMESPACE", "NAMES", "GROUPS"];
    table_of(&titles, &rows.collect::<Vec<_>>(), &["GROUPS"])
}

/// Says, after `separator`, that a user of single sign-on has more permissions than its own. Empty for any other user.
pub(crate) fn note_on_rules(user: &User, separator: &str) -> String {
    let note = "the rules in `users.oidc_file` may add permissions to its tokens, which `ticketrail whoami` shows";
    match has_single_sign_on(user) {
        true => format!("{separator}{note}"),
        false => String::new(),
    }
}

fn has_single_sign_on(user: &User) -> bool {
    user.secrets.iter().any(|it| it.kind() == SecretKind::Oidc)
}

pub(crate) fn list(users: &[User], clock: Clock) -> String {
    let rows = users.iter().map(|user| {
        [
            name(&user.name),
            match (rights(&rights_of(user), ", "), has_single_sign_on(user)) {
                (own, false) => or_dash(own),
                (own, true) if own.is_empty() => "by rules".to_owned(),
                (own, true) => format!("{own}, and by rules"),
            },
            or_dash(secrets_in_short(user, clock)),
            name(&user.home),
            if user.disabled { "disabled" } else { "" }.to_owned(),
            name(&user.description),
        ]
    });
    let titles = ["NAME", "RIGHTS", "SECRETS", "HOME", "STATE", "DESCRIPTION"];
    table_of(&titles, &rows.collect::<Vec<_>>(), &titles[3..])
}

/// Counts the secrets that are still valid: `2 tokens, 1 password`.
fn secrets_in_short(user: &User, clock: Clock) -> String {
    let mut counts: BTreeMap<SecretKind, u64> = BTreeMap::new();
    for secret in user.secrets.iter().filter(|one| !has_ended(one, clock)) {
        *counts.entry(secret.kind()).or_default() += 1;
    }
    let counts = counts.into_iter();
    let counts = counts.map(|(of, count)| format!("{count} {}{}", kind(of), plural(count)));
    counts.collect::<Vec<_>>().join(", ")
}

pub(crate) fn has_ended(secret: &Secret, clock: Clock) -> bool {
    secret
        .ends_at
        .is_some_and(|end| clock.until(&end).is_zero())
}

pub(crate) fn pairs(user: &User) -> Vec<(&'static str, String)> {
    let connections = format!("at most {} on each node", user.max_connections);
    let pairs = [
        Some(("user", name(&user.name))),
        text(&user.description).map(|text| ("description", name(text))),
        user.disabled.then(|| ("state", "disabled".to_owned())),
        text(&user.home).map(|home| ("home", name(home))),
        (user.max_connections > 0).then_some(("connections", connections)),
        user.created_at.map(|time| ("created", second(Some(&time)))),
    ];
    pairs.into_iter().flatten().collect()
}

/// Lists a user's secrets. `uses` has the last use of each, by its id.
pub(crate) fn secrets(user: &User, uses: &BTreeMap<&str, &SecretUse>, clock: Clock) -> String {
    let rows = user.secrets.iter().map(|secret| {
        let used = uses.get(secret.id.as_str());
        let kind = text(&secret.session_of).map_or(kind(secret.kind()), |_| "session");
        let which = match (&*secret.access_key_id, &*secret.namespace) {
            _ if secret.imported_hash().word().is_some() => "(imported)".to_owned(),
            ("", _) => name(&secret.certificate_name),
            (id, "") => name(id),
            (id, namespace) => format!("{} in {}", name(id), name(namespace)),
        };
        [
            secret.id.clone(),
            format!("{kind} {which}").trim_end().to_owned(),
            second(secret.created_at.as_ref()),
            match secret.ends_at {
                None => String::new(),
                Some(_) if has_ended(secret, clock) => "ended".to_owned(),
                Some(end) => second(Some(&end)),
            },
            second(used.and_then(|used| used.last_at.as_ref())),
            used.map_or_else(|| "-".to_owned(), |used| name(&used.host)),
            if secret.scram { "yes" } else { "no" }.to_owned(),
        ]
    });
    let titles = [
        "SECRET",
        "KIND",
        "CREATED",
        "ENDS",
        "LAST USED",
        "FROM",
        "SCRAM",
    ];
    table_of(&titles, &rows.collect::<Vec<_>>(), &["ENDS"])
}

pub(crate) fn kind(kind: SecretKind) -> &'static str {
    match kind {
        SecretKind::Unspecified => "other secret",
        SecretKind::Token => "token",
        SecretKind::Password => "password",
        SecretKind::Certificate => "certificate",
        SecretKind::AccessKey => "access key",
        SecretKind::Oidc => "single sign-on",
    }
}

pub(crate) fn json(user: &User) -> Value {
    let secrets = user.secrets.iter().map(|secret| {
        json!({
            "id": secret.id,
            "kind": kind(secret.kind()),
            "created_at": time_json(secret.created_at.as_ref()),
            "ends_at": time_json(secret.ends_at.as_ref()),
            "certificate_name": text(&secret.certificate_name),
            "session_of": text(&secret.session_of),
            "access_key_id": text(&secret.access_key_id),
            "namespace": text(&secret.namespace),
            "scram": secret.scram,
            "imported_hash": secret.imported_hash().word(),
        })
    });
    json!({
        "name": user.name,
        "description": user.description,
        "disabled": user.disabled,
        "max_connections": user.max_connections,
        "home": text(&user.home),
        "created_at": time_json(user.created_at.as_ref()),
        "permissions": permissions_json(&user.permissions),
        "secrets": secrets.collect::<Vec<_>>(),
    })
}

pub(crate) fn permissions_json(permissions: &[Permission]) -> Value {
    permissions.iter().map(permission_json).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rights_on_the_same_names_are_one_command() {
        let on = |right: Right, namespace: &str, name: &str| Permission {
            right: right.into(),
            namespace: namespace.to_owned(),
            name: name.to_owned(),
            group: String::new(),
        };
        let all = [
            on(Right::Peek, "*", "*"),
            on(Right::Admin, "*", "*"),
            on(Right::Publish, "default", "orders"),
            on(Right::Watch, "*", "*"),
        ];
        let grants = grants(&all);
        let typed = grants
            .iter()
            .map(|one| one.command("allow", "my shop", "default"));
        let expected = [
            "ticketrail user allow 'my shop' admin",
            "ticketrail user allow 'my shop' watch,peek '*' --namespace '*'",
            "ticketrail user allow 'my shop' publish orders",
        ];
        assert_eq!(typed.collect::<Vec<_>>(), expected);
        assert_eq!(grants[1].in_words(), "watch, peek `*` in namespace `*`");
        let elsewhere = grants[2].command("allow", "a", "shop");
        assert!(elsewhere.ends_with("--namespace default"), "{elsewhere}");
    }
}
