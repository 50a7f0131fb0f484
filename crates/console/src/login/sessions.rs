//! Who is logged in, in memory only. A session is one browser, or one script's token. Sessions with the same secret share a client.

use std::collections::HashMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use axum::http::StatusCode;
use ticketrail_client::CancellationToken;
use tokio::time::Instant;

use crate::http::answer::Refused;
use crate::mutex::lock;
use crate::shared::Shared;

const AGE_MAX: Duration = Duration::from_secs(12 * 60 * 60);
/// The idle timeout of a session. A visible page is not idle: it streams the live view.
const IDLE_MAX: Duration = Duration::from_secs(60 * 60);
const SESSIONS_MAX: usize = 256;
/// Beyond this limit, a user's new session evicts that user's longest-idle one, so that one user cannot take all session slots.
const SESSIONS_PER_USER_MAX: usize = 16;

/// Identifies a request's session. It is a secret, so it has no `Debug`.
#[derive(Clone, PartialEq, Eq, Hash)]
pub(super) enum Key {
    Cookie(String),
    Token(String),
}

#[derive(Default)]
pub(super) struct Sessions {
    all: HashMap<Key, Session>,
}

/// A cluster client logged in with one secret. It lasts until the secret stops being valid, or the last session that uses it ends.
pub(super) struct ClusterAccess {
    pub(super) user: String,
    /// `None` for a JWT: those of one user differ in their permissions and their expiry.
    pub(super) secret_id: Option<String>,
    pub(super) shared: Arc<Shared>,
    pub(super) ended: CancellationToken,
}

struct Session {
    access: Arc<ClusterAccess>,
    began: Instant,
    visit: Visit,
}

/// A request's handle to its session.
#[derive(Clone)]
pub(super) struct Visit {
    pub(super) shared: Arc<Shared>,
    pub(super) ended: CancellationToken,
    used: Arc<Mutex<Instant>>,
}

impl Sessions {
    /// Finds the session of a key, and marks it as used.
    pub(super) fn visit(&self, key: &Key, now: Instant) -> Option<Visit> {
        let session = self.all.get(key).filter(|one| !one.is_over(now))?;
        session.visit.touch(now);
        Some(session.visit.clone())
    }

    /// Begins a session. If another session has the same secret, its access is shared and `new` is dropped.
    pub(super) fn begin(
        &mut self,
        key: Key,
        new: ClusterAccess,
        now: Instant,
    ) -> Result<Visit, Refused> {
        self.sweep(now);
        // The session may already exist, because a script can send its first requests concurrently.
        if let Some(visit) = self.visit(&key, now) {
            return Ok(visit);
        }
        let mut accesses = self.all.values().map(|session| &session.access);
        let known = accesses
            .find(|access| new.secret_id.is_some() && access.secret_id == new.secret_id)
            .cloned();
        let access = known.unwrap_or_else(|| Arc::new(new));
        self.make_room(&access.user)?;
        let visit = Visit {
            shared: Arc::clone(&access.shared),
            ended: access.ended.child_token(),
            used: Arc::new(Mutex::new(now)),
        };
        let session = Session {
            access,
            began: now,
            visit: visit.clone(),
        };
        self.all.insert(key, session);
        Ok(visit)
    }

    pub(super) fn end(&mut self, key: &Key) {
        self.all.remove(key);
    }

    /// Forgets the sessions that are over, with their secrets.
    pub(super) fn sweep(&mut self, now: Instant) {
        self.all.retain(|_, session| !session.is_over(now));
    }

