//! Divides a `Settle` whose receipts are from several shards. The call has come to the shard of its first receipt.

use std::collections::BTreeMap;
use std::sync::Arc;

use futures::future::join_all;
use ticketrail_broker::limits::SETTLE_ITEMS_MAX;
use ticketrail_core::shard::ShardId;
use ticketrail_gateway::Gateway;
use ticketrail_proto::error::{Problem, reason_of};
use ticketrail_proto::receipt::Receipt;
use ticketrail_proto::v1;
use tonic::{Request, Response, Status};

use super::Answer;
use crate::call::relay::ask;
use crate::call::{admitted, connection_of};

/// Whether it must be divided. One with a namespace or a queue has only one shard, and the admin socket reaches no other.
pub(super) fn is_mixed(request: &Request<v1::SettleRequest>) -> bool {
    let v1::SettleRequest {
        namespace,
        queue,
        items,
    } = request.get_ref();
    namespace.is_empty()
        && queue.is_empty()
        && items.len() <= SETTLE_ITEMS_MAX
        && items
            .windows(2)
            .any(|it| shard_of(&it[0]) != shard_of(&it[1]))
        && connection_of(request).is_ok_and(|it| it.from.is_some())
}

/// Settles the items of this shard, and then those of all others. The position in the answer is that of this one.
pub(super) async fn settle(
    gateway: &Gateway,
    request: Request<v1::SettleRequest>,
) -> Answer<v1::SettleResponse> {
    let connection = Arc::clone(connection_of(&request)?);
    let headers = request.metadata().clone().into_headers();
    let (request, deadline, broker) = admitted(gateway, request)?;
    let (own, others) = divide(gateway, &request.items);
    let part = |places: &[usize]| v1::SettleRequest {
        items: places.iter().map(|it| request.items[*it].clone()).collect(),
        ..v1::SettleRequest::default()
    };
    let mut whole = v1::SettleResponse {
        results: vec![v1::SettleResult::default(); request.items.len()],
        ..v1::SettleResponse::default()
    };
    if !own.is_empty() {
        let answer = broker.settle(&part(&own), deadline).await;
        add(&mut whole, &own, answer.map_err(Status::from))?;
    }
    let asked = others.iter().map(|(shard, places)| {
        let (call, part) = (("ConsumerService/Settle", headers.clone()), part(places));
        let connection = &connection;
        async move { ask(gateway, connection, *shard, call, &part).await }
    });
    for (places, answer) in others.values().zip(join_all(asked).await) {
        add(&mut whole, places, answer)?;
    }
    Ok(Response::new(whole))
}

fn shard_of(item: &v1::SettleItem) -> Option<ShardId> {
    Receipt::queue_in(&item.receipt).map(|queue| ShardId::of_id(queue.0))
}

/// The places of the items for this shard, and for each other one. This one gets those of no shard, and refuses them before any change.
fn divide(
    gateway: &Gateway,
    items: &[v1::SettleItem],
) -> (Vec<usize>, BTreeMap<ShardId, Vec<usize>>) {
    let mut shards = gateway.shards();
    shards.retain(|it| it.cluster_id != gateway.cluster_id);
    let (mut own, mut others) = (Vec::new(), BTreeMap::<_, Vec<_>>::new());
    for (place, item) in items.iter().enumerate() {
        match shard_of(item).filter(|id| shards.iter().any(|it| it.id == *id)) {
            Some(shard) => others.entry(shard).or_default().push(place),
            None => own.push(place),
        }
    }
    (own, others)
}

/// Adds the answer for the items at `places`.
fn add(
    whole: &mut v1::SettleResponse,
    places: &[usize],
    answer: Result<v1::SettleResponse, Status>,
) -> Result<(), Status> {
    let mut part = answer.map_err(|error| renumbered(&error, places).unwrap_or(error))?;
    whole.position = whole.position.or(part.position);
    for ((index, place), result) in (0..).zip(places).zip(part.results) {
        whole.results[*place] = result;
        let fate = part.fates.remove(&index);
        whole.fates.extend(fate.map(|it| (*place as u32, it)));
    }
    Ok(())
}

/// An error about an item of a part, with that item's place in the whole request.
fn renumbered(error: &Status, places: &[usize]) -> Option<Status> {
    let field = error.metadata().get("ticketrail-field")?.to_str().ok()?;
    let (index, rest) = field.strip_prefix("items[")?.split_once(']')?;
    let path = format!("items[{}]{rest}", places.get(index.parse::<usize>().ok()?)?);
    let message = error.message().replace(field, &path);
    let problem = Problem::new(reason_of(error)?, &message);
    Some(problem.field(path, message).into())
}
