//! Hints after a refusal, mainly names that are similar to one that does not exist.

use ticketrail_client::Error;
use ticketrail_client::proto::Right;
use ticketrail_hints::nearest_name;

use crate::args::{Global, Origin};
use crate::contexts::login_variables;
use crate::failure::{Failure, for_people};
use crate::invocation::Context;
use crate::invocation::rights::OwnRights;
use crate::process::variables::is_in_a_command;
use crate::show::{self, quoted};

const CREATE_STREAM: &str =
    "create a stream: ticketrail queue create NAME --kind stream --keep-age 7d";

/// The maximum number of namespaces that are searched for a missing queue.
const NAMESPACES_ASKED_MAX: usize = 20;

/// The properties of a verb that determine the hint for a missing object.
#[derive(Debug, Clone, Copy)]
pub(super) struct VerbHints {
    /// Whether creating the missing object would help.
    pub(super) may_create: bool,
    /// The command to suggest if the user gave an exchange's name instead of a queue's. `NAME` is the placeholder for it.
    pub(super) with_exchange: &'static str,
    /// The advice where the stream NAME was given without a group.
    pub(super) with_group: &'static str,
    /// Whether the verb works only on streams.
    pub(super) wants_stream: bool,
}

/// Adds hints to a cluster error. For an unknown name, they suggest a similar name, or the command that creates the object.
pub(super) async fn explained(context: &Context, failure: Failure, verb: VerbHints) -> Failure {
    let Failure::Cluster { error, .. } = &failure else {
        return failure;
    };
    let may_create = verb.may_create;
    let hint = match error.reason() {
        "QUEUE_NOT_FOUND" => queue(context, error, "queue", verb).await,
        // With an exchange, the routing key is not a queue name.
        "UNROUTABLE" if has(error, "exchange") => None,
        "UNROUTABLE" => queue(context, error, "routing_key", verb).await,
        "EXCHANGE_NOT_FOUND" => exchange(context, error, may_create).await,
        "NAMESPACE_NOT_FOUND" => namespace(context, error, may_create).await,
        "PRODUCER_NOT_FOUND" => producer(context, error).await,
        "SCHEDULE_NOT_FOUND" => schedule(context, error).await,
        "GROUP_NOT_FOUND" => group(error, may_create),
        "GROUP_REQUIRED" => group_required(error, verb.with_group),
        "NOT_A_STREAM" => Some(CREATE_STREAM.to_owned()),
        "WRONG_GROUP_TYPE" => Some(wrong_group_type(error)),
        "USER_NOT_FOUND" => user(context, error, may_create).await,
        "QUOTA_EXCEEDED" | "QUEUE_FULL" | "QUEUE_TOO_SMALL" => quota(error),
        "NODE_NOT_FOUND" => members(context).await,
        _ => None,
    };
    failure.hints(hint)
}

fn wrong_group_type(error: &Error) -> String {
    let stream = quoted(error.metadata("queue").unwrap_or("STREAM"));
    format!(
        "look at the messages with `ticketrail stream read {stream}`, or work on them in another group: \
         ticketrail group create {stream} NAME --from POSITION"
    )
}

/// Whether the error has a name under this key.
fn has(error: &Error, key: &str) -> bool {
    error.metadata(key).is_some_and(|name| !name.is_empty())
}

/// The hint for a missing queue, whose name is under `key` in the error.
async fn queue(context: &Context, error: &Error, key: &str, verb: VerbHints) -> Option<String> {
    let wanted = error.metadata(key)?;
    // Check whether the name is an exchange other than the unnamed default one. Lookup errors are ignored, to keep the original error.
    if !wanted.is_empty() && context.client.get_exchange(wanted).await.is_ok() {
        return Some(is_exchange(wanted, verb.with_exchange));
    }
    let default = context.client.with_namespace("default");
    if is_elsewhere(context)
        && may_watch_in_default(context, wanted).await
        && default.get_queue(wanted).await.is_ok()
    {
        return Some(in_default("a queue", wanted));
    }
    if wanted.is_empty() {
        return None;
    }
    let may_create = verb.may_create && !verb.wants_stream;
    let here = missing_queue(context, wanted, for_people(error), may_create).await;
    let stream = verb.may_create && verb.wants_stream;
    let stream = stream.then(|| CREATE_STREAM.replace("NAME", &quoted(wanted)));
    let hints = [in_other_namespace(context, wanted).await, here, stream];
    hints
        .into_iter()
        .flatten()
        .reduce(|one, other| format!("{one}\n  {other}"))
}

/// The hint for a missing group. The error itself has the nearest name.
fn group(error: &Error, may_create: bool) -> Option<String> {
    let (stream, group) = (
        quoted(error.metadata("queue")?),
        quoted(error.metadata("group")?),
    );
    let list = format!("see its groups: ticketrail group list {stream}");
    Some(match may_create {
        true => {
            format!(
                "{list}\n  create it: ticketrail group create {stream} {group} --from earliest\n  Kafka's consumers need no such step: their group appears with its first commit"
            )
        }
        false => list,
    })
}

