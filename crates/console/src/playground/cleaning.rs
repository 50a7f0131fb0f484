//! Nothing of a session is left: neither of one that ends, nor of those that a killed console left behind.

use std::time::{Duration, SystemTime};

use ticketrail_client::{Client, Code, Error, Reason, Result};
use tokio::time::sleep;

use super::names::is_of_a_session;

const TRIES: u32 = 10;
const AGAIN_AFTER: Duration = Duration::from_secs(1);
/// Namespaces without queues that are older than this are what a killed console left.
const LEFT_BEHIND_S: i64 = 180;

/// Deletes all queues and exchanges of the client's namespace.
pub(super) async fn delete_all(client: &Client) -> Result<()> {
    let is_gone = |error: &Error| error.code() == Code::NotFound;
    for queue in client.list_queues().await? {
        match client.delete_queue(queue.name).await {
            Err(error) if !is_gone(&error) => return Err(error),
            _ => {}
        }
    }
    for exchange in client.list_exchanges().await? {
        match client.delete_exchange(exchange.name, true).await {
            Err(error) if !is_gone(&error) => return Err(error),
            _ => {}
        }
    }
    Ok(())
}

/// Removes a namespace with all that is in it, through an election if need be.
pub(super) async fn clean(client: &Client, namespace: &str) {
    let client = client.with_namespace(namespace);
    for _ in 0..TRIES {
        let cleaned = async {
            delete_all(&client).await?;
            client.delete_namespace(namespace).await.map(drop)
        };
        match cleaned.await {
            Ok(()) => return,
            Err(error) if error.is(Reason::NamespaceNotFound) => return,
            Err(error) => tracing::debug!(%error, namespace, "cleaning up once more"),
        }
        sleep(AGAIN_AFTER).await;
    }
}

/// Removes what killed consoles left: their queues have ended by themselves.
pub(super) async fn sweep(client: &Client) {
    let Ok(namespaces) = client.list_namespaces().await else {
        return;
    };
    let now = SystemTime::now();
    let now = prost_types::Timestamp::from(now).seconds;
    for namespace in namespaces {
        let created = namespace.created_at.map_or(now, |created| created.seconds);
        if !may_be_left_behind(&namespace.name, now - created) {
            continue;
        }
        let left = client.with_namespace(&namespace.name);
        if left
            .list_queues()
            .await
            .is_ok_and(|queues| queues.is_empty())
        {
            clean(client, &namespace.name).await;
        }
    }
}

fn may_be_left_behind(namespace: &str, age_s: i64) -> bool {
    is_of_a_session(namespace) && age_s >= LEFT_BEHIND_S
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::playground::names::namespace_of;

    #[test]
    fn only_old_namespaces_of_sessions_are_swept() {
        for id in [1, u64::from(u32::MAX)] {
            assert!(may_be_left_behind(&namespace_of(id), 180));
            assert!(!may_be_left_behind(&namespace_of(id), 179));
        }
        for of_somebody in [
            "default",
            "playground",
            "playground-1",
            "playground-payments",
            "playground-0000002A",
            "playground-0000002a0",
            "my-playground-0000002a",
        ] {
            assert!(!may_be_left_behind(of_somebody, 86_400), "{of_somebody}");
        }
    }
}
