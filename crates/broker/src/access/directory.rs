//! The users, as far as this node has applied the log.
//!
//! A caller keeps its user's [`Account`], whose state is replaced as a whole, so a check takes no lock. The index is locked only for
//! a login and for a change.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, AtomicU32, AtomicU64, Ordering};
use std::sync::{Arc, Mutex};

use arc_swap::ArcSwap;
use ticketrail_core::command::{ChangeCatalog, CopyCatalog};
use ticketrail_core::{
    ANONYMOUS, Command, Permission, Secret, SecretId, SecretKind, State, UserRow, WallTime,
};
use tokio::sync::Notify;

use super::open_to::OpenTo;
use crate::runtime::lock;

/// How many of a user's revoked permissions a node remembers.
const REVOKED_MAX: usize = 1_000;

/// This node's copy of the users, for logins and permission checks.
pub(crate) struct Directory {
    pub(super) anonymous: Arc<Account>,
    index: Mutex<Index>,
    revision: AtomicU64,
    changes: Notify,
    /// Whether this node has caught up with the log since it started. Until then the directory may be badly out of date.
    is_current: AtomicBool,
    /// There is a user besides `anonymous`.
    has_users: AtomicBool,
}

/// One user on this node.
pub(super) struct Account {
    pub(super) current: ArcSwap<AccountState>,
    /// The connections that have logged in as this user.
    pub(super) connections: AtomicU32,
    /// The keyed hashes of the passwords that were verified as correct.
    pub(super) remembered: Mutex<BTreeMap<SecretId, [u8; 32]>>,
}

/// A user's rights and valid secrets at one moment.
pub(super) struct AccountState {
    pub(super) row: Arc<UserRow>,
    pub(super) is_admin: bool,
    /// The secrets that are currently valid; empty if the user is disabled or deleted.
    pub(super) working: Vec<SecretId>,
    /// The permissions that this node has seen the user lose, the latest first.
    pub(super) revoked: Vec<Permission>,
}

struct Index {
    by_name: BTreeMap<String, Arc<Account>>,
    by_secret: BTreeMap<SecretId, Arc<Account>>,
    by_certificate: BTreeMap<Vec<u8>, SecretId>,
    /// The expiry times of the valid secrets, earliest first.
    ends: BTreeSet<(WallTime, SecretId)>,
    /// The record of the user `anonymous`, as it is in the replicated state.
    anonymous: Arc<UserRow>,
    /// The last known access level of `anonymous` when this node started.
    last_known: OpenTo,
    /// Secret expiries up to and including this time have been processed.
    ended_until: WallTime,
}

impl Account {
    pub(super) fn new(row: Arc<UserRow>) -> Arc<Self> {
        Arc::new(Self {
            current: ArcSwap::from_pointee(AccountState::of(row, Vec::new(), Vec::new())),
            connections: AtomicU32::new(0),
            remembered: Mutex::default(),
        })
    }

    pub(super) fn row(&self) -> Arc<UserRow> {
        Arc::clone(&self.current.load().row)
    }

    pub(super) fn set(&self, row: Arc<UserRow>, working: Vec<SecretId>) {
        lock(&self.remembered).retain(|secret, _| working.contains(secret));
        let before = self.current.load_full();
        let had = before.row.permissions.iter().chain(&before.revoked);
        let lost = had.filter(|one| !row.permissions.contains(one));
        let revoked = lost.take(REVOKED_MAX).cloned().collect();
        self.current
            .store(Arc::new(AccountState::of(row, working, revoked)));
    }
}

impl AccountState {
    fn of(row: Arc<UserRow>, working: Vec<SecretId>, revoked: Vec<Permission>) -> Self {
        Self {
            is_admin: row.is_admin(),
            row,
            working,
            revoked,
        }
    }
}

/// Returns a copy of the user record without permissions.
pub(super) fn without_rights(row: &UserRow) -> Arc<UserRow> {
    Arc::new(UserRow {
        permissions: Vec::new(),
        ..row.clone()
    })
}

impl Directory {
    /// Creates a directory that allows nothing until it is given a state.
    pub(crate) fn new() -> Self {
        let nobody = without_rights(&UserRow::anonymous());
        Self {
            anonymous: Account::new(Arc::clone(&nobody)),
            index: Mutex::new(Index {
                by_name: BTreeMap::new(),
                by_secret: BTreeMap::new(),
                by_certificate: BTreeMap::new(),
                ends: BTreeSet::new(),
                anonymous: nobody,
                last_known: OpenTo::Everything,
                ended_until: WallTime(0),
            }),
            revision: AtomicU64::new(0),
            changes: Notify::new(),
            is_current: AtomicBool::new(false),
            has_users: AtomicBool::new(false),
        }
    }

    /// Reloads the users that the commands of an applied entry have changed.
    pub(crate) fn applied(&self, state: &State, commands: &[Command]) {
        for name in commands.iter().filter_map(user_changed_by) {
            self.change(|index| index.put(name, state.user(name), state.wall_now()));
        }
        for command in commands {
            if let Command::ChangeCatalog(change) = command
                && let ChangeCatalog::Copy(copy) = &**change
            {
                self.copied(state, copy);
            }
        }
    }

