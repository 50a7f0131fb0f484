//! Shards: groups of nodes that each own whole namespaces.

use ticketrail_api::v1;

use crate::client::Client;
use crate::client::call::Repeat;
use crate::error::Result;

const FEATURE: &str = "shards";

impl Client {
    /// Adds the group of the node at `peer_address` as a shard. Its nodes must run with this name as their setting `shard`.
    ///
    /// # Errors
    ///
    /// `INVALID_FIELD` if they do not, or the cluster has an archive; `NOT_YET` until all nodes run release 0.5.0; and the errors common
    /// to all calls: see [`Error`](crate::Error).
    pub async fn create_shard(
        &self,
        name: impl Into<String>,
        peer_address: impl Into<String>,
    ) -> Result<v1::CreateShardResponse> {
        let (name, peer_address) = (name.into(), peer_address.into());
        let request = v1::CreateShardRequest { name, peer_address };
        self.call_newer(FEATURE, Repeat::Always, request).await
    }

    /// Removes a shard that owns no namespace. Its nodes then stop.
    ///
    /// # Errors
    ///
    /// `INVALID_FIELD` if there is no such shard, or it owns one; and the errors common to all calls: see [`Error`](crate::Error).
    pub async fn remove_shard(&self, name: impl Into<String>) -> Result<()> {
        let request = v1::RemoveShardRequest { name: name.into() };
        self.call_newer(FEATURE, Repeat::IfNothingDone, request)
            .await
            .map(drop)
    }

    /// All shards with their nodes and namespaces, the oldest first.
    ///
    /// # Errors
    ///
    /// The errors common to all calls: see [`Error`](crate::Error).
    pub async fn shards(&self) -> Result<Vec<v1::Shard>> {
        let listed = self.call_newer(FEATURE, Repeat::Always, v1::ListShardsRequest {});
        Ok(listed.await?.shards)
    }

    /// Creates a namespace in a shard, unless it is there.
    ///
    /// # Errors
    ///
    /// `INVALID_FIELD` if there is no such shard, or another one has the namespace; and the errors common to all calls: see
    /// [`Error`](crate::Error).
    pub async fn place_namespace(
        &self,
        name: impl Into<String>,
        shard: impl Into<String>,
    ) -> Result<v1::PlaceNamespaceResponse> {
        let (name, shard) = (name.into(), shard.into());
        let request = v1::PlaceNamespaceRequest { name, shard };
        self.call_newer(FEATURE, Repeat::Always, request).await
    }
}
