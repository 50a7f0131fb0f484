//! `ticketrail dead redrive`, `dead delete` and `dead undo`: each shows what it affects, asks for confirmation if needed, and starts a job.

use serde_json::json;
use ticketrail_client::proto::{Job, JobKind, RedriveDeadLettersRequest, Right};
use ticketrail_client::{
    DeadLetterSummary, DeadLetterTarget, Error, JobState, MessageFilter, Reason, Target,
};

use super::list::{counted, tell, tell_none};
use super::{Context, choice, filter, follow};
use crate::args::{Consent, LetterFilter, Redrive};
use crate::failure::{Effect, Failure, Result};
use crate::invocation::consent;
use crate::invocation::rights::may_here;
use crate::queues::loss::{self, Loss};
use crate::queues::source::Source;
use crate::show::dead_letter::letters;
use crate::show::{job, quoted};
use crate::verbs::route::leads_nowhere;

pub(super) async fn redrive(context: &Context, args: &Redrive) -> Result {
    let source = Source::given(&args.queue, &args.in_group);
    let (mut filter, summary) = chosen(context, &source, &args.filter).await?;
    if summary.as_ref().is_some_and(|summary| summary.count() == 0) {
        return nothing(context, &source, &args.filter).await;
    }
    let checked = check_target(context, args).await;
    checked.map_err(|failure| failure.with_effect(Effect::Nothing))?;
    if let Some(summary) = summary.as_ref().filter(|_| !context.show.is_json()) {
        tell(context, &source, summary);
    }
    // Scripts need no confirmation, because a redrive can be undone.
    if !args.yes && consent::can_ask() {
        if !consent::ask(context, question(args)).await? {
            return Err(Failure::Refused("nothing was sent".to_owned()));
        }
        if let Some(summary) = &summary {
            filter = choice::as_counted(filter, summary);
        }
    }
    let request = RedriveDeadLettersRequest {
        queue: source.queue,
        group: source.group,
        filter,
        to: target(args),
        messages_per_second: args.rate,
        ..RedriveDeadLettersRequest::default()
    };
    let job = context.client.redrive(request).await.map_err(not_begun)?;
    wait_for(context, &job, args.detach).await
}

/// Returns the job's filter, and a summary of the dead letters that match now. The summary is `None` if the user lacks the `peek` right.
async fn chosen(
    context: &Context,
    source: &Source,
    filter: &LetterFilter,
) -> Result<(Option<MessageFilter>, Option<DeadLetterSummary>)> {
    let mut wanted = filter::wanted(context, filter).await?;
    if !may_here(&context.client, Right::Peek, &source.queue, &source.group).await {
        return Ok((wanted, None));
    }
    if let Some(filter) = &mut wanted
        && !choice::named(context, source, filter).await?
    {
        return Ok((wanted, Some(DeadLetterSummary::default())));
    }
    let summary = counted(context, source, wanted.clone()).await?;
    Ok((wanted, Some(summary)))
}

/// Reports that no dead letter matches, so that no job is started.
async fn nothing(context: &Context, source: &Source, filter: &LetterFilter) -> Result {
    if context.show.is_json() {
        let object = json!({ "job": null, "queue": source.queue, "moved": 0, "left": 0 });
        context.show.json(&object)?;
    }
    tell_none(context, source, filter).await
}

/// Refuses a target that is not of the stated kind, or that routes no dead letter anywhere.
async fn check_target(context: &Context, args: &Redrive) -> Result {
    if let Some(queue) = &args.to {
        let Err(error) = context.client.get_queue(queue).await else {
            return Ok(());
        };
        let is_exchange =
            error.is(Reason::QueueNotFound) && context.client.get_exchange(queue).await.is_ok();
        if is_exchange {
            return Err(Failure::Refused(format!(
                "`{queue}` is an exchange, not a queue: use --to-exchange {}",
                quoted(queue)
            )));
        }
        return Err(error.into());
    }
    if let (Some(exchange), Some(key)) = (&args.to_exchange, &args.key)
        && leads_nowhere(context, exchange, key).await?
    {
        return Err(Failure::Refused(format!(
            "exchange `{exchange}` has no queue for the routing key `{key}`: nothing was sent\n  \
             see why: ticketrail route explain {} {}",
            quoted(exchange),
            quoted(key)
        )));
    }
    Ok(())
}

fn target(args: &Redrive) -> Option<DeadLetterTarget> {
    let target = match (&args.to, &args.to_exchange, &args.key) {
        (Some(queue), _, _) => Target::queue(queue),
        (None, Some(exchange), Some(key)) => Target::exchange(exchange).key(key),
        (None, Some(exchange), None) => Target::exchange(exchange),
        (None, None, _) => return None,
    };
    Some(target.into())
}

