//! `ticketrail schedule ...`

mod settings;

use serde_json::json;
use ticketrail_client::Reason;
use ticketrail_client::proto::{self, Right, ScheduleSettings, Topology};

use crate::args::{Schedule, ScheduleFlags};
use crate::failure::{Failure, Result};
use crate::invocation::Context;
use crate::invocation::rights::may_here;
use crate::show::{quoted, schedule};

/// How many schedules of a topology file are looked up for warnings.
const LOOKS_MAX: usize = 200;

pub(super) async fn run(context: &Context, verb: Schedule) -> Result {
    let client = &context.client;
    match verb {
        Schedule::Create { name, flags } => create(context, &name, *flags).await,
        Schedule::List { failing } => list(context, failing).await,
        Schedule::Show { name } => show(context, &name).await,
        Schedule::Update {
            name,
            flags,
            no_skip_overlapping,
            remove_headers,
        } => update(context, &name, *flags, no_skip_overlapping, &remove_headers).await,
        Schedule::Pause { name } => report(context, &client.pause_schedule(name).await?, "paused"),
        Schedule::Resume { name } => {
            report(context, &client.resume_schedule(name).await?, "resumed")
        }
        Schedule::Run { name } => {
            let id = client.run_schedule(&name).await?.message_id;
            let object = json!({ "schedule": name, "message_id": id });
            context.done(
                &format!("schedule `{name}` published message {id}"),
                &object,
            )
        }
        Schedule::Delete { name } => {
            client.delete_schedule(&name).await?;
            let object = json!({ "schedule": name, "deleted": true });
            context.done(&format!("schedule `{name}` deleted"), &object)
        }
    }
}

/// Prints the cluster's doubts about the schedules that a topology file declares. Only a step in an expression causes any.
pub(super) async fn look_at_declared(context: &Context, topology: &Topology) {
    let has_step = |settings: &ScheduleSettings| settings.cron.contains('/');
    let mut doubtful = Vec::from_iter(&topology.schedules);
    doubtful.retain(|one| one.settings.as_ref().is_some_and(has_step));
    doubtful.truncate(LOOKS_MAX);
    for one in doubtful {
        // A failure of this lookup must not fail the command.
        if let Ok(found) = context.client.get_schedule(&one.name).await {
            schedule::doubts(&found).for_each(|doubt| context.remark(&doubt));
        }
    }
}

async fn create(context: &Context, name: &str, flags: ScheduleFlags) -> Result {
    let mut wanted = ScheduleSettings::default();
    settings::apply(flags, &mut wanted)?;
    let created = context.client.create_schedule(name, wanted).await;
    let response = created.map_err(|error| {
        let name = quoted(name);
        let hint = error.is(Reason::AlreadyExists).then(|| {
            format!("see it with `ticketrail schedule show {name}`, change it with `ticketrail schedule update {name}`")
        });
        Failure::from(error).hints(hint)
    })?;
    let what = match response.already_existed {
        true => "exists already, with these settings",
        false => "created",
    };
    let created = response.schedule.unwrap_or_default();
    let mut object = schedule::json(&created);
    object["already_existed"] = response.already_existed.into();
    schedule::doubts(&created).for_each(|doubt| context.advise(&doubt));
    context.done(&sentence(&created, what), &object)
}

async fn list(context: &Context, failing_only: bool) -> Result {
    let mut request = proto::ListSchedulesRequest {
        failing_only,
        ..Default::default()
    };
    let mut all = Vec::new();
    loop {
        let page = context.client.list_schedules_page(request.clone()).await?;
        match context.show.is_json() {
            true => context.json_lines(page.schedules.iter().map(schedule::json))?,
            false => all.extend(page.schedules),
        }
        request.page_token = page.next_page_token;
        if request.page_token.is_empty() {
            break;
        }
    }
    if !all.is_empty() {
        context.show.line(&schedule::table(&all))?;
        let warnings = all
            .iter()
            .filter(|_| failing_only)
            .filter_map(schedule::warning);
        warnings.for_each(|warning| context.advise(&warning));
        return Ok(());
    }
    let namespace = &context.global.namespace;
    context.advise(&match failing_only {
        true => format!("no schedule of namespace `{namespace}` is failing"),
        false => format!(
            "namespace `{namespace}` has no schedules: ticketrail schedule create NAME --every DURATION --queue QUEUE"
        ),
    });
    Ok(())
}

async fn show(context: &Context, name: &str) -> Result {
    let found = context.client.get_schedule(name).await?;
    context.done(&schedule::whole(&found), &schedule::json(&found))?;
    for warning in schedule::doubts(&found).chain(schedule::warning(&found)) {
        context.advise(&warning);
    }
    Ok(())
}

async fn update(
    context: &Context,
    name: &str,
    flags: ScheduleFlags,
    allows_overlap: bool,
    removed_headers: &[String],
) -> Result {
    if flags == ScheduleFlags::default() && !allows_overlap && removed_headers.is_empty() {
        let text = "nothing to change: name a setting, such as --cron or --body";
        return Err(Failure::Usage(text.to_owned()));
    }
    let old = context.client.get_schedule(name).await;
    let old = old.map_err(Failure::before_change)?;
    let mut new = old.settings.unwrap_or_default();
    // The call replaces all settings, so it would erase a message that this user cannot read.
    if new.message.is_none() && !may_here(&context.client, Right::Peek, name, "").await {
        return Err(Failure::Refused(format!(
            "changing `{name}` needs the permission `peek` on it, to keep its message; or declare all of it: ticketrail topology apply FILE"
        )));
    }
    new.skip_overlapping &= !allows_overlap;
    for key in removed_headers {
        settings::remove_header(&mut new, key)?;
    }
    settings::apply(flags, &mut new)?;
    match context.client.update_schedule_if(name, new, old.etag).await {
        Err(error) if error.is(Reason::EtagMismatch) => Err(Failure::Refused(format!(
            "somebody else changed `{name}` meanwhile, and nothing was done: run the same command again"
        ))),
        updated => report(context, &updated?, "updated"),
    }
}

fn report(context: &Context, changed: &proto::Schedule, what: &str) -> Result {
    schedule::doubts(changed).for_each(|doubt| context.advise(&doubt));
    context.done(&sentence(changed, what), &schedule::json(changed))
}

fn sentence(changed: &proto::Schedule, what: &str) -> String {
    let next = schedule::next(changed).map(|next| format!("; next at {next}"));
    format!(
        "schedule `{}` {what}{}",
        changed.name,
        next.unwrap_or_default()
    )
}
