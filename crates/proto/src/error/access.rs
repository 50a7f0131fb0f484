//! Error messages for a failed login and for a missing right. None contains a secret, or reveals whether a name exists.

use std::time::Duration;

use prost_types::Timestamp;
use ticketrail_core::limits::{DEFAULT_NAMESPACE, NAME_BYTES_MAX};
use ticketrail_core::{ANONYMOUS, Right, WallTime};

use super::{Problem, Reason};

const HOW_TO_LOG_IN: &str =
    "log in with `ticketrail login`, or give a program its token in TICKETRAIL_TOKEN";
const HOW_TO_LOG_IN_BY_PASSWORD: &str =
    "connect with a user's name, and its token or password as the password";

/// A right that a caller needs, and the object that it needs it on.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct RequiredRight<'a> {
    /// The right.
    pub right: Right,
    /// The namespace. The default namespace is given by its name, not as an empty string.
    pub namespace: &'a str,
    /// The queue or exchange; empty if any would do.
    pub name: &'a str,
    /// The consumer group; empty if none.
    pub group: &'a str,
}

impl RequiredRight<'_> {
    /// The words that follow "may not" in the error message.
    fn deed(&self) -> String {
        if self.right.is_cluster_wide() {
            return format!("do this without the permission `{}`", self.right.word());
        }
        let what = match (self.name, self.group) {
            ("", _) => "anything".to_owned(),
            (name, "") => format!("`{}`", shown(name)),
            (name, group) => format!("group `{}` of `{}`", shown(group), shown(name)),
        };
        let (verb, namespace) = (self.right.word(), shown(self.namespace));
        format!("{verb} {what} in namespace `{namespace}`")
    }

    /// The command that grants this right to a user.
    fn command(&self, user: &str) -> String {
        let mut command = format!(
            "ticketrail user allow {} {}",
            quoted(user),
            self.right.word()
        );
        if self.right.is_cluster_wide() {
            return command;
        }
        let name = if self.name.is_empty() {
            "NAME"
        } else {
            self.name
        };
        command = format!("{command} {}", quoted(name));
        if !self.group.is_empty() && self.right.takes_groups() {
            command = format!("{command} --group {}", quoted(self.group));
        }
        if self.namespace != DEFAULT_NAMESPACE {
            command = format!("{command} --namespace {}", quoted(self.namespace));
        }
        command
    }

    fn added_to(&self, problem: Problem, user: &str) -> Problem {
        let problem = problem.with("user", user).with("right", self.right.word());
        let names = [
            ("namespace", self.namespace),
            ("name", self.name),
            ("group", self.group),
        ];
        let named = |(_, name): &(&str, &str)| !name.is_empty() && !self.right.is_cluster_wide();
        let names = names.into_iter().filter(named);
        names.fold(problem, |problem, (key, name)| {
            problem.with(key, shown(name))
        })
    }
}

impl Problem {
    /// A user who has logged in lacks a right.
    #[must_use]
    pub fn not_allowed(user: &str, wanted: RequiredRight<'_>) -> Self {
        let (deed, command) = (wanted.deed(), wanted.command(user));
        let message =
            format!("user `{user}` may not {deed}; an administrator can allow it: {command}");
        wanted.added_to(Self::new(Reason::NotAllowed, message), user)
    }

    /// The error for a client without a login: `anonymous` lacks the right `wanted`, or has no rights at all (`None`).
    /// `remark` explains why the client's certificate did not count as a login.
    /// `by_password` says that the client can send only a name and a password.
    #[must_use]
    pub fn login_missing(
        wanted: Option<RequiredRight<'_>>,
        remark: Option<&str>,
        by_password: bool,
    ) -> Self {
        let lacks = match wanted {
            Some(wanted) => format!("an anonymous client may not {}", wanted.deed()),
            None => "this cluster requires authentication".to_owned(),
        };
        let remark = remark.map_or_else(String::new, |remark| format!(", and {remark}"));
        let remedy = match by_password {
            true => HOW_TO_LOG_IN_BY_PASSWORD,
            false => HOW_TO_LOG_IN,
        };
        let problem = not_logged_in("missing", format!("{lacks}{remark}; {remedy}"));
        match wanted {
            Some(wanted) => wanted.added_to(problem, ANONYMOUS),
            None => problem,
        }
    }

