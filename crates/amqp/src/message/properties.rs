//! All properties but the entries of the headers.
//!
//! Each goes into the field that other protocols read. If that field cannot hold it exactly, it is also kept *verbatim* in
//! `ExtraProperties.amqp`. A verbatim value is delivered only while it agrees with its field, which a client may have changed since.

use ticketrail_core::limits::{PRIORITY_DEFAULT, PRIORITY_MAX, TTL_MS_MAX};
use ticketrail_proto::settings::duration;
use ticketrail_proto::v1;

use super::headers::short_string;
use crate::exception::{Code, Exception};
use crate::wire::{Properties, ShortString, Table};

/// The delivery mode of persistent messages.
const PERSISTENT: u8 = 2;

pub(super) fn store(given: &Properties) -> Result<v1::Properties, Exception> {
    let is_clamped = |priority: &u8| *priority > PRIORITY_MAX - PRIORITY_DEFAULT;
    let mut verbatim = Properties {
        headers: given.headers.clone().filter(Table::is_empty),
        delivery_mode: given.delivery_mode.filter(|mode| *mode != PERSISTENT),
        priority: given.priority.filter(is_clamped),
        cluster_id: given.cluster_id.clone(),
        ..Properties::default()
    };
    let mut stored = v1::Properties {
        priority: given.priority.map(stored_priority),
        content_type: store_text(&given.content_type, &mut verbatim.content_type),
        correlation_id: store_text(&given.correlation_id, &mut verbatim.correlation_id),
        reply_to: store_text(&given.reply_to, &mut verbatim.reply_to),
        ..v1::Properties::default()
    };
    if let Some(expiration) = &given.expiration {
        let ms = ttl_ms(expiration).ok_or_else(|| invalid_expiration(expiration))?;
        stored.ttl = Some(duration(ms));
        // The broker allows over a year only to a message with verbatim properties.
        if ms > TTL_MS_MAX || *expiration.bytes() != ms.to_string() {
            verbatim.expiration = Some(expiration.clone());
        }
    }
    let mut extra = v1::ExtraProperties {
        content_encoding: store_text(&given.content_encoding, &mut verbatim.content_encoding),
        message_id: store_text(&given.message_id, &mut verbatim.message_id),
        r#type: store_text(&given.kind, &mut verbatim.kind),
        app_id: store_text(&given.app_id, &mut verbatim.app_id),
        user_id: store_text(&given.user_id, &mut verbatim.user_id),
        timestamp: given.timestamp,
        transient: given.delivery_mode != Some(PERSISTENT),
        ..v1::ExtraProperties::default()
    };
    if verbatim != Properties::default() {
        extra.amqp = verbatim.encode();
    }
    stored.extra = (extra != v1::ExtraProperties::default()).then(|| Box::new(extra));
    Ok(stored)
}

/// `headers` is an empty table if the publisher sent one, and else absent.
pub(super) fn restore(stored: v1::Properties) -> Properties {
    let extra = stored.extra.map(|extra| *extra).unwrap_or_default();
    let verbatim = Properties::decode(extra.amqp).unwrap_or_default();
    let priority = stored.priority.map(|stored| {
        let given = verbatim.priority;
        let given = given.filter(|given| stored_priority(*given) == stored);
        given.unwrap_or((stored as u8).saturating_sub(PRIORITY_DEFAULT))
    });
    let expiration = stored.ttl.map(|ttl| {
        let ttl = std::time::Duration::try_from(ttl).unwrap_or_default();
        let ms = ttl.as_millis() as u64;
        let given = verbatim.expiration;
        let given = given.filter(|given| ttl_ms(given) == Some(ms));
        given.unwrap_or_else(|| short_string(ms.to_string()))
    });
    Properties {
        content_type: restore_text(stored.content_type, verbatim.content_type),
        content_encoding: restore_text(extra.content_encoding, verbatim.content_encoding),
        headers: verbatim.headers.filter(Table::is_empty),
        delivery_mode: match extra.transient {
            true => verbatim.delivery_mode,
            false => Some(PERSISTENT),
        },
        priority,
        correlation_id: restore_text(stored.correlation_id, verbatim.correlation_id),
        reply_to: restore_text(stored.reply_to, verbatim.reply_to),
        expiration,
        message_id: restore_text(extra.message_id, verbatim.message_id),
        timestamp: extra.timestamp,
        kind: restore_text(extra.r#type, verbatim.kind),
        user_id: restore_text(extra.user_id, verbatim.user_id),
        app_id: restore_text(extra.app_id, verbatim.app_id),
        cluster_id: verbatim.cluster_id,
    }
}

/// AMQP's priority 0 is the same as none, so it is our default.
fn stored_priority(priority: u8) -> u32 {
    u32::from(priority.saturating_add(PRIORITY_DEFAULT).min(PRIORITY_MAX))
}

/// An expiration of 0 becomes 1 ms. That is enough, since a consumer with credit gets a message in the entry that publishes it.
fn ttl_ms(expiration: &ShortString) -> Option<u64> {
    let ms: u64 = expiration.text().ok()?.parse().ok()?;
    Some(ms.max(1))
}

fn invalid_expiration(expiration: &ShortString) -> Exception {
    let given = expiration.bytes().escape_ascii();
    let text = format!("invalid expiration '{given}': give a whole number of milliseconds, from 0");
    Exception::new(Code::PreconditionFailed, text)
}

/// `None` for what a field cannot hold: fields are UTF-8, and an empty one is absent.
fn field_text(given: &ShortString) -> Option<&str> {
    given.text().ok().filter(|text| !text.is_empty())
}

fn store_text(given: &Option<ShortString>, verbatim: &mut Option<ShortString>) -> String {
    let text = given.as_ref().and_then(field_text);
    if text.is_none() {
        verbatim.clone_from(given);
    }
    text.unwrap_or_default().to_owned()
}

fn restore_text(stored: String, verbatim: Option<ShortString>) -> Option<ShortString> {
    match stored.is_empty() {
        // Without this filter, a client could pass a `user_id` that the broker has not checked.
        true => verbatim.filter(|given| field_text(given).is_none()),
        false => Some(short_string(stored)),
    }
}
