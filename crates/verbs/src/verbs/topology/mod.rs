//! `ticketrail topology ...`: queues, exchanges, bindings, schedules and policies as a file declares them.

#[cfg(test)]
mod completeness;
mod import;
mod import_policies;
mod import_users;

use std::path::Path;

use serde_json::json;
use ticketrail_azure::{is_emulator_config, topology_of_emulator};
use ticketrail_client::proto::topology_change::Subject;
use ticketrail_client::proto::{ApplyTopologyRequest, ChangeKind, TopologyChange};
use ticketrail_client::{Error, QueueSettings};
use ticketrail_views::text::read_text;
use ticketrail_views::text::units::{count_of, show_count};
use ticketrail_views::topology::{Declared, Document, plan};

use super::queue::look_at_declared;
use crate::args::{ApplyFile, Consent, Topology};
use crate::failure::{Failure, Result};
use crate::invocation::{Context, consent};
use crate::queues::loss::{self, Change, Loss};
use crate::queues::source::Source;
use crate::records::{input_name, open_input};
use crate::show::{self, change, quoted};

pub(super) async fn run(context: &Context, verb: Topology) -> Result {
    match verb {
        Topology::Apply(args) => apply(context, &args).await,
        Topology::Export => export(context).await,
        Topology::Import(args) => import::run(context, &args).await,
    }
}

async fn export(context: &Context) -> Result {
    let document = Document::new(context.client.export_topology().await?);
    if document.is_empty() && !context.show.is_json() {
        let namespace = &context.global.namespace;
        show::remark(&format!(
            "namespace `{namespace}` has no queues, exchanges, bindings, schedules or policies"
        ));
        return Ok(());
    }
    context.done(document.text().trim_end(), &document.json())
}

async fn apply(context: &Context, args: &ApplyFile) -> Result {
    let declared = declared(&args.file)?;
    if declared.is_empty() && args.delete_others {
        return Err(Failure::Usage(format!(
            "{} declares nothing: with --delete-others everything in the namespace would be deleted",
            input_name(&args.file)
        )));
    }
    make(context, args, &declared).await?;
    look_at_declared(context, &declared.topology).await;
    super::schedule::look_at_declared(context, &declared.topology).await;
    super::policy::look_at_declared(context, &declared.topology).await;
    Ok(())
}

/// Makes the namespace as declared, or shows what that would change.
async fn make(context: &Context, args: &ApplyFile, declared: &Declared) -> Result {
    let request = ApplyTopologyRequest {
        topology: Some(declared.topology.clone()),
        delete_others: args.delete_others,
        ..Default::default()
    };
    let explained = |error| explained(error, declared, &args.file);
    let planned = plan::of(&context.client, &request)
        .await
        .map_err(explained)?;
    if !context.show.is_json() {
        for change in &planned {
            context.show.line(&change::line(change))?;
        }
    }
    let deleted = deleted_by(&planned);
    let consent = Consent {
        dry_run: args.dry_run,
        yes: args.yes,
    };
    let asks_to_delete = !deleted.is_empty() && !args.yes;
    let new_settings = Change::to(context, &updated(&planned, declared), consent).await?;
    let losses = match asks_to_delete || loss::needs_forecast(consent) {
        true => new_settings.forecast(context).await?,
        false => Vec::new(),
    };
    let forecast = loss::forecast(&losses);
    let obstacles = obstacles(&planned);
    if args.dry_run || planned.is_empty() || !obstacles.is_empty() {
        if let Some(text) = forecast.filter(|_| !context.show.is_json()) {
            context.show.line(&text)?;
        }
        report(context, &planned, &losses, false)?;
        return match obstacles.is_empty() {
            true => Ok(()),
            false => Err(Failure::Refused(format!(
                "a queue that has messages is not deleted: declare it, or delete it with them\n  {}",
                obstacles.join("\n  ")
            ))),
        };
    }
    if asks_to_delete || forecast.is_some() {
        if let Some(text) = &forecast {
            show::remark(text);
        }
        let agrees = match asks_to_delete {
            true => consent::to_delete(context, deleted).await?,
            false => consent::ask(context, "continue?".to_owned()).await?,
        };
        if !agrees {
            return Err(Failure::Refused("nothing was changed".to_owned()));
        }
        // Plan again and compare: the topology may have changed during the prompt, and the user agreed only to the original plan.
        let again = plan::of(&context.client, &request).await;
        if comparable(&again.map_err(explained)?) != comparable(&planned) {
            return Err(Failure::Refused(
                "somebody else changed the namespace meanwhile, and nothing was done: run the same command again"
                    .to_owned(),
            ));
        }
    }
    let carried_out = plan::carry_out(&context.client, &request, planned.len()).await;
    let losses = new_settings.outcome(context).await;
    loss::tell(context, &losses);
    if let Err((error, left)) = carried_out {
        let done = planned.len().saturating_sub(left);
        let failure = explained(error);
        return Err(match done {
            0 => failure,
            done => failure.hint(format!(
                "{} of {} changes were applied: run the same command again for the rest",
                show_count(done as u64),
                show_count(planned.len() as u64)
            )),
        });
    }
    report(context, &planned, &losses, true)
}

