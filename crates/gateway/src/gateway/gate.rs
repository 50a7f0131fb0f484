//! Admission: the checks that every call of every protocol must pass.

use std::sync::atomic::Ordering;

use futures::FutureExt;
use futures::future::BoxFuture;
use ticketrail_broker::{
    AuthorizedBroker, Bound, CallKind, Caller, Credentials, Holder, Holding, Resource,
    ScramChallenge,
};
use ticketrail_core::{Right, SecretId};
use ticketrail_proto::error::Problem;
use tokio::time::{Instant, timeout};

use super::Gateway;
use crate::access::{Need, Presented};
use crate::clients::PlainCall;
use crate::limits;
use crate::listen::Connection;
use crate::tls::{self, Party, Protection};

/// A call, as its protocol describes it to [`Gateway::admit`].
#[derive(Clone, Copy)]
pub struct Call<'a> {
    /// The name of its method.
    pub method: &'a str,
    /// The kind of operation that the call performs.
    pub kind: CallKind,
    /// Whether the list of clients shows its client as a publisher.
    pub publishes: bool,
    /// Its credentials.
    pub presented: Presented<'a>,
    /// The access that the caller must have.
    pub need: Need,
    /// Whether the call needs only this node, a quorum, or the leader.
    pub route: Route,
    /// For a long-lived call, the limit that it counts against: publish streams, consumers or long polls.
    pub slot: Option<Bound>,
    /// The namespace for which that slot counts; empty for the default one.
    pub namespace: &'a str,
    /// The deadline for authenticating the call.
    pub deadline: Instant,
}

/// The nodes that a call needs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Route {
    /// Only this node.
    Local,
    /// A quorum. This node forwards to the leader.
    Quorum,
    /// A quorum, and this node must be the leader.
    Leader,
}

/// A call that has passed the gate.
pub struct Admitted {
    /// The broker, for the user of the call.
    pub broker: AuthorizedBroker,
    /// The slot that the call asked for. Keep it while the call is open.
    pub slot: Option<Holding>,
}

impl<'a> Call<'a> {
    /// An ordinary call of this kind: it needs a quorum, the broker checks its rights, and it has the default deadline.
    pub fn new(method: &'a str, kind: CallKind, credentials: Credentials<'a>) -> Self {
        Self {
            method,
            kind,
            publishes: matches!(kind, CallKind::Publish | CallKind::PublishStream),
            presented: Presented::Credentials(credentials),
            need: Need::Rights,
            route: Route::Quorum,
            slot: match kind {
                CallKind::PublishStream => Some(Bound::PublishStreams),
                CallKind::Consume => Some(Bound::Consumers),
                CallKind::Receive => Some(Bound::LongPolls),
                _ => None,
            },
            namespace: "",
            deadline: Instant::now() + limits::DEADLINE_DEFAULT,
        }
    }
}

impl Gateway {
    /// Records a call in the list of clients, authenticates it, and decides whether it may begin.
    ///
    /// # Errors
    /// In this order: TLS is required; this node has not caught up on the users; the login fails or lacks the required access; publishes are
    /// blocked; the errors of [`Self::admit_work`] and [`Self::slot`].
    pub async fn admit(
        &self,
        connection: &Connection,
        call: &Call<'_>,
    ) -> Result<Admitted, Problem> {
        self.record_and_check_tls(connection, call)?;
        let caller = match self.known_caller(connection, call) {
            Some(caller) => caller,
            None => self.log_in_boxed(connection, call).await?,
        };
        self.admit_caller(&caller, call)
    }

    /// Like [`Self::admit`], without waiting. `None`, with nothing recorded, means that the call needs a login: pass it to `admit`.
    pub fn try_admit(
        &self,
        connection: &Connection,
        call: &Call<'_>,
    ) -> Option<Result<Admitted, Problem>> {
        let caller = self.known_caller(connection, call)?;
        let checked = self.record_and_check_tls(connection, call);
        Some(checked.and_then(|()| self.admit_caller(&caller, call)))
    }

    /// The secret with which a request of this access key must be signed; `None` if this node has no signing key. The protocol checks the
    /// signature, and presents the result as [`Credentials::AccessKey`]. [`Self::admit`] then decides whether the key is valid.
    pub fn secret_access_key(&self, id: SecretId) -> Option<String> {
        self.broker.secret_access_key(id)
    }

    /// See [`ticketrail_broker::Broker::is_token`].
    pub fn is_token(&self, text: &str) -> bool {
        self.broker.is_token(text)
    }

    /// Begins a SCRAM login. The protocol presents the client's answer as [`Credentials::Scram`].
    ///
    /// # Errors
    /// TLS is required; this node has not caught up on the users.
    pub async fn scram_challenge(
        &self,
        connection: &Connection,
        call: &Call<'_>,
        user: &str,
    ) -> Result<ScramChallenge, Problem> {
        self.record_and_check_tls(connection, call)?;
        self.learn_users(call.deadline).await?;
        let mut challenge = self.broker.scram_challenge(user);
        connection.relaying.agree_on_nonce(&mut challenge.nonce);
        Ok(challenge)
    }

    fn admit_caller(&self, caller: &Caller, call: &Call<'_>) -> Result<Admitted, Problem> {
        self.broker.admission().check_call(call.kind)?;
        self.admit_work(call.route)?;
        let broker = self.broker.authorized_for(caller);
        let slot = match call.slot {
            Some(bound) => Some(self.slot(bound, broker.holder(call.namespace))?),
            None => None,
        };
        Ok(Admitted { broker, slot })
    }

