//! One `PublishStream`: frames of messages in, confirms out, in order, with a bounded number of
//! messages under way.

mod flow;

use std::collections::VecDeque;
use std::mem;
use std::sync::Arc;

use futures::FutureExt;
use ticketrail_broker::WhenWoken;
use ticketrail_broker::{
    BatchPart, Confirm, MessageShare, OnBehalf, Pipeline, Producer, Published, Trace, check,
    namespace_or_default,
};
use ticketrail_core::Rejection;
use ticketrail_gateway::Gateway;
use ticketrail_gateway::clients::Client;
use ticketrail_gateway::spans::Publishing;
use ticketrail_proto::error::Problem;
use ticketrail_proto::v1::{self, publish_stream_request, publish_stream_response};
use tokio::time::{Instant, timeout};
use tonic::Streaming;

use self::flow::Flow;
use crate::call::MessageShares;
use crate::call::stream::{End, Outbox, first_frame_missing, next_frame};
use crate::convert::{self, Checked};
use crate::limits;

type Frames = Streaming<v1::PublishStreamRequest>;
type Out = Outbox<v1::PublishStreamResponse>;

/// Serves one stream to its end.
pub(super) async fn serve(
    gateway: Arc<Gateway>,
    broker: OnBehalf,
    client: Option<Arc<Client>>,
    trace: Trace,
    mut frames: Frames,
    shares: MessageShares,
    mut outbox: Out,
) {
    let opened = tokio::select! {
        opened = open(&gateway, &broker, &mut frames) => opened,
        () = gateway.stopping.drains() => Err(gateway.shutting_down()),
        () = outbox.gone() => return,
    };
    let end = match opened {
        Ok((stream, opened)) => {
            let Stream {
                namespace,
                stream,
                next_sequence,
            } = stream;
            outbox.push(frame(publish_stream_response::Frame::Opened(opened)));
            // Releases the share of the first frame, which has been answered.
            drop(shares.next());
            let session = Session {
                flow: Flow::new(gateway.broker.admission(), &shares),
                shares,
                gateway,
                client,
                trace,
                namespace,
                stream,
                next_sequence,
                under_way: VecDeque::new(),
                messages: 0,
                bytes: 0,
            };
            session.run(frames, &mut outbox).await
        }
        Err(problem) => Err(End::Problem(problem)),
    };
    match end {
        Ok(()) => outbox.end(Ok(())).await,
        Err(End::Problem(problem)) => outbox.end(Err(problem)).await,
        Err(End::Gone) => {}
    }
}

fn frame(frame: publish_stream_response::Frame) -> v1::PublishStreamResponse {
    v1::PublishStreamResponse { frame: Some(frame) }
}

/// A stream that was opened.
struct Stream {
    namespace: String,
    stream: Pipeline,
    next_sequence: NextSequence,
}

async fn open(
    gateway: &Arc<Gateway>,
    broker: &OnBehalf,
    frames: &mut Frames,
) -> Checked<(Stream, v1::PublishOpened)> {
    let first = timeout(limits::OPEN_WAIT_MAX, next_frame(frames)).await;
    let first = first.unwrap_or_else(|_| Err(first_frame_missing()))?;
    let Some(publish_stream_request::Frame::Open(open)) = first.and_then(|first| first.frame)
    else {
        return Err(first_frame_missing());
    };
    check::namespace(&open.namespace).map_err(|problem| problem.inside("open"))?;
    let producer = producer(&open)?;
    let stream = broker.publish_stream(&open.namespace, producer).await?;
    let last_sequence = last_sequence(broker, &open.namespace, producer).await?;
    let opened = v1::PublishOpened {
        last_sequence,
        credit_messages: limits::STREAM_CREDIT_MESSAGES,
        credit_bytes: limits::STREAM_CREDIT_BYTES,
        leader_address: gateway.leader_elsewhere().unwrap_or_default(),
        body_bytes_max: gateway.limits.body_bytes_max as u64,
    };
    let next_sequence = NextSequence {
        next: last_sequence + 1,
        may_repeat: producer.is_some(),
        open: None,
    };
    let stream = Stream {
        stream,
        namespace: open.namespace,
        next_sequence,
    };
    Ok((stream, opened))
}

