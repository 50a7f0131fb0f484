//! `ticketrail group ...`

mod seek;
mod seek_partition;

use serde_json::{Value, json};
use ticketrail_client::Reason;
use ticketrail_client::proto::Group as GroupInfo;
use ticketrail_views::settings::{self, QueueChanges, QueueOptions};
use ticketrail_views::text::position::Position;
use ticketrail_views::text::units::{count_of, show_count};

use super::queue::{self, Workers};
use crate::args::{Consent, Group};
use crate::failure::{Failure, Result};
use crate::invocation::Context;
use crate::queues::loss::{self, Change, Contents, tell_cut};
use crate::queues::source::Source;
use crate::queues::target::Target;
use crate::queues::{drift, parked, position};
use crate::show::group::none_yet;
use crate::show::{self, quoted};

pub(super) async fn run(context: &Context, verb: Group) -> Result {
    match &verb {
        Group::Create {
            group,
            from,
            settings,
        } => create(context, &group.into(), *from, settings).await,
        Group::List { stream } => list(context, stream.as_deref()).await,
        Group::Show(group) => show(context, &group.into()).await,
        Group::Update {
            group,
            changes,
            consent,
        } => update(context, &group.into(), changes, *consent).await,
        Group::Seek(args) => match args.partition {
            Some(partition) => seek_partition::run(context, args, partition).await,
            None => seek::run(context, args).await,
        },
        Group::Pause(group) => set_paused(context, &group.into(), true).await,
        Group::Resume(group) => set_paused(context, &group.into(), false).await,
        Group::Delete { group, consent } => delete(context, &group.into(), *consent).await,
    }
}

async fn create(
    context: &Context,
    source: &Source,
    from: Position,
    options: &QueueOptions,
) -> Result {
    refuse_retention(source, options)?;
    let settings = settings::declared(options)?;
    let start = position::meant(context, &source.queue, from).await?;
    let client = &context.client;
    let created = client.create_group(&source.queue, &source.group, start, settings);
    let response = created
        .await
        .map_err(|error| match error.is(Reason::AlreadyExists) {
            true => Failure::from(error).hint(format!(
                "see it with `{}`, change it with `{}`",
                source.command("show"),
                source.command("update")
            )),
            false => error.into(),
        })?;
    let group = response.group.unwrap_or_default();
    let offset = show_count(group.next_offset);
    let sentence = match (response.already_existed, position::time_shown(start)) {
        (true, _) => {
            format!(
                "{source} exists already, with {}; it stays at offset {offset}",
                drift::in_words(&response.tuned)
            )
        }
        (false, Some(time)) => {
            format!("{source} created, at offset {offset}, for the messages since {time}")
        }
        (false, None) => format!("{source} created, at offset {offset}"),
    };
    let mut object = show::group::json(&group);
    object["already_existed"] = response.already_existed.into();
    object["tuned"] = drift::json(&response.tuned);
    context.done(&sentence, &object)?;
    drift::advise(context, source, &response.tuned);
    if group.queue_name_is_taken {
        let name = show::group::queue_name(&group);
        context.advise(&format!("its queue name for AMQP and SQS: {name}"));
    }
    look_at_target(context, &group).await;
    queue::keys::explain_hold(context, options, group.settings.as_ref());
    Ok(())
}

/// Refuses retention options on a group. The cluster would refuse them, too, but its error would use other names for them.
fn refuse_retention(source: &Source, options: &QueueOptions) -> Result {
    match options.retention_flag {
        Some(option) => Err(Failure::Usage(format!(
            "{option} is a setting of the stream, for all its groups: ticketrail queue update {}",
            quoted(&source.queue)
        ))),
        None => Ok(()),
    }
}

/// Warns if the group's dead-letter target does not accept messages.
async fn look_at_target(context: &Context, group: &GroupInfo) {
    if let Some(until) = parked::until(context, &show::group::as_queue(group)).await {
        let source = Source::from(group);
        show::remark(&format!(
            "dead letters stay in {source}, parked, until {until}"
        ));
    }
}

async fn list(context: &Context, stream: Option<&str>) -> Result {
    let groups = context.client.list_groups(stream.unwrap_or_default());
    let (groups, workers) = tokio::join!(groups, Workers::ask(context, None));
    let groups = groups?;
    if context.show.is_json() {
        return context.json_lines(groups.iter().map(|group| object(group, &workers)));
    }
    if groups.is_empty() {
        context.advise(&none_yet(stream));
        return Ok(());
    }
    let receivers = |group: &GroupInfo| workers.receivers(group.incarnation);
    let table = show::group::table(&groups, stream.is_none(), receivers);
    context.show.line(&table)?;
    if groups.iter().any(|group| group.has_positions) {
        context.remark(
            "a Kafka group's lag leaves out partitions without a commit, which `group show` lists",
        );
    }
    workers.tell_gap();
    tell_cut(&groups);
    Ok(())
}

