//! A connection is one task, which answers in the order of the requests.
//!
//! Consecutive Produce requests are in flight together (`pipeline`). Any other call waits for their answers, and runs alone (`dispatch`).

mod dispatch;
mod greeting;
mod input;
mod oversized;
mod pipeline;
mod table;

use std::io;
use std::sync::Arc;

use bytes::Bytes;
use futures::future::BoxFuture;
use futures::{FutureExt, StreamExt};
use ticketrail_broker::{CallKind, WhenWoken};
use ticketrail_gateway::connection::{self, Writer};
use ticketrail_gateway::listen::{Accepted, Incoming, Opening, SlowReaders};
use ticketrail_gateway::{Gateway, Protocol};
use tokio::time::Instant;

use self::input::{Input, NoFrame};
use self::pipeline::Pipeline;
use crate::call::{Port, Session};
use crate::login::Login;
use crate::settings::Settings;

/// Topics and groups, for programs that were written for Kafka.
#[derive(Clone, Debug)]
pub struct Kafka(Arc<Port>);

impl Kafka {
    /// The protocol with these settings.
    pub fn new(settings: Settings) -> Self {
        Self(Arc::new(Port::new(settings)))
    }
}

impl Protocol for Kafka {
    fn opening(&self) -> Opening {
        Opening {
            greeting_bytes: size_of::<i32>(),
            slow_readers: SlowReaders::OfAnswers,
            ..Opening::new("kafka")
        }
    }

    fn methods(&self) -> Vec<String> {
        table::apis().map(|it| it.method.to_owned()).collect()
    }

    fn serve(&self, gateway: Arc<Gateway>, mut incoming: Incoming) -> BoxFuture<'static, ()> {
        let port = Arc::clone(&self.0);
        Box::pin(async move {
            while let Some(accepted) = incoming.next().await {
                let session = Session::new(
                    Arc::clone(&port),
                    Arc::clone(&gateway),
                    Arc::clone(accepted.connection()),
                );
                gateway
                    .streams
                    .spawn(Connection::new(session, accepted).serve().boxed());
            }
        })
    }
}

/// The connection takes no further request. It still answers those that it has begun.
struct Close;

/// The requests of a client that has left are still served, without answers: with `acks=0` it does not wait.
///
/// Nor is there an answer after the login's JWT has expired. A refusal would be final for the client, but it connects again with a new token.
struct Output {
    writer: Writer,
    jwt_expiry: Option<Instant>,
}

impl Output {
    fn push(&mut self, frame: Vec<Bytes>) {
        if self.has_expired() {
            self.writer.abandon();
        }
        if !self.writer.is_abandoned() {
            frame.into_iter().for_each(|part| self.writer.push(part));
        }
    }

    fn has_expired(&self) -> bool {
        self.jwt_expiry.is_some_and(|it| it <= Instant::now())
    }

    fn is_flushed(&self) -> bool {
        self.writer.is_flushed()
    }

    /// Fails if the client does not read. Cancel-safe.
    async fn flush(&mut self) -> Result<(), Close> {
        match self.writer.flush().await {
            Err(error) if error.kind() == io::ErrorKind::TimedOut => Err(Close),
            _ => Ok(()),
        }
    }
}

struct Connection {
    session: Arc<Session>,
    input: Input,
    output: Output,
    pipeline: Pipeline,
    login: Login,
    /// Whether the tokens of the login come as frames without a header.
    has_raw_login: bool,
    client_id: Arc<str>,
    /// The name and version of the client's library, if it has told them.
    software: String,
}

impl Connection {
    fn new(session: Session, accepted: Accepted) -> Self {
        let (reader, writer) = connection::split(accepted, session.gateway.admission());
        Self {
            input: Input::new(reader, &session),
            output: Output {
                writer,
                jwt_expiry: None,
            },
            pipeline: Pipeline::new(&session.gateway),
            session: Arc::new(session),
            login: Login::default(),
            has_raw_login: false,
            client_id: Arc::default(),
            software: String::new(),
        }
    }

    async fn serve(mut self) {
        let stopping = self.session.gateway.stopping.clone();
        let whole_life = async {
            let _: Result<(), Close> = self.take_all().await;
            let _: Result<(), Close> = self.answer_all().await;
            connection::close(&mut self.input.reader, &mut self.output.writer).await;
        };
        tokio::select! {
            biased;
            () = whole_life => {}
            () = WhenWoken::new(stopping.ends()) => {}
        }
    }

    async fn take_all(&mut self) -> Result<(), Close> {
        let stopping = self.session.gateway.stopping.clone();
        let mut drains = WhenWoken::new(stopping.drains());
        loop {
            tokio::task::coop::consume_budget().await;
            let reads = self.output.is_flushed() && self.pipeline.has_room();
            tokio::select! {
                biased;
                answer = self.pipeline.next(), if !self.pipeline.is_empty() => answer.send(&mut self.output)?,
                written = self.output.flush(), if !self.output.is_flushed() => written?,
                () = &mut drains => return Ok(()),
                frame = self.input.next(), if reads => match frame {
                    Ok(frame) => self.take(frame).await?,
                    Err(NoFrame::NeedsAdmission) => {
                        if self.needs_route() {
                            Box::pin(self.route()).await?;
                        }
                        self.admit("kafka", CallKind::Read, 0).await.map_err(|_| Close)?;
                    }
                    Err(NoFrame::Oversized(length)) => self.refuse_oversized(length).await?,
                    Err(NoFrame::Ended) => return Ok(()),
                },
            }
        }
    }

    /// Waits until all requests so far are answered, and the answers written.
    async fn answer_all(&mut self) -> Result<(), Close> {
        let mut result = Ok(());
        if !self.output.is_flushed() {
            self.session
                .kept()
                .drain(..)
                .for_each(|share| self.output.writer.keep(share));
        }
        while !self.pipeline.is_empty() || !self.output.is_flushed() {
            result = result.and(tokio::select! {
                biased;
                answer = self.pipeline.next(), if !self.pipeline.is_empty() => answer.send(&mut self.output),
                written = self.output.flush(), if !self.output.is_flushed() => written,
            });
        }
        self.session.kept().clear();
        result
    }
}
