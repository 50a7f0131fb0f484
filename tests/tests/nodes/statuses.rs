//! The status of single messages: results, progress and cancellation, whichever node is asked.

use ticketrail_proto::error::{Reason, reason_of};
use ticketrail_proto::v1::consume_request::Frame::{Drain, Outputs, Settlement};
use ticketrail_proto::v1::consume_response::Frame;
use ticketrail_proto::v1::get_message_status_request::Key;
use ticketrail_proto::v1::settle_with_output_request::Output;
use ticketrail_proto::v1::{self, MessageStatusKind as Kind, Right, SettleKind};
use tonic::Status;

use crate::streams::{Consume, open};
use crate::support::{Cluster, User, allow, item, seconds};

/// A cluster with the queue `orders`, which keeps results, and its users.
struct Shop {
    cluster: Cluster,
    /// May only publish.
    web: User,
    /// May only consume.
    worker: User,
    /// May peek and operate.
    operator: User,
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_node_tells_what_became_of_a_message() {
    let cluster = Cluster::start_closed(3).await;
    let settings = v1::QueueSettings {
        keep_results: seconds(3_600),
        lease_duration: seconds(600),
        ..Default::default()
    };
    cluster.queue_with("orders", settings).await;
    cluster.queue("plain").await;
    let mut shop = Shop {
        web: cluster.user("web", &[allow(Right::Publish, "*")]).await,
        worker: cluster.user("worker", &[allow(Right::Consume, "*")]).await,
        operator: cluster
            .user(
                "operator",
                &[allow(Right::Peek, "*"), allow(Right::Operate, "*")],
            )
            .await,
        cluster,
    };
    let done = shop
        .a_job_resumes_after_a_failure_and_leaves_a_result()
        .await;
    shop.only_publishers_read_without_peek(done).await;
    shop.a_running_job_is_told_that_it_is_cancelled().await;
    shop.a_queue_without_results_forgets().await;
    shop.a_wrong_output_settles_nothing().await;
    shop.outputs_travel_on_a_stream().await;
    shop.outputs_keep_their_order_with_other_settlements().await;
    shop.an_output_that_the_log_refuses_leaves_its_lease().await;

    let before = status(&shop.web, 2, "orders", Key::MessageId(done), 0).await;
    shop.cluster.stop(2).await.unwrap();
    shop.cluster.start_again(2).await;
    shop.cluster.serving().await;
    let after = status(&shop.web, 2, "orders", Key::MessageId(done), 0).await;
    assert_eq!(after.unwrap(), before.unwrap());
}

impl Shop {
    async fn a_job_resumes_after_a_failure_and_leaves_a_result(&self) -> u64 {
        let id = publish(&self.web, "orders", "report-7").await;
        assert_eq!(self.status("orders", id).await.kind(), Kind::Ready);
        let first = self.receive("orders").await;
        assert!(first.keeps_result && first.progress.is_none());
        let progress = v1::Progress {
            fraction: Some(0.25),
            note: Some("page 12".to_owned()),
        };
        assert!(!self.report(&first, Some(progress.clone())).await.lease_lost);
        let running = self.status("orders", id).await;
        assert_eq!(
            (running.kind(), &*running.consumer_name),
            (Kind::InFlight, "packer")
        );
        assert_eq!(running.progress.as_ref(), Some(&progress));

        let traceback = Output::Traceback("line 7".to_owned());
        self.settle(&first, SettleKind::Nack, traceback)
            .await
            .unwrap();
        assert_eq!(self.status("orders", id).await.traceback, "line 7");
        assert!(self.report(&first, None).await.lease_lost);
        let second = self.receive("orders").await;
        assert_eq!(second.progress.as_deref(), Some(&progress));

        let large = result(vec![7; 1 << 20]);
        let waiting = status(&self.web, 2, "orders", Key::MessageId(id), 20);
        let (done, settled) = tokio::join!(
            waiting,
            self.settle(&second, SettleKind::Ack, large.clone())
        );
        assert_eq!(settled.unwrap().outcome(), v1::SettleOutcome::Ok);
        let done = done.unwrap();
        assert_eq!(done.kind(), Kind::Done);
        assert!(done.result.map(Output::Result) == Some(large));
        let stats = self.cluster.stats(0, "orders").await;
        assert!(
            stats.kept_results == 1 && stats.result_bytes > 1 << 20,
            "{stats:?}"
        );
        id
    }

