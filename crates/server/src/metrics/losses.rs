//! What was lost in the last quarter of an hour. Only queues that lost something have series, also beyond `metrics.queues_max`.

use ticketrail_broker::{Loss, Losses};

use super::names as n;
use super::scrape::OTHERS;
use super::text::Text;

pub(super) fn write(losses: &Losses, text: &mut Text) {
    let mut unroutable = 0;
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
        let labels = match name {
            Some((namespace, queue)) => [namespace.as_str(), queue.as_str(), how],
            None => ["", OTHERS, how],
        };
        text.sample(&n::QUEUE_RECENT_LOSSES, &labels, count);
    }
    text.one(&n::RECENT_UNROUTABLE, unroutable);
}
