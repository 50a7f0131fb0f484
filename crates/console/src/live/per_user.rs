//! One live view for each logged-in user, however many pages and browsers the user has.

use std::collections::HashMap;
use std::sync::{Arc, Mutex};

use axum::http::StatusCode;
use ticketrail_client::Client;
use ticketrail_client::proto::{Permission, SecretKind};
use tokio::sync::watch;
use tokio::time::Instant;

use super::history::History;
use super::snapshot::Tracker;
use super::{Live, LoginStatus, epoch_ms};
use crate::http::answer::{Refused, session_over};
use crate::mutex::lock;

/// The maximum number of users that have a live view at once.
const LOOKS_MAX: usize = 32;

/// A user's name and creation time, which keeps a recreated user from inheriting the view of a deleted user of the same name. With single
/// sign-on also the permissions, in which the logins of one user may differ.
type Owner = (String, Option<u64>, Option<Vec<Permission>>);

/// The live views of the cluster, one for each logged-in user.
#[derive(Default)]
pub(crate) struct LiveViews {
    /// Each view, with the time at which a page last asked for it.
    all: Mutex<HashMap<Owner, (Arc<Live>, Instant)>>,
    /// What the recorder has seen, from which a new view continues.
    pub(super) recorder: Arc<Mutex<Tracker>>,
}

impl LiveViews {
    /// Returns the user's live view, and creates it if needed. A new view polls with `client`, and ends when that client's login ends.
    pub(crate) fn of(
        &self,
        client: &Client,
        login_status: &watch::Receiver<LoginStatus>,
    ) -> Result<Arc<Live>, Refused> {
        let user = login_status
            .borrow()
            .user
            .clone()
            .ok_or_else(session_over)?;
        let has_jwt = user.secrets.iter().any(|it| it.kind() == SecretKind::Oidc);
        let created_at = user.created_at.as_ref().map(epoch_ms);
        let owner = (user.name, created_at, has_jwt.then_some(user.permissions));
        let mut all = lock(&self.all);
        all.retain(|_, (live, _)| !live.has_ended());
        if let Some((live, asked)) = all.get_mut(&owner) {
            *asked = Instant::now();
            return Ok(Arc::clone(live));
        }
        if all.len() >= LOOKS_MAX {
            // A page that streams a view holds a reference to it, so a count of 1 means that nobody reads.
            let unread = (all.iter()).filter(|(_, (live, _))| Arc::strong_count(live) == 1);
            let oldest = unread.min_by_key(|(_, (_, asked))| *asked);
            let oldest = oldest.map(|(owner, _)| owner.clone());
            all.remove(&oldest.ok_or_else(too_many)?);
        }
        let live = Arc::new(Live::start_from(
            Some(Arc::clone(&self.recorder)),
            History::sparse(),
            client,
            login_status.clone(),
        )?);
        all.insert(owner, (Arc::clone(&live), Instant::now()));
        Ok(live)
    }
}

fn too_many() -> Refused {
    let message = format!(
        "{LOOKS_MAX} other users have pages of this console open and visible: wait until one leaves, or use another console"
    );
    Refused::new(StatusCode::TOO_MANY_REQUESTS, "TOO_MANY_LOOKS", &message)
}

#[cfg(test)]
mod tests {
    use ticketrail_client::proto::User;

    use super::*;

    /// A login whose status check never completes, so that its live view never connects to a node.
    fn login(name: &str) -> watch::Sender<LoginStatus> {
        let user = User {
            name: name.to_owned(),
            ..User::default()
        };
        watch::Sender::new(LoginStatus {
            user: Some(user),
            ..LoginStatus::default()
        })
    }

    #[tokio::test]
    async fn a_user_has_one_look_and_a_look_that_nobody_reads_makes_room() {
        let (looks, client) = (
            LiveViews::default(),
            Client::connect_lazy("localhost:1").unwrap(),
        );
        let of = |login: &watch::Sender<LoginStatus>| looks.of(&client, &login.subscribe());
        let logins = Vec::from_iter((0..LOOKS_MAX).map(|number| login(&number.to_string())));
        let mut read = Vec::from_iter(logins.iter().map(|login| of(login).unwrap()));
        assert!(Arc::ptr_eq(&of(&login("0")).unwrap(), &read[0]));
        assert!(!Arc::ptr_eq(&read[0], &read[1]));
        let late = login("late");
        assert!(of(&late).is_err());
        read.pop();
        assert!(of(&late).is_ok());
    }
}
