//! The channels of a connection: opens them, puts the frames of each message together, and hands them their requests.

use std::collections::BTreeMap;
use std::future::pending;
use std::mem;
use std::task::{Context, Poll, ready};

use bytes::Bytes;
use futures::future::BoxFuture;
use futures::stream::FuturesUnordered;
use futures::{FutureExt, StreamExt};
use ticketrail_broker::{Bound, CallBudgets, CallKind, MessageShare};
use ticketrail_gateway::connection::Reader;
use tokio::sync::mpsc::{UnboundedSender, unbounded_channel};

use crate::channel::{self, Request};
use crate::exception::{Code, Exception};
use crate::limits::{BACKLOG_BYTES_MAX, CHANNELS_MAX, FRAME_BYTES_MAX, REQUEST_OVERHEAD_BYTES};
use crate::publishing::Content;
use crate::shared::{Counted, Shared};
use crate::wire::method::{ChannelCloseOk, ChannelOpenOk};
use crate::wire::{Frame, Method, Payload};

pub(super) struct Channels<'a> {
    shared: &'a Shared,
    open: BTreeMap<u16, Inlet<'a>>,
    /// Also has one future that never wakes: a `FuturesUnordered` that has polled all of its futures makes its task run again.
    running: FuturesUnordered<BoxFuture<'a, Result<(), Exception>>>,
    budgets: CallBudgets,
    /// A complete message and its channel, while it waits for its share of the budgets.
    admitting: Option<(u16, Box<Content>, BoxFuture<'static, MessageShare>)>,
    /// What has arrived of the messages that lack frames, and the size of the newest of them.
    pub(super) unfinished: usize,
    announced: usize,
    pub(super) has_published: bool,
}

struct Inlet<'a> {
    requests: UnboundedSender<(Request, Counted<'a>)>,
    expects: Expects,
}

/// The next frame of a channel.
#[derive(Default)]
enum Expects {
    #[default]
    Method,
    Header(Box<Content>),
    Body {
        content: Box<Content>,
        /// The earlier frames of a body that has several.
        parts: Vec<u8>,
        missing: usize,
    },
    /// The body of a refused message is skipped.
    Refused,
}

impl<'a> Channels<'a> {
    pub(super) fn new(shared: &'a Shared) -> Self {
        let own_budget = Some(&shared.connection.publish);
        Self {
            shared,
            open: BTreeMap::new(),
            running: [pending().boxed()].into_iter().collect(),
            budgets: CallBudgets::new(
                shared.gateway.admission(),
                CallKind::PublishStream,
                own_budget,
            ),
            admitting: None,
            unfinished: 0,
            announced: 0,
            has_published: false,
        }
    }

    /// Lets the channels work. Ready when none is left, or when one must close the connection.
    pub(super) fn poll(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), Exception>> {
        while self.running.len() > 1 {
            ready!(self.running.poll_next_unpin(cx)).transpose()?;
        }
        Poll::Ready(Ok(()))
    }

    /// Lets each channel end after the requests that it has.
    pub(super) fn close(&mut self) {
        self.send_admitted();
        self.open.clear();
    }

    /// Ready when the next frame may be read.
    pub(super) fn poll_admitted(
        &mut self,
        is_blocked: bool,
        reader: &mut Reader,
        cx: &mut Context<'_>,
    ) -> Poll<()> {
        if let Some((_, content, taking)) = &mut self.admitting {
            // Blocked publishers soon hold the whole budget. The acks of other channels must still get through, which lift the block.
            if !is_blocked || self.shared.backlog.get() >= BACKLOG_BYTES_MAX {
                content.share = Some(ready!(taking.poll_unpin(cx)));
            }
            self.send_admitted();
        }
        // One reservation serves all channels, since the connection could wait for ever for a second one.
        if self.unfinished > FRAME_BYTES_MAX as usize {
            return reader.poll_reserve(
                cx,
                self.announced.max(self.unfinished),
                true,
                self.unfinished,
            );
        }
        self.end_reservation(reader);
        Poll::Ready(())
    }

