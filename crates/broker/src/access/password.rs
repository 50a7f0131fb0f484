//! Password hashing with Argon2id, on dedicated low-priority threads.
//!
//! All passwords of a user share one salt. So a login costs one hash however many passwords the user has, and takes as long as a login
//! with an unknown user name. Only an imported password has a scheme of its own, which costs a second hash while another one is valid, too.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use argon2::{Algorithm, Argon2, Block, Params, Version};
use ticketrail_core::Secret;
use ticketrail_proto::error::Problem;
use ticketrail_proto::password::{HASH_BYTES, Scheme};
use tokio::sync::{Semaphore, oneshot};
use tokio::time::{Instant, timeout_at};

use crate::input::limits::{PASSWORD_HASHES_MAX, PASSWORDS_OF_HOST_MAX, PASSWORDS_WAITING_MAX};
use crate::runtime::lock;

/// Changing a parameter of Argon2 requires new forms of verifiers in [`Scheme`].
const MEMORY_KIB: u32 = 19 * 1_024;
const ROUNDS: u32 = 2;
/// The retry delay for a password that got no slot in the hashing queue.
const AGAIN_AFTER: Duration = Duration::from_millis(500);

/// Limits how many passwords are hashed, or wait to be hashed, at once.
pub(crate) struct Hashers {
    turns: Arc<Semaphore>,
    /// The number of passwords from each host that wait or are being hashed.
    present: Mutex<BTreeMap<Option<IpAddr>, usize>>,
}

/// A slot in the hashing queue.
struct HashingSlot<'a>(&'a Hashers, Option<IpAddr>);

impl Default for Hashers {
    fn default() -> Self {
        Self {
            turns: Arc::new(Semaphore::new(PASSWORD_HASHES_MAX)),
            present: Mutex::default(),
        }
    }
}

impl Hashers {
    /// Computes the verifier of `input`: a password, or its digest if the scheme has an inner hash.
    /// `host` is the client's address, so that one host cannot take all hashing slots.
    /// Pass `None` when an administrator sets a password: that uses separate slots, which a flood of logins cannot exhaust.
    pub(crate) async fn verifier(
        &self,
        input: Vec<u8>,
        scheme: Scheme,
        host: Option<IpAddr>,
        deadline: Instant,
    ) -> Result<Vec<u8>, Problem> {
        let _slot = self.slot(host).ok_or_else(busy)?;
        let hashed = async {
            let turn = Arc::clone(&self.turns).acquire_owned().await.ok()?;
            let (tell, told) = oneshot::channel();
            // Hash on a new thread, not a runtime thread: the thread lowers its priority and cannot raise it again.
            let thread = std::thread::Builder::new().name("password".to_owned());
            let work = move || {
                give_way();
                // The caller may have stopped waiting.
                let _ = tell.send(verifier(&input, scheme));
                drop(turn);
            };
            thread.spawn(work).ok()?;
            told.await.ok()
        };
        let hashed = timeout_at(deadline, hashed).await;
        hashed.ok().flatten().ok_or_else(busy)
    }

    fn slot(&self, host: Option<IpAddr>) -> Option<HashingSlot<'_>> {
        let mut present = lock(&self.present);
        let of_host = present.get(&host).copied().unwrap_or(0);
        let all: usize = present.values().sum();
        if of_host >= PASSWORDS_OF_HOST_MAX || (host.is_some() && all >= PASSWORDS_WAITING_MAX) {
            return None;
        }
        present.insert(host, of_host + 1);
        Some(HashingSlot(self, host))
    }
}

impl Drop for HashingSlot<'_> {
    fn drop(&mut self) {
        let mut present = lock(&self.0.present);
        if let Some(left) = present.remove(&self.1).filter(|count| *count > 1) {
            present.insert(self.1, left - 1);
        }
    }
}

/// The scheme of a secret that is a password.
pub(crate) fn scheme_of(secret: &Secret) -> Option<Scheme> {
    Scheme::of(secret.kind, &secret.verifier)
}

pub(super) fn busy() -> Problem {
    Problem::passwords_busy().retry_after(AGAIN_AFTER)
}

fn verifier(input: &[u8], scheme: Scheme) -> Vec<u8> {
    let params = Params::new(MEMORY_KIB, ROUNDS, 1, Some(HASH_BYTES));
    let params = params.expect("the constants are within Argon2's bounds");
    let memory = vec![Block::default(); params.block_count()];
    let mut hash = [0; HASH_BYTES];
    Argon2::new(Algorithm::Argon2id, Version::V0x13, params)
        .hash_password_into_with_memory(input, &scheme.salt, &mut hash, memory)
        .expect("a request is far smaller than the largest password of Argon2");
    scheme.verifier(&hash)
}

/// Lowers this thread's priority. Only Linux has per-thread priorities.
fn give_way() {
    const NICENESS: i32 = 10;
    if cfg!(target_os = "linux") {
        // If this fails, the thread keeps its priority.
        let _ = rustix::process::setpriority_process(None, NICENESS);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_host_leaves_places_for_the_others() {
        let hashers = Hashers::default();
        let host = |last: u8| Some(IpAddr::from([127, 0, 0, last]));
        let taken: Vec<_> = std::iter::from_fn(|| hashers.slot(host(1))).collect();
        assert_eq!(taken.len(), PASSWORDS_OF_HOST_MAX);
        let others: Vec<_> = (2..=255).map_while(|n| hashers.slot(host(n))).collect();
        assert_eq!(taken.len() + others.len(), PASSWORDS_WAITING_MAX);
        drop((taken, others));
        assert!(lock(&hashers.present).is_empty());
    }
}
