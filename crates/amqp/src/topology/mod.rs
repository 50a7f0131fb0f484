//! The methods of the classes `queue` and `exchange`, and the lookups that come before publishing and consuming.
//!
//! A declaration first looks for its subject and compares, and creates only what is missing. Start at `queues`.

mod arguments;
mod bindings;
mod exchanges;
mod queues;

use std::sync::Arc;

use futures::TryFutureExt;
use ticketrail_broker::{AuthorizedBroker, ClientInfo, Name, Namespace};
use ticketrail_core::Right;
use ticketrail_gateway::Gateway;
use ticketrail_gateway::sessions::ExclusiveQueues;
use ticketrail_proto::error::{Problem, Reason};
use ticketrail_rabbitmq::{Inequivalent, namespace_of, virtual_host_of};
use tokio::time::Instant;

pub(crate) use self::arguments::json as argument_json;
pub(crate) use self::bindings::Binding;
pub(crate) use self::queues::{DIRECT_REPLY_TO, QueueInfo, queue_name};
use crate::exception::{Code, Exception, patiently};
use crate::wire::Method;
use crate::wire::method::{
    ExchangeBindOk, ExchangeDeclareOk, ExchangeDeleteOk, ExchangeUnbindOk, QueueBindOk,
    QueueUnbindOk,
};

/// The virtual host of one connection, with the exclusive queues that the connection has there.
pub(crate) struct Topology {
    namespace: String,
    pub(crate) exclusive: ExclusiveQueues,
}

impl Topology {
    /// Enters a virtual host.
    pub(crate) async fn open(
        gateway: Arc<Gateway>,
        broker: &AuthorizedBroker,
        virtual_host: &str,
        client: ClientInfo,
    ) -> Result<Self, Exception> {
        let name = namespace_of(virtual_host);
        let refused = |problem| refusal_to_open(virtual_host, problem);
        let namespace = Namespace::required(name, "virtual host").map_err(refused)?;
        patiently(|deadline| broker.enter_namespace(namespace, deadline))
            .await
            .map_err(refused)?;
        Ok(Self {
            namespace: name.to_owned(),
            exclusive: ExclusiveQueues::new(gateway, client),
        })
    }

    pub(crate) fn namespace(&self) -> &str {
        &self.namespace
    }

    pub(crate) fn gateway(&self) -> &Arc<Gateway> {
        &self.exclusive.gateway
    }

    /// What the lists of workers show of the connection.
    pub(crate) fn client(&self) -> ClientInfo {
        self.exclusive.client.clone()
    }

    /// Serves a request, and returns its answer unless the client wants none. `last_queue` is the queue that the channel declared last.
    pub(crate) async fn handle(
        &self,
        broker: &AuthorizedBroker,
        method: &Method,
        last_queue: &mut String,
    ) -> Result<Option<Method>, Exception> {
        let (answer, no_wait) = match method {
            Method::QueueDeclare(m) => {
                let declared = self.declare_queue(broker, m).await?;
                declared.queue.text()?.clone_into(last_queue);
                (Method::QueueDeclareOk(declared), m.no_wait)
            }
            Method::QueuePurge(m) => {
                let purged = self.purge_queue(broker, queue_name(&m.queue, last_queue)?);
                (Method::QueuePurgeOk(purged.await?), m.no_wait)
            }
            Method::QueueDelete(m) => {
                let deleted = self.delete_queue(broker, queue_name(&m.queue, last_queue)?, m);
                (Method::QueueDeleteOk(deleted.await?), m.no_wait)
            }
            Method::QueueBind(m) => {
                let binding = Binding::of_queue(&m.exchange, &m.queue, &m.routing_key, last_queue)?;
                self.bind(broker, binding, &m.arguments).await?;
                (Method::QueueBindOk(QueueBindOk {}), m.no_wait)
            }
            Method::QueueUnbind(m) => {
                let binding = Binding::of_queue(&m.exchange, &m.queue, &m.routing_key, last_queue)?;
                self.unbind(broker, binding, &m.arguments).await?;
                (Method::QueueUnbindOk(QueueUnbindOk {}), false)
            }
            Method::ExchangeDeclare(m) => {
                self.declare_exchange(broker, m).await?;
                (Method::ExchangeDeclareOk(ExchangeDeclareOk {}), m.no_wait)
            }
            Method::ExchangeDelete(m) => {
                self.delete_exchange(broker, m).await?;
                (Method::ExchangeDeleteOk(ExchangeDeleteOk {}), m.no_wait)
            }
            Method::ExchangeBind(m) => {
                let binding = Binding::of_exchange(&m.source, &m.destination, &m.routing_key)?;
                self.bind(broker, binding, &m.arguments).await?;
                (Method::ExchangeBindOk(ExchangeBindOk {}), m.no_wait)
            }
            Method::ExchangeUnbind(m) => {
                let binding = Binding::of_exchange(&m.source, &m.destination, &m.routing_key)?;
                self.unbind(broker, binding, &m.arguments).await?;
                (Method::ExchangeUnbindOk(ExchangeUnbindOk {}), m.no_wait)
            }
            other => {
                let text = format!("only a server may send {}", other.name());
                return Err(Exception::new(Code::CommandInvalid, text));
            }
        };
        Ok((!no_wait).then_some(answer))
    }