fn group_required(error: &Error, with_group: &str) -> Option<String> {
    let stream = error.metadata("queue")?;
    let name = quoted(stream);
    let way = match error.metadata("groups") {
        Some("0") => crate::show::group::none_yet(Some(stream)),
        _ => with_group.replace("NAME", &name),
    };
    Some(format!(
        "{way}\n  or read without a group: ticketrail stream read {name}"
    ))
}

/// Looks for the queue in other namespaces, in case the user forgot to name one.
async fn in_other_namespace(context: &Context, wanted: &str) -> Option<String> {
    if is_elsewhere(context) {
        return None;
    }
    let namespaces = context.client.list_namespaces().await.ok()?;
    let rights = OwnRights::ask(&context.client).await;
    for namespace in namespaces.iter().take(NAMESPACES_ASKED_MAX) {
        let there = context.client.with_namespace(&namespace.name);
        if namespace.name != "default"
            && rights.may(Right::Watch, &namespace.name, wanted, "")
            && there.get_queue(wanted).await.is_ok()
        {
            let (shown, typed) = (show::name(&namespace.name), quoted(&namespace.name));
            return Some(format!(
                "namespace `{shown}` has a queue of this name: for that one give --namespace {typed}"
            ));
        }
    }
    None
}

/// Whether the command works in another namespace than `default`.
fn is_elsewhere(context: &Context) -> bool {
    !matches!(context.global.namespace.as_str(), "" | "default")
}

async fn may_watch_in_default(context: &Context, name: &str) -> bool {
    let rights = OwnRights::ask(&context.client).await;
    rights.may(Right::Watch, "default", name, "")
}

/// The hint that the missing object is in `default`, where the commands of `consume --exec` worked up to release 0.2.0.
fn in_default(what: &str, name: &str) -> String {
    let why = match is_in_a_command() {
        true => "; a command of `consume --exec` inherits the namespace of its parent",
        false => "",
    };
    let name = show::name(name);
    format!("namespace `default` has {what} `{name}`: for that one give --namespace default{why}")
}

fn is_exchange(name: &str, command: &str) -> String {
    let command = command.replace("NAME", &quoted(name));
    format!(
        "`{}` is an exchange: ticketrail {command}",
        show::name(name)
    )
}

/// The hint for a queue name that does not exist. `told` is what the user has been told already.
pub(super) async fn missing_queue(
    context: &Context,
    wanted: &str,
    told: &str,
    may_create: bool,
) -> Option<String> {
    // An error of this lookup is ignored, because it would hide the error that is being explained.
    let queues = context.client.list_queues().await.unwrap_or_default();
    let names = queues.iter().map(|queue| queue.name.as_str());
    let nearest = nearest_name(wanted, names).filter(|name| !is_told(told, name));
    hint("queue", wanted, nearest, may_create)
}

async fn exchange(context: &Context, error: &Error, may_create: bool) -> Option<String> {
    let wanted = error.metadata("exchange")?;
    let default = context.client.with_namespace("default");
    if is_elsewhere(context)
        && may_watch_in_default(context, wanted).await
        && default.get_exchange(wanted).await.is_ok()
    {
        return Some(in_default("an exchange", wanted));
    }
    let exchanges = context.client.list_exchanges().await.unwrap_or_default();
    let names = exchanges.iter().map(|one| one.name.as_str());
    let nearest = nearest_name(wanted, names).filter(|name| !is_told(for_people(error), name));
    hint("exchange", wanted, nearest, may_create)
}

async fn namespace(context: &Context, error: &Error, may_create: bool) -> Option<String> {
    let wanted = error.metadata("namespace")?;
    let namespaces = context.client.list_namespaces().await.unwrap_or_default();
    let names = namespaces.iter().map(|one| one.name.as_str());
    hint("namespace", wanted, nearest_name(wanted, names), may_create)
}

async fn producer(context: &Context, error: &Error) -> Option<String> {
    let wanted = error.metadata("name")?;
    // There may be a million producers, so only the first thousand are compared.
    let page = context.client.list_producers_page("", "").await;
    let producers = page.unwrap_or_default().producers;
    let names = producers.iter().map(|producer| producer.name.as_str());
    hint("producer", wanted, nearest_name(wanted, names), false)
}

async fn schedule(context: &Context, error: &Error) -> Option<String> {
    // There may be a million schedules, so only the first page is compared.
    let page = context.client.list_schedules_page(Default::default()).await;
    let schedules = page.unwrap_or_default().schedules;
    let names = schedules.iter().map(|schedule| schedule.name.as_str());
    let wanted = error.metadata("schedule").unwrap_or_default();
    let nearest = nearest_name(wanted, names).filter(|name| !is_told(for_people(error), name));
    let list = || "see the schedules: ticketrail schedule list".to_owned();
    Some(hint("schedule", wanted, nearest, false).unwrap_or_else(list))
}

