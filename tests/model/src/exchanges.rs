//! Exchanges: made, changed and removed. What leads to one is found by looking at all others.

use ticketrail_core::command::{CreateExchange, DeleteExchange, UpdateExchange};
use ticketrail_core::outcome::{Outcome, Rejection};
use ticketrail_core::{Destination, ExchangeId, ExchangeSettings, limits};

use super::queues::check_name;
use super::state::{Exchange, Model};
use super::{Answer, normal::invalid};

impl Model {
    pub(super) fn need_exchange(
        &self,
        namespace: &str,
        name: &str,
    ) -> Result<&Exchange, Rejection> {
        self.need_namespace(namespace)?;
        let found = self.exchange(namespace, name);
        found.ok_or_else(|| Rejection::ExchangeNotFound {
            namespace: namespace.to_owned(),
            exchange: name.to_owned(),
        })
    }

    pub(super) fn create_exchange(&mut self, c: &CreateExchange) -> Answer {
        check_name("exchange", &c.exchange)?;
        self.need_namespace(&c.namespace)?;
        if let Some(there) = self.exchange(&c.namespace, &c.exchange) {
            let differs = differences(&there.settings, &c.settings);
            if !differs.is_empty() {
                return Err(Rejection::ExchangeExists { differs });
            }
            return Ok(Outcome::Declared { created: false });
        }
        if let Some(alternate) = &c.settings.alternate_exchange {
            self.check_alternate(&c.namespace, alternate, c.settings.rabbitmq_rules)?;
        }
        let own = self.exchanges.iter().filter(|e| e.namespace == c.namespace);
        self.check_one_more(
            ("exchanges", limits::EXCHANGES_MAX),
            self.exchanges.len(),
            || own.count(),
        )?;
        self.check_one_more_route(&c.namespace)?;
        self.last_exchange += 1;
        self.exchanges.push(Exchange {
            id: ExchangeId(self.last_exchange),
            namespace: c.namespace.clone(),
            name: c.exchange.clone(),
            settings: c.settings.clone(),
            created_at: (self.version >= 2).then_some(self.wall_now),
            unroutable: 0,
            bindings: Vec::new(),
            was_bound: false,
        });
        Ok(Outcome::Declared { created: true })
    }

    fn check_alternate(
        &self,
        namespace: &str,
        name: &str,
        is_by_name: bool,
    ) -> Result<(), Rejection> {
        if is_by_name {
            return check_name("alternate_exchange", name);
        }
        match self.need_exchange(namespace, name)?.settings.auto_delete {
            true => Err(invalid("alternate_exchange")),
            false => Ok(()),
        }
    }

    pub(super) fn update_exchange(&mut self, c: &UpdateExchange) -> Answer {
        let exchange = self.need_exchange(&c.namespace, &c.exchange)?;
        let is_by_name = exchange.settings.rabbitmq_rules;
        if let Some(alternate) = &c.alternate_exchange {
            self.check_alternate(&c.namespace, alternate, is_by_name)?;
            if !is_by_name {
                self.refuse_cycle(&c.namespace, &c.exchange, alternate)?;
            }
        }
        let exchange = self.exchange_mut(&c.namespace, &c.exchange);
        exchange.settings.alternate_exchange = c.alternate_exchange.clone();
        Ok(Outcome::Done)
    }

    pub(super) fn delete_exchange(&mut self, c: &DeleteExchange) -> Answer {
        let exchange = self.need_exchange(&c.namespace, &c.exchange)?;
        let bindings = exchange.bindings.len() as u64;
        let all = self.exchanges.iter().filter(|e| e.namespace == c.namespace);
        let leading = all.filter(|e| match c.with_sources {
            true => e.fixed_alternate() == Some(&c.exchange),
            false => e.leads_to().contains(&c.exchange.as_str()),
        });
        let leading = leading.take(limits::IN_USE_TOLD_MAX);
        let by: Vec<String> = leading.map(|e| e.name.clone()).collect();
        if !by.is_empty() || (bindings > 0 && !c.with_bindings) {
            return Err(Rejection::ExchangeInUse { by, bindings });
        }
        if let Some(part) = self.unbind_some(&c.namespace, |b| b.exchange == c.exchange) {
            return Ok(part);
        }
        let to = Destination::Exchange(c.exchange.clone());
        if let Some(part) = self.unbind_some(&c.namespace, |b| b.to == to) {
            return Ok(part);
        }
        let sources = self.unbind(&c.namespace, usize::MAX, |b| b.to == to);
        if sources > 0 {
            self.reached("exchange deleted with its sources");
        }
        let bindings = bindings + sources;
        let is_it = |e: &Exchange| e.namespace == c.namespace && e.name == c.exchange;
        self.exchanges.retain(|e| !is_it(e));
        Ok(Outcome::Unbound { bindings })
    }

    /// Refuses an edge between two exchanges that would let messages come back. Where there are many ways, any may be told.
    pub(super) fn refuse_cycle(
        &mut self,
        namespace: &str,
        from: &str,
        to: &str,
    ) -> Result<(), Rejection> {
        let ways = self.ways(namespace, to, from);
        let Some(through) = ways.first().cloned() else {
            return Ok(());
        };
        self.cycles.push(ways);
        Err(Rejection::RoutingCycle { through })
    }

    /// All ways from one exchange to another, both included.
    fn ways(&self, namespace: &str, from: &str, to: &str) -> Vec<Vec<String>> {
        if from == to {
            return vec![vec![to.to_owned()]];
        }
        let exchange = self.exchange(namespace, from).expect("it is there");
        let next = exchange.leads_to().into_iter();
        let ways = next.flat_map(|next| self.ways(namespace, next, to));
        let ways = ways.map(|way| [vec![from.to_owned()], way].concat());
        ways.collect()
    }
}

impl Exchange {
    /// Its alternate exchange, unless that is only a name.
    fn fixed_alternate(&self) -> Option<&str> {
        let alternate = self.settings.alternate_exchange.as_deref();
        alternate.filter(|_| !self.settings.rabbitmq_rules)
    }

    /// Names of the exchanges that it sends messages on to.
    fn leads_to(&self) -> Vec<&str> {
        let bindings = self.bindings.iter();
        let bound = bindings.filter_map(|binding| match &binding.to {
            Destination::Exchange(name) => Some(name.as_str()),
            Destination::Queue(_) => None,
        });
        bound.chain(self.fixed_alternate()).collect()
    }
}

fn differences(there: &ExchangeSettings, wanted: &ExchangeSettings) -> Vec<&'static str> {
    let mut differs = Vec::new();
    if there.kind != wanted.kind {
        differs.push("kind");
    }
    if there.alternate_exchange != wanted.alternate_exchange {
        differs.push("alternate_exchange");
    }
    if wanted.auto_delete && !there.auto_delete {
        differs.push("auto_delete");
    }
    if wanted.rabbitmq_rules && !there.rabbitmq_rules {
        differs.push("rabbitmq_rules");
    }
    differs
}
