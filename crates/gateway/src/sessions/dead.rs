//! A client often reconnects before the cluster has noticed that its old connection or node is dead. Its requests then wait for the old
//! sessions to end, instead of colliding with them.

use ticketrail_broker::{AuthorizedBroker, FoundQueue, Name};
use ticketrail_proto::error::{Problem, Reason};
use tokio::time::{Instant, sleep};

use super::exclusive::ExclusiveQueues;
use crate::limits::{DEAD_OWNER_WAIT_MAX, DEADLINE_DEFAULT, OWNER_LOOK_EVERY};
use crate::runtime::patiently_for;

impl ExclusiveQueues {
    /// Makes a call that the consumers of a queue can prevent. If they do, it is repeated once they have ended or shown that they live.
    pub async fn despite_dead_consumers<T, F>(
        &self,
        broker: &AuthorizedBroker,
        (namespace, name): (&str, &str),
        mut call: impl FnMut() -> F,
    ) -> Result<T, Problem>
    where
        F: Future<Output = Result<T, Problem>>,
    {
        match call().await {
            Err(problem) if problem.reason() == Reason::QueueInUse => {}
            done => return done,
        }
        let (queue, wait) = (Name::new(namespace, name, "queue")?, Wait::begin());
        while broker.has_only_silent_consumers(queue, false, wait.alive_at) && wait.may_go_on() {
            sleep(OWNER_LOOK_EVERY).await;
            self.contact_nodes(broker, namespace, name).await;
        }
        call().await
    }

    /// Finds a queue, but first lets it end if it belongs to a dead session: its owner, or the exclusive consumer of an auto-delete queue.
    pub async fn find_after_dead_owner(
        &self,
        broker: &AuthorizedBroker,
        (namespace, name): (&str, &str),
    ) -> Result<Option<FoundQueue>, Problem> {
        let queue = Name::new(namespace, name, "queue")?;
        let find = || patiently_for(DEADLINE_DEFAULT, |until| broker.find_queue(queue, until));
        let mut found = find().await?;
        let wait = Wait::begin();
        let may_end = |found: &FoundQueue| match found.owner {
            Some(owner) => !self.contains(owner) && found.owner_seen_at < Some(wait.alive_at),
            None => {
                found.settings.auto_delete
                    && broker.has_only_silent_consumers(queue, true, wait.alive_at)
            }
        };
        while found.as_ref().is_some_and(may_end) && wait.may_go_on() {
            sleep(OWNER_LOOK_EVERY).await;
            self.contact_nodes(broker, namespace, name).await;
            found = find().await?;
        }
        Ok(found)
    }
}

struct Wait {
    /// A session lives if its node has run since then. Even a running node needs a moment to report that a connection broke.
    alive_at: Instant,
    until: Instant,
}

impl Wait {
    fn begin() -> Self {
        let now = Instant::now();
        Self {
            alive_at: now + OWNER_LOOK_EVERY,
            until: now + DEAD_OWNER_WAIT_MAX,
        }
    }

    fn may_go_on(&self) -> bool {
        Instant::now() < self.until
    }
}
