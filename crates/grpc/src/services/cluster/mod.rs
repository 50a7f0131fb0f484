//! `ClusterService`: the members, their status, and backups.

mod members;

use std::sync::Arc;

use futures::TryStreamExt;
use ticketrail_broker::{MembersRequest, Namespace};
use ticketrail_core::{NodeId, TlsPolicy};
use ticketrail_gateway::Gateway;
use ticketrail_gateway::cluster::{MemberChange, check_address};
use ticketrail_proto::error::{Problem, Reason};
use ticketrail_proto::v1::cluster_service_server::ClusterService;
use ticketrail_proto::{SHARD_METADATA, v1};
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Request, Response, Status};

use self::members::Watched;
use super::Answer;
use crate::call::stream::Frames;
use crate::call::{admitted, admitted_locally, connection_of};

/// `ticketrail.v1.ClusterService`.
pub(crate) struct Cluster(pub(crate) Arc<Gateway>);

impl Cluster {
    /// Refuses a call that its sender takes for one about the whole cluster.
    fn check_shard_is_named<T>(&self, request: &Request<T>, what: &str) -> Result<(), Problem> {
        if !self.0.has_shards() || request.metadata().contains_key(SHARD_METADATA) {
            return Ok(());
        }
        let message = format!(
            "this cluster has several shards, each with its own {what}: use `ticketrail` 0.5.0 or later, or name one in the metadata `{SHARD_METADATA}`"
        );
        Err(Problem::new(Reason::ShardNotReady, message))
    }
}

#[tonic::async_trait]
impl ClusterService for Cluster {
    async fn get_cluster(
        &self,
        request: Request<v1::GetClusterRequest>,
    ) -> Answer<v1::GetClusterResponse> {
        let (_, _, broker) = admitted_locally(request)?;
        Ok(Response::new(self.0.cluster_status(broker.caller())?))
    }

    async fn list_caps(
        &self,
        request: Request<v1::ListCapsRequest>,
    ) -> Answer<v1::ListCapsResponse> {
        let (_, deadline, broker) = admitted(&self.0, request)?;
        let listing = self.0.list_caps(broker.caller(), deadline);
        Ok(Response::new(listing.await?))
    }

    async fn list_clients(
        &self,
        request: Request<v1::ListClientsRequest>,
    ) -> Answer<v1::ListClientsResponse> {
        let (_, _, broker) = admitted_locally(request)?;
        Ok(Response::new(self.0.list_clients(broker.caller()).await?))
    }

    async fn close_connection(
        &self,
        request: Request<v1::CloseConnectionRequest>,
    ) -> Answer<v1::CloseConnectionResponse> {
        let (asked, deadline, broker) = admitted(&self.0, request)?;
        let closing = self.0.close_connection(&broker, &asked.address, deadline);
        Ok(Response::new(closing.await?))
    }

    type WatchClusterStream = Watched;

    async fn watch_cluster(&self, request: Request<v1::WatchClusterRequest>) -> Answer<Watched> {
        Ok(Response::new(self.watch(request)?))
    }

    async fn add_node(&self, request: Request<v1::AddNodeRequest>) -> Answer<v1::AddNodeResponse> {
        let asked = request.get_ref().clone();
        let node = NodeId(asked.node_id);
        let add = MemberChange::add(node, asked.client_address, asked.peer_address);
        let answer = self.change(request, add).await?;
        Ok(Response::new(v1::AddNodeResponse {
            unchanged: answer.unchanged,
            warnings: answer.warnings,
        }))
    }

    async fn promote_node(
        &self,
        request: Request<v1::PromoteNodeRequest>,
    ) -> Answer<v1::PromoteNodeResponse> {
        let promote = MembersRequest::Promote(NodeId(request.get_ref().node_id));
        let answer = self.change(request, MemberChange::Other(promote)).await?;
        Ok(Response::new(v1::PromoteNodeResponse {
            unchanged: answer.unchanged,
            warnings: answer.warnings,
        }))
    }

    async fn demote_node(
        &self,
        request: Request<v1::DemoteNodeRequest>,
    ) -> Answer<v1::DemoteNodeResponse> {
        let demote = MembersRequest::Demote(NodeId(request.get_ref().node_id));
        let answer = self.change(request, MemberChange::Other(demote)).await?;
        Ok(Response::new(v1::DemoteNodeResponse {
            unchanged: answer.unchanged,
            warnings: answer.warnings,
        }))
    }

    async fn remove_node(
        &self,
        request: Request<v1::RemoveNodeRequest>,
    ) -> Answer<v1::RemoveNodeResponse> {
        let remove = MembersRequest::Remove(NodeId(request.get_ref().node_id));
        let answer = self.change(request, MemberChange::Other(remove)).await?;
        Ok(Response::new(v1::RemoveNodeResponse {
            unchanged: answer.unchanged,
            warnings: answer.warnings,
        }))
    }

