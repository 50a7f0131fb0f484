//! Works on one report at a time: reports its progress, stops if it is cancelled, fails some with a traceback, and forgets some.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use bytes::Bytes;
use ticketrail_broker::internals::{self, Delivery, Receipts};
use ticketrail_proto::v1;
use ticketrail_proto::v1::settle_with_output_request::Output;
use ticketrail_proto::v1::{SettleKind, SettleOutcome};

use super::super::Told;
use super::super::messages::span;
use super::{Client, Ending, NAMESPACE, REPORTS};
use crate::handle::Handle;

pub(super) async fn run(mut client: Client, is_over: Arc<AtomicBool>) {
    while !is_over.load(Ordering::Relaxed) {
        client.pause(10, 200).await;
        client.made += 1;
        let request = v1::ReceiveRequest {
            namespace: NAMESPACE.to_owned(),
            queue: REPORTS.to_owned(),
            max_messages: Some(1),
            wait: Some(span(800)),
            receive_attempt_id: format!("{}-{}", client.id, client.made),
            ..Default::default()
        };
        let received =
            client.call(|broker, by| async move { internals::lease(&broker, request, by).await });
        if let Told::Done((_, deliveries)) = received.await {
            for delivery in deliveries {
                client.make_report(&delivery).await;
            }
        }
    }
}

impl Client {
    async fn make_report(&mut self, delivery: &Delivery) {
        let (id, status) = (delivery.message_id, delivery.status.as_deref());
        self.history.check_bytes(id, &delivery.message);
        let note = format!("half of report {id}");
        let earlier = status.and_then(|status| status.progress.as_ref()?.note.as_deref());
        if !status.is_some_and(|it| it.keeps_result) || earlier.is_some_and(|it| it != note) {
            return self
                .history
                .violation(format!("report {id} comes with {status:?}"));
        }
        let is_resumed = earlier.is_some();
        self.history
            .count(|counts| counts.resumed += u64::from(is_resumed));
        self.pause(0, 300).await;
        // The site's own cancels seldom meet so short a lease.
        if self.dice.percent(20) {
            self.cancel_report(id).await;
        }
        let is_cancelled = self.report_progress(delivery, note).await;
        let roll = if self.stopped() {
            99
        } else {
            self.dice.below(100)
        };
        match roll {
            0..=4 => {}
            _ if is_cancelled || roll < 25 => {
                let traceback = Output::Traceback(format!("line {}", delivery.fence));
                self.settle_with(delivery, SettleKind::Nack, traceback)
                    .await;
            }
            _ => self.send_result(delivery).await,
        }
    }

    /// Whether the worker learns that the report is cancelled.
    async fn report_progress(&mut self, delivery: &Delivery, note: String) -> bool {
        let progress = Some(v1::Progress {
            fraction: Some(0.5),
            note: Some(note),
        });
        let told = self.call(|broker, by| {
            let receipt = receipt(&broker, delivery);
            let request = v1::ReportProgressRequest { receipt, progress };
            async move { broker.report_progress(request, by).await }
        });
        matches!(told.await, Told::Done(answer) if answer.cancel_requested)
    }

    /// Each attempt has another result.
    async fn send_result(&mut self, delivery: &Delivery) {
        let (id, filler) = (delivery.message_id, self.dice.below(500) as usize);
        let body = Bytes::from(format!("{id} {} {}", delivery.fence, "r".repeat(filler)));
        self.history.statuses(|all| all.sends(id, body.clone()));
        let result = Output::Result(v1::JobResult {
            body: body.clone(),
            content_type: "text/plain".to_owned(),
        });
        let outcome = self.settle_with(delivery, SettleKind::Ack, result).await;
        if matches!(outcome, SettleOutcome::Ok | SettleOutcome::AlreadySettled) {
            let checked =
                (self.history).statuses(|all| all.told(id, false, Some(Ending::Done(body))));
            self.history.must(checked);
        }
    }

    async fn settle_with(
        &mut self,
        delivery: &Delivery,
        kind: SettleKind,
        output: Output,
    ) -> SettleOutcome {
        let answer = self.until_answered(|broker, by| {
            let request = v1::SettleWithOutputRequest {
                item: Some(v1::SettleItem {
                    receipt: receipt(&broker, delivery),
                    kind: kind as i32,
                    ..Default::default()
                }),
                output: Some(output.clone()),
            };
            async move { broker.settle_with_output(request, by).await }
        });
        answer.await.outcome()
    }
}

fn receipt(broker: &Handle, delivery: &Delivery) -> Bytes {
    let cluster_id = broker.node.cluster().cluster_id;
    let receipts = Receipts::new(cluster_id, broker.caller().key(), NAMESPACE, REPORTS);
    let (_, receipt) = (receipts.of(vec![delivery.clone()]).next()).expect("it has one");
    receipt
}
