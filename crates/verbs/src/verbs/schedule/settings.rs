//! Applies the flags of `schedule create` and `schedule update` to the settings of a schedule.

use ticketrail_client::proto::{Header, ScheduleSettings, header_value};

use crate::args::ScheduleFlags;
use crate::failure::{Failure, Result};
use crate::records::read_whole;

/// The limit on a schedule's message.
const BODY_BYTES_MAX: usize = 64 << 10;

/// Changes what the flags name, and keeps the rest.
pub(super) fn apply(flags: ScheduleFlags, settings: &mut ScheduleSettings) -> Result {
    if let Some(every) = flags.every {
        let too_long = |_| Failure::Usage("--every is too long".to_owned());
        settings.every = Some(every.try_into().map_err(too_long)?);
        settings.cron.clear();
        settings.zone.clear();
    }
    if let Some(cron) = flags.cron {
        (settings.cron, settings.every) = (cron, None);
    }
    set(&mut settings.zone, flags.zone);
    if let Some(queue) = flags.queue {
        (settings.exchange, settings.routing_key) = (String::new(), queue);
    }
    if let Some(exchange) = flags.exchange {
        // Without an exchange, the routing key was the name of a queue.
        if settings.exchange.is_empty() {
            settings.routing_key.clear();
        }
        settings.exchange = exchange;
    }
    if flags.routing_key.is_some() && settings.exchange.is_empty() {
        let text = "this schedule publishes to a queue: change that with --queue, or give --exchange with --routing-key";
        return Err(Failure::Usage(text.to_owned()));
    }
    set(&mut settings.routing_key, flags.routing_key);
    if let Some(policy) = flags.on_missed {
        settings.set_on_missed(policy.into());
    }
    settings.skip_overlapping |= flags.skip_overlapping;

    let message = settings.message.get_or_insert_default();
    set(&mut message.body, flags.body.map(Into::into));
    if let Some(path) = &flags.file {
        message.body = read_whole(path, BODY_BYTES_MAX)?;
    }
    for (key, value) in flags.headers {
        let header = Header {
            key,
            value: Some(header_value::Value::Text(value).into()),
            ..Default::default()
        };
        match message.headers.iter_mut().find(|old| old.key == header.key) {
            Some(old) => *old = header,
            None => message.headers.push(header),
        }
    }
    let mut properties = message.properties.take().unwrap_or_default();
    set(&mut properties.content_type, flags.content_type);
    set(&mut properties.priority, flags.priority.map(Some));
    set(&mut properties.group_key, flags.group_key);
    set(&mut properties.ttl, flags.ttl.map(|ttl| ttl.0));
    message.properties = (properties != Default::default()).then_some(properties);
    Ok(())
}

/// Removes a header that the message must have.
pub(super) fn remove_header(settings: &mut ScheduleSettings, key: &str) -> Result {
    let headers = &mut settings.message.get_or_insert_default().headers;
    let place = headers.iter().position(|header| header.key == key);
    let missing = || {
        Failure::Refused(format!(
            "the message has no header `{key}`; nothing was changed"
        ))
    };
    headers.remove(place.ok_or_else(missing)?);
    Ok(())
}

fn set<T>(field: &mut T, value: Option<T>) {
    if let Some(value) = value {
        *field = value;
    }
}
