//! A change of `MessageRetentionPeriod` reaches the messages that a queue has.
//!
//! The setting changes first, then the messages in steps, and the label last. So a request that is repeated after a failure still finds
//! the period that the messages had.

use std::collections::BTreeMap;

use ticketrail_broker::Valid;
use ticketrail_core::version::QUEUE_RETENTION;

use super::attributes::{Changes, RETENTION_DEFAULT};
use super::queue::{LABEL_PREFIX, Queue};
use crate::context::Context;
use crate::error::Result;

const ATTRIBUTE: &str = "MessageRetentionPeriod";

/// What remains to be done once the queue has its new setting.
pub(super) struct Retiming {
    label: BTreeMap<String, String>,
    /// The shortest period that stored messages may have, if it is below the new one.
    raised_from_ms: Option<u64>,
    /// Whether stored messages may have a longer period, or none.
    is_lowered: bool,
}

impl Retiming {
    /// Takes the label out of `changes`, if they change the retention of `queue`.
    pub(super) fn take(changes: &mut Changes, queue: &Queue) -> Option<Self> {
        let key = format!("{LABEL_PREFIX}{ATTRIBUTE}");
        let text = changes.set_labels.get(&key)?;
        let new = text.parse::<u64>().ok()? * 1_000;
        let label = queue.number(ATTRIBUTE).map(|time| u64::from(time) * 1_000);
        let setting = queue.outline.settings.message_ttl_ms;
        // A policy's shorter period stays in effect, and must not expire the backlog by way of this request.
        let own = queue.outline.own_settings.as_ref();
        if own.is_some_and(|own| own.message_ttl_ms != setting) && setting < Some(new) {
            return None;
        }
        // A queue without a retention shows the default. A tool that writes back what it has read must not expire the backlog.
        let is_as_shown = label.is_none() && text == RETENTION_DEFAULT;
        if is_as_shown && setting.is_none_or(|ms| ms == new)
            || (label, setting) == (Some(new), Some(new))
        {
            return None;
        }
        // The command line or an earlier try has changed the setting, and nothing says which period the messages had.
        let is_unknown = label.is_none() && setting == Some(new);
        let raised_from_ms = label.into_iter().chain(setting).min();
        let raised_from_ms = raised_from_ms.filter(|shortest| *shortest < new);
        Some(Self {
            label: changes.set_labels.remove_entry(&key).into_iter().collect(),
            raised_from_ms: raised_from_ms.or(is_unknown.then_some(0)),
            is_lowered: raised_from_ms.is_none() || label.max(setting) > Some(new),
        })
    }

    /// During an upgrade it does nothing. The label then stays, so the same request has its effect afterwards.
    pub(super) async fn run(self, context: &Context<'_>, queue: &Queue) -> Result<()> {
        let (broker, name, deadline) = (
            &context.broker,
            queue.valid_name(context)?,
            context.deadline,
        );
        if !broker.is_upgraded_to(QUEUE_RETENTION) {
            return Ok(());
        }
        if self.raised_from_ms.is_some() {
            broker
                .retime_messages(name, self.raised_from_ms, deadline)
                .await?;
        }
        if self.is_lowered {
            broker.retime_messages(name, None, deadline).await?;
        }
        let label = Valid::labels(&self.label, "Attributes")?;
        Ok(broker
            .configure_queue(name, None, label, Vec::new(), deadline)
            .await?)
    }
}
