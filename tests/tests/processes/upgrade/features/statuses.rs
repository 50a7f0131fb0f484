//! The statuses of single messages, and schedules.

use ticketrail_proto::v1::*;
use ticketrail_tests::cluster::consumer::receive;
use ticketrail_tests::cluster::producer::{batch, item};
use ticketrail_tests::cluster::{duration, secs};

use super::Asking;

impl Asking {
    pub(super) async fn statuses(&mut self) {
        let mut statuses = self.clients.statuses.clone();
        let queue = format!("{} statuses", self.name);
        let create = with!(CreateQueueRequest { name: &queue });
        self.clients.topology.create_queue(create).await.unwrap();
        let request = batch(vec![item(&queue, "job")]);
        self.clients.publisher.publish(request).await.unwrap();
        let held = receive(&self.clients, &queue, 1).await.unwrap().remove(0);
        // What only reads needs no new version.
        let get = with!(GetMessageStatusRequest {
            queue: &queue,
            key: get_message_status_request::Key::MessageId(held.message_id)
        });
        self.expect(1, "status", statuses.get_message_status(get).await);
        let report = with!(ReportProgressRequest {
            receipt: held.receipt.clone(),
            progress: with!(Progress { fraction: 0.5 })
        });
        self.expect(4, "progress", statuses.report_progress(report).await);
        let cancel = with!(CancelMessageRequest {
            queue: &queue,
            key: cancel_message_request::Key::MessageId(held.message_id)
        });
        self.expect(
            4,
            "cancelling a message",
            statuses.cancel_message(cancel).await,
        );
        let nack = with!(SettleItem {
            receipt: held.receipt,
            kind: SettleKind::Nack
        });
        let settle = SettleWithOutputRequest {
            item: Some(nack),
            output: Some(settle_with_output_request::Output::Traceback(
                "line 7".into(),
            )),
        };
        self.expect(4, "a traceback", statuses.settle_with_output(settle).await);
    }

    pub(super) async fn schedules(&mut self) {
        let (mut schedules, name) = (self.clients.schedules.clone(), &self.name);
        let settings = with!(ScheduleSettings {
            every: duration(secs(86_400)),
            routing_key: name
        });
        let create = with!(CreateScheduleRequest {
            name: name,
            settings: settings.clone()
        });
        self.expect(4, "a schedule", schedules.create_schedule(create).await);
        let update = with!(UpdateScheduleRequest {
            name: name,
            settings: settings
        });
        self.expect(4, "a schedule", schedules.update_schedule(update).await);
        let pause = with!(PauseScheduleRequest { name: name });
        self.expect(4, "a schedule", schedules.pause_schedule(pause).await);
        let resume = with!(ResumeScheduleRequest { name: name });
        self.expect(4, "a schedule", schedules.resume_schedule(resume).await);
        // These read first, and an older cluster has no schedule to find.
        let get = with!(GetScheduleRequest { name: name });
        let run = with!(RunScheduleRequest { name: name });
        let got = schedules.get_schedule(get).await.map(drop);
        for answer in [got, schedules.run_schedule(run).await.map(drop)] {
            let expected = (self.version < 4).then_some(tonic::Code::NotFound);
            assert_eq!(answer.err().map(|status| status.code()), expected);
        }
        let list = ListSchedulesRequest::default();
        self.expect(1, "schedules", schedules.list_schedules(list).await);
        let delete = with!(DeleteScheduleRequest { name: name });
        self.expect(4, "a schedule", schedules.delete_schedule(delete).await);
    }
}