    async fn transfer_leadership(
        &self,
        request: Request<v1::TransferLeadershipRequest>,
    ) -> Answer<v1::TransferLeadershipResponse> {
        let to = NodeId(request.get_ref().node_id);
        let transfer = MembersRequest::Transfer(Some(to).filter(|to| to.0 > 0));
        let answer = self.change(request, MemberChange::Other(transfer)).await?;
        Ok(Response::new(v1::TransferLeadershipResponse {
            leader_node_id: answer.leader.map_or(0, |leader| leader.0),
            unchanged: answer.unchanged,
        }))
    }

    async fn enable_archive(
        &self,
        request: Request<v1::EnableArchiveRequest>,
    ) -> Answer<v1::EnableArchiveResponse> {
        self.check_shard_is_named(&request, "part of the archive")?;
        let (asked, deadline, broker) = admitted(&self.0, request)?;
        Ok(Response::new(
            self.0.enable_archive(&broker, &asked, deadline).await?,
        ))
    }

    async fn disable_archive(
        &self,
        request: Request<v1::DisableArchiveRequest>,
    ) -> Answer<v1::DisableArchiveResponse> {
        self.check_shard_is_named(&request, "part of the archive")?;
        let (_, deadline, broker) = admitted(&self.0, request)?;
        let unchanged = !broker.disable_archive(deadline).await?;
        Ok(Response::new(v1::DisableArchiveResponse { unchanged }))
    }

    async fn verify_archive(
        &self,
        request: Request<v1::VerifyArchiveRequest>,
    ) -> Answer<v1::VerifyArchiveResponse> {
        let (asked, deadline, broker) = admitted(&self.0, request)?;
        Ok(Response::new(
            broker.verify_archive(&asked, deadline).await?,
        ))
    }

    async fn create_shard(
        &self,
        request: Request<v1::CreateShardRequest>,
    ) -> Answer<v1::CreateShardResponse> {
        let (asked, deadline, broker) = admitted(&self.0, request)?;
        check_address("peer_address", &asked.peer_address)?;
        let created = broker.create_shard(&asked.name, &asked.peer_address, deadline);
        Ok(Response::new(created.await?))
    }

    async fn remove_shard(
        &self,
        request: Request<v1::RemoveShardRequest>,
    ) -> Answer<v1::RemoveShardResponse> {
        let (asked, deadline, broker) = admitted(&self.0, request)?;
        broker
            .remove_shard(&asked.name, asked.lost, deadline)
            .await?;
        Ok(Response::new(v1::RemoveShardResponse {}))
    }

    async fn list_shards(
        &self,
        request: Request<v1::ListShardsRequest>,
    ) -> Answer<v1::ListShardsResponse> {
        let (_, deadline, broker) = admitted_locally(request)?;
        let shards = broker.shards(deadline).await;
        Ok(Response::new(v1::ListShardsResponse { shards }))
    }

    async fn place_namespace(
        &self,
        request: Request<v1::PlaceNamespaceRequest>,
    ) -> Answer<v1::PlaceNamespaceResponse> {
        let (asked, deadline, broker) = admitted(&self.0, request)?;
        let name = Namespace::to_create(&asked.name)?;
        let already_existed = !broker.place_namespace(name, &asked.shard, deadline).await?;
        Ok(Response::new(v1::PlaceNamespaceResponse {
            already_existed,
        }))
    }

    async fn set_tls_policy(
        &self,
        request: Request<v1::SetTlsPolicyRequest>,
    ) -> Answer<v1::SetTlsPolicyResponse> {
        let policy = match request.get_ref().policy() {
            v1::TlsPolicy::AllowPlain => TlsPolicy::AllowPlain,
            v1::TlsPolicy::RequireForClients => TlsPolicy::RequireForClients,
            v1::TlsPolicy::Require => TlsPolicy::Require,
            v1::TlsPolicy::Unspecified => {
                let must =
                    "TLS_POLICY_ALLOW_PLAIN, TLS_POLICY_REQUIRE_FOR_CLIENTS or TLS_POLICY_REQUIRE";
                return Err(Problem::invalid_field("policy", must).into());
            }
        };
        let connection = Arc::clone(connection_of(&request)?);
        let (_, deadline, broker) = admitted(&self.0, request)?;
        let changed = self
            .0
            .set_tls_policy(&broker, &connection, policy, deadline)
            .await?;
        Ok(Response::new(v1::SetTlsPolicyResponse {
            unchanged: !changed,
        }))
    }

    type BackupStream = Frames<v1::BackupResponse>;

    async fn backup(&self, request: Request<v1::BackupRequest>) -> Answer<Self::BackupStream> {
        self.check_shard_is_named(&request, "part of a backup")?;
        let (_, deadline, broker) = admitted_locally(request)?;
        let frames = ReceiverStream::new(self.0.backup(broker, deadline).await?);
        Ok(Response::new(Box::pin(frames.map_err(Status::from))))
    }
}
