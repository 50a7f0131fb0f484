//! `ticketrail user ...`: who may log in, and what each may do.

mod access_keys;
mod allow;
mod anonymous;
mod apply;
mod bindings;
mod file;
pub(super) mod home;
mod patterns;
mod schedules;
mod secrets;

use std::collections::BTreeMap;

use serde_json::json;
use ticketrail_client::proto::{SecretUse, UpdateUserRequest};
use ticketrail_views::audit::Logins;

use crate::args::{User, UserSettings};
use crate::failure::{Failure, Result};
use crate::invocation::{Context, consent};
use crate::show::user::ANONYMOUS;
use crate::show::{self, access, quoted, time_json, user as shown};

pub(super) async fn run(context: &Context, verb: User) -> Result {
    let change = |name| UpdateUserRequest {
        name,
        ..UpdateUserRequest::default()
    };
    let set_disabled = |name, disabled| UpdateUserRequest {
        disabled: Some(disabled),
        ..change(name)
    };
    match verb {
        User::Create(args) => secrets::create(context, args).await,
        User::List => list(context).await,
        User::Show { name } if name == ANONYMOUS => anonymous::show(context).await,
        User::Show { name } => show(context, &name).await,
        User::Allow(args) => allow::allow(context, &args).await,
        User::Disallow(args) => allow::disallow(context, &args).await,
        User::Explain {
            name,
            right,
            queue,
            group,
        } => allow::explain(context, &name, right, queue, group).await,
        User::Update {
            name,
            settings,
            force,
        } => {
            if settings == UserSettings::default() {
                let text = "nothing to change: give --description, --max-connections or --home; permissions are changed by `ticketrail user allow`";
                return Err(Failure::Usage(text.to_owned()));
            }
            if let Some(new) = settings.home.as_ref().filter(|_| !force) {
                let before = context.client.user(&name).await;
                if before.map_err(Failure::before_change)?.home != *new {
                    home::check_move(context, &[&name]).await?;
                }
            }
            let request = UpdateUserRequest {
                description: settings.description,
                max_connections: settings.max_connections,
                home: settings.home,
                ..change(name)
            };
            update(context, request, ["updated", "is like that already"]).await
        }
        User::Disable { name } => {
            let request = set_disabled(name.clone(), true);
            update(context, request, ["disabled", "is disabled already"]).await?;
            schedules::tell_remaining(context, &name).await;
            Ok(())
        }
        User::Enable { name } => {
            let request = set_disabled(name, false);
            update(context, request, ["enabled", "is enabled already"]).await
        }
        User::Delete { name, yes } => delete(context, &name, yes).await,
        User::Rotate(args) if args.access_key => access_keys::rotate(context, args).await,
        User::Rotate(args) => secrets::rotate(context, args).await,
        User::Password { name, scram } => secrets::password(context, name, scram).await,
        User::Certificate {
            name,
            certificate_name,
        } => secrets::certificate(context, name, certificate_name).await,
        User::EndSecret { name, id, after } => secrets::end(context, name, id, after).await,
        User::Export => apply::export(context).await,
        User::Apply { file, dry_run } => apply::apply(context, &file, dry_run).await,
    }
}

/// Formats a user's name for use in a sentence.
fn named(user: &str) -> String {
    format!("user `{}`", show::name(user))
}

async fn list(context: &Context) -> Result {
    let users = context.client.users().await?;
    if context.show.is_json() {
        return context.json_lines(users.iter().map(shown::json));
    }
    let table = shown::list(&users, context.clock().await?);
    Ok(context.show.line(&table)?)
}

async fn show(context: &Context, name: &str) -> Result {
    let user = context.client.user(name).await?;
    let activity = Logins::ask(&context.client, name).await?;
    let mut uses: Vec<&SecretUse> = activity
        .nodes
        .iter()
        .flat_map(|node| &node.secret_uses)
        .collect();
    uses.sort_by_key(|one| access::order(one.last_at));
    // `uses` is sorted by time, so the map keeps only the latest use of each secret.
    let uses: BTreeMap<&str, &SecretUse> =
        uses.into_iter().map(|one| (&*one.secret_id, one)).collect();
    if context.show.is_json() {
        let mut object = shown::json(&user);
        for (place, secret) in user.secrets.iter().enumerate() {
            let (used, secret) = (uses.get(&*secret.id), &mut object["secrets"][place]);
            secret["last_used_at"] = json!(time_json(used.and_then(|one| one.last_at.as_ref())));
            secret["last_used_from"] = json!(used.map(|one| &one.host));
        }
        object = activity.with_silent(object);
        return Ok(context.show.json(&object)?);
    }
    let secrets = match user.secrets.is_empty() {
        true => format!(
            "no secret, so it cannot log in: ticketrail user rotate {}",
            quoted(name)
        ),
        false => shown::secrets(&user, &uses, context.clock().await?),
    };
    let parts = [
        show::pairs(&shown::pairs(&user)),
        shown::permissions(&user) + &shown::note_on_rules(&user, "\n"),
        secrets,
    ];
    context.show.line(&parts.join("\n\n"))?;
    if user
        .secrets
        .iter()
        .any(|secret| !uses.contains_key(&*secret.id))
    {
        let since = access::complete_since(&activity);
        show::remark(&format!(
            "a node forgets when credentials were used when it restarts; the last start was at {since}"
        ));
    }
    access::silent(&activity).inspect(|text| show::remark(text));
    home::remark_on(context, std::slice::from_ref(&user)).await;
    Ok(())
}

/// Updates a user. The first of `words` is printed if the user has changed, else the second.
async fn update(context: &Context, request: UpdateUserRequest, words: [&str; 2]) -> Result {
    let updated = context.client.update_user(request).await?;
    let user = updated.user.unwrap_or_default();
    let sentence = format!(
        "{} {}",
        named(&user.name),
        words[usize::from(!updated.changed)]
    );
    let mut object = shown::json(&user);
    object["changed"] = updated.changed.into();
    context.done(&sentence, &object)?;
    home::remark_on(context, &[user]).await;
    Ok(())
}

async fn delete(context: &Context, name: &str, yes: bool) -> Result {
    let user = context.client.user(name).await;
    let user = user.map_err(Failure::before_change)?;
    let (what, sentence) = match name {
        ANONYMOUS => (
            "all permissions of `anonymous`".to_owned(),
            "`anonymous` has no rights any more: every call needs a login".to_owned(),
        ),
        _ => (
            format!("{} with its permissions and credentials", named(name)),
            format!("{} deleted", named(name)),
        ),
    };
    if name != ANONYMOUS {
        schedules::tell_remaining(context, name).await;
    }
    if !yes && !consent::to_delete(context, what).await? {
        return Err(Failure::Refused("nothing was deleted".to_owned()));
    }
    context.client.delete_user(name).await?;
    context.done(&sentence, &json!({ "name": name, "deleted": true }))?;
    if name == ANONYMOUS {
        anonymous::tell_way_back(context, &user.permissions);
    }
    Ok(())
}
