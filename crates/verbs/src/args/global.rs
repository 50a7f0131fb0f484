//! The options that every verb understands: which cluster, and how to show its answers.

use std::path::PathBuf;
use std::time::Duration;

use clap::parser::ValueSource;
use clap::{ArgMatches, Args};
use ticketrail_client::{ClientOptions, Login, parse_endpoints};
use ticketrail_tls::Connector;
use ticketrail_views::text::units::parse_duration;

use crate::show::Format;

/// The nodes of `ticketrail dev`.
pub(crate) const ENDPOINTS_DEFAULT: &str = "http://127.0.0.1:7400,7401,7402";

/// How long to wait before reporting that no node listens, whatever `--timeout` is.
const UNREACHABLE_MAX: Duration = Duration::from_secs(4);

/// What every verb that talks to a cluster understands.
#[derive(Debug, Clone, Args)]
#[command(next_help_heading = "Global options")]
pub struct Global {
    /// The nodes to connect to: host:port, separated by commas. A bare port uses the host before it. With https:// or --ca they use TLS.
    /// unix:PATH is the admin socket of a node on this machine
    #[arg(
        long,
        global = true,
        env = "TICKETRAIL_ENDPOINTS",
        value_name = "LIST",
        default_value = ENDPOINTS_DEFAULT
    )]
    pub(crate) endpoints: String,
    /// Use TLS, and trust only the certificate authority (CA) in this PEM file
    // The variable's value is hidden, because it may be PEM text, which is too long for the help.
    #[arg(
        long,
        global = true,
        env = "TICKETRAIL_CA",
        hide_env_values = true,
        value_name = "FILE"
    )]
    pub(crate) ca: Option<String>,
    /// Use TLS, and accept only certificates for this name [default: the endpoint's host, or ticketrail]
    #[arg(
        long,
        global = true,
        env = "TICKETRAIL_SERVER_NAME",
        value_name = "NAME"
    )]
    pub(crate) server_name: Option<String>,
    /// Authenticate with the token in this file, instead of credentials from the environment or the context: see `ticketrail login --help`
    #[arg(long, global = true, value_name = "FILE")]
    pub(crate) token_file: Option<PathBuf>,
    /// The context to use, instead of the current one and of the environment variables for endpoints and TLS
    #[arg(long, global = true, env = "TICKETRAIL_CONTEXT", value_name = "NAME")]
    pub(crate) context: Option<String>,
    /// The namespace of the queues
    #[arg(
        long,
        global = true,
        env = "TICKETRAIL_NAMESPACE",
        default_value = "default"
    )]
    pub(crate) namespace: String,
    /// The output format. JSON is one object per line
    #[arg(long, short, global = true, value_name = "FORMAT", value_enum, default_value_t = Format::Table)]
    pub output: Format,
    /// The time limit of a call, including all retries
    #[arg(long, global = true, value_name = "DURATION", default_value = "15s",
          value_parser = parse_duration)]
    pub(crate) timeout: Duration,
    #[arg(skip)]
    pub(crate) given: Given,
    /// Made of `ca` and `server_name` by [`crate::contexts::settle`], so that the CA is read once.
    #[arg(skip)]
    pub(crate) connector: Option<Connector>,
    /// Chosen by [`crate::contexts::settle`].
    #[arg(skip)]
    pub(crate) login: ChosenLogin,
}

/// The source of each option that a context can also set.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Given {
    pub(crate) endpoints: By,
    pub(crate) ca: By,
    pub(crate) server_name: By,
    pub(crate) context: By,
    pub(crate) namespace: By,
}

/// The source of an option's value, lowest precedence first.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum By {
    #[default]
    Nobody,
    Variable,
    Flag,
}

impl Global {
    /// The options of a client that makes the calls of a command.
    pub fn client_options(&self) -> ClientOptions {
        let mut options = ClientOptions::new()
            .namespace(self.namespace.clone())
            .timeout(self.timeout)
            .unreachable_max(UNREACHABLE_MAX);
        if let Some(connector) = self.connector.clone() {
            options = options.tls_connector(connector);
        }
        match self.login.login.clone() {
            Some(login) => options.login(login),
            None => options,
        }
    }

    /// Whether the endpoint is a node's admin socket, which takes no TLS and no login.
    pub(crate) fn is_admin_socket(&self) -> bool {
        let endpoints = parse_endpoints(&self.endpoints).unwrap_or_default();
        endpoints.iter().any(|one| one.starts_with("unix:"))
    }

    /// Records each option's source. An empty environment variable counts as unset, but an empty flag does not:
    /// `--ca "$UNSET"` must not turn TLS off.
    pub(super) fn note_given(&mut self, matches: &ArgMatches) {
        let by = |id: &str| match matches.value_source(id) {
            Some(ValueSource::CommandLine) => By::Flag,
            Some(ValueSource::EnvVariable) => By::Variable,
            _ => By::Nobody,
        };
        let optional = |id: &str, value: &mut Option<String>| {
            value.take_if(|text| text.is_empty() && by(id) == By::Variable);
            value.as_ref().map_or(By::Nobody, |_| by(id))
        };
        self.given = Given {
            endpoints: by("endpoints"),
            ca: optional("ca", &mut self.ca),
            server_name: optional("server_name", &mut self.server_name),
            context: optional("context", &mut self.context),
            namespace: by("namespace"),
        };
    }
}

/// The login of a command.
#[derive(Debug, Clone, Default)]
pub(crate) struct ChosenLogin {
    pub(crate) login: Option<Login>,
    pub(crate) origin: Origin,
    /// Whether a context is in use, and no option overrides it with other endpoints, another server name or another CA.
    pub(crate) reaches_context: bool,
    /// Whether selecting the context by name would keep this command's namespace: the context sets the same one, or none.
    pub(crate) keeps_namespace: bool,
}

/// Where a login is from, or why there is none.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum Origin {
    #[default]
    Nowhere,
    Flag,
    Variables,
    Context,
    /// The context's login is not sent, because the options select other endpoints, another server name or another CA.
    Withheld,
    /// No login is needed: anyone who can open the admin socket is an administrator.
    AdminSocket,
}
