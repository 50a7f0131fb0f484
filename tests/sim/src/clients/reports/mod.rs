//! Clients of a sixth namespace: a web site orders reports, cancels some, and asks any node what has become of them. Workers report their
//! progress, and acknowledge with results. Two schedules publish every second. They begin once the cluster knows all that.

mod schedules;
mod worker;

use std::future::Future;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use futures::future::{join_all, join3};
use ticketrail_broker::Valid;
use ticketrail_core::limits::DELAY_MS_MAX;
use ticketrail_core::{MessageId, QueueSettings};
use ticketrail_proto::v1;
use ticketrail_proto::v1::MessageStatusKind;

use super::super::invariants::Ending;
use super::messages::{batch_of, span, to_queue};
use super::{Client, plain_settings};
use crate::names;

/// Theirs alone.
pub(crate) const NAMESPACE: &str = "reports";
const REPORTS: &str = "reports";
/// With more reports than this that have not ended, the site orders none.
const BACKLOG_MAX: usize = 4;
/// It orders so many even if the cluster is upgraded only after the trouble.
const ORDERED_MIN: usize = 4;

/// Works until the clients are told to stop, each report has ended, and the schedules have caught up.
pub(crate) fn run(client: &mut dyn FnMut() -> Client) -> impl Future<Output = ()> + Send + use<> {
    let (mut site, owner, workers) = (client(), client(), [client(), client()]);
    async move {
        while !site.history.has_statuses() {
            site.pause(50, 100).await;
        }
        site.until_answered(|broker, by| async move {
            let namespace = names::namespace(NAMESPACE);
            broker
                .create_namespace(namespace, Valid::no_labels(), by)
                .await
        })
        .await;
        site.declare_for_reports(REPORTS).await;
        let is_over = Arc::new(AtomicBool::new(false));
        let workers = join_all(workers.map(|one| worker::run(one, is_over.clone())));
        let site = async {
            site.order_reports().await;
            is_over.store(true, Ordering::Relaxed);
        };
        join3(site, schedules::run(owner), workers).await;
    }
}

impl Client {
    /// Declares a queue that keeps its results for longer than clocks leap.
    async fn declare_for_reports(&mut self, queue: &'static str) {
        self.until_answered(|broker, by| async move {
            let settings = broker.valid(QueueSettings {
                lease_ms: 1_500,
                keep_results_ms: Some(DELAY_MS_MAX),
                ..plain_settings()
            });
            let name = names::name(NAMESPACE, queue);
            broker
                .create_queue(name, settings, Valid::no_labels(), by)
                .await
        })
        .await;
    }

    async fn order_reports(&mut self) {
        let mut ordered = Vec::new();
        loop {
            let has_ended = |id: &MessageId| self.history.statuses(|all| all.has_ended(*id));
            let open: Vec<MessageId> = ordered
                .iter()
                .copied()
                .filter(|id| !has_ended(id))
                .collect();
            let goes_on = !self.stopped() || ordered.len() < ORDERED_MIN;
            if !goes_on && open.is_empty() {
                break;
            }
            if goes_on && open.len() < BACKLOG_MAX {
                ordered.push(self.order_report().await);
            }
            self.pause(20, 300).await;
            let among = if open.is_empty() || self.dice.percent(30) {
                &ordered
            } else {
                &open
            };
            let id = *self.dice.pick(among);
            self.read_status(id).await;
            if self.dice.percent(10) {
                self.cancel_report(ordered[ordered.len() - 1]).await;
            }
        }
        for id in ordered {
            self.read_status(id).await;
        }
    }

    async fn order_report(&mut self) -> MessageId {
        self.made += 1;
        let request_id = format!("report {}-{}", self.id, self.made);
        let message = v1::Message {
            body: request_id.clone().into(),
            properties: self.dice.percent(30).then(|| v1::Properties {
                delay: Some(span(500)),
                ..v1::Properties::default()
            }),
            ..v1::Message::default()
        };
        // Replicated time may be ahead of the clocks and stand still, so a delayed report is cancelled at once.
        let (is_delayed, messages) = (message.properties.is_some(), [to_queue(REPORTS, &message)]);
        self.history.publish_tried(&messages);
        let published = self.until_answered(|broker, by| {
            let (request_id, messages) = (request_id.clone(), messages.to_vec());
            async move {
                let batch = batch_of(NAMESPACE, None, &request_id, messages);
                broker.publish(batch, by).await
            }
        });
        let id = published.await.accepted[0].first_message_id;
        if is_delayed {
            self.cancel_report(id).await;
        }
        id
    }

    /// Asks another node than the last time, more often than not.
    async fn read_status(&mut self, id: MessageId) {
        let request = v1::GetMessageStatusRequest {
            namespace: NAMESPACE.to_owned(),
            queue: REPORTS.to_owned(),
            key: Some(v1::get_message_status_request::Key::MessageId(id.0)),
            wait: self.dice.percent(30).then(|| span(300)),
        };
        self.node = None;
        let had_ended = self.history.statuses(|all| all.has_ended(id));
        let status = self.until_answered(|broker, by| {
            let request = request.clone();
            async move { Ok(broker.message_status(&request, by).await?.0) }
        });
        let status = status.await;
        let ending = match status.kind() {
            MessageStatusKind::Done => {
                self.history.count(|counts| counts.results_read += 1);
                Some(Ending::Done(status.result.unwrap_or_default().body))
            }
            MessageStatusKind::Cancelled => Some(Ending::Cancelled),
            MessageStatusKind::Delayed
            | MessageStatusKind::Ready
            | MessageStatusKind::InFlight
            | MessageStatusKind::Retrying => None,
            _ => return self.history.violation(format!("report {id} is {status:?}")),
        };
        let checked = self.history.statuses(|all| all.told(id, had_ended, ending));
        self.history.must(checked);
    }

    async fn cancel_report(&mut self, id: MessageId) {
        let request = v1::CancelMessageRequest {
            namespace: NAMESPACE.to_owned(),
            queue: REPORTS.to_owned(),
            key: Some(v1::cancel_message_request::Key::MessageId(id.0)),
        };
        let status = self.until_answered(|broker, by| {
            let request = request.clone();
            async move { broker.cancel_message(&request, by).await }
        });
        let status = status.await;
        self.history.must(match status.kind() {
            MessageStatusKind::Cancelled => {
                (self.history).statuses(|all| all.told(id, false, Some(Ending::Cancelled)))
            }
            MessageStatusKind::Done => Ok(()),
            MessageStatusKind::InFlight if status.cancel_requested => Ok(()),
            _ => Err(format!("report {id} is cancelled, and is {status:?}")),
        });
    }
}