    fn copied(&self, state: &State, copy: &CopyCatalog) {
        for name in copy.users.iter().map(|it| &it.name) {
            self.change(|index| index.put(name, state.user(name), state.wall_now()));
        }
        // A copy does not name the users that it removes.
        let known = lock(&self.index).by_name.len() + 1;
        if known != state.users("").count() {
            self.replace(state);
        }
    }

    /// Reloads all users from the state. Called at startup and after a snapshot is installed.
    pub(crate) fn replace(&self, state: &State) {
        self.change(|index| {
            let known = index.by_name.keys();
            let gone = known.filter(|name| state.user(name).is_none());
            for name in gone.cloned().collect::<Vec<_>>() {
                index.put(&name, None, state.wall_now());
            }
            for row in state.users("") {
                index.put(&row.name, Some(row), state.wall_now());
            }
        });
    }

    /// Limits the access of `anonymous` to `last_known` until this node has caught up with the log.
    pub(crate) fn presume(&self, last_known: OpenTo) {
        self.change(|index| index.last_known = last_known);
    }

    /// Marks the directory as current. Call it once this node has applied everything that was committed before it started.
    pub(crate) fn caught_up(&self) {
        if self.is_current() {
            return;
        }
        // Update the rights before setting `is_current`, so that a reader who sees the flag also sees the new rights.
        self.presume(OpenTo::Everything);
        self.is_current.store(true, Ordering::Release);
        self.announce_change();
    }

    /// Makes all callers check their rights again.
    pub(super) fn announce_change(&self) {
        self.change(|_| {});
    }

    pub(crate) fn is_current(&self) -> bool {
        self.is_current.load(Ordering::Acquire)
    }

    pub(crate) fn has_users(&self) -> bool {
        self.has_users.load(Ordering::Relaxed)
    }

    pub(crate) fn anonymous_row(&self) -> Arc<UserRow> {
        self.anonymous.row()
    }

    /// A counter that increases with each change to the directory.
    pub(super) fn revision(&self) -> u64 {
        self.revision.load(Ordering::Acquire)
    }

    /// Resolves when the revision differs from `since`.
    pub(super) async fn changed(&self, since: u64) {
        loop {
            let notified = self.changes.notified();
            if self.revision() != since {
                return;
            }
            notified.await;
        }
    }

    /// The earliest expiry time of any valid secret.
    pub(super) fn next_end(&self) -> Option<WallTime> {
        lock(&self.index).ends.first().map(|(end, _)| *end)
    }

    /// Invalidates the secrets that have expired by `now`.
    pub(super) fn end_secrets(&self, now: WallTime) {
        self.change(|index| {
            index.ended_until = now;
            while let Some((_, secret)) = index.ends.first().copied().filter(|due| due.0 <= now) {
                index.ends.pop_first();
                if let Some(row) = index.by_secret.get(&secret).map(|account| account.row()) {
                    index.put(&row.name, Some(&row), now);
                }
            }
        });
    }

    pub(super) fn named(&self, name: &str) -> Option<Arc<Account>> {
        lock(&self.index).by_name.get(name).cloned()
    }

    pub(super) fn with_secret(&self, secret: SecretId) -> Option<Arc<Account>> {
        lock(&self.index).by_secret.get(&secret).cloned()
    }

    pub(super) fn with_certificate(&self, name: &str) -> Option<(Arc<Account>, SecretId)> {
        let index = lock(&self.index);
        let secret = index.by_certificate.get(name.as_bytes())?;
        Some((Arc::clone(index.by_secret.get(secret)?), *secret))
    }

    /// The valid access key that was created last.
    pub(super) fn newest_access_key(&self) -> Option<Secret> {
        let accounts: Vec<_> = lock(&self.index).by_name.values().cloned().collect();
        let newest_of = |account: &Arc<Account>| {
            let current = account.current.load();
            let mut newest_first = current.row.secrets.iter().rev();
            let works = |one: &Secret| current.working.contains(&one.id);
            let key = newest_first.find(|one| one.kind == SecretKind::ACCESS_KEY && works(one));
            key.cloned()
        };
        let keys = accounts.iter().filter_map(newest_of);
        keys.max_by_key(|key| key.created_at)
    }

    fn change(&self, change: impl FnOnce(&mut Index)) {
        let mut index = lock(&self.index);
        change(&mut index);
        let is_outdated = !self.is_current() && OpenTo::of(&index.anonymous) > index.last_known;
        let anonymous = match is_outdated {
            true => without_rights(&index.anonymous),
            false => Arc::clone(&index.anonymous),
        };
        self.anonymous.set(anonymous, Vec::new());
        let has_users = !index.by_name.is_empty();
        self.has_users.store(has_users, Ordering::Relaxed);
        drop(index);
        self.revision.fetch_add(1, Ordering::AcqRel);
        self.changes.notify_waiters();
    }
}