    async fn only_publishers_read_without_peek(&self, id: u64) {
        let other = self
            .cluster
            .user("other", &[allow(Right::Publish, "*")])
            .await;
        let unique = || Key::DeduplicationId("report-7".to_owned());
        let refused = async |key| {
            let refusal = status(&other, 1, "orders", key, 0).await.unwrap_err();
            assert_eq!(reason_of(&refusal), Some(Reason::NotAllowed));
            refusal.message().to_owned()
        };
        let unknown = refused(Key::MessageId(id + 1_000)).await;
        assert!(unknown.contains("keep_results"), "{unknown}");
        assert_eq!(refused(Key::MessageId(id)).await, unknown);
        assert_eq!(refused(unique()).await, unknown);
        assert_eq!(publish(&other, "orders", "report-7").await, id);
        let read = status(&other, 1, "orders", unique(), 0).await.unwrap();
        assert!(read.message_id == id && read.result.is_some());
    }

    async fn a_running_job_is_told_that_it_is_cancelled(&self) {
        let id = publish(&self.web, "orders", "").await;
        let (mut first, opened) = Consume::open_on(self.worker.channel(1), open(1))
            .await
            .unwrap();
        let delivery = first.deliveries(1).await.remove(0);
        assert!(delivery.keeps_result && !delivery.cancel_requested);
        // Even a worker that is stopping is told.
        first.send(Drain(v1::ConsumeDrain::default())).await;
        assert!(matches!(first.next().await, Frame::Drained(_)));
        assert!(
            cancel(&self.web, "orders", id)
                .await
                .unwrap()
                .cancel_requested
        );
        let delivery_ids = vec![delivery.delivery_id];
        assert_eq!(
            first.next().await,
            Frame::CancelRequested(v1::ConsumeCancelRequested { delivery_ids })
        );
        assert!(self.report(&delivery, None).await.cancel_requested);

        let resume = v1::ConsumeOpen {
            session_id: opened.session_id,
            ..open(1)
        };
        let (mut second, _) = Consume::open_on(self.worker.channel(2), resume)
            .await
            .unwrap();
        assert!(second.deliveries(1).await[0].cancel_requested);
        let settled = second.settle(1, 1, SettleKind::Nack).await;
        assert_eq!(
            settled.fates[0].fate.as_ref().unwrap().kind(),
            v1::FateKind::Cancelled
        );
        assert_eq!(self.status("orders", id).await.kind(), Kind::Cancelled);
        second.close().await;
    }

    async fn a_queue_without_results_forgets(&self) {
        let id = publish(&self.web, "plain", "").await;
        let refusal = cancel(&self.web, "plain", id).await.unwrap_err();
        assert_eq!(reason_of(&refusal), Some(Reason::NotAllowed));
        let cancelled = cancel(&self.operator, "plain", id).await.unwrap();
        assert_eq!(cancelled.kind(), Kind::Cancelled);
        assert_eq!(self.status("plain", id).await.kind(), Kind::Gone);
        assert_eq!(
            self.status("plain", id + 1).await.kind(),
            Kind::NeverPublished
        );

        let list = v1::ListAuditEntriesRequest::default();
        let audit = self
            .cluster
            .users(0)
            .list_audit_entries(list)
            .await
            .unwrap();
        let cancels = audit
            .get_ref()
            .entries
            .iter()
            .filter(|it| it.action == "CancelMessage");
        let cancels: Vec<_> = cancels.map(|it| (&*it.user, &*it.name)).collect();
        assert_eq!(cancels, [("operator", "plain")]);
    }

    async fn a_wrong_output_settles_nothing(&self) {
        publish(&self.web, "plain", "").await;
        let id = publish(&self.web, "orders", "").await;
        let (plain, kept) = (self.receive("plain").await, self.receive("orders").await);
        assert!(!plain.keeps_result);
        for (delivery, kind, output, expected) in [
            (&plain, SettleKind::Ack, result(vec![1]), "keep_results"),
            (
                &kept,
                SettleKind::Ack,
                result(vec![0; (1 << 20) + 1]),
                "`result.body`",
            ),
            (&kept, SettleKind::Nack, result(vec![1]), "`item.kind`"),
        ] {
            let refusal = self.settle(delivery, kind, output).await.unwrap_err();
            assert!(refusal.message().contains(expected), "{refusal}");
            assert!(!self.report(delivery, None).await.lease_lost);
        }
        let empty = Output::Result(v1::JobResult::default());
        self.settle(&kept, SettleKind::Ack, empty).await.unwrap();
        assert_eq!(
            self.status("orders", id).await.result,
            Some(v1::JobResult::default())
        );
    }

