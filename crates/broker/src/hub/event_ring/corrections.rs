//! What a correction changed. The state machine sees no body, so the hash of the old one travels in the words of the audit entry.

use sha2::{Digest, Sha256};
use ticketrail_core::command::MessageAt;
use ticketrail_core::{MessageId, Outcome};
use ticketrail_raft::AppliedEntry;

const BEFORE_HASH: &str = " with the body sha256:";

/// A message that was replaced.
pub(super) struct Correction<'a> {
    pub(super) old: MessageAt,
    /// Empty if a node of an older release took the call.
    pub(super) old_body_sha256: &'a str,
    pub(super) new: MessageId,
}

/// The words of the audit entry. The state machine adds the new id.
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
