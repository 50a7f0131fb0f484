//! How a node stops: the phases that calls and streams watch, and what clients are told.

use std::sync::Arc;
use std::time::Duration;

use ticketrail_core::NodeId;
use ticketrail_proto::error::{Problem, Reason};
use tokio::sync::watch;
use tokio_util::sync::{CancellationToken, WaitForCancellationFuture};

use super::Gateway;
use crate::limits;

/// The phases of a shutdown. Each begins once, in the order of the fields.
#[derive(Clone, Debug, Default)]
pub struct Stopping {
    refuses: CancellationToken,
    drains: CancellationToken,
    ends: CancellationToken,
}

impl Stopping {
    /// New streams and long polls are refused; health says NOT_SERVING.
    pub(crate) fn refuse(&self) {
        self.refuses.cancel();
    }

    /// Streams finish their work in flight and send their clients elsewhere; connections accept
    /// no new calls.
    pub(crate) fn drain(&self) {
        self.refuse();
        self.drains.cancel();
    }

    /// Ends the streams without waiting for their work in flight.
    pub(crate) fn end(&self) {
        self.drain();
        self.ends.cancel();
    }

    /// Whether shutdown has begun, so that new streams and long polls are refused.
    #[inline]
    pub fn is_refusing(&self) -> bool {
        self.refuses.is_cancelled()
    }

    /// Resolves when the first shutdown phase begins: new streams and long polls are refused.
    #[inline]
    pub fn refuses(&self) -> WaitForCancellationFuture<'_> {
        self.refuses.cancelled()
    }

    /// Resolves when the second shutdown phase begins: streams finish their work in flight.
    #[inline]
    pub fn drains(&self) -> WaitForCancellationFuture<'_> {
        self.drains.cancelled()
    }

    /// Resolves when the last shutdown phase begins: streams end immediately.
    #[inline]
    pub fn ends(&self) -> WaitForCancellationFuture<'_> {
        self.ends.cancelled()
    }
}

/// Counts the running tasks that serve client streams.
#[derive(Clone, Debug, Default)]
pub struct Streams(Arc<watch::Sender<usize>>);

impl Streams {
    /// Runs the task of a stream.
    pub fn spawn(&self, serve: impl Future<Output = ()> + Send + 'static) {
        self.0.send_modify(|count| *count += 1);
        let open = Open(self.clone());
        tokio::spawn(async move {
            serve.await;
            drop(open);
        });
    }

    /// Resolves when no stream is open.
    pub(crate) async fn ended(&self) {
        let mut count = self.0.subscribe();
        // Cannot fail: `self` holds the sender.
        let _ = count.wait_for(|count| *count == 0).await;
    }
}

/// Counts one stream as open until it is dropped.
struct Open(Streams);

impl Drop for Open {
    fn drop(&mut self) {
        self.0.0.send_modify(|count| *count -= 1);
    }
}

impl Gateway {
    /// Fails once this node has begun to stop.
    pub(crate) fn check_serving(&self) -> Result<(), Problem> {
        match self.stopping.is_refusing() {
            true => Err(self.shutting_down()),
            false => Ok(()),
        }
    }

    /// The error for calls and streams that are refused or ended because this node is stopping.
    pub fn shutting_down(&self) -> Problem {
        let message = "this node is stopping; continue on another node";
        self.stops(Reason::ShuttingDown, message)
    }

    /// The error for a stream that shutdown ends while some of its accepted requests are still unanswered.
    pub fn cut_off(&self) -> Problem {
        let message = "this node is stopping; the outcome of unanswered requests is unknown: repeat them on another node with the same sequences \
             or receipts";
        self.stops(Reason::OutcomeUnknown, message)
    }

    fn stops(&self, reason: Reason, message: &str) -> Problem {
        self.with_other_nodes(Problem::new(reason, message).retry_after(limits::RETRY_AFTER))
    }

    /// Adds the addresses of the other nodes to a problem.
    pub(crate) fn with_other_nodes(&self, problem: Problem) -> Problem {
        match self.elsewhere() {
            nodes if nodes.is_empty() => problem,
            nodes => problem.with("nodes", nodes.join(",")),
        }
    }

    /// The client addresses of the other nodes: the leader first, then the most recently heard from.
    pub fn elsewhere(&self) -> Vec<String> {
        let view = self.broker.cluster();
        let silence = |id: NodeId| {
            let node = view.nodes.iter().find(|node| node.node == id);
            let silent_ms = node.and_then(|node| node.silent_ms);
            silent_ms.map_or(Duration::MAX, Duration::from_millis)
        };
        let others = view
            .status
            .members
            .iter()
            .filter(|(id, _)| **id != self.node_id);
        let mut others: Vec<_> = others
            .map(|(id, member)| {
                let follows = view.status.leader != Some(*id);
                ((follows, silence(*id)), member.address.client.clone())
            })
            .collect();
        others.sort_by_key(|(rank, _)| *rank);
        others.into_iter().map(|(_, address)| address).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_phase_brings_those_before_it() {
        let stopping = Stopping::default();
        assert!(!stopping.is_refusing());
        stopping.drain();
        assert!(stopping.is_refusing() && !stopping.ends.is_cancelled());
        stopping.end();
        stopping.refuses().await;
        stopping.drains().await;
        stopping.ends().await;
    }

    #[tokio::test]
    async fn streams_have_ended_when_the_last_one_has() {
        let streams = Streams::default();
        streams.ended().await;
        let (end, ended) = tokio::sync::oneshot::channel::<()>();
        streams.spawn(async move {
            let _ = ended.await;
        });
        assert!(futures::FutureExt::now_or_never(streams.ended()).is_none());
        drop(end);
        streams.ended().await;
    }
}
