//! Shared access signatures. The name and the key of a policy are the id and the secret of an access key.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use hmac::{Hmac, KeyInit as _, Mac as _};
use percent_encoding::percent_decode_str;
use sha2::Sha256;
use ticketrail_azure::path_of;
use ticketrail_broker::{Caller, Credentials, Signature};
use ticketrail_destinations::{Connect, now_ms};
use ticketrail_gateway::Gateway;
use ticketrail_proto::access_key::parse_id;
use tokio::time::Instant;

use crate::error::{Result, UNAUTHORIZED};
use crate::limits::CBS_TOKEN_BYTES_MAX;

const SCHEME: &str = "SharedAccessSignature ";
/// The policy of every namespace in Azure, and of the emulator. It stands for no login.
const ROOT_POLICY: &str = "RootManageSharedAccessKey";

/// What a client has presented.
#[derive(Clone)]
pub(crate) enum Login {
    /// The connection's own, which may be none.
    Sasl(Connect),
    /// A signature of a policy that is no access key.
    Foreign,
    AccessKey(String, Signature),
    Token(String),
}

/// A login for the entities below a path.
#[derive(Clone)]
pub(crate) struct Grant {
    pub(crate) login: Login,
    pub(crate) path: String,
    expires_at_ms: i64,
}

impl Login {
    pub(crate) fn credentials(&self) -> Credentials<'_> {
        match self {
            Self::Sasl(login) => login.credentials(),
            Self::Foreign => Credentials::Unreadable,
            &Self::AccessKey(ref id, signature) => Credentials::AccessKey { id, signature },
            Self::Token(token) => Credentials::Token(token),
        }
    }
}

impl Grant {
    /// Reads a signature or a token for `audience`. The gate then decides whether its login is valid.
    pub(crate) fn read(text: &str, audience: &str, gateway: &Gateway) -> Result<Self> {
        if text.len().max(audience.len()) > CBS_TOKEN_BYTES_MAX {
            return Err(
                UNAUTHORIZED.because(format!("a token may have {CBS_TOKEN_BYTES_MAX} bytes"))
            );
        }
        let Some(fields) = text.strip_prefix(SCHEME) else {
            return Ok(Self {
                login: Login::Token(text.trim_start_matches("Bearer ").to_owned()),
                path: scope(audience),
                expires_at_ms: i64::MAX,
            });
        };
        let field = |name| {
            let mut all = fields.split('&').filter_map(|it| it.split_once('='));
            let found = all.find(|(key, _)| *key == name).map(|(_, value)| value);
            found.ok_or_else(|| {
                UNAUTHORIZED.because(format!("the shared access signature has no `{name}`"))
            })
        };
        let decoded = |text| percent_decode_str(text).decode_utf8_lossy();
        let (resource, expiry, policy) = (field("sr")?, field("se")?, decoded(field("skn")?));
        let login = match parse_id(&policy) {
            Some(id) => {
                let given = STANDARD
                    .decode(&*decoded(field("sig")?))
                    .unwrap_or_default();
                let is_right = gateway.secret_access_key(id).is_some_and(|key| {
                    let mac = Hmac::<Sha256>::new_from_slice(key.as_bytes())
                        .expect("HMAC takes a key of any length");
                    mac.chain_update(format!("{resource}\n{expiry}"))
                        .verify_slice(&given)
                        .is_ok()
                });
                Login::AccessKey(
                    policy.into_owned(),
                    if is_right {
                        Signature::Valid
                    } else {
                        Signature::Wrong
                    },
                )
            }
            None if policy == ROOT_POLICY => Login::Sasl(Connect::default()),
            None => Login::Foreign,
        };
        let resource = decoded(resource);
        let grant = Self {
            login,
            // Some SDKs leave the scheme out, but none the host.
            path: scope(&if resource.contains("://") {
                resource.into_owned()
            } else {
                format!("sb://{resource}")
            }),
            expires_at_ms: expiry.parse::<i64>().unwrap_or(0).saturating_mul(1_000),
        };
        match (grant.has_expired(), grant.covers(&scope(audience))) {
            (true, _) => Err(UNAUTHORIZED.because(
                "the shared access signature has expired; make a new one, or correct the clock",
            )),
            (_, false) => {
                Err(UNAUTHORIZED.because("the shared access signature is for another entity"))
            }
            _ => Ok(grant),
        }
    }

    /// Lets it expire with its caller's JWT, which ends only the links of its own entity.
    pub(crate) fn expire_with(&mut self, caller: &Caller) {
        if let Some(expiry) = caller.jwt_expiry() {
            let left = expiry.saturating_duration_since(Instant::now());
            self.expires_at_ms = now_ms().saturating_add(left.as_millis() as i64);
        }
    }

    pub(crate) fn has_expired(&self) -> bool {
        self.expires_at_ms <= now_ms()
    }

    pub(crate) fn covers(&self, path: &str) -> bool {
        let rest = path.strip_prefix(&self.path);
        rest.is_some_and(|rest| self.path.is_empty() || rest.is_empty() || rest.starts_with('/'))
    }
}

/// The entity that an address is about.
pub(crate) fn scope(address: &str) -> String {
    let path = path_of(address);
    path.strip_suffix("/$management")
        .unwrap_or(&path)
        .to_owned()
}