    async fn outputs_travel_on_a_stream(&self) {
        let mut ids = Vec::new();
        for _ in 0..3 {
            ids.push(publish(&self.web, "orders", "").await);
        }
        let (mut stream, opened) = Consume::open_on(self.worker.channel(1), open(3))
            .await
            .unwrap();
        assert!(opened.takes_outputs);
        let deliveries = stream.deliveries(3).await;
        let mut several = output(3, SettleKind::Ack, "", "");
        several.settlement.as_mut().unwrap().last_delivery_id = 4;
        let outputs = vec![
            output(1, SettleKind::Ack, "42", ""),
            output(2, SettleKind::Reject, "", "line 7"),
            output(3, SettleKind::Ack, &"x".repeat((16 << 10) + 1), ""),
            output(3, SettleKind::Ack, "", "line 7"),
            output(3, SettleKind::Nack, "42", ""),
            output(3, SettleKind::Release, "", ""),
            several,
            output(4, SettleKind::Ack, "42", ""),
        ];
        let (exceptions, fates) = store(&mut stream, 1, outputs).await;
        let fields = exceptions.iter().map(|it| {
            assert_eq!(it.outcome(), v1::SettleOutcome::Invalid);
            it.refusal
                .as_ref()
                .unwrap()
                .field
                .trim_start_matches("outputs.outputs")
        });
        let expected = [
            "[2].result",
            "[3].traceback",
            "[4].settlement.kind",
            "[5].settlement.kind",
            "[6].settlement.last_delivery_id",
            "[7].settlement.first_delivery_id",
        ];
        assert_eq!(Vec::from_iter(fields), expected);
        assert_eq!(
            Vec::from_iter(fates.iter().map(|it| it.first_delivery_id)),
            [2]
        );
        assert_eq!(
            self.status("orders", ids[0]).await.result.unwrap().body,
            "42"
        );
        assert_eq!(self.status("orders", ids[1]).await.traceback, "line 7");
        assert!(!self.report(&deliveries[2], None).await.lease_lost);

        let outputs = [1, 3].map(|id| output(id, SettleKind::Ack, "43", ""));
        let (exceptions, _) = store(&mut stream, 2, outputs.into()).await;
        let outcomes = exceptions
            .iter()
            .map(|it| (it.first_delivery_id, it.outcome()));
        assert_eq!(
            Vec::from_iter(outcomes),
            [(1, v1::SettleOutcome::AlreadySettled)]
        );
        for (id, result) in [(ids[0], "42"), (ids[2], "43")] {
            assert_eq!(self.status("orders", id).await.result.unwrap().body, result);
        }
        stream.close().await;
    }

    async fn outputs_keep_their_order_with_other_settlements(&self) {
        let id = publish(&self.web, "orders", "").await;
        let opened = Consume::open_on(self.worker.channel(1), open(1)).await;
        let (mut stream, _) = opened.unwrap();
        stream.deliveries(1).await;
        let first = output(1, SettleKind::Ack, "42", "");
        let plain = v1::ConsumeSettlement {
            ranges: Vec::from_iter(first.settlement.clone()),
            items: Vec::new(),
        };
        let outputs = vec![first];
        stream.send(Outputs(v1::ConsumeOutputs { outputs })).await;
        stream.send(Settlement(plain)).await;
        while !matches!(stream.next().await, Frame::Settled(it) if it.through_settlement == 2) {}
        assert_eq!(self.status("orders", id).await.result.unwrap().body, "42");
        stream.close().await;
    }

    async fn an_output_that_the_log_refuses_leaves_its_lease(&self) {
        let open = v1::ConsumeOpen {
            queue: "refusing".to_owned(),
            ..open(1)
        };
        self.cluster.queue(&open.queue).await;
        let id = publish(&self.web, &open.queue, "").await;
        let (mut stream, _) = Consume::open_on(self.worker.channel(2), open)
            .await
            .unwrap();
        stream.deliveries(1).await;
        let (exceptions, _) =
            store(&mut stream, 1, vec![output(1, SettleKind::Ack, "42", "")]).await;
        let refusal = exceptions[0].refusal.as_ref().unwrap();
        assert!(refusal.message.contains("keep_results"), "{refusal:?}");
        assert_eq!(self.status("refusing", id).await.kind(), Kind::InFlight);
        assert!(
            stream
                .settle(1, 1, SettleKind::Ack)
                .await
                .exceptions
                .is_empty()
        );
        stream.close().await;
    }

