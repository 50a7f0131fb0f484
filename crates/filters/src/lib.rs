//! Parses the text of a binding's filter into the tree that the state machine evaluates. It uses no IO, and evaluates nothing itself.
//!
//! Start at [`parse`]. A file uses only those before it in this table.
//!
//! | folder | subject |
//! | --- | --- |
//! | `invalid` | errors and limits |
//! | `like` | patterns |
//! | `tokens` | the words and symbols of SQL |
//! | `service_bus` | the names of Service Bus |
//! | `sql` | conditions of SQL |
//! | `selector` | ActiveMQ's selectors |
//! | `sns` | policies of SNS |
//! | `reason` | why a message fails a filter |
#![cfg_attr(test, allow(clippy::unwrap_used))]

mod invalid;
mod like;
mod reason;
mod selector;
mod service_bus;
mod sns;
mod sql;
#[cfg(test)]
mod tests;
mod tokens;

use ticketrail_core::filter::Filter;
use ticketrail_core::limits::{FILTER_FIELDS_MAX, FILTER_NODES_MAX};

pub use self::invalid::InvalidFilter;
use self::invalid::{Result, check_length, invalid, shallow};
pub use self::reason::reason;
pub use self::selector::Dialect;
pub use self::service_bus::{SERVICE_BUS_HEADERS, SERVICE_BUS_PREFIX};

/// Before a policy of SNS, it means the scope `MessageBody`.
pub const BODY_POLICY_PREFIX: &str = "body:";

/// Parses a condition of SQL, a selector behind `jms:` or `stomp:`, a rule behind `servicebus:`, or a policy of SNS.
///
/// # Errors
/// The text is none of these, or exceeds a limit.
pub fn parse(text: &str) -> Result<Filter> {
    check_length(text)?;
    let trimmed = text.trim_start();
    let as_selector = |dialect: Dialect| Some((trimmed.strip_prefix(dialect.prefix())?, dialect));
    let selector = as_selector(Dialect::Jms).or_else(|| as_selector(Dialect::Stomp));
    let condition = match (trimmed.strip_prefix(BODY_POLICY_PREFIX), selector) {
        (Some(policy), _) => sns::parse(policy, sns::Scope::Body)?,
        (_, Some((selector, dialect))) => selector::parse(selector, dialect)?,
        _ if trimmed.starts_with(SERVICE_BUS_PREFIX) => {
            let rule = &trimmed[SERVICE_BUS_PREFIX.len()..];
            service_bus::without_conversions(sql::parse(rule, sql::Syntax::ServiceBus)?)
        }
        _ if trimmed.starts_with('{') => sns::parse(trimmed, sns::Scope::Attributes)?,
        _ => sql::parse(text, sql::Syntax::Ours)?,
    };
    if condition.size() > FILTER_NODES_MAX {
        return invalid(format_args!(
            "it has more than {FILTER_NODES_MAX} parts: split it over several bindings"
        ));
    }
    let filter = Filter::new(on_one_line(trimmed), shallow(condition)?);
    if filter.fields().len() > FILTER_FIELDS_MAX {
        return invalid(format_args!(
            "it reads more than {FILTER_FIELDS_MAX} fields"
        ));
    }
    Ok(filter)
}

/// Turns each run of white space outside quotes into one space, so that a filter from a file can be shown and typed again.
fn on_one_line(text: &str) -> String {
    let is_json = text.starts_with('{') || text.starts_with(BODY_POLICY_PREFIX);
    let (mut line, mut quote, mut letters) = (String::new(), None, text.trim_end().chars());
    while let Some(letter) = letters.next() {
        if quote.is_none() && letter.is_whitespace() {
            line.extend((!line.ends_with(' ')).then_some(' '));
            continue;
        }
        line.push(letter);
        match (letter, quote) {
            ('\\', _) if is_json => line.extend(letters.next()),
            ('\'' | '"', None) => quote = Some(letter),
            _ if quote == Some(letter) => quote = None,
            _ => {}
        }
    }
    line
}
