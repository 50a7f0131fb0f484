//! Why the single active consumer of a queue gets nothing.

use ticketrail_client::proto::Queue;
use ticketrail_views::text::units::count_of;

use crate::invocation::Context;
use crate::queues::source::Source;
use crate::show::{self, about, quoted};

/// Reports if a caller of `Receive` keeps the consumers waiting. Its lease is not cut short: it may still be working, and no
/// other consumer may work meanwhile.
pub(in crate::verbs) async fn tell_blocked(context: &Context, source: &Source, queue: &Queue) {
    let settings = queue.settings.as_ref();
    if !settings.is_some_and(|settings| settings.single_active_consumer) {
        return;
    }
    // A failure of this lookup must not fail the command.
    let leases = source.calls(&context.client).lease_holders().await;
    let holders = leases.unwrap_or_default().holders;
    let Some(holder) = holders.iter().find(|holder| holder.session_id.is_empty()) else {
        return;
    };
    let name = source.typed();
    let end = match show::lease::id(holder).as_deref().map(quoted) {
        Some(id) => format!("ticketrail lease end {name} --holder={id}"),
        None => format!("ticketrail lease end {name} --all"),
    };
    let text = format!(
        "{source} has a single active consumer, which gets nothing while a receive has leased {}, for up to {}; if nobody works on that: {end}",
        count_of(holder.messages, "message"),
        about(holder.lease_remaining.as_ref())
    );
    context.remark(&text);
}
