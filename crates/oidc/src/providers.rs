//! The verification of a token, and the reload of the file.

use std::collections::BTreeSet;
use std::sync::{Arc, PoisonError, RwLock};
use std::time::{Duration, UNIX_EPOCH};

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use jsonwebtoken::dangerous::insecure_decode_claims;
use jsonwebtoken::errors::ErrorKind;
use jsonwebtoken::{Header, Validation};
use serde_json::{Value, json};
use ticketrail_api::v1::Permission;
use tokio::task::{JoinSet, spawn_blocking};
use tokio::time::{Instant, sleep};

use crate::fetch::quoted;
use crate::keys::{Key, Keys};
use crate::limits::{CLOCK_SKEW_MAX, LIFETIME_MAX, RELOAD_EVERY, TOKEN_BYTES_MAX};
use crate::rules::{Rule, values};
use crate::settings::{Provider, Settings};
use crate::signatures::{self, sha256};

/// The providers whose tokens a node accepts. They have no keys unless [`Self::run`] runs.
pub struct Providers(RwLock<Arc<Loaded>>);

struct Loaded {
    settings: Settings,
    /// In the order of the providers.
    keys: Vec<Arc<Keys>>,
}

/// Whom a verified token belongs to.
pub struct Identity {
    /// The name of its provider.
    pub provider: String,
    /// What people call it, such as an email address. It may change, and is not unique.
    pub name: String,
    /// Whether the provider vouches for the name: it is the subject, or a verified address.
    pub is_name_verified: bool,
    /// The claim `sub`.
    pub subject: String,
    /// A hash of the issuer and the subject, which together identify it for ever.
    pub hash: [u8; 32],
    /// When the token expires.
    pub expires: Instant,
    claims: Value,
    /// See [`Key::fingerprint`].
    signed_with: [u8; 32],
}

/// What the rules give to an identity.
#[derive(Default)]
pub struct Granted {
    /// Those of all rules that match.
    pub permissions: Vec<Permission>,
    /// That of the first such rule that has one; empty for none.
    pub home: String,
}

/// Why a token is not accepted.
#[derive(Debug)]
pub enum Refusal {
    /// The cause, as a sentence. It may quote the token's claims, and reveals no setting.
    Invalid(String),
    /// The token's key is not cached, and the provider of this name does not answer.
    Unreachable(String),
}

/// Whether a text begins like a JWT, even if it is cut off.
#[must_use]
pub fn is_jwt(text: &str) -> bool {
    algorithm_of(text).is_some()
}

/// The algorithm that a token's header names, also one that the library does not know.
fn algorithm_of(token: &str) -> Option<String> {
    let header = URL_SAFE_NO_PAD.decode(token.split_once('.')?.0).ok()?;
    let header: Value = serde_json::from_slice(&header).ok()?;
    header["alg"].as_str().map(str::to_owned)
}

impl Providers {
    /// The providers of a file.
    #[must_use]
    pub fn new(settings: Settings) -> Self {
        signatures::install();
        Self(RwLock::new(Loaded::new(settings, &[])))
    }

    /// Fetches keys and follows the file, for ever. Calls `changed` whenever [`Self::permissions`] may give other answers.
    pub async fn run(&self, changed: impl Fn() + Clone + Send + 'static) {
        loop {
            let (loaded, mut fetching) = (self.loaded(), JoinSet::new());
            for (provider, keys) in loaded.providers() {
                fetching
                    .spawn(Arc::clone(keys).keep_fetching(provider.name.clone(), changed.clone()));
            }
            let next = Loaded::new(next_version(&loaded.settings).await, &loaded.keys);
            *self.0.write().unwrap_or_else(PoisonError::into_inner) = next;
            changed();
            tracing::info!("the changed file of OIDC providers is in use");
        }
    }

