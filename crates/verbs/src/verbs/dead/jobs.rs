//! `ticketrail dead jobs`, and the commands that control a single job.

use super::Context;
use crate::failure::Result;
use crate::show::job;

pub(super) async fn list(context: &Context, count: usize) -> Result {
    let jobs = context.client.jobs().await?;
    let shown = &jobs[..count.min(jobs.len())];
    if context.show.is_json() {
        return context.json_lines(shown.iter().map(job::json));
    }
    if jobs.is_empty() {
        let text = "no job has worked on dead letters yet: ticketrail dead redrive QUEUE";
        context.remark(text);
        return Ok(());
    }
    Ok(context
        .show
        .line(&job::table(shown, context.clock().await?))?)
}

pub(super) async fn pause(context: &Context, id: u64) -> Result {
    let paused = context.client.pause_job(id).await?;
    let text = format!("job {id} is paused; to go on: ticketrail dead resume {id}");
    context.done(&text, &job::json(&paused))
}

pub(super) async fn resume(context: &Context, id: u64) -> Result {
    let resumed = context.client.resume_job(id).await?;
    let text = format!("job {id} goes on; to see how far it is: ticketrail dead follow {id}");
    context.done(&text, &job::json(&resumed))
}

pub(super) async fn cancel(context: &Context, id: u64) -> Result {
    let ended = context.client.cancel_job(id).await?;
    let done = job::done(&ended);
    let text = format!("job {id} is cancelled; what it did stays: {done}");
    context.done(&text, &job::json(&ended))
}
