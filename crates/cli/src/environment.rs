//! Checks for environment variables that a node would silently ignore. A misspelt one is an error, like a misspelt key in the config file.
//!
//! Unrelated variables may also begin with `TICKETRAIL_`: those of a user's scripts, and those that Kubernetes sets for a service so named.

use clap::CommandFactory;
use ticketrail_hints::nearest_name;
use ticketrail_verbs::args::Arguments;
use ticketrail_verbs::contexts::{FILE_VARIABLE, LOGIN_VARIABLES};
use ticketrail_verbs::failure::{Failure, Result};
use ticketrail_verbs::process::variables::is_of_a_message;

const PREFIX: &str = "TICKETRAIL_";
const OF_TLS: &str = "TLS_";
/// Variables that only clients read. A similar name, such as `TICKETRAIL_CI`, is not treated as a misspelt node setting.
const ONLY_OF_CLIENTS: [&str; 3] = ["CA", "CONTEXT", "SERVER_NAME"];

/// An environment variable that this program reads, and the equivalent command-line flag.
struct Known {
    variable: String,
    /// The flag's name, spelt like a variable.
    flag: String,
}

/// Refuses a variable that looks like a misspelt setting, and reports the other unused ones.
///
/// # Errors
/// A usage error with the variable's name and what may have been meant.
pub(crate) fn check() -> Result<Vec<String>> {
    let names = std::env::vars_os().filter_map(|(name, _)| name.into_string().ok());
    look(names, &known())
}

fn known() -> Vec<Known> {
    let command = Arguments::command();
    let own = command.get_arguments();
    let verbs = command
        .get_subcommands()
        .flat_map(clap::Command::get_arguments);
    let known = own.chain(verbs).filter_map(|argument| {
        let variable = argument.get_env()?.to_str()?;
        let flag = argument.get_long().unwrap_or_default();
        Some(Known {
            variable: variable.strip_prefix(PREFIX)?.to_owned(),
            flag: flag.replace('-', "_").to_uppercase(),
        })
    });
    known.collect()
}

fn look(names: impl Iterator<Item = String>, known: &[Known]) -> Result<Vec<String>> {
    let mut unread = Vec::new();
    for name in names {
        let Some(rest) = name.strip_prefix(PREFIX) else {
            continue;
        };
        let is_known = known.iter().any(|one| one.variable == rest)
            || name == FILE_VARIABLE
            || LOGIN_VARIABLES.contains(&name.as_str());
        if is_known || is_of_a_service(rest) || is_of_a_message(&name) {
            continue;
        }
        // Match `[tls]` keys only with the `TLS_` prefix: without it they clash with scripts' variables, such as `TICKETRAIL_NODE_NAME`.
        let is_meant = |key: &String| rest.starts_with(OF_TLS) || !key.starts_with("tls.");
        if let Some(key) = ticketrail_server::setting_called(rest).filter(is_meant) {
            return Err(Failure::Usage(format!(
                "`{name}` is not a supported variable: `{key}` can only be set in the file of --config"
            )));
        }
        let as_flag = known.iter().find(|one| one.flag == rest);
        let variables = known.iter().map(|one| one.variable.as_str());
        let variables = variables.filter(|variable| !ONLY_OF_CLIENTS.contains(variable));
        // Catch near misses such as `TLS_CERT` or `TLS_KEY_FILE`: ignoring them would start the node without TLS.
        let resembles = |variable: &&str| variable.starts_with(rest) || rest.starts_with(variable);
        let of_tls = variables
            .clone()
            .find(resembles)
            .filter(|_| rest.starts_with(OF_TLS));
        let meant = as_flag.map(|one| one.variable.as_str()).or(of_tls);
        match meant.or_else(|| nearest_name(rest, variables)) {
            Some(meant) => {
                return Err(Failure::Usage(format!(
                    "`{name}` is not a Ticketrail variable: did you mean `{PREFIX}{meant}`?"
                )));
            }
            None => unread.push(name),
        }
    }
    Ok(unread)
}

/// Whether Kubernetes or a Docker link made this variable, for a service with a name like `ticketrail` or `ticketrail-nodes`.
fn is_of_a_service(rest: &str) -> bool {
    let words: Vec<&str> = rest.split('_').collect();
    let has = |word: &str| words.contains(&word);
    rest == "PORT"
        || rest.ends_with("_PORT")
        || (has("SERVICE") && (has("HOST") || has("PORT")))
        || (has("PORT") && (has("TCP") || has("UDP")))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn told(name: &str) -> Result<Vec<String>, String> {
        let found = look(std::iter::once(name.to_owned()), &known());
        found.map_err(|failure| failure.lines().remove(0))
    }

    #[test]
    fn a_misspelt_variable_is_refused_with_what_was_meant() {
        for (name, meant) in [
            ("TICKETRAIL_NODEID", "TICKETRAIL_NODE_ID"),
            ("TICKETRAIL_LISTN", "TICKETRAIL_LISTEN"),
            ("TICKETRAIL_METRIC_LISTEN", "TICKETRAIL_METRICS_LISTEN"),
            ("TICKETRAIL_BOOTSTAP", "TICKETRAIL_BOOTSTRAP"),
            ("TICKETRAIL_TLS_CERT", "TICKETRAIL_TLS_CERTIFICATE"),
            ("TICKETRAIL_TLS_KEY_FILE", "TICKETRAIL_TLS_KEY"),
            ("TICKETRAIL_TLS_NODE_NAME", "tls.node_name"),
            ("TICKETRAIL_LOG_LEVEL", "TICKETRAIL_LOG"),
            ("TICKETRAIL_LIMITS_BODY_BYTES_MAX", "limits.body_bytes_max"),
            (
                "TICKETRAIL_DISK_FREE_BYTES_MIN",
                "limits.disk_free_bytes_min",
            ),
        ] {
            let refused = told(name).unwrap_err();
            assert!(refused.contains(&format!("`{name}`")), "{refused}");
            assert!(refused.contains(&format!("`{meant}`")), "{refused}");
        }
    }

    #[test]
    fn what_is_nobodys_mistake_is_left_alone() {
        for name in [
            "TICKETRAIL_NODE_ID",
            "TICKETRAIL_ENDPOINTS",
            "TICKETRAIL_CONFIG",
            "TICKETRAIL_CA",
            "TICKETRAIL_SERVER_NAME",
            "TICKETRAIL_CONTEXT",
            "TICKETRAIL_CONTEXTS_FILE",
            "TICKETRAIL_TOKEN_FILE",
            "TICKETRAIL_KEY",
            "TICKETRAIL_TLS_CERTIFICATE",
            "TICKETRAIL_TLS_REQUIRE",
            "TICKETRAIL_SERVICE_HOST",
            "TICKETRAIL_SERVICE_PORT_CLIENTS",
            "TICKETRAIL_PORT",
            "TICKETRAIL_PORT_7400_TCP_ADDR",
            "TICKETRAIL_NODES_SERVICE_HOST",
            "TICKETRAIL_REPLY_TO",
            "TICKETRAIL_HEADER_LISTEN",
            "PATH",
        ] {
            assert_eq!(told(name), Ok(Vec::new()), "{name}");
        }
        for name in [
            "TICKETRAIL_VERSION",
            "TICKETRAIL_IMAGE",
            "TICKETRAIL_FAULTS",
            "TICKETRAIL_CI",
            "TICKETRAIL_NODE_NAME",
        ] {
            assert_eq!(told(name), Ok(vec![name.to_owned()]));
        }
    }
}
