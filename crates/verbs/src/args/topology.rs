//! The arguments of `ticketrail topology`.

use std::path::PathBuf;

use clap::{Args, Subcommand};

#[derive(Debug, Subcommand)]
pub(crate) enum Topology {
    Apply(ApplyFile),
    /// Print the queues, exchanges, bindings, schedules and policies of the namespace as a file for `apply`
    #[command(after_help = "Example:\n  ticketrail topology export > shop.toml")]
    Export,
    Import(ImportFile),
}

/// Create the virtual hosts, queues, exchanges, bindings and policies that RabbitMQ has exported
///
/// Each virtual host becomes a namespace, and `/` is `default`. Only the export of a single virtual host goes to --namespace. What
/// cannot be a policy here becomes a setting of the imported queues and exchanges. The command lists what it leaves out, such as
/// shovels. It changes no existing queue, exchange or policy, so you can repeat it.
#[derive(Debug, Clone, Args)]
#[command(after_help = "Example:\n  ticketrail topology import definitions.json --dry-run")]
pub(crate) struct ImportFile {
    /// The file from `rabbitmqctl export_definitions` or the management plugin. `-` is standard input
    pub(crate) file: PathBuf,
    /// Show what would be created and left out, without creating anything
    #[arg(long)]
    pub(crate) dry_run: bool,
    /// Exit with 1 if a queue, exchange, binding or policy, or one of their settings, is left out. The rest is still created, unless you give
    /// --dry-run. Shovels and tags do not count; users and their permissions count only with --users
    #[arg(long)]
    pub(crate) strict: bool,
    /// Also create the users, with their passwords and the permissions that stay within RabbitMQ's. Leaves out `guest`, the names in
    /// `users.anonymous_names`, and users that exist or have no password hash. Needs `admin`
    #[arg(long)]
    pub(crate) users: bool,
}

/// Help text with an example of the file that `topology apply` reads.
const EXAMPLE: &str = r#"Example:
  ticketrail topology apply shop.toml --dry-run

The file declares queues (with the settings of `queue create`), exchanges, bindings, schedules and policies:

  [queues.errors]
  message_ttl = "1d"
  dead_letter = "dead"

  [exchanges.logs]
  type = "topic"

  [[bindings]]
  exchange = "logs"
  queue = "errors"
  key = "*.error"

  [policies.careful]
  pattern = ".*"
  max_deliveries = 10

  [schedules.heartbeat]
  cron = "*/5 * * * *"
  exchange = "logs"
  key = "cron.info"
  body = "alive""#;

/// Create and change the queues, exchanges, bindings, schedules and policies of the namespace to match a file
///
/// The command shows the changes and then makes them: + is created, ~ is changed, and - is deleted. Anything that the file does
/// not name is kept, unless --delete-others is given.
#[derive(Debug, Clone, Args)]
#[command(after_help = EXAMPLE)]
pub(crate) struct ApplyFile {
    /// The file, in TOML, or the Config.json of the Service Bus emulator. `-` is standard input
    pub(crate) file: PathBuf,
    /// Show the changes and the messages that they would delete, without making them
    #[arg(long)]
    pub(crate) dry_run: bool,
    /// Delete the queues, exchanges, bindings and schedules that the file does not name. Refused if such a queue contains messages.
    /// Other policies are deleted only if the file has some
    #[arg(long)]
    pub(crate) delete_others: bool,
    /// Do not ask for confirmation before deleting. Without a terminal, --delete-others requires it, and so does a policy that deletes
    /// messages
    #[arg(long)]
    pub(crate) yes: bool,
}
