//! `ticketrail message status`, `cancel` and `progress`.

use serde_json::json;
use ticketrail_client::{Error, MessageRef, MessageStatusKind as Kind};

use super::super::receive::receipt;
use crate::args::{OneMessage, Progress, Status};
use crate::failure::{Effect, Failure, Result};
use crate::invocation::Context;
use crate::process::signals;
use crate::queues::outcome;
use crate::show::{self, status};

pub(super) async fn show(context: &Context, args: &Status) -> Result {
    let (queue, message) = (&args.message.queue, reference(&args.message));
    let failed = |error: Error| Failure::from(error).with_effect(Effect::Incomplete);
    // Ask once before waiting, so that a wrong endpoint is an error and not an outage to wait out.
    let first = context.client.message_status(queue, message.clone()).await;
    let mut found = first.map_err(failed)?;
    if args.waiting.wait && !ticketrail_client::has_ended(&found) {
        found = tokio::select! {
            ended = outcome::wait(context, queue, &message, args.waiting.wait_timeout) => ended.map_err(failed)?,
            by = signals::stop_signal() => {
                let text = "stopped waiting; the message is not cancelled".to_owned();
                return Err(Failure::Stopped { by, text });
            }
        };
    }
    // The cluster names no id for a message that it does not know.
    if found.message_id == 0 {
        found.message_id = args.message.id.unwrap_or_default();
    }
    match (args.raw, &found.result) {
        (false, _) => context.done(&status::whole(&found, queue), &status::json(&found))?,
        (true, Some(result)) => context.show.body(&result.body, true)?,
        (true, None) if found.kind() == Kind::Done && found.result_dropped.is_empty() => {
            show::remark("the message is done, and has no result")
        }
        (true, None) => {}
    }
    if args.raw || args.waiting.wait {
        outcome::require_done(&found, queue)?;
    }
    if let Some(step) = status::next_step(&found, queue).filter(|_| !args.raw) {
        context.advise(&step);
    }
    Ok(())
}

pub(super) async fn cancel(context: &Context, args: &OneMessage) -> Result {
    let cancelled = context.client.cancel_message(&args.queue, reference(args));
    let found = cancelled.await?;
    let id = found.message_id;
    let sentence = match found.kind() {
        Kind::Cancelled => format!("message {id} cancelled"),
        Kind::InFlight => {
            format!(
                "message {id} is in flight: its worker is told to stop, and it will not be retried"
            )
        }
        _ => return Err(outcome::refusal(&found, "cannot be cancelled", None)),
    };
    context.done(&sentence, &status::json(&found))
}

pub(super) async fn progress(context: &Context, args: &Progress) -> Result {
    let (receipt, fraction) = (receipt(&args.receipt)?, args.percent.map(|it| it / 100.0));
    let reported = context
        .client
        .report_progress(&receipt, fraction, args.note.as_deref());
    let answer = reported.await?;
    // People get no output: in `consume --exec` it would become part of the result.
    if context.show.is_json() {
        let object =
            json!({ "lease_lost": answer.lease_lost, "cancel_requested": answer.cancel_requested });
        context.show.json(&object)?;
    }
    let text = match (answer.lease_lost, answer.cancel_requested) {
        (true, _) => "the lease has ended, and nothing was stored: stop working on the message",
        (false, true) => "the message was cancelled: stop working on it, and nack it",
        (false, false) => return Ok(()),
    };
    Err(Failure::Refused(text.to_owned()))
}

fn reference(args: &OneMessage) -> MessageRef {
    match &args.deduplication_id {
        Some(id) => id.as_str().into(),
        None => args.id.unwrap_or_default().into(),
    }
}
