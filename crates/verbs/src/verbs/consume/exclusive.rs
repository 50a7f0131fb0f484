//! `consume --exclusive`: a queue that is made for this consumer, and ends with it.

use ticketrail_client::{CancellationToken, ConsumedQueue, Error, Reason};

use crate::failure::Failure;
use crate::invocation::Context;
use crate::show::{self, name, quoted};

/// Announces the exclusive queue, and returns a token that is cancelled if the queue is lost. `stop` is cancelled then, too: otherwise
/// the client library would continue with a new queue that has no bindings.
pub(super) fn watch(
    context: &Context,
    mut queue: ConsumedQueue,
    stop: &CancellationToken,
) -> CancellationToken {
    show::remark(&match context.show.is_json() {
        true => serde_json::json!({ "queue": queue.name(), "exclusive": true }).to_string(),
        false => format!(
            "queue `{}` created for this consumer; it is deleted with its messages when the consumer exits",
            name(&queue.name())
        ),
    });
    let lost = CancellationToken::new();
    let (is_lost, stop) = (lost.clone(), stop.clone());
    // The task ends with the consumer.
    tokio::spawn(async move {
        if queue.replaced().await.is_some() {
            is_lost.cancel();
            stop.cancel();
        }
    });
    lost
}

pub(super) fn lost(queue: &str) -> Failure {
    Failure::Refused(format!(
        "queue `{}` was deleted with its messages and bindings, because this consumer was disconnected for too long\n  \
         run the same command again, and bind the new queue",
        name(queue)
    ))
}

/// Converts a consumer's start error, with a hint for users of brokers where "exclusive" means the sole consumer of an existing queue.
pub(super) fn refused(queue: &str, error: Error) -> Failure {
    match error.is(Reason::AlreadyExists) {
        true => Failure::from(error)
            .hint("--exclusive creates a queue: choose another name, or leave the name out")
            .hint(format!(
                "for one consumer at a time on this queue: ticketrail queue update {} --single-active-consumer",
                quoted(queue)
            )),
        false => error.into(),
    }
}
