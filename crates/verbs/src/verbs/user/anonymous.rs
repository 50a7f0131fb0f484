//! `user show anonymous`: shows which clients still connect without a login, and the next step towards requiring one.

use std::collections::BTreeSet;

use serde_json::Value;
use ticketrail_client::proto::{Permission, Right, User};
use ticketrail_views::audit::Logins;

use crate::failure::Result;
use crate::invocation::Context;
use crate::invocation::command_line::in_same_place;
use crate::show::user::{ANONYMOUS, grants};
use crate::show::{self, access, quoted, user as shown};

pub(super) async fn show(context: &Context) -> Result {
    let users = context.client.users().await?;
    let activity = Logins::ask(&context.client, ANONYMOUS).await?;
    let (anonymous, others): (Vec<User>, Vec<User>) =
        users.into_iter().partition(|user| user.name == ANONYMOUS);
    let anonymous = anonymous.into_iter().next().unwrap_or_default();
    let uses = access::totals(&activity, |node| &node.anonymous_uses);
    let wanted = uses.iter().filter_map(|total| total.count.wanted.as_ref());
    let used = wanted.map(Permission::right).collect();
    let next = in_same_place(&next_step(&anonymous, &others, &used), &context.global);
    if context.show.is_json() {
        let mut object = shown::json(&anonymous);
        object["uses"] = uses.iter().map(access::json).collect::<Value>();
        object = activity.with_silent(object);
        object["next"] = next.into();
        return Ok(context.show.json(&object)?);
    }
    let mut parts = vec![
        show::pairs(&shown::pairs(&anonymous)),
        shown::permissions(&anonymous),
    ];
    let since = access::complete_since(&activity);
    if others.is_empty() {
        parts
            .push("the nodes note who comes without a login once there is another user".to_owned());
    } else if !uses.is_empty() {
        let table = access::table(&uses, "USED", false);
        parts.push(format!(
            "without a login, since the first user was created and the nodes started (the last at {since}):\n{table}"
        ));
    } else if !anonymous.permissions.is_empty() {
        parts.push(format!(
            "the nodes have noted nobody without a login since they started (the last at {since})"
        ));
    }
    parts.push(next);
    context.show.line(&parts.join("\n\n"))?;
    access::silent(&activity).inspect(|text| show::remark(text));
    Ok(())
}

/// Advice on the next step towards requiring logins. `used` has the rights that calls without a login have needed.
fn next_step(anonymous: &User, others: &[User], used: &BTreeSet<Right>) -> String {
    let mut rights = shown::rights_of(anonymous);
    if rights.is_empty() {
        return "the cluster is closed: every call needs a login".to_owned();
    }
    if rights.contains(&Right::Admin) {
        let lasts = |user: &User| user.secrets.iter().any(|secret| secret.ends_at.is_none());
        let admin = others
            .iter()
            .find(|user| shown::is_admin(user) && !user.disabled && lasts(user));
        return match admin {
            Some(admin) => format!(
                "next: log in as the administrator `{}`, and take that right from everybody else:\n  ticketrail user disallow anonymous admin",
                show::name(&admin.name)
            ),
            None => first_admin(others),
        };
    }
    let is_used = |own: &Right| {
        used.iter()
            .any(|right| *right != Right::Watch && own.includes(*right))
    };
    if !rights.iter().any(is_used) && !used.contains(&Right::Watch) {
        return "next: when every program that runs only now and then has a login, too, close the cluster:\n  ticketrail user delete anonymous".to_owned();
    }
    rights.retain(|right| !is_used(right) && *right != Right::Watch);
    let log_in = "give each of these programs a login: ticketrail user create NAME, then ticketrail user allow NAME RIGHT PATTERN\n\
                  when none of them has come for long enough, close the cluster: ticketrail user delete anonymous";
    match rights.is_empty() {
        true => format!("next: {log_in}"),
        false => format!(
            "next: when every program has run once, take the rights that nobody has used:\n  ticketrail user disallow anonymous {}\nthen {log_in}",
            shown::rights(&rights, ",")
        ),
    }
}

fn first_admin(others: &[User]) -> String {
    let is_free = |name: &String| others.iter().all(|user| user.name != *name);
    let names = std::iter::once("admin".to_owned())
        .chain((2_u32..).map(|number| format!("admin-{number}")));
    let name = quoted(
        &names
            .take(others.len() + 1)
            .find(is_free)
            .unwrap_or_default(),
    );
    format!(
        "next: make an administrator:\n  ticketrail user create {name} --write-token {name}.token\n  ticketrail user allow {name} admin"
    )
}

/// Prints the commands that give the `removed` permissions back to `anonymous`.
pub(super) fn tell_way_back(context: &Context, removed: &[Permission]) {
    for grant in grants(removed) {
        let command = grant.command("allow", ANONYMOUS, &context.global.namespace);
        context.advise(&format!("to undo it: {command}"));
    }
}

#[cfg(test)]
mod tests {
    use ticketrail_client::proto::Secret;

    use super::*;
    use ticketrail_hints::permission;

    fn user(name: &str, rights: &[Right]) -> User {
        User {
            name: name.to_owned(),
            permissions: rights
                .iter()
                .map(|right| permission(*right, "*", "*", ""))
                .collect(),
            secrets: vec![Secret::default()],
            ..User::default()
        }
    }

    #[test]
    fn each_step_of_closing_leads_to_the_next() {
        use Right::{Admin, Operate, Peek, Publish, Watch};
        let admin = [user("ada", &[Admin])];
        let says = |rights: &[Right], others: &[User], used: &[Right], words: &str| {
            let next = next_step(
                &user(ANONYMOUS, rights),
                others,
                &used.iter().copied().collect(),
            );
            assert!(next.contains(words), "{next}");
        };
        says(&[Admin], &[], &[], "user allow admin admin");
        says(&[Admin], &[user("admin", &[])], &[], "user create admin-2");
        says(&[Admin], &admin, &[Admin], "user disallow anonymous admin");
        let rest = [Watch, Publish, Peek, Operate];
        says(&rest, &admin, &[Publish], "anonymous peek,operate\n");
        says(&rest[..2], &admin, &[Publish], "next: give each");
        says(
            &rest,
            &admin,
            &[Admin],
            "\n  ticketrail user delete anonymous",
        );
        says(&[], &admin, &[Publish], "is closed");
    }
}
