//! Nothing of a session is left: neither of one that ends, nor of those that a killed console left behind. Nothing else is deleted: a
//! namespace, queue or exchange is a playground's by its label, never by its name.

use std::time::Duration;

use ticketrail_client::proto::Namespace;
use ticketrail_client::{Client, Code, Error, Labelled, Labels, Reason, Result};
use tokio::time::sleep;

use crate::live::playground_label::{is_played, labels_of};

const TRIES: u32 = 10;
const AGAIN_AFTER: Duration = Duration::from_secs(1);
/// Namespaces of playgrounds that are older than this, and have lost their queues, are what a killed console left.
const LEFT_BEHIND_S: i64 = 180;

/// Creates the client's namespace for a session, or reuses the session's own. `None` if somebody else has one of this name.
pub(super) async fn claim(client: &Client) -> Result<Option<Namespace>> {
    let name = client.namespace();
    match client.get_namespace(name).await {
        Ok(there) => Ok(is_played(name, &there.labels).then_some(there)),
        Err(error) if error.is(Reason::NamespaceNotFound) => {
            let made = client.create_namespace_with_labels(name, labels_of(name));
            Ok(made.await?.namespace)
        }
        Err(error) => Err(error),
    }
}

/// Deletes the queues and exchanges that a playground made in the client's namespace.
pub(super) async fn delete_all(client: &Client) -> Result<()> {
    let is_gone = |error: &Error| error.code() == Code::NotFound;
    let is_ours = |labels: &Labels| is_played(client.namespace(), labels);
    let queues = client.list_queues().await?.into_iter();
    for queue in queues.filter(|queue| is_ours(&queue.labels)) {
        match client.delete_queue(queue.name).await {
            Err(error) if !is_gone(&error) => return Err(error),
            _ => {}
        }
    }
    let exchanges = client.list_exchanges().await?.into_iter();
    for exchange in exchanges.filter(|exchange| is_ours(&exchange.labels)) {
        match client.delete_exchange(exchange.name, true).await {
            // An exchange of somebody else leads to it.
            Err(error) if error.is(Reason::ExchangeInUse) => {}
            Err(error) if !is_gone(&error) => return Err(error),
            _ => {}
        }
    }
    Ok(())
}

/// Removes a playground's namespace with what it made there, through an election if need be.
pub(super) async fn clean(client: &Client, namespace: &str) {
    let client = client.with_namespace(namespace);
    for _ in 0..TRIES {
        match clean_once(&client).await {
            Ok(()) => return,
            Err(error) if error.is(Reason::NamespaceNotFound) => return,
            Err(error) => tracing::debug!(%error, namespace, "cleaning up once more"),
        }
        sleep(AGAIN_AFTER).await;
    }
}

async fn clean_once(client: &Client) -> Result<()> {
    let name = client.namespace();
    if !is_played(name, &client.get_namespace(name).await?.labels) {
        return Ok(());
    }
    delete_all(client).await?;
    match client.delete_namespace(name).await {
        Err(error) if error.is(Reason::NamespaceNotEmpty) && !has_played_queues(client).await? => {
            // Somebody made something of their own in it: it is theirs from now on.
            let ours = labels_of(name).into_keys().collect();
            let given = client.update_labels(Labelled::Namespace, Labels::new(), ours);
            given.await.map(drop)
        }
        deleted => deleted.map(drop),
    }
}

/// Streams do not count, since they never end by themselves.
async fn has_played_queues(client: &Client) -> Result<bool> {
    let queues = client.list_queues().await?;
    let mut work = queues.iter().filter(|queue| queue.stream.is_none());
    Ok(work.any(|queue| is_played(client.namespace(), &queue.labels)))
}

/// Removes what killed consoles left: their queues have ended by themselves. `own` is the namespace of the session that begins.
pub(super) async fn sweep(client: &Client, own: &Namespace) {
    let Ok(namespaces) = client.list_namespaces().await else {
        return;
    };
    for namespace in namespaces.iter().filter(|one| may_be_left_behind(one, own)) {
        let left = client.with_namespace(&namespace.name);
        if has_played_queues(&left).await.is_ok_and(|has| !has) {
            clean(client, &namespace.name).await;
        }
    }
}

/// Both times are the cluster's: the clock of this machine may be wrong.
fn may_be_left_behind(namespace: &Namespace, own: &Namespace) -> bool {
    let times = namespace.created_at.zip(own.created_at);
    is_played(&namespace.name, &namespace.labels)
        && times.is_some_and(|(then, now)| now.seconds - then.seconds >= LEFT_BEHIND_S)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::playground::names::namespace_of;

    fn made(id: u64, seconds: i64, labels: Labels) -> Namespace {
        Namespace {
            name: namespace_of(id),
            created_at: Some(prost_types::Timestamp { seconds, nanos: 0 }),
            labels,
            ..Namespace::default()
        }
    }

    #[test]
    fn only_what_has_the_label_and_is_old_by_the_clusters_clock_is_swept() {
        let played = |id, seconds| made(id, seconds, labels_of(&namespace_of(id)));
        // One cluster is decades behind this machine, and one is ahead.
        for now in [1_000, 1 << 40] {
            let own = played(1, now);
            assert!(may_be_left_behind(&played(2, now - 180), &own));
            assert!(!may_be_left_behind(&played(2, now - 179), &own));
            assert!(!may_be_left_behind(&own, &own));
            for of_somebody in [Labels::new(), labels_of(&namespace_of(3))] {
                assert!(!may_be_left_behind(&made(2, 0, of_somebody), &own));
            }
        }
    }
}
