//! The options of commands that may delete messages.

use clap::Args;

#[derive(Debug, Clone, Copy, Args)]
pub(crate) struct Consent {
    /// Show how many messages would be deleted, and for which groups. Change nothing
    #[arg(long)]
    pub(crate) dry_run: bool,
    /// Do not ask before deleting messages. Only interactive commands ask; scripts do not
    #[arg(long)]
    pub(crate) yes: bool,
}
