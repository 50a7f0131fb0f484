//! A connection is one task. It takes its requests in order, and gives the broker as many at once as have arrived.
//!
//! It has no timeout for silence, since a pool may say nothing for hours. The gateway notices a dead machine by TCP.

mod batch;
mod blocking;
mod input;
mod link;
mod merge;
mod presence;
mod routing;
mod searching;
mod socket;
mod transaction;
mod visit;
mod work;

use std::collections::BTreeMap;
use std::sync::Arc;

use futures::future::BoxFuture;
use futures::{FutureExt, StreamExt};
use ticketrail_broker::WhenWoken;
use ticketrail_core::shard::ShardId;
use ticketrail_gateway::listen::{Accepted, Incoming, Opening, SlowReaders};
use ticketrail_gateway::{Gateway, Protocol, Route};
use ticketrail_proto::error::Reason;

use self::batch::{Batch, Pending};
use self::link::Link;
use self::presence::{Presence, Pulse};
use self::routing::Routed;
use self::socket::Socket;
use self::transaction::Transaction;
use self::visit::Visit;
use crate::commands::{COMMANDS, Change, Command, Control, Plan, hello_reply};
use crate::error::Error;
use crate::reply::Reply;
use crate::session::{RedisSettings, Session};
use crate::wire::Request;

/// Lists and streams, for programs that were written for Redis.
#[derive(Clone, Debug)]
pub struct Redis {
    settings: Arc<RedisSettings>,
    pulse: Arc<Pulse>,
}

impl Redis {
    /// The protocol with these settings.
    pub fn new(settings: RedisSettings) -> Self {
        Self {
            settings: Arc::new(settings),
            pulse: Arc::default(),
        }
    }
}

impl Protocol for Redis {
    fn opening(&self) -> Opening {
        Opening {
            always_logs_in: true,
            tls_scheme: "rediss",
            // Clients know these words as a reason to connect again.
            goodbye: |why| format!("-ERR max number of clients reached: {why}\r\n").into(),
            slow_readers: SlowReaders::OfOutput,
            ..Opening::new("redis")
        }
    }

    fn methods(&self) -> Vec<String> {
        COMMANDS.iter().map(|it| it.method.to_owned()).collect()
    }

    fn serve(&self, gateway: Arc<Gateway>, mut incoming: Incoming) -> BoxFuture<'static, ()> {
        let (redis, mut id) = (self.clone(), 0);
        let pulse = Arc::clone(&self.pulse);
        let accept = async move {
            while let Some(accepted) = incoming.next().await {
                id += 1;
                let connection = Connection::new(&redis, &gateway, accepted, id);
                gateway.streams.spawn(connection.serve().boxed());
            }
        };
        Box::pin(async move {
            tokio::select! {
                () = accept => {}
                () = pulse.run() => {}
            }
        })
    }
}

/// Its methods fail with an error for the current command. Only one without a text ends the connection.
struct Connection {
    socket: Socket,
    link: Link,
    session: Session,
    batch: Batch,
    transaction: Option<Transaction>,
    route: Routed,
    visits: BTreeMap<ShardId, Visit>,
}

impl Connection {
    fn new(redis: &Redis, gateway: &Arc<Gateway>, accepted: Accepted, id: u64) -> Self {
        let (connection, settings) = (accepted.connection(), &redis.settings);
        let presence = Presence::new(&redis.pulse);
        Self {
            link: Link::new(
                gateway,
                connection,
                settings.database(0),
                Arc::clone(&presence),
            ),
            session: Session::new(Arc::clone(settings), id, connection.from),
            socket: Socket::new(accepted, gateway, presence),
            batch: Batch::default(),
            transaction: None,
            route: Routed::NotYet,
            visits: BTreeMap::new(),
        }
    }

    async fn serve(mut self) {
        let stopping = self.link.gateway.stopping.clone();
        let mut ends = WhenWoken::new(stopping.ends());
        tokio::select! {
            biased;
            _ = self.take_all() => {}
            () = &mut ends => return,
        }
        tokio::select! {
            () = self.socket.close() => {}
            () = ends => {}
        }
    }

    async fn take_all(&mut self) -> Result<(), Error> {
        loop {
            if let Some((request, reservation)) = self.socket.input.next() {
                let found = Command::find(&request.words);
                let method = found.as_ref().map_or("", |command| command.method);
                let call = self.link.gateway.calls.begin(method);
                let pending = Pending::new(call, request.bytes, reservation);
                self.take(found, request, pending).await?;
            } else if !self.batch.is_empty() {
                self.flush().await?;
            } else if self.socket.input.needs_permission() {
                let admitted = match self.needs_route() {
                    true => self.route().boxed().await,
                    false => self.link.admit().await.map(drop),
                };
                self.socket.input.permit(admitted);
            } else {
                self.socket.wait_for_input().await?;
            }
        }
    }

