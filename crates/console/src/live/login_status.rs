//! Checks a login with the cluster every second, so that even pages that only read the live view lose access when its secret ends.

use std::time::Duration;

use ticketrail_client::proto::User;
use ticketrail_client::{ANONYMOUS, CancellationToken, Client, Reason};
use tokio::sync::watch;
use tokio::time::{sleep, timeout};

const ASK_EVERY: Duration = Duration::from_secs(1);
/// The longest that requests at startup wait for the cluster's first answer about the login.
const FIRST_ANSWER_MAX: Duration = Duration::from_secs(2);
/// The delay before retrying the console's own refused login, whose token file may get a new token. Nodes count each failed attempt.
const REFUSED_PAUSE: Duration = Duration::from_secs(10);

/// The status of a login, as the cluster last reported it.
#[derive(Debug, Clone, Default, PartialEq)]
pub(crate) struct LoginStatus {
    /// Whether the first `WhoAmI` call has ended, with an answer or without.
    pub(crate) is_asked: bool,
    /// `None` until a node has reported the user. Releases up to 0.2.0 never do.
    pub(crate) user: Option<User>,
    /// Whether access is denied: the cluster refuses the login, or there is no login and `anonymous` has no rights.
    pub(crate) is_shut: bool,
}

impl LoginStatus {
    /// Monitors the login that the console was started with, or `anonymous`. Monitoring continues after a refusal, since access may return.
    pub(crate) fn of_own(client: &Client, ended: CancellationToken) -> watch::Receiver<Self> {
        let (client, (told, login_status)) = (client.clone(), watch::channel(Self::default()));
        tokio::spawn(ended.run_until_cancelled_owned(async move {
            // After a timeout the loop below asks again at once.
            let _ = timeout(FIRST_ANSWER_MAX, ask(&client, &told)).await;
            told.send_modify(|login_status| login_status.is_asked = true);
            loop {
                let is_refused = ask(&client, &told).await;
                sleep(if is_refused { REFUSED_PAUSE } else { ASK_EVERY }).await;
            }
        }));
        login_status
    }

    /// Monitors a user's login until `ended` is cancelled. Cancels `ended` itself if the cluster refuses the login.
    pub(crate) fn of_user(
        client: &Client,
        user: User,
        ended: CancellationToken,
    ) -> watch::Receiver<Self> {
        let (told, login_status) = watch::channel(Self {
            is_asked: true,
            user: Some(user),
            is_shut: false,
        });
        let client = client.clone();
        tokio::spawn(ended.clone().run_until_cancelled_owned(async move {
            loop {
                sleep(ASK_EVERY).await;
                if ask(&client, &told).await {
                    return ended.cancel();
                }
            }
        }));
        login_status
    }

    /// Waits until the login's `is_shut` has this value. False if the login ends first.
    pub(crate) async fn until_shut(
        login_status: &mut watch::Receiver<Self>,
        is_shut: bool,
    ) -> bool {
        let reached = login_status.wait_for(|now| now.is_asked && now.is_shut == is_shut);
        // A closed channel keeps its last value, so check that the channel is still open.
        reached.await.is_ok() && login_status.has_changed().is_ok()
    }
}

/// Updates the status, and returns whether the login was refused. Without an answer the status stays as it is.
async fn ask(client: &Client, told: &watch::Sender<LoginStatus>) -> bool {
    match client.who_am_i().await {
        Ok(answer) => {
            let is_anonymous = (answer.user.as_ref()).is_some_and(|user| user.name == ANONYMOUS);
            told.send_modify(|login_status| {
                login_status.is_shut = is_anonymous && !answer.open;
                login_status.user = answer.user;
            });
            false
        }
        Err(error) if error.is(Reason::NotLoggedIn) => {
            told.send_modify(|login_status| login_status.is_shut = true);
            true
        }
        Err(_) => false,
    }
}
