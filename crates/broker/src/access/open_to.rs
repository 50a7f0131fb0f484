//! How much access a cluster gives to clients without a login.

use ticketrail_core::{Permission, Right, UserRow};

/// What a client without a login may do, from the least to the most.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum OpenTo {
    /// `anonymous` has no right: the cluster is closed.
    Nothing,
    /// `anonymous` has at least one right.
    Something,
    /// `anonymous` may at least watch every name in every namespace.
    Watching,
    /// `anonymous` is an administrator.
    Everything,
}

impl OpenTo {
    /// The access level that this user's permissions amount to.
    #[must_use]
    pub fn of(row: &UserRow) -> Self {
        let is_on_all = |permission: &Permission| {
            permission.right.includes(Right::Watch)
                && permission.namespace == "*"
                && permission.name == "*"
                && matches!(permission.group.as_str(), "" | "*")
        };
        match () {
            () if row.is_admin() => Self::Everything,
            () if row.permissions.iter().any(is_on_all) => Self::Watching,
            () if row.permissions.is_empty() => Self::Nothing,
            () => Self::Something,
        }
    }
}
