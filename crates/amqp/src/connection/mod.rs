//! A connection is one task. It reads frames, lets its channels work, and writes what they have to say.
//!
//! It sends heartbeats, but by default expects none: a worker may be busy for hours. The gateway notices a dead machine by TCP, unless a
//! proxy answers in its place.

mod channels;
mod handshake;
mod socket;

use std::future::{pending, poll_fn};
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use bytes::BytesMut;
use futures::future::BoxFuture;
use futures::{FutureExt, StreamExt, TryFutureExt};
use ticketrail_broker::{Blocked, WhenWoken};
use ticketrail_gateway::listen::{Dismissal, Incoming, Opening, SlowReaders};
use ticketrail_gateway::{Gateway, Protocol};
use tokio::sync::watch;
use tokio::time::sleep;

use self::channels::Channels;
use self::handshake::Opened;
use self::socket::{End, Socket};
use crate::channel::COUNTED_METHODS;
use crate::exception::{Code, Exception};
use crate::limits;
use crate::shared::{Neighbours, Shared, metric_name};
use crate::wire::method::{ConnectionBlocked, ConnectionUnblocked};
use crate::wire::{Frame, FrameSize, Method, PROTOCOL_HEADER, Payload, ShortString};

/// The protocol's name in the list of clients.
pub(crate) const PROTOCOL: &str = "amqp";

/// AMQP 0-9-1, for programs that were written for RabbitMQ.
#[derive(Clone, Debug)]
pub struct Amqp {
    neighbours: Neighbours,
    enforces_heartbeats: bool,
}

impl Amqp {
    /// With `enforces_heartbeats`, a connection ends when its client has been silent for two heartbeats.
    #[must_use]
    pub fn new(enforces_heartbeats: bool) -> Self {
        Self {
            enforces_heartbeats,
            neighbours: Neighbours::default(),
        }
    }
}

impl Protocol for Amqp {
    fn opening(&self) -> Opening {
        Opening {
            always_logs_in: true,
            tls_scheme: "amqps",
            greeting_bytes: PROTOCOL_HEADER.len(),
            goodbye: turn_away,
            slow_readers: SlowReaders::OfOutputWhileBusy,
            dismissal: Dismissal::Announced,
            ..Opening::new(PROTOCOL)
        }
    }

    fn methods(&self) -> Vec<String> {
        COUNTED_METHODS.split(' ').map(metric_name).collect()
    }

    fn serve(&self, gateway: Arc<Gateway>, mut incoming: Incoming) -> BoxFuture<'static, ()> {
        let amqp = self.clone();
        Box::pin(async move {
            while let Some(accepted) = incoming.next().await {
                gateway.streams.spawn(serve(
                    Socket::new(accepted, &gateway),
                    Arc::clone(&gateway),
                    amqp.clone(),
                ));
            }
        })
    }
}

fn turn_away(why: &str) -> Vec<u8> {
    let close = Exception::new(Code::ConnectionForced, why).connection_close();
    let (frame, mut bytes) = (
        Frame {
            channel: 0,
            payload: Payload::Method(close),
        },
        BytesMut::new(),
    );
    frame
        .encode(&mut bytes, FrameSize::MIN)
        .expect("a reply text is short");
    bytes.into()
}

async fn serve(mut socket: Socket, gateway: Arc<Gateway>, amqp: Amqp) {
    let opened = tokio::select! {
        opened = handshake::open(&mut socket, &gateway).boxed() => opened,
        () = gateway.stopping.drains() => Err(gateway.shutting_down().into()),
    };
    let opened = match opened {
        Ok(opened) => opened,
        Err(end) => {
            // A relay learns why at once, and not after a wait for `close-ok`.
            socket.reader.take_recording();
            return socket.close(end).boxed().await;
        }
    };
    if amqp.enforces_heartbeats && !opened.heartbeat.is_zero() {
        socket.expect_heartbeats(opened.heartbeat);
    }
    let shared = &opened.shared;
    let address = shared.connection.from.map(|from| from.ip());
    let program = (
        shared.caller.user(),
        address,
        shared.topology.namespace().to_owned(),
    );
    amqp.neighbours.join(program, &shared.unsettled);
    let mut connection = Connection {
        shared,
        socket: &mut socket,
        channels: Channels::new(shared),
        blocked: gateway.admission().blocked(),
        renewal: None,
        was_blocked: false,
    };
    let mut interrupted = WhenWoken::new(watch_node(&opened));
    let mut drains = WhenWoken::new(gateway.stopping.drains());
    let end = poll_fn(|cx| {
        if let Poll::Ready(exception) = interrupted.poll_unpin(cx) {
            return Poll::Ready(exception.into());
        }
        match connection.poll(cx) {
            Err(end) => Poll::Ready(end),
            // A node that stops lets workers finish what they have.
            Ok(()) if drains.poll_unpin(cx).is_ready() && shared.unsettled.get() == 0 => {
                Poll::Ready(gateway.shutting_down().into())
            }
            Ok(()) => Poll::Pending,
        }
    })
    .await;
    drop(interrupted);
    let end = connection.finish(end).boxed().await;
    drop(opened.shared);
    socket.close(end).boxed().await;
}

