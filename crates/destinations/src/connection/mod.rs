//! A connection is one task. It serves its requests in order, and meanwhile reads, writes, and lets its subscriptions work.
//!
//! Start at `requests`. Sends that have arrived together are stored together (`sends`), and acks are committed in the background.

mod announcements;
mod input;
mod requests;
mod sends;
mod socket;

use std::future::poll_fn;
use std::pin::pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use futures::future::{BoxFuture, Either, pending, select};
use futures::{FutureExt, StreamExt};
use ticketrail_broker::WhenWoken;
use ticketrail_gateway::listen::{Accepted, Dismissal, Incoming, Opening, SlowReaders};
use ticketrail_gateway::metrics::KnownMethod;
use ticketrail_gateway::{Gateway, Protocol};
use ticketrail_proto::error::{Problem, Reason};
use tokio::time::{Instant, sleep, sleep_until, timeout};

use self::input::End;
use self::socket::Socket;
use crate::codec::{Action, Seen, Wire};
use crate::consuming::Subscriptions;
use crate::limits::CALL_WAIT_MAX;
use crate::link::Link;
use crate::port::Port;
use crate::publishing::Transactions;
use crate::refusal::Refusal;

/// One of ActiveMQ's protocols on a port.
#[derive(Clone, Debug)]
pub struct ActiveMq {
    wire: Wire,
    namespace: Arc<str>,
}

impl ActiveMq {
    /// Serves the destinations of a namespace, or of a user's home.
    #[must_use]
    pub fn new(wire: Wire, namespace: &str) -> Self {
        let namespace = namespace.into();
        Self { wire, namespace }
    }
}

impl Protocol for ActiveMq {
    fn opening(&self) -> Opening {
        Opening {
            always_logs_in: true,
            tls_scheme: self.wire.tls_scheme,
            greeting_bytes: 1,
            goodbye: self.wire.turn_away,
            slow_readers: SlowReaders::OfOutputWhileBusy,
            dismissal: Dismissal::Announced,
            ..Opening::new(self.wire.name)
        }
    }

    fn methods(&self) -> Vec<String> {
        let names = Action::METHODS.split(' ');
        names
            .map(|name| format!("{}/{name}", self.wire.name))
            .collect()
    }

    fn serve(&self, gateway: Arc<Gateway>, mut incoming: Incoming) -> BoxFuture<'static, ()> {
        let protocol = self.clone();
        Box::pin(async move {
            let upkeep = protocol.wire.upkeep.map(|it| it(&gateway));
            let mut upkeep = upkeep.unwrap_or_else(|| pending().boxed());
            while let Either::Left((Some(accepted), _)) = select(incoming.next(), &mut upkeep).await
            {
                let connection = Connection::new(&protocol, &gateway, accepted);
                gateway.streams.spawn(connection.serve().boxed());
            }
        })
    }
}

type Watch<T> = Option<WhenWoken<BoxFuture<'static, T>>>;

