//! `consume --exclusive`: a queue that is made for this consumer, and ends with it.

use ticketrail_client::{CancellationToken, ConsumedQueue, Error, Reason};

use crate::failure::Failure;
use crate::invocation::Context;
use crate::show::{self, name, quoted};

/// Says that the queue is there. The token is cancelled when it is lost, and `stop` with it: the library would go on with a new queue,
/// to which no binding leads.
pub(super) fn watch(
    context: &Context,
    mut queue: ConsumedQueue,
    stop: &CancellationToken,
) -> CancellationToken {
    show::remark(&match context.show.is_json() {
        true => serde_json::json!({ "queue": queue.name(), "exclusive": true }).to_string(),
        false => format!(
            "queue `{}` created for this consumer; it is deleted with its messages when the consumer ends",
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

/// Why a consumer could not start. In other brokers "exclusive" may mean the only consumer of a queue that stays.
pub(super) fn refused(queue: &str, error: Error) -> Failure {
    match error.is(Reason::AlreadyExists) {
        true => Failure::from(error)
            .hint("--exclusive creates a queue: take another name, or leave the name out")
            .hint(format!(
                "for one consumer at a time on this queue: ticketrail queue update {} --single-active-consumer",
                quoted(queue)
            )),
        false => error.into(),
    }
}
