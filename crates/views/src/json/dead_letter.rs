//! Dead letters as JSON.

use serde_json::Value;
use ticketrail_client::last_death;
use ticketrail_client::proto::PeekedMessage;

use super::{message, text, time};

/// A dead letter as JSON: the message, and which queue last dead-lettered it, when and why.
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
