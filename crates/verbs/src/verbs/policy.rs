//! `ticketrail policy ...`. The cluster carries out any valid change, so each one is tried first, to show and confirm its losses.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use serde_json::{Value, json};
use ticketrail_client::proto::{
    self, AppliedPolicy, DeletePolicyRequest, PolicyEffect, PolicyScope, PolicyValueStatus,
    SetPolicyRequest, Topology,
};
use ticketrail_client::{Error, QueueSettings, Reason};
use ticketrail_views::settings::{self, QueueOptions};
use ticketrail_views::text::units::count_of;

use crate::args::{Consent, Policy, SetPolicy};
use crate::failure::{Failure, Result};
use crate::invocation::{Context, consent};
use crate::queues::target::{Target, obstacle};
use crate::queues::{labels, loss};
use crate::show;

/// The maximum number of a file's dead-letter targets that are looked up.
const TARGETS_CHECKED_MAX: usize = 10;
/// The maximum number of policies that a remark names.
const POLICIES_NAMED_MAX: usize = 5;

pub(super) async fn run(context: &Context, verb: Policy) -> Result {
    match verb {
        Policy::Set(args) => set(context, *args).await,
        Policy::List => list(context).await,
        Policy::Show { name } => show(context, &name).await,
        Policy::Delete { name, consent } => delete(context, &name, consent).await,
    }
}

/// After an update of these fields, names those for which the policy's value is in effect.
pub(super) fn tell_winning(context: &Context, policy: Option<&AppliedPolicy>, fields: &[&str]) {
    let Some(policy) = policy else {
        return;
    };
    for value in &policy.values {
        // A field may be a part of a setting, such as `retry_backoff.max`.
        let mut updated = fields.iter().filter_map(|field| field.split('.').next());
        if value.status() == PolicyValueStatus::Applied && updated.any(|one| one == value.name) {
            let (name, value) = (show::name(&policy.name), show::policy::value(value));
            context.advise(&format!("policy `{name}` still wins, with {value}"));
        }
    }
}

/// Checks the dead-letter targets of a file's policies, except those that the file declares.
pub(super) async fn look_at_declared(context: &Context, topology: &Topology) {
    let queues = BTreeSet::from_iter(topology.queues.iter().map(|one| one.name.as_str()));
    let exchanges = BTreeSet::from_iter(topology.exchanges.iter().map(|one| one.name.as_str()));
    let others = topology.policies.iter().filter(|one| match target(one) {
        Some(Target::Queue(name)) => !queues.contains(name),
        Some(Target::Exchange(name)) => !exchanges.contains(name),
        None => false,
    });
    for policy in others.take(TARGETS_CHECKED_MAX) {
        look_at_target(context, policy).await;
    }
}

async fn set(context: &Context, args: SetPolicy) -> Result {
    let is_of_streams = args.applies_to == PolicyScope::Streams;
    let policy = proto::Policy {
        settings: Some(values(&args.settings, is_of_streams)?),
        labels: labels::given(&args.labels.labels)?,
        name: args.name,
        pattern: args.pattern,
        priority: args.priority,
        applies_to: args.applies_to.into(),
    };
    let request = |validate_only| SetPolicyRequest {
        policy: Some(policy.clone()),
        validate_only,
        ..Default::default()
    };
    let refused = |error: Error| Failure::before_change(error).for_stream(is_of_streams);
    let client = &context.client;
    let tried = client.set_policy(request(true)).await.map_err(refused)?;
    let missing = missing_queue(context, &policy).await?;
    let mut object = show::policy::json(&policy);
    object["already_existed"] = tried.already_existed.into();
    object["created_queue"] = missing.into();
    let mut effect = tried.effect.unwrap_or_default();
    confirm(context, args.consent, &effect).await?;
    let is_done = !args.consent.dry_run;
    let mut done = Vec::new();
    if let Some(queue) = missing {
        // The queue comes first, since the policy may make dead letters at once.
        if is_done {
            client.create_queue(queue, QueueSettings::default()).await?;
        }
        done.push(format!("queue `{queue}` {}created", would_be(is_done)));
    }
    if is_done {
        let response = client.set_policy(request(false)).await?;
        effect = response.effect.unwrap_or_default();
    }
    let what = match tried.already_existed {
        true => "replaced",
        false => "created",
    };
    let name = &policy.name;
    done.push(format!("policy `{name}` {}{what}", would_be(is_done)));
    report(context, &done.join("\n"), object, &effect, is_done)?;
    if effect.matched_queues == 0 {
        context.advise("no existing queue follows it: none matches, or other policies come first");
    }
    tell_earlier(context, &policy).await;
    if missing.is_none() {
        look_at_target(context, &policy).await;
    }
    Ok(())
}

/// Names the policies that may keep queues from following this one. Says nothing if the user may not list them.
async fn tell_earlier(context: &Context, policy: &proto::Policy) {
    let policies = context.client.policies().await.unwrap_or_default();
    let earlier = policies.iter().filter(|other| {
        other.name != policy.name
            && (Reverse(other.priority), &other.name) < (Reverse(policy.priority), &policy.name)
            && overlap(other.applies_to(), policy.applies_to())
    });
    let mut names = Vec::from_iter(earlier.map(|other| format!("`{}`", show::name(&other.name))));
    if names.is_empty() {
        return;
    }
    if names.len() > POLICIES_NAMED_MAX {
        let more = names.split_off(POLICIES_NAMED_MAX).len();
        names.push(format!("and {more} more"));
    }
    context.advise(&format!(
        "a queue follows only one policy, and these are tried first: {}; to give their queues these values, set them in those policies too",
        names.join(", ")
    ));
}