    /// Frees the memory of a large message that has arrived, once its share as a publish covers it.
    pub(super) fn end_reservation(&self, reader: &mut Reader) {
        if self.admitting.is_none() && self.unfinished <= FRAME_BYTES_MAX as usize {
            reader.take_reservation();
        }
    }

    /// Takes a frame of any channel but 0.
    pub(super) fn take(&mut self, frame: Frame, bytes: usize) -> Result<(), Exception> {
        let number = frame.channel;
        let Some(inlet) = self.open.get_mut(&number) else {
            return self.take_unopened(frame);
        };
        let expects = match (mem::take(&mut inlet.expects), frame.payload) {
            (Expects::Method | Expects::Refused, Payload::Method(method)) => {
                self.take_method(number, method, bytes)?
            }
            (
                Expects::Header(mut content),
                Payload::ContentHeader {
                    body_bytes,
                    properties,
                },
            ) => {
                content.properties = properties;
                content.bytes += bytes;
                self.take_header(number, content, body_bytes)?
            }
            (
                Expects::Body {
                    content,
                    parts,
                    missing,
                },
                Payload::Body(part),
            ) => self.take_body(number, content, parts, missing, part)?,
            (Expects::Refused, Payload::Body(_)) => Expects::Refused,
            // A client may abandon a message when its channel closes.
            (
                abandoned,
                Payload::Method(close @ (Method::ChannelClose(_) | Method::ChannelCloseOk(_))),
            ) => {
                if let Expects::Body { content, .. } = abandoned {
                    self.unfinished -= content.bytes;
                }
                self.take_method(number, close, bytes)?
            }
            (expects, _) => {
                let expected = match expects {
                    Expects::Method | Expects::Refused => "a method",
                    Expects::Header(_) => "a content header",
                    Expects::Body { .. } => "a content body",
                };
                let text = format!(
                    "expected {expected} on channel {number}; check that no two threads use this channel at once"
                );
                return Err(Exception::new(Code::UnexpectedFrame, text));
            }
        };
        if let Some(inlet) = self.open.get_mut(&number) {
            inlet.expects = expects;
        }
        Ok(())
    }

    fn take_unopened(&mut self, frame: Frame) -> Result<(), Exception> {
        let (number, output) = (frame.channel, &self.shared.output);
        match frame.payload {
            Payload::Method(Method::ChannelOpen(_)) if self.open.len() >= CHANNELS_MAX.into() => {
                let text = format!(
                    "a connection may have {CHANNELS_MAX} channels; close those that are not used"
                );
                return Err(Exception::new(Code::NotAllowed, text));
            }
            Payload::Method(method @ Method::ChannelOpen(_)) => {
                let (shared, admission) = (self.shared, self.shared.gateway.admission());
                let slot = admission.hold(Bound::Channels, shared.holder(), 1);
                // RabbitMQ, too, closes the connection with this code. Another client may be at fault, so no delivery counts as failed.
                let slot = slot.map_err(|problem| {
                    shared.dismiss();
                    let text = format!("{}, or close unused channels", problem.message());
                    Exception::new(Code::NotAllowed, text).caused_by(method.ids())
                })?;
                let (requests, received) = unbounded_channel();
                self.open.insert(
                    number,
                    Inlet {
                        requests,
                        expects: Expects::Method,
                    },
                );
                shared.update_details(|details| details.channels.push(u32::from(number)));
                self.running
                    .push(channel::serve(shared, number, received, slot).boxed());
                output.send(number, Method::ChannelOpenOk(ChannelOpenOk::default()));
            }
            // Both sides have closed the channel at the same time.
            Payload::Method(Method::ChannelCloseOk(_)) => {}
            Payload::Method(Method::ChannelClose(_)) => {
                output.send(number, Method::ChannelCloseOk(ChannelCloseOk {}))
            }
            _ => {
                let text = format!("expected 'channel.open': channel {number} is not open");
                return Err(Exception::new(Code::ChannelError, text));
            }
        }
        Ok(())
    }

