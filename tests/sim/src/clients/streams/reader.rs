//! Follows the stream without a group, on any node, and now and then begins elsewhere.

use ticketrail_broker::{ReadStream, StartPosition, StreamPage};
use ticketrail_core::{Offset, StreamPosition};
use ticketrail_proto::error::Reason;
use ticketrail_proto::public::timestamp;
use ticketrail_proto::v1;
use ticketrail_proto::v1::stream_position::Kind;

use super::super::messages::span;
use super::{Client, NAMESPACE, STREAM};

pub(super) async fn run(mut client: Client) {
    let mut next = None;
    while !client.stopped() {
        client.pause(50, 500).await;
        let from = next.filter(|_| client.dice.percent(80));
        let start = match from {
            Some(offset) => StartPosition::At(StreamPosition::Offset(offset)),
            None => client.some_position(),
        };
        let kind = Some(match start {
            StartPosition::At(StreamPosition::Earliest) => Kind::Earliest(true),
            StartPosition::At(StreamPosition::Latest) => Kind::Latest(true),
            StartPosition::At(StreamPosition::Offset(offset)) => Kind::Offset(offset.0),
            StartPosition::Time(time) => Kind::Time(timestamp(time)),
            StartPosition::At(StreamPosition::From(place)) => Kind::Time(timestamp(place.time)),
        });
        let request = v1::ReadStreamRequest {
            namespace: NAMESPACE.to_owned(),
            stream: STREAM.to_owned(),
            start: Some(v1::StreamPosition { kind }),
            max_messages: Some(client.dice.between(1, 30) as u32),
            wait: Some(span(client.dice.below(300))),
            ..Default::default()
        };
        let must_see = client
            .history
            .stream(|stream| stream.offsets.confirmed_end());
        let page = client.ask(
            |broker, by| async move { broker.read_stream(ReadStream::new(&request)?, by).await },
            &[Reason::PositionOutOfRange],
        );
        next = page
            .await
            .map(|page| client.check_page(from, must_see, &page));
    }
}

impl Client {
    /// A page that was asked for at an offset, or elsewhere, when all before `must_see` was confirmed. Where to go on.
    fn check_page(&self, from: Option<Offset>, must_see: Offset, page: &StreamPage) -> Offset {
        let history = &self.history;
        if page.end_offset < must_see {
            history.violation(format!(
                "a read sees a stream end at {}, but all before {must_see} was confirmed",
                page.end_offset
            ));
        }
        let mut read = Vec::new();
        for kept in &page.messages {
            history.check_bytes(kept.id(), &kept.message);
            read.push((kept.offset(), kept.id()));
        }
        let first = read.first().map(|(offset, _)| *offset);
        let from = from.or(first).unwrap_or(page.next_offset);
        history.must(history.stream(|stream| stream.offsets.read(from, &read, page.next_offset)));
        history.count(|counts| counts.read_from_stream += read.len() as u64);
        page.next_offset
    }
}
