//! One consumer of a run.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use ticketrail_client::{Consumer, Settling};
use tokio::sync::{mpsc, watch};

use super::counts::Counts;
use super::stamp::Stamps;
use crate::failure::{Failure, Result};
use crate::verbs::receive::is_settled;

pub(super) struct Consuming {
    pub(super) consumer: Consumer,
    pub(super) queue: String,
    /// This consumer's index, from 0.
    pub(super) place: usize,
    pub(super) prefetch: u32,
    pub(super) counts: Arc<Counts>,
    pub(super) stamps: Stamps,
    pub(super) stop: watch::Receiver<bool>,
}

/// An acknowledgement that is under way.
struct Acknowledging {
    at: u64,
    settling: Settling,
}

impl Consuming {
    /// Acknowledges every delivery until the run stops.
    pub(super) async fn run(self) -> Result {
        let (acknowledged, answers) = mpsc::channel(self.prefetch as usize);
        let counts = Arc::clone(&self.counts);
        let counting = count(answers, &counts, self.place);
        let (taken, counted) = tokio::join!(self.take(acknowledged), counting);
        taken.and(counted)
    }

    async fn take(mut self, acknowledged: mpsc::Sender<Acknowledging>) -> Result {
        let (mut consumer, queue, counts) = (self.consumer, self.queue, self.counts);
        let mut stopped = std::pin::pin!(self.stop.wait_for(|stop| *stop));
        loop {
            let delivery = tokio::select! {
                delivery = consumer.next() => delivery,
                _ = &mut stopped => break,
            };
            let Some(delivery) = delivery.transpose()? else {
                break;
            };
            let Some(at) = self.stamps.at(delivery.body()) else {
                let id = delivery.message_id();
                delivery.release();
                // Closing completes the pending settlements. Its error is ignored in favour of the failure below.
                let _ = consumer.close().await;
                return Err(Failure::Refused(format!(
                    "message {id} of queue `{queue}` is not from this run: another client publishes to it"
                )));
            };
            counts.record(&counts.deliver, self.place, at);
            counts.received.fetch_add(1, Relaxed);
            if delivery.delivery_count() > 1 {
                counts.redelivered.fetch_add(1, Relaxed);
            }
            let acknowledging = Acknowledging {
                at: counts.now(),
                settling: delivery.ack(),
            };
            if acknowledged.send(acknowledging).await.is_err() {
                break;
            }
        }
        drop(acknowledged);
        Ok(consumer.close().await?)
    }
}

/// Counts the answers to acknowledgements, in order.
async fn count(
    mut answers: mpsc::Receiver<Acknowledging>,
    counts: &Counts,
    place: usize,
) -> Result {
    while let Some(Acknowledging { at, settling }) = answers.recv().await {
        if is_settled(settling.await?) {
            counts.record(&counts.acknowledge, place, at);
            counts.acknowledged.fetch_add(1, Relaxed);
        } else {
            counts.lost.fetch_add(1, Relaxed);
        }
    }
    Ok(())
}
