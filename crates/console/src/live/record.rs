//! Records the history of all queues even while nobody is logged in, so that an on-call operator can see how a problem began.
//!
//! The recorder's login may have more rights than any visitor. So its clients are used only in this file, and pages read the record only
//! through [`History::after`], which limits it to the queues that their own user may list. Likewise, a new view continues from the
//! recorder's `Tracker` only for the queues of its own poll, so that a problem's age does not count from the login.

use std::convert::Infallible;
use std::future::pending;
use std::sync::Mutex;
use std::time::Duration;

use ticketrail_client::proto::WhoAmIResponse;
use ticketrail_client::{ANONYMOUS, Client, Reason, Result};
use ticketrail_views::overview::Watcher;
use tokio::time::sleep;

use super::history::History;
use super::per_user::LiveViews;
use super::snapshot::Tracker;
use super::{QUEUES_MAX, pause_after};
use crate::mutex::lock;

/// The factor by which the recorder polls less often than a user's pages: a sample is taken only every 10 s.
const SLOWER: u32 = 5;
/// The pause after a node was unreachable. It may be starting.
const UNREACHABLE_PAUSE: Duration = Duration::from_secs(1);
/// The pause after the recorder's login was refused. It is long because a node counts each attempt as a failed login.
const REFUSED_PAUSE: Duration = Duration::from_secs(300);

/// Records the history for ever. Uses one client until it fails, and then moves on to the next.
pub(crate) async fn keep_recording(
    clients: &[Client],
    record: &Mutex<History>,
    views: &LiveViews,
) -> Infallible {
    for client in clients.iter().cycle() {
        let Err(error) = until_lost(client, record, &views.recorder).await;
        let is_refused = error.is(Reason::NotLoggedIn) || error.is(Reason::NotAllowed);
        sleep(if is_refused {
            REFUSED_PAUSE
        } else {
            UNREACHABLE_PAUSE
        })
        .await;
    }
    pending().await
}

async fn until_lost(
    client: &Client,
    record: &Mutex<History>,
    tracker: &Mutex<Tracker>,
) -> Result<Infallible> {
    // Wait for access using `who_am_i`. A cluster that requires logins counts an anonymous poll as a refused request, but not this call.
    let is_shut_out =
        |told: WhoAmIResponse| !told.open && told.user.is_some_and(|user| user.name == ANONYMOUS);
    while client.who_am_i().await.is_ok_and(is_shut_out) {
        sleep(REFUSED_PAUSE).await;
    }
    let mut watcher = Watcher::new(client, QUEUES_MAX)?.in_all_namespaces();
    *lock(tracker) = Tracker::default();
    loop {
        let seen = watcher.look().await;
        if let Some(error) = seen.nodes_error {
            return Err(error);
        }
        let look = lock(tracker).note(seen);
        lock(record).note(&look);
        sleep(SLOWER * pause_after(&look)).await;
    }
}
