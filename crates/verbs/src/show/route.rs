//! Draws a message's route as a tree of exchanges, matching bindings and destination queues.

use std::collections::{BTreeMap, BTreeSet};

use ticketrail_client::proto::binding::Destination;
use ticketrail_client::proto::route_step::Step;
use ticketrail_client::proto::{ExplainRouteResponse, RouteStep};
use ticketrail_views::text::units::{count_of, show_count};

use super::{binding, name};

pub(crate) use ticketrail_views::json::route::json;

/// The maximum width of the column for what bindings match: a binding may have 64 KiB of headers.
const TAKEN_CHARS_MAX: usize = 60;

/// Renders the route as a tree that starts at `exchange`, followed by the destination queues.
pub(crate) fn picture(exchange: &str, route: &ExplainRouteResponse) -> String {
    let mut tree = Tree::new(route);
    tree.lines.push(match exchange {
        "" => "the default exchange".to_owned(),
        named => format!("exchange {}", name(named)),
    });
    tree.draw(exchange, "");
    let mut lines = tree.lines;
    let untold = route.step_count.saturating_sub(route.steps.len() as u64);
    if untold > 0 {
        lines.push(format!("… and {} more bindings", show_count(untold)));
    }
    if !route.failed_filters.is_empty() {
        lines.push("\nfilters that it fails:".to_owned());
    }
    for failed in &route.failed_filters {
        let text = failed.binding.as_ref().map(binding::text);
        let (text, reason) = (text.unwrap_or_default(), name(&failed.reason));
        lines.push(format!("  {text}\n    {reason}"));
    }
    if route.queue_count > 0 {
        lines.push(String::new());
        lines.push(queues(route));
    }
    lines.join("\n")
}

fn queues(route: &ExplainRouteResponse) -> String {
    let count = route.queue_count;
    let mut names: Vec<String> = route.queues.iter().map(|queue| name(queue)).collect();
    let untold = count.saturating_sub(names.len() as u64);
    if untold > 0 {
        names.push(format!("{} more", show_count(untold)));
    }
    let get = if count == 1 { "gets" } else { "get" };
    format!(
        "{} {get} it: {}",
        count_of(count, "queue"),
        names.join(", ")
    )
}

/// An edge that leaves an exchange.
struct Arrow<'a> {
    /// The arrow's label, which says why a message takes this edge. Empty for a binding without a key or headers.
    taken: String,
    to: Target<'a>,
}

#[derive(Clone, Copy)]
enum Target<'a> {
    Queue(&'a str),
    Exchange(&'a str),
}

struct Tree<'a> {
    /// The arrows that are not drawn yet, by source exchange.
    arrows: BTreeMap<&'a str, Vec<Arrow<'a>>>,
    /// Whether all hops were reported, so that an exchange without arrows really has none.
    is_whole: bool,
    /// The exchanges drawn so far, tracked because several paths may lead to the same exchange.
    drawn: BTreeSet<&'a str>,
    lines: Vec<String>,
}

impl<'a> Tree<'a> {
    fn new(route: &'a ExplainRouteResponse) -> Self {
        let mut arrows: BTreeMap<&str, Vec<Arrow>> = BTreeMap::new();
        for (from, arrow) in route.steps.iter().filter_map(arrow) {
            arrows.entry(from).or_default().push(arrow);
        }
        Self {
            arrows,
            is_whole: route.step_count <= route.steps.len() as u64,
            drawn: BTreeSet::new(),
            lines: Vec::new(),
        }
    }

    /// Draws the subtree below `exchange`, whose name is already on the last line of `self.lines`.
    fn draw(&mut self, exchange: &'a str, indent: &str) {
        let Some(arrows) = self.arrows.remove(exchange) else {
            let remark = match self.drawn.contains(exchange) {
                true => " (as above)",
                false if self.is_whole => " (nothing there takes it)",
                false => "",
            };
            if let Some(line) = self.lines.last_mut() {
                line.push_str(remark);
            }
            return;
        };
        self.drawn.insert(exchange);
        let width = arrows.iter().map(|arrow| arrow.taken.chars().count()).max();
        let width = width.unwrap_or_default().min(TAKEN_CHARS_MAX);
        for (place, arrow) in arrows.iter().enumerate() {
            let is_last = place + 1 == arrows.len();
            let branch = if is_last { "└─" } else { "├─" };
            let taken = match width {
                0 => String::new(),
                width => format!(" {:width$} ─", arrow.taken),
            };
            let to = match arrow.to {
                Target::Queue(queue) => format!("queue {}", name(queue)),
                Target::Exchange(exchange) => format!("exchange {}", name(exchange)),
            };
            self.lines.push(format!("{indent}{branch}{taken}▶ {to}"));
            if let Target::Exchange(next) = arrow.to {
                let below = if is_last { "   " } else { "│  " };
                self.draw(next, &format!("{indent}{below}"));
            }
        }
    }
}

