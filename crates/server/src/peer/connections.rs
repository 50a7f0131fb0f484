//! The client and server sides of `ReportConnections`, with which a node asks the other nodes for their client connections.

use std::collections::BTreeMap;

use futures::future::join_all;
use ticketrail_core::NodeId;
use ticketrail_proto::error::Problem;
use ticketrail_proto::peer::{
    ConnectionQuery, ConnectionReport, ReportConnectionsRequest, ReportConnectionsResponse,
};
use tokio::time::{Instant, timeout_at};

use super::{PeerEndpoint, Peers};

impl Peers {
    /// The reports of the other members that know the call, and answer by `until`.
    pub(crate) async fn connection_reports(
        &self,
        query: &ConnectionQuery,
        until: Instant,
    ) -> BTreeMap<NodeId, ConnectionReport> {
        let ask = |node: NodeId| async move {
            let report = timeout_at(until, self.connection_report(node, query)).await;
            report.ok().flatten().map(|report| (node, report))
        };
        let reports = join_all(self.others().into_iter().map(ask)).await;
        reports.into_iter().flatten().collect()
    }

    /// A failure does not start the peer's backoff, since that would also delay Raft's votes.
    async fn connection_report(
        &self,
        node: NodeId,
        query: &ConnectionQuery,
    ) -> Option<ConnectionReport> {
        let mut client = self.client(node)?;
        let request = ReportConnectionsRequest {
            header: Some(self.me().header_to(node)),
            query: Some(query.clone()),
        };
        let answer = client.report_connections(request).await.ok()?.into_inner();
        self.check_answer(node, answer.header.as_ref(), 0).ok()?;
        answer.report
    }
}

impl PeerEndpoint {
    /// Reports the client connections of this node.
    pub(super) fn client_connections(
        &self,
        request: ReportConnectionsRequest,
    ) -> Result<ReportConnectionsResponse, Problem> {
        let sender = self.check(request.header.as_ref(), 0)?.node;
        let query = request.query.unwrap_or_default();
        Ok(ReportConnectionsResponse {
            header: Some(self.peers.me().header_to(sender)),
            report: Some(self.gateway.connection_report(&query)),
        })
    }
}
