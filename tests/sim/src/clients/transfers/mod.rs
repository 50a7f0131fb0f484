//! Clients of Kafka's transactions. Two producers read a journal, and write to it and to a compacted stream of balances. One more client
//! reads both from their start again and again, and a worker leases the journal.

mod producer;
mod reading;

use std::future::Future;

use futures::FutureExt;
use futures::future::{join_all, select};
use ticketrail_broker::{PartitionRef, StartPosition, Valid};
use ticketrail_core::{QueueKind, QueueSettings, StreamPosition};

use super::{Client, plain_settings};
use crate::invariants::Place;
use crate::names;

/// Theirs alone.
pub(crate) const NAMESPACE: &str = "transfers";
/// The stream that keeps everything.
pub(crate) const JOURNAL: &str = "journal";
/// The compacted stream.
pub(crate) const BALANCES: &str = "balances";
/// Of each stream.
pub(crate) const PARTITIONS: u32 = 2;
const PLACES: [Place; 4] = [(JOURNAL, 0), (JOURNAL, 1), (BALANCES, 0), (BALANCES, 1)];
/// The journal's group that leases.
const WORKERS: &str = "workers";

/// Works until the clients are told to stop, no transaction is open, and the reader and the worker have got everything.
pub(crate) fn run(client: &mut dyn FnMut() -> Client) -> impl Future<Output = ()> + Send + use<> {
    let (mut owner, mut reader, worker) = (client(), client(), client());
    let producers = [client(), client()].map(|client| producer::run(client).boxed());
    async move {
        owner.create_transfer_streams().await;
        let work = async move {
            join_all(producers).await;
            // The last read should find what the compactor leaves of the tombstones.
            owner.pause(3_000, 3_000).await;
            for place in PLACES {
                owner.read_to_end(place).await;
            }
            for place in (0..PARTITIONS).map(|partition| (JOURNAL, partition)) {
                while !owner.history.transfers(|it| it.are_all_leased(place)) {
                    owner.pause(50, 100).await;
                }
            }
        };
        let read = async move {
            loop {
                let place = *reader.dice.pick(&PLACES);
                reader.read_to_end(place).await;
                reader.pause(200, 900).await;
            }
        };
        let others = join_all([read.boxed(), reading::lease_journal(worker).boxed()]);
        select(work.boxed(), others).await;
    }
}

fn partition_ref((stream, partition): Place) -> PartitionRef<'static> {
    PartitionRef {
        namespace: NAMESPACE,
        stream,
        partition,
    }
}

impl Client {
    async fn create_transfer_streams(&mut self) {
        while !self.history.has_compaction() {
            self.pause(50, 100).await;
        }
        self.on_any_node(|broker, by| async move {
            let journal = QueueSettings {
                kind: QueueKind::Stream,
                partitions: Some(PARTITIONS.into()),
                ..QueueSettings::default()
            };
            let balances = QueueSettings {
                compact: true,
                max_compaction_lag_ms: Some(100),
                tombstone_retention_ms: Some(500),
                ..journal.clone()
            };
            broker
                .create_namespace(names::namespace(NAMESPACE), Valid::no_labels(), by)
                .await?;
            for (name, settings) in [(JOURNAL, journal), (BALANCES, balances)] {
                let (name, settings) = (names::name(NAMESPACE, name), broker.valid(settings));
                broker
                    .create_queue(name, settings, Valid::no_labels(), by)
                    .await?;
            }
            let group = broker.valid(QueueSettings {
                lease_ms: 1_000,
                ..plain_settings()
            });
            let start = StartPosition::At(StreamPosition::Earliest);
            broker
                .create_group(names::group(NAMESPACE, JOURNAL, WORKERS), start, group, by)
                .await
        })
        .await;
    }
}
