//! `ticketrail queue ...`

mod dead_letters;
pub(super) mod dependents;
mod forecast;
pub(super) mod keys;
mod peek;
mod single_active;
mod stream;
mod workers;

use std::collections::BTreeSet;

use futures::{StreamExt, TryStreamExt};
use serde_json::{Value, json};
use ticketrail_client::proto::Queue as QueueInfo;
use ticketrail_client::{Error, Labelled, Labels, QueueKind, QueueStats};
use ticketrail_views::settings::{self, QueueChanges, QueueOptions, Update};
use ticketrail_views::text::units::{count_of, show_count};

use crate::args::{Consent, Queue};
use crate::failure::{Failure, Result};
use crate::invocation::Context;
use crate::queues::loss::{self, Change, Contents};
use crate::queues::source::Source;
use crate::queues::target::Target;
use crate::queues::{drift, labels, parked};
use crate::show::{self, quoted};

pub(super) use dead_letters::look_at_declared;
pub(super) use peek::each_message;
pub(super) use single_active::tell_blocked;
pub(super) use workers::Workers;

/// The number of concurrent stats requests, used if the queue list comes without stats.
const STATS_AT_ONCE: usize = 16;

pub(super) async fn run(context: &Context, verb: Queue) -> Result {
    match verb {
        Queue::Create {
            name,
            settings,
            labels,
        } => create(context, name, settings, labels::given(&labels.labels)?).await,
        Queue::List => list(context).await,
        Queue::Show { name } => show(context, name).await,
        Queue::Update {
            name,
            changes,
            consent,
        } => update(context, name, changes, consent).await,
        Queue::Label { name, changes } => {
            labels::run(context, &context.client, Labelled::Queue(name), &changes).await
        }
        Queue::Delete {
            name,
            force,
            consent,
        } => delete(context, name, force, consent).await,
        Queue::Purge {
            name,
            include_delayed,
            consent,
        } => purge(context, name, include_delayed, consent).await,
        Queue::Peek(args) => peek::run(context, args).await,
        Queue::Keys(args) => keys::run(context, args).await,
        Queue::Pause { name } => pause(context, name).await,
        Queue::Resume { name } => resume(context, name).await,
    }
}

async fn create(context: &Context, name: String, options: QueueOptions, labels: Labels) -> Result {
    let settings = settings::declared(&options)?;
    let is_stream = settings.kind() == QueueKind::Stream;
    stream::check_limits(&name, &options, is_stream)?;
    if is_stream {
        stream::check_retention(&settings)?;
    }
    let also = labels::also_set(&labels);
    let created = context
        .client
        .create_queue_with_labels(&name, settings, labels)
        .await;
    let response = match created {
        Ok(response) => response,
        Err(error) if error.reason() == "ALREADY_EXISTS" => {
            let name = quoted(&name);
            let hint = format!(
                "see it with `ticketrail queue show {name}`, change it with `ticketrail queue update {name}`"
            );
            return Err(Failure::from(error).for_stream(is_stream).hint(hint));
        }
        Err(error) => return Err(Failure::from(error).for_stream(is_stream)),
    };
    let queue = response.queue.unwrap_or_default();
    let sentence = match response.already_existed {
        true => format!(
            "queue `{name}` exists already, with {}{also}",
            drift::in_words(&response.tuned)
        ),
        false => format!("queue `{name}` created"),
    };
    let mut object = show::queue::json(&queue, None);
    object["already_existed"] = response.already_existed.into();
    object["tuned"] = drift::json(&response.tuned);
    context.done(&sentence, &object)?;
    drift::advise(context, &name.as_str().into(), &response.tuned);
    if is_stream {
        if !response.already_existed {
            forecast::tell(context, &queue.settings.unwrap_or_default(), 0).await;
        }
        return Ok(());
    }
    if let Some(target) = queue.settings.as_ref().and_then(Target::of) {
        dead_letters::look_at(context, &name, target).await;
    }
    keys::explain_hold(context, &options, queue.settings.as_ref());
    if !response.already_existed && !options.names("on_reject") {
        dead_letters::tell_dropped(context, &queue);
    }
    Ok(())
}

