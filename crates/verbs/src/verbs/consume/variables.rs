//! A command's environment variables: its parent's connection settings, and everything about its message but the body.

use std::ffi::OsString;

use ticketrail_client::{Delivery, Login};
use tokio::process::Command;

use crate::args::{By, Global, Origin};
use crate::contexts::LOGIN_VARIABLES;
use crate::process::variables::{HEADER, OF_A_MESSAGE, is_of_a_message};
use crate::queues::source::Source;
use crate::show::message::{header_text, receipt};

const PASSWORD_FILE: &str = "TICKETRAIL_PASSWORD_FILE";
/// Linux starts no program with a longer variable.
const VARIABLE_BYTES_MAX: usize = 128 << 10;
/// The room for a message's variables: half of what Linux allows for all variables and arguments by default.
const VARIABLES_BYTES_MAX: usize = 1 << 20;

/// Sets the environment variables of `command`. They may include the token or password itself only if `with_secret` is set.
pub(super) fn set(
    command: &mut Command,
    global: &Global,
    with_secret: bool,
    source: &Source,
    delivery: &Delivery,
) {
    for (name, _) in std::env::vars_os() {
        if name.to_str().is_some_and(is_of_a_message) {
            command.env_remove(name);
        }
    }
    command
        .env("TICKETRAIL_ENDPOINTS", &global.endpoints)
        .env("TICKETRAIL_NAMESPACE", &global.namespace);
    let has_password_file = std::env::var_os(PASSWORD_FILE).is_some_and(|path| !path.is_empty());
    let login = InheritedLogin::of(global, with_secret, has_password_file);
    if !login.keeps_variables {
        for name in LOGIN_VARIABLES {
            command.env_remove(name);
        }
    }
    command.envs(login.variable);
    let context = global.context.clone().filter(|_| login.names_context);
    for (name, value) in [
        ("TICKETRAIL_CONTEXT", &context),
        ("TICKETRAIL_CA", &global.ca),
        ("TICKETRAIL_SERVER_NAME", &global.server_name),
    ] {
        match value {
            Some(value) => command.env(name, value),
            None => command.env_remove(name),
        };
    }
    let message = delivery.message();
    let properties = message.properties().cloned().unwrap_or_default();
    let note = delivery
        .progress()
        .and_then(|progress| progress.note.clone());
    let key = properties.ordering_key_text();
    let values: [String; OF_A_MESSAGE.len()] = [
        delivery.message_id().to_string(),
        source.queue.clone(),
        source.group.clone(),
        delivery.offset().to_string(),
        delivery.delivery_count().to_string(),
        delivery.exchange().to_owned(),
        delivery.routing_key().to_owned(),
        properties.reply_to,
        properties.correlation_id,
        properties.content_type,
        key,
        properties.deduplication_id,
        receipt(delivery.receipt()),
        note.unwrap_or_default(),
    ];
    let own = OF_A_MESSAGE.map(str::to_owned).into_iter().zip(values);
    let headers = message.headers();
    let headers = headers.map(|(key, value)| (header_name(key), header_text(&value)));
    // Skip what the environment cannot hold, or the command would not start. The message itself is unchanged.
    let mut room = VARIABLES_BYTES_MAX;
    for (name, text) in own.chain(headers) {
        let bytes = name.len() + text.len() + "=\0".len() + size_of::<usize>();
        if bytes <= room.min(VARIABLE_BYTES_MAX) && !text.contains('\0') {
            room -= bytes;
            command.env(name, text);
        }
    }
}

/// How a command inherits this process's login. Secrets are withheld by default, since commands and their children may log their variables.
struct InheritedLogin {
    /// Whether the command inherits the login variables of this process.
    keeps_variables: bool,
    variable: Option<(&'static str, OsString)>,
    names_context: bool,
}

impl InheritedLogin {
    fn of(global: &Global, with_secret: bool, has_password_file: bool) -> Self {
        let chosen = &global.login;
        let mut handed = Self {
            keeps_variables: false,
            variable: None,
            // Omitting the context loses only its login: the other variables carry the rest, even to programs that know no contexts.
            names_context: follows_context(global),
        };
        match (&chosen.login, chosen.origin) {
            (None, _) => {}
            (Some(Login::TokenFile(path)), _) => {
                // Make the path absolute, since the command may change its working directory.
                let path = std::path::absolute(path).unwrap_or_else(|_| path.clone());
                handed.variable = Some(("TICKETRAIL_TOKEN_FILE", path.into()));
            }
            (Some(Login::Token(token)), _) if with_secret => {
                handed.variable = Some(("TICKETRAIL_TOKEN", token.into()));
            }
            (Some(_), Origin::Context) => handed.names_context = chosen.keeps_namespace,
            (Some(Login::Certificate { .. }), _) => handed.keeps_variables = true,
            (Some(Login::Password { .. }), _) if with_secret || has_password_file => {
                handed.keeps_variables = true;
            }
            // Do not pass the context on: with its login, the command would act as a different user than this process.
            (Some(_), _) => handed.names_context = false,
        }
        handed
    }
}

/// Whether to pass the context's name to a command, so that it picks up a replaced CA. A named context overrides the other variables,
/// so the name is passed only if no option has overridden the context's settings.
fn follows_context(global: &Global) -> bool {
    let given = global.given;
    let options = [
        given.endpoints,
        given.ca,
        given.server_name,
        given.namespace,
    ];
    global.ca.is_some() && options == [By::Nobody; 4]
}

fn header_name(key: &str) -> String {
    let upper = key.chars().map(|c| match c.is_ascii_alphanumeric() {
        true => c.to_ascii_uppercase(),
        false => '_',
    });
    format!("{HEADER}{}", upper.collect::<String>())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn header_names_fit_the_environment() {
        assert_eq!(header_name("trace-id.v2"), "TICKETRAIL_HEADER_TRACE_ID_V2");
    }
}
