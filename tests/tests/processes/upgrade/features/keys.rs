//! Keys, deduplication ids and transactions, which came with version 3. Their settings are asked for with all others.

use ticketrail_proto::v1::*;
use ticketrail_tests::cluster::Consumer;
use ticketrail_tests::cluster::consumer::open;
use ticketrail_tests::cluster::producer::{batch, item};

use super::Asking;

const SINCE: u32 = 3;

impl Asking {
    pub(super) async fn keys(&mut self) {
        let mut node = self.clients.clone();
        let queue = format!("{} keys", self.name);
        let create = with!(CreateQueueRequest { name: &queue });
        node.topology.create_queue(create).await.unwrap();
        let key = with!(Properties {
            group_key: "customer-12"
        });
        let id = with!(Properties {
            deduplication_id: "invoice-7"
        });
        for (field, properties) in [("group_key", key), ("deduplication_id", id)] {
            let mut last = item(&queue, field);
            last.message.as_mut().unwrap().properties = Some(properties);
            let request = batch(vec![item(&queue, "plain"), last]);
            self.expect(SINCE, field, node.publisher.publish(request).await);
        }
        // What only reads needs no new version.
        let list = with!(ListKeysRequest { queue: &queue });
        self.expect(1, "keys", node.messages.list_keys(list).await);
        // A `key_prefetch` of 1 is what older nodes do.
        for (since, key_prefetch) in [(1, 1_u32), (SINCE, 2)] {
            let request = batch(vec![item(&queue, "plain")]);
            node.publisher.publish(request).await.unwrap();
            let receive = with!(ReceiveRequest {
                queue: &queue,
                key_prefetch: key_prefetch
            });
            self.expect(since, "key_prefetch", node.consumer.receive(receive).await);
        }
        let open = ConsumeOpen {
            key_prefetch: Some(2),
            ..open(&queue)
        };
        self.expect(SINCE, "key_prefetch", Consumer::open(&node, open).await);
    }

    pub(super) async fn transactions(&mut self) {
        let request = with!(TransactRequest {
            items: [item(&self.name, "transacted")]
        });
        let answer = self.clients.transactions.transact(request).await;
        self.expect(SINCE, "transaction", answer);
    }
}
