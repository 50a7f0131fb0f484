//! Asks whether all nodes run release 0.3.0 or later. An older node ignores fields that it does not know, so labels and offsets are sent
//! only after this question.

use ticketrail_proto::error::Reason;

use crate::client::Client;
use crate::error::Result;
use crate::topology::{Labelled, Labels};

impl Client {
    /// Fails with `NOT_YET`, which names `labels`, until the cluster is upgraded.
    ///
    /// It reads the labels of the namespace that always exists. `GetCluster` would not do: it answers from one node's state without waiting,
    /// so a new cluster or a node that lags would look like an old one.
    pub(crate) async fn check_upgraded(&self) -> Result<()> {
        let always_there = self.with_namespace("default");
        let read = always_there.update_labels(Labelled::Namespace, Labels::new(), Vec::new());
        read.await.map(drop)
    }

    /// The same question for a caller that has another way in an older cluster.
    pub(crate) async fn is_upgraded(&self) -> Result<bool> {
        match self.check_upgraded().await {
            Ok(()) => Ok(true),
            Err(error) if error.is(Reason::NotYet) => Ok(false),
            Err(error) => Err(error),
        }
    }
}