impl Index {
    /// Sets the current row of a user name, or removes the user if there is no row.
    fn put(&mut self, name: &str, row: Option<&Arc<UserRow>>, now: WallTime) {
        if name == ANONYMOUS {
            self.anonymous = row.map_or_else(|| without_rights(&self.anonymous), Arc::clone);
            return;
        }
        let mut kept = self.take(name);
        // If the user was deleted, or recreated under the same name, strip the old account so that its logins lose all rights.
        if let Some(gone) = kept.take_if(|old| row.is_none_or(|row| row.id != old.row().id)) {
            gone.set(without_rights(&gone.row()), Vec::new());
        }
        let Some(row) = row else { return };
        let account = kept.unwrap_or_else(|| Account::new(Arc::clone(row)));
        let (now, mut working) = (now.max(self.ended_until), Vec::new());
        for secret in &row.secrets {
            self.by_secret.insert(secret.id, Arc::clone(&account));
            if secret.kind == SecretKind::CERTIFICATE {
                let name = secret.verifier.clone();
                self.by_certificate.insert(name, secret.id);
            }
            if !row.disabled && secret.ends_at.is_none_or(|end| end > now) {
                working.push(secret.id);
                self.ends.extend(secret.ends_at.map(|end| (end, secret.id)));
            }
        }
        account.set(Arc::clone(row), working);
        self.by_name.insert(name.to_owned(), account);
    }

    /// Removes a user from the index. The account itself is unchanged, so existing logins keep working.
    fn take(&mut self, name: &str) -> Option<Arc<Account>> {
        let account = self.by_name.remove(name)?;
        for secret in &account.row().secrets {
            self.by_secret.remove(&secret.id);
            // Remove the certificate name only if it is still this user's: a snapshot being loaded may have given it to another user.
            if self.by_certificate.get(&secret.verifier) == Some(&secret.id) {
                self.by_certificate.remove(&secret.verifier);
            }
            if let Some(end) = secret.ends_at {
                self.ends.remove(&(end, secret.id));
            }
        }
        Some(account)
    }
}

fn user_changed_by(command: &Command) -> Option<&str> {
    match command {
        Command::CreateUser(create) => Some(&create.name),
        Command::UpdateUser(update) => Some(&update.name),
        Command::DeleteUser(delete) => Some(&delete.name),
        Command::AddSecret(add) => Some(&add.user),
        Command::EndSecret(end) => Some(&end.user),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use ticketrail_core::UserId;

    use super::*;

    fn user(id: u64, name: &str, secret: u64, ends_at: Option<u64>) -> Arc<UserRow> {
        let secret = Secret {
            id: SecretId(secret),
            kind: SecretKind::CERTIFICATE,
            verifier: b"shop".to_vec(),
            created_at: WallTime(0),
            ends_at: ends_at.map(WallTime),
            session_of: None,
        };
        Arc::new(UserRow {
            id: UserId(id),
            name: name.to_owned(),
            secrets: vec![secret],
            ..UserRow::anonymous()
        })
    }

    fn put(directory: &Directory, row: &Arc<UserRow>) -> Option<Arc<Account>> {
        directory.change(|index| index.put(&row.name, Some(row), WallTime(0)));
        directory.named(&row.name)
    }

    fn works(account: &Account) -> bool {
        !account.current.load().working.is_empty()
    }

    #[test]
    fn a_new_user_of_an_old_name_ends_the_old_logins() {
        let directory = Directory::new();
        let old = put(&directory, &user(1, "billing", 7, None)).unwrap();
        let new = put(&directory, &user(2, "billing", 8, None)).unwrap();
        assert_eq!((works(&old), works(&new)), (false, true));
        assert!(directory.with_secret(SecretId(7)).is_none());
    }

    #[test]
    fn a_certificate_follows_its_name_to_another_user_in_any_order() {
        let directory = Directory::new();
        put(&directory, &user(1, "z", 7, None));
        put(&directory, &user(2, "a", 8, None));
        directory.change(|index| index.put("z", None, WallTime(0)));
        assert_eq!(directory.with_certificate("shop").unwrap().1, SecretId(8));
    }

    #[test]
    fn a_secret_ends_at_its_time_and_stays_ended() {
        let (directory, row) = (Directory::new(), user(1, "billing", 7, Some(100)));
        let account = put(&directory, &row).unwrap();
        directory.end_secrets(WallTime(99));
        assert!(works(&account));
        directory.end_secrets(WallTime(100));
        put(&directory, &row);
        assert_eq!((works(&account), directory.next_end()), (false, None));
    }

    #[test]
    fn an_old_state_does_not_open_a_cluster_that_was_known_to_be_closed() {
        let directory = Directory::new();
        directory.presume(OpenTo::Nothing);
        put(&directory, &Arc::new(UserRow::anonymous()));
        assert_eq!(OpenTo::of(&directory.anonymous_row()), OpenTo::Nothing);
        directory.caught_up();
        assert_eq!(OpenTo::of(&directory.anonymous_row()), OpenTo::Everything);
    }
}