async fn user(context: &Context, error: &Error, may_create: bool) -> Option<String> {
    let wanted = error.metadata("user")?;
    let users = context.client.users().await.unwrap_or_default();
    let names = users.iter().map(|user| user.name.as_str());
    let nearest = nearest_name(wanted, names).filter(|name| !is_told(for_people(error), name));
    hint("user", wanted, nearest, may_create)
}

/// The hint for a namespace's quota; `None` for other limits.
fn quota(error: &Error) -> Option<String> {
    let option = error.metadata("quota")?.replace('_', "-");
    let namespace = quoted(error.metadata("namespace")?);
    Some(format!(
        "see its usage: ticketrail namespace quota {namespace}\n  an administrator raises the limit with the same command with --{option}"
    ))
}

/// Whether the refusal itself says which name may have been meant.
fn is_told(sentence: &str, nearest: &str) -> bool {
    sentence.contains("did you mean") || sentence.contains(&format!("`{nearest}`"))
}

/// The hint for an unknown node id. It lists all members, since suggesting a similar id would be meaningless.
async fn members(context: &Context) -> Option<String> {
    let cluster = context.client.cluster().await.ok()?;
    let nodes: Vec<_> = cluster
        .nodes
        .iter()
        .map(|node| node.node_id.to_string())
        .collect();
    Some(format!("its members are {}", nodes.join(", ")))
}

fn hint(what: &str, wanted: &str, nearest: Option<&str>, may_create: bool) -> Option<String> {
    let name = quoted(wanted);
    let create = match what {
        "exchange" => format!("create it: ticketrail exchange create {name} --type TYPE"),
        _ => format!("create it: ticketrail {what} create {name}"),
    };
    // The nearest name is escaped, because it may differ from the typed one only in blanks.
    let meant = nearest.map(|name| format!("did you mean `{}`?", show::name(name)));
    match (meant, may_create) {
        (Some(meant), true) => Some(format!("{meant} or {create}")),
        (Some(meant), false) => Some(meant),
        (None, true) => Some(create),
        (None, false) => None,
    }
}

/// Adds to an authentication failure which login was used.
pub(super) fn with_origin(failure: Failure, global: &Global) -> Failure {
    let Failure::Cluster { error, .. } = &failure else {
        return failure;
    };
    let context = global.context.as_deref().unwrap_or_default();
    let hint = match (error.reason(), global.login.origin) {
        ("CONNECT_FAILED", Origin::AdminSocket) => {
            "the admin socket is admin.sock in a running node's data directory; only the user who runs the node, and root, can open it".to_owned()
        }
        ("NOT_LOGGED_IN", Origin::Flag) => "the credentials came from --token-file".to_owned(),
        ("NOT_LOGGED_IN", Origin::Variables) => {
            format!("the credentials came from {}", login_variables().join(" and "))
        }
        ("NOT_LOGGED_IN", Origin::Context) => format!(
            "the credentials came from the context `{context}`, and may have expired or been revoked: `ticketrail login` replaces them"
        ),
        ("NOT_LOGGED_IN", Origin::Withheld) => format!(
            "the credentials of the context `{context}` were not sent: they go only to that context's nodes, with its CA and server name"
        ),
        ("NOT_LOGGED_IN", Origin::Nowhere) if is_in_a_command() => {
            "this command got no credentials from its parent: start that with `ticketrail consume --exec-login`, or with --token-file".to_owned()
        }
        ("NOT_LOGGED_IN", Origin::Nowhere) => {
            "this command had no credentials: give --token-file FILE, or store them in a context with `ticketrail login`".to_owned()
        }
        _ => return failure,
    };
    failure.hint(hint)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nobody_creates_what_was_to_be_removed() {
        let hint = |nearest, may_create| hint("queue", "oders", nearest, may_create);
        let create = "create it: ticketrail queue create oders";
        let both = format!("did you mean `orders`? or {create}");
        assert_eq!(hint(Some("orders"), true), Some(both));
        assert_eq!(
            hint(Some("orders"), false).as_deref(),
            Some("did you mean `orders`?")
        );
        assert_eq!(hint(None, true).as_deref(), Some(create));
        assert_eq!(hint(None, false), None);
        let exchange = super::hint("exchange", "lgos", None, true).unwrap();
        assert!(exchange.ends_with("create lgos --type TYPE"), "{exchange}");
        let told = hint(Some("oders\u{a0}"), false).unwrap();
        assert_eq!(told, r#"did you mean `"oders\u{a0}"`?"#);
    }

    #[test]
    fn what_the_refusal_says_is_not_said_again() {
        assert!(is_told("no queue `oders`: did you mean `order`?", "orders"));
        assert!(is_told(
            "no queue `oders`, the nearest is `orders`",
            "orders"
        ));
        assert!(!is_told("no queue matches `oders`", "orders"));
    }

    #[test]
    fn an_exchange_in_the_place_of_a_queue_comes_with_its_command() {
        let told = is_exchange("my shop", "publish --exchange NAME KEY BODY");
        let command = "ticketrail publish --exchange 'my shop' KEY BODY";
        assert_eq!(told, format!("`my shop` is an exchange: {command}"));
    }
}
