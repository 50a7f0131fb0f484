//! Large histories.

use std::fmt::Write as _;
use std::time::{Duration, Instant};

use ticketrail_checker::check;

use crate::story::{history, lines, read};

/// Batches, keys, retries, redeliveries, a transaction and a group. It takes less than 1,000 µs.
const ROUND: &str = "publish 1 2 info; publish 1 2; receive info; receive 1 2; nack 1;
    transact 2 r:3; receive 1 count=2; ack 1 lease=2 info; ack 1 lease=2;
    receive 3 queue=r until=999; ack r:3; publish k:4 key=7; receive 4 queue=k; ack k:4;
    publish s:5; receive 5 queue=g; ack g:5; count published=2 acknowledged=2; publish 6 fail; status";

/// How much a field grows from one round to the next.
fn growth(field: &str) -> u64 {
    match field {
        "start" | "end" | "until" | "index" => 1_000,
        "value" | "id" | "offset" | "lease" => 10,
        "published" | "acknowledged" => 2,
        _ => 0,
    }
}

/// Repeats the JSON of one round with higher numbers, since building each line would take minutes.
fn rounds(count: u64) -> String {
    let round = history(ROUND);
    let round: String = round
        .operations()
        .iter()
        .map(|one| one.to_json() + "\n")
        .collect();
    let (mut pieces, mut rest) = (Vec::new(), round.as_str());
    while let Some(at) = rest.find(char::is_numeric) {
        let (text, tail) = rest.split_at(at);
        rest = tail.trim_start_matches(char::is_numeric);
        let first: u64 = tail[..tail.len() - rest.len()].parse().expect("digits");
        let field = text.rsplit('"').nth(1).filter(|_| first != 0);
        pieces.push((text, first, field.map_or(0, growth)));
    }
    let mut all = String::new();
    for round in 0..count {
        for (text, first, growth) in &pieces {
            write!(all, "{text}{}", first + round * growth).expect("a string grows");
        }
        all.push_str(rest);
    }
    all
}

fn time_to_find_one_loss(operations: usize) -> Duration {
    let mut text = rounds((operations / lines(ROUND).len()) as u64);
    let drains = ["q", "r", "k", "g"]
        .map(|queue| format!("drained queue={queue} start=999999999 end=999999999"));
    let ending = format!(
        "declare queue=g stream=s; publish r:9; {}",
        drains.join(";")
    );
    text.push_str(&lines(&ending).join("\n"));

    let start = Instant::now();
    let history = read(&text);
    let reading = start.elapsed();
    let analysis = check(&history);
    let (time, megabytes) = (start.elapsed(), text.len() / 1_000_000);
    println!("{operations} operations, {megabytes} MB: {time:.1?}, of which {reading:.1?} to read");

    assert!(analysis.totals.operations >= operations);
    assert_eq!(analysis.violations.len(), 1);
    assert!(
        analysis.violations[0]
            .text
            .starts_with("message 9 was stored and never")
    );
    time
}

#[test]
fn one_loss_is_found_in_mixed_traffic() {
    time_to_find_one_loss(2_000);
}

#[test]
#[ignore = "needs gigabytes of memory"]
fn five_million_operations_are_checked_within_a_minute() {
    assert!(time_to_find_one_loss(5_000_000) < Duration::from_secs(60));
}

#[test]
fn two_holders_are_found_among_endless_redeliveries() {
    let again = |count| format!("receive 1 count={count} until=999999; nack 1 lease={count};");
    let story: String = (1..5_000).map(again).collect();
    let story =
        format!("publish 1; {story} receive 1 count=5000 until=999999; receive 1 count=5001");
    let violations = check(&history(&story)).violations;
    assert!(matches!(&violations[..], [only] if only.invariant == "two-holders"));
}
