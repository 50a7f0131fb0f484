//! Authentication and authorization of callers.
//!
//! The `directory` follows the users of the replicated state, so that a check takes no lock and no look at the state. `log_in` turns what a
//! connection presents into a [`Caller`], which judges each call by the user's current rights. `activity` remembers who was
//! refused, and which secrets are in use.
//!
//! Start at `caller`, then `log_in`.

pub(crate) mod access_keys;
pub(crate) mod activity;
pub(crate) mod caller;
mod catch_up;
pub(crate) mod directory;
mod grant;
mod guesses;
pub(crate) mod imported_hash;
pub(crate) mod log_in;
pub(crate) mod open_to;
pub(crate) mod password;
pub(crate) mod resource;
pub(crate) mod scram;
pub(crate) mod signing_key;
mod single_sign_on;
pub(crate) mod source;
mod tallies;
pub(crate) mod token;

use std::sync::Arc;
use std::time::Duration;

use ticketrail_oidc::{Providers, Settings};
use tokio::time::Instant;

pub(crate) use self::access_keys::watch_signing_key;
use self::activity::Activity;
pub use self::caller::Caller;
use self::catch_up::CatchUp;
pub(crate) use self::catch_up::keep_fresh;
use self::directory::Directory;
use self::guesses::Guesses;
use self::password::Hashers;
pub use self::resource::Resource;
use self::signing_key::SigningKey;
pub(crate) use self::single_sign_on::follow_providers;
use self::token::TokenHash;
use crate::log::Log;
use crate::runtime::Entropy;
use crate::shards::Shards;

/// While a secret is due to expire, the wall clock is read at least this often, because it may jump.
const END_LOOK_MAX: Duration = Duration::from_secs(1);

/// This node's state for authentication and authorization.
pub(crate) struct Access {
    pub(crate) directory: Arc<Directory>,
    pub(crate) activity: Activity,
    pub(crate) hashers: Hashers,
    pub(crate) started: Instant,
    pub(crate) shards: Shards,
    log: Arc<Log>,
    catch_up: CatchUp,
    guesses: Guesses,
    /// The token of the first user, from the node's settings.
    pub(crate) first_admin: Option<TokenHash>,
    pub(crate) signing_key: Option<SigningKey>,
    pub(crate) oidc: Option<Providers>,
    entropy: Entropy,
}

impl Access {
    pub(crate) fn new(
        shards: Shards,
        directory: Arc<Directory>,
        first_admin: Option<TokenHash>,
        signing_key: Option<SigningKey>,
        oidc: Option<Settings>,
        entropy: Entropy,
    ) -> Self {
        Self {
            directory,
            activity: Activity::new(),
            hashers: Hashers::default(),
            started: Instant::now(),
            log: Arc::clone(&shards.log),
            shards,
            catch_up: CatchUp::default(),
            guesses: Guesses::default(),
            first_admin,
            signing_key,
            oidc: oidc.map(Providers::new),
            entropy,
        }
    }
}

/// Invalidates each secret when it expires. This needs a timer: no log entry marks an expiry, and an idle cluster writes no entries.
pub(crate) async fn end_secrets(access: Arc<Access>) {
    let directory = &access.directory;
    loop {
        let seen = directory.revision();
        let Some(end) = directory.next_end() else {
            directory.changed(seen).await;
            continue;
        };
        let now = access.log.wall_now();
        if end <= now {
            directory.end_secrets(now);
            continue;
        }
        let wait = Duration::from_millis(end.0 - now.0).min(END_LOOK_MAX);
        // The directory is checked again whether or not this times out.
        let _ = tokio::time::timeout(wait, directory.changed(seen)).await;
    }
}

/// Compares two secrets in a time that does not reveal where they differ.
#[must_use]
pub fn is_same_secret(one: &[u8], other: &[u8]) -> bool {
    let pairs = one.iter().zip(other);
    let difference = pairs.fold(0, |found, (a, b)| found | (a ^ b));
    one.len() == other.len() && std::hint::black_box(difference) == 0
}
