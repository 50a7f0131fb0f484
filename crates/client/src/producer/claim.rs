//! Who continues the sequence of one opening of a producer.
//!
//! Clones of an opening have one epoch, so the cluster cannot tell their users apart. It would confirm the messages of one as
//! duplicates of the other's. So the newest user fences the others here.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::SeqCst};

use ticketrail_api::Reason;

use crate::error::{Error, Result};

/// Counts the users of an opening and of its clones.
#[derive(Debug, Clone, Default)]
pub(crate) struct Claims(Arc<AtomicU64>);

/// The right to choose the next sequence. It lasts until the next claim.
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

    /// Checks a producer's claim. A producer with an explicit first sequence has no claim.
    /// It fences all other users instead, because it may use their next sequences.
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
