//! Client-side fencing between producers that share clones of one `OpenedProducer`.
//!
//! The clones have the same epoch, so the cluster cannot tell those producers apart, and would confirm one's messages as
//! duplicates of another's. So the newest producer fences the older ones inside the client.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::SeqCst};

use ticketrail_api::Reason;

use crate::error::{Error, Result};

/// A counter of the claims made on an `OpenedProducer` and its clones. Only the latest claim is valid.
#[derive(Debug, Clone, Default)]
pub(crate) struct Claims(Arc<AtomicU64>);

/// A producer's exclusive right to assign the next sequence numbers. A newer claim invalidates it.
#[derive(Debug)]
pub(crate) struct Claim {
    all: Claims,
    number: u64,
}

impl Claims {
    pub(crate) fn claim(&self) -> Claim {
        Claim {
            all: self.clone(),
            number: self.0.fetch_add(1, SeqCst) + 1,
        }
    }

    /// Checks that the claim `own` is still valid. A producer with an explicit first sequence passes `None`, which
    /// invalidates all existing claims instead, because that producer may use up their sequence numbers.
    pub(super) fn before_publish(&self, own: Option<&Claim>) -> Result<()> {
        if let Some(claim) = own {
            return claim.check();
        }
        self.claim();
        Ok(())
    }
}

/// Claims are not part of a producer's identity.
impl PartialEq for Claims {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl Eq for Claims {}

impl Claim {
    fn check(&self) -> Result<()> {
        if self.all.0.load(SeqCst) == self.number {
            return Ok(());
        }
        let message = "this program has begun to publish elsewhere with the same `OpenedProducer`: share one `Producer`, or open one for each use";
        let reason = Reason::ProducerFenced;
        Err(Error::new(reason.code(), reason.as_str(), message))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_publish_with_the_programs_own_sequence_fences_a_newer_producer() {
        let claims = Claims::default();
        let newer = claims.claim();
        claims.before_publish(Some(&newer)).unwrap();
        claims.before_publish(None).unwrap();
        let error = claims.before_publish(Some(&newer)).unwrap_err();
        assert_eq!(error.reason(), "PRODUCER_FENCED");
    }
}