fn producer(open: &v1::PublishOpen) -> Checked<Option<Producer>> {
    if open.producer_id.is_empty() {
        if open.epoch != 0 {
            return Err(Problem::invalid_field("open.epoch", "0 without a producer"));
        }
        return Ok(None);
    }
    let id = convert::producer_id(&open.producer_id, "open.producer_id")?;
    if open.epoch == 0 {
        return Err(Problem::invalid_field(
            "open.epoch",
            "the epoch that OpenProducer gave",
        ));
    }
    Ok(Some(Producer {
        id,
        epoch: open.epoch,
    }))
}

/// The producer's last sequence; 0 without a producer. Also checks that it is known, not fenced, and the caller's own.
async fn last_sequence(
    broker: &OnBehalf,
    namespace: &str,
    producer: Option<Producer>,
) -> Checked<u64> {
    let deadline = Instant::now() + limits::DEADLINE_DEFAULT;
    let namespace = namespace_or_default(namespace);
    let read = broker.read(deadline, |state| {
        let known = producer.map(|producer| state.producer(namespace, producer.id));
        (state.has_namespace(namespace), known)
    });
    let (has_namespace, known) = read.await?;
    if !has_namespace {
        return Err(Problem::namespace_not_found(namespace));
    }
    match (producer, known) {
        (None, _) | (_, None) => Ok(0),
        (Some(_), Some(None)) => Err(Problem::from(&Rejection::UnknownProducer)),
        (Some(mine), Some(Some(known))) if mine.epoch < known.epoch => {
            Err(Problem::from(&Rejection::ProducerFenced {
                current_epoch: known.epoch,
            }))
        }
        (Some(_), Some(Some(known))) if known.user != broker.caller().user() => {
            Err(Problem::from(&Rejection::UnknownProducer))
        }
        (Some(mine), Some(Some(known))) if mine.epoch > known.epoch => Err(Problem::invalid_field(
            "open.epoch",
            "the epoch that OpenProducer gave",
        )),
        (Some(_), Some(Some(known))) => Ok(known.last_sequence),
    }
}

/// The sequence that must come next, and whether an older one may.
struct NextSequence {
    next: u64,
    may_repeat: bool,
    /// The sequence of a producer's invalid message. All later messages are refused until another message takes that sequence.
    open: Option<u64>,
}

impl NextSequence {
    fn take(&mut self, first: u64, count: u64) -> Checked<()> {
        let fits = if self.may_repeat {
            first <= self.next
        } else {
            first == self.next
        };
        if first == 0 || !fits {
            let or_less = if self.may_repeat {
                ", or one that is sent again"
            } else {
                ""
            };
            let must = format!("{}, the next one{or_less}; it is {first}", self.next);
            return Err(Problem::invalid_field("batch.first_sequence", must));
        }
        let end = first.checked_add(count);
        let end = end.ok_or_else(|| Problem::invalid_field("batch.first_sequence", "smaller"))?;
        self.next = self.next.max(end);
        self.open = self.open.filter(|open| *open < first);
        Ok(())
    }

    fn leave_open(&mut self, sequence: u64) {
        if self.may_repeat {
            self.open.get_or_insert(sequence);
        }
    }

    /// The log would say the same, unless the refused message is stored meanwhile from another stream; the client was told otherwise.
    fn check_open(&self) -> Checked<()> {
        match self.open {
            Some(expected) => Err(Problem::from(&Rejection::OutOfSequence { expected })),
            None => Ok(()),
        }
    }
}

struct Session {
    gateway: Arc<Gateway>,
    client: Option<Arc<Client>>,
    flow: Flow,
    shares: MessageShares,
    trace: Trace,
    namespace: String,
    stream: Pipeline,
    next_sequence: NextSequence,
    /// Each frame that is not confirmed, or each part of it.
    under_way: VecDeque<UnderWay>,
    /// The total messages and bytes of `under_way`.
    messages: u64,
    bytes: u64,
}

/// What messages of one frame, which are decided together, hold until they are confirmed.
struct UnderWay {
    messages: u64,
    bytes: u64,
    publishing: Publishing,
    share: Option<MessageShare>,
    /// The first sequence and the reason for the refusal, if the messages were refused without reaching the broker.
    refused: Option<(u64, Problem)>,
}

