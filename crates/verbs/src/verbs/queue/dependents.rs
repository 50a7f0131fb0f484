//! Warnings about queues, exchanges and schedules that still depend on a deleted queue or exchange.

use std::collections::BTreeSet;

use ticketrail_client::BindingFilter;
use ticketrail_client::proto::{Exchange, ListSchedulesRequest, Queue, ScheduleSettings};
use ticketrail_views::text::units::show_count;

use crate::invocation::Context;
use crate::queues::target::Target;
use crate::show::{self, quoted};

/// The maximum number of pages that are scanned, of 500 queues or schedules each: the check should not take longer than the deletion.
const PAGES_MAX: usize = 4;
/// The maximum number of names in a remark.
const NAMED_MAX: usize = 3;

/// The exchanges bound to a queue, from the first page of bindings only. Call this before the deletion, which removes the bindings.
pub(super) async fn exchanges_to(context: &Context, queue: &str) -> BTreeSet<String> {
    let filter = BindingFilter::Queue(queue.to_owned());
    let page = context.client.list_bindings_page(Some(filter), "").await;
    // The queue is deleted even if this lookup fails.
    let bindings = page.unwrap_or_default().bindings.into_iter();
    bindings.map(|binding| binding.exchange).collect()
}

/// Warns about what depended on a deleted queue. `exchanges` are those that were bound to it.
pub(super) async fn look_at(context: &Context, queue: &str, exchanges: &BTreeSet<String>) {
    let mut remarks = Vec::new();
    let senders = senders(context, queue).await;
    if !senders.is_empty() {
        remarks.push(format!(
            "dead letters of {} went there: they stay where they are, parked, until: ticketrail queue create {}",
            in_words(&senders),
            quoted(queue)
        ));
    }
    if !exchanges.is_empty() {
        let all = context.client.list_exchanges().await.unwrap_or_default();
        remarks.extend(empty_alternates(&all, exchanges));
    }
    for remark in remarks {
        context.remark(&remark);
    }
    look_at_schedules(context, |it| {
        it.exchange.is_empty() && it.routing_key == queue
    })
    .await;
}

/// Warns about the schedules that `publish_there`, to a queue or exchange that was deleted.
pub(in crate::verbs) async fn look_at_schedules(
    context: &Context,
    publish_there: impl Fn(&ScheduleSettings) -> bool,
) {
    let (mut names, mut request) = (Vec::new(), ListSchedulesRequest::default());
    for _ in 0..PAGES_MAX {
        let Ok(page) = context.client.list_schedules_page(request.clone()).await else {
            break;
        };
        let all = page.schedules.into_iter();
        let found = all.filter(|it| it.settings.as_ref().is_some_and(&publish_there));
        names.extend(found.map(|schedule| schedule.name));
        request.page_token = page.next_page_token;
        if request.page_token.is_empty() {
            break;
        }
    }
    if let Some(first) = names.first() {
        context.remark(&format!(
            "schedules that publish there will fail: {}. Change their target, or: ticketrail schedule delete {}",
            in_words(&names),
            quoted(first)
        ));
    }
}

/// The queues that send their dead letters to this one.
async fn senders(context: &Context, target: &str) -> Vec<String> {
    let sends = |queue: &Queue| {
        let settings = queue.settings.as_ref();
        settings.and_then(Target::of) == Some(Target::Queue(target))
    };
    let (mut senders, mut page_token) = (Vec::new(), String::new());
    for _ in 0..PAGES_MAX {
        let Ok(page) = context.client.list_queues_page(page_token).await else {
            break;
        };
        let found = page.queues.into_iter().filter(sends);
        senders.extend(found.map(|queue| queue.name));
        page_token = page.next_page_token;
        if page_token.is_empty() {
            break;
        }
    }
    senders
}

/// Warnings for each exchange in `these` that is another exchange's alternate and has no bindings left.
fn empty_alternates(all: &[Exchange], these: &BTreeSet<String>) -> Vec<String> {
    let empty = all.iter().filter(|exchange| exchange.bindings == 0);
    let empty = empty.filter(|exchange| these.contains(&exchange.name));
    let remarks = empty.filter_map(|empty| {
        let leads_there = |other: &&Exchange| {
            let settings = other.settings.as_ref();
            settings.is_some_and(|settings| settings.alternate_exchange == empty.name)
        };
        let others = all.iter().filter(leads_there);
        let others: Vec<String> = others.map(|other| other.name.clone()).collect();
        (!others.is_empty()).then(|| {
            format!(
                "`{}`, the alternate exchange of {}, has no binding left: ticketrail binding create {} QUEUE",
                show::name(&empty.name),
                in_words(&others),
                quoted(&empty.name)
            )
        })
    });
    remarks.collect()
}

fn in_words(names: &[String]) -> String {
    let named = names.iter().take(NAMED_MAX);
    let named: Vec<String> = named
        .map(|name| format!("`{}`", show::name(name)))
        .collect();
    let named = named.join(", ");
    match names.len().saturating_sub(NAMED_MAX) {
        0 => named,
        more => format!("{named} and {} more", show_count(more as u64)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use ticketrail_client::ExchangeSettings;

    fn exchange(name: &str, bindings: u64, alternate: &str) -> Exchange {
        let settings = ExchangeSettings {
            alternate_exchange: alternate.to_owned(),
            ..Default::default()
        };
        Exchange {
            name: name.to_owned(),
            settings: Some(settings),
            bindings,
            ..Default::default()
        }
    }

    #[test]
    fn an_alternate_exchange_without_bindings_is_told() {
        let all = [
            exchange("logs", 2, "rest"),
            exchange("other", 0, ""),
            exchange("rest", 0, ""),
            exchange("shop", 1, "rest"),
        ];
        let told = |names: &[&str]| {
            let names = names.iter().map(ToString::to_string);
            empty_alternates(&all, &names.collect())
        };
        let text = "`rest`, the alternate exchange of `logs`, `shop`, has no binding left: \
                    ticketrail binding create rest QUEUE";
        assert_eq!(told(&["other", "rest"]), [text]);
        assert_eq!(told(&["logs", "other"]), [""; 0]);
    }

    #[test]
    fn many_names_are_counted() {
        let names: Vec<String> = (1..=5).map(|name| name.to_string()).collect();
        assert_eq!(in_words(&names), "`1`, `2`, `3` and 2 more");
        assert_eq!(in_words(&names[..1]), "`1`");
    }
}