/// All pages of the list of queues.
pub(super) async fn list_with_stats(context: &Context) -> Result<Vec<QueueInfo>> {
    let (mut queues, mut token) = (Vec::new(), String::new());
    loop {
        let page = context.client.list_queues_page_with_stats(token).await?;
        queues.extend(page.queues);
        token = page.next_page_token;
        if token.is_empty() {
            return Ok(queues);
        }
    }
}

/// All queues with their counts.
pub(super) async fn counted(context: &Context) -> Result<Vec<(QueueInfo, QueueStats)>> {
    let queues = list_with_stats(context).await?;
    let counted: Vec<Option<(QueueInfo, QueueStats)>> = futures::stream::iter(queues)
        .map(|mut queue: QueueInfo| async move {
            // A node of release 0.1.0 omits the counts.
            if let Some(stats) = queue.stats.take() {
                return Ok(Some((queue, stats)));
            }
            match context.client.queue_stats(&queue.name).await {
                Ok(stats) => Ok(Some((queue, stats))),
                // The queue was deleted after it was listed.
                Err(error) if error.reason() == "QUEUE_NOT_FOUND" => Ok(None),
                Err(error) => Err(error),
            }
        })
        .buffered(STATS_AT_ONCE)
        .try_collect()
        .await?;
    Ok(counted.into_iter().flatten().collect())
}

async fn list(context: &Context) -> Result {
    let (counted, workers) = tokio::join!(counted(context), Workers::ask(context, None));
    let counted = counted?;
    if context.show.is_json() {
        let queues = counted.iter();
        return context.json_lines(queues.map(|(queue, stats)| object(queue, stats, &workers)));
    }
    if counted.is_empty() {
        let namespace = &context.global.namespace;
        show::remark(&format!(
            "namespace `{namespace}` has no queues: ticketrail queue create NAME"
        ));
        return Ok(());
    }
    let table = show::queue::table(&counted, |queue| workers.receivers(queue.incarnation));
    context.show.line(&table)?;
    super::namespace::warn_of_quota(context).await;
    workers.tell_gap();
    let counts = counted.iter();
    let counts = counts.map(|(queue, stats)| (queue.name.as_str(), stats.parked));
    if let Some(text) = parked::summary(counts) {
        show::remark(&text);
    }
    Ok(())
}

async fn show(context: &Context, name: String) -> Result {
    let queue = context.client.get_queue(&name).await?;
    let source = Source::from(name.as_str());
    let workers = Workers::ask(context, Some(&source));
    let (stats, workers) = tokio::join!(context.client.queue_stats(&name), workers);
    let stats = stats?;
    if context.show.is_json() {
        return Ok(context.show.json(&object(&queue, &stats, &workers))?);
    }
    if queue.stream.is_some() {
        return stream::show(context, &queue, &stats).await;
    }
    let until = parked::until(context, &queue).await;
    let receivers = workers.receivers(queue.incarnation);
    let pairs = show::queue::pairs(&queue, &stats, receivers, until.as_deref());
    context.show.line(&show::pairs(&pairs))?;
    workers.show_of(context, queue.incarnation).await?;
    super::namespace::warn_of_quota(context).await;
    parked::tell(context, &source, &queue, &stats).await;
    if stats.consumers > 0 {
        tell_blocked(context, &source, &queue).await;
    }
    Ok(())
}

/// A queue as JSON, with its counts and workers.
fn object(queue: &QueueInfo, stats: &QueueStats, workers: &Workers) -> Value {
    let mut object = show::queue::json(queue, Some(stats));
    let workers = workers.of_queue(queue.incarnation);
    object["workers"] = workers.as_ref().map(show::consumer::json).into();
    object
}

