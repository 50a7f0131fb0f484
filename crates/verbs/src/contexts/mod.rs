//! Which cluster a command goes to: by its flags, the variables, and the contexts that the user has stored.
//!
//! | a context is | it is used | these win over it |
//! | --- | --- | --- |
//! | named, by `--context` or its variable | always | flags |
//! | the current one | if no endpoints are given | flags and variables |
//!
//! `login` says which login it uses.

mod ca;
mod file;
mod login;

use ticketrail_client::{Code, Login};
use ticketrail_tls::{Connector, Pem, Trust};

use crate::args::{By, ENDPOINTS_DEFAULT, Global};
use crate::failure::{Failure, Result};

pub(crate) use ca::Ca;
pub use file::FILE_VARIABLE;
pub(crate) use file::{ContextsFile, Stored};
pub use login::LOGIN_VARIABLES;
pub(crate) use login::{StoredLogin, Token, login_variables};

/// Resolves the effective options. Afterwards `context` is the one in use, and `ca` can be passed to another process.
pub(crate) fn settle(global: Global) -> Result<Global> {
    let of_variables = || Login::from_env().map_err(|error| Failure::Usage(error.message().into()));
    settle_with(global, ContextsFile::read, of_variables)
}

/// Resolves the options. `read` loads the contexts file only if needed, so a damaged file cannot stop a command that names its nodes.
fn settle_with(
    mut global: Global,
    read: impl FnOnce() -> Result<ContextsFile>,
    of_variables: impl FnOnce() -> Result<Option<Login>>,
) -> Result<Global> {
    let used = match global.context.take() {
        Some(name) if name.is_empty() => None,
        Some(name) => Some((read()?.get(&name)?.clone(), name)),
        None if global.given.endpoints != By::Nobody => None,
        None => {
            let file = read()?;
            let current = file.current()?;
            current.map(|(name, stored)| (stored.clone(), name.to_owned()))
        }
    };
    let mut stored_ca = None;
    if let Some((stored, name)) = &used {
        stored_ca = fill(&mut global, stored.clone(), name);
        global.context = Some(name.clone());
    }
    if global.is_admin_socket() {
        // The admin socket uses no TLS, but the TLS variables may still be set in the operator's shell.
        (stored_ca, global.ca, global.server_name) = (None, None, None);
    }
    let ca = match (stored_ca, &global.ca) {
        (Some(pem), _) => Some(Ca::of(pem)?),
        (None, Some(value)) => Some(Ca::given(global.given.ca, value)?),
        (None, None) => None,
    };
    global.connector = connector(ca.as_ref(), global.server_name.as_deref())?;
    global.ca = ca.map(|ca| ca.for_others());
    let is_default = global.given.endpoints == By::Nobody && global.context.is_none();
    if is_default && global.connector.is_some() {
        global.endpoints = ENDPOINTS_DEFAULT.replace("http:", "https:");
    }
    let stored = used.as_ref().map(|(stored, _)| stored);
    global.login = login::choose(&global, stored, of_variables)?;
    Ok(global)
}

/// Fills in from the context the options that nothing overrides. Returns the context's CA, if it applies.
fn fill(global: &mut Global, stored: Stored, name: &str) -> Option<Pem> {
    let given = global.given;
    let wins_from = match given.context {
        By::Nobody => By::Variable,
        By::Variable | By::Flag => By::Flag,
    };
    if given.endpoints < wins_from {
        global.endpoints = stored.endpoints;
    }
    if given.server_name < wins_from {
        global.server_name = stored.server_name;
    }
    if let Some(namespace) = stored.namespace.filter(|_| given.namespace < wins_from) {
        global.namespace = namespace;
    }
    if given.ca >= wins_from {
        return None;
    }
    global.ca = None;
    stored.ca.map(|text| pem_of(name, &text))
}

/// Wraps a context's CA text in a `Pem` whose errors name that context.
pub(crate) fn pem_of(context: &str, text: &str) -> Pem {
    Pem::text(format!("the context `{context}`"), text)
}

