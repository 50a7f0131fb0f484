//! Work that is half done in streams, keys, deduplication ids and transactions, which came with release 0.3.0.
//!
//! The fixtures hold what [`leave`] did, so it never changes. Leases, windows and the memory of transactions run by lease time, which
//! stands still in a fixture.

use std::time::Duration;

use ticketrail_proto::v1::*;
use ticketrail_tests::cluster::checks::conserved;
use ticketrail_tests::cluster::consumer::{body, settle};
use ticketrail_tests::cluster::producer::{batch, item};
use ticketrail_tests::cluster::streams::{EARLIEST, LATEST, offset};
use ticketrail_tests::cluster::{Cluster, duration, secs, within};

const LEASE: Duration = secs(12 * 3_600);
const WINDOW: Duration = secs(7 * 86_400);
const CENTURY: Duration = secs(36_500 * 86_400);

/// What a client remembers of its work.
pub(crate) struct Left {
    /// A transaction that was committed.
    pub(crate) done: TransactRequest,
    /// One that acknowledges what the client still holds, in a group and of a key.
    pub(crate) open: TransactRequest,
}

/// Leaves the work in queues whose names begin with `part`.
pub(crate) async fn leave(cluster: &Cluster, part: &str) -> Left {
    let work = Work { cluster, part };
    let held = [work.leave_streams().await, work.leave_keys().await];
    work.leave_ids().await;
    Left {
        done: work.leave_transaction().await,
        open: TransactRequest {
            settlements: held.iter().map(ack).collect(),
            ..TransactRequest::default()
        },
    }
}

/// Finds the work as it was left, and goes on with it. `left` is `None` after a restore, which ends all leases.
pub(crate) async fn goes_on(cluster: &Cluster, part: &str, left: Option<&Left>) {
    let work = Work { cluster, part };
    match left {
        Some(left) => {
            // The key waits for the message that is held.
            assert_eq!(work.stats("accounts").await.in_flight, 1);
            assert!(work.transact(&left.done).await.duplicate);
            assert!(!work.transact(&left.open).await.duplicate);
        }
        None => {
            work.finish("events", "billing", &["4"]).await;
            work.finish("accounts", "", &["cy 1", "ben 2"]).await;
        }
    }
    work.streams_go_on().await;
    work.keys_go_on(left.is_some()).await;
    work.ids_are_known().await;
    work.finish("quotes", "", &["2"]).await;
    work.finish("offers", "", &["for 1"]).await;
    for queue in ["accounts", "invoices", "exports", "quotes", "offers"] {
        conserved(queue, &work.stats(queue).await);
    }
    assert_eq!(work.stats("offers").await.published, 1);
}

struct Work<'a> {
    cluster: &'a Cluster,
    part: &'a str,
}

