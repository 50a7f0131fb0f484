//! Metrics for messages lost in the last 15 minutes. Only queues with losses get series; `metrics.queues_max` does not limit them.

use ticketrail_broker::OTHERS;
use ticketrail_broker::{Loss, Losses};

use super::names as n;
use super::text::Text;

pub(super) fn write(losses: &Losses, text: &mut Text) {
    let (mut unroutable, mut of_groups) = (0, Vec::new());
    text.begin(&n::QUEUE_RECENT_LOSSES);
    for ((loss, name), count) in losses {
        let how = match loss {
            Loss::DeadLettered => "dead_lettered",
            Loss::Dropped => "dropped",
            Loss::Expired => "expired",
            Loss::Unroutable => {
                unroutable += count;
                continue;
            }
        };
        let (namespace, (queue, group)) = match name {
            Some((namespace, name)) => (namespace.as_str(), (name.queue(), name.group())),
            None => ("", (OTHERS, None)),
        };
        match group {
            Some(group) => of_groups.push(([namespace, queue, group, how], count)),
            None => text.sample(&n::QUEUE_RECENT_LOSSES, &[namespace, queue, how], count),
        }
    }
    text.begin(&n::GROUP_RECENT_LOSSES);
    for (labels, count) in of_groups {
        text.sample(&n::GROUP_RECENT_LOSSES, &labels, count);
    }
    text.one(&n::RECENT_UNROUTABLE, unroutable);
}
