//! `CreateExchange`.

use super::{Answer, check_cap, check_name};
use crate::command::CreateExchange;
use crate::data::exchange::ExchangeSettings;
use crate::data::id::ExchangeId;
use crate::data::limits;
use crate::data::outcome::{Outcome, Rejection};
use crate::data::row::ExchangeRow;
use crate::exchanges::Exchange;
use crate::state::State;

impl State {
    pub(super) fn create_exchange(&mut self, command: &CreateExchange) -> Answer {
        let CreateExchange {
            namespace,
            exchange,
            settings,
        } = command;
        check_name("exchange", exchange)?;
        match self.find_exchange(namespace, exchange) {
            Ok(id) => return self.same_exchange(id, settings),
            Err(Rejection::ExchangeNotFound { .. }) => {}
            Err(rejection) => return Err(rejection),
        }
        let alternate = self.find_alternate(namespace, settings.alternate_exchange.as_deref())?;
        check_cap("exchanges", self.exchanges.len(), limits::EXCHANGES_MAX)?;
        self.check_route_quota(namespace)?;
        let id = self.next_exchange;
        self.next_exchange = ExchangeId(id.0.saturating_add(1));
        let row = ExchangeRow {
            namespace: namespace.clone(),
            name: exchange.clone(),
            kind: settings.kind,
            alternate,
            next_binding: 0,
            unroutable: 0,
            created_at: self.creation_time(),
        };
        self.exchanges.insert(id, Exchange::new(row));
        self.edges.add_alternate(id, alternate);
        if let Some(namespace) = self.namespaces.get_unmarked(namespace) {
            namespace.exchanges.insert(exchange.clone(), id);
        }
        Ok(Outcome::Declared { created: true })
    }

    pub(super) fn find_alternate(
        &self,
        namespace: &str,
        name: Option<&str>,
    ) -> Result<Option<ExchangeId>, Rejection> {
        name.map(|name| self.find_exchange(namespace, name))
            .transpose()
    }

    fn same_exchange(&self, id: ExchangeId, wanted: &ExchangeSettings) -> Answer {
        let there = self.exchange_settings(id);
        let settings = [
            ("kind", there.kind == wanted.kind),
            (
                "alternate_exchange",
                there.alternate_exchange == wanted.alternate_exchange,
            ),
        ];
        let differing = settings.into_iter().filter(|(_, is_same)| !is_same);
        let differs: alloc::vec::Vec<_> = differing.map(|(name, _)| name).collect();
        if !differs.is_empty() {
            return Err(Rejection::ExchangeExists { differs });
        }
        Ok(Outcome::Declared { created: false })
    }
}
