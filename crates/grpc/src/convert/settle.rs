use bytes::Bytes;
use ticketrail_broker::delivery_ids::{Answer, Exception, Named};
use ticketrail_proto::error::Problem;
use ticketrail_proto::public::{self, commit_position, settle_outcome};
use ticketrail_proto::v1;

/// Converts the broker's answer to a client's settlements into a response frame.
pub(crate) fn settled(answer: Answer) -> v1::ConsumeSettled {
    let exception = |exception: Exception| {
        let (first_delivery_id, last_delivery_id, receipt) = ids_or_receipt(exception.named);
        v1::SettleException {
            settlement: exception.settlement,
            first_delivery_id,
            last_delivery_id,
            outcome: settle_outcome(exception.status) as i32,
            receipt,
            refusal: exception.problem.map(Problem::into_refusal),
        }
    };
    let fate = |(named, fate)| {
        let (first_delivery_id, last_delivery_id, receipt) = ids_or_receipt(named);
        v1::DeliveryFate {
            first_delivery_id,
            last_delivery_id,
            receipt,
            fate: Some(public::fate(fate)),
        }
    };
    v1::ConsumeSettled {
        through_settlement: answer.through_settlement,
        exceptions: answer.exceptions.into_iter().map(exception).collect(),
        position: answer.position.map(commit_position),
        fates: answer.fates.into_iter().map(fate).collect(),
    }
}

fn ids_or_receipt(named: Named) -> (u64, u64, Bytes) {
    match named {
        Named::Ids(first, last) => (first, last, Bytes::new()),
        Named::Receipt(receipt) => (0, 0, receipt),
    }
}