    fn take_method(
        &mut self,
        number: u16,
        method: Method,
        bytes: usize,
    ) -> Result<Expects, Exception> {
        match method {
            Method::BasicPublish(method) => {
                self.has_published = true;
                return Ok(Expects::Header(Box::new(Content {
                    method,
                    bytes,
                    ..Content::default()
                })));
            }
            Method::ChannelOpen(_) => {
                let text = format!("second 'channel.open' seen: channel {number} is open");
                return Err(Exception::new(Code::ChannelError, text).caused_by(method.ids()));
            }
            Method::ChannelClose(_) | Method::ChannelCloseOk(_) => {
                self.send(number, Request::Method(method), bytes);
                self.open.remove(&number);
                self.shared.update_details(|details| {
                    details.channels.retain(|open| *open != u32::from(number))
                });
            }
            method => self.send(number, Request::Method(method), bytes),
        }
        Ok(Expects::Method)
    }

    fn take_header(
        &mut self,
        number: u16,
        content: Box<Content>,
        body_bytes: u64,
    ) -> Result<Expects, Exception> {
        let missing = usize::try_from(body_bytes).unwrap_or(usize::MAX);
        if let Err(problem) = self.shared.gateway.limits.check_body(missing) {
            self.send(number, Request::Refused(problem.into()), 0);
            return Ok(Expects::Refused);
        }
        self.announced = content.bytes + missing;
        self.add_unfinished(content.bytes)?;
        self.take_body(number, content, Vec::new(), missing, Bytes::new())
    }

    fn take_body(
        &mut self,
        number: u16,
        mut content: Box<Content>,
        mut parts: Vec<u8>,
        missing: usize,
        part: Bytes,
    ) -> Result<Expects, Exception> {
        let Some(missing) = missing.checked_sub(part.len()) else {
            return Err(Exception::new(
                Code::FrameError,
                "a body is longer than its content header says",
            ));
        };
        content.bytes += part.len();
        self.add_unfinished(part.len())?;
        content.body = if missing == 0 && parts.is_empty() {
            part
        } else {
            parts.extend_from_slice(&part);
            if missing > 0 {
                return Ok(Expects::Body {
                    content,
                    parts,
                    missing,
                });
            }
            parts.into()
        };
        self.unfinished -= content.bytes;
        let bytes = content.bytes + REQUEST_OVERHEAD_BYTES;
        content.share = self.budgets.try_take(bytes)?;
        match content.share {
            Some(_) => self.send_message(number, content),
            None => {
                self.admitting = Some((number, content, self.budgets.clone().take(bytes).boxed()))
            }
        }
        Ok(Expects::Method)
    }

    fn add_unfinished(&mut self, bytes: usize) -> Result<(), Exception> {
        self.unfinished += bytes;
        if self.unfinished as u64 > self.shared.connection.publish.max() {
            let text = "the unfinished messages of this connection exceed `limits.connection_bytes_max`; publish on fewer channels at once";
            return Err(Exception::new(Code::ResourceError, text));
        }
        Ok(())
    }

    fn send_admitted(&mut self) {
        if let Some((number, content, _)) = self.admitting.take() {
            self.send_message(number, content);
        }
    }

    fn send_message(&self, number: u16, content: Box<Content>) {
        let bytes = content.bytes;
        self.send(number, Request::Publish(content), bytes);
    }

    fn send(&self, number: u16, request: Request, bytes: usize) {
        if let Some(inlet) = self.open.get(&number) {
            let backlog = self.shared.backlog.add(bytes + REQUEST_OVERHEAD_BYTES);
            // A channel stops reading only when it closes the connection.
            let _ = inlet.requests.send((request, backlog));
        }
    }
}
