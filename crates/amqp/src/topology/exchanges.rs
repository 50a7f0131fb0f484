//! Declares, finds and deletes exchanges. The built-in ones, such as `amq.topic`, are created when a client first names them.

use ticketrail_broker::{AuthorizedBroker, Name, Valid};
use ticketrail_core::Right;
use ticketrail_proto::error::Reason;
use ticketrail_proto::v1;
use ticketrail_rabbitmq::Exchange;

use super::arguments::{arguments, note_ignored};
use super::{Topology, check_unreserved, idempotently, unless_missing};
use crate::exception::{Code, Exception, patiently};
use crate::wire::ShortString;
use crate::wire::method::{ExchangeDeclare, ExchangeDelete};

const EXCHANGE: &str = "exchange";

impl Topology {
    /// Checks that the exchange of a publish exists and is not internal. Asks the leader only if this node does not know it.
    pub(crate) async fn check_exchange(
        &self,
        broker: &AuthorizedBroker,
        name: &str,
    ) -> Result<(), Exception> {
        let found = match broker.known_exchange(Name::new(&self.namespace, name, EXCHANGE)?) {
            Ok(found) => found,
            Err(_) => Box::pin(self.existing_exchange(broker, name, Right::Publish)).await?,
        };
        if Exchange::is_internal(&found.labels) {
            let text = format!(
                "cannot publish to internal {}",
                self.subject(EXCHANGE, name)
            );
            return Err(Exception::new(Code::AccessRefused, text));
        }
        Ok(())
    }

    pub(super) async fn declare_exchange(
        &self,
        broker: &AuthorizedBroker,
        request: &ExchangeDeclare,
    ) -> Result<(), Exception> {
        let name = exchange_name(&request.exchange)?;
        if request.passive {
            let found = self.existing_exchange(broker, name, Right::Watch);
            return found.await.map(drop);
        }
        let wanted = Exchange {
            kind: request.kind.text()?.to_owned(),
            durable: request.durable,
            auto_delete: request.auto_delete,
            internal: request.internal,
            arguments: arguments(&request.arguments),
        };
        note_ignored("exchange.declare", &wanted.translate()?.ignored);
        // Another round is needed only if somebody else creates the exchange in between.
        loop {
            if let Some(found) = self.find_exchange(broker, name).await? {
                let fits = wanted.check_fits(&found.settings.unwrap_or_default(), &found.labels);
                return fits.map_err(|difference| self.inequivalent(&difference, EXCHANGE, name));
            }
            check_unreserved(EXCHANGE, name)?;
            if self.create_exchange(broker, name, &wanted).await? {
                return Ok(());
            }
        }
    }

    pub(super) async fn delete_exchange(
        &self,
        broker: &AuthorizedBroker,
        request: &ExchangeDelete,
    ) -> Result<(), Exception> {
        let name = exchange_name(&request.exchange)?;
        check_unreserved(EXCHANGE, name)?;
        let exchange = Name::new(&self.namespace, name, EXCHANGE)?;
        let deleted = patiently(|deadline| {
            broker.delete_exchange_with(exchange, !request.if_unused, true, deadline)
        });
        unless_missing(deleted.await).map(drop).map_err(|problem| {
            let mut exception = Exception::from(problem);
            if exception.reason == Reason::ExchangeInUse && request.if_unused {
                exception.text = format!("{} in use", self.subject(EXCHANGE, name));
            }
            exception
        })
    }

    pub(super) async fn existing_exchange(
        &self,
        broker: &AuthorizedBroker,
        name: &str,
        needs: Right,
    ) -> Result<v1::Exchange, Exception> {
        self.require_any_right(broker, name, needs).await?;
        let found = self.find_exchange(broker, name).await?;
        found.ok_or_else(|| self.not_found(Reason::ExchangeNotFound, EXCHANGE, name))
    }

    async fn find_exchange(
        &self,
        broker: &AuthorizedBroker,
        name: &str,
    ) -> Result<Option<v1::Exchange>, Exception> {
        let exchange = Name::new(&self.namespace, name, EXCHANGE)?;
        let found =
            unless_missing(patiently(|deadline| broker.exchange(exchange, deadline)).await)?;
        if found.is_none()
            && let Some(built_in) = Exchange::built_in(name)
        {
            self.create_exchange(broker, name, &built_in).await?;
            return Ok(Some(broker.known_exchange(exchange)?));
        }
        Ok(found)
    }

    /// Returns whether the exchange is new.
    async fn create_exchange(
        &self,
        broker: &AuthorizedBroker,
        name: &str,
        wanted: &Exchange,
    ) -> Result<bool, Exception> {
        let (exchange, translation) =
            (Name::to_create(&self.namespace, name)?, wanted.translate()?);
        let settings = Valid::exchange_settings(Some(&translation.settings))?;
        let labels = Valid::labels(&translation.labels, "arguments")?;
        let is_built_in = Exchange::built_in(name).as_ref() == Some(wanted);
        Ok(idempotently(|deadline| {
            broker.declare_exchange(
                exchange,
                settings.clone(),
                labels.clone(),
                is_built_in,
                deadline,
            )
        })
        .await?)
    }
}

/// The name of an exchange other than the default one, which only takes publishes.
pub(super) fn exchange_name(given: &ShortString) -> Result<&str, Exception> {
    match given.text()? {
        "" => Err(Exception::new(
            Code::AccessRefused,
            "operation not permitted on the default exchange",
        )),
        name => Ok(name),
    }
}
