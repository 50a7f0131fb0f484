//! A transaction finishes the input and sends the output together, or does nothing.

mod outage;
mod pipeline;

use ticketrail_proto::v1::{
    Delivery, PublishItem, SettleItem, SettleKind, TransactRequest, TransactResponse,
};
use ticketrail_tests::cluster::{Clients, Refused, invites_retry, secs, until, within};

/// Asks to acknowledge the inputs and to publish the outputs, under a new request id.
fn transaction(inputs: &[Delivery], outputs: Vec<PublishItem>) -> TransactRequest {
    let ack = |input: &Delivery| SettleItem {
        receipt: input.receipt.clone(),
        kind: SettleKind::Ack.into(),
        ..SettleItem::default()
    };
    TransactRequest {
        namespace: String::new(),
        settlements: inputs.iter().map(ack).collect(),
        items: outputs,
        request_id: format!("{:x}", rand::random::<u128>()),
    }
}

/// Calls one node after the other, until the outcome is known.
async fn transact(
    nodes: &[Clients],
    request: &TransactRequest,
) -> Result<TransactResponse, Refused> {
    let mut turns = nodes.iter().cycle();
    until("the outcome of a transaction", secs(120), async || {
        let mut node = turns.next().unwrap().transactions.clone();
        match node.transact(within(secs(5), request.clone())).await {
            Ok(answer) => Ok(Ok(answer.into_inner())),
            Err(status) if invites_retry(&status) => Err(Refused::from(&status).to_string()),
            Err(status) => Ok(Err(Refused::from(&status))),
        }
    })
    .await
}
