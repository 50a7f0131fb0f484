//! Finds out which connections between nodes use TLS, and whether all could. Contains the client and server sides of `CheckTls`.

use futures::future::join_all;
use ticketrail_core::NodeId;
use ticketrail_gateway::tls::Party;
use ticketrail_proto::error::Problem;
use ticketrail_proto::peer::{CheckTlsRequest, CheckTlsResponse};
use tokio::time::{sleep, timeout};
use tonic::Code;

use super::{PeerEndpoint, Peers};
use crate::limits;

impl Peers {
    /// The members that this node has fallen back to plain connections with, and why.
    pub(crate) fn plain_peers(&self) -> Vec<(NodeId, String)> {
        let dialers = self.dialers().into_iter();
        dialers
            .filter_map(|(node, dialer)| Some((node, dialer.why_plain()?)))
            .collect()
    }

    /// Tries a handshake with every other member. Returns those with which it failed, and why.
    pub(crate) async fn try_tls(&self) -> Vec<(NodeId, String)> {
        let tries = self.dialers().into_iter();
        let tries =
            tries.map(|(node, dialer)| async move { Some((node, dialer.try_tls().await.err()?)) });
        join_all(tries).await.into_iter().flatten().collect()
    }

    /// Tries TLS again with the members that are reached without it. A handshake that succeeds ends the plain connections.
    pub(crate) async fn retry_tls(self) {
        while self.encryption().certificates(Party::Node).is_some() {
            sleep(limits::TLS_TRY_AGAIN).await;
            let dialers = self.dialers();
            let plain = dialers
                .iter()
                .filter(|(_, dialer)| dialer.why_plain().is_some());
            join_all(plain.map(|(_, dialer)| dialer.try_tls())).await;
        }
    }

    /// Why `member` cannot enforce TLS, as a phrase to follow its name ("does not answer ..."); `None` if it can.
    pub(crate) async fn why_not_ready_for_tls(
        &self,
        member: NodeId,
        between_nodes: bool,
    ) -> Option<String> {
        let silent = |why: &str| Some(format!("does not answer ({why}): start it, or remove it"));
        let Some(mut client) = self.client(member) else {
            return silent("its address is not known");
        };
        let request = CheckTlsRequest {
            header: Some(self.me().header_to(member)),
            between_nodes,
        };
        match timeout(limits::CHECK_TLS_WAIT_MAX, client.check_tls(request)).await {
            Ok(Ok(answer)) => Some(answer.into_inner().why_not).filter(|why| !why.is_empty()),
            Ok(Err(status)) if status.code() == Code::Unimplemented => {
                Some("runs a release without TLS: upgrade it, and give it `[tls]`".to_owned())
            }
            Ok(Err(status)) => silent(status.message()),
            Err(_) => silent("no answer in time"),
        }
    }
}

impl PeerEndpoint {
    /// Says whether this node could enforce TLS.
    pub(super) async fn tls_readiness(
        &self,
        request: &CheckTlsRequest,
    ) -> Result<CheckTlsResponse, Problem> {
        let sender = self.check(request.header.as_ref(), 0)?.node;
        let why_not = why_not_ready(&self.peers, request.between_nodes).await;
        Ok(CheckTlsResponse {
            header: Some(self.peers.me().header_to(sender)),
            why_not: why_not.unwrap_or_default(),
        })
    }
}

/// Why this node cannot enforce TLS, as a phrase to follow its name; `None` if it can.
pub(crate) async fn why_not_ready(peers: &Peers, between_nodes: bool) -> Option<String> {
    let encryption = peers.encryption();
    if encryption.certificates(Party::Client).is_none() {
        return Some("has no certificate: give it `[tls]`, and restart it".to_owned());
    }
    if !between_nodes {
        return None;
    }
    if encryption.certificates(Party::Node).is_none() {
        return Some(
            "has `tls.between_nodes = false`: change that, or require TLS only for clients"
                .to_owned(),
        );
    }
    let (member, why) = peers.try_tls().await.into_iter().next()?;
    Some(format!("cannot reach node {member} with TLS ({why})"))
}
