//! Suggests commands after a login or permission error. The cluster cannot, since it does not know where the login came from.

use ticketrail_client::Error;

/// Advice for a refusal that is about users; `None` for other failures.
pub(super) fn advice(error: &Error) -> Option<&'static str> {
    Some(match error.reason() {
        "LAST_ADMIN" => {
            "nothing was changed; to create another administrator: `ticketrail user create NAME`, `ticketrail user allow NAME admin`"
        }
        "WOULD_LOCK_OUT" => {
            "nothing was changed; repeat the command with --token-file and the token of an administrator; `ticketrail user show \
             anonymous` explains how to get one"
        }
        "USER_EXISTS" => "to give it a new token: `ticketrail user rotate NAME`",
        "SECRET_NOT_FOUND" => "`ticketrail user show NAME` lists the ids of its credentials",
        "QUOTA_EXCEEDED" if error.metadata("quota") == Some("secrets") => {
            "`ticketrail user rotate NAME --end-old TIME` works at the limit, too; an administrator can revoke a credential: `ticketrail \
             user show NAME`, `ticketrail user end-secret NAME ID`"
        }
        _ => return None,
    })
}
