//! The file of providers, as written and as validated. docs/single-sign-on.md describes its keys.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use serde::Deserialize;
use ticketrail_tls::{Pem, Trust};
use url::{Host, Url};

use crate::limits::{FILE_MIB_MAX, PROVIDER_NAME_BYTES_MAX};
use crate::rules::{RawRule, Rule};

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct RawFile {
    #[serde(default)]
    providers: BTreeMap<String, RawProvider>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct RawProvider {
    issuer: String,
    #[serde(default)]
    audiences: Vec<String>,
    user_claims: Option<Vec<String>>,
    keys_url: Option<String>,
    ca: Option<PathBuf>,
    token_file: Option<PathBuf>,
    console: Option<ConsoleClient>,
    #[serde(default)]
    rules: Vec<RawRule>,
}

/// The validated file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Settings {
    pub(crate) path: PathBuf,
    pub(crate) providers: Vec<Provider>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Provider {
    pub(crate) name: String,
    pub(crate) server: Server,
    /// They include the console's client id, which is the audience of its ID tokens.
    pub(crate) audiences: Vec<String>,
    pub(crate) user_claims: Vec<String>,
    pub(crate) console: Option<ConsoleClient>,
    pub(crate) rules: Vec<Rule>,
}

/// How a provider is reached. Its files are read for each request, since they are renewed in place.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Server {
    pub(crate) issuer: String,
    pub(crate) keys_url: Option<String>,
    pub(crate) ca: Option<PathBuf>,
    pub(crate) token_file: Option<PathBuf>,
}

#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct ConsoleClient {
    pub(crate) client_id: String,
    pub(crate) client_secret_file: Option<PathBuf>,
    pub(crate) scopes: Option<Vec<String>>,
}

impl Settings {
    /// Reads and validates the file. It blocks.
    ///
    /// # Errors
    /// A sentence that names the file and the mistake.
    pub fn read(path: &Path) -> Result<Self, String> {
        let providers = parse(&read_text(path)?, path.parent().unwrap_or(path));
        Ok(Self {
            providers: providers.map_err(|why| format!("`{}`: {why}", path.display()))?,
            path: path.to_owned(),
        })
    }

    /// The file's path.
    #[must_use]
    pub fn path(&self) -> &Path {
        &self.path
    }
}

fn parse(text: &str, folder: &Path) -> Result<Vec<Provider>, String> {
    let file: RawFile =
        toml::from_str(text).map_err(|error| ticketrail_hints::toml_mistake(text, &error))?;
    let mut providers = Vec::<Provider>::new();
    for (name, raw) in file.providers {
        if let Some(other) = providers.iter().find(|it| it.server.issuer == raw.issuer) {
            return Err(format!(
                "the providers `{}` and `{name}` have the same `issuer`: join them into one",
                other.name
            ));
        }
        let provider = raw.validate(&name, folder);
        providers.push(provider.map_err(|why| format!("provider `{name}`: {why}"))?);
    }
    Ok(providers)
}

