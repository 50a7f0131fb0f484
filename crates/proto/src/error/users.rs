//! Client-facing errors for user management, and for access to objects that belong to another user.

use ticketrail_core::SecretId;

use super::{Problem, Reason};
use crate::public::secret_id;

pub(super) fn user_not_found(user: &str) -> Problem {
    let mut message = format!("user `{user}` not found; ListUsers shows the existing users");
    if user.contains('@') && !user.contains('/') {
        message += ". Those of single sign-on begin with their provider's name and `/`";
    }
    Problem::new(Reason::UserNotFound, message).with("user", user)
}

pub(super) fn user_exists(user: &str) -> Problem {
    let message = format!(
        "user `{user}` exists already; change it with UpdateUser, give it a new credential with AddSecret, or choose another name"
    );
    Problem::new(Reason::UserExists, message).with("user", user)
}

pub(super) fn secret_not_found(user: &str, secret: SecretId) -> Problem {
    let id = secret_id(secret);
    let message = format!("user `{user}` has no credential {id}; GetUser shows those that it has");
    Problem::new(Reason::SecretNotFound, message)
        .with("user", user)
        .with("secret_id", id)
}

pub(super) fn last_admin() -> Problem {
    Problem::new(
        Reason::LastAdmin,
        "this would remove the cluster's last administrator; first make sure that another user has the permission `admin`, is not \
         disabled, and has a token, password or certificate that never expires",
    )
}

/// The error for reaching the limit on users. Unlike other limit errors it suggests no retry, since waiting does not help.
pub(super) fn too_many_users(limit: u64) -> Problem {
    let message = format!("the cluster has {limit} users, its limit; delete some first");
    Problem::new(Reason::TooManyUsers, message)
        .with("limit", limit)
        .quota("users", format!("at most {limit} users in a cluster"))
}

pub(super) fn too_many_secrets(limit: u64) -> Problem {
    let message = format!(
        "the user has {limit} valid credentials, its limit; revoke one with EndSecret first"
    );
    Problem::new(Reason::QuotaExceeded, message)
        .with("quota", "secrets")
        .with("limit", limit)
        .quota("secrets", format!("at most {limit} credentials per user"))
}

/// The error does not name the producer's owner: the caller may have no right to know that.
pub(super) fn producer_of_other_user(name: &str) -> Problem {
    let message = format!(
        "the producer name `{name}` belongs to another user; choose another name, or ask a user who may operate the whole namespace to \
         delete this one with DeleteProducer"
    );
    Problem::new(Reason::NotAllowed, message).with("producer", name)
}

#[cfg(test)]
mod tests {
    use ticketrail_core::Rejection;

    use super::*;

    #[test]
    fn each_refusal_names_its_subject_and_invites_no_retry() {
        let user = || "billing".to_owned();
        let secret = SecretId(0xab);
        let too_many = |what| Rejection::TooMany { what, limit: 7 };
        for (rejection, reason, words) in [
            (
                Rejection::UserNotFound { user: user() },
                Reason::UserNotFound,
                "`billing`",
            ),
            (
                Rejection::UserExists { user: user() },
                Reason::UserExists,
                "`billing`",
            ),
            (
                Rejection::SecretNotFound {
                    user: user(),
                    secret,
                },
                Reason::SecretNotFound,
                "00000000000000ab",
            ),
            (
                Rejection::LastAdmin,
                Reason::LastAdmin,
                "a token, password or certificate that never expires",
            ),
            (
                Rejection::ProducerOfOtherUser { name: user() },
                Reason::NotAllowed,
                "`billing`",
            ),
            (too_many("users"), Reason::TooManyUsers, "7 users"),
            (
                too_many("secrets"),
                Reason::QuotaExceeded,
                "7 valid credentials",
            ),
        ] {
            let problem = Problem::from(&rejection);
            assert_eq!(problem.reason(), reason);
            assert!(problem.message().contains(words), "{problem}");
            assert!(!reason.invites_retry() && problem.wait().is_none());
        }
    }
}