/// The TLS connector. `None` if neither argument asks for TLS; the endpoints still may.
pub(crate) fn connector(ca: Option<&Ca>, server_name: Option<&str>) -> Result<Option<Connector>> {
    if ca.is_none() && server_name.is_none() {
        return Ok(None);
    }
    let trust = ca.map_or_else(Trust::system, Ca::trust);
    let connector = Connector::new(trust, server_name).map_err(|error| {
        let sentence = format!("the server name {error}");
        Failure::of_reason(Code::InvalidArgument, "INVALID_ENDPOINT", sentence)
    });
    connector.map(Some)
}

/// Adds the context's name to a connection failure, since the command line may not show which context was used.
pub(crate) fn named_in(failure: Failure, global: &Global) -> Failure {
    let (Failure::Cluster { error, .. }, Some(name)) = (&failure, &global.context) else {
        return failure;
    };
    let reasons = [
        "CONNECT_FAILED",
        "CONNECTION_BROKEN",
        "INVALID_ENDPOINT",
        "TIMED_OUT",
        "TLS_FAILED",
        "TLS_REQUIRED",
    ];
    match reasons.contains(&error.reason()) {
        true => failure.hint(was_used(name)),
        false => failure,
    }
}

/// The line that says which context was used.
pub(crate) fn was_used(name: &str) -> String {
    format!(
        "the context `{name}` was used: see `ticketrail context list`; choose another with --context NAME, or none with `ticketrail context use --none`"
    )
}

/// The current context, as (name, endpoints). `None` if there is none, or if the contexts file cannot be read.
pub(crate) fn current() -> Option<(String, String)> {
    let file = ContextsFile::read().ok()?;
    let (name, stored) = file.current().ok()??;
    Some((name.to_owned(), stored.endpoints.clone()))
}

/// The variables that are set and override the current context's connection settings or login.
pub(crate) fn overriding_variables() -> Vec<&'static str> {
    let names = [
        "TICKETRAIL_CONTEXT",
        "TICKETRAIL_ENDPOINTS",
        "TICKETRAIL_CA",
        "TICKETRAIL_SERVER_NAME",
    ];
    let is_set = |name: &&str| std::env::var_os(name).is_some_and(|value| !value.is_empty());
    let set = names.into_iter().filter(is_set);
    set.chain(login_variables()).collect()
}

#[cfg(test)]
mod tests {
    use std::time::SystemTime;

    use super::*;
    use crate::args::Given;
    use crate::args::{ChosenLogin, Origin};
    use crate::show::Format;

    /// A file with two contexts: `prod` is current and has a CA; `test` uses no TLS.
    fn file() -> Result<ContextsFile> {
        let now = SystemTime::now();
        let (_, ca) = ticketrail_tls::Ca::create(now..now).unwrap();
        let text = format!(
            "current = 'prod'\n[contexts.test]\nendpoints = 'http://test:1'\n\
             [contexts.prod]\nendpoints = 'https://prod:1'\nnamespace = 'shop'\nca = '''{}'''\n\
             login.token = 'trk1_prod'",
            ca.certificate
        );
        ContextsFile::parse("contexts.toml".into(), &text)
    }

    fn global(options: &[(&str, By, &str)]) -> Global {
        let find = |name: &str| options.iter().find(|(option, ..)| *option == name);
        let value = |name| find(name).map(|(.., value)| (*value).to_owned());
        let by = |name| find(name).map_or(By::Nobody, |(_, by, _)| *by);
        Global {
            endpoints: value("endpoints").unwrap_or(ENDPOINTS_DEFAULT.to_owned()),
            ca: value("ca"),
            server_name: value("server_name"),
            context: value("context"),
            namespace: value("namespace").unwrap_or("default".to_owned()),
            output: Format::Table,
            timeout: Default::default(),
            given: Given {
                endpoints: by("endpoints"),
                ca: by("ca"),
                server_name: by("server_name"),
                context: by("context"),
                namespace: by("namespace"),
            },
            token_file: value("token_file").map(Into::into),
            connector: None,
            login: ChosenLogin::default(),
        }
    }

