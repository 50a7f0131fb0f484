//! What a node tells of exchanges and bindings hangs together: it was read at one moment.

use std::collections::BTreeSet;

use ticketrail_broker::DeclaredTopology;
use ticketrail_core::Destination;
use ticketrail_core::exchange::RouteExplanation;

use super::Violation;

/// Whether a message that begins at an exchange can go this way, of which each step is told.
///
/// # Errors
/// A step begins where it does not come to, or the queues are not those that the steps lead to.
pub fn connected(exchange: &str, route: &RouteExplanation) -> Result<(), Violation> {
    let (mut exchanges, mut queues) = (BTreeSet::from([exchange]), BTreeSet::new());
    for step in &route.steps {
        if !exchanges.contains(step.exchange.as_str()) {
            return Err(format!(
                "the way from `{exchange}` has a gap before {step:?}"
            ));
        }
        match &step.to {
            Destination::Exchange(name) => exchanges.insert(name.as_str()),
            Destination::Queue(name) => queues.insert(name.as_str()),
        };
    }
    let told: BTreeSet<&str> = route.queues.iter().map(String::as_str).collect();
    if queues != told {
        return Err(format!(
            "the way from `{exchange}` leads to {queues:?}, and is said to lead to {told:?}"
        ));
    }
    Ok(())
}

/// Whether a topology has all that it names.
///
/// # Errors
/// Something leads to what is not there.
pub fn whole(topology: &DeclaredTopology) -> Result<(), Violation> {
    let queues = topology.queues.iter().map(|(name, _)| name);
    let queues: BTreeSet<&String> = queues.collect();
    let exchanges = topology.exchanges.iter().map(|(name, _)| name);
    let exchanges: BTreeSet<&String> = exchanges.collect();
    let has = |to: &Destination| match to {
        Destination::Queue(name) => queues.contains(name),
        Destination::Exchange(name) => exchanges.contains(name),
    };
    for binding in &topology.bindings {
        if !exchanges.contains(&binding.exchange) || !has(&binding.to) {
            return Err(format!("one end of {binding:?} is not there"));
        }
    }
    for (name, settings) in &topology.exchanges {
        let alternate = settings.alternate_exchange.as_ref();
        if alternate.is_some_and(|alternate| !exchanges.contains(alternate)) {
            return Err(format!("exchange `{name}` leads to none: {settings:?}"));
        }
    }
    Ok(())
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use ticketrail_core::exchange::RouteStep;
    use ticketrail_core::{Binding, BindingRule, ExchangeSettings, QueueSettings};

    use super::*;

    fn queue() -> Destination {
        Destination::Queue("q".to_owned())
    }

    fn other_exchange() -> Destination {
        Destination::Exchange("b".to_owned())
    }

    #[test]
    fn a_way_with_a_gap_or_to_another_queue_is_told() {
        let route = |steps: &[(&str, Destination)], queues: &[&str]| {
            let step = |(exchange, to): &(&str, Destination)| RouteStep {
                exchange: (*exchange).to_owned(),
                to: to.clone(),
                rule: None,
            };
            RouteExplanation {
                steps: steps.iter().map(step).collect(),
                queues: queues.iter().map(|name| (*name).to_owned()).collect(),
                ..RouteExplanation::default()
            }
        };
        let way = [("a", other_exchange()), ("b", queue())];
        connected("a", &route(&way, &["q"])).unwrap();
        connected("a", &route(&[], &[])).unwrap();
        assert!(connected("a", &route(&way[1..], &["q"])).is_err());
        assert!(connected("a", &route(&way, &[])).is_err());
        assert!(connected("a", &route(&way, &["q", "r"])).is_err());
    }

    #[test]
    fn a_way_to_what_is_not_there_is_told() {
        let exchange = |name: &str, alternate: Option<&str>| {
            let settings = ExchangeSettings {
                alternate_exchange: alternate.map(str::to_owned),
                ..ExchangeSettings::default()
            };
            (name.to_owned(), settings)
        };
        let binding = |to: Destination| Binding {
            exchange: "a".to_owned(),
            to,
            rule: BindingRule::default(),
        };
        let all = DeclaredTopology {
            queues: vec![("q".to_owned(), QueueSettings::default())],
            exchanges: vec![exchange("a", Some("b")), exchange("b", None)],
            bindings: vec![binding(queue()), binding(other_exchange())],
            ..Default::default()
        };
        whole(&all).unwrap();
        let mut without_queue = all.clone();
        without_queue.queues.clear();
        assert!(whole(&without_queue).is_err());
        let mut without_exchange = all.clone();
        without_exchange.exchanges.pop();
        assert!(whole(&without_exchange).is_err());
        without_exchange.bindings.clear();
        assert!(whole(&without_exchange).is_err());
        let mut without_exchanges = all;
        without_exchanges.exchanges.clear();
        assert!(whole(&without_exchanges).is_err());
    }
}
