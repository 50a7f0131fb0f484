//! `user export` and `user apply`.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use serde_json::{Value, json};
use ticketrail_client::proto::{CreateUserRequest, Permission, UpdateUserRequest, User};
use ticketrail_client::{Client, Error};
use ticketrail_views::text::read_text;
use ticketrail_views::text::units::plural;

use super::file::{InFile, UsersFile};
use super::patterns::{ExistingNames, doubts};
use super::{home, named};
use crate::failure::{Failure, Result};
use crate::invocation::Context;
use crate::records::{input_name, open_input};
use crate::show::user::{ANONYMOUS, grants};
use crate::show::{self, quoted, user as shown};

pub(super) async fn export(context: &Context) -> Result {
    let file = UsersFile::of(&context.client.users().await?);
    context.done(file.text().trim_end(), &json!(file))
}

pub(super) async fn apply(context: &Context, path: &Path, dry_run: bool) -> Result {
    let here = &context.global.namespace;
    let (mut declared, in_default) = read(path, here)?;
    let client = &context.client;
    let users = client.users().await.map_err(Failure::before_change)?;
    let me = client.who_am_i().await.map_err(Failure::before_change)?;
    let is_old_export = declared
        .iter()
        .zip(&in_default)
        .any(|(here, in_default)| was_applied_in_default(&here.user, &in_default.user, &users));
    for (declared, in_default) in declared.iter_mut().zip(in_default) {
        if is_old_export && declared.user != in_default.user {
            let (user, here) = (named(&declared.user.name), show::name(here));
            show::remark(&format!(
                "warning: the permissions of {user} without `namespace` stay in `default`, where this file was applied before; to move them, write namespace = \"{here}\""
            ));
            *declared = in_default;
        }
    }
    let (declared, still_disabled) = keep_disabled(declared, &users);
    for name in &still_disabled {
        let (user, name) = (named(name), quoted(name));
        let text = format!(
            "{user} is disabled, and stays so, since the file has no `disabled` for it: ticketrail user enable {name}"
        );
        context.remark(&text);
    }
    let changes = plan(&declared, &users, &me.user.unwrap_or_default().name);
    let moved = changes.iter().filter(|it| it.changes_home());
    let moved = Vec::from_iter(moved.map(|it| &*it.wanted.name));
    home::check_move(context, &moved).await?;
    // Make all changes before printing anything, since a broken output pipe ends the command.
    let (made, result) = match dry_run {
        true => (&changes[..], Ok(())),
        false => make_all(client, &changes).await,
    };
    let shown = made
        .iter()
        .try_for_each(|change| context.done(&change.lines(here), &change.json(dry_run)));
    result?;
    shown?;
    remark_on_patterns(context, &changes).await;
    home::remark_on(context, &declared).await;
    if context.show.is_json() {
        return Ok(());
    }
    let count = changes.len() as u64;
    context.show.line(&match (count, dry_run) {
        (0, _) => "nothing to change".to_owned(),
        (_, true) => format!(
            "{count} user{} would change; nothing was done",
            plural(count)
        ),
        (_, false) => format!("{count} user{} changed", plural(count)),
    })?;
    if !dry_run && changes.iter().any(|change| change.before.is_none()) {
        context.remark("a new user has no credentials yet: ticketrail user rotate NAME, or ticketrail user password NAME",
        );
    }
    Ok(())
}

