//! A client that has logged in. `destinations` creates and deletes the queues and bindings that it needs.

mod destinations;
mod login;

use std::collections::BTreeMap;
use std::sync::Arc;

use ticketrail_broker::limits::PROPERTY_BYTES_MAX;
use ticketrail_broker::{AuthorizedBroker, CallKind, Name, Namespace, Valid, Values};
use ticketrail_core::Right;
use ticketrail_core::version::FILTERS;
use ticketrail_gateway::runtime::patiently_for;
use ticketrail_gateway::sessions::ExclusiveQueues;
use ticketrail_gateway::{Admitted, Route};
use ticketrail_proto::error::{Problem, Reason};
use ticketrail_proto::v1;
use tokio::time::Instant;

pub(crate) use self::destinations::queue_settings;
pub use self::login::Connect;
use crate::destination::hashed_name;
use crate::limits::{BUSY_WAIT_MAX, CALL_WAIT_MAX, CHOSEN_ID_BYTES_MAX};
use crate::port::Port;
use crate::refusal::{Refusal, RefusalKind};

/// Says which connection an exclusive queue belongs to, as a hash of its user and its id.
const CONNECTION_LABEL: &str = "tr.jms.connection";
/// Says what an exclusive queue stands for.
const PURPOSE_LABEL: &str = "tr.jms.for";

/// A client that has logged in.
pub struct Link {
    /// Where it has arrived.
    pub port: Port,
    pub(crate) client: Connect,
    pub(crate) broker: AuthorizedBroker,
    /// The queues of its temporary destinations.
    pub(crate) temporary: ExclusiveQueues,
    /// The empty queue that keeps other connections from its client id.
    lock: ExclusiveQueues,
}

impl Link {
    pub(crate) async fn open(port: Port, client: Connect) -> Result<Self, Refusal> {
        if let Some(listed) = &port.connection.client {
            let name = match Connect::is_made_up(&client.client_id) {
                true => "",
                false => &client.client_id,
            };
            listed.rename(format!("{name} {}", client.program).trim());
        }
        check_id("client id", client.client_id.as_bytes())?;
        let broker = authenticate(&port, &client).await?;
        let port = port.for_caller(broker.caller());
        let namespace = Namespace::new(&port.namespace)?;
        patiently(|deadline| broker.enter_namespace(namespace, deadline)).await?;
        if !broker.is_upgraded_to(FILTERS) {
            return Err(Problem::being_upgraded("a client of ActiveMQ").into());
        }
        let queues =
            || ExclusiveQueues::new(Arc::clone(&port.gateway), port.connection.client_info());
        let (temporary, lock) = (queues(), queues());
        let link = Self {
            port,
            client,
            broker,
            temporary,
            lock,
        };
        let id = &link.client.client_id;
        if !id.is_empty()
            && !link.client.shares_client_id
            && !link.own(&link.lock, &link.lock_purpose()).await?
        {
            let text = format!(
                "client `{id}` is already connected; give each connection its own client id"
            );
            return Err(Refusal::new(RefusalKind::ClientId, text));
        }
        Ok(link)
    }

    /// Passes the gate with the connection's login.
    pub(crate) async fn admit(&self, method: &str, kind: CallKind) -> Result<Admitted, Problem> {
        self.port
            .admit(self.client.credentials(), method, kind)
            .await
    }

    /// The values that a protocol keeps for `owner`, and for those who have `right` on the queue or exchange `of`.
    ///
    /// # Errors
    /// The client lacks that, or its login has ended.
    pub async fn values(&self, of: &str, right: Right, owner: &str) -> Result<Values, Refusal> {
        let broker = self.admit("other", CallKind::Read).await?.broker;
        Ok(broker.values(self.name(of)?, right, owner).await?)
    }

    pub(crate) fn namespace(&self) -> &str {
        &self.port.namespace
    }

    /// What marks the messages that this connection sends to topics, for `noLocal`.
    pub(crate) fn sender_id(&self) -> &str {
        match self.client.client_id.len() {
            1..=PROPERTY_BYTES_MAX => &self.client.client_id,
            _ => &self.client.connection_id,
        }
    }

    pub(crate) fn name<'a>(&'a self, queue: &'a str) -> Result<Name<'a>, Refusal> {
        let name = Name::new(self.namespace(), queue, "destination");
        name.map_err(|problem| Refusal::from(problem).with_kind(RefusalKind::Destination))
    }

