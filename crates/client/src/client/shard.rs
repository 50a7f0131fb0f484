//! The shard that a client's calls about nodes concern.

use ticketrail_api::SHARD_METADATA;
use tonic::Request;
use tonic::metadata::MetadataValue;

use super::Client;

impl Client {
    /// A client whose calls about nodes, backups, the archive and the audit log go to a node of this shard. It shares the connections.
    /// With an empty name they concern the shard of the node that answers.
    #[must_use]
    pub fn with_shard(&self, shard: impl Into<String>) -> Self {
        Self {
            shard: shard.into(),
            ..self.clone()
        }
    }

    /// The name that [`Self::with_shard`] has set; empty if none.
    pub fn shard(&self) -> &str {
        &self.shard
    }

    pub(crate) fn name_shard<T>(&self, request: &mut Request<T>) {
        if !self.shard.is_empty() {
            // No shard has a name that metadata cannot carry, and the node says so.
            let name = self.shard.parse();
            let name = name.unwrap_or_else(|_| MetadataValue::from_static("?"));
            request.metadata_mut().insert(SHARD_METADATA, name);
        }
    }
}
