//! `user allow`, `user disallow` and `user explain`.

use serde_json::json;
use ticketrail_client::proto::{Permission, Right, UpdateUserRequest};
use ticketrail_hints::permission;
use ticketrail_views::json::user::permission_json;

use super::patterns::{ExistingNames, check_not_expanded, doubts, is_file};
use super::{anonymous, bindings, home, named};
use crate::args::{By, Global, Permissions, Rights};
use crate::failure::{Failure, Result};
use crate::invocation::Context;
use crate::invocation::command_line::in_same_place;
use crate::invocation::rights::overlaps;
use crate::show::user::{ANONYMOUS, grants, note_on_rules};
use crate::show::{self, quoted, user as shown};

pub(super) async fn allow(context: &Context, args: &Permissions) -> Result {
    let global = &context.global;
    let wanted = to_allow(global, args)?;
    let before = context.client.user(&args.name).await;
    let before = before.map_err(Failure::before_change)?;
    let there = match args.patterns.is_empty() {
        true => ExistingNames::Unknown,
        false => ExistingNames::ask(context, &global.namespace).await,
    };
    check_not_expanded(&args.patterns, |one| is_file(one) && !there.has(one))?;
    let request = UpdateUserRequest {
        name: args.name.clone(),
        allow: wanted.clone(),
        ..UpdateUserRequest::default()
    };
    let updated = context.client.update_user(request).await?;
    let (had, new): (Vec<_>, Vec<_>) = wanted
        .into_iter()
        .partition(|one| before.permissions.contains(one));
    let user = named(&args.name);
    let lines = [(&new, ""), (&had, " already")]
        .into_iter()
        .flat_map(|(these, end)| {
            let user = &user;
            grants(these)
                .into_iter()
                .map(move |grant| format!("{user} may {}{end}", grant.in_words()))
        });
    let after = updated.user.unwrap_or_default();
    let mut object = shown::json(&after);
    object["changed"] = updated.changed.into();
    object["added"] = shown::permissions_json(&new);
    context.done(&lines.collect::<Vec<_>>().join("\n"), &object)?;
    for text in there
        .remarks_on_typed(&global.namespace, &args.patterns)
        .into_iter()
        .chain(doubts(&new))
    {
        context.remark(&text);
    }
    home::remark_on(context, &[after]).await;
    if before.disabled {
        context.remark(&format!(
            "{user} is disabled: ticketrail user enable {}",
            quoted(&args.name)
        ));
    }
    Ok(())
}

fn to_allow(global: &Global, args: &Permissions) -> Result<Vec<Permission>> {
    let usage = |text: &str| Err(Failure::Usage(text.to_owned()));
    let Rights::These(rights) = &args.rights else {
        return usage(
            "name the permissions, such as publish,consume,peek,configure,operate; or admin for everything in the cluster, users included",
        );
    };
    check_group(args)?;
    let has_names = !args.patterns.is_empty() || global.given.namespace == By::Flag;
    if rights.contains(&Right::Admin) {
        return match has_names || rights.len() > 1 {
            true => usage(
                "`admin` is every permission in the whole cluster, so it takes no other permission, no pattern and no --namespace; for \
                 all permissions on some names, give publish,consume,peek,configure,operate",
            ),
            false => Ok(vec![permission(Right::Admin, "", "", "")]),
        };
    }
    if let Some(wide) = rights.iter().find(|right| right.is_cluster_wide()) {
        return match has_names || !rights.iter().all(|right| right.is_cluster_wide()) {
            true => usage(&format!(
                "`{}` applies to the whole cluster: grant it in a separate command, with no pattern and no --namespace",
                wide.word()
            )),
            false => Ok(each(rights, "*", &["*".to_owned()], args)),
        };
    }
    if args.patterns.is_empty() {
        return usage(
            "name the queues and exchanges: a name, a prefix such as 'orders*', or '*' for all in the namespace",
        );
    }
    Ok(each(rights, &global.namespace, &args.patterns, args))
}

fn check_group(args: &Permissions) -> Result {
    let has_groups = |right: &Right| right.takes_groups();
    let wrong = match (args.group.as_deref(), &args.rights) {
        // An empty value may come from an unset shell variable, and must not widen a right to all groups.
        (Some(""), _) => {
            "--group is empty: give a pattern, or leave it out for the queue and all its groups"
        }
        (Some(_), Rights::These(rights)) if !rights.iter().all(has_groups) => {
            "--group limits only the permissions consume and operate, with redrive and pause: grant the others in a separate command"
        }
        _ => return Ok(()),
    };
    Err(Failure::Usage(wrong.to_owned()))
}