impl Work<'_> {
    /// `billing` has acknowledged four of ten events and holds the fifth, `mails` was moved, and `late` came after all of them.
    async fn leave_streams(&self) -> Delivery {
        let (cluster, events) = (self.cluster, self.name("events"));
        cluster.queue(&events).stream().create().await;
        let recent = QueueSettings {
            kind: QueueKind::Stream.into(),
            max_age: Some(duration(CENTURY)),
            max_messages: Some(3),
            ..QueueSettings::default()
        };
        self.create("recent", recent).await;
        for stream in ["events", "recent"] {
            for number in 0..10 {
                self.send(stream, &number.to_string(), Properties::default())
                    .await;
            }
        }
        for (group, start) in [("billing", EARLIEST), ("mails", EARLIEST), ("late", LATEST)] {
            cluster.create_group(&events, group, start).await;
        }
        cluster.seek(&events, "mails", offset(7)).await.unwrap();
        self.finish("events", "billing", &["0", "1", "2", "3"])
            .await;
        self.take("events", "billing", 1).await.remove(0)
    }

    async fn streams_go_on(&self) {
        assert_eq!(self.kept("events").await.concat(), "0123456789");
        assert_eq!(self.kept("recent").await, ["7", "8", "9"]);
        for stream in ["events", "recent"] {
            self.send(stream, "10", Properties::default()).await;
        }
        assert_eq!(self.kept("recent").await, ["8", "9", "10"]);
        for (group, rest) in [
            ("billing", &["5", "6", "7", "8", "9", "10"][..]),
            ("mails", &["7", "8", "9", "10"]),
            ("late", &["10"]),
        ] {
            self.finish("events", group, rest).await;
            let found = self.cluster.group(&self.name("events"), group).await;
            assert_eq!((found.next_offset, found.lag), (11, 0), "{group}");
        }
    }

    /// Of three keys with two messages each, the first message is parked, acknowledged, and held.
    async fn leave_keys(&self) -> Delivery {
        let settings = QueueSettings {
            on_key_failure: KeyFailurePolicy::Hold.into(),
            ..QueueSettings::default()
        };
        self.create("accounts", settings).await;
        for text in ["ann 1", "ben 1", "cy 1", "ann 2", "ben 2", "cy 2"] {
            self.send("accounts", text, key_of(text)).await;
        }
        let mut taken = self.take("accounts", "", 3).await;
        assert_eq!(texts(&taken), ["ann 1", "ben 1", "cy 1"]);
        self.settle("accounts", &taken[..1], SettleKind::Reject)
            .await;
        self.settle("accounts", &taken[1..2], SettleKind::Ack).await;
        taken.remove(2)
    }

    async fn keys_go_on(&self, has_ben: bool) {
        let rest = ["ben 2", "cy 2"];
        self.finish("accounts", "", &rest[usize::from(!has_ben)..])
            .await;
        // A new message of the key stands behind those from before.
        self.send("accounts", "ann 3", key_of("ann 3")).await;
        let request = ListKeysRequest {
            queue: self.name("accounts"),
            held_only: true,
            ..ListKeysRequest::default()
        };
        let listed = self.cluster.on(1).messages.list_keys(request).await;
        let keys = listed.unwrap().into_inner().keys;
        let held: Vec<_> = keys.iter().map(|one| (&*one.key, one.waiting)).collect();
        assert_eq!(held, [("ann", 2)]);
    }

    /// Each queue has seen the ids `done` and `waits`, and the message of the first is acknowledged.
    async fn leave_ids(&self) {
        let by_window = QueueSettings {
            deduplication_window: Some(duration(WINDOW)),
            ..QueueSettings::default()
        };
        let until_done = QueueSettings {
            deduplication: DeduplicationMode::UntilDone.into(),
            ..QueueSettings::default()
        };
        for (queue, settings) in [("invoices", by_window), ("exports", until_done)] {
            self.create(queue, settings).await;
            for id in ["done", "waits"] {
                assert!(!self.is_duplicate(queue, id).await);
            }
            self.finish(queue, "", &["done"]).await;
        }
    }

    async fn ids_are_known(&self) {
        for (queue, id, is_known) in [
            ("invoices", "done", true),
            ("invoices", "waits", true),
            ("invoices", "new", false),
            ("exports", "done", false),
            ("exports", "waits", true),
        ] {
            assert_eq!(self.is_duplicate(queue, id).await, is_known, "{queue} {id}");
        }
    }

    /// The first of two quotes has become an offer.
    async fn leave_transaction(&self) -> TransactRequest {
        for queue in ["quotes", "offers"] {
            self.create(queue, QueueSettings::default()).await;
        }
        for text in ["1", "2"] {
            self.send("quotes", text, Properties::default()).await;
        }
        let request = TransactRequest {
            settlements: self.take("quotes", "", 1).await.iter().map(ack).collect(),
            items: vec![item(&self.name("offers"), "for 1")],
            request_id: self.name("offer 1"),
            ..TransactRequest::default()
        };
        assert!(!self.transact(&request).await.duplicate);
        request
    }

    fn name(&self, queue: &str) -> String {
        format!("{}.{queue}", self.part)
    }

    async fn create(&self, queue: &str, settings: QueueSettings) {
        let request = CreateQueueRequest {
            name: self.name(queue),
            settings: Some(settings),
            ..CreateQueueRequest::default()
        };
        let mut topology = self.cluster.on(1).topology;
        topology.create_queue(request).await.unwrap();
    }

    async fn stats(&self, queue: &str) -> QueueStats {
        self.cluster.stats(&self.name(queue)).await
    }

    async fn send(&self, queue: &str, text: &str, properties: Properties) -> PublishResult {
        let mut item = item(&self.name(queue), text.to_owned());
        item.message.as_mut().unwrap().properties = Some(properties);
        // One call, since the retry of a slow one would be answered as a duplicate.
        let request = within(secs(30), batch(vec![item]));
        let mut publisher = self.cluster.on(1).publisher;
        let stored = publisher.publish(request).await.unwrap();
        stored.into_inner().results.remove(0)
    }

    async fn is_duplicate(&self, queue: &str, id: &str) -> bool {
        let properties = Properties {
            deduplication_id: id.to_owned(),
            ..Properties::default()
        };
        self.send(queue, id, properties).await.duplicate
    }

    async fn transact(&self, request: &TransactRequest) -> TransactResponse {
        let mut transactions = self.cluster.on(1).transactions;
        let call = transactions.transact(within(secs(20), request.clone()));
        call.await.unwrap().into_inner()
    }

    async fn kept(&self, stream: &str) -> Vec<String> {
        let mut kept = Vec::new();
        let keep = |one: PeekedMessage| kept.push(text(&one.message.unwrap().body));
        self.cluster.read_stream(1, &self.name(stream), keep).await;
        kept
    }

    async fn take(&self, queue: &str, group: &str, count: usize) -> Vec<Delivery> {
        let (mut consumer, mut taken) = (self.cluster.on(1).consumer, Vec::new());
        while taken.len() < count {
            let request = ReceiveRequest {
                queue: self.name(queue),
                group: group.to_owned(),
                max_messages: Some(u32::try_from(count - taken.len()).unwrap()),
                wait: Some(duration(secs(20))),
                lease_duration: Some(duration(LEASE)),
                ..ReceiveRequest::default()
            };
            let answer = consumer.receive(within(secs(30), request)).await;
            let more = answer.unwrap().into_inner().deliveries;
            assert!(!more.is_empty(), "{queue} {group}: {:?}", texts(&taken));
            taken.extend(more);
        }
        taken
    }

    /// These messages come next, and are acknowledged.
    async fn finish(&self, queue: &str, group: &str, expected: &[&str]) {
        let taken = self.take(queue, group, expected.len()).await;
        assert_eq!(texts(&taken), expected, "{} {group}", self.name(queue));
        self.settle(queue, &taken, SettleKind::Ack).await;
    }

    async fn settle(&self, queue: &str, taken: &[Delivery], kind: SettleKind) {
        let receipts: Vec<_> = taken.iter().map(|one| one.receipt.clone()).collect();
        let outcomes = settle(&self.cluster.on(1), &self.name(queue), &receipts, kind).await;
        assert_eq!(outcomes.unwrap(), vec![SettleOutcome::Ok; taken.len()]);
    }
}

/// The key is the first word.
fn key_of(text: &str) -> Properties {
    Properties {
        group_key: text.split(' ').next().unwrap().to_owned(),
        ..Properties::default()
    }
}

fn ack(delivery: &Delivery) -> SettleItem {
    SettleItem {
        receipt: delivery.receipt.clone(),
        kind: SettleKind::Ack.into(),
        ..SettleItem::default()
    }
}

fn text(body: &[u8]) -> String {
    String::from_utf8(body.to_vec()).unwrap()
}

fn texts(deliveries: &[Delivery]) -> Vec<String> {
    deliveries.iter().map(|one| text(&body(one))).collect()
}
