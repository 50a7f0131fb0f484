//! Completes a page of namespaces with what the other shards know of theirs.

use std::collections::BTreeSet;
use std::time::Duration;

use futures::future::join_all;
use ticketrail_gateway::Gateway;
use ticketrail_gateway::listen::Connection;
use ticketrail_proto::v1;
use tokio::time::timeout;
use tonic::codegen::http::HeaderMap;

use crate::call::relay::ask;

/// The namespaces of a shard that takes longer keep their bare names.
const WAIT_MAX: Duration = Duration::from_secs(2);

/// Each shard lists the names of all, so the same request gives the same page there.
pub(super) async fn complete(
    gateway: &Gateway,
    connection: &Connection,
    headers: &HeaderMap,
    request: &v1::ListNamespacesRequest,
    page: &mut [v1::Namespace],
) {
    if !gateway.has_shards() || connection.is_relayed() || connection.from.is_none() {
        return;
    }
    let owners = BTreeSet::from_iter(page.iter().filter_map(|it| gateway.other_owner(&it.name)));
    let asked = owners.into_iter().map(|shard| async move {
        let call = ("TopologyService/ListNamespaces", headers.clone());
        let answer = timeout(WAIT_MAX, ask(gateway, connection, shard, call, request)).await;
        let answer: v1::ListNamespacesResponse =
            answer.ok().and_then(Result::ok).unwrap_or_default();
        let is_its_own = move |it: &v1::Namespace| gateway.other_owner(&it.name) == Some(shard);
        answer.namespaces.into_iter().filter(is_its_own)
    });
    for whole in join_all(asked).await.into_iter().flatten() {
        if let Ok(place) = page.binary_search_by(|it| it.name.cmp(&whole.name)) {
            page[place] = whole;
        }
    }
}
