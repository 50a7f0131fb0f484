//! A provider's keys. One task fetches them, so a login that gives up cancels no request. A failure keeps the cached keys.

use std::sync::Arc;

use jsonwebtoken::jwk::{Jwk, KeyAlgorithm, PublicKeyUse};
use jsonwebtoken::{AlgorithmFamily, DecodingKey, Header};
use serde::Deserialize;
use serde_json::Value;
use tokio::sync::{Notify, watch};
use tokio::time::{Instant, sleep_until, timeout, timeout_at};

use crate::limits::{FETCH_KEYS_AFTER_FAILURE, FETCH_KEYS_EVERY, FETCH_KEYS_PAUSE_MIN, KEYS_MAX};
use crate::settings::Server;
use crate::signatures::sha256;

pub(crate) struct Keys {
    pub(crate) server: Server,
    cached: watch::Sender<Cached>,
    wanted: Notify,
}

#[derive(Clone, Default)]
pub(crate) struct Cached {
    /// `None` until a fetch has succeeded.
    pub(crate) keys: Option<Arc<[Key]>>,
    /// When the last finished fetch began.
    pub(crate) began: Option<Instant>,
    /// Whether that fetch succeeded.
    pub(crate) is_reachable: bool,
}

pub(crate) struct Key {
    pub(crate) id: Option<String>,
    algorithm: Option<KeyAlgorithm>,
    pub(crate) key: DecodingKey,
    /// A hash of the key itself, since a provider may reuse an id.
    pub(crate) fingerprint: [u8; 32],
}

/// Each key is parsed by itself, so that one of an unknown kind does not spoil the others.
#[derive(Deserialize)]
struct KeySet {
    keys: Vec<Value>,
}

impl Keys {
    pub(crate) fn new(server: Server) -> Arc<Self> {
        Arc::new(Self {
            server,
            cached: watch::Sender::default(),
            wanted: Notify::new(),
        })
    }

    pub(crate) fn cached(&self) -> Cached {
        self.cached.borrow().clone()
    }

    /// The keys of a fetch that begins after this call; `None` if it fails or does not end in time.
    pub(crate) async fn fresh(&self, deadline: Instant) -> Option<Arc<[Key]>> {
        let (asked, mut cached) = (Instant::now(), self.cached.subscribe());
        self.wanted.notify_one();
        let fetched = cached.wait_for(|it| it.began >= Some(asked));
        let fetched = timeout_at(deadline, fetched).await.ok()?.ok()?;
        fetched.keys.clone().filter(|_| fetched.is_reachable)
    }

    pub(crate) fn has_withdrawn(&self, fingerprint: &[u8; 32]) -> bool {
        let lacks = |all: Arc<[Key]>| all.iter().all(|it| it.fingerprint != *fingerprint);
        self.cached().keys.is_some_and(lacks)
    }

    /// Calls `withdrawn` when a key may have disappeared.
    pub(crate) async fn keep_fetching(self: Arc<Self>, provider: String, withdrawn: impl Fn()) {
        let mut last_failure = None;
        loop {
            let began = Instant::now();
            let fetched = self.fetch().await;
            let failure = fetched.as_ref().err().cloned();
            match (&failure, &last_failure) {
                (Some(why), last) if last.as_ref() != Some(why) => tracing::warn!(
                    provider,
                    why,
                    "the keys of an OIDC provider cannot be fetched; only cached keys are used"
                ),
                (None, Some(_)) => tracing::info!(provider, "an OIDC provider answers again"),
                _ => {}
            }
            let before = self.cached().keys;
            self.cached.send_modify(|cached| {
                (cached.began, cached.is_reachable) = (Some(began), fetched.is_ok());
                if let Ok(keys) = fetched {
                    cached.keys = Some(keys);
                }
            });
            let is_lost = |key: &Key| self.has_withdrawn(&key.fingerprint);
            if before.map_or(failure.is_none(), |all| all.iter().any(is_lost)) {
                withdrawn();
            }
            let pause = match failure {
                Some(_) => FETCH_KEYS_AFTER_FAILURE,
                None => FETCH_KEYS_EVERY,
            };
            last_failure = failure;
            let _ = timeout(pause, self.wanted.notified()).await;
            sleep_until(began + FETCH_KEYS_PAUSE_MIN).await;
        }
    }

    async fn fetch(&self) -> Result<Arc<[Key]>, String> {
        let url = match &self.server.keys_url {
            Some(url) => url.clone(),
            None => self.server.discover().await?.jwks_uri,
        };
        let set: KeySet = self.server.get(&url).await?;
        let keys = Vec::from_iter(set.keys.into_iter().filter_map(Key::read));
        match keys.len() {
            ..=KEYS_MAX => Ok(keys.into()),
            _ => Err(format!("{url} has more than {KEYS_MAX} keys")),
        }
    }
}

impl Key {
    fn read(value: Value) -> Option<Self> {
        let jwk: Jwk = serde_json::from_value(value).ok()?;
        let key = DecodingKey::from_jwk(&jwk).ok()?;
        let signs = (jwk.common.public_key_use).is_none_or(|it| it == PublicKeyUse::Signature);
        (signs && key.family() != AlgorithmFamily::Hmac).then_some(Self {
            id: jwk.common.key_id,
            algorithm: jwk.common.key_algorithm,
            fingerprint: sha256(&serde_json::to_string(&jwk.algorithm).ok()?),
            key,
        })
    }

    /// Whether a token with this header may have been signed with this key.
    pub(crate) fn fits(&self, header: &Header) -> bool {
        (header.kid.is_none() || self.id.is_none() || header.kid == self.id)
            && self.key.family() == header.alg.family()
            && self.algorithm.is_none_or(|it| it == header.alg.into())
    }
}
