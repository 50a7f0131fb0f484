//! Dead letters: messages, with who gave them up and why.

use serde_json::{Value, json};
use ticketrail_client::last_death;
use ticketrail_client::proto::{DeadLetterGroup, PeekedMessage};

use super::{message, text, time};

/// A dead letter: the message, and who gave it up last, when and why.
pub fn json(letter: &PeekedMessage) -> Value {
    let mut object = message::peeked_json(letter, true);
    let death = last_death(&letter.deaths);
    object["source_queue"] = death.map(|death| death.queue.as_str()).into();
    object["source_group"] = death.and_then(|death| text(&death.group)).into();
    object["reason"] = death.map(|death| message::reason(death.reason())).into();
    object["given_up_at"] = death
        .and_then(|death| time(death.last_time.as_ref()))
        .into();
    object
}

/// The dead letters that were given up by the same queue for the same reason, and that failed alike.
pub fn group_json(group: &DeadLetterGroup) -> Value {
    let reasons = group.failure_reasons.iter();
    let reasons = reasons.map(|one| json!({ "reason": one.reason, "count": one.count }));
    json!({
        "source_queue": group.source_queue,
        "source_group": text(&group.source_group),
        "reason": message::reason(group.reason()),
        "count": group.count,
        "first_time": time(group.first_time.as_ref()),
        "last_time": time(group.last_time.as_ref()),
        "failure_kind": (group.failure_kind != 0).then(|| message::failure_kind(group.failure_kind())),
        "failure_pattern": group.failure_pattern,
        "failure_reasons": reasons.collect::<Vec<_>>(),
    })
}