    /// A step of [`Self::admit`]. A protocol that admits a call before reading its request calls this once it knows the route.
    ///
    /// # Errors
    /// In this order: the quorum is lost; this node must lead and does not.
    pub fn admit_work(&self, route: Route) -> Result<(), Problem> {
        if route != Route::Local {
            self.check_quorum()?;
        }
        if route == Route::Leader && !self.broker.leadership().borrow().is_leader {
            return Err(Problem::not_leader(self.leader_elsewhere().as_deref()));
        }
        Ok(())
    }

    /// The last step of [`Self::admit`], likewise: takes the slot of a long-lived call.
    ///
    /// # Errors
    /// In this order: the node is stopping; no slot is free for this holder.
    pub fn slot(&self, bound: Bound, holder: Holder<'_>) -> Result<Holding, Problem> {
        self.check_serving()?;
        self.broker.admission().hold(bound, holder, 1)
    }

    /// The broker with the permissions of a caller that has passed the gate, for a look at this node's state that cannot wait.
    #[must_use]
    pub fn broker_for(&self, caller: &Caller) -> AuthorizedBroker {
        self.broker.authorized_for(caller)
    }

    fn record_and_check_tls(
        &self,
        connection: &Connection,
        call: &Call<'_>,
    ) -> Result<(), Problem> {
        let is_exposed = connection.protection == Protection::Exposed;
        let is_refused = is_exposed && self.encryption.refuses_plain(Party::Client);
        if let Some(client) = &connection.client {
            client.calls(call.publishes);
            if is_exposed {
                let method = call.method;
                self.clients
                    .calls_plain(client, PlainCall { method, is_refused });
            }
        }
        match is_refused {
            true => Err(tls::required_of_client(
                connection.login.source().tls_scheme(),
            )),
            false => Ok(()),
        }
    }

    /// The fast path, which nearly every call takes: returns the connection's cached caller, if it has the access that the call requires.
    fn known_caller(&self, connection: &Connection, call: &Call<'_>) -> Option<Caller> {
        let caller = connection.login.remembered(call.presented)?;
        let passes = match call.need {
            Need::NoRight => true,
            Need::Status | Need::Rights => caller.is_let_in(),
            // Leave these rare calls to the slow path, which records when `anonymous` makes them.
            Need::AdminOrNode | Need::Here(_) | Need::Cluster(_) => false,
        };
        let is_early = connection.relaying.is_early.load(Ordering::Relaxed);
        (passes && !is_early && self.broker.has_fresh_users()).then_some(caller)
    }

    /// `log_in`, boxed. Boxing keeps the future of every call small, and keeps each protocol crate from compiling the login again.
    #[inline(never)]
    fn log_in_boxed<'a>(
        &'a self,
        connection: &'a Connection,
        call: &'a Call<'a>,
    ) -> BoxFuture<'a, Result<Caller, Problem>> {
        self.log_in(connection, call).boxed()
    }

    /// The slow path, which may wait for a password hash or for the leader.
    async fn log_in(&self, connection: &Connection, call: &Call<'_>) -> Result<Caller, Problem> {
        let (need, deadline) = (call.need, call.deadline);
        let login = &connection.login;
        let is_no_user = login.source().is_admin_socket() || login.node(call.presented).is_some();
        if !need.is_about_this_node() && !is_no_user {
            self.learn_users(deadline).await?;
            self.close_if_early(connection)?;
        }
        // A client without a name may still tell one after its login.
        let program = connection.client.as_ref().map(|client| client.program());
        if let Some(program) = program.filter(|program| !program.is_empty()) {
            login.source().introduce(&program);
        }
        let caller = login.caller(&self.broker, call.presented, deadline).await;
        let caller = caller.inspect_err(|it| connection.relaying.note_failed_login(it))?;
        if let Some(client) = &connection.client {
            client.logged_in(caller.name());
        }
        match need {
            Need::NoRight => {}
            Need::AdminOrNode if caller.node().is_some() => {}
            Need::Rights if caller.node().is_some() => {
                caller.check(Right::Watch, Resource::default())?
            }
            Need::Status | Need::Rights => match timeout(
                deadline.duration_since(Instant::now()) / 2,
                caller.require_login(),
            )
            .await
            {
                Ok(verdict) => verdict?,
                // The leader did not answer in time. Check the login locally, so that the client still learns if it must log in.
                Err(_) if self.broker.knows_users() => caller.check_login()?,
                Err(_) => return Err(Problem::no_leader(limits::RETRY_AFTER)),
            },
            Need::AdminOrNode => caller.require_admin().await?,
            Need::Here(right) | Need::Cluster(right) => {
                caller.require(right, Resource::CLUSTER).await?
            }
        }
        Ok(caller)
    }

    /// Waits until this node has caught up on the users. Fails if the node has no quorum or stops.
    async fn learn_users(&self, deadline: Instant) -> Result<(), Problem> {
        if self.broker.has_fresh_users() {
            return Ok(());
        }
        self.check_quorum()?;
        tokio::select! {
            biased;
            learned = self.broker.learn_users(deadline) => learned,
            () = self.quorum_loss.begins_anew() => {
                Err(self.with_other_nodes(Problem::no_leader(limits::RETRY_AFTER)))
            }
            () = self.stopping.refuses() => Err(self.shutting_down()),
        }
    }
}
