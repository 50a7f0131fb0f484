//! `CreateExchange`.

use alloc::string::String;

use super::{Answer, check, check_name};
use crate::command::CreateExchange;
use crate::data::cap::Cap;
use crate::data::exchange::ExchangeSettings;
use crate::data::id::ExchangeId;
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
        self.find_namespace(namespace)?;
        if let Some(there) = self.exchange(namespace, exchange) {
            return same_exchange(&there.settings(), settings);
        }
        let wanted = settings.alternate_exchange.as_deref();
        let (alternate, alternate_name) =
            self.find_alternate(namespace, wanted, settings.rabbitmq_rules)?;
        self.check_share(Cap::Exchanges, namespace, 1)?;
        self.check_route_quota(namespace)?;
        let id = self.next_exchange;
        self.next_exchange = ExchangeId(id.0.saturating_add(1));
        let row = ExchangeRow {
            namespace: namespace.clone(),
            name: exchange.clone(),
            kind: settings.kind,
            alternate,
            alternate_name,
            auto_delete: settings.auto_delete,
            rabbitmq_rules: settings.rabbitmq_rules,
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

    /// Checks an alternate exchange. Returns what the row stores: its id, or its name under `rabbitmq_rules`.
    pub(super) fn find_alternate(
        &self,
        namespace: &str,
        name: Option<&str>,
        rabbitmq_rules: bool,
    ) -> Result<(Option<ExchangeId>, Option<String>), Rejection> {
        let field = "alternate_exchange";
        let Some(name) = name else {
            return Ok((None, None));
        };
        if rabbitmq_rules {
            check_name(field, name)?;
            return Ok((None, Some(name.into())));
        }
        let id = self.find_exchange(namespace, name)?;
        let stays = self
            .exchanges
            .get(&id)
            .is_some_and(|to| !to.row.auto_delete);
        check(stays, field, "not be an exchange with auto_delete")?;
        Ok((Some(id), None))
    }
}

fn same_exchange(there: &ExchangeSettings, wanted: &ExchangeSettings) -> Answer {
    let differs = there.differences(wanted);
    if !differs.is_empty() {
        return Err(Rejection::ExchangeExists { differs });
    }
    Ok(Outcome::Declared { created: false })
}
