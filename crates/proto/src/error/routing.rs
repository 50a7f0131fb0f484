//! Client-facing errors about exchanges and bindings.

use super::{Problem, Reason};

/// The exchange exists with other settings. `differs` has their names in `ExchangeSettings`.
pub(super) fn exchange_exists(differs: &[&str]) -> Problem {
    let message = match differs.contains(&"type") {
        true => {
            "the exchange exists with another type, which never changes; choose another name, or delete it with DeleteExchange and \
             create it again"
                .to_owned()
        }
        false => format!(
            "the exchange exists with other settings ({}); change them with UpdateExchange, or declare the same",
            differs.join(", ")
        ),
    };
    Problem::already_exists(message, differs, "exchange")
}

pub(super) fn exchange_in_use(by: &[String], bindings: u64) -> Problem {
    if by.is_empty() {
        let message = format!(
            "the exchange has bindings ({bindings}); delete them first, or ask to delete it `with_bindings`"
        );
        return Problem::new(Reason::ExchangeInUse, message).with("bindings", bindings);
    }
    let message = format!(
        "other exchanges lead to this one, by a binding or as their alternate exchange ({}); change these first",
        quoted(by).join(", ")
    );
    Problem::new(Reason::ExchangeInUse, message)
        .with("exchanges", by.join(","))
        .with("bindings", bindings)
}

/// The error for a binding or alternate exchange that would close a cycle. `through` is the path from its destination back to its source.
pub(super) fn routing_cycle(through: &[String]) -> Problem {
    let names = quoted(through);
    let last = names.last().cloned();
    let way: Vec<String> = last.into_iter().chain(names).collect();
    let message = format!(
        "messages could loop back to an exchange ({}); remove one of these hops first",
        way.join(" -> ")
    );
    Problem::new(Reason::RoutingCycle, message).with("through", through.join(","))
}

pub(super) fn too_many_copies(limit: u64) -> Problem {
    let message = format!(
        "the messages of this publish would pass more than {limit} exchanges and queues together, or need as much work of filters; publish fewer at once"
    );
    Problem::new(Reason::TooManyCopies, message).with("limit", limit)
}

impl Problem {
    /// The error for a topology too large to return in one answer, or to declare with `delete_others`. `what` completes "the namespace has".
    #[must_use]
    pub fn topology_too_large(what: &str) -> Self {
        let message = format!(
            "the namespace has {what}: list them page by page, and apply declarations without `delete_others`"
        );
        Self::new(Reason::TopologyTooLarge, message)
    }
}

/// The error for a message that reaches no queue. It blames the routing key only for the default exchange (`""`): others may ignore the key.
pub(super) fn unroutable(exchange: &str, routing_key: &str) -> Problem {
    let with_key = match routing_key {
        "" => String::new(),
        key => format!(" (routing key `{key}`)"),
    };
    let message = match exchange {
        "" => format!(
            "no queue matches the routing key `{routing_key}`; create the queue with CreateQueue"
        ),
        _ => format!(
            "no queue receives this message{with_key} from the exchange `{exchange}`; bind one with CreateBinding, or ask ExplainRoute \
             which binding is the closest match"
        ),
    };
    let problem = Problem::new(Reason::Unroutable, message).with("routing_key", routing_key);
    match exchange {
        "" => problem,
        _ => problem.with("exchange", exchange),
    }
}

fn quoted(names: &[String]) -> Vec<String> {
    names.iter().map(|name| format!("`{name}`")).collect()
}

#[cfg(test)]
mod tests {
    use ticketrail_core::Rejection;
    use tonic::{Code, Status};
    use tonic_types::StatusExt;

    use super::*;

    fn names(names: &[&str]) -> Vec<String> {
        names.iter().map(|name| (*name).to_owned()).collect()
    }

    #[test]
    fn a_cycle_is_told_with_its_way() {
        let through = names(&["c", "a", "b"]);
        let problem = Problem::from(&Rejection::RoutingCycle { through });
        let way = "`b` -> `c` -> `a` -> `b`";
        assert!(problem.message().contains(way), "{problem}");
        let through = names(&["a"]);
        let itself = Problem::from(&Rejection::RoutingCycle { through });
        assert!(itself.message().contains("`a` -> `a`"), "{itself}");
        let status: Status = problem.into();
        let info = status.get_details_error_info().unwrap();
        assert_eq!(info.metadata["through"], "c,a,b");
    }

    #[test]
    fn who_depends_on_an_exchange_is_named() {
        let in_use = |by: &[&str], bindings| {
            let by = names(by);
            Problem::from(&Rejection::ExchangeInUse { by, bindings })
        };
        let led_to = in_use(&["logs", "audit"], 3);
        assert!(led_to.message().contains("`logs`, `audit`"), "{led_to}");
        let bound = in_use(&[], 3);
        assert!(bound.message().contains("`with_bindings`"), "{bound}");
        let status: Status = led_to.into();
        let info = status.get_details_error_info().unwrap();
        assert_eq!(info.metadata["exchanges"], "logs,audit");
    }

    #[test]
    fn the_key_is_not_blamed_for_what_headers_decide() {
        let told = |routing_key: &str| {
            let routing_key = routing_key.to_owned();
            let exchange = "events".to_owned();
            Problem::from(&Rejection::Unroutable {
                exchange,
                routing_key,
            })
        };
        let without = told("");
        let text = "no queue receives this message from the exchange `events`;";
        assert!(without.message().starts_with(text), "{without}");
        let with = told("any");
        assert!(with.message().contains("(routing key `any`)"), "{with}");
    }

    #[test]
    fn another_type_has_a_way_out_of_its_own() {
        let exists = |differs: &[&'static str]| {
            let differs = differs.to_vec();
            Problem::from(&Rejection::ExchangeExists { differs })
        };
        let other = exists(&["alternate_exchange"]);
        assert!(other.message().contains("UpdateExchange"), "{other}");
        let status: Status = exists(&["kind"]).into();
        assert_eq!(status.code(), Code::AlreadyExists);
        assert!(status.message().contains("DeleteExchange"), "{status}");
        let failure = status.get_details_precondition_failure().unwrap();
        assert_eq!(failure.violations[0].subject, "settings.type");
    }
}
