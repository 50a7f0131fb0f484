//! What must hold of keys and deduplication ids, by the rows and the views of a state.

use std::collections::BTreeMap;

use ticketrail_core::*;

/// The counts of ids add up, and an id that is remembered until done has a message that is not done.
pub(crate) fn check(state: &State, rows: &[(RowKey, Row)], at: &str) {
    let mut stored: BTreeMap<QueueId, u64> = BTreeMap::new();
    for row in rows {
        match row {
            (RowKey::WindowIds(queue, _), Row::WindowIds(ids)) => {
                *stored.entry(*queue).or_default() += ids.len() as u64;
                assert!(ids.iter().all(|id| id.until > state.lease_now()), "{at}");
            }
            (RowKey::UntilDoneIds(queue, _), Row::UntilDoneIds(ids)) => {
                *stored.entry(*queue).or_default() += ids.len() as u64;
                for id in ids {
                    let found = state.peek(*queue, None, id.offset, 1).pop();
                    let found = found.filter(|found| found.state != MessageState::Parked);
                    let found = found.map(|found| (found.offset, found.message_id));
                    assert_eq!(found, Some((id.offset, id.message_id)), "{at}");
                }
            }
            _ => {}
        }
    }
    let all: u64 = stored.values().sum();
    let by_namespace = state.deduplication_ids_by_namespace();
    let by_namespace: u64 = by_namespace.map(|(_, count)| count).sum();
    assert_eq!(
        (state.deduplication_ids(), by_namespace),
        (all, all),
        "{at}"
    );
    for view in state.queues_in_order(None) {
        let ids = stored.get(&view.id).copied().unwrap_or(0);
        assert_eq!(view.deduplication_ids, ids, "{at}");
        assert!(view.waiting_for_key <= view.ready, "{at}");
        assert!(view.held_keys <= view.keys.min(view.parked), "{at}");
    }
}