    /// For a protocol with logins of its own: replaces the advice of [`Self::login_missing`]. Any other problem stays as it is.
    #[must_use]
    pub fn with_way_to_log_in(self, way: &str) -> Self {
        let ways = [HOW_TO_LOG_IN, HOW_TO_LOG_IN_BY_PASSWORD];
        let lacks = ways.iter().find_map(|end| self.message().strip_suffix(end));
        match lacks.map(|lacks| format!("{lacks}{way}")) {
            Some(message) => self.reworded(message),
            None => self,
        }
    }

    /// Adds the hint that `watch` is enough to declare an existing object. The remedy stays at the end of the message, for users to copy.
    #[must_use]
    pub fn or_watch_if_it_exists(self) -> Self {
        let said = self.message();
        let way_out = said.find("; an administrator can allow it: ");
        let Some(at) = way_out.or_else(|| said.find(&format!("; {HOW_TO_LOG_IN}"))) else {
            return self;
        };
        let (lacks, way_out) = said.split_at(at);
        let message = format!("{lacks} (`watch` is enough to declare what exists){way_out}");
        self.reworded(message)
    }

    /// The error for a login that is no longer valid: its secret has expired, or the user was disabled or deleted.
    #[must_use]
    pub fn login_over(user: &str) -> Self {
        refused(format!(
            "user `{user}` is no longer authenticated: its credential has expired or was revoked, or the user was disabled or deleted; \
             authenticate again, or ask an administrator"
        ))
    }

    /// The error for a token or password that was sent over an unencrypted connection.
    #[must_use]
    pub fn login_unencrypted(tls_scheme: &str) -> Self {
        let message = format!(
            "a token or password came over a connection that is not encrypted, and is refused; others may have read it, so \
             change it now, and connect with `{tls_scheme}://`"
        );
        not_logged_in("unencrypted", message)
    }

    /// The credentials are in no format that the node knows.
    #[must_use]
    pub fn login_unreadable() -> Self {
        refused("the credentials cannot be read: `authorization` must be `Bearer TOKEN`, or `Basic` with user and password".to_owned())
    }

    /// The token lacks the prefix of Ticketrail's tokens.
    #[must_use]
    pub fn no_token() -> Self {
        refused("this is not a Ticketrail token, which begins with `trk1_`; `ticketrail user rotate NAME` creates one. A JWT needs the setting `users.oidc_file`".to_owned())
    }

    /// The token was truncated, or changed in transit.
    #[must_use]
    pub fn token_damaged(chars: usize, whole: usize) -> Self {
        let what = match chars < whole {
            true => "shortened",
            false => "damaged",
        };
        refused(format!(
            "the token is {what}: it has {chars} characters, and a whole one has {whole}, with only hexadecimal digits and one `_` after \
             `trk1_`; copy it again"
        ))
    }

    /// The error for a token that is wrong, is unknown, or belongs to a disabled user.
    #[must_use]
    pub fn token_refused() -> Self {
        refused(
            "the token is not accepted: it is wrong, expired, revoked or from another cluster, or its user is disabled or deleted; an \
             administrator can create a new one: ticketrail user rotate NAME"
                .to_owned(),
        )
    }

    /// The error for an expired token. It names the user, so return it only to a caller that presented the whole token.
    #[must_use]
    pub fn token_ended(user: &str, end: WallTime) -> Self {
        let (end, name) = (whole_second(end), quoted(user));
        refused(format!(
            "this token of user `{user}` expired at {end}; log in again, or an administrator can create a new one: ticketrail user \
             rotate {name}"
        ))
    }

    /// The error for a JWT that is not accepted.
    #[must_use]
    pub fn jwt_refused(why: &str) -> Self {
        refused(format!("the JWT is not accepted: {why}"))
    }