/// Builds a permission for every combination of right and pattern.
fn each(
    rights: &[Right],
    namespace: &str,
    patterns: &[String],
    args: &Permissions,
) -> Vec<Permission> {
    let group = args.group.as_deref().unwrap_or_default();
    let on = |pattern| {
        rights
            .iter()
            .map(move |right| permission(*right, namespace, pattern, group))
    };
    patterns.iter().map(String::as_str).flat_map(on).collect()
}

pub(super) async fn disallow(context: &Context, args: &Permissions) -> Result {
    check_group(args)?;
    let before = context.client.user(&args.name).await;
    let before = before.map_err(Failure::before_change)?;
    let is_own = |name: &str| before.permissions.iter().any(|one| one.name == name);
    check_not_expanded(&args.patterns, |one| is_file(one) && !is_own(one))?;
    let global = &context.global;
    let is_everywhere = args.patterns.is_empty() && global.given.namespace != By::Flag;
    let taking = Revocation::new(args, (!is_everywhere).then_some(&global.namespace));
    let removed = before.permissions.iter().filter(|one| taking.removes(one));
    let removed: Vec<Permission> = removed.cloned().collect();
    let request = UpdateUserRequest {
        name: args.name.clone(),
        disallow: removed.clone(),
        ..UpdateUserRequest::default()
    };
    let after = match removed.is_empty() {
        true => before,
        false => context
            .client
            .update_user(request)
            .await?
            .user
            .unwrap_or_default(),
    };
    let user = named(&args.name);
    let remaining = after.permissions.iter().filter(|one| taking.leaves(one));
    let remaining: Vec<Permission> = remaining.cloned().collect();
    let still = grants(&remaining).into_iter().map(|grant| {
        let command = grant.command("disallow", &args.name, &global.namespace);
        format!(
            "{user} may still {}; to revoke that: {command}",
            grant.in_words_beside(&global.namespace)
        )
    });
    let still: Vec<String> = still.collect();
    if removed.is_empty() && !still.is_empty() {
        return Err(Failure::Refused(format!(
            "nothing was removed: {user} has no permission that is written like this, and there are no deny rules\n  {}",
            still.join("\n  ")
        )));
    }
    let lines = grants(&removed).into_iter();
    let lines = lines.map(|grant| {
        format!(
            "{user} may no longer {}",
            grant.in_words_beside(&global.namespace)
        )
    });
    let sentence = match removed.is_empty() {
        true => format!(
            "{user} has no such permission; see its rights: ticketrail user show {}",
            quoted(&args.name)
        ),
        false => lines.collect::<Vec<_>>().join("\n"),
    };
    let mut object = shown::json(&after);
    object["changed"] = (!removed.is_empty()).into();
    object["removed"] = shown::permissions_json(&removed);
    object["still_allowed_by"] = shown::permissions_json(&remaining);
    context.done(&sentence, &object)?;
    for text in &still {
        context.remark(text);
    }
    // The permission is revoked, so a failure of this lookup must not fail the command.
    let _ = bindings::tell_remaining(context, &after, &removed).await;
    if removed.is_empty() {
        let anywhere = Revocation::new(args, None);
        let near = after
            .permissions
            .iter()
            .filter(|one| !one.right().is_cluster_wide() && anywhere.removes(one));
        for grant in grants(near) {
            let command = grant.command("disallow", &args.name, &global.namespace);
            let text = format!(
                "{user} has it in another namespace, `{}`; to revoke that: {command}",
                show::name(grant.namespace)
            );
            context.remark(&text);
        }
    }
    if args.name == ANONYMOUS {
        anonymous::tell_way_back(context, &removed);
    }
    Ok(())
}

/// The permissions that `disallow` is to remove.
struct Revocation<'a> {
    args: &'a Permissions,
    /// `None` means all namespaces.
    namespace: Option<&'a str>,
    /// What the user should be unable to do afterwards.
    unwanted: Vec<Permission>,
}

impl<'a> Revocation<'a> {
    fn new(args: &'a Permissions, namespace: Option<&'a String>) -> Self {
        let namespace = namespace.map(|name| if name.is_empty() { "default" } else { name });
        let rights = match &args.rights {
            // Every right includes `watch`, so disallowing `watch` covers all rights.
            Rights::All => &[Right::Watch][..],
            Rights::These(rights) => rights,
        };
        let every_name = ["*".to_owned()];
        let patterns = if args.patterns.is_empty() {
            &every_name[..]
        } else {
            &args.patterns
        };
        Self {
            args,
            namespace,
            unwanted: each(rights, namespace.unwrap_or("*"), patterns, args),
        }
    }

