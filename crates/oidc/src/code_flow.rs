//! A person's login in a browser, by the authorization code flow with PKCE (RFC 7636).
//!
//! The browser keeps one secret, the *verifier*. The state, the nonce and the challenge are hashes of it, so nothing is stored for a login
//! that is never finished. The ID token comes straight from the provider, and the node that gets it checks its signature.

use std::path::PathBuf;
use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};
use jsonwebtoken::dangerous::insecure_decode_claims;
use serde_json::Value;
use tokio::task::spawn_blocking;
use url::form_urlencoded::{Serializer, byte_serialize};

use crate::fetch::{quoted, read_secret};
use crate::providers::time_left;
use crate::rules::values;
use crate::settings::{ConsoleClient, Server, Settings, safe_url};
use crate::signatures::sha256;

const SCOPES_DEFAULT: &str = "openid email profile";

/// The console as a client of one provider.
#[derive(Clone, Debug)]
pub struct CodeFlow {
    /// The provider's name.
    pub provider: String,
    server: Server,
    client: ConsoleClient,
}

/// What a provider has issued. It has no `Debug`, since it holds secrets.
pub struct Tokens {
    /// The token for the cluster.
    pub id_token: String,
    /// How long that is valid.
    pub time_left: Duration,
    /// Only some providers issue one.
    pub refresh_token: Option<String>,
    subject: Value,
}

/// Why a step has failed, as a sentence.
#[derive(Debug)]
pub enum FlowError {
    /// Trying again may help.
    Unavailable(String),
    /// The person must log in anew.
    Refused(String),
}

impl CodeFlow {
    /// The providers with a `console` that the file has now.
    ///
    /// # Errors
    /// The file has a mistake.
    pub async fn all_in(path: PathBuf) -> Result<Vec<Self>, String> {
        let read = spawn_blocking(move || Settings::read(&path)).await;
        let providers = read.map_err(|why| why.to_string())??.providers.into_iter();
        let flows = providers.filter_map(|it| {
            Some(Self {
                provider: it.name,
                server: it.server,
                client: it.console?,
            })
        });
        Ok(flows.collect())
    }

    /// The address of the provider's login page. `verifier` has 43 to 128 random letters and digits.
    ///
    /// # Errors
    /// The provider does not answer.
    pub async fn begin(&self, verifier: &str, redirect_uri: &str) -> Result<String, FlowError> {
        let found = self.server.discover().await?;
        let mut url = safe_url(&found.authorization_endpoint)
            .map_err(|why| format!("the provider's `authorization_endpoint` {why}"))?;
        let mut scopes =
            (self.client.scopes.as_ref()).map_or(SCOPES_DEFAULT.into(), |it| it.join(" "));
        if !scopes.split(' ').any(|it| it == "openid") {
            scopes.insert_str(0, "openid ");
        }
        url.query_pairs_mut().extend_pairs([
            ("response_type", "code"),
            ("client_id", &self.client.client_id),
            ("redirect_uri", redirect_uri),
            ("scope", &scopes),
            ("state", &hashed("state ", verifier)),
            ("nonce", &hashed("nonce ", verifier)),
            ("code_challenge", &hashed("", verifier)),
            ("code_challenge_method", "S256"),
        ]);
        Ok(url.into())
    }

    /// Redeems the code in `query`, with which the provider has sent the browser back.
    ///
    /// # Errors
    /// The answer belongs to another login, or the provider refuses or does not answer.
    pub async fn finish(
        &self,
        verifier: &str,
        redirect_uri: &str,
        query: &str,
    ) -> Result<Tokens, FlowError> {
        let pairs = url::form_urlencoded::parse(query.trim_start_matches('?').as_bytes());
        let answer = Value::from_iter(pairs);
        // RFC 9207: one provider must not get the code of another.
        let is_ours = answer["state"] == hashed("state ", verifier)
            && answer.get("iss").is_none_or(|it| *it == self.server.issuer);
        let foreign =
            || FlowError::Refused("the provider's answer belongs to another login".into());
        let Some(code) = answer["code"].as_str() else {
            return Err(refusal(&answer));
        };
        if !is_ours {
            return Err(foreign());
        }
        let redeemed = self
            .redeem(&[
                ("grant_type", "authorization_code"),
                ("code", code),
                ("redirect_uri", redirect_uri),
                ("code_verifier", verifier),
            ])
            .await;
        let (tokens, claims) = redeemed?;
        match claims["nonce"] == hashed("nonce ", verifier) {
            true => Ok(tokens),
            false => Err(foreign()),
        }
    }

