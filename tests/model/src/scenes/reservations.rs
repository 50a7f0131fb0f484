//! Leases that the earlier ones of their key wait for.

use ticketrail_core::command::{Command, Settle, SettleKind, SettleRange};
use ticketrail_core::{Fence, KeyHash, Offset, QueueSettings};

use super::Played;
use super::stage::{Stage, publish, receive};

/// The last of three leases of a key is reserved. The first is given back and the second runs out, and both wait until the last ends.
pub(super) fn two_wait_for_one() -> Played {
    let mut stage = Stage::new()?;
    let queue = stage.queue("jobs", QueueSettings::default())?;
    let mut commands = vec![publish("jobs", 3, None), receive("jobs", 3, 1)];
    for command in &mut commands {
        match command {
            Command::Publish(c) => c.keys = vec![Some(KeyHash::new(1)); 3],
            Command::Receive(c) => (c.key_prefetch, c.lease_ms) = (3, Some(1_000)),
            _ => {}
        }
    }
    stage.play(commands)?;
    let range = |at: u64, kind: SettleKind| SettleRange {
        queue,
        first_offset: Offset(at),
        count: 1,
        first_fence: Fence(at + 1),
        kind,
        reason: None,
    };
    stage.one(Command::Reserve(Settle {
        session: None,
        owner: None,
        ranges: vec![
            range(2, SettleKind::Extend { lease_ms: 5_000 }),
            range(0, SettleKind::Nack { delay_ms: Some(0) }),
        ],
        reasons: Vec::new(),
    }))?;
    for (ms, leased) in [(4_000, 3), (2_000, 0)] {
        stage.sleep(ms)?;
        let messages = stage.pair.model.queues[&queue].messages.iter();
        assert_eq!(messages.filter(|m| m.is_leased()).count(), leased);
    }
    stage.end()
}
