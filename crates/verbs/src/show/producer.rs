//! Formats named producers, whose progress the cluster remembers.

use serde_json::{Value, json};
use ticketrail_client::proto::NamedProducer;
use ticketrail_views::text::units::show_count;

use super::{hex, name, time};

pub(crate) fn table(producers: &[NamedProducer]) -> String {
    let mut table = super::table(&["NAME", "#MESSAGES", "LAST USED"]);
    for producer in producers {
        // The cluster records this time only to the hour, so an age would look more exact than it is.
        let last_used = time(producer.last_used_at.as_ref());
        table.add_row([
            name(&producer.name),
            show_count(producer.last_sequence),
            last_used.unwrap_or_default(),
        ]);
    }
    super::lines(&table)
}

pub(crate) fn json(producer: &NamedProducer) -> Value {
    json!({
        "name": producer.name,
        "producer_id": hex(&producer.producer_id),
        "epoch": producer.epoch,
        "last_sequence": producer.last_sequence,
        "last_used_at": super::time_json(producer.last_used_at.as_ref()),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_says_how_far_it_is() {
        let producer = NamedProducer {
            name: "import".to_owned(),
            producer_id: vec![0x5f, 0x0c].into(),
            epoch: 2,
            last_sequence: 2_000,
            last_used_at: Some(prost_types::Timestamp {
                seconds: 3_600,
                nanos: 0,
            }),
        };
        let object = json(&producer);
        assert_eq!(object["producer_id"], "5f0c");
        assert_eq!(object["last_sequence"], 2_000);
        let expected = "NAME     MESSAGES   LAST USED\n\
                        import      2,000   1970-01-01T01:00:00Z";
        assert_eq!(table(&[producer]), expected);
    }
}
