//! Reads committed records, by fetches on any node and by leases.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::{Buf, Bytes};
use ticketrail_broker::internals::{FailureReasons, lease, settle_leases};
use ticketrail_broker::{Fetch, FetchFrom, OffsetQuery, Urgency};
use ticketrail_core::command::{SettleKind, SettleRange};
use ticketrail_proto::batch::{Batch, BatchError};
use ticketrail_proto::error::Reason;
use ticketrail_proto::stored::decode_message;
use ticketrail_proto::v1;

use super::super::messages::span;
use super::{BALANCES, Client, JOURNAL, NAMESPACE, WORKERS, partition_ref};
use crate::invariants::{Place, Written};
use crate::transfers::records_of;

/// The bytes of a batch's offset and length, which the length does not count.
const PREFIX_BYTES: usize = 12;
/// The byte of a batch that tells a marker, and the bit.
const CONTROL: (usize, u8) = (22, 1 << 5);

impl Client {
    /// Reads a partition from its start up to where it ends now.
    pub(super) async fn read_to_end(&mut self, place: Place) {
        let end = self.on_any_node(move |broker, by| async move {
            let offsets = broker.offsets(by).await?;
            offsets.find(partition_ref(place), OffsetQuery::End).await
        });
        let (end, mut next) = (end.await.expect("a partition has one").offset, 0);
        while next < end {
            next = self.fetch_committed(place, next).await;
            self.pause(5, 50).await;
        }
    }

    /// Fetches once, and returns where to go on.
    pub(super) async fn fetch_committed(&mut self, place: Place, from: u64) -> u64 {
        let bytes_max = self.dice.between(1, 8_000) as usize;
        let request = Fetch {
            partitions: vec![FetchFrom {
                partition: partition_ref(place),
                offset: from,
                bytes_max,
            }],
            bytes_min: 1,
            bytes_max,
            skips_markers: true,
            only_committed: true,
            leader_epoch: -1,
            wait: Duration::from_millis(self.dice.below(50)),
        };
        let answers = self.on_any_node(|broker, by| async move {
            Ok(broker.fetch(&request, by).await?.partitions)
        });
        let read = match answers.await.remove(0).map_err(|problem| problem.reason()) {
            Ok(got) => split(got.batches, from).map_err(|error| error.to_string()),
            // The node's disk is slow, or fails.
            Err(Reason::Overloaded | Reason::Corrupt) => return from,
            Err(reason) => Err(format!("{reason:?}")),
        };
        let history = &self.history;
        match read {
            Ok((got, next)) => {
                history.count(|counts| counts.committed_fetched += got.len() as u64);
                let is_compacted = place.0 == BALANCES;
                history.must(
                    history.transfers(|it| it.fetched(place, from..next, &got, is_compacted)),
                );
                next
            }
            Err(why) => {
                history.violation(format!(
                    "a fetch of offset {from} in {place:?} fails: {why}"
                ));
                from
            }
        }
    }
}

/// The records of fetched batches, and the offset behind them.
fn split(mut batches: Bytes, mut next: u64) -> Result<(BTreeMap<u64, Written>, u64), BatchError> {
    let (mut got, from) = (BTreeMap::new(), next);
    while let Some(mut prefix) = batches.get(..PREFIX_BYTES) {
        let (first, length) = (prefix.get_u64(), prefix.get_u32() as usize);
        let batch = Batch::new(batches.split_to(batches.len().min(PREFIX_BYTES + length)))?;
        if batch.bytes()[CONTROL.0] & CONTROL.1 == 0 {
            got.extend(records_of(&batch, first)?.split_off(&from));
        }
        next = next.max(first + u64::from(batch.offsets()));
    }
    Ok((got, next))
}

/// Never returns.
pub(super) async fn lease_journal(mut client: Client) {
    loop {
        client.pause(10, 200).await;
        client.made += 1;
        let request = v1::ReceiveRequest {
            namespace: NAMESPACE.to_owned(),
            queue: JOURNAL.to_owned(),
            group: WORKERS.to_owned(),
            max_messages: Some(20),
            wait: Some(span(400)),
            receive_attempt_id: format!("{}-{}", client.id, client.made),
            ..Default::default()
        };
        let (_, deliveries) = client
            .on_any_node(|broker, by| async move { lease(&broker, request, by).await })
            .await;
        let (history, mut ranges) = (&client.history, Vec::new());
        for got in deliveries {
            history.check_bytes(got.message_id, &got.message);
            let value = decode_message(got.message.clone()).map(|message| message.body);
            history.must(history.transfers(|it| it.leased(value.unwrap_or_default())));
            ranges.push(SettleRange {
                queue: got.queue,
                first_offset: got.offset,
                count: 1,
                first_fence: got.fence,
                kind: SettleKind::Ack,
                reason: None,
            });
        }
        if !ranges.is_empty() {
            let settled = client.call(|broker, by| async move {
                let reasons = FailureReasons::default();
                settle_leases(&broker, ranges, &reasons, Urgency::Now, by).await
            });
            settled.await;
        }
    }
}
