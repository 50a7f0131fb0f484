//! Connections to the nodes of other shards: questions of the broker, and tunnels of the gateway.

use std::collections::BTreeMap;
use std::io;
use std::sync::{Mutex, PoisonError};

use futures::future::BoxFuture;
use ticketrail_gateway::cluster::Tunnel;
use ticketrail_proto::error::{Problem, Reason};
use ticketrail_proto::peer::peer_service_client::PeerServiceClient;
use ticketrail_proto::peer::{AskShardRequest, AskShardResponse};

use super::Peers;
use super::ask::problem_in;
use super::channel::PeerChannel;
use super::dial::Dialer;
use super::wire::{self, Kind};
use crate::limits;

/// More than the members of any shard, so only addresses that are out of use fill it.
const CLIENTS_MAX: usize = 64;

/// The channels that were used lately, by peer address.
#[derive(Default)]
pub(super) struct ShardClients(Mutex<BTreeMap<String, PeerServiceClient<PeerChannel>>>);

impl ShardClients {
    pub(super) fn ask(
        &self,
        peers: &Peers,
        address: &str,
        request: AskShardRequest,
    ) -> BoxFuture<'static, Result<AskShardResponse, Problem>> {
        let client = self.client(peers, address);
        Box::pin(async move {
            let mut client = client.map_err(|why| Problem::new(Reason::InvalidField, why))?;
            match client.ask_shard(request).await {
                Ok(answer) => Ok(answer.into_inner()),
                Err(status)
                    if status.code() != tonic::Code::Unimplemented
                        && status.details().is_empty() =>
                {
                    Err(Problem::new(Reason::NoLeader, status.message()))
                }
                Err(status) => Err(problem_in(&status)),
            }
        })
    }

    fn client(
        &self,
        peers: &Peers,
        address: &str,
    ) -> Result<PeerServiceClient<PeerChannel>, String> {
        let mut all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(client) = all.get(address) {
            return Ok(client.clone());
        }
        if all.len() >= CLIENTS_MAX {
            all.clear();
        }
        let dialer = Dialer::new(address, peers.encryption().clone());
        // Without pings, a channel would outlast a machine that has vanished.
        let endpoint = (dialer.endpoint()?)
            .http2_keep_alive_interval(limits::PEER_KEEPALIVE)
            .keep_alive_timeout(limits::PEER_KEEPALIVE);
        let client = PeerServiceClient::new(dialer.channel(&endpoint))
            .max_decoding_message_size(limits::PEER_MESSAGE_BYTES_MAX);
        all.insert(address.to_owned(), client.clone());
        Ok(client)
    }
}

impl Peers {
    /// The caller bounds the time.
    pub(crate) async fn dial_tunnel(&self, address: &str) -> io::Result<Box<dyn Tunnel>> {
        let dialer = Dialer::new(address, self.encryption().clone());
        Ok(Box::new(wire::dial(&dialer, Kind::Tunnel).await?))
    }
}