impl Session {
    async fn run(mut self, mut frames: Frames, outbox: &mut Out) -> Result<(), End> {
        let (mut open, mut leaving, mut refused) = (true, false, None);
        let (quorum_loss, stopping) = (
            self.gateway.quorum_loss.clone(),
            self.gateway.stopping.clone(),
        );
        // Created once, because each wait takes a lock when it starts and when it ends.
        let mut ends = WhenWoken::new(stopping.ends());
        let mut drains = WhenWoken::new(stopping.drains());
        let mut is_alone = WhenWoken::new(quorum_loss.begins());
        let mut revoked = WhenWoken::new(self.stream.revoked());
        loop {
            if let Some(told) = self.refuse() {
                outbox.push(frame(publish_stream_response::Frame::Confirm(told)));
            }
            outbox.hand_over();
            if !open && self.under_way.is_empty() && outbox.is_empty() {
                return match (refused, leaving) {
                    (Some(problem), _) => Err(End::Problem(problem)),
                    (None, true) => self.leave(outbox),
                    (None, false) => Ok(()),
                };
            }
            let takes = open && !outbox.is_full() && !self.flow.is_blocked();
            tokio::select! {
                biased;
                () = &mut ends => return Err(self.gateway.cut_off().into()),
                () = &mut is_alone => return Err(self.gateway.lost_quorum().into()),
                () = &mut drains, if open => {
                    // Frames that are still unread are never accepted.
                    (open, leaving) = (false, true);
                }
                // Accepted messages are confirmed first, so the refusal applies to all other messages.
                problem = &mut revoked, if open => (open, refused) = (false, Some(problem)),
                sent = outbox.advance() => sent?,
                flow = self.flow.next(), if !outbox.is_full() => {
                    outbox.push(frame(publish_stream_response::Frame::Flow(flow)));
                }
                // Runs even while the client does not read, since messages in flight hold budget that others wait for. No more
                // frames are read from the client then, so at most one window of confirms waits.
                Some(confirm) = self.stream.next() => self.confirm(confirm, outbox)?,
                frame = next_frame(&mut frames), if takes => {
                    let taken = match frame {
                        Ok(Some(frame)) => self.take(frame).await.map(Some),
                        Ok(None) => Ok(None),
                        Err(problem) => Err(problem),
                    };
                    match taken {
                        Ok(Some(())) => {}
                        Ok(None) => open = false,
                        // Accepted messages are confirmed first, so that the client knows which frame was refused.
                        Err(problem) => (open, refused) = (false, Some(problem)),
                    }
                },
            }
        }
    }

    /// Sends the client to another node, once all accepted messages are confirmed.
    fn leave(&self, outbox: &mut Out) -> Result<(), End> {
        let go_away = v1::GoAway {
            addresses: self.gateway.elsewhere(),
        };
        outbox.push(frame(publish_stream_response::Frame::GoAway(go_away)));
        Err(self.gateway.shutting_down().into())
    }

    async fn take(&mut self, frame: v1::PublishStreamRequest) -> Checked<()> {
        let share = self.shares.next();
        let Some(publish_stream_request::Frame::Batch(batch)) = frame.frame else {
            return Err(match frame.frame {
                Some(_) => first_frame_missing(),
                None => Problem::invalid_field("frame", "`batch`"),
            });
        };
        if let Some(client) = &self.client {
            client.sends(&self.namespace, &batch.items);
        }
        let count = batch.items.len() as u64;
        let mut publishing = self.gateway.spans.publishing(&batch.items, &self.trace);
        let parts = self.parts(batch.items)?;
        let parts = self.stream.allowed(parts).await?;
        self.next_sequence.take(batch.first_sequence, count)?;
        self.hold_to_credit(count, parts.iter().map(BatchPart::bytes).sum())?;
        publishing.handed_over();
        let mut sequence = batch.first_sequence;
        for part in parts {
            let (messages, bytes) = (part.count(), part.bytes());
            let rest = publishing.split_off(messages);
            let taken = match part {
                BatchPart::Messages(messages) => self
                    .next_sequence
                    .check_open()
                    .map(|()| self.stream.send(sequence, messages)),
                BatchPart::Wrong(problem) => {
                    self.next_sequence.leave_open(sequence);
                    Err(problem)
                }
            };
            self.messages += messages as u64;
            self.bytes += bytes;
            self.under_way.push_back(UnderWay {
                messages: messages as u64,
                bytes,
                publishing: mem::replace(&mut publishing, rest),
                share: None,
                refused: taken.err().map(|problem| (sequence, problem)),
            });
            sequence += messages as u64;
        }
        if let Some(last) = self.under_way.back_mut() {
            last.share = share;
        }
        Ok(())
    }