    /// Gets a new ID token for the same person.
    ///
    /// # Errors
    /// There is no refresh token, or the provider refuses or does not answer.
    pub async fn renew(&self, old: &Tokens) -> Result<Tokens, FlowError> {
        let refused = |why: &str| FlowError::Refused(why.to_owned());
        let token = old.refresh_token.as_ref();
        let token = token.ok_or_else(|| refused("the provider issued no refresh token"))?;
        let form = [("grant_type", "refresh_token"), ("refresh_token", token)];
        let (mut new, _) = self.redeem(&form).await?;
        if new.subject != old.subject {
            return Err(refused("the new token belongs to somebody else"));
        }
        new.refresh_token.get_or_insert_with(|| token.clone());
        Ok(new)
    }

    async fn redeem(&self, grant: &[(&str, &str)]) -> Result<(Tokens, Value), FlowError> {
        let (found, id) = (self.server.discover().await?, &self.client.client_id);
        let (mut form, mut authorization) = (grant.to_vec(), None);
        let secret = match &self.client.client_secret_file {
            Some(path) => Some(read_secret(path).await?),
            None => None,
        };
        let methods = &found.token_endpoint_auth_methods_supported;
        match &secret {
            None => form.push(("client_id", id)),
            Some(secret)
                if methods.is_empty() || methods.contains(&"client_secret_basic".into()) =>
            {
                let encoded = |text: &str| String::from_iter(byte_serialize(text.as_bytes()));
                let pair = format!("{}:{}", encoded(id), encoded(secret));
                authorization = Some(format!("Basic {}", STANDARD.encode(pair)));
            }
            Some(secret) => form.extend([("client_id", &**id), ("client_secret", secret)]),
        }
        let form = Serializer::new(String::new()).extend_pairs(form).finish();
        let sent = (self.server).send(&found.token_endpoint, authorization, Some(form));
        let (status, body) = sent.await?;
        let answer: Value = serde_json::from_slice(&body).unwrap_or_default();
        if !status.is_success() {
            return Err(
                match answer["error"].is_string() && status.is_client_error() {
                    true => refusal(&answer),
                    false => format!("{} answered {status}", found.token_endpoint).into(),
                },
            );
        }
        let id_token = answer["id_token"].as_str().unwrap_or_default();
        let claims: Value = insecure_decode_claims(id_token).unwrap_or_default();
        let is_for_us = claims["iss"] == self.server.issuer && values(&claims, "aud").contains(id);
        let Some(time_left) = time_left(&claims).filter(|_| is_for_us) else {
            let why = "the provider sent no valid ID token for this client; check `issuer`, `client_id` and the clocks";
            return Err(FlowError::Refused(why.to_owned()));
        };
        let tokens = Tokens {
            id_token: id_token.to_owned(),
            time_left,
            refresh_token: answer["refresh_token"].as_str().map(str::to_owned),
            subject: claims["sub"].clone(),
        };
        Ok((tokens, claims))
    }
}

fn hashed(purpose: &str, verifier: &str) -> String {
    URL_SAFE_NO_PAD.encode(sha256(&format!("{purpose}{verifier}")))
}

/// An error answer of OAuth.
fn refusal(answer: &Value) -> FlowError {
    let parts = ["error", "error_description"].map(|key| answer[key].as_str());
    let said = Vec::from_iter(parts.into_iter().flatten()).join(": ");
    FlowError::Refused(format!("the provider refused the login: {}", quoted(&said)))
}

impl From<String> for FlowError {
    fn from(why: String) -> Self {
        Self::Unavailable(why)
    }
}