    fn removes(&self, own: &Permission) -> bool {
        let (rights, patterns, group) = (&self.args.rights, &self.args.patterns, &self.args.group);
        let is_named = matches!(rights, Rights::These(rights) if rights.contains(&own.right()));
        if own.right().is_cluster_wide() {
            return is_named
                || (*rights == Rights::All && self.namespace.is_none() && group.is_none());
        }
        (is_named || *rights == Rights::All)
            && self
                .namespace
                .is_none_or(|namespace| namespace == own.namespace)
            && (patterns.is_empty() || patterns.contains(&own.name))
            && group.as_ref().is_none_or(|group| *group == own.group)
    }

    fn leaves(&self, own: &Permission) -> bool {
        self.unwanted.iter().any(|unwanted| overlaps(own, unwanted))
    }
}

pub(super) async fn explain(
    context: &Context,
    name: &str,
    right: Right,
    queue: Option<String>,
    group: Option<String>,
) -> Result {
    if queue.is_none() && !right.is_cluster_wide() {
        let text = format!("name the queue or exchange after `{}`", right.word());
        return Err(Failure::Usage(text));
    }
    let here = &context.global.namespace;
    let wanted = permission(
        right,
        here,
        &queue.unwrap_or_default(),
        &group.unwrap_or_default(),
    );
    let answer = context.client.explain_access(name, wanted.clone()).await?;
    let nearest = answer.permission.as_ref();
    let words = |one: &Permission, beside: &str| -> String {
        grants([one])
            .iter()
            .map(|grant| grant.in_words_beside(beside))
            .collect()
    };
    let there = nearest
        .filter(|_| !answer.allowed)
        .map_or(here, |one| &one.namespace);
    let (user, what) = (named(name), words(&wanted, there));
    let its = nearest.map(|one| words(one, here));
    let sentence = if answer.allowed {
        format!(
            "yes: {user} may {what}\n  by its permission to {}",
            its.unwrap_or_default()
        )
    } else if answer.disabled {
        format!(
            "no: {user} is disabled\n  to enable it: ticketrail user enable {}",
            quoted(name)
        )
    } else {
        let its = its.map_or_else(
            || "it has no rights".to_owned(),
            |its| format!("its nearest permission is to {its}"),
        );
        let mut needed = wanted.clone();
        if !right.takes_groups() {
            needed.group.clear();
        }
        let allow: String = grants([&needed])
            .iter()
            .map(|one| one.command("allow", name, here))
            .collect();
        let rules = note_on_rules(&context.client.user(name).await?, "\n  but ");
        format!("no: {user} may not {what}\n  {its}{rules}\n  to allow it: {allow}")
    };
    let object = json!({
        "user": name,
        "wanted": permission_json(&wanted),
        "allowed": answer.allowed,
        "disabled": answer.disabled,
        "permission": nearest.map(permission_json),
    });
    context.done(&in_same_place(&sentence, &context.global), &object)?;
    if !right.is_cluster_wide() {
        home::remark_if_elsewhere(context, name).await;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn disallow_removes_what_is_written_alike_and_tells_what_still_allows_it() {
        let own = [
            permission(Right::Admin, "", "", ""),
            permission(Right::Publish, "default", "orders*", ""),
            permission(Right::Publish, "shop", "orders*", ""),
            permission(Right::Peek, "shop", "orders", ""),
        ];
        // In the result, `-` marks a removed permission, and `+` a remaining one that still allows part of what was disallowed.
        let taken = |rights: &Rights, pattern: Option<&str>, namespace: Option<&str>| {
            let args = Permissions {
                name: "billing".to_owned(),
                rights: rights.clone(),
                patterns: Vec::from_iter(pattern.map(str::to_owned)),
                group: None,
            };
            let namespace = namespace.map(str::to_owned);
            let taking = Revocation::new(&args, namespace.as_ref());
            let marks = own
                .iter()
                .map(|one| match (taking.removes(one), taking.leaves(one)) {
                    (true, _) => '-',
                    (false, true) => '+',
                    (false, false) => '.',
                });
            marks.collect::<String>()
        };
        let publish = Rights::These(vec![Right::Publish]);
        assert_eq!(taken(&publish, Some("orders*"), Some("default")), "+-..");
        assert_eq!(taken(&publish, Some("orders"), Some("shop")), "+.+.");
        assert_eq!(taken(&publish, None, None), "+--.");
        assert_eq!(taken(&Rights::All, None, Some("shop")), "+.--");
        assert_eq!(taken(&Rights::All, None, None), "----");
    }
}
