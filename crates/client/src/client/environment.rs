//! Reads the nodes, namespace, CA and login from environment variables. The command line and the other clients use the same variables.

use ticketrail_tls::Pem;

use super::{Client, ClientOptions};
use crate::error::Result;
use crate::transport::endpoints;
use crate::transport::login::{Login, variable};
use crate::transport::tls::{Ca, invalid_ca};

/// The environment variables that list the nodes, in order of precedence.
const ENDPOINTS_VARIABLES: [&str; 2] = ["TICKETRAIL_NODES", "TICKETRAIL_ENDPOINTS"];
const NAMESPACE_VARIABLE: &str = "TICKETRAIL_NAMESPACE";
const CA_VARIABLE: &str = "TICKETRAIL_CA";
const SERVER_NAME_VARIABLE: &str = "TICKETRAIL_SERVER_NAME";
/// The nodes of `ticketrail dev`.
const ENDPOINTS_DEFAULT: &str = "127.0.0.1:7400,7401,7402";

impl Client {
    /// Creates a client for the nodes that the environment names. It connects when it is first used, so a service may start before
    /// the cluster does. Call it inside a Tokio runtime.
    ///
    /// | what | variable | if it is unset or empty |
    /// | --- | --- | --- |
    /// | the nodes | `TICKETRAIL_NODES`, else `TICKETRAIL_ENDPOINTS` | those of `ticketrail dev` |
    /// | the namespace | `TICKETRAIL_NAMESPACE` | `default` |
    /// | the [CA](ClientOptions::ca_file), as a path or as PEM text | `TICKETRAIL_CA` | no TLS, or the system's CAs for `https://` |
    /// | the [server name](ClientOptions::server_name) | `TICKETRAIL_SERVER_NAME` | the endpoint's host, or `ticketrail` |
    /// | the credentials | `TICKETRAIL_TOKEN`, or [another](Login::from_env) | none: the user is `anonymous` |
    ///
    /// # Errors
    ///
    /// `INVALID_ENDPOINT` or `INVALID_CA`, which name the variable; `INVALID_LOGIN`.
    pub fn from_env() -> Result<Self> {
        ClientOptions::new().connect_lazy_from_env()
    }
}

impl ClientOptions {
    /// As [`Client::from_env`], with these options. A [namespace](Self::namespace), a CA, a server name or credentials in them
    /// override the environment.
    ///
    /// # Errors
    ///
    /// `INVALID_ENDPOINT` or `INVALID_CA`, which name the variable; `INVALID_LOGIN`.
    pub fn connect_lazy_from_env(self) -> Result<Client> {
        self.connect_by(variable)
    }

    fn connect_by(mut self, variable: impl Fn(&str) -> Option<String>) -> Result<Client> {
        let value_of = |name| variable(name).filter(|value| !value.is_empty());
        if self.namespace.is_empty() {
            self.namespace = value_of(NAMESPACE_VARIABLE).unwrap_or_default();
        }
        if let (None, None, Some(ca)) = (&self.tls.ca, &self.tls.connector, value_of(CA_VARIABLE)) {
            let pem = Pem::setting(CA_VARIABLE, &ca).map_err(invalid_ca)?;
            self.tls.ca = Some(Ca::Read(pem));
        }
        if self.tls.server_name.is_none() {
            self.tls.server_name = value_of(SERVER_NAME_VARIABLE);
        }
        if self.login.is_none() {
            self.login = Login::from_variables(&variable)?;
        }
        let mut names = ENDPOINTS_VARIABLES.into_iter();
        let Some((name, endpoints)) = names.find_map(|name| Some((name, value_of(name)?))) else {
            return self.connect_lazy(ENDPOINTS_DEFAULT);
        };
        let endpoints = endpoints::parse(&endpoints, self.wants_tls()).map_err(|error| {
            let message = format!("in {name}, {}", error.message());
            error.with_message(message)
        })?;
        self.connect_lazy(endpoints)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Builds a client from `variables`, and returns its (endpoints, namespace). The client is lazy, so it never connects.
    fn read(options: ClientOptions, variables: &[(&str, &str)]) -> Result<(String, String)> {
        let client = options.connect_by(|name| {
            let found = variables.iter().find(|(key, _)| *key == name);
            found.map(|(_, value)| (*value).to_owned())
        })?;
        let endpoints: Vec<_> = client.endpoints().collect();
        Ok((endpoints.join(" "), client.namespace().to_owned()))
    }

    #[tokio::test]
    async fn the_first_variable_with_a_value_names_the_nodes() {
        let nodes = |variables| read(ClientOptions::new(), variables).unwrap().0;
        let [first, second] = ["TICKETRAIL_NODES", "TICKETRAIL_ENDPOINTS"];
        let (both, one) = (
            [(first, "a:1"), (second, "b:2")],
            [(first, ""), (second, "b:2,3")],
        );
        assert_eq!(nodes(&both), "http://a:1");
        assert_eq!(nodes(&one), "http://b:2 http://b:3");
        assert!(nodes(&[]).starts_with("http://127.0.0.1:7400 "));
    }

    #[tokio::test]
    async fn the_namespace_of_the_program_wins() {
        let namespace = |options| {
            read(options, &[("TICKETRAIL_NAMESPACE", "shop")])
                .unwrap()
                .1
        };
        assert_eq!(namespace(ClientOptions::new()), "shop");
        assert_eq!(namespace(ClientOptions::new().namespace("mine")), "mine");
    }

    #[tokio::test]
    async fn a_ca_or_a_server_name_turns_tls_on() {
        let now = std::time::SystemTime::now();
        let (_, ca) = ticketrail_tls::Ca::create(now..now).unwrap();
        let endpoints = ("TICKETRAIL_ENDPOINTS", "a:1");
        for (variable, expected) in [
            ((CA_VARIABLE, ca.certificate.as_str()), "https://a:1"),
            ((SERVER_NAME_VARIABLE, "queues.example"), "https://a:1"),
            ((CA_VARIABLE, ""), "http://a:1"),
        ] {
            let (nodes, _) = read(ClientOptions::new(), &[endpoints, variable]).unwrap();
            assert_eq!(nodes, expected);
        }
        let missing = [endpoints, (CA_VARIABLE, "no/ca.pem")];
        let error = read(ClientOptions::new(), &missing).unwrap_err();
        assert_eq!(error.reason(), "INVALID_CA");
        assert!(error.message().contains(CA_VARIABLE), "{error}");
        assert!(read(ClientOptions::new().ca_pem(&ca.certificate), &missing).is_ok());
    }

    #[tokio::test]
    async fn an_error_names_the_variable() {
        let error = read(ClientOptions::new(), &[("TICKETRAIL_ENDPOINTS", "a")]).unwrap_err();
        let expected = "in TICKETRAIL_ENDPOINTS, `a` is not host:port";
        assert!(error.message().starts_with(expected), "{error}");
    }
}
