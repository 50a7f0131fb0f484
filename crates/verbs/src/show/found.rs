//! The messages that a search found.

use ticketrail_client::proto::MessageMatch;
use ticketrail_views::json::message::part;

use super::message::{shorten, state};
use super::{name, only_if};

pub(crate) use ticketrail_views::json::message::match_json as json;

const TITLES: [&str; 7] = [
    "NAMESPACE",
    "QUEUE",
    "#ID",
    "#OFFSET",
    "STATE",
    "FOUND IN",
    "TEXT",
];
/// The most characters shown of an excerpt. The cluster already trims it around the match, so only very long search texts exceed this.
const EXCERPT_CHARS: usize = 200;

pub(crate) fn table(matches: &[MessageMatch], with_namespaces: bool) -> String {
    let rows = matches.iter().map(|found| row(found, with_namespaces));
    super::table_of(&TITLES, &rows.collect::<Vec<_>>(), &["NAMESPACE"])
}

fn row(found: &MessageMatch, with_namespace: bool) -> [String; 7] {
    let message = found.message.clone().unwrap_or_default();
    [
        only_if(with_namespace, || name(&found.namespace)),
        name(&found.queue),
        message.message_id.to_string(),
        message.offset.to_string(),
        match found.dead_letter {
            true => format!("{}, dead letter", state(&message)),
            false => state(&message).to_owned(),
        },
        part(found.part()).replace('_', " "),
        shorten(&found.excerpt, EXCERPT_CHARS),
    ]
}
