//! Users, the audit log and quotas, held against the model.

use ticketrail_core::{AuditRow, Right, UserId, UserRow};

use super::super::users::may;
use super::{Difference, Pair, equal, equal_in};

/// Namespace, name and group; some patterns of the generator match each, and some do not.
const PLACES: [[&str; 3]; 5] = [
    ["default", "orders", ""],
    ["default", "orders", "billing"],
    ["default", "orders.dead", "shipping"],
    ["other", "tasks", ""],
    ["other", "orders", "billing-eu"],
];

impl Pair {
    /// What is cheap, after every entry.
    pub(super) fn compare_users(&self) -> Result<(), Difference> {
        let (model, core) = (&self.model, &self.core);
        let users: Vec<&UserRow> = core.users("").map(|user| &**user).collect();
        equal("users", &model.users.values().collect(), &users)?;
        let newest = core.audit(u64::MAX).next();
        equal("newest audit row", &model.audit.last(), &newest)?;
        for namespace in &model.namespaces {
            let what = || format!("quota of `{namespace}`");
            equal_in(what, &model.quota(namespace), &core.quota(namespace))?;
        }
        Ok(())
    }

    /// The other ways to a user, and what each may do.
    pub(super) fn compare_rights(&self) -> Result<(), Difference> {
        let (model, core) = (&self.model, &self.core);
        for id in (0..=model.last_user + 1).map(UserId) {
            let user = model.users.values().find(|user| user.id == id);
            equal("user of an id", &user, &core.user_by_id(id).map(|u| &**u))?;
        }
        for (name, user) in &model.users {
            equal(
                "user of a name",
                &Some(user),
                &core.user(name).map(|u| &**u),
            )?;
            let next = model.users.keys().find(|other| *other > name);
            equal(
                "next user",
                &next,
                &core.users(name).next().map(|u| &u.name),
            )?;
            for (right, place) in Right::ALL.iter().flat_map(|r| PLACES.map(|p| (*r, p))) {
                let what = || format!("{right:?} on {place:?} of {user:?}");
                let said = user.may(right, place[0], place[1], place[2]);
                equal_in(what, &may(user, right, place), &said)?;
            }
        }
        Ok(())
    }

    pub(super) fn compare_audit(&self) -> Result<(), Difference> {
        let rows = &self.model.audit;
        equal("oldest audit row", &rows.first(), &self.core.oldest_audit())?;
        for before in [u64::MAX, rows.len() as u64 / 2] {
            let model = rows.iter().rev().filter(|row| row.number < before);
            let core: Vec<&AuditRow> = self.core.audit(before).collect();
            equal("audit log", &model.collect(), &core)?;
        }
        Ok(())
    }
}
