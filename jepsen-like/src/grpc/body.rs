//! A message's body follows from its value, so a consumer can verify every byte.

use ticketrail_checker::history::{CORRUPT, Value};

/// Some bodies are large, so that a run fills log segments and needs snapshots.
pub(crate) fn encode(value: Value) -> Vec<u8> {
    let repeats = if is_large(value) {
        4_000
    } else {
        2 + value % 30
    };
    format!("{value} ").repeat(repeats as usize).into_bytes()
}

pub(crate) fn is_large(value: Value) -> bool {
    value.is_multiple_of(31)
}

pub(crate) fn decode(body: &[u8]) -> Value {
    let first = body.split(|byte| *byte == b' ').next().unwrap_or_default();
    let value = String::from_utf8_lossy(first).parse().ok();
    value
        .filter(|value| encode(*value) == body)
        .unwrap_or(CORRUPT)
}

#[test]
fn every_flipped_bit_and_every_truncation_is_noticed() {
    let body = encode(120);
    assert_eq!(decode(&body), 120);
    for bit in 0..8 * body.len() {
        let mut flipped = body.clone();
        flipped[bit / 8] ^= 1 << (bit % 8);
        assert_eq!(decode(&flipped), CORRUPT);
        assert_eq!(decode(&body[..bit / 8]), CORRUPT);
    }
}
