//! Wills. Each is stored under the name of its client id's lock, so that it outlives its node.
//!
//! Three may end a will: its connection, the client's next connection, and any node that finds it without its lock. Each uses one
//! transaction with the will's request id. So it is published once, and never after a message of the client's next connection.

use std::collections::{BTreeMap, BTreeSet};
use std::convert::Infallible;
use std::sync::Arc;

use futures::future::BoxFuture;
use ticketrail_broker::{AuthorizedBroker, Name, NewMessage, Trace, Values};
use ticketrail_core::command::{Allowance, RunOptions};
use ticketrail_core::{Offset, Right};
use ticketrail_destinations::{Link, Refusal, RefusalKind, TOPICS, patiently};
use ticketrail_gateway::Gateway;
use ticketrail_proto::error::{Problem, Reason};
use tokio::time::sleep;

use crate::limits::ORPHANS_LOOK_EVERY;
use crate::publication::{Publication, request_of};
use crate::session::RETAINED;

const WILLS: &str = "mqtt/wills";

type Result<T = ()> = std::result::Result<T, Refusal>;

/// The wills of a namespace. It acts as the node, since a will's permission is checked when its client connects.
struct Wills {
    node: AuthorizedBroker,
    namespace: String,
    stored: Values,
    retained: Values,
}

/// The will of a connection.
pub(crate) struct Will {
    wills: Wills,
    lock: String,
    request: u128,
    publication: Publication,
    /// `false` if the cluster had no room for it.
    is_stored: bool,
}

/// Publishes the will that an earlier connection with this client id has left.
pub(crate) async fn publish_earlier(link: &Link) -> Result {
    let published = Wills::of(link).publish(&link.lock_queue(), |_| true).await;
    despite_no_room(published).map(drop)
}

/// Checks the permission for a will, and stores it.
pub(crate) async fn store(link: &Link, publication: Publication) -> Result<Will> {
    link.values(TOPICS, Right::Publish, RETAINED).await?;
    link.prepare(&publication.topic()).await?;
    let (wills, lock, request) = (Wills::of(link), link.lock_queue(), rand::random());
    let write = (wills.stored).write(&lock, Some(publication.for_request(request)))?;
    let writes = [write.with_allowance(Allowance::Whole)];
    let stored = patiently(|deadline| wills.stored.commit(("", None), &writes, None, deadline));
    let is_stored = despite_no_room(stored.await.map_err(Refusal::from))?;
    Ok(Will {
        wills,
        lock,
        request,
        publication,
        is_stored,
    })
}

/// A client must be able to connect without room, since it may be the one that makes some. Returns whether there was room.
fn despite_no_room(result: Result) -> Result<bool> {
    match result {
        Err(why) if why.kind == RefusalKind::Resources => {
            why.log();
            Ok(false)
        }
        result => result.map(|()| true),
    }
}

impl Will {
    /// Publishes it if it `is_due`, and deletes it.
    pub(crate) async fn end(self, is_due: bool) {
        let (wills, lock, request) = (&self.wills, &*self.lock, self.request);
        let ended = match (is_due, self.is_stored) {
            // The client's next connection may have published it so long ago that its request id is forgotten.
            (true, true) => wills.publish(lock, |found| found == request).await,
            (true, false) => wills.end(lock, request, Some(&self.publication)).await,
            (false, true) => wills.end(lock, request, None).await,
            (false, false) => Ok(()),
        };
        ended.unwrap_or_else(|why| why.log());
    }
}

/// Publishes the wills whose connections could not, mostly because their node has died.
pub(crate) fn publish_orphans(gateway: &Arc<Gateway>) -> BoxFuture<'static, Infallible> {
    let gateway = Arc::clone(gateway);
    Box::pin(async move {
        let mut known = BTreeMap::new();
        loop {
            sleep(ORPHANS_LOOK_EVERY).await;
            let mut before = std::mem::take(&mut known);
            for namespace in gateway.broker_for_own_work().namespaces_with_values(WILLS) {
                let (mut locks, mut from) =
                    (before.remove(&namespace)).unwrap_or((BTreeSet::new(), Offset(0)));
                let wills = Wills::new(&gateway, &namespace);
                // After a failure, the next round tries again.
                drop(wills.look_for_orphans(&mut locks, &mut from).await);
                known.insert(namespace, (locks, from));
            }
        }
    })
}