/// A hop's source exchange and its arrow.
fn arrow(hop: &RouteStep) -> Option<(&str, Arrow<'_>)> {
    Some(match hop.step.as_ref()? {
        Step::Binding(binding) => {
            let to = match binding.destination.as_ref()? {
                Destination::Queue(queue) => Target::Queue(queue),
                Destination::ToExchange(exchange) => Target::Exchange(exchange),
            };
            let taken = binding::taken(binding);
            (binding.exchange.as_str(), Arrow { taken, to })
        }
        Step::Alternate(alternate) => {
            let to = Target::Exchange(&alternate.alternate_exchange);
            let taken = "otherwise".to_owned();
            (alternate.exchange.as_str(), Arrow { taken, to })
        }
        Step::DefaultToQueue(queue) => {
            let to = Target::Queue(queue);
            let taken = name(queue);
            ("", Arrow { taken, to })
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use ticketrail_client::Binding;
    use ticketrail_client::proto::AlternateStep;

    fn route(hops: Vec<Step>, queues: &[&str]) -> ExplainRouteResponse {
        let steps: Vec<_> = hops
            .into_iter()
            .map(|hop| RouteStep { step: Some(hop) })
            .collect();
        ExplainRouteResponse {
            failed_filters: Vec::new(),
            step_count: steps.len() as u64,
            steps,
            queues: queues.iter().map(ToString::to_string).collect(),
            queue_count: queues.len() as u64,
            nearest: None,
        }
    }

    fn taken(binding: Binding) -> Step {
        Step::Binding(binding.into())
    }

    fn otherwise(exchange: &str, alternate: &str) -> Step {
        Step::Alternate(AlternateStep {
            exchange: exchange.to_owned(),
            alternate_exchange: alternate.to_owned(),
        })
    }

    #[test]
    fn each_hop_stands_below_its_exchange() {
        let hops = vec![
            taken(Binding::to_queue("logs", "errors").key("*.error")),
            taken(Binding::to_exchange("logs", "audit").key("#")),
            taken(Binding::to_queue("logs", "kernel").key("kern.#")),
            otherwise("audit", "rest"),
            taken(Binding::to_queue("rest", "archive")),
            taken(Binding::to_queue("rest", "errors")),
        ];
        let route = route(hops, &["archive", "errors", "kernel"]);
        let expected = "\
exchange logs
├─ *.error ─▶ queue errors
├─ #       ─▶ exchange audit
│  └─ otherwise ─▶ exchange rest
│     ├─▶ queue archive
│     └─▶ queue errors
└─ kern.#  ─▶ queue kernel

3 queues get it: archive, errors, kernel";
        assert_eq!(picture("logs", &route), expected);
    }

    #[test]
    fn the_default_exchange_needs_no_binding() {
        let hop = Step::DefaultToQueue("jobs".to_owned());
        let expected = "\
the default exchange
└─ jobs ─▶ queue jobs

1 queue gets it: jobs";
        assert_eq!(picture("", &route(vec![hop], &["jobs"])), expected);
    }

    #[test]
    fn a_way_that_ends_says_where() {
        let nothing = "exchange logs (nothing there takes it)";
        assert_eq!(picture("logs", &route(Vec::new(), &[])), nothing);
        let ended = route(vec![otherwise("logs", "rest")], &[]);
        let expected = "\
exchange logs
└─ otherwise ─▶ exchange rest (nothing there takes it)";
        assert_eq!(picture("logs", &ended), expected);
    }

    #[test]
    fn an_exchange_that_two_ways_lead_to_is_drawn_once() {
        let hops = vec![
            taken(Binding::to_exchange("news", "left")),
            taken(Binding::to_exchange("news", "right")),
            taken(Binding::to_exchange("left", "all")),
            taken(Binding::to_exchange("right", "all")),
            taken(Binding::to_queue("all", "inbox")),
        ];
        let expected = "\
exchange news
├─▶ exchange left
│  └─▶ exchange all
│     └─▶ queue inbox
└─▶ exchange right
   └─▶ exchange all (as above)

1 queue gets it: inbox";
        assert_eq!(picture("news", &route(hops, &["inbox"])), expected);
    }

    #[test]
    fn what_is_not_told_is_counted() {
        let hops = vec![taken(Binding::to_exchange("news", "all"))];
        let mut route = route(hops, &["inbox"]);
        (route.step_count, route.queue_count) = (1_201, 1_200);
        let expected = "\
exchange news
└─▶ exchange all
… and 1,200 more bindings

1,200 queues get it: inbox, 1,199 more";
        assert_eq!(picture("news", &route), expected);
    }
}
