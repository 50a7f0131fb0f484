//! Part of every run with `--archive`: a stream that has left the disks, and is replayed from old offsets with and without groups.

use std::ops::Range;

use rand::RngExt as _;
use ticketrail_checker::history::{Action, Evidence, Rules};
use ticketrail_proto::v1::{
    ArchiveSettings, EnableArchiveRequest, QueueKind, QueueSettings, VerifyArchiveRequest,
};
use ticketrail_tests::cluster::{duration, secs};

use super::Load;
use super::streams::{read_page, replay};
use crate::grpc::{Batch, Client, body, rpc_until_ok};
use crate::testbed::BUCKET_URL;

const STREAM: &str = "history";
/// About 70 MB, which is more than a node caches of its archive.
const RETAINED: u64 = 3_000;
const PAGE_MESSAGES: u32 = 20;

/// Returns when each node has dropped messages. With `bucket_fails`, the run is void unless that has held up a reader.
pub(super) async fn start(load: &mut Load, bucket_fails: bool) {
    let admin = &mut load.admin;
    let request = EnableArchiveRequest {
        url: BUCKET_URL.to_owned(),
        settings: Some(ArchiveSettings {
            keep_local_bytes: Some(1 << 20),
            restore_point_every: Some(duration(secs(2))),
            keep_restore_points: Some(duration(secs(6))),
            delete_after: Some(duration(secs(5))),
        }),
        ..EnableArchiveRequest::default()
    };
    rpc_until_ok!(admin, cluster.enable_archive, request);
    let settings = QueueSettings {
        kind: QueueKind::Stream.into(),
        max_messages: Some(RETAINED),
        ..QueueSettings::default()
    };
    admin.create_queue(STREAM, settings).await;
    let mut expects = vec![Evidence::Trimming, Evidence::Replay];
    expects.extend(bucket_fails.then_some(Evidence::Outage));
    let rules = Rules {
        retains: Some(RETAINED),
        expects,
        ..Rules::default()
    };
    admin.declare(&STREAM.into(), rules);
    for _ in 0..RETAINED / 20 {
        publish_large(admin, 20).await;
    }
    let members = Vec::from_iter(admin.context.state().addresses.keys().copied());
    for id in members {
        admin.pinned = Some(id);
        while !(admin.view().await.and_then(|it| it.archive)).is_some_and(|it| it.is_offloaded) {
            // The log is purged only up to the older of two snapshots, and an idle cluster takes no further one. They can be
            // 10 s apart, and retention must not delete the messages before then.
            publish_large(admin, 20).await;
            admin.pace(500).await;
        }
    }
    admin.pinned = None;
    load.producer(produce);
    load.producer(read_back);
    load.producer(read_at_random);
    load.producer(|client| replay(client, STREAM, RETAINED as i64 / 2));
}

async fn produce(mut client: Client) {
    while client.pace(200).await {
        publish_large(&mut client, 5).await;
    }
}

async fn publish_large(client: &mut Client, count: usize) {
    let items = std::iter::repeat_with(|| client.item(STREAM));
    let large = items.filter(|item| body::is_large(item.value)).take(count);
    let batch = Batch::new(large.collect());
    client.publish(&batch).await;
}

async fn read_at_random(mut client: Client) {
    // Unknown at first, and after retention has passed it.
    let mut retained: Option<Range<u64>> = None;
    while client.pace(100).await {
        let from = retained.clone().map(|it| client.rng.random_range(it));
        match read_page(&mut client, STREAM, from, PAGE_MESSAGES).await {
            Ok(page) => retained = Some(page.first_offset..page.end_offset),
            Err(reason) if reason == "POSITION_OUT_OF_RANGE" => retained = None,
            Err(_) => {}
        }
    }
}

/// When the faults are over, reads the whole stream and verifies the bucket. The drain fails if that does not end.
async fn read_back(mut client: Client) {
    while client.pace(100).await {}
    let mut next = None;
    while client.is_running() {
        match read_page(&mut client, STREAM, next, PAGE_MESSAGES).await {
            Ok(page) if page.next_offset == page.end_offset => break,
            Ok(page) => next = Some(page.next_offset),
            Err(reason) if reason == "POSITION_OUT_OF_RANGE" => next = None,
            Err(_) => {}
        }
    }
    let mut request = VerifyArchiveRequest::default();
    while let Some(checked) = rpc_until_ok!(client, cluster.verify_archive, request) {
        if let Some(fault) = checked.fault {
            let (now, error) = (client.context.now(), format!("{fault:?}"));
            (client.context).record_step(0, now, Action::Unexpected, Some(error));
        }
        request.page_token = checked.next_page_token;
        if request.page_token.is_empty() {
            return;
        }
    }
}
