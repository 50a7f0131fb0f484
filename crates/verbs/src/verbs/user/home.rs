//! Guards and hints for a user's home namespace.

use ticketrail_client::proto::{SecretKind, User};
use ticketrail_views::text::units::count_of;

use super::named;
use crate::args::By;
use crate::failure::{Failure, Result};
use crate::invocation::Context;
use crate::invocation::rights::matches;
use crate::show::{self, quoted};
use crate::verbs::cluster::clients;

/// Refuses to move users who are connected to Kafka's port. Its consumers keep their offsets when they connect again, so they would skip
/// the first records of the new namespace's topics.
pub(super) async fn check_move(context: &Context, users: &[&str]) -> Result {
    if users.is_empty() {
        return Ok(());
    }
    let mut connected = clients::of_reachable_nodes(context).await;
    connected.retain(|it| it.protocol == "kafka" && users.contains(&&*it.user));
    let Some(first) = connected.first().map(|it| &it.user) else {
        return Ok(());
    };
    let count = connected.iter().filter(|it| it.user == *first).count();
    Err(Failure::Refused(format!(
        "{} has {}, and a consumer would go on at its old offsets in the new home; nothing was changed. Stop its programs first, or if they only produce: ticketrail user update {} --home NAMESPACE --force",
        named(first),
        count_of(count as u64, "Kafka connection"),
        quoted(first)
    )))
}

/// Says why the programs of these users would fail in their homes.
pub(super) async fn remark_on(context: &Context, users: &[User]) {
    let mut users = users.iter().filter(|it| !it.home.is_empty()).peekable();
    if users.peek().is_none() {
        return;
    }
    let Ok(namespaces) = context.client.list_namespaces().await else {
        return;
    };
    for user in users {
        let (who, home) = (named(&user.name), &user.home);
        let has_rules = user.secrets.iter().any(|it| it.kind() == SecretKind::Oidc);
        if !namespaces.iter().any(|it| it.name == *home) {
            context.remark(&format!(
                "the home of {who} does not exist: ticketrail namespace create {}",
                quoted(home)
            ));
        } else if !has_rules && !(user.permissions.iter()).any(|it| matches(&it.namespace, home)) {
            context.remark(&format!(
                "{who} has no permissions in its home `{}`: {}",
                show::name(home),
                allow_command(user)
            ));
        }
    }
}

/// Says that an answer about `default` does not hold in the user's home.
pub(super) async fn remark_if_elsewhere(context: &Context, name: &str) {
    let global = &context.global;
    if global.given.namespace != By::Flag
        && let Ok(user) = context.client.user(name).await
        && !["", &*global.namespace].contains(&&*user.home)
    {
        show::remark(&format!(
            "this is about namespace `{}`; for the user's home, add --namespace {}",
            show::name(&global.namespace),
            quoted(&user.home)
        ));
    }
}

/// Names the users whose home has just been deleted.
pub(in crate::verbs) async fn remark_on_deleted(context: &Context, namespace: &str) {
    let mut users = context.client.users().await.unwrap_or_default();
    users.retain(|it| it.home == namespace);
    if let Some(first) = users.first() {
        context.remark(&format!(
            "it is still the home of {}, such as `{}`, whose programs fail until it exists again or they get another",
            count_of(users.len() as u64, "user"),
            show::name(&first.name)
        ));
    }
}

/// The command that gives a user its first permission.
pub(super) fn allow_command(user: &User) -> String {
    let command = format!("ticketrail user allow {} RIGHT PATTERN", quoted(&user.name));
    match &*user.home {
        "" => command,
        home => format!("{command} --namespace {}", quoted(home)),
    }
}