fn question(args: &Redrive) -> String {
    let to = match (&args.to, &args.to_exchange) {
        (Some(queue), _) => format!("to `{queue}`"),
        (None, Some(exchange)) => format!("to exchange `{exchange}`"),
        (None, None) => "back to where each came from".to_owned(),
    };
    match args.rate {
        Some(rate) => format!("send them {to}, {rate} a second?"),
        None => format!("send them {to}?"),
    }
}

pub(super) async fn delete(
    context: &Context,
    source: &Source,
    filter: &LetterFilter,
    Consent { dry_run, yes }: Consent,
    detach: bool,
) -> Result {
    let (mut wanted, summary) = chosen(context, source, filter).await?;
    let count = summary.as_ref().map(DeadLetterSummary::count);
    if dry_run {
        let summary = match summary {
            Some(summary) => summary,
            // The user may not count the dead letters. Try anyway, so that the cluster's error names the missing right.
            None => counted(context, source, wanted).await?,
        };
        if summary.count() > 0 && !context.show.is_json() {
            tell(context, source, &summary);
        }
        return loss::dry_run(context, &[Loss::chosen(source, summary.count())]);
    }
    if count == Some(0) {
        return nothing(context, source, filter).await;
    }
    if let Some(summary) = summary.as_ref().filter(|_| !context.show.is_json()) {
        tell(context, source, summary);
    }
    if !yes {
        let which = count.map_or_else(|| "all dead letters that match".to_owned(), letters);
        let what = format!("{which} in {source}");
        if !consent::to_delete(context, what).await? {
            return Err(Failure::Refused("nothing was deleted".to_owned()));
        }
        if let Some(summary) = &summary {
            wanted = choice::as_counted(wanted, summary);
        }
    }
    let job = source
        .calls(&context.client)
        .delete_dead_letters(wanted)
        .await;
    let job = job.map_err(not_begun)?;
    wait_for(context, &job, detach).await
}

pub(super) async fn undo(context: &Context, job_id: u64) -> Result {
    let redrive = context.client.job(job_id).await?;
    let never = match redrive.kind() {
        JobKind::Delete => "deleted dead letters, which cannot be undone",
        JobKind::Undo => "undid a redrive: redrive the dead letters again",
        JobKind::Redrive | JobKind::Unspecified => "",
    };
    if !never.is_empty() {
        return Err(Failure::Refused(format!("job {job_id} {never}")));
    }
    if matches!(redrive.state(), JobState::Running | JobState::Paused) {
        match context.client.cancel_job(job_id).await {
            Ok(_) => context.remark(&format!("job {job_id} is cancelled: it sends no more")),
            // The job has already ended.
            Err(error) if error.reason() == "JOB_ENDED" => {}
            Err(error) => return Err(error.into()),
        }
    }
    let job = context.client.undo_redrive(job_id).await?;
    wait_for(context, &job, false).await
}

/// Explains why a job did not start. If no answer came, it may have started.
fn not_begun(error: Error) -> Failure {
    let hint = error
        .is_outcome_unknown()
        .then_some("see whether it began: ticketrail dead jobs");
    Failure::from(error).hints(hint)
}

/// Shows how far a job is until it ends, or only that it began.
async fn wait_for(context: &Context, job: &Job, detach: bool) -> Result {
    if !detach {
        return follow::to_its_end(context, job.id).await;
    }
    let id = job.id;
    let sentence = format!("job {id} is running: ticketrail dead follow {id}");
    context.done(&sentence, &job::json(job))
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::{Args, Command, FromArgMatches};

    fn read(line: &str) -> Redrive {
        let command = Redrive::augment_args(Command::new("redrive").no_binary_name(true));
        let matches = command.try_get_matches_from(line.split_whitespace());
        Redrive::from_arg_matches(&matches.unwrap()).unwrap()
    }

    #[test]
    fn the_question_says_where_they_go_and_how_fast() {
        for (line, asked) in [
            ("late", "send them back to where each came from?"),
            (
                "late --to jobs --rate 100",
                "send them to `jobs`, 100 a second?",
            ),
            (
                "late --to-exchange failed",
                "send them to exchange `failed`?",
            ),
        ] {
            assert_eq!(question(&read(line)), asked);
        }
        assert_eq!(target(&read("late")), None);
        let to = target(&read("late --to-exchange failed --key jobs"));
        assert_eq!(to, Some(Target::exchange("failed").key("jobs").into()));
    }
}
