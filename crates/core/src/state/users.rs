//! The users of a cluster, and how to find one.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::ops::Bound::{Excluded, Unbounded};

use crate::collections::tracked::Tracked;
use crate::data::id::{SecretId, UserId};
use crate::data::user::{ANONYMOUS, Secret, SecretKind, UserRow};
use crate::state::State;

/// The stored users, and the indexes derived from them.
pub(crate) struct Users {
    /// The stored users; `anonymous` is included only once it has been changed. Modify this map only through the methods of `Users`.
    pub(crate) rows: Tracked<UserId, Arc<UserRow>>,
    /// The highest id that was given out.
    pub(crate) last_id: UserId,
    /// The row of `anonymous` until it is first changed.
    unchanged_anonymous: Arc<UserRow>,
    names: BTreeMap<String, UserId>,
    /// The user that each secret belongs to.
    secrets: BTreeMap<SecretId, UserId>,
    /// The user that each certificate name belongs to.
    certificates: BTreeMap<Vec<u8>, UserId>,
    lasting_admins: BTreeSet<UserId>,
}

impl Default for Users {
    fn default() -> Self {
        Self {
            rows: Tracked::new(),
            last_id: UserId::ANONYMOUS,
            unchanged_anonymous: Arc::new(UserRow::anonymous()),
            names: BTreeMap::from([(ANONYMOUS.into(), UserId::ANONYMOUS)]),
            secrets: BTreeMap::new(),
            certificates: BTreeMap::new(),
            lasting_admins: BTreeSet::from([UserId::ANONYMOUS]),
        }
    }
}

impl State {
    /// The user of this name.
    #[must_use]
    pub fn user(&self, name: &str) -> Option<&Arc<UserRow>> {
        self.users.get(*self.users.names.get(name)?)
    }

    /// The user of this id.
    #[must_use]
    pub fn user_by_id(&self, id: UserId) -> Option<&Arc<UserRow>> {
        self.users.get(id)
    }

    /// Whether a user has changed since the changes were last drained.
    #[must_use]
    pub fn has_changed_users(&self) -> bool {
        self.users.rows.first_dirty().is_some()
    }

    /// The users after a name, in name order. The empty name returns all users, which always include `anonymous`.
    pub fn users<'a>(
        &'a self,
        after_name: &str,
    ) -> impl Iterator<Item = &'a Arc<UserRow>> + use<'a> {
        let after = (Excluded(after_name), Unbounded);
        let names = self.users.names.range::<str, _>(after);
        names.filter_map(|(_, id)| self.users.get(*id))
    }
}

impl Users {
    /// The number of users, not counting `anonymous`.
    pub(crate) fn count(&self) -> usize {
        self.names.len().saturating_sub(1)
    }

    pub(crate) fn owner_of_secret(&self, id: SecretId) -> Option<UserId> {
        self.secrets.get(&id).copied()
    }

    pub(crate) fn owner_of_certificate(&self, name: &[u8]) -> Option<UserId> {
        self.certificates.get(name).copied()
    }

    /// Whether this user is the only administrator whose login does not expire.
    pub(crate) fn is_last_admin(&self, id: UserId) -> bool {
        self.lasting_admins.len() == 1 && self.lasting_admins.contains(&id)
    }

    /// Adds a user, or replaces the user with the same id. The caller ensures that no other user has the same name or secrets.
    pub(crate) fn put(&mut self, user: Arc<UserRow>) {
        self.unindex(user.id);
        self.index(&user);
        self.rows.insert(user.id, user);
    }

    /// Like [`Self::put`], for a copy from `main`. It removes the users in its way, whose own changes are yet to be copied.
    pub(crate) fn displace_with(&mut self, user: &Arc<UserRow>) {
        let (ids, names) = (user.secrets.iter().map(|it| it.id), || {
            certificates(&user.secrets)
        });
        if (user.id == UserId::ANONYMOUS) != (user.name == ANONYMOUS)
            || (user.id == UserId::ANONYMOUS && !user.secrets.is_empty())
            || BTreeSet::from_iter(ids.clone()).len() < user.secrets.len()
            || BTreeSet::from_iter(names()).len() < names().count()
        {
            return;
        }
        let mut others = Vec::from_iter(self.names.get(&user.name).copied());
        others.extend(ids.filter_map(|id| self.owner_of_secret(id)));
        others.extend(names().filter_map(|name| self.owner_of_certificate(name)));
        for other in others.into_iter().filter(|it| *it != user.id) {
            self.remove(other);
        }
        self.last_id = self.last_id.max(user.id);
        self.put(Arc::clone(user));
    }

    /// Removes a user other than `anonymous`.
    pub(crate) fn remove(&mut self, id: UserId) {
        self.unindex(id);
        self.rows.remove(&id);
    }

    /// Loads a stored user. Returns false if it conflicts with the others.
    pub(crate) fn load(&mut self, id: UserId, user: Arc<UserRow>) -> bool {
        self.unindex(id);
        let is_named_right = (id == UserId::ANONYMOUS) == (user.name == ANONYMOUS);
        user.id == id && is_named_right && self.index(&user) && self.rows.load(id, user)
    }

    fn get(&self, id: UserId) -> Option<&Arc<UserRow>> {
        let unchanged = (id == UserId::ANONYMOUS).then_some(&self.unchanged_anonymous);
        self.rows.get(&id).or(unchanged)
    }

    /// Adds a user to the indexes. Returns false if its name or one of its secrets was already taken.
    fn index(&mut self, user: &UserRow) -> bool {
        let mut is_alone = self.names.insert(user.name.clone(), user.id).is_none();
        for secret in &user.secrets {
            is_alone &= self.secrets.insert(secret.id, user.id).is_none();
        }
        for name in certificates(&user.secrets) {
            is_alone &= self.certificates.insert(name.into(), user.id).is_none();
        }
        if user.is_lasting_admin() {
            self.lasting_admins.insert(user.id);
        }
        is_alone
    }

    fn unindex(&mut self, id: UserId) {
        let Some(user) = self.get(id).cloned() else {
            return;
        };
        self.names.remove(&user.name);
        for secret in &user.secrets {
            self.secrets.remove(&secret.id);
        }
        for name in certificates(&user.secrets) {
            self.certificates.remove(name);
        }
        self.lasting_admins.remove(&id);
    }
}

/// The names of the certificates among some secrets.
pub(crate) fn certificates(secrets: &[Secret]) -> impl Iterator<Item = &[u8]> {
    let secrets = secrets.iter();
    let certificates = secrets.filter(|secret| secret.kind == SecretKind::CERTIFICATE);
    certificates.map(|secret| secret.verifier.as_slice())
}
