//! The arguments of `ticketrail context`. A context stores a cluster's connection options under a name.

use clap::Subcommand;

const ADD_EXAMPLES: &str = "\
Examples:
  ticketrail context add prod --endpoints a:7400,b:7400,c:7400 --ca ticketrail-ca.pem --token-file admin.token
  ticketrail context add shop --endpoints https://queues.example.com:7400 --namespace shop --use";

#[derive(Debug, Subcommand)]
pub(crate) enum Contexts {
    /// Store --endpoints, --ca, --server-name, --namespace and the token of --token-file under a name
    ///
    /// The context gets a copy of the CA and of the token, so the files are not needed afterwards. Environment variables are not stored.
    /// The first context becomes the current one.
    #[command(alias = "create", after_help = ADD_EXAMPLES)]
    Add {
        /// The name: letters, digits, `.`, `-` and `_`
        #[arg(value_parser = parse_name)]
        name: String,
        /// Make it the current context
        #[arg(long = "use")]
        make_current: bool,
        /// Replace the context of this name, if there is one. Its credentials are kept if an address and a CA stay the same
        #[arg(long)]
        replace: bool,
    },
    /// Make a context the current one, which commands use if they are given no endpoints
    Use {
        /// The context
        #[arg(required_unless_present = "none")]
        name: Option<String>,
        /// Use no context: commands go to the nodes of `ticketrail dev`
        #[arg(long, conflicts_with = "name")]
        none: bool,
    },
    /// List the contexts
    #[command(alias = "ls")]
    List,
    /// Show a context
    Show {
        /// The context [default: that of --context, else the current one]
        name: Option<String>,
    },
    /// Remove a context. Its cluster is not changed
    #[command(aliases = ["rm", "delete"])]
    Remove {
        /// The context
        name: String,
    },
}

fn parse_name(text: &str) -> Result<String, String> {
    let is_allowed = |c: char| c.is_ascii_alphanumeric() || "._-".contains(c);
    match !text.is_empty() && !text.starts_with('-') && text.chars().all(is_allowed) {
        true => Ok(text.to_owned()),
        false => Err("use letters, digits, `.`, `-` and `_`, and do not begin with `-`".to_owned()),
    }
}
