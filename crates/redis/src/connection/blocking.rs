//! Commands that wait for a message. The broker keeps the line of those who wait on this node.

use std::future::pending;

use ticketrail_broker::{Bound, Problem, Turn, Waiter, Wanted};
use ticketrail_gateway::limits::RETRY_AFTER;
use ticketrail_proto::error::Reason;
use tokio::time::{Instant, sleep_until};

use super::Connection;
use crate::commands::{Step, Wait};
use crate::error::Error;
use crate::reply::Reply;

impl Connection {
    pub(super) async fn block(&mut self, wait: Wait) -> Result<Reply, Error> {
        let Wait {
            attempt,
            probe,
            wanted,
            timeout,
        } = wait;
        let deadline = timeout.and_then(|timeout| Instant::now().checked_add(timeout));
        // A worker's `XACK` or `LREM` and its next read share an entry, if there is a message that no earlier waiter needs.
        if !self.batch.is_empty() && self.is_next(&wanted).await {
            self.socket.check_present().await?;
            let reply = self.perform(&attempt).await;
            if !is_empty(&reply) {
                return reply;
            }
        }
        // Its earlier replies must not be written while it has a turn, for which others would wait.
        self.flush().await?;
        let broker = self.link.admit().await?;
        // Its next request must be read while it waits, however large: the end of its connection may lie behind that.
        self.socket.input.permit(Ok(()));
        let _shown = self.link.show_wait(&broker, &attempt.operations);
        let namespace = self.link.database.namespace(broker.caller()).to_owned();
        let mut waiter = broker.wait_for(&namespace, wanted);
        let first = match (&probe, waiter.has_turn()) {
            (Some(_), true) => self.take_turn(waiter.turn().await?, &attempt).await,
            (Some(probe), false) => match self.perform(probe).await {
                // This node has caught up, and the command may never come to the key of the wrong type.
                Err(error) if !error.ends_connection() && waiter.has_turn() => {
                    self.take_turn(waiter.turn().await?, &attempt).await
                }
                probed => probed,
            },
            (None, _) => self.perform(&attempt).await,
        };
        if !is_empty(&first) {
            return first;
        }
        // What the attempt would refuse must not seem to work until a message comes.
        self.link.check(&attempt.operations).await?;
        let holder = broker.holder(&namespace);
        let _slot = broker.admission().hold(Bound::LongPolls, holder, 1)?;
        while let Some(turn) = self.next_turn(&mut waiter, deadline).await? {
            let reply = self.take_turn(turn, &attempt).await;
            if !is_empty(&reply) {
                return reply.map_err(after_waiting);
            }
            if deadline.is_some_and(|deadline| deadline <= Instant::now()) {
                break;
            }
        }
        Ok(Reply::NullArray)
    }

    /// Whether it would get a turn at once.
    async fn is_next(&mut self, wanted: &[Wanted]) -> bool {
        self.link.admit().await.is_ok_and(|broker| {
            let namespace = self.link.database.namespace(broker.caller());
            broker.wait_for(namespace, wanted.to_vec()).has_turn()
        })
    }

    /// `None` if the time is over, or the node stops.
    async fn next_turn(
        &mut self,
        waiter: &mut Waiter,
        deadline: Option<Instant>,
    ) -> Result<Option<Turn>, Error> {
        let time_is_over = async {
            match deadline {
                Some(deadline) => sleep_until(deadline).await,
                None => pending().await,
            }
        };
        tokio::select! {
            biased;
            ended = self.socket.input_ends() => ended.map(|()| None),
            turn = waiter.turn() => Ok(Some(turn?)),
            () = time_is_over => Ok(None),
            () = self.link.gateway.quorum_loss.begins() => Err(Problem::no_leader(RETRY_AFTER).into()),
        }
    }

    async fn take_turn(&mut self, turn: Turn, attempt: &Step) -> Result<Reply, Error> {
        self.socket.check_present().await?;
        self.link.turn = Some(turn);
        let reply = self.perform(attempt).await;
        self.link.turn = None;
        reply
    }
}

fn is_empty(reply: &Result<Reply, Error>) -> bool {
    matches!(reply, Ok(Reply::Null | Reply::NullArray))
}

/// Redis has other words for a stream or group that goes while a client waits for it.
fn after_waiting(error: Error) -> Error {
    if error.is(Reason::GroupNotFound) {
        error.reworded("NOGROUP the consumer group this client was blocked on no longer exists")
    } else if error.is_missing_key() || error.is(Reason::NotAStream) {
        error.reworded("UNBLOCKED the stream key no longer exists")
    } else {
        error
    }
}
