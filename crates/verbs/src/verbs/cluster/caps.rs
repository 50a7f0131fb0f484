//! `cluster caps`: how much of what all namespaces share is used, and by whom.

use ticketrail_client::proto::Cap;
use ticketrail_views::json;
use ticketrail_views::text::units::{show_bytes, show_count};

use crate::failure::Result;
use crate::invocation::Context;
use crate::show::{self, name};

pub(super) async fn run(context: &Context) -> Result {
    let caps = context.client.caps().await?.caps;
    if context.show.is_json() {
        return context.json_lines(caps.iter().map(json::node::cap));
    }
    let rows: Vec<_> = caps.iter().map(row).collect();
    let titles = ["CAP", "#USED", "#LIMIT", "MOST HELD BY"];
    context.show.line(&show::table_of(&titles, &rows, &[]))?;
    Ok(())
}

fn row(cap: &Cap) -> [String; 4] {
    let shown = |amount: u64| match cap.name.starts_with("bytes") {
        true => show_bytes(amount),
        false => show_count(amount),
    };
    let holders = cap.holders.iter().map(|holder| {
        let (namespace, used) = (name(&holder.namespace), shown(holder.used));
        match holder.stream.as_str() {
            "" => format!("{namespace} ({used})"),
            stream => format!("{} in {namespace} ({used})", name(stream)),
        }
    });
    let holders = holders.collect::<Vec<_>>().join(", ");
    [name(&cap.name), shown(cap.used), shown(cap.limit), holders]
}
