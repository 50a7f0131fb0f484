//! The client and server sides of `ReportPort`, with which a node asks another whether and where it serves a protocol.

use ticketrail_core::NodeId;
use ticketrail_gateway::cluster::{ClientKey, PortAddress, PortReport};
use ticketrail_proto::error::Problem;
use ticketrail_proto::peer::{ReportPortRequest, ReportPortResponse};
use tonic::Code;

use super::{PeerEndpoint, Peers};

impl Peers {
    /// Asks one peer for its port. A failure does not start the peer's backoff, since that would also delay Raft's votes.
    pub(crate) async fn port_report(
        &self,
        node: NodeId,
        protocol: &str,
        client: Option<ClientKey>,
    ) -> Option<PortReport> {
        let request = ReportPortRequest {
            header: Some(self.me().header_to(node)),
            protocol: protocol.to_owned(),
            client_key: client.map(|client| client.0),
        };
        let answer = match self.client(node)?.report_port(request).await {
            Ok(answer) => answer.into_inner(),
            Err(status) => return (status.code() == Code::Unimplemented).then(PortReport::default),
        };
        self.check_answer(node, answer.header.as_ref(), 0).ok()?;
        let advertise = answer.advertise;
        Some(PortReport {
            port: answer
                .listen
                .map(|listen| PortAddress { listen, advertise }),
            serving: answer.serving,
            healthy: answer.serving && !answer.unhealthy,
            client_arrived: answer.client_arrived,
        })
    }
}

impl PeerEndpoint {
    /// Reports a port of this node.
    pub(super) fn port(&self, request: &ReportPortRequest) -> Result<ReportPortResponse, Problem> {
        let sender = self.check(request.header.as_ref(), 0)?.node;
        let client = request.client_key.map(ClientKey);
        let report = self.gateway.port_report(&request.protocol, client);
        let (listen, advertise) = report
            .port
            .map(|port| (port.listen, port.advertise))
            .unzip();
        Ok(ReportPortResponse {
            header: Some(self.peers.me().header_to(sender)),
            listen,
            advertise: advertise.flatten(),
            serving: report.serving,
            client_arrived: report.client_arrived,
            unhealthy: !report.healthy,
        })
    }
}
