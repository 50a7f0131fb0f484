//! Reads and writes the table of a schedule.

use std::collections::BTreeMap;
use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde::de::Error as _;
use serde::{Deserialize, Deserializer};
use ticketrail_client::proto::{MissedPolicy, ScheduleSettings};
use ticketrail_client::{Bytes, HeaderValue, Message, ScheduleOptions};
use toml::{Spanned, Value};

use super::header::{self, HeaderCondition};
use super::queue::typed;
use crate::json::schedule::{missed_policy, queue};
use crate::json::{duration, text};
use crate::settings::OnMissed;
use crate::text::units::{parse_duration, show_duration};

const BODY_MUST: &str = "a body is text in quotes, or { base64 = \"/wA=\" } for bytes";

/// The TOML table of a schedule.
#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, default, expecting = "settings")]
pub(super) struct RawSchedule {
    cron: Option<String>,
    zone: Option<String>,
    every: Option<RawDuration>,
    queue: Option<String>,
    exchange: Option<String>,
    #[serde(alias = "routing_key")]
    key: Option<String>,
    on_missed: Option<OnMissed>,
    skip_overlapping: bool,
    body: RawBody,
    headers: BTreeMap<String, Spanned<HeaderCondition>>,
    content_type: Option<String>,
    priority: Option<u32>,
    group_key: Option<String>,
    ttl: Option<RawDuration>,
    delay: Option<RawDuration>,
    reply_to: Option<String>,
    correlation_id: Option<String>,
}

#[derive(Debug)]
struct RawDuration(Duration);

impl<'de> Deserialize<'de> for RawDuration {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        typed(from, parse_duration).map(Self)
    }
}

#[derive(Debug, Default)]
struct RawBody(Bytes);

impl<'de> Deserialize<'de> for RawBody {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        let body = match Value::deserialize(from)? {
            Value::String(text) => Some(text.into_bytes()),
            Value::Table(table) if table.len() == 1 => {
                let encoded = table.get("base64").and_then(Value::as_str);
                encoded.and_then(|text| STANDARD.decode(text).ok())
            }
            _ => None,
        };
        let body = body.ok_or_else(|| D::Error::custom(BODY_MUST))?;
        Ok(Self(body.into()))
    }
}

impl RawSchedule {
    pub(super) fn settings(mut self) -> Result<ScheduleSettings, &'static str> {
        let message = self.message()?;
        let options = match (self.cron, self.every, self.zone) {
            (Some(cron), None, zone) => ScheduleOptions::cron(cron).zone(zone.unwrap_or_default()),
            (None, Some(every), None) => ScheduleOptions::every(every.0),
            (None, Some(_), Some(_)) => return Err("`zone` applies only to `cron`: remove it"),
            (Some(_), Some(_), _) => return Err("a schedule has `cron` or `every`: remove one"),
            (None, None, _) => return Err("this schedule needs a time: add `cron` or `every`"),
        };
        let options = match (self.queue, self.exchange, self.key) {
            (Some(queue), None, None) => options.queue(queue),
            (None, Some(exchange), key) => options.exchange(exchange, key.unwrap_or_default()),
            (Some(_), None, Some(_)) => {
                return Err(
                    "`key` is the routing key for an `exchange`; an ordering key is `group_key`",
                );
            }
            (Some(_), Some(_), _) => {
                return Err("a schedule has `queue` or `exchange`: remove one");
            }
            (None, None, _) => {
                return Err("this schedule needs a target: add `queue` or `exchange`");
            }
        };
        let on_missed = self.on_missed.map(MissedPolicy::from).unwrap_or_default();
        let options = options.message(message).on_missed(on_missed);
        Ok(options.skip_overlapping(self.skip_overlapping).into())
    }

    fn message(&mut self) -> Result<Message, &'static str> {
        let mut message = Message::new(self.body.0.clone());
        // The order of the headers is part of the message.
        let mut headers = Vec::from_iter(std::mem::take(&mut self.headers));
        headers.sort_by_key(|(_, value)| value.span().start);
        for (key, value) in headers {
            let value = value.into_inner().0;
            message = message.header(key, value.ok_or("a header of a message needs a value")?);
        }
        let message = with(message, self.content_type.take(), Message::content_type);
        let message = with(message, self.priority, Message::priority);
        let message = with(message, self.group_key.take(), Message::group_key);
        let message = with(message, self.ttl.take().map(|ttl| ttl.0), Message::ttl);
        let message = with(
            message,
            self.delay.take().map(|delay| delay.0),
            Message::delay,
        );
        let message = with(message, self.reply_to.take(), Message::reply_to);
        Ok(with(
            message,
            self.correlation_id.take(),
            Message::correlation_id,
        ))
    }
}

