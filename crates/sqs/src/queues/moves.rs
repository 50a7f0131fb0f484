//! Move tasks. Each is a job that redrives all messages of a dead-letter queue, and its handle is the job's id.

use ticketrail_broker::limits::PAGE_MAX;
use ticketrail_broker::{MessageFilter, Namespace, PageSize, Valid};
use ticketrail_core::command::JobChange;
use ticketrail_core::{JobId, Right};
use ticketrail_proto::v1::{self, JobKind, JobState};

use super::attributes::target;
use super::listing;
use super::queue::Queue;
use super::receive::milliseconds;
use crate::context::{Context, name_in_arn};
use crate::error::{Error, Kind, Result};
use crate::limits::{LISTED_MOVES_MAX, MOVES_PER_SECOND};
use crate::wire::{Params, Writer};

pub(crate) async fn start(
    context: &Context<'_>,
    params: Params<'_>,
    answer: &mut Writer,
) -> Result<()> {
    let rate = params.integer("MaxNumberOfMessagesPerSecond", MOVES_PER_SECOND)?;
    let source = queue_of(context, params, "SourceArn", Right::Redrive).await?;
    let (broker, name) = (&context.broker, source.valid_name(context)?);
    let mut to = None;
    if params
        .text("DestinationArn")?
        .is_some_and(|arn| !arn.is_empty())
    {
        let destination = queue_of(context, params, "DestinationArn", Right::Publish).await?;
        if destination.is_fifo() != source.is_fifo() {
            return Err(Error::invalid(
                "The source queue and destination queue must be of the same queue type.",
            ));
        }
        to = Some(target(&destination.name));
    }
    let stats = broker.queue_stats(name.into(), context.deadline).await?;
    if stats.dead_lettered_in == 0
        && listing::names(context, "", Some(&source.name), None, 1)
            .await?
            .is_empty()
    {
        return Err(Error::invalid(
            "Source queue must be configured as a Dead Letter Queue.",
        ));
    }
    if tasks_of(context, &source).await?.iter().any(is_running) {
        return Err(Error::invalid(
            "There is already a task running. Only one active task is allowed for a source queue arn at a given time.",
        ));
    }
    // A task leaves what is in flight, so the later messages of its group would overtake it.
    if source.is_fifo() && stats.in_flight > 0 && stats.waiting_for_key > 0 {
        return Err(Error::invalid(
            "The source queue has messages in flight, and moving the others could reorder their group. Start the task when their \
             visibility timeouts have ended.",
        ));
    }
    let (request, all) = (
        Valid::redrive(to.as_ref(), rate.map(f64::from))?,
        MessageFilter::beyond_dead_letters(),
    );
    let job = broker
        .start_job(name.into(), request, &all, context.deadline)
        .await?;
    answer.text("TaskHandle", &job.value.0.to_string());
    Ok(())
}

pub(crate) async fn list(
    context: &Context<'_>,
    params: Params<'_>,
    answer: &mut Writer,
) -> Result<()> {
    let count = params
        .integer("MaxResults", 1..=LISTED_MOVES_MAX)?
        .unwrap_or(1);
    let source = queue_of(context, params, "SourceArn", Right::Watch).await?;
    let tasks = tasks_of(context, &source).await?;
    let stats = context
        .broker
        .queue_stats(source.valid_name(context)?.into(), context.deadline)
        .await?;
    let tasks = tasks.iter().take(count as usize);
    answer.list(
        "Results",
        "ListMessageMoveTasksResultEntry",
        tasks,
        |answer, job| {
            if is_running(job) {
                answer.text("TaskHandle", &job.id.to_string());
            }
            let status = match job.state() {
                JobState::Done if job.left > 0 => "FAILED",
                JobState::Done => "COMPLETED",
                JobState::Cancelled => "CANCELLED",
                _ => "RUNNING",
            };
            answer.text("Status", status);
            if status == "FAILED" {
                answer.text("FailureReason", &failure_reason(job));
            }
            answer.text("SourceArn", &context.arn("sqs", &job.queue));
            let to = job.to.as_ref().filter(|to| to.exchange.is_empty());
            if let Some(queue) = to.and_then(|to| to.routing_key.as_ref()) {
                answer.text("DestinationArn", &context.arn("sqs", queue));
            }
            if let Some(rate) = job.messages_per_second {
                answer.number("MaxNumberOfMessagesPerSecond", rate.ceil() as u64);
            }
            answer.number("ApproximateNumberOfMessagesMoved", job.moved);
            // A job does not count its letters beforehand.
            let all = match job.progress > 0.0 && (job.progress < 1.0 || !is_running(job)) {
                true => ((job.moved + job.left) as f64 / job.progress).round() as u64,
                false => job.moved + stats.ready,
            };
            answer.number("ApproximateNumberOfMessagesToMove", all);
            answer.number("StartedTimestamp", milliseconds(job.created_at));
        },
    );
    Ok(())
}