/// What a plan deletes, as in `2 queues, 7 messages`. Empty if it deletes nothing. Only the messages that policies delete are counted.
fn deleted_by(planned: &[TopologyChange]) -> String {
    let policies = planned.iter().filter(|change| is_of_policy(change));
    let messages: u64 = policies.map(|change| change.messages).sum();
    let mut parts = vec![change::counted(planned, ChangeKind::Delete)];
    parts.extend((messages > 0).then(|| count_of(messages, "message")));
    parts.retain(|part| !part.is_empty());
    parts.join(", ")
}

/// A plan that says only whether a policy deletes messages. How many changes with each publish.
fn comparable(planned: &[TopologyChange]) -> Vec<TopologyChange> {
    let mut planned = planned.to_vec();
    for change in planned.iter_mut().filter(|change| is_of_policy(change)) {
        change.messages = change.messages.min(1);
    }
    planned
}

fn is_of_policy(change: &TopologyChange) -> bool {
    matches!(change.subject, Some(Subject::Policy(_)))
}

/// The queues and groups that a plan changes, with their new settings.
fn updated<'a>(
    planned: &[TopologyChange],
    declared: &'a Declared,
) -> Vec<(Source, &'a QueueSettings)> {
    let updates = planned
        .iter()
        .filter(|change| change.kind() == ChangeKind::Update);
    let updates = updates.filter_map(|change| {
        let Some(Subject::Queue(name)) = &change.subject else {
            return None;
        };
        let queue = declared
            .topology
            .queues
            .iter()
            .find(|queue| queue.name == *name)?;
        let group = queue.groups.iter().find(|group| group.name == change.group);
        let settings = group.map_or(&queue.settings, |group| &group.settings);
        Some((Source::new(name, &change.group), settings.as_ref()?))
    });
    updates.collect()
}

/// The commands that remove what keeps a plan from being carried out: queues that are not declared and have messages.
fn obstacles(planned: &[TopologyChange]) -> Vec<String> {
    let full = planned.iter().filter(|change| change.messages > 0);
    let commands = full.filter_map(|change| match &change.subject {
        Some(Subject::Queue(queue)) if !change.group.is_empty() => {
            Some(Source::new(queue, &change.group).command("delete"))
        }
        Some(Subject::Queue(queue)) => {
            Some(format!("ticketrail queue delete {} --force", quoted(queue)))
        }
        _ => None,
    });
    commands.collect()
}

/// Prints the changes that were made, or would be.
fn report(context: &Context, changes: &[TopologyChange], losses: &[Loss], is_done: bool) -> Result {
    let namespace = &context.global.namespace;
    let sentence = match (changes.is_empty(), is_done) {
        (true, _) => format!("nothing to change: namespace `{namespace}` is as declared"),
        (false, true) => change::summary(changes),
        (false, false) => format!("nothing was changed; would be {}", change::summary(changes)),
    };
    let changes = changes.iter().map(change::json);
    let object = json!({ "changes": changes.collect::<Vec<_>>(), "applied": is_done, "losses": loss::json(losses) });
    context.done(&sentence, &object)
}

pub(super) fn declared(path: &Path) -> Result<Declared> {
    let wrong = |cause: &dyn std::fmt::Display| Failure::local(input_name(path), cause);
    let text = open_input(path).and_then(read_text);
    let text = text.map_err(|error| wrong(&error))?;
    if is_emulator_config(&text) {
        let mut declared = Declared::default();
        declared.topology = topology_of_emulator(&text).map_err(|why| wrong(&why))?;
        return Ok(declared);
    }
    if text.trim_start().starts_with('{') {
        let why = "this file must be TOML, not JSON: for RabbitMQ's definitions, use `ticketrail topology import`";
        return Err(wrong(&why));
    }
    Declared::read(&text).map_err(|mistake| wrong(&mistake))
}

/// Converts a refusal to a failure that names the offending lines of the file, and says what to do.
pub(super) fn explained(error: Error, declared: &Declared, path: &Path) -> Failure {
    if let Some(mistakes) = declared.refused_for(&error) {
        return Failure::Refused(format!("{}: {mistakes}", input_name(path)));
    }
    let line = error.field().and_then(|field| declared.line(field));
    let full = match error.reason() {
        "QUEUE_NOT_EMPTY" => error.metadata("queue").map(quoted),
        _ => None,
    };
    let see = line.map(|line| format!("see line {line} of {}", input_name(path)));
    let delete =
        |queue| format!("delete it with its messages: ticketrail queue delete {queue} --force");
    Failure::from(error).hints(see).hints(full.map(delete))
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory;

    use super::*;
    use crate::args::Arguments;

    #[test]
    fn the_example_of_the_help_can_be_applied() {
        let program = Arguments::command();
        let topology = program.find_subcommand("topology").unwrap();
        let apply = topology.find_subcommand("apply").unwrap();
        let help = apply.get_after_help().unwrap().to_string();
        let example = &help[help.find("[queues").unwrap()..];
        let declared = Declared::read(example).unwrap().topology;
        let counts = (declared.queues.len(), declared.exchanges.len());
        assert_eq!((counts, declared.bindings.len()), ((1, 1), 1));
    }
}
