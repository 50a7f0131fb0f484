//! `user`: who may log in, and what each may do.

use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, Subcommand};
use ticketrail_client::proto::Right;
use ticketrail_hints::nearest_name;
use ticketrail_views::text::units::parse_duration;

const ALLOW_HELP: &str = "\
Rights:
  watch      see settings, counts and consumers, but no message; every right on names includes it
  publish    publish messages
  consume    receive and settle messages; on an exchange, bind a queue to it
  peek       read messages and dead letters without taking them
  configure  create, change and delete queues, exchanges and bindings
  operate    purge, pause, end leases, redrive, set labels, manage consumer groups
  redrive    of operate, only: redrive dead letters, and stop or undo that
  pause      of operate, only: pause, resume, end leases
  admin      everything in the cluster, also users, namespaces, nodes and backups; takes no pattern
  backup     of admin, only: make backups; takes no pattern
  audit      of admin, only: read the audit log and the refusals; takes no pattern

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
  ticketrail user create shipping --certificate shipping.example.com";

const APPLY_EXAMPLE: &str = r#"Example:
  ticketrail user apply users.toml --dry-run

The file has no secrets. Without `namespace`, a permission is for the namespace of the command or its context:

  [users.billing]
  description = "the billing service"

  [[users.billing.allow]]
  rights = ["publish", "consume"]
  names = ["orders*"]
  namespace = "shop""#;

/// Other brokers' names for rights, each with the equivalent right in Ticketrail.
const ELSEWHERE: [(&str, Right); 9] = [
    ("read", Right::Consume),
    ("receive", Right::Consume),
    ("subscribe", Right::Consume),
    ("write", Right::Publish),
    ("send", Right::Publish),
    ("produce", Right::Publish),
    ("monitor", Right::Watch),
    ("create", Right::Configure),
    ("purge", Right::Operate),
];

#[derive(Debug, Subcommand)]
pub(crate) enum User {
    #[command(alias = "add")]
    Create(CreateUser),
    /// List the users
    #[command(alias = "ls")]
    List,
    /// Show a user's rights and secrets, and when each secret was last used
    ///
    /// For `anonymous` it shows who still comes without a login, and the next step of closing the cluster.
    #[command(after_help = "Example:\n  ticketrail user show anonymous")]
    Show {
        /// The user
        name: String,
    },
    /// Give a user rights on queues and exchanges
    #[command(alias = "grant", after_help = ALLOW_HELP)]
    Allow(Permissions),
    /// Take rights from a user. Open streams that need them end within a second
    ///
    /// It removes permissions as `user allow` gave them: there are no rules that forbid. Without a pattern it removes every
    /// permission of these rights: in all namespaces, unless --namespace is given. `all` means every right.
    #[command(alias = "revoke", after_help = DISALLOW_EXAMPLES)]
    Disallow(Permissions),
    /// Say whether a user has a right, and by which permission
    #[command(after_help = "Example:\n  ticketrail user explain billing consume orders")]
    Explain {
        /// The user
        name: String,
        /// The right
        #[arg(value_parser = parse_right)]
        right: Right,
        /// The queue or exchange. `admin`, `backup` and `audit` need none
        queue: Option<String>,
        /// A consumer group of that stream
        #[arg(long)]
        group: Option<String>,
    },
    /// Change a user's description or limit of connections
    Update {
        /// The user
        name: String,
        #[command(flatten)]
        settings: UserSettings,
    },
    /// Stop a user from logging in. It keeps its rights and secrets
    Disable {
        /// The user
        name: String,
    },
    /// Let a disabled user log in again
    Enable {
        /// The user
        name: String,
    },
    /// Delete a user with its rights and secrets. `anonymous` stays, and loses all its rights
    #[command(alias = "rm")]
    Delete {
        /// The user
        name: String,
        /// Do not ask for confirmation. Required if there is no terminal
        #[arg(long)]
        yes: bool,
    },
    Rotate(Rotate),
    /// Give a user a new password, and end the old ones
    ///
    /// It asks twice at a terminal, and otherwise reads one line of standard input. Users who are no administrators may change
    /// their own password. They give the current one first.
    Password {
        /// The user
        name: String,
    },
    /// Let client certificates with a certain name log in as a user
    #[command(after_help = "Example:\n  ticketrail user certificate shipping shipping.example.com")]
    Certificate {
        /// The user
        name: String,
        /// The common name of the certificate, or one of its DNS or URI names
        #[arg(value_name = "CERTNAME")]
        certificate_name: String,
    },
    /// End a token, a password or a certificate name. Open streams that use it end with it
    #[command(
        after_help = "Example:\n  ticketrail user end-secret billing 5f0c2e9a41d7b368 --after 1d"
    )]
    EndSecret {
        /// The user
        name: String,
        /// The id of the secret, as `user show` lists it
        id: String,
        /// End it after this time, in place of the end that it has [default: at once]
        #[arg(long, value_parser = parse_duration, value_name = "DURATION")]
        after: Option<Duration>,
    },
    /// Print the users and their rights as a file for `apply`, without secrets
    #[command(after_help = "Example:\n  ticketrail user export > users.toml")]
    Export,
    /// Create users, and change their rights to match a file
    ///
    /// Each user of the file gets exactly the rights that it lists. Users that it does not name are kept. A new user has no secret.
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
/// The token stands alone on standard output. A new user has no rights: give it some with `ticketrail user allow`.
#[derive(Debug, Args)]
#[command(after_help = CREATE_EXAMPLES)]
pub(crate) struct CreateUser {
    /// The name
    pub(crate) name: String,
    /// Give it a password instead: asked twice at a terminal, or else one line of standard input
    #[arg(long, group = "secret")]
    pub(crate) password: bool,
    /// Let it log in with client certificates of this name instead
    #[arg(long, value_name = "CERTNAME", group = "secret")]
    pub(crate) certificate: Option<String>,
    /// Give it no secret yet
    #[arg(long, group = "secret")]
    pub(crate) no_secret: bool,
    /// Write the token to a new file that only you can read, and do not print it
    #[arg(long, value_name = "FILE", group = "secret")]
    pub(crate) write_token: Option<PathBuf>,
    /// End the secret after this time [default: never]
    #[arg(long, value_parser = parse_duration, value_name = "DURATION", conflicts_with = "no_secret")]
    pub(crate) valid_for: Option<Duration>,
    #[command(flatten)]
    pub(crate) settings: UserSettings,
}

