//! `publish --wait`: prints the result of the message.

use std::io::{self, IsTerminal};

use serde_json::Value;
use ticketrail_client::{JobResult, QueueKind};

use crate::args::Publish;
use crate::failure::{Effect, Failure, Result};
use crate::invocation::Context;
use crate::invocation::command_line::in_same_place;
use crate::process::signals;
use crate::queues::outcome;
use crate::show::{self, message, quoted, status};

/// Refuses a queue that could not say how the message ended.
pub(super) async fn check(context: &Context, queue: &str) -> Result {
    let found = context.client.get_queue(queue).await;
    let settings = found
        .map_err(Failure::before_change)?
        .settings
        .unwrap_or_default();
    let why = match (settings.kind(), settings.keep_results) {
        (QueueKind::Stream, _) => format!("`{queue}` is a stream, whose messages have no results"),
        (_, None) => format!(
            "`{queue}` keeps no results\n  keep them for a day: ticketrail queue update {} --keep-results 1d",
            quoted(queue)
        ),
        (_, Some(_)) => return Ok(()),
    };
    Err(Failure::Refused(format!(
        "nothing was published, since --wait cannot work: {why}"
    )))
}

/// Waits for a message that is stored. `object` is what `publish` prints as JSON.
pub(super) async fn finish(
    context: &Context,
    args: &Publish,
    id: u64,
    mut object: Value,
) -> Result {
    let (queue, message) = (&args.key, id.into());
    let stored = format!("message {id} is stored; {}", outcome::wait_again(queue, id));
    let ended = tokio::select! {
        ended = outcome::wait(context, queue, &message, args.waiting.wait_timeout) => ended,
        by = signals::stop_signal() => {
            let text = in_same_place(&format!("stopped waiting; {stored}"), &context.global);
            return Err(Failure::Stopped { by, text });
        }
    };
    let found = ended.map_err(|error| {
        Failure::from(error)
            .with_effect(Effect::Partly)
            .hint(stored)
    })?;
    if context.show.is_json() {
        object["status"] = status::json(&found);
        context.show.json(&object)?;
    } else if let Some(result) = &found.result {
        print(context, result)?;
        if let Some(step) = status::next_step(&found, queue).filter(|_| io::stdout().is_terminal())
        {
            context.remark(&step);
        }
    } else if !found.traceback.is_empty() {
        show::remark(&message::block(&found.traceback));
    }
    outcome::require_done(&found, queue)
}

/// A pipe or a file gets the exact bytes, and a terminal only harmless text.
fn print(context: &Context, result: &JobResult) -> io::Result<()> {
    match (
        io::stdout().is_terminal(),
        std::str::from_utf8(&result.body),
    ) {
        (false, _) => context.show.body(&result.body, true),
        (true, Ok(text)) => context.show.line(&message::block(text)),
        (true, Err(_)) => Ok(()),
    }
}