    /// Verifies a token. Waits until `deadline` for the provider if no cached key has signed it.
    ///
    /// # Errors
    /// The token is not valid, no rule matches it, or its key cannot be fetched.
    pub async fn verify(&self, token: &str, deadline: Instant) -> Result<Identity, Refusal> {
        let (header, issuer) = unverified_parts(token).map_err(Refusal::Invalid)?;
        let loaded = self.loaded();
        let Some((provider, keys)) = loaded.of_issuer(&issuer) else {
            let why = format!("its issuer {} is none of the providers", quoted(&issuer));
            return Err(Refusal::Invalid(why));
        };
        let with = |keys: &[Key]| verified(token, &header, provider, keys);
        let cached = keys.cached().keys.unwrap_or_default();
        let mut found = with(&cached);
        if found.is_none() {
            let is_known = header.kid.is_some() && cached.iter().any(|it| it.id == header.kid);
            found = match keys.fresh(deadline).await {
                Some(fresh) => with(&fresh),
                None if is_known => None,
                None => return Err(Refusal::Unreachable(provider.name.clone())),
            };
        }
        let unsigned = || Err("its signature fits none of its provider's keys".to_owned());
        found.unwrap_or_else(unsigned).map_err(Refusal::Invalid)
    }

    /// What the current rules allow; `None` if the file no longer accepts the identity, or its key was withdrawn.
    #[must_use]
    pub fn granted(&self, identity: &Identity) -> Option<Granted> {
        let (loaded, claims) = (self.loaded(), &identity.claims);
        let (provider, keys) = loaded.of_issuer(claims["iss"].as_str()?)?;
        if keys.has_withdrawn(&identity.signed_with) {
            return None;
        }
        let audiences = values(claims, "aud");
        let is_for_us = audiences.iter().any(|it| provider.audiences.contains(it));
        let rules = Vec::from_iter(provider.rules.iter().filter(|it| it.matches(claims)));
        let permissions = rules.iter().flat_map(|it| &it.permissions).cloned();
        let home = rules.iter().find_map(|it| it.home.clone());
        (is_for_us && !rules.is_empty()).then(|| Granted {
            permissions: permissions.collect(),
            home: home.unwrap_or_default(),
        })
    }

    /// Each provider's name, and whether the last fetch of its keys succeeded.
    #[must_use]
    pub fn reachability(&self) -> Vec<(String, bool)> {
        let of = |(provider, keys): (&Provider, &Arc<Keys>)| {
            (provider.name.clone(), keys.cached().is_reachable)
        };
        self.loaded().providers().map(of).collect()
    }

    fn loaded(&self) -> Arc<Loaded> {
        Arc::clone(&self.0.read().unwrap_or_else(PoisonError::into_inner))
    }
}

impl Loaded {
    /// Keeps the `known` keys, so that a rule can be changed while its provider is away.
    fn new(settings: Settings, known: &[Arc<Keys>]) -> Arc<Self> {
        let keys_of = |provider: &Provider| {
            let same = known.iter().find(|it| it.server == provider.server);
            same.map_or_else(|| Keys::new(provider.server.clone()), Arc::clone)
        };
        let keys = settings.providers.iter().map(keys_of).collect();
        Arc::new(Self { settings, keys })
    }

    fn providers(&self) -> impl Iterator<Item = (&Provider, &Arc<Keys>)> {
        self.settings.providers.iter().zip(&self.keys)
    }

    fn of_issuer(&self, issuer: &str) -> Option<(&Provider, &Arc<Keys>)> {
        self.providers().find(|(it, _)| it.server.issuer == issuer)
    }
}

/// Waits until the file is valid and differs. It must read the same twice, since an editor may be in the middle of writing it.
async fn next_version(current: &Settings) -> Settings {
    let (mut before, mut told) = (None, None);
    loop {
        sleep(RELOAD_EVERY).await;
        let path = current.path.clone();
        let read = spawn_blocking(move || Settings::read(&path)).await.ok();
        if read != before {
            before = read;
            continue;
        }
        match read {
            Some(Ok(next)) if next != *current => return next,
            Some(Err(why)) if told.as_ref() != Some(&why) => {
                tracing::warn!(why, "the changed file of OIDC providers is not used");
                told = Some(why);
            }
            Some(Err(_)) => {}
            _ => told = None,
        }
    }
}

