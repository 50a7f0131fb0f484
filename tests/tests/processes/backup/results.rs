//! A backup holds results and schedules.

use ticketrail_proto::v1::get_message_status_request::Key;
use ticketrail_proto::v1::settle_with_output_request::Output;
use ticketrail_proto::v1::{
    GetMessageStatusRequest, GetScheduleRequest, JobResult, SettleItem, SettleKind,
    SettleWithOutputRequest,
};
use ticketrail_tests::cluster::Cluster;
use ticketrail_tests::cluster::consumer::receive;

use super::folder;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_backup_holds_results_and_schedules() {
    let mut cluster = Cluster::builder().nodes(1).start().await;
    cluster.has_newest_version().await;
    for line in [
        "queue create reports --keep-results 1d",
        "schedule create monthly --every 30d --queue reports --body shops",
        "schedule run monthly",
    ] {
        cluster.ok(&Vec::from_iter(line.split(' '))).await;
    }
    let mut node = cluster.on(1);
    let job = receive(&node, "reports", 1).await.unwrap().remove(0);
    let result = JobResult {
        body: "42 orders".into(),
        content_type: "text/plain".to_owned(),
    };
    let settle = SettleWithOutputRequest {
        item: Some(SettleItem {
            receipt: job.receipt,
            kind: SettleKind::Ack.into(),
            ..Default::default()
        }),
        output: Some(Output::Result(result.clone())),
    };
    node.statuses.settle_with_output(settle).await.unwrap();
    let look = async |cluster: &Cluster| {
        let mut node = cluster.on(1);
        let status = node.statuses.get_message_status(GetMessageStatusRequest {
            queue: "reports".to_owned(),
            key: Some(Key::MessageId(job.message_id)),
            ..Default::default()
        });
        let status = status.await.unwrap().into_inner().status.unwrap();
        let schedule = node.schedules.get_schedule(GetScheduleRequest {
            name: "monthly".to_owned(),
            ..Default::default()
        });
        (status, schedule.await.unwrap().into_inner().schedule)
    };
    let before = look(&cluster).await;
    assert_eq!(before.0.result, Some(result));

    let home = folder();
    let backup = home.path().join("backup");
    let shown = backup.display().to_string();
    cluster.ok(&["backup", "--to", &shown]).await;
    cluster.ok(&["backup", "verify", &shown]).await;
    cluster.kill_all();
    cluster.restore(&backup).await;
    assert_eq!(look(&cluster).await, before);
}