    /// A JWT cannot be judged now, since its key is not cached and its provider does not answer.
    #[must_use]
    pub fn provider_unreachable(provider: &str) -> Self {
        let message = format!(
            "this node cannot fetch the keys of the OIDC provider `{provider}`, and its log says why; try again later"
        );
        Self::new(Reason::Overloaded, message)
    }

    /// The error for an access key that was used over an unencrypted connection. Its secret was not sent, and need not be changed.
    #[must_use]
    pub fn access_key_unencrypted() -> Self {
        let message = "an access key works only over an encrypted connection, since others could repeat its requests; connect with \
                       `https://`, and let a proxy do so too";
        not_logged_in("unencrypted", message.to_owned())
    }

    /// The error for an access key that is unknown, or belongs to a disabled user.
    #[must_use]
    pub fn access_key_refused() -> Self {
        refused(
            "the access key is not accepted: it is expired, revoked or from another cluster, or its user is disabled or deleted; an \
             administrator can create a new one: ticketrail user rotate NAME --access-key"
                .to_owned(),
        )
    }

    /// The error for an expired access key. It names the user, so return it only after a valid signature.
    #[must_use]
    pub fn access_key_ended(user: &str, end: WallTime) -> Self {
        let (end, name) = (whole_second(end), quoted(user));
        refused(format!(
            "this access key of user `{user}` expired at {end}; an administrator can create a new one: ticketrail user rotate {name} \
             --access-key"
        ))
    }

    /// The access key exists, but the protocol did not accept the request's signature. The metadata `login` is `signature`.
    #[must_use]
    pub fn signature_refused() -> Self {
        not_logged_in("signature", "the signature is not accepted".to_owned())
    }

    /// A node cannot check an access key, because it lacks the signing key. The metadata `login` is `signing_key`.
    #[must_use]
    pub fn signing_key_lacking(node: u64, has_another: bool) -> Self {
        let message = match has_another {
            true => format!(
                "node {node} cannot check this access key, which was created with another signing key; all nodes need the same \
                 `sqs.signing_key_file`. If that key is lost, create a new access key: ticketrail user rotate NAME --access-key"
            ),
            false => format!(
                "node {node} cannot check access keys, since it has no signing key; give it the `sqs.signing_key_file` of the other nodes"
            ),
        };
        not_logged_in("signing_key", message)
    }

    /// The same error for a wrong password, an unknown user and a disabled user.
    #[must_use]
    pub fn password_refused() -> Self {
        refused("the user or the password is wrong; an administrator can set a new password: ticketrail user password NAME".to_owned())
    }

    /// The same error for every refused SCRAM login, also if the user has no secret that works with SCRAM.
    #[must_use]
    pub fn scram_refused() -> Self {
        refused(
            "the user or the password is wrong, or this credential does not work with SCRAM (`ticketrail user show NAME` tells); an \
             administrator can create one that does: `ticketrail user rotate NAME`, or `ticketrail user password NAME --scram`"
                .to_owned(),
        )
    }

    /// The certificate belongs to a user who cannot log in with it.
    #[must_use]
    pub fn certificate_refused() -> Self {
        refused("the certificate is not accepted: its credential has expired or was revoked, or its user is disabled; ask an administrator".to_owned())
    }

    /// Too many wrong passwords came for this name from this host.
    #[must_use]
    pub fn login_paused(left: Duration) -> Self {
        let seconds = left.as_millis().div_ceil(1_000);
        let message = format!(
            "too many wrong passwords for this user came from this machine; try again in {seconds} s"
        );
        Self::new(Reason::Overloaded, message).retry_after(left)
    }

    /// Too many passwords are waiting to be checked.
    #[must_use]
    pub fn passwords_busy() -> Self {
        let message = "this node is checking too many passwords at once; try again, or authenticate with a token";
        Self::new(Reason::Overloaded, message)
    }

    /// A user is at its `max_connections`.
    #[must_use]
    pub fn too_many_connections(user: &str, max: u32) -> Self {
        let message = format!(
            "user `{user}` has reached its limit of connections to this node, {max}; close some, or an administrator can allow more: \
             ticketrail user update {} --max-connections N",
            quoted(user)
        );
        Self::new(Reason::Overloaded, message).with("user", user)
    }

