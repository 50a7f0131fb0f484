//! Events for replaced messages. The state machine never sees bodies, so the old body's hash is carried in the audit entry's detail text.

use sha2::{Digest, Sha256};
use ticketrail_core::command::MessageAt;
use ticketrail_core::{MessageId, Outcome};
use ticketrail_raft::AppliedEntry;

const BEFORE_HASH: &str = " with the body sha256:";

/// A message that was replaced.
pub(super) struct Correction<'a> {
    pub(super) old: MessageAt,
    /// The hash of the old body; empty if a node of an older release handled the call.
    pub(super) old_body_sha256: &'a str,
    pub(super) new: MessageId,
}

/// The audit detail for a replacement: the old message's id and body hash. The state machine adds the new id.
pub(crate) fn correction_detail(old: MessageId, body: &[u8]) -> String {
    let hash = Sha256::digest(body);
    let digits: Vec<_> = hash.iter().map(|byte| format!("{byte:02x}")).collect();
    format!("message {old}{BEFORE_HASH}{}", digits.concat())
}

pub(super) fn corrections<'a>(applied: &AppliedEntry<'a>) -> Vec<Correction<'a>> {
    let found = applied.entry.acts.iter().filter_map(|(place, act)| {
        let place = *place as usize;
        let Outcome::Published { accepted, .. } = applied.outcomes.get(place)? else {
            return None;
        };
        Some(Correction {
            old: applied.entry.commands.get(place)?.publish()?.takes?.at(),
            old_body_sha256: act
                .detail
                .split_once(BEFORE_HASH)
                .map_or("", |(_, hash)| hash),
            new: accepted.first()?.first_message_id,
        })
    });
    found.collect()
}
