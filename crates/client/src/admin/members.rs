//! The cluster's members, and membership changes. Any node accepts them. Each change except a leadership transfer is retried
//! until it is answered: a change that is already done returns OK. Also the cluster's caps, and the client connections of a node.

use ticketrail_api::v1;

use crate::client::Client;
use crate::client::call::Repeat;
use crate::error::Result;

impl Client {
    /// The caps that all namespaces share: how much of each is used, and who holds the most. It needs the permission `admin`.
    ///
    /// # Errors
    ///
    /// `NOT_YET` if the nodes run a release before 0.5.0; and the errors common to all calls: see [`Error`](crate::Error).
    pub async fn caps(&self) -> Result<v1::ListCapsResponse> {
        self.call_newer("listing the caps", Repeat::Always, v1::ListCapsRequest {})
            .await
    }

    /// The clients of one node: who is connected, and what each consumes.
    ///
    /// # Errors
    ///
    /// The errors common to all calls: see [`Error`](crate::Error).
    pub async fn clients(&self) -> Result<v1::ListClientsResponse> {
        self.call(Repeat::Always, v1::ListClientsRequest {}).await
    }

    /// Closes one node's connections from `address`, which is `host:port` as [`clients`](Self::clients) shows it. The response lists
    /// them, and is empty if the node has none. Only the node that answers closes any, so use a client with that node as its only
    /// endpoint. The other client may connect again: to keep it out, revoke its login.
    ///
    /// # Errors
    ///
    /// `INVALID_FIELD`; `NOT_YET` if the node runs a release before 0.5.0; and the errors common to all calls: see [`Error`](crate::Error).
    /// The call is not retried if its outcome is unknown.
    pub async fn close_connection(
        &self,
        address: impl Into<String>,
    ) -> Result<v1::CloseConnectionResponse> {
        let request = v1::CloseConnectionRequest {
            address: address.into(),
        };
        self.call_newer("closing a connection", Repeat::IfNothingDone, request)
            .await
    }

    /// Adds a running node with an empty disk to the cluster as a learner, or updates the addresses of an existing member.
    ///
    /// # Errors
    ///
    /// `NODE_ID_USED`, `NODE_UNREACHABLE`, `CHANGE_IN_PROGRESS`, `TOO_MANY_NODES`; and the errors common to all calls: see [`Error`](crate::Error).
    pub async fn add_node(
        &self,
        node_id: u64,
        client_address: impl Into<String>,
        peer_address: impl Into<String>,
    ) -> Result<v1::AddNodeResponse> {
        let request = v1::AddNodeRequest {
            node_id,
            client_address: client_address.into(),
            peer_address: peer_address.into(),
        };
        self.call(Repeat::Always, request).await
    }

    /// Makes a learner a voter.
    ///
    /// # Errors
    ///
    /// `NODE_NOT_FOUND`, `NODE_LAGS`, `NODE_UNREACHABLE`, `NO_MAJORITY`, `CHANGE_IN_PROGRESS`;
    /// and the errors common to all calls: see [`Error`](crate::Error).
    pub async fn promote_node(&self, node_id: u64) -> Result<v1::PromoteNodeResponse> {
        let request = v1::PromoteNodeRequest { node_id };
        self.call(Repeat::Always, request).await
    }

    /// Makes a voter a learner.
    ///
    /// # Errors
    ///
    /// `NODE_NOT_FOUND`, `NO_MAJORITY`, `CHANGE_IN_PROGRESS`; and the errors common to all calls: see [`Error`](crate::Error).
    pub async fn demote_node(&self, node_id: u64) -> Result<v1::DemoteNodeResponse> {
        let request = v1::DemoteNodeRequest { node_id };
        self.call(Repeat::Always, request).await
    }

    /// Permanently removes a node from the cluster, whether or not it is running.
    ///
    /// # Errors
    ///
    /// `NODE_NOT_FOUND`, `NO_MAJORITY`, `CHANGE_IN_PROGRESS`; and the errors common to all calls: see [`Error`](crate::Error).
    pub async fn remove_node(&self, node_id: u64) -> Result<v1::RemoveNodeResponse> {
        let request = v1::RemoveNodeRequest { node_id };
        self.call(Repeat::Always, request).await
    }

    /// Makes a voter the leader. Id 0 chooses the other voter with the most complete log.
    ///
    /// # Errors
    ///
    /// `NODE_NOT_FOUND`, `NOT_A_VOTER`, `NODE_LAGS`, `TRANSFER_FAILED`; and the errors common to all calls: see [`Error`](crate::Error).
    /// The call is not retried if its outcome is unknown.
    pub async fn transfer_leadership(
        &self,
        node_id: u64,
    ) -> Result<v1::TransferLeadershipResponse> {
        let request = v1::TransferLeadershipRequest { node_id };
        self.call(Repeat::IfNothingDone, request).await
    }

    /// Sets whether the nodes accept connections without TLS. Each node applies it within a second.
    ///
    /// # Errors
    ///
    /// `TLS_NOT_READY` if the policy would lock out a member or this client; `NOT_YET` until all nodes run release 0.3.0;
    /// and the errors common to all calls: see [`Error`](crate::Error).
    pub async fn set_tls_policy(&self, policy: v1::TlsPolicy) -> Result<v1::SetTlsPolicyResponse> {
        let request = v1::SetTlsPolicyRequest {
            policy: policy.into(),
        };
        let what = "setting the TLS policy";
        self.call_newer(what, Repeat::Always, request).await
    }
}
