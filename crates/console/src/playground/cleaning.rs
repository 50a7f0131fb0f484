//! Deletes the resources of playground sessions, both when a session ends and after a console was killed. A namespace, queue or
//! exchange is deleted only if it has the playground label, never because of its name.

use std::time::Duration;

use ticketrail_client::proto::Namespace;
use ticketrail_client::{Client, Code, Error, Labelled, Labels, Reason, Result};
use tokio::time::sleep;

use crate::live::playground_label::{is_played, labels_of};

const TRIES: u32 = 10;
const AGAIN_AFTER: Duration = Duration::from_secs(1);
/// A playground namespace counts as left behind by a killed console once it is this many seconds old and its queues have expired.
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
            // Keep the exchange: an exchange that is not the playground's routes to it.
            Err(error) if error.is(Reason::ExchangeInUse) => {}
            Err(error) if !is_gone(&error) => return Err(error),
            _ => {}
        }
    }
    Ok(())
}

/// Deletes a playground's resources and its namespace. Retries on errors, so that it can outlast a leader election.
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
            // A user has created resources in the namespace. Keep it for them, and remove its playground label.
            let ours = labels_of(name).into_keys().collect();
            let given = client.update_labels(Labelled::Namespace, Labels::new(), ours);
            given.await.map(drop)
        }
        deleted => deleted.map(drop),
    }
}

/// Whether the namespace still has work queues of a playground. Streams are ignored, because they never expire.
async fn has_played_queues(client: &Client) -> Result<bool> {
    let queues = client.list_queues().await?;
    let mut work = queues.iter().filter(|queue| queue.stream.is_none());
    Ok(work.any(|queue| is_played(client.namespace(), &queue.labels)))
}

/// Deletes playground namespaces left by killed consoles, once their queues have expired. `own` is the new session's namespace.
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

/// Whether `namespace` is an old playground. `own`'s creation time serves as "now", because this machine's clock may be wrong.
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
        // Test with a cluster clock decades behind this machine's, and with one far ahead.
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
