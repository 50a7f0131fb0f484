//! Publishes to the stream, each message once: what is not known stays so. Some messages are delayed, and some have a key.

use ticketrail_broker::NewMessage;
use ticketrail_proto::v1;

use super::super::super::history::ids;
use super::super::messages::{batch_of, span, to_queue};
use super::{Client, NAMESPACE, STREAM};

pub(super) async fn run(mut client: Client) {
    while !client.stopped() {
        client.pause(20, 300).await;
        let count = client.dice.between(1, 6);
        let messages: Vec<NewMessage> = (0..count).map(|_| client.event()).collect();
        client.history.publish_tried(&messages);
        let published = client.ask(
            |broker, by| async move {
                broker
                    .publish(batch_of(NAMESPACE, None, "", messages), by)
                    .await
            },
            &[],
        );
        let Some(published) = published.await else {
            continue;
        };
        let history = &client.history;
        if !published.refused.is_empty() {
            history.violation(format!("a stream refuses {:?}", published.refused));
        }
        history.confirmed_entry(published.position.index);
        let accepted = published.accepted.iter();
        let accepted = accepted.flat_map(|range| ids(range.first_message_id, range.count));
        history.stream(|stream| accepted.for_each(|id| stream.offsets.confirmed(id)));
    }
}

impl Client {
    fn event(&mut self) -> NewMessage {
        self.made += 1;
        let delay_ms = self.dice.between(1, 1_000);
        let delay_ms = self.dice.percent(10).then_some(delay_ms);
        let filler = "x".repeat(self.dice.below(40) as usize);
        let message = v1::Message {
            body: format!("{}-{}-{filler}", self.id, self.made).into(),
            properties: Some(v1::Properties {
                delay: delay_ms.map(span),
                group_key: (*self.dice.pick(&["", "", "", "a", "b", "c"])).to_owned(),
                ..v1::Properties::default()
            }),
            ..v1::Message::default()
        };
        to_queue(STREAM, &message)
    }
}