async fn show(context: &Context, source: &Source) -> Result {
    let calls = source.calls(&context.client);
    let (group, workers) = tokio::join!(calls.get(), Workers::ask(context, Some(source)));
    let group = group?;
    if group.has_positions {
        return show_with_positions(context, group);
    }
    if context.show.is_json() {
        return Ok(context.show.json(&object(&group, &workers))?);
    }
    let as_queue = show::group::as_queue(&group);
    let until = parked::until(context, &as_queue).await;
    let receivers = workers.receivers(group.incarnation);
    let pairs = show::group::pairs(&group, receivers, until.as_deref());
    context.show.line(&show::pairs(&pairs))?;
    workers.show_of(context, group.incarnation).await?;
    let stats = group.stats.unwrap_or_default();
    if let Some(failing) = &group.first_failing {
        let (name, id) = (source.typed(), failing.message_id);
        context.advise(&format!(
            "to skip the failing message in this group: ticketrail message delete {name} {id}"
        ));
    }
    tell_cut(&[group]);
    parked::tell(context, source, &as_queue, &stats).await;
    if stats.consumers > 0 {
        queue::tell_blocked(context, source, &as_queue).await;
    }
    Ok(())
}

fn show_with_positions(context: &Context, group: GroupInfo) -> Result {
    if context.show.is_json() {
        return Ok(context.show.json(&show::group::detailed_json(&group))?);
    }
    context.show.line(&show::kafka_group::text(&group))?;
    tell_cut(&[group]);
    Ok(())
}

fn object(group: &GroupInfo, workers: &Workers) -> Value {
    let mut object = show::group::json(group);
    let workers = workers.of_queue(group.incarnation);
    object["workers"] = workers.as_ref().map(show::consumer::json).into();
    object
}

async fn update(
    context: &Context,
    source: &Source,
    changes: &QueueChanges,
    consent: Consent,
) -> Result {
    refuse_retention(source, &changes.settings)?;
    let settings::Update { settings, fields } =
        queue::planned_update(context, source, changes).await?;
    let change = Change::to(context, &[(source.clone(), &settings)], consent).await?;
    if !change.confirm(context).await? {
        return Ok(());
    }
    let has_new_target = Target::of(&settings).is_some();
    let sentence = format!("{source} changed: {}", fields.join(", "));
    let calls = source.calls(&context.client);
    let updated = calls.update(settings, fields.clone()).await;
    let group = updated
        .map_err(queue::not_updated)?
        .group
        .unwrap_or_default();
    let losses = change.outcome(context).await;
    let mut object = show::group::json(&group);
    object["losses"] = loss::json(&losses);
    context.done(&sentence, &object)?;
    loss::tell(context, &losses);
    super::policy::tell_winning(context, group.policy.as_ref(), &fields);
    if has_new_target {
        look_at_target(context, &group).await;
    }
    queue::keys::explain_hold(context, &changes.settings, group.settings.as_ref());
    Ok(())
}

async fn set_paused(context: &Context, source: &Source, paused: bool) -> Result {
    let calls = source.calls(&context.client);
    let sentence = if paused {
        calls.pause().await?;
        queue::paused(source)
    } else {
        calls.resume().await?;
        format!("{source} delivers messages again")
    };
    let object = json!({ "stream": source.queue, "group": source.group, "paused": paused });
    context.done(&sentence, &object)
}

async fn delete(context: &Context, source: &Source, consent: Consent) -> Result {
    let calls = source.calls(&context.client);
    // Read the group first: its position and counts are reported after the deletion.
    let group = calls.get().await.map_err(Failure::before_change)?;
    let losses = [Contents::from(&group).deleted()];
    if !loss::confirm(context, consent, &losses).await? {
        return Ok(());
    }
    calls.delete().await?;
    let (offset, parked) = (
        group.oldest_pending_offset,
        group.stats.map_or(0, |stats| stats.parked),
    );
    let with = match parked {
        0 => String::new(),
        _ => format!(", and {} with it", count_of(parked, "parked message")),
    };
    let object = json!({
        "stream": source.queue,
        "group": source.group,
        "deleted": true,
        "deleted_parked": parked,
        "oldest_pending_offset": offset,
        "losses": loss::json(&losses),
    });
    context.done(&format!("{source} deleted{with}"), &object)?;
    loss::tell(context, &losses);
    let create = format!("{} --from {offset}", source.command("create"));
    let advice = match offset == group.next_offset && parked == 0 {
        _ if group.has_positions => "the next commit of a Kafka consumer creates it again; one that starts before then begins at its `auto.offset.reset`".to_owned(),
        true => format!("to continue where it was, add its settings to: {create}"),
        false => format!(
            "a new group would get every message from offset {offset} on, also those that this one had finished, and no earlier one: {create}"
        ),
    };
    context.advise(&advice);
    Ok(())
}
