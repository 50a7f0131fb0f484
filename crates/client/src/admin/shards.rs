//! Shards: groups of nodes that each own whole namespaces.

use ticketrail_api::v1;

use crate::client::Client;
use crate::client::call::Repeat;
use crate::error::Result;

const FEATURE: &str = "shards";

impl Client {
    /// Adds the group of the node at `peer_address` as a shard, or attaches it again after a restore. Its nodes must run with this name
    /// as their setting `shard`.
    ///
    /// # Errors
    ///
    /// `SHARD_NOT_READY` if they do not, or would replace nodes that answer; `NOT_YET` until all nodes run release 0.5.0; and the errors
    /// common to all calls: see [`Error`](crate::Error).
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
    /// `SHARD_NOT_FOUND`; `SHARD_NOT_READY` if it owns one; and the errors common to all calls: see [`Error`](crate::Error).
    pub async fn remove_shard(&self, name: impl Into<String>) -> Result<()> {
        self.remove_shard_as(name.into(), false).await
    }

    /// Removes a shard whose nodes are gone for good, and gives up its namespaces with all their messages.
    ///
    /// # Errors
    ///
    /// `SHARD_NOT_FOUND`; `SHARD_NOT_READY` if it answers; and the errors common to all calls: see [`Error`](crate::Error).
    pub async fn remove_lost_shard(&self, name: impl Into<String>) -> Result<()> {
        self.remove_shard_as(name.into(), true).await
    }

    async fn remove_shard_as(&self, name: String, lost: bool) -> Result<()> {
        let request = v1::RemoveShardRequest { name, lost };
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
    /// `SHARD_NOT_FOUND`; `SHARD_NOT_READY` if another shard has the namespace; and the errors common to all calls: see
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