impl Wills {
    fn new(gateway: &Gateway, namespace: &str) -> Self {
        let broker = gateway.broker_for_own_work();
        Self {
            node: broker.authorized_for(&broker.own_caller()),
            namespace: namespace.to_owned(),
            stored: broker.values(namespace, WILLS),
            retained: broker.values(namespace, RETAINED),
        }
    }

    fn of(link: &Link) -> Self {
        Self::new(&link.port.gateway, &link.port.namespace)
    }

    /// `locks` has the names of the wills before the offset `from`, so that each will is read once.
    async fn look_for_orphans(&self, locks: &mut BTreeSet<String>, from: &mut Offset) -> Result {
        if !self.stored.has_any(Offset(0)) {
            // Somebody may have deleted the queue, and a new one starts at 0.
            (*locks, *from) = (BTreeSet::new(), Offset(0));
        }
        while self.stored.has_any(*from)
            && let (page, Some(next)) =
                patiently(|deadline| self.stored.some(*from, deadline)).await?
        {
            let names = page.into_iter().filter_map(|it| it.message?.properties);
            locks.extend(names.map(|it| it.group_key));
            *from = next;
        }
        for lock in Vec::from_iter(locks.iter().filter(|it| !self.is_held(it)).cloned()) {
            // The will that is read may be that of a new connection.
            match self.publish(&lock, |_| !self.is_held(&lock)).await {
                Ok(()) => drop(locks.remove(&lock)),
                Err(why) if why.kind == RefusalKind::Node => return Err(why),
                Err(why) => why.log(),
            }
        }
        Ok(())
    }

    fn is_held(&self, lock: &str) -> bool {
        Name::new(&self.namespace, lock, "lock").is_ok_and(|it| self.node.knows_queue(it))
    }

    /// Publishes the stored will, if there is one and it `is_due` by its request id.
    async fn publish(&self, lock: &str, is_due: impl FnOnce(u128) -> bool) -> Result {
        let found = patiently(|deadline| self.stored.get(lock, deadline)).await?;
        match found.and_then(|it| Some((request_of(&it)?, Publication::of(it, None)))) {
            Some((request, will)) if is_due(request) => self.end(lock, request, Some(&will)).await,
            _ => Ok(()),
        }
    }

    /// Deletes a will, and with that publishes it if it is given.
    async fn end(&self, lock: &str, request: u128, will: Option<&Publication>) -> Result {
        let mut writes = vec![self.stored.write(lock, None)?];
        if let Some(will) = will.filter(|it| it.retains) {
            writes.push(self.retained.write(&will.key, will.retained())?);
        }
        let writes = Vec::from_iter(
            writes
                .into_iter()
                .map(|it| it.with_allowance(Allowance::Whole)),
        );
        // Without the exchange, nobody has subscribed.
        let has_topics = self
            .node
            .known_exchange(Name::new(&self.namespace, TOPICS, "")?);
        let will = will.filter(|_| has_topics.is_ok());
        let (message, id) = (will.map(for_topic).transpose()?, format!("will {request}"));
        let commit =
            |deadline| (self.stored).commit((&id, None), &writes, message.clone(), deadline);
        match patiently(commit).await {
            Err(problem) if problem.reason() != Reason::RequestIdReused => Err(problem.into()),
            _ => Ok(()),
        }
    }
}

/// It cannot wait for room as other messages do: the client's next connection waits for it, and may be the one that makes room.
fn for_topic(will: &Publication) -> std::result::Result<NewMessage, Problem> {
    let (key, message, trace) = (will.key.clone(), will.message(), Trace::default());
    let message = NewMessage::new(TOPICS.to_owned(), key, false, &message, &trace, usize::MAX)?;
    Ok(message.with_options(RunOptions {
        skips_full_queues: true,
        allowance: Allowance::Whole,
        ..RunOptions::NONE
    }))
}
