//! Streams in the client library, on the cluster that `client.rs` starts.

use std::time::Duration;

use ticketrail_client::overview::Watcher;
use ticketrail_client::{
    Client, Publication, QueueOptions, Reason, SettleOutcome, StreamPosition, StreamReader, Wanted,
};
use tokio::sync::mpsc;
use tokio::time::timeout;

const PATIENCE: Duration = Duration::from_secs(30);

pub(crate) async fn all(client: &Client) {
    let client = &client.with_namespace("streams");
    client.create_namespace("streams").await.unwrap();
    let options = QueueOptions::new().max_messages(5);
    client.declare_stream("events", options).await.unwrap();
    for name in ["billing", "mail"] {
        let declared = client.declare_group(
            "events",
            name,
            StreamPosition::Earliest,
            QueueOptions::new(),
        );
        declared.await.unwrap();
    }
    publish(client, 3).await;
    a_running_worker_gets_a_replay(client).await;
    a_seek_ends_the_leases_of_its_group(client).await;
    a_look_has_streams_and_groups(client).await;
    a_reader_neither_skips_nor_changes_its_stream(client).await;
}

async fn publish(client: &Client, count: usize) {
    let messages = (0..count).map(|_| Publication::to_queue("events", "paid"));
    client.publish(messages).await.unwrap();
}

async fn a_running_worker_gets_a_replay(client: &Client) {
    let (handled, mut offsets) = mpsc::channel(8);
    let worker = client
        .consumer("events")
        .group("billing")
        .handle(move |job| {
            let handled = handled.clone();
            async move { Ok(handled.send(job.offset()).await?) }
        });
    let mut worker = worker.await.unwrap();
    let mut next = async || timeout(PATIENCE, offsets.recv()).await.unwrap().unwrap();
    assert_eq!([next().await, next().await, next().await], [0, 1, 2]);
    let billing = client.group("events", "billing");
    assert_eq!(
        billing
            .seek(StreamPosition::Offset(1))
            .await
            .unwrap()
            .offset,
        1
    );
    assert_eq!([next().await, next().await], [1, 2]);
    worker.drain().await.unwrap();
    assert_eq!(billing.get().await.unwrap().lag, 0);
}

async fn a_seek_ends_the_leases_of_its_group(client: &Client) {
    let mail = client.group("events", "mail");
    let held = client
        .receive("events", Wanted::up_to(2).group("mail"))
        .await
        .unwrap();
    let ack = async |place: usize| client.ack("events", [held[place].receipt()]).await.unwrap();
    assert_eq!(ack(0).await, [SettleOutcome::Ok]);
    let planned = mail.preview_seek(StreamPosition::Earliest).await.unwrap();
    assert_eq!(
        (planned.replayed, mail.stats().await.unwrap().in_flight),
        (1, 1)
    );
    mail.seek(StreamPosition::Earliest).await.unwrap();
    assert_eq!(ack(1).await, [SettleOutcome::LeaseLost]);
}

async fn a_look_has_streams_and_groups(client: &Client) {
    let seen = Watcher::new(client, 2).unwrap().look().await;
    let stream = &seen.queues[0];
    assert_eq!((stream.stats.kept, stream.stream.unwrap().groups), (3, 2));
    let lags: Vec<_> = seen
        .groups_of(stream)
        .map(|group| (&*group.name, group.lag))
        .collect();
    assert_eq!(
        (lags, seen.more_groups),
        (vec![("billing", 0), ("mail", 3)], false)
    );
    let seen = Watcher::new(client, 1).unwrap().look().await;
    assert_eq!((seen.groups.len(), seen.more_groups), (1, true));
}

async fn a_reader_neither_skips_nor_changes_its_stream(client: &Client) {
    let reader = || {
        client
            .read_stream("events", StreamPosition::Earliest)
            .page_size(1)
    };
    let next = async |reader: &mut StreamReader| timeout(PATIENCE, reader.next()).await.unwrap();
    let (mut ending, mut slow, mut follower) = (reader(), reader(), reader().follow());
    assert_eq!(next(&mut slow).await.unwrap().unwrap().text(), Ok("paid"));
    for offset in 0..3 {
        assert_eq!(next(&mut ending).await.unwrap().unwrap().offset(), offset);
        assert_eq!(next(&mut follower).await.unwrap().unwrap().offset(), offset);
    }
    let (followed, ()) = tokio::join!(next(&mut follower), publish(client, 4));
    assert_eq!(followed.unwrap().unwrap().offset(), 3);
    assert!(next(&mut ending).await.is_none());
    let cut = next(&mut slow).await.unwrap().unwrap_err();
    assert!(cut.is(Reason::PositionOutOfRange), "{cut}");
    assert!(next(&mut slow).await.is_none());

    client.delete_queue("events").await.unwrap();
    client
        .declare_stream("events", QueueOptions::new().keep_forever())
        .await
        .unwrap();
    publish(client, 9).await;
    let gone = next(&mut follower).await.unwrap().unwrap_err();
    assert!(gone.is(Reason::QueueNotFound), "{gone}");
}