    fn make_room(&mut self, user: &str) -> Result<(), Refused> {
        let own = self.all.values().filter(|one| one.access.user == user);
        let has_too_many = own.count() >= SESSIONS_PER_USER_MAX;
        if !has_too_many && self.all.len() < SESSIONS_MAX {
            return Ok(());
        }
        // Sessions of tokens are safe to evict: a script begins a new one with its next request.
        let may_go = self.all.iter().filter(|(key, one)| {
            one.access.user == user || (!has_too_many && matches!(key, Key::Token(_)))
        });
        let idlest = may_go.min_by_key(|(_, one)| *lock(&one.visit.used));
        let Some(idlest) = idlest.map(|(key, _)| key.clone()) else {
            let message = format!(
                "{SESSIONS_MAX} browsers are logged in to this console: wait until one logs out, or use another console"
            );
            let code = StatusCode::TOO_MANY_REQUESTS;
            return Err(Refused::new(code, "TOO_MANY_SESSIONS", &message));
        };
        self.end(&idlest);
        Ok(())
    }
}

impl Session {
    fn is_over(&self, now: Instant) -> bool {
        self.visit.ended.is_cancelled()
            || now - self.began >= AGE_MAX
            || now - *lock(&self.visit.used) >= IDLE_MAX
    }
}

impl Drop for Session {
    fn drop(&mut self) {
        self.visit.ended.cancel();
    }
}

impl Drop for ClusterAccess {
    fn drop(&mut self) {
        self.ended.cancel();
    }
}

impl Visit {
    pub(super) fn touch(&self, now: Instant) {
        *lock(&self.used) = now;
    }
}

#[cfg(test)]
mod tests {
    use ticketrail_client::Client;
    use tokio::sync::watch;

    use super::*;
    use crate::shared::ConsoleState;

    /// A test `ClusterAccess` whose client never connects.
    fn access(user: &str, secret_id: &str) -> ClusterAccess {
        let console = ConsoleState {
            looks: Default::default(),
            record: Default::default(),
            nodes: None,
        };
        let shared = Shared {
            client: Client::connect_lazy("localhost:1").unwrap(),
            login_status: watch::channel(Default::default()).1,
            own_look: None,
            cache: Default::default(),
            console: Arc::new(console),
        };
        ClusterAccess {
            user: user.to_owned(),
            secret_id: Some(secret_id.to_owned()),
            shared: Arc::new(shared),
            ended: CancellationToken::new(),
        }
    }

    fn key(number: usize) -> Key {
        Key::Cookie(number.to_string())
    }

    #[tokio::test]
    async fn a_session_is_over_after_an_idle_hour_or_twelve_busy_ones() {
        let (mut sessions, began) = (Sessions::default(), Instant::now());
        let first = access("alice", "a");
        let seat_ended = first.ended.clone();
        let idle = sessions.begin(key(1), first, began).unwrap();
        let busy = sessions.begin(key(2), access("alice", "a"), began).unwrap();
        assert!(Arc::ptr_eq(&idle.shared, &busy.shared));
        for halves in 1..24 {
            let now = began + IDLE_MAX / 2 * halves;
            sessions.sweep(now);
            assert_eq!(idle.ended.is_cancelled(), halves >= 2);
            assert!(sessions.visit(&key(2), now).is_some());
        }
        assert!(sessions.visit(&key(2), began + AGE_MAX).is_none());
        assert!(!seat_ended.is_cancelled());
        sessions.sweep(began + AGE_MAX);
        assert!(busy.ended.is_cancelled() && seat_ended.is_cancelled());
    }

    #[tokio::test]
    async fn nobody_ends_the_browser_session_of_another_user() {
        let (mut sessions, now) = (Sessions::default(), Instant::now());
        let mut begin = |number, user: &str| sessions.begin(key(number), access(user, user), now);
        let alice = begin(0, "alice").unwrap();
        for number in 1..=SESSIONS_MAX {
            begin(number, "mallory").unwrap();
        }
        for number in 1..SESSIONS_MAX - SESSIONS_PER_USER_MAX {
            begin(SESSIONS_MAX + number, &number.to_string()).unwrap();
        }
        assert!(begin(2 * SESSIONS_MAX, "late").is_err());
        assert!(!alice.ended.is_cancelled());
    }
}
