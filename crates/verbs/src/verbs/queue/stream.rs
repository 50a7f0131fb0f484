//! What `ticketrail queue ...` does differently for a stream.

use ticketrail_client::proto::Queue;
use ticketrail_client::{QueueSettings, QueueStats};
use ticketrail_views::settings::QueueOptions;
use ticketrail_views::text::units::count_of;

use super::workers::Workers;
use crate::failure::{Failure, Result};
use crate::invocation::Context;
use crate::queues::loss::tell_cut;
use crate::show::{self, quoted};

/// `queue show` lists at most this many groups.
const GROUPS_SHOWN_MAX: usize = 20;

/// Refuses retention options on a work queue, and capacity options on a stream. The cluster cannot, since both use the same API fields.
pub(super) fn check_limits(name: &str, options: &QueueOptions, is_stream: bool) -> Result {
    let text = match (is_stream, options.retention_flag) {
        (false, Some(option)) => format!(
            "{option} is for a stream, and `{name}` is a work queue: a new stream needs --kind stream"
        ),
        (true, _) if options.has_capacity => {
            "a stream is never full, because retention deletes its oldest messages: use --keep-bytes or --keep-messages".to_owned()
        }
        _ => return Ok(()),
    };
    Err(Failure::Usage(text))
}

/// Refuses to create a stream without an explicit retention setting.
pub(super) fn check_retention(settings: &QueueSettings) -> Result {
    let has_limit =
        settings.max_age.is_some() || settings.max_bytes.or(settings.max_messages).is_some();
    let is_cleaned = settings.compact || settings.max_partition_bytes.is_some();
    if has_limit || is_cleaned || settings.keep_forever {
        return Ok(());
    }
    let text = "a stream needs a retention limit (--keep-age, --keep-bytes, --keep-messages), --compact, or `--keep forever`";
    Err(Failure::Usage(text.to_owned()))
}

/// Shows a stream with its first groups.
pub(super) async fn show(context: &Context, queue: &Queue, stats: &QueueStats) -> Result {
    let pairs = show::queue::pairs(queue, stats, 0, None);
    context.show.line(&show::pairs(&pairs))?;
    crate::verbs::namespace::warn_of_quota(context).await;
    let page = context.client.list_groups_page(&queue.name, "");
    let (page, workers) = tokio::join!(page, Workers::ask(context, None));
    let mut groups = page?.groups;
    if groups.is_empty() {
        context.remark(&show::group::none_yet(Some(&queue.name)));
        return Ok(());
    }
    let has_more = groups.len() > GROUPS_SHOWN_MAX;
    groups.truncate(GROUPS_SHOWN_MAX);
    let table = show::group::table(&groups, false, |group| workers.receivers(group.incarnation));
    context.show.line(&format!("\n{table}"))?;
    tell_cut(&groups);
    if has_more {
        context.remark(&format!(
            "there are more groups: ticketrail group list {}",
            quoted(&queue.name)
        ));
    }
    Ok(())
}

/// A suffix for the message about a purged stream, such as ", for its 2 groups". Empty if there are no groups.
pub(super) fn for_groups(groups: u32) -> String {
    match u64::from(groups) {
        0 => String::new(),
        count => format!(", for its {}", count_of(count, "group")),
    }
}
