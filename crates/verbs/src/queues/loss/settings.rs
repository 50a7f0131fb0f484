//! New settings that delete messages: a lower retention (also a policy's), compaction, a shorter idle expiry, or auto-delete.
//!
//! No other setting does. A work queue refuses a limit below what it holds, and a new time to live is only for new messages.

use std::collections::BTreeMap;

use ticketrail_client::QueueSettings;
use ticketrail_client::proto::{Group, Right};
use ticketrail_views::advice::retention::{self, Count, Limits, Precision, lower};
use ticketrail_views::text::units::show_duration;

use super::{Contents, Loss, confirm, needs_forecast};
use crate::args::Consent;
use crate::failure::Result;
use crate::invocation::Context;
use crate::invocation::rights::may_here;
use crate::queues::source::Source;
use crate::show;

/// The queues, streams and groups whose settings one command lowers.
#[derive(Debug)]
pub(crate) struct Change {
    consent: Consent,
    lowered: Vec<(Contents, Lowered)>,
}

#[derive(Debug)]
enum Lowered {
    Retention(Limits),
    /// The queue or group is deleted once this condition holds.
    Lifetime(String),
}

impl Change {
    /// Finds the sources whose limits `wanted` lowers. An absent setting deletes no messages, whether its old value is kept or removed.
    /// `keep_forever` without `compact` is taken to turn compaction off.
    pub(crate) async fn to(
        context: &Context,
        wanted: &[(Source, &QueueSettings)],
        consent: Consent,
    ) -> Result<Self> {
        let mut lowered = Vec::new();
        for (source, new) in wanted {
            let may_delete = new.max_age.or(new.idle_expiry).is_some()
                || new.max_bytes.or(new.max_messages).is_some()
                || new.max_partition_bytes.is_some()
                || new.compact
                || new.keep_forever
                || new.auto_delete;
            // A dry run always looks the queue up, so that it fails if the queue is missing.
            if (may_delete || consent.dry_run)
                && let Some(contents) = Contents::before(context, source, consent).await?
                && let Some(what) = Lowered::of(&contents, new)
            {
                lowered.push((contents, what));
            }
        }
        Ok(Self { consent, lowered })
    }

    /// Like [`confirm`]. Counting may read messages, so it is skipped if nobody would see the result.
    pub(crate) async fn confirm(&self, context: &Context) -> Result<bool> {
        match needs_forecast(self.consent) {
            true => confirm(context, self.consent, &self.forecast(context).await?).await,
            false => Ok(true),
        }
    }

    /// What the new settings would delete.
    pub(crate) async fn forecast(&self, context: &Context) -> Result<Vec<Loss>> {
        let mut losses = Vec::new();
        for (contents, lowered) in &self.lowered {
            losses.push(match lowered {
                Lowered::Retention(limits) => {
                    let (client, Contents { queue, groups, .. }) = (&context.client, contents);
                    let may_peek = may_here(client, Right::Peek, &queue.name, "").await;
                    let (cut, unfinished) = retention::forecast(
                        client,
                        queue,
                        &contents.stats,
                        groups,
                        limits,
                        may_peek,
                    )
                    .await?;
                    contents.loss(cut, unfinished)
                }
                Lowered::Lifetime(condition) => deleted_once(contents, condition),
            });
        }
        Ok(losses)
    }

    /// What the change has deleted, by the cluster's counters. The change may have been applied only in part.
    pub(crate) async fn outcome(&self, context: &Context) -> Vec<Loss> {
        let mut losses = Vec::new();
        for (before, lowered) in &self.lowered {
            let Ok(after) = Contents::of(context, &before.source).await else {
                // Stop at the first error, since each further lookup might also time out.
                show::remark(
                    "warning: the new settings may have deleted messages that could not be counted",
                );
                break;
            };
            if after.queue.settings != before.queue.settings {
                losses.push(match lowered {
                    Lowered::Retention(limits) => match limits.later(&before.stats, &before.groups)
                    {
                        Some((messages, unfinished)) => Loss {
                            is_later: true,
                            ..before.loss(messages, unfinished)
                        },
                        None => cut_between(before, &after),
                    },
                    Lowered::Lifetime(condition) => deleted_once(&after, condition),
                });
            }
        }
        losses
    }
}

impl Lowered {
    fn of(contents: &Contents, new: &QueueSettings) -> Option<Self> {
        let old = contents.queue.settings.as_ref()?;
        let time = |span: Option<prost_types::Duration>| show::duration(span.as_ref());
        if new.auto_delete && !old.auto_delete {
            return Some(Self::Lifetime("its last consumer leaves".to_owned()));
        }
        if contents.queue.stream.is_none() {
            let expiry = show_duration(lower(time(old.idle_expiry), time(new.idle_expiry))?);
            return Some(Self::Lifetime(format!("it is unused for {expiry}")));
        }
        Limits::lowered(&contents.queue, new).map(Self::Retention)
    }
}

fn deleted_once(contents: &Contents, condition: &str) -> Loss {
    Loss {
        condition: Some(condition.to_owned()),
        ..contents.deleted()
    }
}

fn cut_between(before: &Contents, after: &Contents) -> Loss {
    let cut = |group: &Group| group.stats.map_or(0, |stats| stats.cut);
    let earlier = before
        .groups
        .iter()
        .map(|group| (group.incarnation, cut(group)));
    let earlier: BTreeMap<u64, u64> = earlier.collect();
    let first = after
        .queue
        .stream
        .as_ref()
        .map_or(0, |stream| stream.first_offset);
    let groups = after.groups.iter().map(|group| {
        let counted = cut(group).saturating_sub(*earlier.get(&group.incarnation).unwrap_or(&0));
        // The `cut` counter may lag: it counts a leased message only once its delivery fails, and many retries only in several steps.
        match first
            .saturating_sub(group.oldest_pending_offset)
            .min(group.lag)
        {
            0 => Count::exact(counted),
            uncounted => Count(counted + uncounted, Precision::AtMost),
        }
    });
    let messages = after.stats.cut.saturating_sub(before.stats.cut);
    let groups = groups.map(|count| Count(count.0.min(messages), count.1));
    after.loss(Count::exact(messages), groups)
}