/// Returns the changes that were made, and why the next one failed.
async fn make_all<'a>(client: &Client, changes: &'a [Change<'a>]) -> (&'a [Change<'a>], Result) {
    for (done, change) in changes.iter().enumerate() {
        if let Err(error) = change.make(client).await {
            let hint = format!(
                "that was {}, after {done} of {} changes; the same command does the rest",
                named(&change.wanted.name),
                changes.len()
            );
            return (&changes[..done], Err(Failure::from(error).hint(hint)));
        }
    }
    (changes, Ok(()))
}

/// Says which new patterns match nothing, as `user allow` does.
async fn remark_on_patterns(context: &Context, changes: &[Change<'_>]) {
    let added = || changes.iter().flat_map(|change| &change.added);
    let mut patterns: BTreeMap<&str, BTreeSet<String>> = BTreeMap::new();
    for one in added() {
        patterns
            .entry(&one.namespace)
            .or_default()
            .insert(one.name.clone());
    }
    let mut remarks = Vec::from_iter(doubts(added()));
    for (namespace, patterns) in patterns {
        let there = ExistingNames::ask(context, namespace).await;
        remarks.extend(there.remarks(namespace, &Vec::from_iter(patterns)));
    }
    for text in remarks {
        show::remark(&text);
    }
}

/// Whether the user's current permissions show that the file was meant for the namespace `default`, which release 0.3.0 omitted in
/// its exports. Applying such a file must not move the permissions to the command's namespace.
fn was_applied_in_default(here: &User, in_default: &User, users: &[User]) -> bool {
    let has_any_only_in = |one: &User, other: &User| {
        let now = users.iter().filter(|now| now.name == one.name);
        now.flat_map(|now| &now.permissions)
            .any(|own| one.permissions.contains(own) && !other.permissions.contains(own))
    };
    has_any_only_in(in_default, here) && !has_any_only_in(here, in_default)
}

/// Parses the file's users twice, filling in omitted namespaces first with `here` and then with `default`.
fn read(path: &Path, here: &str) -> Result<(Vec<InFile>, Vec<InFile>)> {
    let (source, text) = (input_name(path), open_input(path).and_then(read_text));
    let text = text.map_err(|error| Failure::local(&source, error))?;
    let read = |namespace| {
        UsersFile::read(&text, namespace).map_err(|why| Failure::Usage(format!("{source}: {why}")))
    };
    Ok((read(here)?, read("default")?))
}

/// Keeps disabled users disabled if the file omits `disabled`, so that routinely applying it cannot undo an emergency lockout.
/// Returns the desired users, and the names of those who were kept disabled.
fn keep_disabled(declared: Vec<InFile>, users: &[User]) -> (Vec<User>, Vec<String>) {
    let (mut wanted, mut kept) = (Vec::new(), Vec::new());
    for InFile {
        mut user,
        has_disabled,
    } in declared
    {
        if !has_disabled
            && users
                .iter()
                .any(|now| now.name == user.name && now.disabled)
        {
            user.disabled = true;
            kept.push(user.name.clone());
        }
        wanted.push(user);
    }
    (wanted, kept)
}

/// The changes needed to make one user match the file.
struct Change<'a> {
    before: Option<&'a User>,
    wanted: &'a User,
    added: Vec<Permission>,
    removed: Vec<Permission>,
}

/// Lists the changes in a safe order. Administrators come first, so that there always is one. `anonymous` and the caller (`me`) come
/// last: all other users have their rights by then, and the caller may lose the right to make further changes.
fn plan<'a>(declared: &'a [User], users: &'a [User], me: &str) -> Vec<Change<'a>> {
    let changes = declared.iter().map(|wanted| {
        let before = users.iter().find(|user| user.name == wanted.name);
        let own = before.map_or(&[][..], |user| &user.permissions);
        let only_in = |these: &[Permission], others: &[Permission]| {
            these
                .iter()
                .filter(|one| !others.contains(one))
                .cloned()
                .collect()
        };
        Change {
            before,
            wanted,
            added: only_in(&wanted.permissions, own),
            removed: only_in(own, &wanted.permissions),
        }
    });
    let mut changes: Vec<Change<'_>> = changes.filter(Change::is_any).collect();
    changes.sort_by_key(|Change { wanted, .. }| {
        let stays_admin = shown::is_admin(wanted) && !wanted.disabled;
        (!stays_admin, wanted.name == me, wanted.name == ANONYMOUS)
    });
    changes
}

impl Change<'_> {
    fn is_any(&self) -> bool {
        self.before.is_none() || self.added.len() + self.removed.len() + self.settings().len() > 0
    }

    fn changes_home(&self) -> bool {
        self.before.is_some_and(|it| it.home != self.wanted.home)
    }

    /// The settings that change, with their new values.
    fn settings(&self) -> Vec<String> {
        let (new, wanted) = (User::default(), self.wanted);
        let before = self.before.unwrap_or(&new);
        let settings = [
            (
                "description",
                json!(before.description),
                json!(wanted.description),
            ),
            ("disabled", json!(before.disabled), json!(wanted.disabled)),
            (
                "max_connections",
                json!(before.max_connections),
                json!(wanted.max_connections),
            ),
            ("home", json!(before.home), json!(wanted.home)),
        ];
        let changed = settings
            .into_iter()
            .filter(|(_, before, wanted)| before != wanted);
        changed
            .map(|(key, _, wanted)| format!("{key} = {wanted}"))
            .collect()
    }

    async fn make(&self, client: &Client) -> Result<(), Error> {
        let wanted = self.wanted.clone();
        if self.before.is_none() {
            let request = CreateUserRequest {
                name: wanted.name.clone(),
                description: wanted.description.clone(),
                permissions: wanted.permissions.clone(),
                secret: None,
                max_connections: wanted.max_connections,
                home: wanted.home.clone(),
            };
            client.create_user(request).await?;
            if !wanted.disabled {
                return Ok(());
            }
        }
        let was_disabled = self.before.is_some_and(|user| user.disabled);
        let request = UpdateUserRequest {
            name: wanted.name,
            description: Some(wanted.description),
            // Send `disabled` only if it changes, since somebody may have disabled the user after we read the list.
            disabled: (wanted.disabled != was_disabled).then_some(wanted.disabled),
            max_connections: Some(wanted.max_connections),
            // A cluster that is being upgraded refuses this field.
            home: self.changes_home().then_some(wanted.home),
            allow: wanted.permissions,
            disallow: Vec::new(),
            replace_permissions: true,
        };
        client.update_user(request).await.map(drop)
    }

    fn lines(&self, here: &str) -> String {
        let sign = if self.before.is_none() { '+' } else { '~' };
        let mut lines = vec![format!("{sign} {}", named(&self.wanted.name))];
        lines.extend(
            self.settings()
                .iter()
                .map(|setting| format!("    {setting}")),
        );
        for (sign, these) in [('+', &self.added), ('-', &self.removed)] {
            let grants = grants(these).into_iter();
            lines.extend(grants.map(|grant| format!("    {sign} {}", grant.in_words_beside(here))));
        }
        lines.join("\n")
    }

    fn json(&self, dry_run: bool) -> Value {
        json!({
            "name": self.wanted.name,
            "change": if self.before.is_none() { "create" } else { "update" },
            "description": self.wanted.description,
            "disabled": self.wanted.disabled,
            "max_connections": self.wanted.max_connections,
            "home": Some(&self.wanted.home).filter(|it| !it.is_empty()),
            "added": shown::permissions_json(&self.added),
            "removed": shown::permissions_json(&self.removed),
            "dry_run": dry_run,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_caller_gives_up_admin_last_and_users_outside_of_the_file_stay() {
        let admin = "{ allow = [{ rights = ['admin'] }] }";
        let users = |lines: &str| {
            keep_disabled(
                UsersFile::read(&format!("[users]\n{lines}"), "default").unwrap(),
                &[],
            )
            .0
        };
        let before = users(&format!(
            "ada = {admin}\nanonymous = {admin}\nold = {{}}\nsame = {{}}"
        ));
        let wanted = users(&format!(
            "ada = {{}}\nanonymous = {{}}\nbob = {{}}\nsame = {{}}\nzoe = {admin}"
        ));
        let lines: Vec<String> = plan(&wanted, &before, "ada")
            .iter()
            .map(|change| change.lines("default"))
            .collect();
        let expected = [
            "+ user `zoe`\n    + administer the cluster",
            "+ user `bob`",
            "~ user `anonymous`\n    - administer the cluster",
            "~ user `ada`\n    - administer the cluster",
        ];
        assert_eq!(lines, expected);
    }
}