impl RawProvider {
    fn validate(mut self, name: &str, folder: &Path) -> Result<Provider, String> {
        let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-_".contains(&byte);
        if !(1..=PROVIDER_NAME_BYTES_MAX).contains(&name.len()) || !name.bytes().all(is_plain) {
            return Err(format!(
                "its name must be up to {PROVIDER_NAME_BYTES_MAX} letters, digits, `-` and `_`"
            ));
        }
        // With `keys_url`, the issuer is only compared.
        if self.keys_url.is_none() || self.console.is_some() {
            safe_url(&self.issuer).map_err(|why| format!("`issuer` {why}"))?;
        }
        if let Some(url) = &self.keys_url {
            safe_url(url).map_err(|why| format!("`keys_url` {why}"))?;
        }
        let client_id = self.console.as_ref().map(|it| it.client_id.clone());
        self.audiences.extend(client_id);
        if self.audiences.is_empty() || self.audiences.contains(&String::new()) {
            return Err("it needs `audiences`, such as [\"ticketrail\"], or a `console` with a `client_id`. \
                        Otherwise tokens for other services would be accepted".to_owned());
        }
        let secret = self.console.as_mut().map(|it| &mut it.client_secret_file);
        let files = [Some(&mut self.ca), Some(&mut self.token_file), secret];
        for path in files.into_iter().flatten().flatten() {
            *path = folder.join(&*path);
            read_text(path)?;
        }
        let server = Server {
            issuer: self.issuer,
            keys_url: self.keys_url,
            ca: self.ca,
            token_file: self.token_file,
        };
        if server.ca.is_some() {
            server.trust()?;
        }
        let rules = (1..).zip(self.rules).map(|(number, rule): (u32, _)| {
            rule.validate()
                .map_err(|why| format!("rule {number}: {why}"))
        });
        Ok(Provider {
            name: name.to_owned(),
            server,
            audiences: self.audiences,
            user_claims: self.user_claims.unwrap_or_else(|| vec!["email".to_owned()]),
            console: self.console,
            rules: rules.collect::<Result<_, _>>()?,
        })
    }
}

impl Server {
    /// It blocks.
    pub(crate) fn trust(&self) -> Result<Trust, String> {
        let Some(path) = &self.ca else {
            return Ok(Trust::system());
        };
        let read = Pem::file(path).and_then(|pem| Trust::read(&pem));
        read.map_err(|error| error.to_string())
    }
}

/// Parses a URL. Without TLS, anyone on the network could supply the keys.
pub(crate) fn safe_url(text: &str) -> Result<Url, &'static str> {
    let url = Url::parse(text).map_err(|_| "must be a URL that begins with https://")?;
    let is_loopback = match url.host() {
        Some(Host::Domain(name)) => name == "localhost",
        Some(Host::Ipv4(address)) => address.is_loopback(),
        Some(Host::Ipv6(address)) => address.is_loopback(),
        None => false,
    };
    match url.scheme() {
        _ if !url.username().is_empty() || url.password().is_some() => {
            Err("must have no user or password")
        }
        "https" => Ok(url),
        "http" if is_loopback => Ok(url),
        _ => Err("must begin with https://, or on loopback with http://"),
    }
}

pub(crate) fn read_text(path: &Path) -> Result<String, String> {
    std::fs::File::open(path)
        .and_then(|file| ticketrail_tls::text::read(file, FILE_MIB_MAX))
        .map_err(|error| format!("`{}` cannot be read: {error}", path.display()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_mistake_is_told_with_its_place_and_its_remedy() {
        const GOOD: &str = "issuer = 'https://a.example'\naudiences = ['t']\n";
        let rule = "[[providers.company.rules]]\nclaims = { sub = '*' }\nallow = [{ rights = ['read'], names = ['a'] }]";
        for (text, told) in [
            (
                "issuer = 'https://a.example'".to_owned(),
                "needs `audiences`",
            ),
            (
                GOOD.replace("https", "http"),
                "`issuer` must begin with https://",
            ),
            (
                GOOD.replace("audiences", "audience"),
                "did you mean `audiences`?",
            ),
            (
                format!("{GOOD}keys_url = 'http://10.0.0.1'"),
                "`keys_url` must",
            ),
            (
                format!("{GOOD}ca = 'ca.pem'"),
                "`/missing/ca.pem` cannot be read",
            ),
            (
                format!("{GOOD}[providers.other]\n{GOOD}"),
                "the same `issuer`",
            ),
            (
                format!("{GOOD}{rule}"),
                "rule 1: there is no permission `read`",
            ),
        ] {
            let text = format!("[providers.company]\n{text}");
            let said = parse(&text, Path::new("/missing")).unwrap_err();
            assert!(said.contains(told), "{said}");
        }
    }
}
