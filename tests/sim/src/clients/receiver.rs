//! Receives by long polls, with attempt ids that are repeated on another node, and settles.

use ticketrail_broker::internals;
use ticketrail_proto::v1;

use super::messages::span;
use super::settling::Held;
use super::{Client, DEAD, Told};

pub(super) async fn run(mut client: Client) {
    let mut held = Held::default();
    while !client.stopped() {
        client.pause(1, 100).await;
        let queue = match client.dice.percent(10) {
            true => DEAD,
            false => client.some_queue(),
        };
        let most = client.dice.between(1, 20) as u32;
        client.receive(&mut held, queue, most).await;
        // One that forgets what it holds lets leases end.
        if client.dice.percent(5) {
            held.now.clear();
        }
        client.settle(&mut held).await;
    }
}

impl Client {
    async fn receive(&mut self, held: &mut Held, queue: &str, max_messages: u32) {
        self.made += 1;
        let request = v1::ReceiveRequest {
            queue: queue.to_owned(),
            max_messages: Some(max_messages),
            wait: Some(span(self.dice.below(400))),
            lease_duration: (self.dice.percent(20)).then(|| span(self.dice.between(200, 5_000))),
            receive_attempt_id: format!("{}-{}", self.id, self.made),
            consumer_name: format!("receiver {}", self.id),
            ..Default::default()
        };
        for _ in 0..3 {
            let again = request.clone();
            let told =
                self.call(|broker, deadline| async move {
                    internals::lease(&broker, again, deadline).await
                })
                .await;
            if let Told::Done((position, deliveries)) = told {
                if let Some(position) = position {
                    self.history.confirmed_entry(position.index);
                }
                self.history.delivered(&deliveries);
                held.now.extend(deliveries);
                return;
            }
            self.pause(1, 100).await;
        }
    }

    /// Takes what there is and acknowledges it all; for the end, when all is to be emptied.
    pub(crate) async fn empty(&mut self, queue: &str) {
        loop {
            let mut held = Held::default();
            self.receive(&mut held, queue, 100).await;
            if held.now.is_empty() {
                return;
            }
            // What is granted alone comes one by one.
            self.acknowledge(held.now).await;
        }
    }
}
