//! Delayed messages: when they are due, and how to cancel them until then.

use serde_json::Value;
use ticketrail_client::Published;
use ticketrail_views::text::times::show_local;
use ticketrail_views::text::units::{show_about, show_duration};

use super::Context;
use crate::args::{Ids, Publish};
use crate::failure::Result;

/// The maximum number of id ranges in a remark.
const TOLD_MAX: usize = 20;

/// Message ids, with consecutive ones merged into ranges.
#[derive(Debug, Default)]
pub(super) struct Waiting(Vec<Ids>);

impl Waiting {
    /// Adds a message, unless it is in no queue, or was stored so long ago that its id is forgotten.
    pub(super) fn add(&mut self, published: &Published) {
        let id = published.message_id;
        if id == 0 || (published.queues == 0 && !published.duplicate) {
            return;
        }
        match self.0.last_mut() {
            Some(ids) if id == ids.last.saturating_add(1) => ids.last = id,
            _ => self.0.push(Ids {
                first: id,
                last: id,
            }),
        }
    }

    /// The ids in the form that `ticketrail cancel` accepts.
    pub(super) fn json(&self) -> Value {
        self.0.iter().map(ToString::to_string).collect()
    }

    fn in_words(&self) -> String {
        let told = self.0.iter().take(TOLD_MAX).map(ToString::to_string);
        let mut told: Vec<String> = told.collect();
        if self.0.len() > TOLD_MAX {
            told.push("... (--output json tells all of them)".to_owned());
        }
        told.join(" ")
    }
}

/// Finds out which time `--at` means.
pub(super) async fn with_due(context: &Context, mut args: Publish) -> Result<Publish> {
    if let Some(at) = args.at {
        let clock = context.clock().await?;
        args.due = Some((at.meant(clock.now()), clock));
    }
    Ok(args)
}

/// Whether the messages are to be delivered later.
pub(super) fn is_any(args: &Publish) -> bool {
    args.delay.is_some_and(|delay| !delay.is_zero()) || args.at.is_some()
}

/// When the messages become ready, as the end of a sentence.
pub(super) fn in_words(args: &Publish) -> String {
    match (args.delay, &args.due) {
        (Some(delay), _) if !delay.is_zero() => format!(", ready in {}", show_duration(delay)),
        (_, Some((time, clock))) if clock.until(time).is_zero() => {
            ", ready at once: that time is past".to_owned()
        }
        (_, Some((time, clock))) => {
            let at = show_local(time).map_or_else(String::new, |at| format!(", at {at}"));
            format!(", ready in {}{at}", show_about(clock.until(time)))
        }
        _ => String::new(),
    }
}

/// Prints how to cancel the messages.
pub(super) fn tell(context: &Context, args: &Publish, ids: &Waiting) {
    let is_past = args
        .due
        .is_some_and(|(time, clock)| clock.until(&time).is_zero());
    if context.show.is_json() || !is_any(args) || is_past || ids.0.is_empty() {
        return;
    }
    let is_one = ids.0.len() == 1 && ids.0.iter().all(|ids| ids.first == ids.last);
    let them = if is_one { "it" } else { "they" };
    let text = format!(
        "until then {them} can be cancelled: ticketrail cancel {}",
        ids.in_words()
    );
    context.remark(&text);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn neighbouring_ids_are_told_together() {
        let mut ids = Waiting::default();
        let mut add = |message_id, queues| {
            ids.add(&Published {
                message_id,
                queues,
                ..Published::default()
            });
        };
        for id in [2, 3, 4, 0, 7, 9, 10] {
            add(id, 1);
        }
        // Message 11 reached no queue, so it is left out.
        add(11, 0);
        assert_eq!(ids.in_words(), "2-4 7 9-10");
        assert_eq!(ids.json(), serde_json::json!(["2-4", "7", "9-10"]));
        let apart = (1..=50).map(|n| Ids {
            first: 2 * n,
            last: 2 * n,
        });
        let many = Waiting(apart.collect());
        assert!(many.in_words().contains(" 40 ... "), "{}", many.in_words());
    }
}
