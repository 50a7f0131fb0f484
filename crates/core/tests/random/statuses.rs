//! What must hold between the status records of a state and its views.

use std::collections::BTreeMap;

use ticketrail_core::*;

fn records(rows: &[(RowKey, Row)]) -> impl Iterator<Item = (MovedTo, &StatusRecord)> {
    let chunks = rows.iter().filter_map(|row| match row {
        (RowKey::Statuses(queue, _), Row::Statuses(records)) => Some((*queue, records)),
        _ => None,
    });
    chunks.flat_map(|(queue, records)| {
        let place = move |offset| MovedTo { queue, offset };
        records.iter().map(move |(at, record)| (place(*at), record))
    })
}

fn outputs(record: &StatusRecord) -> impl Iterator<Item = Output> {
    let result = match record.departure.map(|departure| departure.exit) {
        Some(Exit::Acknowledged(result)) => result,
        _ => None,
    };
    let traceback = record.details.as_ref().and_then(|it| it.traceback);
    result.into_iter().chain(traceback)
}

/// Where the results and tracebacks are that the rows refer to.
pub(crate) fn output_bodies(state: &State) -> Vec<BodyRef> {
    let rows = state.rows();
    let outputs = records(&rows).flat_map(|(_, record)| outputs(record));
    outputs.map(Output::body).collect()
}

/// Each record is found by its id, is open exactly while its message is there, and is counted for its queue.
pub(crate) fn check(state: &State, rows: &[(RowKey, Row)], when: &str) {
    let mut kept: BTreeMap<QueueId, (u64, u64)> = BTreeMap::new();
    for (place, record) in records(rows) {
        let MovedTo { queue, offset } = place;
        let has_left = record.departure.is_some();
        assert_ne!(has_left, state.is_live(queue, offset), "{when}: {place:?}");
        assert!(state.status(place).is_some(), "{when}: {place:?}");
        let found = state.find_message(queue, StatusKey::Id(record.message_id), Offset(0));
        let is_found = matches!(found, Search::Found(newest) if newest >= offset);
        assert!(is_found, "{when}: {place:?} is {found:?}");
        let (count, bytes) = kept.entry(queue).or_default();
        *count += u64::from(has_left);
        *bytes += outputs(record)
            .map(|it| u64::from(it.bytes.get()))
            .sum::<u64>();
    }
    for queue in state.queues_in_order(None) {
        let counted = kept.get(&queue.id).copied().unwrap_or_default();
        assert_eq!(state.kept_results(queue.id), counted, "{when}");
    }
}
