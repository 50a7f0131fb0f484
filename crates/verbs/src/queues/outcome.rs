//! Waits for the end of a message, for `message status` and `publish`.

use std::time::{Duration, Instant};

use indicatif::{ProgressBar, ProgressStyle};
use ticketrail_client::{Code, Error, MessageRef, MessageStatus, MessageStatusKind, has_ended};

use crate::failure::{Failure, Result};
use crate::invocation::Context;
use crate::show::{self, name, quoted, status};

/// How often a terminal gets the progress. The end of a message is noticed at once.
const PROGRESS_EVERY: Duration = Duration::from_millis(500);
/// How long one wait lasts without a terminal, and so how soon an outage is reported.
const WAIT_STEP: Duration = Duration::from_secs(20);
/// The length of the progress bar, in its own units.
const BAR_LENGTH: u64 = 1_000;

/// Waits until the message has ended or `timeout` is over, through any outage. Returns its last status.
pub(crate) async fn wait(
    context: &Context,
    queue: &str,
    message: &MessageRef,
    timeout: Option<Duration>,
) -> Result<MessageStatus, Error> {
    let bar = Bar(show::spinner());
    let step = bar.0.as_ref().map_or(WAIT_STEP, |_| PROGRESS_EVERY);
    let began = Instant::now();
    let left = || {
        timeout
            .unwrap_or(Duration::MAX)
            .saturating_sub(began.elapsed())
    };
    let mut is_outage = false;
    loop {
        let waiting = context
            .client
            .wait_for_message(queue, message.clone(), step.min(left()));
        match waiting.await {
            Ok(status) if has_ended(&status) || left().is_zero() => return Ok(status),
            Ok(status) => {
                is_outage = false;
                bar.draw(&status);
            }
            Err(error) if may_pass(&error) && !left().is_zero() => {
                if !std::mem::replace(&mut is_outage, true) {
                    bar.tell(format!(
                        "still waiting, but the cluster does not answer: {error}"
                    ));
                }
            }
            Err(error) => return Err(error),
        }
    }
}

/// Fails unless the message is done, and its result was not dropped. The error has the next step, where one helps.
pub(crate) fn require_done(status: &MessageStatus, queue: &str) -> Result {
    if status.kind() == MessageStatusKind::Done {
        return match status.result_dropped.as_str() {
            "" => Ok(()),
            why => Err(Failure::Refused(format!(
                "message {} is done, but its result was dropped: {}",
                status.message_id,
                name(why)
            ))),
        };
    }
    let step = match has_ended(status) {
        true => status::next_step(status, queue),
        false => Some(wait_again(queue, status.message_id)),
    };
    Err(refusal(status, "is not done", step))
}

/// An error that says what became of a message, and the next step.
pub(crate) fn refusal(status: &MessageStatus, what: &str, step: Option<String>) -> Failure {
    let subject = match status.message_id {
        0 => "the message".to_owned(),
        id => format!("message {id}"),
    };
    let reason = status.failures.as_ref().filter(|it| !it.reason.is_empty());
    let reason = reason.map_or_else(String::new, |it| format!(" ({})", name(&it.reason)));
    let step = step.map_or_else(String::new, |step| {
        format!("\n{step}").replace('\n', "\n  ")
    });
    let words = status::words(status);
    Failure::Refused(format!("{subject} {what}: {words}{reason}{step}"))
}

/// The advice for a message that has not ended yet.
pub(crate) fn wait_again(queue: &str, id: u64) -> String {
    format!(
        "wait for it: ticketrail message status {} {id} --wait",
        quoted(queue)
    )
}

fn may_pass(error: &Error) -> bool {
    error.is_retryable() || error.code() == Code::DeadlineExceeded
}

/// The progress at a terminal. It is erased when the wait ends or is interrupted.
struct Bar(Option<ProgressBar>);

impl Bar {
    fn draw(&self, status: &MessageStatus) {
        let Some(bar) = &self.0 else { return };
        if let Some(fraction) = status.progress.as_ref().and_then(|it| it.fraction) {
            if let Ok(style) =
                ProgressStyle::with_template("{spinner} {bar:30} {percent:>3} % {wide_msg}")
            {
                bar.set_style(style);
            }
            bar.set_length(BAR_LENGTH);
            bar.set_position((fraction * BAR_LENGTH as f64).round() as u64);
        }
        bar.set_message(status::in_short(status));
    }

    fn tell(&self, text: String) {
        match &self.0 {
            Some(bar) => bar.set_message(text),
            None => show::remark(&text),
        }
    }
}

impl Drop for Bar {
    fn drop(&mut self) {
        if let Some(bar) = &self.0 {
            bar.finish_and_clear();
        }
    }
}