/// Sends heartbeats, and wakes the connection when publishes are blocked or unblocked. Resolves when the node must close it.
async fn watch_node(opened: &Opened) -> Exception {
    let (shared, gateway) = (&opened.shared, &opened.shared.gateway);
    let heartbeats = async {
        if opened.heartbeat.is_zero() {
            return pending().await;
        }
        loop {
            sleep(opened.heartbeat / 2).await;
            shared.output.send_heartbeat();
        }
    };
    let blocks = async {
        let mut blocked = gateway.admission().blocked();
        while blocked.changed().await.is_ok() {}
        pending().await
    };
    tokio::select! {
        biased;
        () = gateway.stopping.ends() => gateway.shutting_down().into(),
        () = gateway.quorum_loss.begins() => cut_off(),
        problem = shared.caller.shut_out() => Exception::from(problem).with_code(Code::ConnectionForced),
        why = shared.connection.closed_by_node() => Exception::new(Code::ConnectionForced, why),
        exception = shared.topology.lost() => exception,
        never = heartbeats => never,
        never = blocks => never,
    }
}

fn cut_off() -> Exception {
    let text = "this node cannot commit; connect to another one, and publish the unconfirmed messages again";
    Exception::new(Code::ConnectionForced, text)
}

struct Connection<'a> {
    shared: &'a Shared,
    socket: &'a mut Socket,
    channels: Channels<'a>,
    blocked: watch::Receiver<Option<Blocked>>,
    /// A `connection.update-secret` that is being checked. The frames behind it wait for its permissions.
    renewal: Option<BoxFuture<'a, Result<(), Exception>>>,
    was_blocked: bool,
}

