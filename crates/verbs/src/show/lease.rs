//! Who holds messages of a queue.

use ticketrail_client::proto::LeaseHolder;
use ticketrail_views::text::units::show_count;

use super::{about, name};

pub(crate) use ticketrail_views::json::lease::{id, json, who};

const TITLES: [&str; 7] = [
    "QUEUE",
    "HOLDER",
    "WHO",
    "CLIENT",
    "#MESSAGES",
    "#HELD FOR",
    "#ENDS IN",
];

/// A table of lease holders. The `QUEUE` column is omitted if it is empty in every row.
pub(crate) fn table(rows: &[[String; 7]]) -> String {
    super::table_of(&TITLES, rows, &["QUEUE"])
}

pub(crate) fn row(queue: &str, group: &str, holder: &LeaseHolder) -> [String; 7] {
    let or_dash = |text: Option<String>| text.unwrap_or_else(|| "-".to_owned());
    let client = Some(holder.client.clone()).filter(|client| !client.is_empty());
    [
        super::group::cell(queue, group),
        or_dash(id(holder).map(|id| name(&id))),
        format!("{} {}", who(holder), name(&holder.name))
            .trim_end()
            .to_owned(),
        or_dash(client),
        show_count(holder.messages),
        about(holder.held_for.as_ref()),
        about(holder.lease_remaining.as_ref()),
    ]
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::Value;

    #[test]
    fn a_holder_is_a_consumer_or_somebody_who_received() {
        let consumer = LeaseHolder {
            session_id: vec![0x5f, 0x0c].into(),
            client: "127.0.0.1:40122".to_owned(),
            messages: 6_000,
            held_for: Some(prost_types::Duration {
                seconds: 725,
                nanos: 0,
            }),
            ..Default::default()
        };
        let client = "127.0.0.1:40122";
        let expected = ["", "5f0c", "consumer", client, "6,000", "12m05s", "-"];
        assert_eq!(row("", "", &consumer), expected);
        let received = LeaseHolder {
            receive_attempt_id: "import 7".into(),
            ..Default::default()
        };
        let expected = ["late", "import 7", "receive", "-", "0", "-", "-"];
        assert_eq!(row("late", "", &received), expected);
        let forgotten = LeaseHolder::default();
        let row = row("late", "", &forgotten);
        assert_eq!((id(&forgotten), row[1].as_str()), (None, "-"));
        assert_eq!(json("late", &forgotten)["holder"], Value::Null);
    }
}
