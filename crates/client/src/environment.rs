//! The nodes and the namespace that the environment names. The command line and the other clients read the same variables.

use crate::client::{Client, ClientOptions};
use crate::error::Result;

/// The first of these that is set names the nodes.
const ENDPOINTS_VARIABLES: [&str; 2] = ["TICKETRAIL_NODES", "TICKETRAIL_ENDPOINTS"];
const NAMESPACE_VARIABLE: &str = "TICKETRAIL_NAMESPACE";
/// The nodes of `ticketrail dev`.
const ENDPOINTS_DEFAULT: &str = "127.0.0.1:7400,7401,7402";

impl Client {
    /// Makes a client for the nodes that the environment names. It connects when it is first used, so a service may start before the
    /// cluster does. Call it inside a Tokio runtime.
    ///
    /// | what | variable | if it is unset or empty |
    /// | --- | --- | --- |
    /// | the nodes | `TICKETRAIL_NODES`, else `TICKETRAIL_ENDPOINTS` | those of `ticketrail dev` |
    /// | the namespace | `TICKETRAIL_NAMESPACE` | `default` |
    ///
    /// # Errors
    ///
    /// `INVALID_ENDPOINT`, which names the variable.
    pub fn from_env() -> Result<Self> {
        ClientOptions::new().connect_lazy_from_env()
    }
}

impl ClientOptions {
    /// As [`Client::from_env`], with these options. A [namespace](Self::namespace) in them wins over that of the environment.
    ///
    /// # Errors
    ///
    /// `INVALID_ENDPOINT`, which names the variable.
    pub fn connect_lazy_from_env(self) -> Result<Client> {
        self.connect_by(|name| Some(std::env::var_os(name)?.to_string_lossy().into_owned()))
    }

    fn connect_by(mut self, variable: impl Fn(&str) -> Option<String>) -> Result<Client> {
        let value_of = |name| variable(name).filter(|value| !value.is_empty());
        if self.namespace.is_empty() {
            self.namespace = value_of(NAMESPACE_VARIABLE).unwrap_or_default();
        }
        let mut names = ENDPOINTS_VARIABLES.into_iter();
        let Some((name, endpoints)) = names.find_map(|name| Some((name, value_of(name)?))) else {
            return self.connect_lazy(ENDPOINTS_DEFAULT);
        };
        self.connect_lazy(endpoints).map_err(|error| {
            let message = format!("in {name}, {}", error.message());
            error.with_message(message)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The endpoints and the namespace. The client is never used, so it connects to nothing.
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
    async fn an_error_names_the_variable() {
        let error = read(ClientOptions::new(), &[("TICKETRAIL_ENDPOINTS", "a")]).unwrap_err();
        let expected = "in TICKETRAIL_ENDPOINTS, `a` is not host:port";
        assert!(error.message().starts_with(expected), "{error}");
    }
}