impl Connection<'_> {
    /// Does all that can be done now.
    fn poll(&mut self, cx: &mut Context<'_>) -> Result<(), End> {
        loop {
            let blocked = *self.blocked.borrow();
            let is_full = self.read(blocked.is_some(), cx)?.is_ready();
            self.tell_blocked(blocked);
            if let Some(Poll::Ready(renewed)) = self.renewal.as_mut().map(|it| it.poll_unpin(cx)) {
                self.renewal = None;
                renewed?;
            }
            _ = self.channels.poll(cx)?;
            self.tell_blocked(blocked);
            self.write(cx)?;
            if !is_full || !self.has_room(blocked.is_some()) {
                return Ok(());
            }
        }
    }

    /// Reads frames. Ready when there is no room for more.
    fn read(&mut self, is_blocked: bool, cx: &mut Context<'_>) -> Poll<Result<(), End>> {
        while self.has_room(is_blocked) {
            ready!(
                self.channels
                    .poll_admitted(is_blocked, &mut self.socket.reader, cx)
            );
            let (frame, bytes) = ready!(self.socket.poll_frame(cx, self.channels.unfinished))?;
            match frame.channel {
                0 => self.take_own(&frame.payload)?,
                _ => self.channels.take(frame, bytes)?,
            }
            self.channels.end_reservation(&mut self.socket.reader);
        }
        Poll::Ready(Ok(()))
    }

    /// Other channels' acks may lie behind blocked publishes, so the connection then reads on as far as its budget allows.
    fn has_room(&self, is_blocked: bool) -> bool {
        let shared = self.shared;
        let backlog_max = match is_blocked || shared.has_acks_behind_quota() {
            true => shared.connection.publish.max() as usize,
            false => limits::BACKLOG_BYTES_MAX,
        };
        self.renewal.is_none()
            && shared.backlog.get() < backlog_max
            && shared.output.waiting_bytes()
                < limits::OUTPUT_BYTES_MAX + shared.gateway.limits.body_bytes_max
    }

    fn tell_blocked(&mut self, blocked: Option<Blocked>) {
        let shared = self.shared;
        let is_blocked =
            (blocked.is_some() || shared.quota_waits.is_any()) && self.channels.has_published;
        if std::mem::replace(&mut self.was_blocked, is_blocked) == is_blocked {
            return;
        }
        shared.update_details(|details| details.is_blocked = is_blocked);
        if !shared.capabilities.understands_blocked {
            return;
        }
        let method = match is_blocked {
            true => Method::ConnectionBlocked(ConnectionBlocked {
                reason: ShortString::truncated(&self.why_blocked().unwrap_or_default()),
            }),
            false => Method::ConnectionUnblocked(ConnectionUnblocked {}),
        };
        shared.output.send(0, method);
    }

    fn why_blocked(&self) -> Option<String> {
        let (shared, blocked) = (self.shared, *self.blocked.borrow());
        let problem = blocked.map(|blocked| shared.gateway.admission().blocked_problem(&blocked));
        let of_quota = || {
            shared
                .quota_waits
                .is_any()
                .then(|| shared.quota_waits.reason())
        };
        problem
            .map(|problem| problem.message().to_owned())
            .or_else(of_quota)
    }

    fn write(&mut self, cx: &mut Context<'_>) -> Result<(), End> {
        match self.shared.output.poll_write(cx) {
            Poll::Ready(Err(_)) => Err(End::Broken),
            _ => Ok(()),
        }
    }

    /// Lets the channels commit and confirm what was read, and then deletes the exclusive queues. A client gets its `close-ok` only if
    /// all of that has worked.
    async fn finish(mut self, mut end: End) -> End {
        let shared = self.shared;
        match &end {
            End::Broken => shared.output.mark_broken(),
            End::Failed(exception) if exception.is_dismissal() => shared.dismiss(),
            End::Failed(_) | End::Closed => {}
        }
        self.socket.reader.take_reservation();
        self.channels.close();
        let mut failure = None;
        let finishing = async {
            while let Err(exception) = poll_fn(|cx| self.poll_closing(cx)).await {
                failure.get_or_insert(exception);
            }
            shared.topology.close().await;
        };
        let is_finished = tokio::select! {
            biased;
            () = finishing => true,
            () = shared.gateway.quorum_loss.begins() => false,
            () = sleep(limits::CALL_WAIT_MAX) => false,
        };
        let unfinished = || match self.why_blocked() {
            Some(why) => Exception::new(
                Code::ResourceError,
                format!("messages were not stored: {why}"),
            ),
            None => cut_off(),
        };
        if let (End::Closed, Some(failure)) = (&end, failure.or((!is_finished).then(unfinished))) {
            end = failure.into();
        }
        end
    }

    fn poll_closing(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), Exception>> {
        let closed = self.channels.poll(cx);
        if !self.shared.output.is_broken() && self.write(cx).is_err() {
            self.shared.output.mark_broken();
        }
        closed
    }

    /// Takes a frame of channel 0.
    fn take_own(&mut self, payload: &Payload) -> Result<(), End> {
        let exception = match payload {
            Payload::Heartbeat => return Ok(()),
            Payload::Method(Method::ConnectionClose(_)) => return Err(End::Closed),
            Payload::Method(method @ Method::ConnectionUpdateSecret(update)) => {
                let (ids, secret) = (method.ids(), update.new_secret.0.clone());
                let renewal = self.shared.update_secret(secret);
                self.renewal = Some(renewal.map_err(move |it| it.caused_by(ids)).boxed());
                return Ok(());
            }
            Payload::Method(method) => {
                let text = format!(
                    "{} cannot be sent on channel 0 of an open connection",
                    method.name()
                );
                Exception::new(Code::ChannelError, text).caused_by(method.ids())
            }
            Payload::ContentHeader { .. } | Payload::Body(_) => Exception::new(
                Code::UnexpectedFrame,
                "a message cannot be sent on channel 0",
            ),
        };
        Err(exception.into())
    }
}
