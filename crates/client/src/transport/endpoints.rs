//! Reads the addresses of nodes as people write them.

use crate::error::{Error, Result};

/// The error reason for an endpoint that cannot be parsed or contradicts the options. It comes from this client, not from a node.
pub(crate) const INVALID_ENDPOINT: &str = "INVALID_ENDPOINT";
pub(crate) const HTTP: &str = "http://";
pub(crate) const HTTPS: &str = "https://";
pub(crate) const UNIX: &str = "unix:";

/// The addresses of nodes: one string such as `"a:7400,b:7400"`, or any list of strings. [`parse_endpoints`] describes the syntax.
///
/// `Item` is inferred. It exists only to keep the impls for strings from overlapping with the impl for lists.
#[diagnostic::on_unimplemented(
    note = "give the nodes as one text, \"a:7400,b:7400\", or as a list of texts"
)]
pub trait Endpoints<Item> {
    /// The addresses, separated by commas.
    fn joined(self) -> String;
}

/// A marker type: the `Item` parameter of [`Endpoints`] given as a single string.
#[derive(Debug)]
pub enum OneText {}

impl<List: IntoIterator<Item = Item>, Item: AsRef<str>> Endpoints<Item> for List {
    fn joined(self) -> String {
        let texts = self.into_iter().map(|one| one.as_ref().to_owned());
        texts.collect::<Vec<_>>().join(",")
    }
}

impl Endpoints<OneText> for &str {
    fn joined(self) -> String {
        self.to_owned()
    }
}

impl Endpoints<OneText> for &String {
    fn joined(self) -> String {
        self.clone()
    }
}

impl Endpoints<OneText> for String {
    fn joined(self) -> String {
        self
    }
}

/// Parses a comma-separated list of endpoints: `http://host:port`, or `https://host:port` for TLS. A bare port uses the preceding
/// host: `http://127.0.0.1:7400,7401,7402` names three nodes.
///
/// All endpoints in a list share one scheme, so it need only be written once. If none is written, this function assumes `http`, but a
/// client with a [CA](crate::ClientOptions::ca_file) assumes `https`. So pass that client the original text, not this function's result.
///
/// `unix:PATH` is the socket of one node, such as its `admin.sock`. It must be the only endpoint, and does not use TLS.
///
/// # Errors
///
/// `INVALID_ENDPOINT` names the part that is not an endpoint, or says that the list is empty or mixes the schemes. It never quotes a
/// password.
pub fn parse_endpoints(text: &str) -> Result<Vec<String>> {
    parse(text, false)
}

/// Parses a list of endpoints. `wants_tls` is true if the client's options require TLS, regardless of the scheme in `text`.
pub(crate) fn parse(text: &str, wants_tls: bool) -> Result<Vec<String>> {
    if is_socket(text.trim()) {
        let path = &text.trim()[UNIX.len()..];
        return match path.strip_prefix("//").unwrap_or(path) {
            "" => Err(Error::invalid(
                INVALID_ENDPOINT,
                "`unix:` needs the path of a socket",
            )),
            path => Ok(vec![format!("{UNIX}{path}")]),
        };
    }
    // Check for credentials before splitting the text, because a password may contain commas.
    if text.contains('@') {
        return Err(invalid(
            "an endpoint contains `@`, but it takes no user name and no password",
        ));
    }
    let parts = text.split(',').map(str::trim);
    let parts = parts.filter(|part| !part.is_empty());
    let has = |scheme: &str| parts.clone().any(|part| part.starts_with(scheme));
    if has(HTTP) && has(HTTPS) {
        return Err(Error::invalid(
            INVALID_ENDPOINT,
            "the endpoints mix http:// and https://, but a client uses TLS with all nodes or with none: write one scheme",
        ));
    }
    if has(HTTP) && wants_tls {
        return Err(Error::invalid(
            INVALID_ENDPOINT,
            "an endpoint begins with http://, which is unencrypted, but a CA, a server name or a certificate is given: write https://, or give none",
        ));
    }
    let scheme = scheme(wants_tls || has(HTTPS));
    let mut endpoints: Vec<String> = Vec::new();
    for part in parts {
        let endpoint = parse_endpoint(part, scheme, endpoints.last().map(String::as_str))?;
        if !endpoints.contains(&endpoint) {
            endpoints.push(endpoint);
        }
    }
    if endpoints.is_empty() {
        return Err(invalid("the list of endpoints is empty"));
    }
    Ok(endpoints)
}

/// Whether the text names a Unix socket. `unix:7400` does not: it is port 7400 of the host `unix`.
pub(crate) fn is_socket(text: &str) -> bool {
    let first = text.split(',').next().unwrap_or(text);
    let rest = first.strip_prefix(UNIX);
    rest.is_some_and(|rest| rest.trim().trim_end_matches('/').parse::<u16>().is_err())
}

pub(crate) fn scheme(is_encrypted: bool) -> &'static str {
    if is_encrypted { HTTPS } else { HTTP }
}

/// The `host:port` of an endpoint.
pub(crate) fn address_of(endpoint: &str) -> &str {
    endpoint
        .split_once("://")
        .map_or(endpoint, |(_, rest)| rest)
}

