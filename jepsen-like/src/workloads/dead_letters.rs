//! Messages that are rejected or run out of deliveries, and an operator who redrives them.

use rand::RngExt as _;
use rand::rngs::StdRng;
use ticketrail_checker::history::{Action, Evidence, SettleKind};
use ticketrail_proto::v1::{DeadLetterTarget, QueueSettings, RedriveDeadLettersRequest};

use super::{Load, queue};
use crate::grpc::{Client, rpc, settings};

const QUEUE: &str = "fragile";
const DEAD: &str = "fragile.dead";

pub(super) async fn start(load: &mut Load) {
    load.admin.create_queue(DEAD, settings()).await;
    let settings = QueueSettings {
        max_deliveries: Some(2),
        dead_letter: Some(DeadLetterTarget {
            exchange: String::new(),
            routing_key: Some(DEAD.to_owned()),
        }),
        ..settings()
    };
    load.queue(QUEUE, settings, &[Evidence::Redrive]).await;
    load.producer(|client| queue::produce(client, QUEUE));
    for _ in 0..2 {
        load.consumer(|client| client.poll(QUEUE.into(), 200, failing));
        load.consumer(redrive);
    }
}

fn failing(rng: &mut StdRng) -> Option<SettleKind> {
    match rng.random_range(0..100) {
        0..3 => None,
        3..15 => Some(SettleKind::Reject),
        15..45 => Some(SettleKind::Nack),
        _ => Some(SettleKind::Ack),
    }
}

async fn redrive(mut client: Client) {
    // The rate makes a redrive last long enough to meet faults, and other redrives.
    let request = RedriveDeadLettersRequest {
        queue: DEAD.to_owned(),
        messages_per_second: Some(50.0),
        ..RedriveDeadLettersRequest::default()
    };
    while client.is_running() {
        client.pace(1_000).await;
        let call = rpc!(client, dead_letters.redrive_dead_letters, request);
        client.record(
            &call,
            Action::Redrive {
                queue: QUEUE.to_owned(),
            },
        );
    }
}
