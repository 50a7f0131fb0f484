//! The arguments of `basic.consume`.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use ticketrail_core::limits::CONSUMER_PRIORITY_MAX;

use crate::exception::{Code, Exception};
use crate::notices;
use crate::wire::{Table, Value};

#[derive(Default)]
pub(super) struct Arguments {
    pub(super) priority: i32,
    pub(super) start: Start,
    /// Takes the place of the queue's `x-consumer-timeout`.
    pub(super) timeout: Option<Duration>,
}

/// Where a consumer begins to read a stream.
#[derive(Clone, Copy, Default)]
pub(super) enum Start {
    #[default]
    Next,
    Last,
    Offset(u64),
    /// Seconds since 1970, not in the future.
    Time(u64),
}

impl Arguments {
    pub(super) fn read(table: &Table, is_stream: bool) -> Result<Self, Exception> {
        let mut arguments = Self::default();
        for (name, value) in table.iter() {
            let name = String::from_utf8_lossy(name.bytes());
            let invalid = |must: &str| {
                Exception::new(
                    Code::PreconditionFailed,
                    format!("invalid arg '{name}' of basic.consume: {must}"),
                )
            };
            match &*name {
                "x-priority" if !is_stream => {
                    let asked =
                        integer(&value).ok_or_else(|| invalid("it must be a whole number"))?;
                    let max = i64::from(CONSUMER_PRIORITY_MAX);
                    if !(-max..=max).contains(&asked) {
                        notices::once(format!(
                            "an `x-priority` beyond ±{max} counts as that bound"
                        ));
                    }
                    arguments.priority = asked.clamp(-max, max) as i32;
                }
                "x-consumer-timeout" => {
                    let ms = integer(&value).filter(|ms| *ms > 0);
                    let ms = ms.ok_or_else(|| {
                        invalid("it must be a whole number of milliseconds, from 1")
                    })?;
                    arguments.timeout = Some(Duration::from_millis(ms.unsigned_abs()));
                }
                "x-stream-offset" if !is_stream => {
                    return Err(invalid("the queue is not a stream"));
                }
                "x-stream-offset" => {
                    let must = "it must be `first`, `last`, `next`, an offset, a timestamp, or an age such as `1h`";
                    arguments.start = start(&value).ok_or_else(|| invalid(must))?;
                }
                "x-stream-filter" | "x-stream-match-unfiltered" => {
                    return Err(invalid(
                        "streams have no filters here; leave it out, and filter in the consumer",
                    ));
                }
                _ => notices::once(format!(
                    "the argument `{name}` of basic.consume has no effect"
                )),
            }
        }
        Ok(arguments)
    }
}

fn start(value: &Value) -> Option<Start> {
    let now = SystemTime::now()
        .duration_since(UNIX_EPOCH)
        .unwrap_or_default();
    Some(match value {
        Value::Timestamp(seconds) if *seconds > now.as_secs() => Start::Next,
        Value::Timestamp(seconds) => Start::Time(*seconds),
        Value::String(text) => match str::from_utf8(text).ok()? {
            "first" => Start::Offset(0),
            "last" => Start::Last,
            "next" => Start::Next,
            age => Start::Time(
                now.saturating_sub(ticketrail_rabbitmq::parse_age(age)?)
                    .as_secs(),
            ),
        },
        _ => Start::Offset(integer(value)?.try_into().ok()?),
    })
}

fn integer(value: &Value) -> Option<i64> {
    Some(match *value {
        Value::I8(number) => number.into(),
        Value::U8(number) => number.into(),
        Value::I16(number) => number.into(),
        Value::U16(number) => number.into(),
        Value::I32(number) => number.into(),
        Value::U32(number) => number.into(),
        Value::I64(number) => number,
        _ => return None,
    })
}
