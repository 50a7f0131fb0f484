//! Checks the current user's rights before optional lookups, which only add advice to the output.
//!
//! A refused lookup would appear in the list of refusals, and lead administrators to grant a right that nobody needs.

use ticketrail_client::Client;
use ticketrail_client::proto::{Permission, Right, WhoAmIResponse};
use ticketrail_hints::permission;

/// The caller's permissions. `None` if the cluster does not report them, as in a release without users.
pub(crate) struct OwnRights(Option<Vec<Permission>>);

impl OwnRights {
    pub(crate) async fn ask(client: &Client) -> Self {
        let answer = client.who_am_i().await.ok();
        Self(answer.and_then(|answer| Some(answer.user?.permissions)))
    }

    pub(crate) fn may(&self, right: Right, namespace: &str, name: &str, group: &str) -> bool {
        let wanted = permission(right, namespace, name, group);
        let own = self.0.as_deref();
        own.is_none_or(|own| own.iter().any(|one| covers(one, &wanted)))
    }
}

/// Checks one permission on a name in the client's namespace.
pub(crate) async fn may_here(client: &Client, right: Right, name: &str, group: &str) -> bool {
    let rights = OwnRights::ask(client).await;
    rights.may(right, client.namespace(), name, group)
}

/// Whether the client has no login, and the cluster gives anonymous clients no permissions.
pub(crate) async fn is_shut_out(client: &Client) -> bool {
    let is_nobody = |me: WhoAmIResponse| me.user.is_some_and(|user| user.permissions.is_empty());
    !client.has_login() && client.who_am_i().await.is_ok_and(is_nobody)
}

/// Whether `own` allows all that `wanted` does.
pub(crate) fn covers(own: &Permission, wanted: &Permission) -> bool {
    // A user with rights on some groups may watch their stream.
    let is_stream_watched = wanted.right() == Right::Watch && wanted.group.is_empty();
    let is_in_groups = !wanted.group.is_empty() && matches(&own.group, &wanted.group);
    own.right().includes(wanted.right())
        && matches(&own.namespace, &wanted.namespace)
        && matches(&own.name, &wanted.name)
        && (own.group.is_empty() || is_stream_watched || is_in_groups)
}

/// Whether `own` allows anything of what `wanted` does.
pub(crate) fn overlaps(own: &Permission, wanted: &Permission) -> bool {
    let meet = |one: &str, other: &str| matches(one, other) || matches(other, one);
    own.right().includes(wanted.right())
        && meet(&own.namespace, &wanted.namespace)
        && meet(&own.name, &wanted.name)
        && (own.group.is_empty() || wanted.group.is_empty() || meet(&own.group, &wanted.group))
}

/// Whether `name` matches `pattern`, which is either an exact name or a prefix followed by `*`.
pub(crate) fn matches(pattern: &str, name: &str) -> bool {
    let beginning = pattern.strip_suffix('*');
    beginning.map_or(pattern == name, |beginning| name.starts_with(beginning))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_right_includes_watch_on_its_own_names() {
        let rights = OwnRights(Some(vec![
            permission(Right::Publish, "", "orders*", ""),
            permission(Right::Consume, "shop*", "events", "billing*"),
        ]));
        assert!(rights.may(Right::Watch, "default", "orders.dead", ""));
        assert!(!rights.may(Right::Peek, "default", "orders", ""));
        assert!(!rights.may(Right::Watch, "shop", "orders", ""));
        assert!(rights.may(Right::Watch, "shop", "events", ""));
        assert!(rights.may(Right::Consume, "shop", "events", "billing-eu"));
        assert!(!rights.may(Right::Consume, "shop", "events", ""));
        let admin = OwnRights(Some(vec![permission(Right::Admin, "", "", "")]));
        assert!(admin.may(Right::Peek, "shop", "orders", "any"));
        assert!(OwnRights(None).may(Right::Peek, "shop", "orders", ""));
    }

    #[test]
    fn a_narrower_permission_overlaps_and_does_not_cover() {
        let [narrow, wide] = ["orders", "o*"].map(|name| permission(Right::Peek, "", name, ""));
        assert!(covers(&wide, &narrow) && !covers(&narrow, &wide));
        assert!(overlaps(&wide, &narrow) && overlaps(&narrow, &wide));
        assert!(!overlaps(&wide, &permission(Right::Peek, "", "p*", "")));
    }
}