/// Builds the update that the options ask for, based on the current settings of the queue or group.
pub(super) async fn planned_update(
    context: &Context,
    source: &Source,
    changes: &QueueChanges,
) -> Result<Update> {
    if changes.settings.names("kind") {
        let text = "--kind cannot be changed: create another queue";
        return Err(Failure::Usage(text.to_owned()));
    }
    let mut update = Update::new(changes)?;
    if update.fields.is_empty() {
        let text = "nothing to change: name at least one setting, such as --lease 1m";
        return Err(Failure::Usage(text.to_owned()));
    }
    if update.has_parts() || update.has_limits() {
        let queue = source.get(&context.client).await?;
        stream::check_limits(&source.queue, &changes.settings, queue.stream.is_some())?;
        let own = queue.policy.and_then(|policy| policy.own_settings);
        let own = own.or(queue.settings).unwrap_or_default();
        if update.has_parts() && settings::never_waits(&own) {
            update = update.completed(changes);
        }
    }
    Ok(update)
}

/// Converts the error of a refused update, adding a hint if one applies.
pub(super) fn not_updated(error: Error) -> Failure {
    // Add a hint for the case that a new initial backoff exceeds the existing maximum, which the user did not change.
    let field = error.field().unwrap_or_default();
    match field.ends_with("retry_backoff.max") {
        true => Failure::from(error).hint("the longest wait cannot be shorter than the first: set --retry-backoff and --retry-backoff-max together"),
        false => Failure::from(error),
    }
}

async fn update(
    context: &Context,
    name: String,
    changes: QueueChanges,
    consent: Consent,
) -> Result {
    let source = Source::from(name.as_str());
    let Update { settings, fields } = planned_update(context, &source, &changes).await?;
    // `--keep forever` alone leaves compaction on.
    let mut wanted = settings.clone();
    wanted.keep_forever &= fields.contains(&"compact");
    let change = Change::to(context, &[(source.clone(), &wanted)], consent).await?;
    if !change.confirm(context).await? {
        // `UpdateQueue` has no `validate_only`, so only the real call shows whether the cluster accepts it.
        if changes.settings.has_capacity {
            context.advise(
                "a dry run only counts losses: the real command is refused if the queue holds more than its new capacity",
            );
        }
        return Ok(());
    }
    let has_new_target = settings.dead_letter.is_some();
    let sentence = format!("queue `{name}` changed: {}", fields.join(", "));
    let updated = context
        .client
        .update_queue(&name, settings, fields.clone())
        .await;
    let is_stream = changes.settings.retention_flag.is_some();
    let response = updated.map_err(|error| not_updated(error).for_stream(is_stream))?;
    let queue = response.queue.unwrap_or_default();
    let losses = change.outcome(context).await;
    let mut object = show::queue::json(&queue, None);
    object["losses"] = loss::json(&losses);
    context.done(&sentence, &object)?;
    loss::tell(context, &losses);
    super::policy::tell_winning(context, queue.policy.as_ref(), &fields);
    if let (Some(kept), Some(settings)) = (queue.stream, &queue.settings) {
        forecast::tell(context, settings, kept.bytes).await;
    }
    let target = queue.settings.as_ref().and_then(Target::of);
    if let Some(target) = target.filter(|_| has_new_target) {
        dead_letters::look_at(context, &name, target).await;
    }
    keys::explain_hold(context, &changes.settings, queue.settings.as_ref());
    if changes.no_dead_letter && !context.show.is_json() {
        dead_letters::tell_dropped(context, &queue);
        let stats = context.client.queue_stats(&name).await;
        parked::tell(context, &source, &queue, &stats.unwrap_or_default()).await;
    }
    Ok(())
}

