//! Pipelines frames without a producer. The log must store each connection's frames in order, once, and without a gap.

use ticketrail_broker::Problem;
use ticketrail_broker::internals::Pipeline;
use tokio::time::{Instant, sleep_until, timeout_at};

use super::{Client, Connection, JOBS, NAMESPACE};
use crate::names;

pub(super) async fn run(client: &mut Client) {
    while !client.stopped() {
        client.connect(Connection::publish).await;
        // A long queue slows the naive model down.
        client
            .call(|broker, by| async move {
                broker
                    .purge_queue(names::name(NAMESPACE, JOBS), false, by)
                    .await
            })
            .await;
    }
}

impl Connection {
    async fn publish(mut self) -> Result<(), Problem> {
        let mut pipeline = Pipeline::open(&self.broker, NAMESPACE, None).await?;
        let mut previous = None;
        loop {
            let message = self.message(JOBS);
            if let Some(previous) = previous.replace(message.encoded().clone()) {
                self.history
                    .publish_follows(message.encoded().clone(), previous);
            }
            pipeline.send(self.messages, vec![message]);
            let next_at = Instant::now() + self.gap();
            while let Ok(Some(confirm)) = timeout_at(next_at, pipeline.next()).await {
                self.history.confirmed_entry(confirm?.position.index);
                self.history.count(|counts| counts.chained += 1);
            }
            sleep_until(next_at).await;
        }
    }
}