fn with<T>(message: Message, value: Option<T>, set: fn(Message, T) -> Message) -> Message {
    match value {
        Some(value) => set(message, value),
        None => message,
    }
}

/// The settings of a schedule as they are written, without the headers. Those with their default value are `None`.
pub(super) fn written(settings: &ScheduleSettings) -> [(&'static str, Option<Value>); 16] {
    let message = settings.message.clone().unwrap_or_default();
    let properties = message.properties.unwrap_or_default();
    let string = |value: &str| text(value).map(Value::from);
    let time = |value| duration(value).map(|time| show_duration(time).into());
    let body = match std::str::from_utf8(&message.body) {
        Ok(body) => string(body),
        Err(_) => Some(header::written(Some(HeaderValue::Bytes(
            message.body.clone(),
        )))),
    };
    let (queue, on_missed) = (queue(settings), missed_policy(settings.on_missed()));
    [
        ("cron", string(&settings.cron)),
        (
            "zone",
            string(&settings.zone).filter(|_| settings.zone != "UTC"),
        ),
        ("every", time(settings.every.as_ref())),
        ("queue", queue.map(Value::from)),
        ("exchange", string(&settings.exchange)),
        (
            "key",
            string(&settings.routing_key).filter(|_| queue.is_none()),
        ),
        ("on_missed", (on_missed != "once").then(|| on_missed.into())),
        (
            "skip_overlapping",
            settings.skip_overlapping.then_some(Value::Boolean(true)),
        ),
        ("body", body),
        ("content_type", string(&properties.content_type)),
        ("priority", properties.priority.map(Value::from)),
        ("group_key", string(&properties.group_key)),
        ("ttl", time(properties.ttl.as_ref())),
        ("delay", time(properties.delay.as_ref())),
        ("reply_to", string(&properties.reply_to)),
        ("correlation_id", string(&properties.correlation_id)),
    ]
}

/// The headers of a schedule's message as they are written, in their order.
pub(super) fn written_headers(settings: &ScheduleSettings) -> Vec<(String, Value)> {
    let message = Message::from(settings.message.clone().unwrap_or_default());
    let entry = |(key, value): (&str, _)| (key.to_owned(), header::written(Some(value)));
    message.headers().map(entry).collect()
}

#[cfg(test)]
mod tests {
    use ticketrail_client::proto::{DeclaredSchedule, Topology};

    use super::*;
    use crate::topology::{Declared, Document};

    #[test]
    fn a_schedule_survives_an_export() {
        let minute = Duration::from_secs(60);
        for body in [&b"\xff\0"[..], b"\nline\r\n\"\"\"\x1b\\\n", b""] {
            let message = Message::new(body).header("z", 7).header("a.b", "text");
            let message = message.priority(9).ttl(minute).group_key("ada");
            let nightly = ScheduleOptions::cron("0 2 * * *").zone("Europe/Zurich");
            let often = ScheduleOptions::every(minute).on_missed(MissedPolicy::All);
            let options = [
                ("a b", nightly.queue("reports").skip_overlapping(true)),
                ("often", often.exchange("events", "tick")),
            ];
            let schedules = options.map(|(name, options)| DeclaredSchedule {
                name: name.to_owned(),
                settings: Some(options.message(message.clone()).into()),
            });
            let topology = Topology {
                schedules: schedules.into(),
                ..Topology::default()
            };
            // As `read_text` does it.
            let file = Document::new(topology.clone()).text().replace("\r\n", "\n");
            assert_eq!(Declared::read(&file).unwrap().topology, topology, "{file}");
        }
    }

    #[test]
    fn each_mistake_has_its_line() {
        let file = "[schedules.a]\nqueue = 'q'\n[schedules.b]\nevery = 'soon'\n[schedules.c]\ncorn = '@daily'\n\
                    [schedules.d]\nevery = '1m'\n[schedules.e]\nbody = 7\n";
        let mistakes = Declared::read(file).unwrap_err();
        let expected = [
            "line 1: this schedule needs a time",
            "line 4: `soon` is not a duration",
            "line 6: there is no setting `corn` here: did you mean `cron`?",
            "line 7: this schedule needs a target",
            "line 10: a body is text",
        ];
        for part in expected {
            assert!(mistakes.contains(part), "no `{part}` in {mistakes}");
        }
    }
}