    /// The error for a node that uses its certificate for anything but reading the cluster's status, or adding and promoting itself.
    #[must_use]
    pub fn only_for_itself(node: u64) -> Self {
        let message = format!(
            "with its certificate, node {node} may only ask for the cluster's status and to be added and promoted itself; authenticate as a user"
        );
        Self::new(Reason::NotAllowed, message)
    }

    /// The error for an anonymous client that would lock itself out by revoking its own `admin` right.
    #[must_use]
    pub fn would_lock_out() -> Self {
        let message = "this call is anonymous, and would revoke its own `admin` permission; first create an administrator (`ticketrail \
                       user create NAME`, `ticketrail user allow NAME admin`), then log in as that user and repeat it";
        Self::new(Reason::WouldLockOut, message)
    }
}

fn not_logged_in(login: &str, message: String) -> Problem {
    Problem::new(Reason::NotLoggedIn, message).with("login", login)
}

fn refused(message: String) -> Problem {
    not_logged_in("refused", message)
}

fn whole_second(time: WallTime) -> Timestamp {
    let seconds = i64::try_from(time.0 / 1_000).unwrap_or(i64::MAX);
    Timestamp { seconds, nanos: 0 }
}

/// Formats a name for an error message. It may contain anything, since rights are checked before names are validated.
fn shown(name: &str) -> String {
    let within = |(at, letter): &(usize, char)| at + letter.len_utf8() <= NAME_BYTES_MAX;
    let kept = name.char_indices().take_while(within);
    let printable = |(_, letter): (usize, char)| if letter.is_control() { '?' } else { letter };
    kept.map(printable).collect()
}

/// Quotes text as one shell word.
fn quoted(word: &str) -> String {
    let word = shown(word);
    let is_plain = |letter: char| letter.is_ascii_alphanumeric() || "_-.,/:@+".contains(letter);
    match word.chars().all(is_plain) {
        true => word,
        false => format!("'{}'", word.replace('\'', r"'\''")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn refusal(right: Right, [namespace, name, group]: [&str; 3]) -> String {
        let wanted = RequiredRight {
            right,
            namespace,
            name,
            group,
        };
        Problem::not_allowed("billing", wanted).message().to_owned()
    }

    #[test]
    fn a_refusal_has_the_command_that_allows_it() {
        assert_eq!(
            refusal(Right::Consume, ["shop", "orders", ""]),
            "user `billing` may not consume `orders` in namespace `shop`; an administrator can allow it: ticketrail user allow billing \
             consume orders --namespace shop"
        );
        for (right, names, end) in [
            (
                Right::Publish,
                ["default", "it's; *", ""],
                r"publish 'it'\''s; *'",
            ),
            (
                Right::Consume,
                ["default", "a", "b c"],
                "consume a --group 'b c'",
            ),
            (Right::Peek, ["default", "a", "b"], "peek a"),
            (Right::Publish, ["default", "", ""], "publish NAME"),
            (Right::Admin, ["*", "*", ""], "allow billing admin"),
        ] {
            let said = refusal(right, names);
            assert!(said.ends_with(end), "{said}");
        }
    }

    #[test]
    fn the_refusal_of_a_declaration_names_watch_before_the_way_out() {
        let wanted = RequiredRight {
            right: Right::Configure,
            namespace: "default",
            name: "a",
            group: "",
        };
        for problem in [
            Problem::not_allowed("billing", wanted),
            Problem::login_missing(Some(wanted), None, false),
        ] {
            let said = problem.or_watch_if_it_exists().message().to_owned();
            assert!(
                said.contains("`default` (`watch` is enough to declare what exists); "),
                "{said}"
            );
        }
    }

    #[test]
    fn a_name_that_is_not_checked_yet_stays_short_and_on_one_line() {
        let said = refusal(Right::Watch, ["default", &"ä\n".repeat(9_000), ""]);
        assert!(said.len() < 1_000 && !said.contains('\n'), "{said}");
    }
}
