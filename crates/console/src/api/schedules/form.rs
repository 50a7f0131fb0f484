//! The settings of a schedule, as the console's form submits them.

use serde::Deserialize;
use ticketrail_client::proto::{self, ScheduleSettings};
use ticketrail_client::{MissedPolicy, ScheduleOptions};
use ticketrail_views::settings::OnMissed;
use ticketrail_views::text::units::parse_duration;

use crate::api::publish::Content;
use crate::http::answer::Refused;

#[derive(Deserialize)]
pub(super) struct Form {
    #[serde(default)]
    cron: String,
    #[serde(default)]
    zone: String,
    /// The interval, as on the command line: `1h30m`.
    every: Option<String>,
    queue: Option<String>,
    exchange: Option<String>,
    #[serde(default)]
    routing_key: String,
    on_missed: Option<OnMissed>,
    #[serde(default)]
    skip_overlapping: bool,
    /// If absent, an existing schedule keeps its message.
    message: Option<Content>,
}

impl Form {
    /// The settings for a new schedule, or those that replace `old`.
    pub(super) fn settings(
        self,
        old: Option<ScheduleSettings>,
    ) -> Result<ScheduleSettings, Refused> {
        let options = match &self.every {
            Some(text) => {
                let interval = parse_duration(text).map_err(|why| Refused::field("every", &why))?;
                ScheduleOptions::every(interval)
            }
            None if self.cron.is_empty() => {
                let text = "enter a cron expression, such as `0 2 * * *` for 2:00 every day";
                return Err(Refused::field("cron", text));
            }
            None => ScheduleOptions::cron(""),
        };
        let options = match (self.queue, self.exchange) {
            (Some(queue), None) if !queue.is_empty() => options.queue(queue),
            (None, Some(name)) if !name.is_empty() => options.exchange(name, self.routing_key),
            _ => {
                let text = "name the queue or the exchange to publish to";
                return Err(Refused::field("queue", text));
            }
        };
        let message = match (self.message, old.map(|old| old.message)) {
            (Some(new), old) => Some(with_the_rest_of(old.flatten(), new.message()?.into())),
            // The cluster has withheld the message, and an update without one would empty it.
            (None, Some(None)) => {
                let text = "keeping the schedule's message needs the permission `peek`: enter a new message";
                return Err(Refused::field("message", text));
            }
            (None, old) => old.flatten(),
        };
        let on_missed = self.on_missed.map_or(MissedPolicy::Once, Into::into);
        Ok(ScheduleSettings {
            cron: self.cron,
            zone: self.zone,
            message,
            skip_overlapping: self.skip_overlapping,
            ..options.on_missed(on_missed).into()
        })
    }
}

/// The new message, with those properties of the old one for which the form has no field.
fn with_the_rest_of(old: Option<proto::Message>, mut new: proto::Message) -> proto::Message {
    if let Some(old) = old.and_then(|old| old.properties) {
        let properties = new.properties.get_or_insert_default();
        properties.correlation_id = old.correlation_id;
        properties.reply_to = old.reply_to;
        properties.extra = old.extra;
    }
    new
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_message_that_the_user_may_not_read_is_not_emptied() {
        let form = json!({ "every": "5m", "queue": "reports" });
        let form: Form = serde_json::from_value(form).unwrap();
        let refused = form.settings(Some(ScheduleSettings::default()));
        assert_eq!(refused.unwrap_err().told["field"], "message");
    }
}
