//! The keys that wait.

use prost::Message as _;
use ticketrail_broker::limits::{
    ANSWER_BYTES_MAX, ANSWER_SPARE_BYTES, LISTED_KEYS_DEFAULT, LISTED_KEYS_MAX,
};
use ticketrail_broker::{Broker, KeyOrder, KeyQuery, ListedKey, check};
use ticketrail_core::limits::KEY_BYTES_MAX;
use ticketrail_core::{QueueId, State};
use ticketrail_gateway::Gateway;
use ticketrail_proto::error::Problem;
use ticketrail_proto::v1;
use tokio::time::Instant;
use tonic::{Request, Response};

use crate::call::{AnswerShare, admitted};
use crate::convert::{self, Checked};
use crate::limits;
use crate::services::peek::peeked_to_proto;

pub(super) async fn list(
    gateway: &Gateway,
    request: Request<v1::ListKeysRequest>,
) -> Checked<Response<v1::ListKeysResponse>> {
    let (request, deadline, broker) = admitted(gateway, request)?;
    let queue = check::queue_or_group(&request.namespace, &request.queue, &request.group)?;
    let listed = broker.list_keys(&request.namespace, &queue, query(&request)?, deadline);
    let listed = listed.await?;
    let _from_disk = broker.admission().answer_from_disk(deadline).await?;
    let mut share = broker.admission().answer(deadline).await?;
    let (mut keys, mut bytes) = (Vec::new(), ANSWER_SPARE_BYTES);
    for key in listed.keys {
        let Some(key) = read(&broker, listed.queue, key, deadline).await? else {
            continue;
        };
        let more = key.encoded_len() + limits::FIELD_BYTES;
        if bytes + more > ANSWER_BYTES_MAX {
            break;
        }
        bytes += more;
        keys.push(key);
    }
    share.shrink_to(bytes);
    let total = listed.total;
    Ok(AnswerShare::with(
        v1::ListKeysResponse { keys, total },
        Some(share),
    ))
}

fn query(request: &v1::ListKeysRequest) -> Checked<KeyQuery<'_>> {
    let keys_max = request.max_keys.unwrap_or(LISTED_KEYS_DEFAULT);
    if !(1..=LISTED_KEYS_MAX).contains(&keys_max) {
        let must = format!("1..{LISTED_KEYS_MAX}, it is {keys_max}");
        return Err(Problem::invalid_field("max_keys", must));
    }
    let order = match v1::KeyOrder::try_from(request.order) {
        Ok(v1::KeyOrder::Unspecified | v1::KeyOrder::LongestWait) => KeyOrder::LongestWait,
        Ok(v1::KeyOrder::MostMessages) => KeyOrder::MostMessages,
        Err(_) => {
            let must = format!("LONGEST_WAIT or MOST_MESSAGES, it is {}", request.order);
            return Err(Problem::invalid_field("order", must));
        }
    };
    check::at_most(request.key.len(), KEY_BYTES_MAX, "key")?;
    Ok(KeyQuery {
        key: &request.key,
        held_only: request.held_only,
        order,
        keys_max: keys_max as usize,
    })
}

/// A key with its text and its head; none if the head has left the queue meanwhile.
async fn read(
    broker: &Broker,
    queue: QueueId,
    key: ListedKey,
    deadline: Instant,
) -> Checked<Option<v1::WaitingKey>> {
    let Some(head) = broker.peeked_message(queue, key.head, deadline).await? else {
        return Ok(None);
    };
    let lease_now = broker.replica().with_state(State::lease_now);
    let mut head = peeked_to_proto(head, lease_now)?;
    let message = head.message.get_or_insert_default();
    message.body = bytes::Bytes::new();
    let properties = message.properties.as_ref();
    Ok(Some(v1::WaitingKey {
        key: properties
            .map(|given| given.group_key.clone())
            .unwrap_or_default(),
        waiting: key.waiting,
        since: key.since.map(convert::timestamp),
        head: Some(head),
    }))
}