async fn delete(context: &Context, name: String, force: bool, consent: Consent) -> Result {
    let contents = Contents::before(context, &name.as_str().into(), consent).await?;
    let parked = contents.as_ref().map_or(0, |before| before.stats.parked);
    let planned = contents.as_ref().map(Contents::deleted);
    // No confirmation is needed without `--force`, since the cluster then refuses to delete a queue that has messages.
    if (force || consent.dry_run) && !loss::confirm(context, consent, planned.as_slice()).await? {
        if !force && loss::forecast(planned.as_slice()).is_some() {
            show::remark("a queue that has messages is deleted only with --force");
        }
        return Ok(());
    }
    let exchanges = match context.show.is_json() {
        true => BTreeSet::new(),
        false => dependents::exchanges_to(context, &name).await,
    };
    let deleted = match force {
        true => context.client.delete_queue(&name).await,
        false => context.client.delete_empty_queue(&name).await,
    };
    let response = deleted.map_err(|error| match error.reason() {
        "QUEUE_NOT_EMPTY" => Failure::from(error).hint(match parked {
            0 => "--force deletes them with the queue".to_owned(),
            count => format!(
                "--force deletes them with the queue (parked: {})",
                show_count(count)
            ),
        }),
        _ => Failure::from(error),
    })?;
    let (messages, bindings) = (response.deleted_messages, response.deleted_bindings);
    let lost = contents.map(|before| before.with_all_kept(messages));
    let mut with = gone_with_it(messages, bindings, response.deleted_groups.into());
    if parked > 0 {
        with.push_str(&format!(" (parked: {})", show_count(parked)));
    }
    let object = json!({
        "queue": name,
        "deleted": true,
        "deleted_messages": messages,
        "deleted_parked": parked,
        "deleted_bindings": bindings,
        "deleted_groups": response.deleted_groups,
        "losses": loss::json(lost.as_slice()),
    });
    context.done(&format!("queue `{name}` deleted{with}"), &object)?;
    loss::tell_groups(context, lost.as_slice());
    if !context.show.is_json() {
        dependents::look_at(context, &name, &exchanges).await;
    }
    Ok(())
}

fn gone_with_it(messages: u64, bindings: u64, groups: u64) -> String {
    let counts = [
        ("message", messages),
        ("binding", bindings),
        ("group", groups),
    ];
    let counts = counts.into_iter().filter(|(_, count)| *count > 0);
    let counts = counts.map(|(what, count)| count_of(count, what));
    match counts.collect::<Vec<_>>() {
        counts if counts.is_empty() => String::new(),
        counts => format!(", and {} with it", counts.join(" and ")),
    }
}

async fn purge(context: &Context, name: String, include_delayed: bool, consent: Consent) -> Result {
    let contents = Contents::before(context, &name.as_str().into(), consent).await?;
    let planned = contents
        .as_ref()
        .map(|before| before.purged(include_delayed));
    if !loss::confirm(context, consent, planned.as_slice()).await? {
        return Ok(());
    }
    let response = context.client.purge_queue(&name, include_delayed).await?;
    let count = response.purged;
    let sentence = format!(
        "{} removed from `{name}`{}",
        count_of(count, "message"),
        stream::for_groups(response.groups)
    );
    // The command has succeeded, so a failure of this lookup is ignored.
    let stats = context.client.queue_stats(&name).await.ok();
    let parked = stats.map(|stats| stats.parked);
    let lost = contents.map(|before| before.with_all_kept(count));
    let object = json!({
        "queue": name,
        "purged": count,
        "parked": parked,
        "groups": response.groups,
        "losses": loss::json(lost.as_slice()),
    });
    context.done(&sentence, &object)?;
    loss::tell_groups(context, lost.as_slice());
    if let Some(stats) = stats.filter(|stats| stats.parked > 0 && !context.show.is_json())
        && let Ok(queue) = context.client.get_queue(&name).await
    {
        parked::tell(context, &name.as_str().into(), &queue, &stats).await;
    }
    Ok(())
}

/// The remark that a queue is paused, and what to do.
pub(super) fn paused(source: &Source) -> String {
    let (name, resume) = (source.with_noun(), source.command("resume"));
    format!("{name} is paused and delivers no messages until: {resume}")
}

async fn pause(context: &Context, name: String) -> Result {
    context.client.pause_queue(&name).await?;
    let sentence = paused(&name.as_str().into());
    context.done(&sentence, &json!({ "queue": name, "paused": true }))
}

async fn resume(context: &Context, name: String) -> Result {
    context.client.resume_queue(&name).await?;
    let sentence = format!("queue `{name}` delivers messages again");
    context.done(&sentence, &json!({ "queue": name, "paused": false }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_deleted_queue_says_what_went_with_it() {
        assert_eq!(gone_with_it(0, 0, 0), "");
        assert_eq!(gone_with_it(1, 0, 0), ", and 1 message with it");
        let both = ", and 1,200 messages and 1 binding with it";
        assert_eq!(gone_with_it(1_200, 1, 0), both);
        assert_eq!(gone_with_it(0, 0, 2), ", and 2 groups with it");
    }
}