/// Whether some kind of queue is in both scopes.
fn overlap(one: PolicyScope, other: PolicyScope) -> bool {
    use PolicyScope::{ClassicQueues, Queues, QuorumQueues};
    one == other
        || matches!(
            (one, other),
            (Queues, ClassicQueues | QuorumQueues) | (ClassicQueues | QuorumQueues, Queues)
        )
}

/// The values that the options give. Retention and capacity share their fields in the API, so the cluster cannot tell them apart.
fn values(options: &QueueOptions, is_of_streams: bool) -> Result<QueueSettings> {
    let values = settings::declared(options)?;
    let mistake = match (options.retention_flag, options.without_value(&values)) {
        (Some(flag), _) if !is_of_streams => {
            format!("{flag} is for streams: add --applies-to streams")
        }
        _ if is_of_streams && options.has_capacity => {
            "a stream is never full: use --keep-bytes or --keep-messages".to_owned()
        }
        (_, Some(setting)) => settings::needs_value(setting),
        _ => return Ok(values),
    };
    Err(Failure::Usage(mistake))
}

fn target(policy: &proto::Policy) -> Option<Target<'_>> {
    Target::of(policy.settings.as_ref()?)
}

/// The policy's dead-letter queue, if that does not exist.
async fn missing_queue<'a>(
    context: &Context,
    policy: &'a proto::Policy,
) -> Result<Option<&'a str>> {
    let Some(Target::Queue(name)) = target(policy) else {
        return Ok(None);
    };
    match context.client.get_queue(name).await {
        Ok(_) => Ok(None),
        Err(error) if error.is(Reason::QueueNotFound) => Ok(Some(name)),
        Err(error) => Err(Failure::before_change(error)),
    }
}

async fn look_at_target(context: &Context, policy: &proto::Policy) {
    if let Some(target) = target(policy)
        && let Some(until) = obstacle(&context.client, target).await
    {
        let name = show::name(&policy.name);
        context.remark(&format!(
            "under policy `{name}`, dead letters stay in their queues, parked, until {until}"
        ));
    }
}

async fn list(context: &Context) -> Result {
    let policies = context.client.policies().await?;
    if context.show.is_json() {
        return context.json_lines(policies.iter().map(show::policy::json));
    }
    if policies.is_empty() {
        let namespace = &context.global.namespace;
        context.remark(&format!(
            "namespace `{namespace}` has no policies: ticketrail policy set NAME PATTERN"
        ));
        return Ok(());
    }
    Ok(context.show.line(&show::policy::table(&policies))?)
}

async fn show(context: &Context, name: &str) -> Result {
    let policies = context.client.policies().await?;
    let found = policies.iter().find(|policy| policy.name == name);
    let policy = found.ok_or_else(|| not_found(name))?;
    let text = show::pairs(&show::policy::pairs(policy));
    context.done(&text, &show::policy::json(policy))
}

async fn delete(context: &Context, name: &str, consent: Consent) -> Result {
    let request = |validate_only| DeletePolicyRequest {
        name: name.to_owned(),
        validate_only,
        ..Default::default()
    };
    let tried = context.client.delete_policy(request(true)).await;
    let tried = tried.map_err(Failure::before_change)?;
    if !tried.existed {
        return Err(not_found(name));
    }
    let mut effect = tried.effect.unwrap_or_default();
    confirm(context, consent, &effect).await?;
    let is_done = !consent.dry_run;
    if is_done {
        let response = context.client.delete_policy(request(false)).await?;
        effect = response.effect.unwrap_or_default();
    }
    let sentence = format!("policy `{name}` {}deleted", would_be(is_done));
    let object = json!({ "policy": name, "deleted": is_done });
    report(context, &sentence, object, &effect, is_done)
}

fn not_found(name: &str) -> Failure {
    let name = show::name(name);
    Failure::Refused(format!(
        "policy `{name}` not found; see the policies: ticketrail policy list"
    ))
}

/// Shows what a change would do, and fails unless the user agrees to its losses.
async fn confirm(context: &Context, consent: Consent, effect: &PolicyEffect) -> Result {
    let losses = show::policy::losses(effect);
    if !context.show.is_json() {
        for line in show::policy::changed_queues(effect).iter().chain(&losses) {
            context.show.line(line)?;
        }
    }
    if consent.dry_run || consent.yes {
        return Ok(());
    }
    let agrees = if effect.deleted_messages > 0 {
        consent::to_delete(context, count_of(effect.deleted_messages, "message")).await?
    } else if effect.dead_lettered_messages > 0 && loss::needs_forecast(consent) {
        let messages = count_of(effect.dead_lettered_messages, "message");
        consent::ask(context, format!("dead-letter {messages}?")).await?
    } else {
        true
    };
    match agrees {
        true => Ok(()),
        false => Err(Failure::Refused("nothing was changed".to_owned())),
    }
}

fn would_be(is_done: bool) -> &'static str {
    if is_done { "" } else { "would be " }
}

/// Prints the result of a change or of a dry run.
fn report(
    context: &Context,
    sentence: &str,
    mut object: Value,
    effect: &PolicyEffect,
    is_done: bool,
) -> Result {
    object["dry_run"] = (!is_done).into();
    object["effect"] = show::policy::effect_json(effect);
    let outcome = if is_done {
        format!("{} changed", count_of(effect.changed_queues, "queue"))
    } else {
        "nothing was changed".to_owned()
    };
    context.done(&format!("{sentence}; {outcome}"), &object)
}