    /// Resolves if the connection loses an exclusive queue that was not deleted. Must be polled while the connection is open. Cancel safe.
    pub(crate) async fn lost(&self) -> Exception {
        let problem = self.exclusive.lost().await;
        let text = format!(
            "an exclusive queue of this connection has ended; connect and declare it again. The cause: {}",
            problem.message()
        );
        Exception::from(Problem::new(problem.reason(), text)).with_code(Code::ConnectionForced)
    }

    /// Deletes the exclusive queues. Dropping does so, too, but does not wait.
    pub(crate) async fn close(&self) {
        self.exclusive.close().await;
    }

    /// Leaves a wrong name to the lookup that follows, which says what kind of name it is.
    async fn require_any_right(
        &self,
        broker: &AuthorizedBroker,
        name: &str,
        needs: Right,
    ) -> Result<(), Problem> {
        match Name::new(&self.namespace, name, "name") {
            Ok(name) => broker.require_any_right(name, needs).await,
            Err(_) => Ok(()),
        }
    }

    /// Names a queue or an exchange in RabbitMQ's words, which some clients parse.
    fn subject(&self, kind: &str, name: &str) -> String {
        format!(
            "{kind} '{name}' in vhost '{}'",
            virtual_host_of(&self.namespace)
        )
    }

    fn not_found(&self, reason: Reason, kind: &str, name: &str) -> Exception {
        Problem::new(reason, format!("no {}", self.subject(kind, name))).into()
    }

    fn inequivalent(&self, difference: &Inequivalent, kind: &str, name: &str) -> Exception {
        Problem::new(
            Reason::AlreadyExists,
            difference.sentence(&self.subject(kind, name)),
        )
        .into()
    }
}

fn refusal_to_open(virtual_host: &str, problem: Problem) -> Exception {
    let mut exception = Exception::from(problem);
    exception.text = match exception.code {
        Code::NotFound => {
            format!("vhost {virtual_host} not found; create it with `ticketrail namespace create`")
        }
        _ if exception.closes_connection() => return exception,
        _ => format!(
            "access to vhost '{virtual_host}' refused: {}",
            exception.text
        ),
    };
    exception.with_code(Code::NotAllowed)
}

fn check_unreserved(kind: &str, name: &str) -> Result<(), Exception> {
    if name.starts_with("amq.") {
        let text = format!("{kind} name '{name}' contains reserved prefix 'amq.*'");
        return Err(Exception::new(Code::AccessRefused, text));
    }
    Ok(())
}

/// Like [`patiently`], for a call that may take effect twice: it is also repeated when its outcome is unknown.
async fn idempotently<T, F>(mut call: impl FnMut(Instant) -> F) -> Result<T, Problem>
where
    F: Future<Output = Result<T, Problem>>,
{
    let repeatable = |problem: Problem| match problem.reason() {
        Reason::OutcomeUnknown => Problem::new(Reason::NoLeader, problem.message()),
        _ => problem,
    };
    patiently(|deadline| call(deadline).map_err(repeatable)).await
}

/// Turns the error for a missing queue, exchange or binding into `None`.
pub(crate) fn unless_missing<T>(result: Result<T, Problem>) -> Result<Option<T>, Problem> {
    result.map(Some).or_else(|problem| match problem.reason() {
        Reason::QueueNotFound | Reason::ExchangeNotFound | Reason::BindingNotFound => Ok(None),
        _ => Err(problem),
    })
}