    /// Resolves when the client has lost its login, its client id or a temporary destination. Must be polled while it is connected.
    pub(crate) async fn lost(self: Arc<Self>) -> Refusal {
        let lost = |what: &str, problem: Problem| {
            let text = format!("this connection has lost {what}: {}", problem.message());
            Refusal::from(Problem::new(problem.reason(), text))
        };
        tokio::select! {
            problem = self.broker.caller().shut_out() => problem.into(),
            problem = self.lock.ended() => lost("its client id", problem),
            problem = self.temporary.lost() => lost("a temporary destination", problem),
        }
    }

    /// The queue that exists while a connection has this client id.
    pub fn lock_queue(&self) -> String {
        hashed_name(&self.lock_purpose())
    }

    fn lock_purpose(&self) -> String {
        format!("client id {}", self.client.client_id)
    }

    pub(crate) async fn close(&self) {
        tokio::join!(self.temporary.close(), self.lock.close());
    }

    /// Creates the exclusive queue for a purpose. Returns `false` if another connection has it. A client with `failover:` takes it from its
    /// earlier connection, whose node may not have noticed the end of that.
    async fn own(&self, queues: &ExclusiveQueues, purpose: &str) -> Result<bool, Refusal> {
        let (broker, namespace, name) = (&self.broker, self.namespace(), hashed_name(purpose));
        let connection = hashed_name(&format!(
            "{}\n{}",
            broker.caller().name(),
            self.client.connection_id
        ));
        let labels = [(CONNECTION_LABEL, &*connection), (PURPOSE_LABEL, purpose)];
        let labels = BTreeMap::from(labels.map(|(key, text)| (key.to_owned(), text.to_owned())));
        let settings = queue_settings(v1::RejectPolicy::Park);
        let declaration = (
            Valid::queue_settings(Some(&settings))?,
            Valid::labels(&labels, "name")?,
        );
        if queues
            .create(broker, namespace, &name, declaration.clone())
            .await?
        {
            return Ok(true);
        }
        let queue = self.name(&name)?;
        let is_earlier =
            |labels: &BTreeMap<_, _>| labels.get(CONNECTION_LABEL) == Some(&connection);
        match patiently(|deadline| broker.find_queue(queue, deadline)).await? {
            Some(found) if found.owner.is_some_and(|owner| queues.contains(owner)) => {
                return Ok(true);
            }
            Some(found) if is_earlier(&found.labels) => self.delete_queue(&name, false).await?,
            _ => drop(
                queues
                    .find_after_dead_owner(broker, (namespace, &name))
                    .await?,
            ),
        }
        Ok(queues.create(broker, namespace, &name, declaration).await?)
    }
}

pub(crate) async fn authenticate(
    port: &Port,
    client: &Connect,
) -> Result<AuthorizedBroker, Refusal> {
    // A client should try another node rather than wait for one that is cut off.
    port.gateway.admit_work(Route::Quorum)?;
    let admitting = |_| port.admit(client.credentials(), "connect", CallKind::Read);
    Ok(patiently_for(BUSY_WAIT_MAX, admitting).await?.broker)
}

/// Bounds an id that the connection keeps.
pub(crate) fn check_id(what: &str, id: &[u8]) -> Result<(), Refusal> {
    match id.len() <= CHOSEN_ID_BYTES_MAX {
        true => Ok(()),
        false => Err(Refusal::other(format!(
            "a {what} may have {CHOSEN_ID_BYTES_MAX} bytes"
        ))),
    }
}

/// Makes a call that may take effect twice. It is repeated while there is no leader or no capacity, and when its outcome is unknown.
///
/// # Errors
/// Any other of the call, or the last of these after a while.
pub async fn patiently<T, F>(mut call: impl FnMut(Instant) -> F) -> Result<T, Problem>
where
    F: Future<Output = Result<T, Problem>>,
{
    let repeatable = |problem: Problem| match problem.reason() {
        Reason::OutcomeUnknown => Problem::new(Reason::NoLeader, problem.message()),
        _ => problem,
    };
    let call = |deadline| futures::TryFutureExt::map_err(call(deadline), repeatable);
    patiently_for(CALL_WAIT_MAX, call).await
}