struct Connection {
    port: Port,
    socket: Socket,
    /// The methods that are called for each message.
    frequent: [(&'static str, KnownMethod); 2],
    link: Option<Arc<Link>>,
    /// Whether a client with `failover:` may still be repeating what it had on its earlier connection.
    is_restoring: bool,
    subscriptions: Subscriptions,
    transactions: Transactions,
    /// Resolve when the node must end the connection, for its own sake or for the login's.
    interrupted: Watch<Refusal>,
    lost: Watch<Refusal>,
    /// `None` once the node drains.
    drains: Watch<()>,
    /// Why the connection ends now, whatever requests are left.
    end: Option<End>,
}

impl Connection {
    fn new(protocol: &ActiveMq, gateway: &Arc<Gateway>, accepted: Accepted) -> Self {
        let port = Port {
            gateway: Arc::clone(gateway),
            connection: Arc::clone(accepted.connection()),
            protocol: protocol.wire.name,
            namespace: Arc::clone(&protocol.namespace),
        };
        let stopping = gateway.stopping.clone();
        Self {
            socket: Socket::new(accepted, &port, protocol.wire),
            frequent: ["send", "ack"].map(|it| (it, gateway.calls.method(&port.method(it)))),
            link: None,
            is_restoring: false,
            subscriptions: Subscriptions::default(),
            transactions: Transactions::default(),
            interrupted: Some(WhenWoken::new(interrupted(port.clone()).boxed())),
            lost: None,
            drains: Some(WhenWoken::new(
                async move { stopping.drains().await }.boxed(),
            )),
            end: None,
            port,
        }
    }

    async fn serve(mut self) {
        let began = Instant::now();
        let end = loop {
            if let Some(end) = self.end.take() {
                break end;
            }
            if self.awaits_route() {
                if let Err(why) = self.route().boxed().await {
                    self.end_with(End::Dismissed(why));
                }
                continue;
            }
            match self
                .socket
                .takes_answers()
                .then(|| self.socket.input.next())
                .flatten()
            {
                Some((request, reservation)) => self.take(request, reservation).await,
                None => poll_fn(|cx| self.poll_request(cx)).await,
            }
        };
        let (seen, why) = match &end {
            End::Left => (Seen::All, None),
            End::Refused(why) => (Seen::All, Some(why)),
            End::Dismissed(why) => (Seen::Excused, Some(why)),
        };
        let gateway = Arc::clone(&self.port.gateway);
        self.socket.input.end.get_or_insert(End::Left);
        self.socket.finish();
        self.subscriptions
            .abandon(if gateway.stopping.is_refusing() {
                Seen::Excused
            } else {
                seen
            });
        tokio::select! {
            biased;
            _ = timeout(CALL_WAIT_MAX, self.log_out()) => {}
            () = gateway.quorum_loss.begins() => {}
        }
        if matches!(end, End::Dismissed(_)) && self.socket.has_greeted() {
            sleep_until(began + self.socket.wire.connection_time_min).await;
        }
        self.socket.close(why).await;
    }

    /// Ready when there is a request to serve, or the connection ends.
    fn poll_request(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        self.exchange(false, cx);
        if self.socket.input.peek().is_some() && self.socket.takes_answers() || self.awaits_route()
        {
            return Poll::Ready(());
        }
        if self.socket.input.peek().is_none() || self.socket.has_left() {
            self.end = self.end.take().or_else(|| self.socket.input.end.clone());
        }
        // A node that stops lets workers finish what they have.
        let is_done = || {
            !self.subscriptions.holds_any()
                && self.transactions.is_empty()
                && !self.socket.is_busy()
        };
        if self.drains.is_none() && is_done() {
            self.end_with(End::Dismissed(self.port.gateway.shutting_down().into()));
        }
        if self.end.is_some() {
            Poll::Ready(())
        } else {
            Poll::Pending
        }
    }

    /// Does the connection's other work until this is done. Fails, and drops it, if the connection ends first. A send may wait for room without
    /// an end, so that happens a while after the client has left.
    async fn beside<T>(
        &mut self,
        work: impl Future<Output = Result<T, Refusal>>,
    ) -> Result<T, Refusal> {
        let (mut work, mut patience) = (pin!(work), None);
        let poll = |cx: &mut Context<'_>| {
            if let Poll::Ready(result) = work.as_mut().poll(cx) {
                return Poll::Ready(result);
            }
            self.exchange(true, cx);
            if self.socket.has_left() || self.socket.input.end.is_some() {
                let patience = patience.get_or_insert_with(|| Box::pin(sleep(CALL_WAIT_MAX)));
                if patience.as_mut().poll(cx).is_ready() {
                    self.end_with(End::Left);
                }
            }
            if self.end.is_some() {
                Poll::Ready(Err(ended()))
            } else {
                Poll::Pending
            }
        };
        poll_fn(poll).await
    }

    /// Waits until the client's acks are committed, and the subscriptions that it has closed have ended.
    async fn catch_up(&mut self) {
        let poll = |cx: &mut Context<'_>| {
            if !self.is_idle() {
                self.exchange(true, cx);
            }
            match self.is_idle() || self.end.is_some() {
                true => Poll::Ready(()),
                false => Poll::Pending,
            }
        };
        poll_fn(poll).await;
    }

    /// Ends all that a login has, once its subscriptions are closing.
    async fn log_out(&mut self) {
        self.lost = None;
        self.transactions = Transactions::default();
        (self.socket.announcements, self.socket.input.is_logged_in) = (None, false);
        let mut failure = None;
        while !self.is_idle() {
            failure = failure.or(self.end.take());
            self.catch_up().await;
        }
        self.end = failure.or(self.end.take());
        if let Some(link) = self.link.take() {
            link.close().await;
        }
    }

    fn awaits_route(&self) -> bool {
        self.port.gateway.has_shards() && self.socket.awaits_route()
    }

    fn is_idle(&self) -> bool {
        self.subscriptions.is_idle() && !self.socket.is_busy()
    }

    fn end_with(&mut self, end: End) {
        self.end.get_or_insert(end);
    }

    /// Does all that needs no request.
    fn exchange(&mut self, is_busy: bool, cx: &mut Context<'_>) {
        if let Some(why) = fired(&mut self.interrupted, cx).or_else(|| fired(&mut self.lost, cx)) {
            self.end_with(End::Dismissed(why));
        }
        fired(&mut self.drains, cx);
        loop {
            self.socket.exchange(is_busy, cx);
            if let Some(settle) = self.socket.take_settlement() {
                // It fails only for deliveries that have returned to their queue.
                drop(self.subscriptions.settle(&settle));
            }
            if self.socket.is_written() {
                self.subscriptions.note_written();
            }
            match self.subscriptions.poll(&mut self.socket, cx) {
                Ok(true) => {}
                Ok(false) => return,
                // A program notices the end of a connection, and no frame tells it of the end of a consumer.
                Err(why) => self.end_with(End::Dismissed(why.into())),
            }
        }
    }
}

fn fired<T>(watch: &mut Watch<T>, cx: &mut Context<'_>) -> Option<T> {
    let Poll::Ready(value) = watch.as_mut()?.poll_unpin(cx) else {
        return None;
    };
    *watch = None;
    Some(value)
}

async fn interrupted(
    Port {
        gateway,
        connection,
        ..
    }: Port,
) -> Refusal {
    let of_node = |text| Refusal::from(Problem::new(Reason::NoLeader, text));
    tokio::select! {
        () = gateway.stopping.ends() => gateway.shutting_down().into(),
        () = gateway.quorum_loss.begins() => of_node("this node cannot commit; connect to another one"),
        why = connection.closed_by_node() => of_node(why),
        () = connection.login.home_changed() => of_node("the user's home namespace has changed; connect again"),
    }
}

/// The result of a request that the end of its connection has overtaken. Nobody gets it.
fn ended() -> Refusal {
    Refusal::from(Problem::new(
        Reason::OutcomeUnknown,
        "the connection has ended",
    ))
}
