use ticketrail_proto::error::{Problem, Reason};
use tokio::sync::watch;

/// Keeps a node with an empty disk out of Raft until it is safe to use its id. A node that lost its disk has forgotten its votes and
/// acknowledgements.
#[derive(Debug, Default)]
pub(crate) struct JoinBarrier(watch::Sender<bool>);

impl JoinBarrier {
    /// Lets the node take part in Raft from now on.
    pub(crate) fn open(&self) {
        self.0.send_replace(true);
    }

    /// Whether the node may take part in Raft.
    pub(crate) fn is_open(&self) -> bool {
        *self.0.borrow()
    }

    /// Resolves once the node may take part in Raft.
    pub(crate) async fn opened(&self) {
        // `wait_for` cannot fail, because `self` owns the channel's sender.
        let _ = self.0.subscribe().wait_for(|open| *open).await;
    }

    /// Returns an error if the node may not take part in Raft yet.
    pub(crate) fn check(&self) -> Result<(), Problem> {
        if self.is_open() {
            return Ok(());
        }
        let message = "this node's disk is empty and it is not a member of the cluster yet";
        Err(Problem::new(Reason::NotBootstrapped, message))
    }
}
