//! The checks of a schedule's settings, and the message that it publishes.

use bytes::Bytes;
use ticketrail_core::limits::{
    DELAY_MS_MAX, INTERVAL_MS_MIN, NAME_BYTES_MAX, SCHEDULE_MESSAGE_BYTES_MAX,
};
use ticketrail_core::{OnMissed, Recurrence, ScheduleSettings, WallTime};
use ticketrail_proto::error::Problem;
use ticketrail_proto::stored::encode_message;
use ticketrail_proto::v1::header_value::Value;
use ticketrail_proto::{public, v1};

use super::check::{self, at_most};
use super::limits::HEADERS_MAX;
use super::message::{NewMessage, read_message};
use super::trace::Trace;
use super::valid::Valid;
use crate::calendar::Calendar;

/// The headers that each message of a schedule gets: the schedule's name, and the time of the occurrence.
const HEADERS: [&str; 2] = ["ticketrail-schedule", "ticketrail-scheduled-at"];

impl Valid<ScheduleSettings> {
    /// The settings of a schedule.
    ///
    /// # Errors
    /// A setting is invalid. Field paths begin with `settings`.
    pub fn schedule_settings(given: Option<v1::ScheduleSettings>) -> Result<Self, Problem> {
        let given = given.ok_or_else(|| Problem::invalid_field("settings", "given"))?;
        settings(given)
            .map(Self)
            .map_err(|problem| problem.inside("settings"))
    }
}

fn settings(given: v1::ScheduleSettings) -> Result<ScheduleSettings, Problem> {
    let recurrence = recurrence(&given)?;
    Calendar::new(&recurrence)?;
    if given.exchange.is_empty() {
        if given.routing_key.is_empty() {
            let must = "the name of the queue to publish to, unless `exchange` is given";
            return Err(Problem::invalid_field("routing_key", must));
        }
        check::name(&given.routing_key, "routing_key")?;
    }
    let on_missed = match v1::MissedPolicy::try_from(given.on_missed) {
        Ok(v1::MissedPolicy::Unspecified | v1::MissedPolicy::Once) => OnMissed::Once,
        Ok(v1::MissedPolicy::Skip) => OnMissed::Skip,
        Ok(v1::MissedPolicy::All) => OnMissed::All,
        Err(_) => {
            let must = format!("ONCE, SKIP or ALL, it is {}", given.on_missed);
            return Err(Problem::invalid_field("on_missed", must));
        }
    };
    let settings = ScheduleSettings {
        recurrence,
        exchange: given.exchange,
        routing_key: given.routing_key,
        message: message(given.message.unwrap_or_default())?[..].into(),
        on_missed,
        skip_overlapping: given.skip_overlapping,
    };
    scheduled_message("", &settings, WallTime(0), SCHEDULE_MESSAGE_BYTES_MAX)?;
    Ok(settings)
}

fn recurrence(given: &v1::ScheduleSettings) -> Result<Recurrence, Problem> {
    at_most(given.cron.len(), NAME_BYTES_MAX, "cron")?;
    at_most(given.zone.len(), NAME_BYTES_MAX, "zone")?;
    let every = check::millis(
        given.every.as_ref(),
        INTERVAL_MS_MIN..=DELAY_MS_MAX,
        "every",
    )?;
    let (field, must) = match (given.cron.as_str(), every, given.zone.as_str()) {
        ("", None, _) => ("cron", "given, or `every`"),
        ("", Some(ms), "") => return Ok(Recurrence::Interval { ms }),
        ("", Some(_), _) => ("zone", "empty with `every`: only `cron` has local times"),
        (_, Some(_), _) => ("every", "absent with `cron`: give one of the two"),
        (cron, None, zone) => {
            return Ok(Recurrence::Cron {
                expression: cron.split_whitespace().collect::<Vec<_>>().join(" "),
                zone: if zone.is_empty() { "UTC" } else { zone }.to_owned(),
            });
        }
    };
    Err(Problem::invalid_field(field, must))
}

/// Checks what is special about a schedule's message, and encodes it. Equal messages get equal bytes, since declarations compare those.
fn message(mut message: v1::Message) -> Result<Bytes, Problem> {
    message
        .properties
        .take_if(|given| *given == v1::Properties::default());
    if let Some(properties) = &message.properties {
        if !properties.deduplication_id.is_empty() {
            let must = "empty in a schedule, or its occurrences would be duplicates; see `skip_overlapping`";
            return Err(Problem::invalid_field(
                "message.properties.deduplication_id",
                must,
            ));
        }
        if properties.deliver_at.is_some() {
            let must = "absent in a schedule; use `delay`";
            return Err(Problem::invalid_field(
                "message.properties.deliver_at",
                must,
            ));
        }
    }
    check::count(
        message.headers.len(),
        HEADERS_MAX - HEADERS.len(),
        "message.headers",
    )?;
    for (place, v1::Header { key, .. }) in message.headers.iter().enumerate() {
        if HEADERS.contains(&key.as_str()) {
            let must = format!("another name than `{key}`, which the schedule sets");
            return Err(Problem::invalid_field(
                format!("message.headers[{place}].key"),
                must,
            ));
        }
    }
    let encoded = encode_message(&message);
    at_most(encoded.len(), SCHEDULE_MESSAGE_BYTES_MAX, "message")?;
    Ok(encoded)
}

/// The message of a schedule as its owner gave it.
pub(crate) fn message_of(settings: &ScheduleSettings) -> Result<v1::Message, Problem> {
    read_message(Bytes::from_owner(settings.message.clone()))
}

/// The message that the schedule `name` publishes for the occurrence `at`.
pub(crate) fn scheduled_message(
    name: &str,
    settings: &ScheduleSettings,
    at: WallTime,
    body_bytes_max: usize,
) -> Result<NewMessage, Problem> {
    let mut message = message_of(settings)?;
    let values = [
        Value::Text(name.to_owned()),
        Value::Time(public::timestamp(at)),
    ];
    for (key, value) in HEADERS.into_iter().zip(values) {
        message.headers.push(v1::Header {
            key: key.to_owned(),
            value: Some(v1::HeaderValue { value: Some(value) }),
            type_label: String::new(),
        });
    }
    let (exchange, routing_key) = (settings.exchange.clone(), settings.routing_key.clone());
    let (mandatory, trace) = (true, Trace::default());
    NewMessage::new(
        exchange,
        routing_key,
        mandatory,
        &message,
        &trace,
        body_bytes_max,
    )
}

/// The queue or exchange that a schedule publishes to.
pub(crate) fn target_of(settings: &ScheduleSettings) -> &str {
    match settings.exchange.as_str() {
        "" => &settings.routing_key,
        exchange => exchange,
    }
}
