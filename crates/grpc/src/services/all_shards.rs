//! Calls with `all_namespaces` in a cluster with several shards. The node that the client has reached asks the other shards.

use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use prost::Message;
use ticketrail_broker::limits::{ANSWER_BYTES_MAX, ANSWER_SPARE_BYTES};
use ticketrail_core::shard::ShardId;
use ticketrail_gateway::Gateway;
use ticketrail_gateway::listen::Connection;
use ticketrail_proto::v1;
use tokio::time::timeout;
use tonic::codegen::http::HeaderMap;
use tonic::{Request, Response, Status};

use super::Answer;
use crate::call::connection_of;
use crate::call::relay::ask;
use crate::convert::{Checked, bad_token};

/// The consumers of a shard that takes longer are left out.
const CONSUMERS_WAIT_MAX: Duration = Duration::from_secs(3);

/// What it takes to repeat a client's call at the other shards.
pub(super) struct AllShards<'a> {
    gateway: &'a Gateway,
    connection: Arc<Connection>,
    headers: HeaderMap,
}

impl<'a> AllShards<'a> {
    /// `None` if the call is only for this shard, as one from another shard or from the admin socket is.
    pub(super) fn of<T>(gateway: &'a Gateway, request: &Request<T>, all: bool) -> Option<Self> {
        let connection = connection_of(request).ok()?;
        let is_client = connection.from.is_some() && !connection.is_relayed();
        (all && is_client && gateway.has_shards()).then(|| Self {
            gateway,
            connection: Arc::clone(connection),
            headers: request.metadata().clone().into_headers(),
        })
    }

    /// Searches one shard after the other. A page token begins with the number of its shard.
    pub(super) async fn search<F>(
        &self,
        mut request: Request<v1::SearchMessagesRequest>,
        here: impl FnOnce(Request<v1::SearchMessagesRequest>) -> F,
    ) -> Answer<v1::SearchMessagesResponse>
    where
        F: Future<Output = Checked<Response<v1::SearchMessagesResponse>>>,
    {
        let token = std::mem::take(&mut request.get_mut().page_token);
        let (from, token) = match token.split_once('/') {
            Some((shard, rest)) => (ShardId(shard.parse().map_err(|_| bad_token())?), rest),
            None => (ShardId::MAIN, token.as_str()),
        };
        let mut left = self.ids().filter(|it| *it >= from);
        // The shard of the token may have been removed.
        let Some(shard) = left.next() else {
            return Ok(Response::new(v1::SearchMessagesResponse::default()));
        };
        if shard == from {
            request.get_mut().page_token = token.to_owned();
        }
        let mut answer = match shard == self.gateway.own_shard() {
            true => here(request).await?,
            false => {
                let asked = self.ask(shard, "MessageService/SearchMessages", request.get_ref());
                Response::new(asked.await?)
            }
        };
        let token = &mut answer.get_mut().next_page_token;
        let next = (!token.is_empty()).then_some(shard).or_else(|| left.next());
        *token = next.map_or_else(String::new, |it| format!("{}/{token}", it.0));
        Ok(answer)
    }

    /// Adds the consumers of the other shards. A shard that does not answer, or does not fit, makes the list `truncated`.
    pub(super) async fn add_consumers(
        &self,
        request: &v1::ListConsumersRequest,
        all: &mut v1::ListConsumersResponse,
    ) {
        let others = self.ids().filter(|it| *it != self.gateway.own_shard());
        let asked = others.map(|shard| self.ask(shard, "ConsumerService/ListConsumers", request));
        let answers = join_all(asked.map(|it| timeout(CONSUMERS_WAIT_MAX, it))).await;
        for part in answers.into_iter().map(|it| it.ok().and_then(Result::ok)) {
            let room = (ANSWER_BYTES_MAX - ANSWER_SPARE_BYTES).saturating_sub(all.encoded_len());
            let fits = |part: &v1::ListConsumersResponse| part.encoded_len() <= room;
            let Some(part) = part.filter(fits) else {
                all.truncated = true;
                continue;
            };
            all.queues.extend(part.queues);
            // Node ids count within a shard, so these would be taken for nodes of this one.
            all.truncated |= part.truncated || !part.unanswered_node_ids.is_empty();
            let known = [all.known_since, part.known_since].into_iter().flatten();
            all.known_since = known.max_by_key(|it| (it.seconds, it.nanos));
        }
    }

    fn ids(&self) -> impl Iterator<Item = ShardId> + use<> {
        self.gateway.shards().into_iter().map(|it| it.id)
    }

    async fn ask<A: Message + Default>(
        &self,
        shard: ShardId,
        method: &str,
        request: &impl Message,
    ) -> Result<A, Status> {
        let call = (method, self.headers.clone());
        ask(self.gateway, &self.connection, shard, call, request).await
    }
}