    /// Splits the messages of a frame into parts; each invalid message is a part of its own.
    fn parts(&self, items: Vec<v1::PublishItem>) -> Checked<Vec<BatchPart>> {
        let (limits, broker) = (&self.gateway.limits, &self.gateway.broker);
        let messages = convert::messages(items, limits, &self.trace);
        let messages = messages.map(|message| broker.understood(message?));
        let parts = limits.parts(messages);
        parts.map_err(|problem| problem.inside("batch"))
    }

    /// Holds the client to its credit, which is within what the broker's stream may have unconfirmed.
    fn hold_to_credit(&self, count: u64, bytes: u64) -> Checked<()> {
        let over_messages = self.messages + count > u64::from(limits::STREAM_CREDIT_MESSAGES);
        let over_bytes = self.messages > 0 && self.bytes + bytes > limits::STREAM_CREDIT_BYTES;
        if over_messages || over_bytes {
            let must = format!(
                "within the credit: {} messages and {} bytes unconfirmed; wait for confirms",
                limits::STREAM_CREDIT_MESSAGES,
                limits::STREAM_CREDIT_BYTES
            );
            return Err(Problem::invalid_field("batch.items", must));
        }
        Ok(())
    }

    /// Removes the oldest part in flight, which has been decided.
    fn pop(&mut self) -> Option<UnderWay> {
        let decided = self.under_way.pop_front()?;
        self.messages -= decided.messages;
        self.bytes -= decided.bytes;
        Some(decided)
    }

    fn is_refused_next(&self) -> bool {
        let next = self.under_way.front();
        next.is_some_and(|next| next.refused.is_some())
    }

    /// Returns the confirm for parts that were refused without the broker and have no undecided part before them.
    fn refuse(&mut self) -> Option<v1::PublishConfirm> {
        let mut told = None;
        while self.is_refused_next() {
            let decided = self.pop()?;
            let (sequence, problem) = decided.refused?;
            decided.publishing.done(Err(&problem));
            (0..decided.messages).for_each(|_| self.gateway.calls.refused(problem.reason()));
            let told = told.get_or_insert_with(v1::PublishConfirm::default);
            convert::refuse(sequence, decided.messages, &problem, told);
        }
        told
    }

    fn count_refused(&self, published: &Published) {
        for item in &published.refused {
            let reason = Problem::from(&item.rejection).reason();
            self.gateway.calls.refused(reason);
        }
        let full_queues = &self.gateway.calls.full_queues;
        full_queues.count(&self.namespace, &published.refused);
    }

    /// Sends a confirm in one frame with any others that are already available.
    fn confirm(&mut self, first: Confirm, outbox: &mut Out) -> Result<(), End> {
        let mut told = v1::PublishConfirm::default();
        let mut next = first;
        let mut together = 0;
        let ended = loop {
            let Confirm {
                first_sequence,
                count,
                result,
            } = next;
            if let Some(confirmed) = self.pop() {
                confirmed.publishing.done(result.as_ref());
            }
            match result {
                Ok(published) => {
                    self.count_refused(&published);
                    let refusal = |rejection: &Rejection| self.stream.refusal(rejection);
                    convert::confirm(first_sequence, count, &published, refusal, &mut told);
                }
                Err(problem) => break Some(problem),
            }
            together += 1;
            let is_last = self.under_way.is_empty() || self.is_refused_next();
            if together == limits::CONFIRMS_TOGETHER_MAX || is_last {
                break None;
            }
            match self.stream.next().now_or_never().flatten() {
                Some(more) => next = more,
                None => break None,
            }
        };
        if together > 0 {
            outbox.push(frame(publish_stream_response::Frame::Confirm(told)));
        }
        ended.map_or(Ok(()), |problem| Err(problem.into()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sequences_go_on_or_repeat_but_never_skip() {
        let mut next = NextSequence {
            next: 5,
            may_repeat: true,
            open: None,
        };
        assert!(next.take(6, 1).is_err() && next.take(0, 1).is_err());
        assert!(next.take(u64::MAX, 1).is_err());
        assert!(next.take(5, 3).is_ok() && next.take(2, 2).is_ok());
        assert_eq!(next.next, 8);
        next.leave_open(6);
        assert!(next.take(8, 1).is_ok() && next.check_open().is_err());
        assert!(next.take(6, 1).is_ok() && next.check_open().is_ok());
        let mut strict = NextSequence {
            next: 1,
            may_repeat: false,
            open: None,
        };
        assert!(strict.take(1, 2).is_ok() && strict.take(1, 2).is_err());
        assert!(strict.take(3, u64::MAX).is_err());
        strict.leave_open(2);
        assert!(strict.check_open().is_ok());
    }
}