    async fn status(&self, queue: &str, id: u64) -> v1::MessageStatus {
        let answer = status(&self.operator, 0, queue, Key::MessageId(id), 0);
        answer.await.unwrap()
    }

    async fn receive(&self, queue: &str) -> v1::Delivery {
        let request = v1::ReceiveRequest {
            queue: queue.to_owned(),
            consumer_name: "packer".to_owned(),
            wait: seconds(20),
            ..Default::default()
        };
        let answer = self.worker.consumer(1).receive(request).await;
        answer.unwrap().into_inner().deliveries.remove(0)
    }

    async fn report(
        &self,
        delivery: &v1::Delivery,
        progress: Option<v1::Progress>,
    ) -> v1::ReportProgressResponse {
        let receipt = delivery.receipt.clone();
        let request = v1::ReportProgressRequest { receipt, progress };
        let answer = self.worker.statuses(2).report_progress(request).await;
        answer.unwrap().into_inner()
    }

    async fn settle(
        &self,
        delivery: &v1::Delivery,
        kind: SettleKind,
        output: Output,
    ) -> Result<v1::SettleWithOutputResponse, Status> {
        let item = v1::SettleItem {
            receipt: delivery.receipt.clone(),
            kind: kind.into(),
            delay: seconds(0).filter(|_| kind == SettleKind::Nack),
            ..Default::default()
        };
        let request = v1::SettleWithOutputRequest {
            item: Some(item),
            output: Some(output),
        };
        let answer = self.worker.statuses(1).settle_with_output(request).await;
        Ok(answer?.into_inner())
    }
}

fn output(
    first_delivery_id: u64,
    kind: SettleKind,
    result: &str,
    traceback: &str,
) -> v1::ConsumeOutput {
    v1::ConsumeOutput {
        settlement: Some(v1::SettleRange {
            first_delivery_id,
            kind: kind.into(),
            ..Default::default()
        }),
        result: result.to_owned().into(),
        traceback: traceback.to_owned(),
        ..Default::default()
    }
}

/// Sends the settlement frame with this number, and collects its answers.
async fn store(
    stream: &mut Consume,
    number: u64,
    outputs: Vec<v1::ConsumeOutput>,
) -> (Vec<v1::SettleException>, Vec<v1::DeliveryFate>) {
    stream.send(Outputs(v1::ConsumeOutputs { outputs })).await;
    let (mut exceptions, mut fates) = (Vec::new(), Vec::new());
    loop {
        let Frame::Settled(settled) = stream.next().await else {
            panic!("another frame came before the answer");
        };
        exceptions.extend(settled.exceptions);
        fates.extend(settled.fates);
        if settled.through_settlement == number {
            return (exceptions, fates);
        }
    }
}

fn result(body: Vec<u8>) -> Output {
    Output::Result(v1::JobResult {
        body: body.into(),
        content_type: "application/pdf".to_owned(),
    })
}

async fn publish(user: &User, queue: &str, deduplication_id: &str) -> u64 {
    let mut item = item(queue, "job");
    item.message.as_mut().unwrap().properties = Some(v1::Properties {
        deduplication_id: deduplication_id.to_owned(),
        ..Default::default()
    });
    let request = v1::PublishRequest {
        items: vec![item],
        ..Default::default()
    };
    let answer = user.publisher(0).publish(request).await.unwrap();
    answer.get_ref().results[0].message_id
}

async fn status(
    user: &User,
    place: usize,
    queue: &str,
    key: Key,
    wait_seconds: i64,
) -> Result<v1::MessageStatus, Status> {
    let request = v1::GetMessageStatusRequest {
        queue: queue.to_owned(),
        key: Some(key),
        wait: seconds(wait_seconds),
        ..Default::default()
    };
    let answer = user.statuses(place).get_message_status(request).await?;
    Ok(answer.into_inner().status.unwrap())
}

async fn cancel(user: &User, queue: &str, id: u64) -> Result<v1::MessageStatus, Status> {
    let request = v1::CancelMessageRequest {
        queue: queue.to_owned(),
        key: Some(v1::cancel_message_request::Key::MessageId(id)),
        ..Default::default()
    };
    let answer = user.statuses(0).cancel_message(request).await?;
    Ok(answer.into_inner().status.unwrap())
}
