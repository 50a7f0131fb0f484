//! Connectivity checks: to a peer, back from it, and to whichever process is at an address.

use ticketrail_broker::{Forward, Link, Urgency};
use ticketrail_core::{BootId, DiskId, NodeId};
use ticketrail_proto::peer::peer_service_client::PeerServiceClient;
use ticketrail_proto::peer::{HelloRequest, HelloResponse};
use tokio::time::timeout;

use super::Peers;
use super::ask::disk_from;
use super::channel::PeerChannel;
use super::pipeline::describe;
use crate::limits;

const UNKNOWN: &str = "its address is not known";
const LATE: &str = "no answer in time";

/// The process that answers at an address.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Occupant {
    /// Identifies the current run of the process; it changes at every restart.
    pub(crate) boot: BootId,
    /// The process's disk id. A copy of its data folder has the same id.
    pub(crate) disk: DiskId,
}

impl Peers {
    /// See [`Link::reach`]. Tries both connections that calls need: gRPC for reads, and the pipeline for commands.
    pub(super) async fn try_ways_to(&self, target: NodeId) -> Result<u64, String> {
        let before = self.forwards_answered(target).ok_or(UNKNOWN)?;
        let client = self.client(target).ok_or(UNKNOWN)?;
        // No node leads in term 0, so a peer of any release answers without proposing anything.
        let nothing = Forward {
            term: 0,
            commands: Vec::new(),
            urgency: Urgency::WithOthers,
        };
        let forwarded = self.forward(target, nothing);
        let (answer, _) = tokio::join!(self.probe(client, target, false), forwarded);
        let overdue_entries = answer?.overdue_entries;
        // An answer to any forwarded request counts as success, because under load this probe is queued behind many others.
        match self.forwards_answered(target) == Some(before) {
            true => Err("commands that are sent there get no answer".to_owned()),
            false => Ok(overdue_entries),
        }
    }

    /// Asks `member` to connect back to this node, and returns why that failed. `None` if it worked, or if `member` did not answer.
    pub(crate) async fn why_no_way_from(&self, member: NodeId) -> Option<String> {
        let answer = self.probe(self.client(member)?, member, true).await.ok()?;
        Some(answer.why_no_way_back).filter(|why| !why.is_empty())
    }

    /// The answering half of `why_no_way_from`: why this node cannot reach `sender`; empty if it can.
    pub(super) async fn why_no_way_to(&self, sender: NodeId) -> String {
        match timeout(limits::WAY_BACK_WAIT_MAX, self.try_ways_to(sender)).await {
            Ok(tried) => tried.err().unwrap_or_default(),
            Err(_) => LATE.to_owned(),
        }
    }

    pub(crate) fn as_occupant(&self) -> Occupant {
        Occupant {
            boot: self.me().boot,
            disk: self.disk(),
        }
    }

    /// Returns the process that answers at `address` as `node` of this cluster. It may be this process.
    pub(crate) async fn occupant(&self, node: NodeId, address: &str) -> Result<Occupant, String> {
        let client = self.client_at(address)?;
        let answer = self.probe(client, node, false).await?;
        Ok(Occupant {
            boot: BootId(answer.header.map_or(0, |header| header.boot_id)),
            disk: disk_from(&answer.disk_id).ok_or("it did not say its disk")?,
        })
    }

    /// Sends a hello without recording contact with the member, since a copy of the member may answer.
    async fn probe(
        &self,
        mut client: PeerServiceClient<PeerChannel>,
        target: NodeId,
        try_way_back: bool,
    ) -> Result<HelloResponse, String> {
        let request = HelloRequest {
            try_way_back,
            ..self.hello_request(target)
        };
        let answer = timeout(limits::HELLO_WAIT_MAX, client.hello(request)).await;
        let answer = answer.map_err(|_| LATE)?;
        Ok(answer.map_err(|status| describe(&status))?.into_inner())
    }
}
