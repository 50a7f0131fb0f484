//! Pipelines batches to any partitions. After any failure it sends the whole window again, on a new connection.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use ticketrail_broker::{BatchPublisher, BatchRefusal, BatchRules, Problem};
use ticketrail_core::Labels;
use ticketrail_core::limits::SEQUENCE_BATCHES;
use ticketrail_proto::batch::{BatchProducer, BatchWriter};
use ticketrail_proto::error::Reason;
use tokio::time::{Instant, timeout_at};

use super::{Client, PARTITIONS_MAX, partition_ref};
use crate::handle::Handle;
use crate::history::History;

/// Batches, each with its partition.
type Window = VecDeque<(u32, Bytes)>;

pub(super) async fn run(mut client: Client, is_idempotent: bool) {
    let (mut sequences, mut previous) = ([0; PARTITIONS_MAX as usize], None);
    while previous.is_none() || !client.stopped() {
        let mut window = Window::new();
        for _ in 0..client.dice.between(1, SEQUENCE_BATCHES as u64) {
            let (partition, count) = (client.some_partition(), client.dice.between(1, 3) as u32);
            let producer = BatchProducer {
                id: client.id,
                epoch: 0,
                first_sequence: sequences[partition as usize],
            };
            sequences[partition as usize] += count;
            let batch = client.record_batch(count, is_idempotent.then_some(producer));
            let before = previous.replace(batch.clone());
            client
                .history
                .topic(|topic| topic.batches.tried(batch.clone(), before));
            window.push_back((partition, batch));
        }
        let (history, gap) = (
            client.history.clone(),
            Duration::from_millis(client.dice.below(4)),
        );
        let send = move |broker, by| send_window(broker, history, window, gap, by);
        if client.dice.percent(20) {
            // The connection breaks before the answers arrive.
            client.call(send.clone()).await;
            client.node = None;
        }
        client.on_any_node(send).await;
        client.pause(50, 900).await;
    }
}

/// Sends each batch at most `gap` after the one before it, and waits for all answers.
async fn send_window(
    broker: Handle,
    history: Arc<History>,
    mut window: Window,
    gap: Duration,
    by: Instant,
) -> Result<(), Problem> {
    let (mut publisher, mut sent) = (BatchPublisher::default(), Window::new());
    while let Some((number, batch)) = window.pop_front() {
        let sending = publisher.send(&broker, partition_ref(number), batch.clone(), &rules, by);
        sending.await.map_err(|refusal| match refusal {
            BatchRefusal::Problem(problem) => problem,
            other => Problem::new(Reason::InvalidField, other.to_string()),
        })?;
        sent.push_back((number, batch));
        let until = if window.is_empty() {
            by
        } else {
            Instant::now() + gap
        };
        while let Ok(Some(answer)) = timeout_at(until, publisher.next()).await {
            let (offset, (number, batch)) =
                (answer?, sent.pop_front().expect("a batch has one answer"));
            history.check_partition(number, |it| it.produced(offset, &batch));
        }
    }
    match sent.is_empty() {
        true => Ok(()),
        false => Err(Problem::outcome_unknown(Duration::ZERO)),
    }
}

pub(in crate::clients) fn rules(_: &Labels) -> BatchRules {
    BatchRules {
        bytes_max: 1 << 20,
        has_log_append_time: false,
        past_ms_max: i64::MAX,
        future_ms_max: i64::MAX,
    }
}

impl Client {
    fn record_batch(&mut self, count: u32, producer: Option<BatchProducer>) -> Bytes {
        let (mut out, now_ms) = (Vec::new(), self.history.now_ms() as i64);
        let mut writer = BatchWriter::new(0, &mut out);
        for _ in 0..count {
            writer.push(&self.click(), now_ms, usize::MAX, &mut out);
        }
        writer.finish(producer, &mut out);
        out.into()
    }
}
