//! What the channels of a connection share. They all run in the connection's task, so no lock here is ever contended.

mod gauge;
mod login;
mod output;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use bytes::Bytes;
use ticketrail_broker::{Bound, CallKind, Caller, Holder, Holding};
use ticketrail_gateway::listen::Connection;
use ticketrail_gateway::metrics::OpenCall;
use ticketrail_gateway::{Admitted, Call, Gateway};
use ticketrail_proto::peer::OpenConnection;
use tokio::time::Instant;

pub(crate) use self::gauge::{Counted, Gauge, Neighbours, QuotaWaits};
pub(crate) use self::login::{Login, MECHANISMS};
pub(crate) use self::output::Output;
use crate::exception::{Code, Exception};
use crate::limits::{CALL_WAIT_MAX, REQUEST_OVERHEAD_BYTES};
use crate::topology::Topology;
use crate::wire::Method;
use crate::wire::method::ConnectionUpdateSecretOk;

/// An open connection, as its channels see it.
pub(crate) struct Shared {
    pub(crate) gateway: Arc<Gateway>,
    pub(crate) connection: Arc<Connection>,
    pub(crate) login: Login,
    pub(crate) caller: Caller,
    pub(crate) capabilities: Capabilities,
    pub(crate) topology: Topology,
    pub(crate) output: Arc<Output>,
    /// The bytes of requests that were read, and not passed to the broker yet.
    pub(crate) backlog: Gauge,
    /// The deliveries that the client has not settled.
    pub(crate) unsettled: Gauge,
    pub(crate) quota_waits: QuotaWaits,
    pub(crate) dismissed: AtomicBool,
}

/// What a client's library expects.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Capabilities {
    pub(crate) understands_cancel: bool,
    pub(crate) understands_blocked: bool,
    /// Celery raises its prefetch for each task that waits for its time. It sets `global` for that only if the server is RabbitMQ 3.
    pub(crate) qos_changes_running_consumers: bool,
}

impl Shared {
    /// Changes what the HTTP API shows of the connection.
    pub(crate) fn update_details(&self, change: impl FnOnce(&mut OpenConnection)) {
        if let Some(client) = &self.connection.client {
            client.update_details(change);
        }
    }

    /// Passes the gate with the connection's login.
    pub(crate) async fn admit(&self, method: &str, kind: CallKind) -> Result<Admitted, Exception> {
        let method = metric_name(method);
        let mut call = Call::new(&method, kind, self.login.credentials());
        call.namespace = self.topology.namespace();
        // Programs keep pools of idle channels, and a worker must be able to publish its result while the node stops.
        call.slot.take_if(|_| kind == CallKind::PublishStream);
        Ok(self.gateway.admit(&self.connection, &call).await?)
    }

    /// Serves `connection.update-secret`, which renews a JWT. Any password fits an anonymous login, so a new one does, too.
    pub(crate) async fn update_secret(&self, secret: Bytes) -> Result<(), Exception> {
        if self.caller.jwt_expiry().is_some() {
            let token = String::from_utf8_lossy(&secret);
            let deadline = Instant::now() + CALL_WAIT_MAX;
            let renewed = self.caller.renew(&token, deadline).await;
            renewed
                .map_err(|problem| Exception::from(problem).with_code(Code::ConnectionForced))?;
        } else if !self.caller.is_anonymous() {
            let text =
                "connection.update-secret renews only a JWT; connect again with the new secret";
            return Err(Exception::new(Code::NotImplemented, text));
        }
        let done = Method::ConnectionUpdateSecretOk(ConnectionUpdateSecretOk {});
        self.output.send(0, done);
        Ok(())
    }

    /// For whom the node's caps count what this connection holds.
    pub(crate) fn holder(&self) -> Holder<'_> {
        let (name, namespace) = (self.caller.name(), self.topology.namespace());
        Holder { name, namespace }
    }

    /// The memory for a message that may be kept for long: in a transaction, or read past while it waits for a quota.
    pub(crate) fn hold(&self, message_bytes: usize) -> Option<Holding> {
        let admission = self.gateway.admission();
        let bytes = message_bytes + REQUEST_OVERHEAD_BYTES;
        admission.hold(Bound::HeldBytes, self.holder(), bytes).ok()
    }

    /// Notes that the node ends the connection for a reason of its own, such as its stop or a revoked login.
    pub(crate) fn dismiss(&self) {
        self.dismissed.store(true, Ordering::Relaxed);
    }

    /// Whether the deliveries that are unsettled at the end are no failures of the client.
    pub(crate) fn is_dismissed(&self) -> bool {
        self.dismissed.load(Ordering::Relaxed) || self.gateway.stopping.is_refusing()
    }

    /// Whether a channel waits for the quota while another one holds deliveries.
    pub(crate) fn has_acks_behind_quota(&self) -> bool {
        self.quota_waits.is_any() && self.unsettled.get() > self.quota_waits.deliveries.get()
    }

    /// Counts a call as open until it is dropped.
    pub(crate) fn begin_call(&self, method: &str) -> OpenCall {
        let mut call = self.gateway.calls.begin(&metric_name(method));
        call.set_status(tonic::Code::Ok as usize, None);
        call
    }
}

/// Records that a call has failed.
pub(crate) fn count_failure(call: &mut OpenCall, exception: &Exception) {
    call.set_status(exception.reason.code() as usize, Some(exception.reason));
}

/// The name of a method in metrics and in the list of clients.
pub(crate) fn metric_name(method: &str) -> String {
    format!("amqp/{method}")
}