    async fn take(
        &mut self,
        found: Result<&'static Command, Error>,
        Request { words, .. }: Request,
        mut pending: Pending,
    ) -> Result<(), Error> {
        if self.needs_route() {
            let command = found.as_ref().ok().copied();
            match self.pass_on(command, &words).boxed().await {
                Ok(false) => {}
                Ok(true) => {
                    pending.count(None);
                    return Ok(());
                }
                Err(error) => return self.answer(Err(error), pending).boxed().await,
            }
        }
        let checked = found
            .clone()
            .and_then(|it| it.check_arity(&words).map(|()| it));
        let command = match (checked, found) {
            (Ok(command), _) => command,
            (Err(error), Ok(Command { name: "exec", .. })) => {
                self.transaction = None;
                return self.answer(Err(transaction::aborted(error)), pending).await;
            }
            (Err(error), _) => return self.refuse(error, pending).await,
        };
        self.link.method = command.method;
        let mut plan = command.plan(&words, &self.session, self.transaction.is_some());
        drop(words);
        // A load balancer asks by `PING` whether to send clients here.
        if command.name == "ping"
            && let Err(problem) = self.link.gateway.admit_work(Route::Quorum)
        {
            plan = Err(problem.into());
        }
        if self.needs_route() && plan.as_ref().is_ok_and(routing::uses_database) {
            plan = match self.route().boxed().await {
                Err(error) if error.ends_connection() => return Err(error),
                routed => routed.and(plan),
            };
        }
        if pending.reservation.is_some() && matches!(plan, Ok(Plan::Wait(_) | Plan::After(..))) {
            plan = self.hold(&mut pending).and(plan);
        }
        let reply = match plan {
            Ok(Plan::Control(control)) => return self.control(control, pending).boxed().await,
            plan if self.transaction.is_some() => return self.queue(command, plan, pending).await,
            Ok(Plan::Step(step)) => return self.add(Ok(step), pending).await,
            Err(error) => return self.add(Err(error), pending).await,
            Ok(plan) => self.perform_alone(plan).boxed().await,
        };
        self.answer(reply, pending).await
    }

    /// Performs a command that must be finished before the next is looked at.
    async fn perform_alone(&mut self, mut plan: Plan) -> Result<Reply, Error> {
        loop {
            plan = match plan {
                Plan::After(first, then) => then(&mut self.ask(&first).await?)?,
                Plan::Step(step) => return self.perform(&step).await,
                Plan::Wait(wait) => return self.block(*wait).await,
                Plan::Search(search) => return self.search(search).await,
                Plan::Scan(scan) => return self.scan(scan).await,
                Plan::Flush(databases) => {
                    let own = self.flush_elsewhere(databases).boxed().await?;
                    return self.delete_all(own).await;
                }
                Plan::Change(change) => return self.change(*change).await,
                Plan::Control(_) => return Err(Error::WRONG_ANSWER),
            }
        }
    }

    async fn change(&mut self, mut change: Change) -> Result<Reply, Error> {
        self.flush().await?;
        // The names come first and need no login, so that operators see which program is refused.
        if change.rename(&mut self.session) {
            self.link.rename(&self.session.program());
        }
        if change.only_names() {
            return Ok(Reply::OK);
        }
        self.route.doubt();
        if change.login.is_some() || change.version.is_some() {
            self.visits.clear();
        }
        match change.login {
            Some(login) => self.link.log_in(login).await.map_err(wrong_password)?,
            None => drop(self.link.admit().await?),
        }
        if let Some(database) = change.database {
            self.select(database);
        }
        let Some(version) = change.version else {
            return Ok(Reply::OK);
        };
        self.session.version = version;
        Ok(hello_reply(&self.session))
    }

    fn select(&mut self, database: u8) {
        self.session.database = database;
        self.route.doubt();
        self.link.database = self.session.settings.database(database);
    }

    async fn control(&mut self, control: Control, pending: Pending) -> Result<(), Error> {
        self.flush().await?;
        let reply = match control {
            Control::Multi => self.begin().await,
            Control::Exec => return self.execute(pending).await,
            Control::Discard => self.discard(),
            Control::Reset => {
                let Session { id, address, .. } = self.session;
                self.session = Session::new(Arc::clone(&self.session.settings), id, address);
                (self.transaction, self.link.login) = (None, None);
                self.visits.clear();
                self.select(0);
                Ok(Reply::Status("RESET"))
            }
            Control::Quit => {
                self.answer(Ok(Reply::OK), pending).await?;
                return Err(Error::GONE);
            }
        };
        self.answer(reply, pending).await
    }
}

fn wrong_password(error: Error) -> Error {
    let sentence = error
        .text
        .as_ref()
        .and_then(|it| it.strip_prefix("NOAUTH "));
    match sentence {
        Some(sentence) if error.is(Reason::NotLoggedIn) => {
            Error::new("WRONGPASS", sentence, Reason::NotLoggedIn)
        }
        _ => error,
    }
}
