//! The workers of a queue.

use ticketrail_client::Clock;
use ticketrail_client::proto::{QueueConsumer, QueueConsumers};
use ticketrail_views::json::consumer::{kind, logged_in_user, program};
use ticketrail_views::text::units::{show_about, show_count};

use super::{name, only_if, or_dash, time};

pub(crate) use ticketrail_views::json::consumer::of_queue_json as json;

const TITLES: [&str; 9] = [
    "CONSUMER",
    "USER",
    "PROGRAM",
    "PROTOCOL",
    "CLIENT",
    "BY",
    "#FOR",
    "#DELIVERED/S",
    "#IN FLIGHT",
];

/// A table of a queue's workers or, if it has none now, a sentence about its most recent worker. `None` if no worker is known.
pub(crate) fn text(workers: &QueueConsumers, clock: Clock) -> Option<String> {
    if workers.consumers.is_empty() {
        return workers.last.as_ref().map(|one| last(one, clock));
    }
    let listed = || workers.consumers.iter();
    let with_protocol = listed().any(|one| is_other_protocol(&one.protocol));
    let with_user = listed().any(|one| !logged_in_user(one).is_empty());
    let rows = listed().map(|one| row(one, with_user, with_protocol, clock));
    let rows: Vec<_> = rows.collect();
    let mut text = super::table_of(&TITLES, &rows, &["USER", "PROTOCOL"]);
    let all = u64::from(workers.stream_count) + u64::from(workers.receiver_count);
    if let more @ 1.. = all.saturating_sub(workers.consumers.len() as u64) {
        text += &format!(
            "\nand {} more: --output json lists up to 1,000",
            show_count(more)
        );
    }
    Some(text)
}

/// Whether a client speaks something else than gRPC. Only then does a table get a column for the protocol.
pub(crate) fn is_other_protocol(protocol: &str) -> bool {
    !["", "grpc"].contains(&protocol)
}

fn row(
    consumer: &QueueConsumer,
    with_user: bool,
    with_protocol: bool,
    clock: Clock,
) -> [String; 9] {
    let since = consumer.since.as_ref();
    [
        or_dash(name(&consumer.name)),
        only_if(with_user, || or_dash(name(&consumer.user))),
        or_dash(name(program(consumer))),
        only_if(with_protocol, || or_dash(name(&consumer.protocol))),
        or_dash(name(&consumer.client)),
        kind(consumer).to_owned(),
        since.map_or_else(|| "-".to_owned(), |time| show_about(clock.since(time))),
        format!("{:.1}", consumer.delivered_per_second),
        show_count(consumer.in_flight),
    ]
}

fn last(consumer: &QueueConsumer, clock: Clock) -> String {
    let parts = [
        ("", consumer.name.as_str()),
        ("user ", logged_in_user(consumer)),
        ("program ", program(consumer)),
        ("at ", consumer.client.as_str()),
    ];
    let known = parts.into_iter().filter(|(_, text)| !text.is_empty());
    let mut parts: Vec<String> = known
        .map(|(what, text)| format!("{what}{}", name(text)))
        .collect();
    if let Some(until) = &consumer.until {
        let (at, ago) = (time(Some(until)), show_about(clock.since(until)));
        parts.push(format!("until {} ({ago} ago)", at.unwrap_or_default()));
    }
    format!("last consumer: {}", parts.join(", "))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::{Duration, UNIX_EPOCH};

    fn billing() -> QueueConsumer {
        QueueConsumer {
            name: "billing-1".to_owned(),
            program: "billing ticketrail-rust/0.3.0".to_owned(),
            client: "10.0.0.7:40122".to_owned(),
            since: Some(UNIX_EPOCH.into()),
            until: Some(UNIX_EPOCH.into()),
            delivered_per_second: 17.04,
            in_flight: 3,
            ..Default::default()
        }
    }

    fn told(workers: &QueueConsumers) -> Option<String> {
        text(
            workers,
            Clock::showing(UNIX_EPOCH + Duration::from_secs(7_200)),
        )
    }

    #[test]
    fn those_who_work_are_a_table_that_says_how_many_it_leaves_out() {
        let workers = QueueConsumers {
            receiver_count: 3,
            consumers: vec![billing()],
            last: Some(billing()),
            ..Default::default()
        };
        let expected = [
            "CONSUMER    PROGRAM   CLIENT           BY          FOR   DELIVERED/S   IN FLIGHT",
            "billing-1   billing   10.0.0.7:40122   receive   2h00m          17.0           3",
            "and 2 more: --output json lists up to 1,000",
        ];
        assert_eq!(told(&workers), Some(expected.join("\n")));
    }

    #[test]
    fn a_user_is_named_once_a_consumer_has_logged_in() {
        let of = |user: &str| QueueConsumer {
            user: user.to_owned(),
            ..billing()
        };
        let mut workers = QueueConsumers {
            consumers: vec![of("anonymous")],
            last: Some(of("ada")),
            ..Default::default()
        };
        assert!(!told(&workers).unwrap().contains("USER"));
        workers.consumers.push(of("ada"));
        let table = told(&workers).unwrap();
        let users = table
            .lines()
            .filter_map(|line| line.split_whitespace().nth(1));
        assert!(users.eq(["USER", "anonymous", "ada"]), "{table}");
        workers.consumers.clear();
        assert!(told(&workers).unwrap().contains("billing-1, user ada, "));
    }

    #[test]
    fn without_them_the_last_one_is_named() {
        let mut workers = QueueConsumers::default();
        assert_eq!(told(&workers), None);
        workers.last = Some(billing());
        let text = "last consumer: billing-1, program billing, at 10.0.0.7:40122, until 1970-01-01T00:00:00Z (2h00m ago)";
        assert_eq!(told(&workers).as_deref(), Some(text));
    }
}