    #[test]
    fn flags_win_over_variables_and_those_over_the_current_context() {
        use By::{Flag, Variable};
        let settled = |options: &[(&str, By, &str)]| {
            let global = settle_with(global(options), file, || Ok(None)).unwrap();
            let tls = global.connector.map_or("plain", |_| "TLS");
            let context = global.context.unwrap_or("-".to_owned());
            format!("{context} {} {} {tls}", global.endpoints, global.namespace)
        };
        assert_eq!(settled(&[]), "prod https://prod:1 shop TLS");
        let mine = ("namespace", Variable, "mine");
        assert_eq!(settled(&[mine]), "prod https://prod:1 mine TLS");
        let elsewhere = ("endpoints", Variable, "a:1");
        assert_eq!(settled(&[elsewhere]), "- a:1 default plain");
        let one_node = [("endpoints", Flag, "a:1"), ("context", Variable, "prod")];
        assert_eq!(settled(&one_node), "prod a:1 shop TLS");
        let named = [
            ("context", Flag, "test"),
            elsewhere,
            ("ca", Variable, "no/ca.pem"),
        ];
        assert_eq!(settled(&named), "test http://test:1 default plain");
        let none = [("context", Flag, ""), ("server_name", Flag, "a")];
        let local = "- https://127.0.0.1:7400,7401,7402 default TLS";
        assert_eq!(settled(&none), local);
    }

    #[test]
    fn the_login_of_a_context_goes_only_to_its_nodes_with_its_ca() {
        let now = SystemTime::now();
        let (_, other) = ticketrail_tls::Ca::create(now..now).unwrap();
        let prod = ("context", By::Flag, "prod");
        let at = |endpoints| ("endpoints", By::Flag, endpoints);
        for (options, origin) in [
            (&[][..], Origin::Context),
            (&[prod, at("prod:1")], Origin::Context),
            (&[at("prod:1")], Origin::Nowhere),
            (&[prod, at("prod:1,other:1")], Origin::Withheld),
            (&[("server_name", By::Flag, "other")], Origin::Withheld),
            (
                &[("ca", By::Variable, &other.certificate)],
                Origin::Withheld,
            ),
            (&[prod, at("unix:admin.sock")], Origin::AdminSocket),
        ] {
            let chosen = settle_with(global(options), file, || Ok(None))
                .unwrap()
                .login;
            assert_eq!(chosen.origin, origin, "{options:?}");
            assert_eq!(chosen.login.is_some(), origin == Origin::Context);
        }
    }

    #[test]
    fn the_flag_wins_over_the_variables_and_those_over_the_login_of_any_context() {
        let origin = |options: &[(&str, By, &str)]| {
            let of_variables = || Ok(Some(Login::Token("trk1_mine".to_owned())));
            let settled = settle_with(global(options), file, of_variables);
            settled.unwrap().login.origin
        };
        assert_eq!(origin(&[("context", By::Flag, "prod")]), Origin::Variables);
        assert_eq!(origin(&[("token_file", By::Flag, "F")]), Origin::Flag);
        let socket = ("endpoints", By::Flag, "unix:admin.sock");
        assert_eq!(origin(&[socket]), Origin::AdminSocket);
    }

    #[test]
    fn a_command_that_names_its_nodes_reads_no_contexts() {
        let unread = || panic!("the file was read");
        let global = settle_with(global(&[("endpoints", By::Flag, "a:1")]), unread, || {
            Ok(None)
        });
        assert_eq!(global.unwrap().endpoints, "a:1");
    }

    #[test]
    fn a_wrong_option_never_turns_tls_off() {
        for (option, value, words) in [
            ("context", "prd", "`prod`, `test`"),
            ("ca", "", "INVALID_CA"),
            ("server_name", "", "INVALID_ENDPOINT"),
        ] {
            let failure =
                settle_with(global(&[(option, By::Flag, value)]), file, || Ok(None)).unwrap_err();
            assert!(failure.lines()[0].contains(words), "{failure:?}");
            assert_eq!(failure.exit_code(), 2);
        }
    }
}