/// The header and the issuer, which only choose the key.
fn unverified_parts(token: &str) -> Result<(Header, String), String> {
    if token.len() > TOKEN_BYTES_MAX {
        return Err(format!(
            "it is longer than {TOKEN_BYTES_MAX} bytes; let the provider put fewer groups into it"
        ));
    }
    let damaged = || "it is damaged, or has no issuer".to_owned();
    let algorithm = algorithm_of(token).ok_or_else(damaged)?;
    if !algorithm.parse().is_ok_and(signatures::is_supported) {
        return Err(format!(
            "its algorithm {} is not supported, only {}",
            quoted(&algorithm),
            signatures::SUPPORTED
        ));
    }
    let claims: Value = insecure_decode_claims(token).map_err(|_| damaged())?;
    let header = jsonwebtoken::decode_header(token).map_err(|_| damaged())?;
    Ok((header, claims["iss"].as_str().ok_or_else(damaged)?.into()))
}

/// `None` if none of the keys has signed the token.
fn verified(
    token: &str,
    header: &Header,
    provider: &Provider,
    keys: &[Key],
) -> Option<Result<Identity, String>> {
    let mut validation = Validation::new(header.alg);
    validation.set_required_spec_claims(&["iss", "sub", "aud", "exp"]);
    validation.set_issuer(&[&provider.server.issuer]);
    validation.set_audience(&provider.audiences);
    (validation.validate_nbf, validation.leeway) = (true, CLOCK_SKEW_MAX.as_secs());
    let mut fitting = keys.iter().filter(|it| it.fits(header));
    fitting.find_map(|key| {
        let error = match jsonwebtoken::decode(token, &key.key, &validation) {
            Ok(verified) => return Some(identity(provider, verified.claims, key)),
            Err(error) => error,
        };
        Some(Err(match error.kind() {
            ErrorKind::InvalidSignature => return None,
            ErrorKind::ExpiredSignature => EXPIRED.to_owned(),
            ErrorKind::ImmatureSignature => "it is not valid yet; check the clocks".to_owned(),
            ErrorKind::MissingRequiredClaim(name) => format!("it lacks the claim `{name}`"),
            ErrorKind::InvalidAudience => {
                let claims = insecure_decode_claims(token).unwrap_or_default();
                let audience = quoted(&values(&claims, "aud").join(", "));
                format!("its audience {audience} is none of its provider's `audiences`")
            }
            _ => format!("it is damaged: {}", quoted(&error.to_string())),
        }))
    })
}

const EXPIRED: &str = "it has expired";

fn identity(provider: &Provider, claims: Value, key: &Key) -> Result<Identity, String> {
    let left = time_left(&claims).ok_or(EXPIRED)?;
    let subject = claims["sub"].as_str().filter(|it| !it.is_empty());
    let subject = subject.ok_or("its claim `sub` is empty")?.to_owned();
    let mut names = (provider.user_claims.iter()).flat_map(|name| values(&claims, name));
    let name = names.find(|it| !it.is_empty()).unwrap_or(subject.clone());
    if !provider.rules.iter().any(|rule| rule.matches(&claims)) {
        let asked = BTreeSet::from_iter(provider.rules.iter().flat_map(Rule::claim_names));
        let found = |name| {
            format!(
                "; its `{name}` is {}",
                quoted(&values(&claims, name).join(", "))
            )
        };
        return Err(format!(
            "no rule of provider `{}` matches {}{}",
            provider.name,
            quoted(&name),
            String::from_iter(asked.into_iter().map(found))
        ));
    }
    let both = json!([provider.server.issuer, subject]).to_string();
    let is_address = claims["email"] == name && claims["email_verified"] == true;
    Ok(Identity {
        provider: provider.name.clone(),
        is_name_verified: is_address || name == subject,
        name,
        subject,
        hash: sha256(&both),
        signed_with: key.fingerprint,
        expires: Instant::now() + left,
        claims,
    })
}

/// `None` if the token has expired.
pub(crate) fn time_left(claims: &Value) -> Option<Duration> {
    let left = claims["exp"].as_f64()? - UNIX_EPOCH.elapsed().ok()?.as_secs_f64();
    Duration::try_from_secs_f64(left.min(LIFETIME_MAX.as_secs_f64())).ok()
}
