//! Finds out whether all members can read an archive that is about to be enabled. Contains both sides of `CheckArchive`.

use futures::future::join_all;
use ticketrail_core::NodeId;
use ticketrail_proto::error::Problem;
use ticketrail_proto::peer::{CheckArchiveRequest, CheckArchiveResponse};

use super::{PeerEndpoint, Peers};

impl Peers {
    /// The other members that cannot, each with the reason.
    pub(crate) async fn check_archive(&self, url: &str, id: u64) -> Vec<(NodeId, String)> {
        let ask = |node: NodeId| async move {
            let silent =
                "it does not answer; all members must be up to enable an archive".to_owned();
            let failure = self.archive_failure(node, url, id).await.unwrap_or(silent);
            (!failure.is_empty()).then_some((node, failure))
        };
        join_all(self.others().into_iter().map(ask))
            .await
            .into_iter()
            .flatten()
            .collect()
    }

    async fn archive_failure(&self, node: NodeId, url: &str, id: u64) -> Option<String> {
        let request = CheckArchiveRequest {
            header: Some(self.me().header_to(node)),
            url: url.to_owned(),
            id,
        };
        let answer = self
            .client(node)?
            .check_archive(request)
            .await
            .ok()?
            .into_inner();
        self.check_answer(node, answer.header.as_ref(), 0).ok()?;
        Some(answer.failure)
    }
}

impl PeerEndpoint {
    pub(super) async fn archive_readiness(
        &self,
        request: &CheckArchiveRequest,
    ) -> Result<CheckArchiveResponse, Problem> {
        let sender = self.check(request.header.as_ref(), 0)?.node;
        let checked = self.broker.check_archive(&request.url, request.id).await;
        Ok(CheckArchiveResponse {
            header: Some(self.peers.me().header_to(sender)),
            failure: checked.err().unwrap_or_default(),
        })
    }
}
