//! What a JWT grants to one login: the permissions of the rules that match it, beside those of its user, until it expires.
//!
//! Nothing is updated in the background. A check recomputes the grant when its revision has changed, and whoever waits for a change
//! also waits for the expiry. So a token that expires wakes no other connection.

use std::sync::{Arc, Mutex};

use arc_swap::Guard;
use ticketrail_core::UserRow;
use ticketrail_oidc::{Granted, Identity};
use tokio::sync::Notify;
use tokio::time::{Instant, sleep_until};

use super::Access;
use super::directory::{Account, AccountState};
use crate::input::valid::Valid;
use crate::runtime::lock;

pub(super) struct Grant {
    user: Arc<Account>,
    /// The user with the permissions of the rules. It is in no directory.
    merged: Arc<Account>,
    token: Mutex<Token>,
    renewed: Notify,
}

struct Token {
    identity: Arc<Identity>,
    renewals: u64,
    /// The revision for which `merged` was computed.
    merged_at: Option<u64>,
}

impl Token {
    /// It only grows: a renewal adds more than the end of an expiry takes away.
    fn revision(&self, access: &Access) -> u64 {
        access.directory.revision() + 2 * self.renewals + u64::from(self.has_expired())
    }

    fn has_expired(&self) -> bool {
        self.identity.expires <= Instant::now()
    }
}

impl Grant {
    pub(super) fn new(user: &Arc<Account>, identity: Identity) -> Arc<Self> {
        Arc::new(Self {
            user: Arc::clone(user),
            merged: Account::new(user.row()),
            token: Mutex::new(Token {
                identity: Arc::new(identity),
                renewals: 0,
                merged_at: None,
            }),
            renewed: Notify::new(),
        })
    }

    /// No secret works in it once the token has expired, or no rule matches it any more.
    #[inline(never)]
    pub(super) fn current(&self, access: &Access) -> Guard<Arc<AccountState>> {
        let mut token = lock(&self.token);
        let revision = Some(token.revision(access));
        if std::mem::replace(&mut token.merged_at, revision) != revision {
            let providers = access.oidc.as_ref().filter(|_| !token.has_expired());
            let granted = providers.and_then(|it| it.granted(&token.identity));
            let user = self.user.current.load();
            let working = granted.as_ref().map(|_| user.working.clone());
            let mut row = UserRow::clone(&user.row);
            let Granted { permissions, home } = granted.unwrap_or_default();
            if row.home.is_empty() {
                row.home = home;
            }
            let valid =
                (permissions.into_iter()).filter_map(|it| Valid::permission(it, "allow").ok());
            row.permissions.extend(valid.map(|it| it.0));
            row.permissions.sort_unstable();
            row.permissions.dedup();
            self.merged.set(Arc::new(row), working.unwrap_or_default());
        }
        self.merged.current.load()
    }

    pub(super) fn expires(&self) -> Instant {
        lock(&self.token).identity.expires
    }

    /// Replaces the token. False if the new one belongs to another identity.
    pub(super) fn renew(&self, identity: Arc<Identity>) -> bool {
        let mut token = lock(&self.token);
        if token.identity.hash != identity.hash {
            return false;
        }
        (token.identity, token.renewals) = (identity, token.renewals + 1);
        self.renewed.notify_waiters();
        true
    }

    /// Gives this token to an earlier grant of the same identity, if that only makes it last longer.
    pub(super) fn extend(&self, earlier: &Self, access: &Access) {
        let is_alike = self.current(access).row == earlier.current(access).row;
        if is_alike && earlier.expires() < self.expires() {
            let identity = Arc::clone(&lock(&self.token).identity);
            earlier.renew(identity);
        }
    }

    pub(super) fn revision(&self, access: &Access) -> u64 {
        lock(&self.token).revision(access)
    }

    /// Resolves when the revision differs from `since`.
    pub(super) async fn changed(&self, access: &Access, since: u64) {
        loop {
            let (renewed, seen) = (self.renewed.notified(), access.directory.revision());
            let expires = self.expires();
            let is_valid = Instant::now() < expires;
            if self.revision(access) != since {
                return;
            }
            tokio::select! {
                () = renewed => {}
                () = access.directory.changed(seen) => {}
                () = sleep_until(expires), if is_valid => {}
            }
        }
    }
}
