//! A short notation for histories, as in `publish 1 2; receive 1 count=2; ack 1 lease=2 info`.
//!
//! * The first step lasts from 10 to 15, the second from 20 to 25, and so on.
//! * A number is a message of the queue `q`, and also its id and offset. `r:2` is published to `r`.
//! * `transact 1 r:2` acknowledges its first message and publishes the others.
//! * The schedule `s` is due at 100, 200 and so on. `arrive 2` is the message of its second occurrence.
//! * `name=value` sets each field of that name. A delivery's lease is its count, unless it is set.
//! * A `hidden` delivery shows no id or offset. `commit 2`, `position 2` and `end 2` name offsets.
//! * `transform 1 2` is a transaction that turns the inputs 1 and 2 into the outputs 1 and 2 of key 7. `observe 1` reads an output, or
//!   a record of the `table`. That reader is `complete` if it has read everything.
//! * `info` and `fail` are outcomes. An `early` step starts before all others, and a `late` one ends after them.
//! * `{wrong|right}` marks where a history and its near miss differ.

use serde_json::{Value, json};
use ticketrail_checker::history::History;

/// The wrong story and the right one.
pub(crate) fn variants(story: &str) -> [String; 2] {
    let parts: Vec<_> = story.split(['{', '|', '}']).collect();
    let [before, wrong, right, after] = parts[..] else {
        panic!("`{story}` must differ in exactly one place")
    };
    [wrong, right].map(|middle| format!("{before}{middle}{after}"))
}

pub(crate) fn history(story: &str) -> History {
    read(&lines(story).join("\n"))
}

pub(crate) fn read(text: &str) -> History {
    History::read(&mut text.as_bytes()).expect("a readable history")
}

pub(crate) fn lines(story: &str) -> Vec<String> {
    let steps = (1..).zip(story.split(';'));
    steps
        .filter_map(|(number, step)| line(10 * number, step))
        .collect()
}

fn line(start: u64, step: &str) -> Option<String> {
    let mut words = step.split_whitespace();
    let verb = words.next()?;
    let (mut messages, mut fields) = (Vec::new(), Vec::new());
    for word in words {
        match (word, word.split_once('=')) {
            ("info" | "fail", _) => fields.push(("outcome", word)),
            ("early", _) => fields.push(("start", "0")),
            ("late", _) => fields.push(("end", "1000")),
            ("refused" | "first" | "fenced" | "complete", _) => fields.push((word, "true")),
            ("table", _) => fields.extend([("table", "true"), ("reader", "table")]),
            ("hidden", _) => fields.extend([("id", "0"), ("offset", "null")]),
            (_, Some(("count", count))) => fields.extend([("count", count), ("lease", count)]),
            (_, Some(field)) => fields.push(field),
            (_, None) => {
                let (queue, value) = word.split_once(':').unwrap_or(("q", word));
                messages.push((queue, value.parse().expect("a message")));
            }
        }
    }
    let action = action(verb, &messages);
    let mut operation = json!({"client": 1, "node": 1, "shard": 0, "start": start, "end": start + 5, "outcome": "ok", "error": "", "action": action});
    for (name, text) in fields {
        let value = text.parse().unwrap_or_else(|_| json!(text));
        assert!(set(&mut operation, name, &value) > 0, "{step}: {name}?");
    }
    Some(operation.to_string())
}

fn action(verb: &str, messages: &[(&str, u64)]) -> Value {
    let each = |make: &dyn Fn(&str, u64) -> Value| -> Vec<_> {
        messages.iter().map(|&(queue, n)| make(queue, n)).collect()
    };
    let kind = if verb == "transact" { "ack" } else { verb };
    let items = each(
        &|queue, n| json!({"queue": queue, "value": n, "key": null, "sender": null, "job": null, "needs": null, "id": 0, "refused": false}),
    );
    let seen = each(
        &|_, n| json!({"value": n, "id": n, "offset": n, "key": null, "first": false, "count": 1, "lease": 1, "until": 0}),
    );
    let settled = each(
        &|queue, n| json!({"queue": queue, "value": n, "lease": 1, "kind": kind, "result": null, "refused": false}),
    );
    let fields = match verb {
        "ack" | "nack" | "release" | "reject" => return json!({"settle": settled}),
        "transact" => return json!({"publish": {"acks": settled[..1], "items": items[1..]}}),
        "recover" | "unexpected" => return json!(verb),
        "plan" => json!({"command": "", "cluster": "", "nemeses": []}),
        "declare" => {
            json!({"queue": "q", "rules": {"retains": null, "stream": null, "from": null, "max_deliveries": null, "scheduled": false,
                "partition": false, "duplicates": false, "key_batches": false, "repeats_work": false, "pipeline": false, "namespace": null, "expects": []}})
        }
        "publish" => json!({"items": items}),
        "receive" => json!({"queue": "q", "deliveries": seen}),
        "read" => json!({"queue": "q", "from": 1, "first": 0, "end": 100, "messages": seen}),
        "commit" => json!({"queue": "q", "offset": messages[0].1, "fenced": false}),
        "position" | "end" => json!({"queue": "q", "offset": messages[0].1}),
        "transform" => json!(each(
            &|queue, n| json!({"queue": queue, "offset": n, "input": n, "output": n, "key": 7})
        )),
        "observe" => {
            let records = each(&|_, n| json!({"value": n, "offset": n, "key": 7}));
            json!({"reader": "r", "table": false, "records": records, "complete": false})
        }
        "count" => json!({"queue": "q", "published": 1, "acknowledged": 0}),
        "inspect" | "cancel" => {
            json!({"queue": "q", "value": messages[0].1, "state": "running", "attempt": 1, "has_output": verb == "inspect", "result": null})
        }
        "schedule" => {
            json!({"schedule": "s", "queue": "q", "first": 100, "every_ms": 100, "may_skip": true})
        }
        "tally" => json!([{"schedule": "s", "published": 0, "skipped": 0, "next": null}]),
        "arrive" => json!(each(
            &|_, n| json!({"schedule": "s", "due": 100 * n, "published_at": 100 * n, "id": n})
        )),
        "redrive" => json!({"queue": "q"}),
        "place" => json!({"namespace": "n"}),
        "enable" => json!({"name": "b"}),
        "disable" => json!({"name": "b", "grace": 0}),
        "drained" => json!({"queue": "q", "before": null, "trimmed": 0}),
        "status" => json!({"term": 1, "leader": 1, "index": 100, "digest": 1}),
        "fault" => json!({"nemesis": "kill", "target": "leader", "nodes": [1]}),
        "exit" => json!({"expected": false, "last_line": ""}),
        _ => panic!("`{verb}` is no step"),
    };
    json!({verb: fields})
}

/// Returns how many fields it has set, so that a misspelt name is noticed.
fn set(tree: &mut Value, name: &str, value: &Value) -> usize {
    if let Some(field) = tree.get_mut(name) {
        field.clone_from(value);
        return 1;
    }
    match tree {
        Value::Object(fields) => fields.values_mut().map(|one| set(one, name, value)).sum(),
        Value::Array(all) => all.iter_mut().map(|one| set(one, name, value)).sum(),
        _ => 0,
    }
}
