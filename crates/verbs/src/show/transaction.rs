//! Formats the transactions of Kafka's producers.

use ticketrail_client::Clock;
use ticketrail_client::proto::ProducerTransaction;
use ticketrail_views::json::transaction::state;
use ticketrail_views::text::units::{show_about, show_count};

use super::{name, or_dash};

/// How many streams are named in a cell or a sentence.
const STREAMS_NAMED_MAX: usize = 5;

pub(crate) fn table(transactions: &[ProducerTransaction], clock: &Clock) -> String {
    let titles = [
        "TRANSACTIONAL ID",
        "USER",
        "STATE",
        "#AGE",
        "#TIMES OUT IN",
        "WROTE TO",
    ];
    let mut table = super::table(&titles);
    for one in transactions {
        let age = one.began_at.as_ref().map(|at| clock.since(at));
        let left = one.times_out_at.as_ref().map(|at| clock.until(at));
        table.add_row([
            name(&one.transactional_id),
            user(one),
            state(one).to_owned(),
            or_dash(age.map(show_about).unwrap_or_default()),
            or_dash(left.map(show_about).unwrap_or_default()),
            or_dash(written_streams(one)),
        ]);
    }
    super::lines(&table)
}

pub(crate) fn user(transaction: &ProducerTransaction) -> String {
    match transaction.user.as_str() {
        "" => "(deleted)".to_owned(),
        user => name(user),
    }
}

/// The listed streams whose readers the transaction holds back; empty if there are none.
pub(crate) fn written_streams(transaction: &ProducerTransaction) -> String {
    let streams = transaction.streams.iter();
    let mut written = streams.filter(|stream| !stream.written_partitions.is_empty());
    let named = written.by_ref().take(STREAMS_NAMED_MAX);
    let named = named
        .map(|stream| name(&stream.name))
        .collect::<Vec<_>>()
        .join(", ");
    match written.count() {
        0 => named,
        more => format!("{named} and {} more", show_count(more as u64)),
    }
}

#[cfg(test)]
mod tests {
    use ticketrail_client::proto::TransactionStream;

    use super::*;

    #[test]
    fn only_the_first_streams_with_records_are_named() {
        let stream = |number: u32| TransactionStream {
            name: format!("s{number}"),
            partitions: vec![0],
            written_partitions: Vec::from_iter((number > 0).then_some(0)),
        };
        let named = |count: u32| {
            written_streams(&ProducerTransaction {
                streams: (0..count).map(stream).collect(),
                ..ProducerTransaction::default()
            })
        };
        assert_eq!(named(1), "");
        assert_eq!(named(3), "s1, s2");
        assert_eq!(named(8), "s1, s2, s3, s4, s5 and 2 more");
    }
}
