//! `user`: who may log in, and what each may do.

use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, Subcommand};
use ticketrail_client::proto::Right;
use ticketrail_hints::parse_right;
use ticketrail_views::text::units::parse_duration;

const ALLOW_HELP: &str = "\
Permissions:
  watch      see settings, counts and consumers, but no messages; implied by any permission on a name
  publish    publish messages
  consume    receive and settle messages; on an exchange, bind a queue to it
  peek       read messages and dead letters without consuming them
  configure  create, change and delete queues, exchanges, bindings and schedules
  operate    purge, delete or cancel messages, pause, end leases, redrive, set labels, manage consumer
             groups, run schedules
  redrive    part of operate: redrive dead letters, and stop or undo that
  pause      part of operate: pause, resume, end leases
  admin      everything in the cluster, including users, namespaces, nodes and backups; no pattern
  backup     part of admin: create backups; no pattern
  audit      part of admin: read the audit log and the refusals; no pattern
  impersonate
             part of admin: publish messages whose user id names another user; no pattern

Examples:
  ticketrail user allow billing publish 'orders*'
  ticketrail user allow billing consume,peek invoices refunds --namespace shop
  ticketrail user allow billing consume events --group 'billing*'
  ticketrail user allow monitor watch '*' --namespace '*'
  ticketrail user allow ada admin";

const DISALLOW_EXAMPLES: &str = "\
Examples:
  ticketrail user disallow billing publish 'orders*'
  ticketrail user disallow anonymous configure,operate
  ticketrail user disallow billing all --namespace shop";

const CREATE_EXAMPLES: &str = "\
Examples:
  ticketrail user create billing --write-token billing.token
  ticketrail user create ada --password
  ticketrail user create shipping --certificate shipping.example.com
  ticketrail user create resizer --access-key > resizer.env";

const APPLY_EXAMPLE: &str = r#"Example:
  ticketrail user apply users.toml --dry-run

The file contains no credentials. Without `namespace`, a permission applies to the namespace of the command or its context:

  [users.billing]
  description = "the billing service"

  [[users.billing.allow]]
  rights = ["publish", "consume"]
  names = ["orders*"]
  namespace = "shop""#;

#[derive(Debug, Subcommand)]
pub(crate) enum User {
    #[command(alias = "add")]
    Create(CreateUser),
    /// List the users
    #[command(alias = "ls")]
    List,
    /// Show a user's permissions and credentials, and when each credential was last used
    ///
    /// For `anonymous` it shows which clients still connect without credentials, and the next step towards requiring authentication.
    #[command(after_help = "Example:\n  ticketrail user show anonymous")]
    Show {
        /// The user
        name: String,
    },
    /// Grant a user permissions on queues and exchanges
    #[command(alias = "grant", after_help = ALLOW_HELP)]
    Allow(Permissions),
    /// Revoke permissions from a user. Subscriptions and other streaming calls that need them end within a second
    ///
    /// It removes permissions as `user allow` granted them: there are no deny rules. Without a pattern it removes every grant of these
    /// permissions, in all namespaces unless --namespace is given. `all` means every permission.
    #[command(alias = "revoke", after_help = DISALLOW_EXAMPLES)]
    Disallow(Permissions),
    /// Show whether a user has a permission, and which grant provides it
    #[command(after_help = "Example:\n  ticketrail user explain billing consume orders")]
    Explain {
        /// The user
        name: String,
        /// The permission
        #[arg(value_parser = parse_right)]
        right: Right,
        /// The queue or exchange. `admin`, `backup`, `audit` and `impersonate` need none
        queue: Option<String>,
        /// A consumer group of that stream
        #[arg(long)]
        group: Option<String>,
    },
    /// Change a user's description, connection limit or home namespace
    Update {
        /// The user
        name: String,
        #[command(flatten)]
        settings: UserSettings,
        /// Change the home although the user is connected to Kafka's port. A running consumer then skips or repeats records
        #[arg(long, requires = "home")]
        force: bool,
    },
    /// Prevent a user from authenticating. It keeps its permissions and credentials
    Disable {
        /// The user
        name: String,
    },
    /// Let a disabled user authenticate again
    Enable {
        /// The user
        name: String,
    },
    /// Delete a user with its permissions and credentials. `anonymous` stays, and loses all its permissions
    #[command(alias = "rm")]
    Delete {
        /// The user
        name: String,
        /// Do not ask for confirmation. Required if there is no terminal
        #[arg(long)]
        yes: bool,
    },
    Rotate(Rotate),
    /// Set a new password for a user, and revoke the old ones
    ///
    /// It asks twice at a terminal, and otherwise reads one line of standard input. Users who are not administrators may change their own
    /// password. They enter the current one first.
    Password {
        /// The user
        name: String,
        /// Let the password also work with SCRAM on the Kafka port, as tokens do. It is then easier to guess from a stolen disk or backup
        #[arg(long)]
        scram: bool,
    },
    /// Let client certificates with a certain name authenticate as a user
    #[command(after_help = "Example:\n  ticketrail user certificate shipping shipping.example.com")]
    Certificate {
        /// The user
        name: String,
        /// The common name of the certificate, or one of its DNS or URI names
        #[arg(value_name = "CERTNAME")]
        certificate_name: String,
    },
    /// Revoke a credential: a token, a password, an access key or a certificate name. Subscriptions and other streaming calls that use it end too
    #[command(
        after_help = "Example:\n  ticketrail user end-secret billing 5f0c2e9a41d7b368 --after 1d"
    )]
    EndSecret {
        /// The user
        name: String,
        /// The id of the credential, as `user show` lists it
        id: String,
        /// Let it expire after this time, replacing its current expiry [default: immediately]
        #[arg(long, value_parser = parse_duration, value_name = "DURATION")]
        after: Option<Duration>,
    },
    /// Print the users and their permissions as a file for `apply`, without credentials
    #[command(after_help = "Example:\n  ticketrail user export > users.toml")]
    Export,
    /// Create users, and change their permissions to match a file
    ///
    /// Each user in the file gets exactly the permissions that it lists. Users that it does not name are kept. A new user has no
    /// credentials.
    #[command(after_help = APPLY_EXAMPLE)]
    Apply {
        /// The file, in TOML. `-` is standard input
        file: PathBuf,
        /// Show the changes without making them
        #[arg(long)]
        dry_run: bool,
    },
}