pub(crate) async fn cancel(
    context: &Context<'_>,
    params: Params<'_>,
    answer: &mut Writer,
) -> Result<()> {
    let no_task = || {
        Error::new(
            Kind::RESOURCE_NOT_FOUND,
            "Task does not exist, or is not running.",
        )
    };
    let handle = params.required("TaskHandle")?;
    let why = "It must come from StartMessageMoveTask";
    let wrong = |_| Error::invalid_value("TaskHandle", handle, why);
    let id = JobId(handle.parse().map_err(wrong)?);
    let (broker, namespace) = (&context.broker, Namespace::new(context.namespace)?);
    let job = broker.job(namespace, id, context.deadline).await?;
    if job.kind() != JobKind::Redrive || !is_running(&job) {
        return Err(no_task());
    }
    broker
        .change_job(namespace, id, JobChange::Cancel, context.deadline)
        .await?;
    answer.number(
        "ApproximateNumberOfMessagesMoved",
        broker.known_job(namespace, id)?.moved,
    );
    Ok(())
}

async fn queue_of(
    context: &Context<'_>,
    params: Params<'_>,
    parameter: &str,
    needs: Right,
) -> Result<Queue> {
    let arn = params.required(parameter)?;
    let name = name_in_arn(arn, "sqs")
        .ok_or_else(|| Error::invalid_value(parameter, arn, "It must be the ARN of a queue"))?;
    let queue = Queue::find(context, name, needs).await?.ok_or_else(|| {
        let message =
            format!("The resource that you specified for the {parameter} parameter doesn't exist.");
        Error::new(Kind::RESOURCE_NOT_FOUND, message)
    })?;
    queue.admitted(context).await
}

/// The redrives of a queue, the newest first, without those of an earlier queue of its name.
async fn tasks_of(context: &Context<'_>, queue: &Queue) -> Result<Vec<v1::Job>> {
    let (namespace, all) = (
        Namespace::new(context.namespace)?,
        PageSize::new(None, PAGE_MAX)?,
    );
    let mut jobs = context
        .broker
        .jobs(namespace, None, all, context.deadline)
        .await?;
    let since = queue.outline.created_at.unwrap_or_default().0;
    jobs.retain(|job| {
        job.kind() == JobKind::Redrive
            && job.queue == queue.name
            && milliseconds(job.created_at) >= since
    });
    Ok(jobs)
}

/// A job counts the messages that it leaves, but does not keep why.
fn failure_reason(job: &v1::Job) -> String {
    let why = match job.to {
        Some(_) => "they were in flight or delayed, or the destination was deleted",
        None => {
            "they were in flight, or were sent to this queue directly (CouldNotDetermineMessageSource), or their source queue was \
             deleted. Give a DestinationArn for those without a source"
        }
    };
    format!("{} of the messages were not moved: {why}.", job.left)
}

/// SQS has no word for a job that an operator has paused.
fn is_running(job: &v1::Job) -> bool {
    matches!(job.state(), JobState::Running | JobState::Paused)
}