fn parse_endpoint(part: &str, scheme: &str, before: Option<&str>) -> Result<String> {
    if part.parse::<u16>().is_ok() {
        let base = before
            .and_then(|endpoint| endpoint.rsplit_once(':'))
            .ok_or_else(|| invalid(format!("`{part}` is a port without a host before it")))?;
        return Ok(format!("{}:{part}", base.0));
    }
    let address = part.strip_prefix(scheme).unwrap_or(part);
    if address.contains("://") {
        return Err(invalid(format!(
            "`{}` does not begin with http:// or https://",
            shown(part)
        )));
    }
    let address = address.trim_end_matches('/');
    let well_formed = address
        .rsplit_once(':')
        .is_some_and(|(host, port)| is_host(host) && port.parse::<u16>().is_ok());
    if !well_formed {
        return Err(invalid(format!("`{}` is not host:port", shown(part))));
    }
    Ok(format!("{scheme}{address}"))
}

/// Strips an endpoint's options for use in an error message. They may hold a password, as with other brokers: `host:6379?password=x`.
fn shown(part: &str) -> String {
    match part.find(['?', '#', ';', '=']) {
        Some(at) => format!("{}...", &part[..=at]),
        None => part.to_owned(),
    }
}

fn is_host(host: &str) -> bool {
    let bare = host
        .strip_prefix('[')
        .and_then(|rest| rest.strip_suffix(']'));
    match bare {
        Some(v6) => v6.parse::<std::net::Ipv6Addr>().is_ok(),
        None => {
            !host.is_empty()
                && host
                    .chars()
                    .all(|c| c.is_ascii_alphanumeric() || matches!(c, '.' | '-' | '_'))
        }
    }
}

fn invalid(message: impl Into<String>) -> Error {
    let message = message.into();
    Error::invalid(
        INVALID_ENDPOINT,
        format!("{message}: write endpoints as http://host:port,http://host:port"),
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reads_lists_as_people_write_them() {
        let cases: &[(&str, &[&str])] = &[
            ("http://a:1", &["http://a:1"]),
            (
                "a:1, b-2.example:20 ,",
                &["http://a:1", "http://b-2.example:20"],
            ),
            (
                "http://127.0.0.1:7400,7401",
                &["http://127.0.0.1:7400", "http://127.0.0.1:7401"],
            ),
            (
                "[::1]:7400,7401",
                &["http://[::1]:7400", "http://[::1]:7401"],
            ),
            ("a:1,a:1/", &["http://a:1"]),
        ];
        for (text, expected) in cases {
            assert_eq!(&parse_endpoints(text).unwrap(), expected, "{text}");
        }
    }

    #[test]
    fn a_socket_stands_alone_and_is_without_tls() {
        for text in ["unix:/a,b@c/admin.sock", " unix:///a,b@c/admin.sock"] {
            assert_eq!(parse(text, true).unwrap(), ["unix:/a,b@c/admin.sock"]);
        }
        assert_eq!(
            parse_endpoints("unix:1,2").unwrap(),
            ["http://unix:1", "http://unix:2"]
        );
        assert!(parse_endpoints("unix:").is_err() && parse_endpoints("a:1,unix:/a").is_err());
    }

    #[test]
    fn a_list_has_one_scheme() {
        let encrypted = ["https://a:1", "https://a:2", "https://b:3"];
        for text in ["https://a:1,2,b:3", "a:1,2,https://b:3"] {
            assert_eq!(parse_endpoints(text).unwrap(), encrypted, "{text}");
        }
        assert_eq!(parse("a:1,2,b:3", true).unwrap(), encrypted);
        for (text, wants_tls) in [("http://a:1,https://b:2", false), ("a:1,http://b:2", true)] {
            let error = parse(text, wants_tls).unwrap_err();
            assert_eq!(error.reason(), INVALID_ENDPOINT, "{text}");
        }
    }

    #[test]
    fn no_error_quotes_a_password() {
        for text in [
            "amqp://ada:secret@a:5672/",
            "ada:secret@a:1",
            "a:1,http://ada:secret,secret@b:2",
            "http://a:1/?password=secret",
            "redis://a:1?token=secret",
            "a:1,password=secret",
        ] {
            let error = parse_endpoints(text).unwrap_err();
            assert_eq!(error.reason(), "INVALID_ENDPOINT", "{text}");
            assert!(!format!("{error} {error:?}").contains("secret"), "{error}");
        }
    }

    #[test]
    fn one_text_and_any_list_are_endpoints() {
        fn joined<Item>(endpoints: impl Endpoints<Item>) -> String {
            endpoints.joined()
        }
        let (text, list) = ("a:1,b:2".to_owned(), ["a:1", "b:2"].map(String::from));
        let all = [
            joined("a:1,b:2"),
            joined(&text),
            joined(text.clone()),
            joined([&text]),
            joined(text.split(',')),
            joined(&list),
            joined::<String>(vec!["a:1".into(), "b:2".into()]),
        ];
        assert!(all.iter().all(|one| *one == text), "{all:?}");
    }

    #[test]
    fn refuses_what_is_no_endpoint() {
        for text in [
            "",
            " , ",
            "7400",
            "a",
            "a:",
            "a:70000",
            ":1",
            "ftp://a:1",
            "a b:1",
            "[::x]:1",
        ] {
            let error = parse_endpoints(text).unwrap_err();
            assert_eq!(error.reason(), "INVALID_ENDPOINT", "{text}");
        }
    }
}