/// Create a user. By default it gets a token, which is printed once
///
/// The token is the only thing printed to standard output. A new user has no permissions: grant them with `ticketrail user allow`.
#[derive(Debug, Args)]
#[command(after_help = CREATE_EXAMPLES)]
pub(crate) struct CreateUser {
    /// The name
    pub(crate) name: String,
    /// Set a password instead. It is prompted for twice at a terminal, or read as one line of standard input
    #[arg(long, group = "secret")]
    pub(crate) password: bool,
    /// Let the password also work with SCRAM on the Kafka port, as tokens do. It is then easier to guess from a stolen disk or backup
    #[arg(long, requires = "password", conflicts_with_all = ["certificate", "access_key", "no_secret", "write_token"])]
    pub(crate) scram: bool,
    /// Let it authenticate with client certificates of this name instead
    #[arg(long, value_name = "CERTNAME", group = "secret")]
    pub(crate) certificate: Option<String>,
    /// Issue an access key for the SQS port instead, and print it as environment variables. With --namespace, its requests go there
    #[arg(long, group = "secret")]
    pub(crate) access_key: bool,
    /// Create the user without credentials
    #[arg(long, group = "secret")]
    pub(crate) no_secret: bool,
    /// Write the token to a new file that only you can read, and do not print it
    #[arg(long, value_name = "FILE", group = "secret")]
    pub(crate) write_token: Option<PathBuf>,
    /// Let the credential expire after this time [default: never]
    #[arg(long, value_parser = parse_duration, value_name = "DURATION", conflicts_with = "no_secret")]
    pub(crate) valid_for: Option<Duration>,
    #[command(flatten)]
    pub(crate) settings: UserSettings,
}

/// Issue a new token or access key for a user. Earlier ones keep working until they expire or are revoked
#[derive(Debug, Args)]
#[command(
    after_help = "Example:\n  ticketrail user rotate billing --write-token billing.token --end-old 7d"
)]
pub(crate) struct Rotate {
    /// The user
    pub(crate) name: String,
    /// Issue an access key for the SQS port instead. It has the namespace of the user's last one, unless --namespace is given. --end-old
    /// and --valid-for then apply to access keys
    #[arg(long, conflicts_with = "write_token")]
    pub(crate) access_key: bool,
    /// Let the earlier tokens expire after this time, or immediately with 0s
    #[arg(long, value_parser = parse_duration, value_name = "DURATION")]
    pub(crate) end_old: Option<Duration>,
    /// Write the token to this file, and do not print it. An existing token in the file is replaced atomically
    #[arg(long, value_name = "FILE")]
    pub(crate) write_token: Option<PathBuf>,
    /// Let the new token expire after this time [default: never]
    #[arg(long, value_parser = parse_duration, value_name = "DURATION")]
    pub(crate) valid_for: Option<Duration>,
}

#[derive(Debug, Default, PartialEq, Args)]
pub(crate) struct UserSettings {
    /// A description of who or what this user is
    #[arg(long, value_name = "TEXT")]
    pub(crate) description: Option<String>,
    /// The maximum number of connections per node, or 0 for no per-user limit
    #[arg(long, value_name = "N")]
    pub(crate) max_connections: Option<u32>,
    /// The namespace in which it works where a protocol names none, as Kafka's does, or '' for that of the port's settings
    #[arg(long, value_name = "NAMESPACE")]
    pub(crate) home: Option<String>,
}

/// What `allow` and `disallow` name.
#[derive(Debug, Args)]
pub(crate) struct Permissions {
    /// The user
    pub(crate) name: String,
    /// The permissions, separated by commas: watch, publish, consume, peek, configure, operate, redrive, pause, admin, backup, audit, impersonate
    #[arg(value_parser = parse_rights)]
    pub(crate) rights: Rights,
    /// Names of queues and exchanges, or prefixes followed by `*`. Quote a `*` for the shell. --namespace accepts a pattern, too
    #[arg(value_name = "PATTERN")]
    pub(crate) patterns: Vec<String>,
    /// For consume, operate, redrive and pause: only in the consumer groups that match this pattern
    #[arg(long, value_name = "PATTERN")]
    pub(crate) group: Option<String>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Rights {
    All,
    These(Vec<Right>),
}

fn parse_rights(text: &str) -> Result<Rights, String> {
    if text == "all" {
        return Ok(Rights::All);
    }
    let words = text.split(',').map(str::trim);
    let mut rights = words.map(parse_right).collect::<Result<Vec<_>, _>>()?;
    rights.sort();
    rights.dedup();
    Ok(Rights::These(rights))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_right_that_does_not_exist_is_told_with_those_that_do() {
        let both = Rights::These(vec![Right::Publish, Right::Peek]);
        assert_eq!(parse_rights("peek, publish,peek"), Ok(both));
        for (typed, meant) in [("pubish", "`publish`?"), ("watch,read", "`consume`?")] {
            let told = parse_rights(typed).unwrap_err();
            assert!(
                told.contains(meant) && told.contains("operate, admin"),
                "{told}"
            );
        }
        assert!(parse_rights("").is_err() && parse_rights("all,peek").is_err());
    }
}
