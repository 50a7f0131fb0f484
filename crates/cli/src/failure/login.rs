//! What to type after a refusal that is about users. The cluster cannot know where a command has its login from.

use ticketrail_client::Error;

use super::Failure;
use crate::args::Global;
use crate::contexts::{Origin, login_variables};
use crate::verbs::is_in_a_command;

/// Advice for a refusal that is about users; `None` for other failures.
pub(super) fn advice(error: &Error) -> Option<&'static str> {
    Some(match error.reason() {
        "LAST_ADMIN" => {
            "nothing was changed; to make another administrator: `ticketrail user create NAME`, `ticketrail user allow NAME admin`"
        }
        "WOULD_LOCK_OUT" => {
            "nothing was changed; repeat the command with --token-file and the token of an administrator; `ticketrail user show anonymous` says how to get one"
        }
        "USER_EXISTS" => "to give it a new token: `ticketrail user rotate NAME`",
        "SECRET_NOT_FOUND" => "`ticketrail user show NAME` lists the ids of its secrets",
        "QUOTA_EXCEEDED" if error.metadata("quota") == Some("secrets") => {
            "`ticketrail user rotate NAME --end-old TIME` works at the limit, too; an administrator can end one secret: `ticketrail user show NAME`, `ticketrail user end-secret NAME ID`"
        }
        _ => return None,
    })
}

/// Adds to an authentication failure which login was used.
pub(crate) fn with_origin(failure: Failure, global: &Global) -> Failure {
    let Failure::Cluster { error, .. } = &failure else {
        return failure;
    };
    let context = global.context.as_deref().unwrap_or_default();
    let hint = match (error.reason(), global.login.origin) {
        ("CONNECT_FAILED", Origin::AdminSocket) => {
            "the admin socket is admin.sock in a running node's data folder; only the user who runs the node, and root, can open it".to_owned()
        }
        ("NOT_LOGGED_IN", Origin::Flag) => "the login was the token of --token-file".to_owned(),
        ("NOT_LOGGED_IN", Origin::Variables) => {
            format!("the login came from {}", login_variables().join(" and "))
        }
        ("NOT_LOGGED_IN", Origin::Context) => format!(
            "the login was that of the context `{context}`, and may have ended: `ticketrail login` replaces it"
        ),
        ("NOT_LOGGED_IN", Origin::Withheld) => format!(
            "the login of the context `{context}` was not sent: it goes only to that context's nodes, with its CA and server name"
        ),
        ("NOT_LOGGED_IN", Origin::Nowhere) if is_in_a_command() => {
            "this command got no login from its parent: start that with `ticketrail consume --exec-login`, or with --token-file".to_owned()
        }
        ("NOT_LOGGED_IN", Origin::Nowhere) => {
            "this command had no login: give --token-file FILE, or keep one in a context with `ticketrail login`".to_owned()
        }
        _ => return failure,
    };
    failure.hint(hint)
}