/// Give a user another token. The earlier ones go on working until they are ended
#[derive(Debug, Args)]
#[command(
    after_help = "Example:\n  ticketrail user rotate billing --write-token billing.token --end-old 7d"
)]
pub(crate) struct Rotate {
    /// The user
    pub(crate) name: String,
    /// End the earlier tokens after this time, or at once with 0s
    #[arg(long, value_parser = parse_duration, value_name = "DURATION")]
    pub(crate) end_old: Option<Duration>,
    /// Write the token to this file, and do not print it. A token that is there is replaced in one step
    #[arg(long, value_name = "FILE")]
    pub(crate) write_token: Option<PathBuf>,
    /// End the new token after this time [default: never]
    #[arg(long, value_parser = parse_duration, value_name = "DURATION")]
    pub(crate) valid_for: Option<Duration>,
}

#[derive(Debug, Args)]
pub(crate) struct UserSettings {
    /// Text for people: who or what this user is
    #[arg(long, value_name = "TEXT")]
    pub(crate) description: Option<String>,
    /// The most connections that it may have on each node, or 0 for no limit of its own
    #[arg(long, value_name = "N")]
    pub(crate) max_connections: Option<u32>,
}

/// What `allow` and `disallow` name.
#[derive(Debug, Args)]
pub(crate) struct Permissions {
    /// The user
    pub(crate) name: String,
    /// The rights, separated by commas: watch, publish, consume, peek, configure, operate, redrive, pause, admin, backup, audit
    #[arg(value_parser = parse_rights)]
    pub(crate) rights: Rights,
    /// Names of queues and exchanges, or their beginnings followed by `*`. Quote a `*` for the shell. --namespace takes a pattern, too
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

pub(crate) fn parse_right(word: &str) -> Result<Right, String> {
    Right::from_word(word).ok_or_else(|| {
        let words: Vec<&str> = Right::all().map(Right::word).collect();
        let known = ELSEWHERE.iter().find(|(other, _)| *other == word);
        let meant = known.map(|(_, right)| right.word());
        let meant = meant.or_else(|| nearest_name(word, words.iter().copied()));
        let meant = meant.map(|meant| format!("did you mean `{meant}`? "));
        format!(
            "there is no right `{word}`: {}The rights are {}",
            meant.unwrap_or_default(),
            words.join(", ")
        )
    })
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
