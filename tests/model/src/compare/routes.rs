//! Exchanges, bindings and the ways of messages, held against the model.

use ticketrail_core::exchange::{MessageHeaders, RouteStep};
use ticketrail_core::outcome::{Outcome, Rejection};
use ticketrail_core::view::{BindingCursor, BindingFilter};
use ticketrail_core::{Binding, Destination, ExchangeId, ExchangeSettings};

use super::super::headers::DrawnHeaders;
use super::super::state::Exchange;
use super::{Difference, Pair, equal, equal_in};

const FIRST: BindingCursor = (ExchangeId(0), 0);

impl Pair {
    /// Where a message could come back on many ways, the core may tell any.
    pub(super) fn choose_cycles(&mut self, model: &mut [Outcome], core: &[Outcome]) {
        let mut cycles = std::mem::take(&mut self.model.cycles).into_iter();
        for (model, core) in model.iter_mut().zip(core) {
            let Outcome::Rejected(Rejection::RoutingCycle { through }) = model else {
                continue;
            };
            let ways = cycles.next().expect("one for each");
            if let Outcome::Rejected(Rejection::RoutingCycle { through: told }) = core
                && ways.contains(told)
            {
                through.clone_from(told);
            }
        }
    }

    /// What can be asked of exchanges and bindings.
    pub(super) fn compare_exchanges(&self) -> Result<(), Difference> {
        for namespace in &self.model.namespaces {
            let all = self.model.exchanges.iter();
            let all: Vec<&Exchange> = all.filter(|e| e.namespace == *namespace).collect();
            let mut model: Vec<_> = all.iter().map(|e| shown(e)).collect();
            model.sort_by(|one, other| one.1.cmp(&other.1));
            let core = self.core.exchanges(namespace, None).map(|view| {
                let settings = view.settings();
                let name = view.name.to_owned();
                (view.id, name, settings, view.bindings, view.created_at)
            });
            equal("exchanges", &model, &core.collect())?;
            if let Some((_, first, ..)) = model.first() {
                let after = self.core.exchanges(namespace, Some(first)).count();
                equal("exchanges after the first", &(model.len() - 1), &after)?;
            }
            for exchange in &all {
                let core = self
                    .core
                    .exchanges(namespace, None)
                    .find(|view| view.id == exchange.id);
                let core = core.map(|view| view.unroutable);
                equal(
                    "unroutable of an exchange",
                    &Some(exchange.unroutable),
                    &core,
                )?;
            }
            self.compare_bindings(namespace, &all)?;
        }
        Ok(())
    }

    fn compare_bindings(&self, namespace: &str, all: &[&Exchange]) -> Result<(), Difference> {
        let bindings = all.iter().flat_map(|exchange| exchange.bindings.iter());
        let bindings: Vec<Binding> = bindings.cloned().collect();
        let mut filters = vec![BindingFilter::All];
        filters.extend(all.iter().map(|e| BindingFilter::Of(&e.name)));
        filters.extend(all.iter().map(|e| BindingFilter::ToExchange(&e.name)));
        let queues = self.model.queues.values();
        let queues = queues.filter(|queue| queue.namespace == namespace);
        filters.extend(queues.map(|queue| BindingFilter::ToQueue(&queue.name)));
        for filter in filters {
            let is_wanted = |binding: &&Binding| match (filter, &binding.to) {
                (BindingFilter::All, _) => true,
                (BindingFilter::Of(name), _) => binding.exchange == name,
                (BindingFilter::ToQueue(name), Destination::Queue(to)) => to == name,
                (BindingFilter::ToExchange(name), Destination::Exchange(to)) => to == name,
                _ => false,
            };
            let model: Vec<&Binding> = bindings.iter().filter(is_wanted).collect();
            let core: Vec<_> = self.core.bindings(namespace, filter, FIRST).collect();
            let same: Vec<&Binding> = core.iter().map(|(_, binding)| binding).collect();
            equal_in(|| format!("bindings: {filter:?}"), &model, &same)?;
            // Whoever turns pages begins at a place that was told.
            let middle = core.len() / 2;
            if let Some((place, _)) = core.get(middle) {
                let rest: Vec<_> = self.core.bindings(namespace, filter, *place).collect();
                equal_in(|| format!("half of {filter:?}"), &core[middle..], &rest)?;
            }
        }
        Ok(())
    }

    /// The way of a message from each exchange, for the keys of all bindings.
    pub(super) fn compare_routes(&self) -> Result<(), Difference> {
        let bindings = self.model.exchanges.iter().flat_map(|e| &e.bindings);
        let mut keys: Vec<String> = bindings.map(|b| b.rule.key.replace('#', "a.b")).collect();
        keys.push(String::new());
        keys.sort();
        keys.dedup();
        for exchange in &self.model.exchanges {
            for (item, key) in (0..).zip(&keys) {
                let headers = DrawnHeaders.headers(0, item);
                let model = self.model.route(exchange, key, &headers);
                let core = &self.core;
                let field = |field: &_| DrawnHeaders.field(0, item, field);
                let core =
                    core.explain_route(&exchange.namespace, &exchange.name, key, &headers, &field);
                let core = core.map_err(|refused| format!("no way explained: {refused:?}"))?;
                let queues = model.queues.iter();
                let queues = queues.map(|id| self.model.queues[id].name.clone());
                let what = || format!("way of `{key}` through `{}`", exchange.name);
                equal_in(what, &queues.collect(), &core.queues)?;
                equal_in(what, &in_order(&model.steps), &in_order(&core.steps))?;
            }
        }
        Ok(())
    }
}

fn in_order(steps: &[RouteStep]) -> Vec<String> {
    let mut told: Vec<String> = steps.iter().map(|step| format!("{step:?}")).collect();
    told.sort();
    told
}

/// An exchange as the core shows it.
fn shown(
    exchange: &Exchange,
) -> (
    ExchangeId,
    String,
    ExchangeSettings,
    u64,
    Option<ticketrail_core::WallTime>,
) {
    let bindings = exchange.bindings.len() as u64;
    let name = exchange.name.clone();
    let settings = exchange.settings.clone();
    (exchange.id, name, settings, bindings, exchange.created_at)
}
