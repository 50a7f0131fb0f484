//! Sends the results and tracebacks that cannot go on the stream. Many calls are in flight at once, so they share the cluster's commits.

use std::sync::Arc;

use ticketrail_api::Reason;
use ticketrail_api::v1::settle_with_output_request::Output;
use tokio::sync::Semaphore;

use super::{Driver, SETTLE_PAUSE};
use crate::client::Client;
use crate::consumer::Shared;
use crate::consumer::ledger::{Call, SMALL_OUTPUT_BYTES_MAX};
use crate::data::settlement::{Settled, settle_item};
use crate::error::{Error, Result};

/// How many of these calls a consumer has in flight. The consumer's prefetch bounds those that wait.
pub(super) const OUTPUT_CALLS_MAX: usize = 128;
/// A result counts as one more call for each this many bytes. Otherwise large ones would all time out together on a slow line.
const BYTES_PER_TURN: usize = 32 << 10;

impl Driver {
    /// Starts a call for each settlement with an output that needs one. Returns whether there were any.
    pub(super) fn call_with_outputs(&mut self, has_stream: bool) -> bool {
        let mut has_called = false;
        loop {
            let Some((call, output)) = self.shared.lock().ledger.next_output(has_stream) else {
                return has_called;
            };
            has_called = true;
            let (client, shared) = (self.options.client.clone(), self.shared.clone());
            let turns = self.output_turns.clone();
            self.by_receipt
                .spawn(settle(client, shared, turns, call, output));
        }
    }
}

/// Makes one call. If no node could handle it, it is queued again, unless the consumer is about to end.
async fn settle(
    client: Client,
    shared: Arc<Shared>,
    turns: Arc<Semaphore>,
    call: Call,
    output: Output,
) {
    let needed = (1 + result_bytes(&output) / BYTES_PER_TURN).min(OUTPUT_CALLS_MAX);
    let _turns = turns.acquire_many(needed as u32).await;
    let (is_last, began) = (shared.lock().closing, tokio::time::Instant::now());
    let result = with_or_without(&client, &shared, &call, output).await;
    let again = !is_last && result.as_ref().is_err_and(Error::is_transient);
    if again {
        tokio::time::sleep(SETTLE_PAUSE).await;
    }
    let mut state = shared.lock();
    if let Some(adaptive) = &mut state.adaptive {
        adaptive.answered(began.elapsed());
    }
    match again {
        true => state.ledger.output_again(call.number),
        false => state.ledger.called(call.number, result),
    }
    drop(state);
    shared.asked.notify_one();
}

/// Settles with the output, or else without it: work that is done must not be repeated because its result cannot be stored. The
/// status of the message then says why.
async fn with_or_without(
    client: &Client,
    shared: &Shared,
    call: &Call,
    output: Output,
) -> Result<Vec<Settled>> {
    let what = match output {
        Output::Result(_) | Output::ResultDropped(_) => "result",
        Output::Traceback(_) => "traceback",
    };
    let is_result = matches!(output, Output::Result(_));
    let (receipt, settlement, reason) = &call.items[0];
    let item = settle_item(receipt, *settlement, reason);
    // A shortage may end only when the queues are emptied, so the ack must not wait for that.
    let is_large = result_bytes(&output) > SMALL_OUTPUT_BYTES_MAX;
    let lacks_room =
        |error: &Error| error.is(Reason::QueueFull) || is_large && error.is(Reason::Overloaded);
    match client.settle_with_output(item.clone(), output).await {
        Ok(settled) => Ok(vec![settled]),
        Err(error) if error.is_transient() && !lacks_room(&error) => Err(error),
        Err(error) => {
            // The node's sentence says that the delivery is not settled, which is about to become untrue.
            let error = if error.is(Reason::QueueFull) {
                error.with_message("it does not fit into the namespace's quota of bytes")
            } else if error.is(Reason::Overloaded) {
                error.with_message(
                    "it exceeds 16 KiB, and the cluster is overloaded or short of space",
                )
            } else if error.field() == Some("result.body") {
                error.with_message("it exceeds 1 MiB; store it elsewhere, and return its address")
            } else {
                error
            };
            let (queue, reason) = (shared.queue(), error.reason());
            tracing::warn!(queue = &*queue, %error, reason, "the {what} is not stored; the message is settled without it");
            let why = Output::ResultDropped(error.message().to_owned());
            let told = match is_result {
                true => Some(client.settle_with_output(item, why).await),
                false => None,
            };
            let answers = match told {
                Some(Ok(settled)) => vec![settled],
                Some(Err(error)) if error.is_transient() => return Err(error),
                // A cluster refuses the reason, too, if it is older than 0.5.0 or the queue keeps no results.
                _ => client.settle_with_fates("", call.items.clone()).await?,
            };
            let with_error = |answer| Settled {
                output_refused: Some(error.to_string()),
                ..answer
            };
            Ok(answers.into_iter().map(with_error).collect())
        }
    }
}

fn result_bytes(output: &Output) -> usize {
    match output {
        Output::Result(result) => result.body.len(),
        Output::Traceback(_) | Output::ResultDropped(_) => 0,
    }
}
