//! An operator's edits to a message, which may or may not be a dead letter.

use std::collections::BTreeSet;

use serde::Deserialize;
use serde_json::{Map, Value};
use ticketrail_client::proto::{self, PeekedMessage};
use ticketrail_client::{Client, HeaderValue, Message};
use ticketrail_views::correction::changed;
use ticketrail_views::text::line_ends;

use super::exact::Exact;
use super::{Body, find, header};
use crate::http::answer::Refused;
use crate::shared::QueueName;

/// Identifies a message in a queue, and the edits to make to it.
#[derive(Deserialize)]
pub(in crate::api) struct Correction {
    #[serde(flatten)]
    pub(in crate::api) of: QueueName,
    id: Exact,
    offset: Option<Exact>,
    /// The new body; absent keeps the old one.
    body: Option<Body>,
    /// Whether to restore the message's original line ends, which a browser's form rewrites.
    #[serde(default)]
    keep_line_ends: bool,
    /// The headers that are new or changed.
    #[serde(default)]
    headers: Map<String, Value>,
    #[serde(default)]
    remove_headers: BTreeSet<String>,
}

impl Correction {
    /// Fetches the message, and returns (the original, the edited version to publish in its place).
    pub(in crate::api) async fn old_and_new(
        mut self,
        client: &Client,
    ) -> Result<(PeekedMessage, proto::Message), Refused> {
        let offset = self.offset.map(u64::from);
        let found = find(client, &self.of, self.id.0, offset).await?;
        let old = found.message.clone().unwrap_or_default();
        if self.keep_line_ends {
            self.restore_line_ends(&Message::from(old.clone()));
        }
        let body = self.body.map(Body::bytes).transpose()?;
        let headers = self.headers.into_iter();
        let headers = headers.map(|(key, value)| (key, header(value)));
        let new = changed(old, body.map(Into::into), headers, &self.remove_headers);
        let new = new.map_err(|missing| {
            let text = format!("it has no header `{missing}`");
            Refused::field("remove_headers", &text)
        })?;
        Ok((found, new))
    }

    fn restore_line_ends(&mut self, old: &Message) {
        if let (Some(Body::Text(new)), Ok(old)) = (&mut self.body, str::from_utf8(old.body())) {
            *new = line_ends::restored(old, new);
        }
        for (key, old) in old.headers() {
            if let (Some(Value::String(new)), HeaderValue::Text(old)) =
                (self.headers.get_mut(key), old)
            {
                *new = line_ends::restored(&old, new);
            }
        }
    }
}
