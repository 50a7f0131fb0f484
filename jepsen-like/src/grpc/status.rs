//! Statuses, cancels and results.

use std::time::Duration;

use rand::RngExt as _;
use ticketrail_checker::history::{Action, Item, JobState, Lookup, SettleKind};
use ticketrail_proto::v1::settle_with_output_request::Output;
use ticketrail_proto::v1::{
    CancelMessageRequest, GetMessageStatusRequest, JobResult, MessageStatus, MessageStatusKind,
    SettleWithOutputRequest, cancel_message_request, get_message_status_request,
};
use ticketrail_tests::cluster::duration;

use super::consume::is_refusal;
use super::{Client, Lease, body, rpc};

impl Client {
    /// Makes one attempt to read the status of a confirmed message, by its id or its deduplication id. Returns the answer.
    pub(crate) async fn inspect(&mut self, item: &Item, wait: Duration) -> Option<JobState> {
        use get_message_status_request::Key;
        let key = match item.job.filter(|_| self.rng.random()) {
            Some(job) => Key::DeduplicationId(job.to_string()),
            None => Key::MessageId(item.id),
        };
        let request = GetMessageStatusRequest {
            queue: item.queue.clone(),
            key: Some(key),
            wait: Some(duration(wait)),
            ..GetMessageStatusRequest::default()
        };
        let call = rpc!(self, statuses.get_message_status, request);
        let answer = call.result.as_ref().ok();
        let lookup = Lookup {
            has_output: true,
            ..lookup(item, answer.and_then(|answer| answer.status.as_ref()))
        };
        let state = answer.map(|_| lookup.state);
        self.record(&call, Action::Inspect(lookup));
        state
    }

    /// Makes one attempt to cancel a confirmed message.
    pub(crate) async fn cancel(&mut self, item: &Item) {
        let request = CancelMessageRequest {
            queue: item.queue.clone(),
            key: Some(cancel_message_request::Key::MessageId(item.id)),
            ..CancelMessageRequest::default()
        };
        let call = rpc!(self, statuses.cancel_message, request);
        let answer = call.result.as_ref().ok();
        let status = answer.and_then(|answer| answer.status.as_ref());
        self.record(&call, Action::Cancel(lookup(item, status)));
    }

    /// Makes one attempt to acknowledge with a result, and returns whether it was answered.
    pub(crate) async fn try_ack_with_result(&mut self, lease: &Lease, result: u64) -> bool {
        let (mut settlement, item) = lease.settlement(SettleKind::Ack);
        let request = SettleWithOutputRequest {
            item: Some(item),
            output: Some(Output::Result(JobResult {
                body: body::encode(result).into(),
                ..JobResult::default()
            })),
        };
        let call = rpc!(self, statuses.settle_with_output, request);
        settlement.result = Some(result);
        settlement.refused =
            (call.result.as_ref()).is_ok_and(|answer| is_refusal(answer.outcome()));
        self.record(&call, Action::Settle(vec![settlement]));
        call.result.is_ok()
    }
}

fn lookup(item: &Item, status: Option<&MessageStatus>) -> Lookup {
    use MessageStatusKind as Kind;
    let result = status.and_then(|status| status.result.as_ref());
    Lookup {
        queue: item.queue.clone(),
        value: item.value,
        state: match status.map(MessageStatus::kind) {
            Some(Kind::Delayed | Kind::Ready | Kind::Retrying) => JobState::Waiting,
            Some(Kind::InFlight) => JobState::Running,
            Some(Kind::Done) => JobState::Done,
            Some(Kind::Cancelled) => JobState::Cancelled,
            _ => JobState::Missing,
        },
        attempt: status.map_or(0, |status| status.delivery_count),
        has_output: false,
        result: result.map(|result| body::decode(&result.body)),
    }
}
