//! An ordered, pipelined way to one peer: requests go out in the order in which they were made, on a connection of their own
//! (see `wire`), and are answered in that order, one for one.

use std::collections::VecDeque;
use std::sync::Arc;

use futures::{SinkExt, StreamExt};
use prost::Message;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc, oneshot};
use tokio::time::Instant;
use tonic::Status;

use super::dial::{Dialer, Dialled, in_time};
use super::pause::Pause;
use super::wire::{self, Kind};
use crate::limits;

/// Why a request of a pipeline brought no answer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum PipelineError {
    /// The request was not sent.
    NotSent(String),
    /// The connection ended before the answer; the request may or may not have arrived.
    Broken(String),
}

/// An ordered, pipelined connection to one peer, with requests `Q` and answers `A`.
pub(crate) struct PeerPipeline<Q, A> {
    calls: mpsc::Sender<Call<Q, A>>,
    budget: Arc<Semaphore>,
}

struct Call<Q, A> {
    request: Q,
    waiting: Waiting<A>,
}

/// A caller that waits for an answer, and the budget share that its request holds until then.
struct Waiting<A> {
    answer: oneshot::Sender<Result<A, PipelineError>>,
    _share: OwnedSemaphorePermit,
}

impl<A> Waiting<A> {
    fn answer(self, answer: Result<A, PipelineError>) {
        // An error means that the caller has timed out.
        let _ = self.answer.send(answer);
    }
}

impl<Q: Message + 'static, A: Message + Default + 'static> PeerPipeline<Q, A> {
    /// Creates a pipeline and spawns its task, which ends when the pipeline is dropped.
    pub(super) fn start(dialer: Arc<Dialer>, kind: Kind, pause: Arc<Pause>) -> Self {
        let (calls, waiting) = mpsc::channel(limits::PEER_CALLS_MAX);
        tokio::spawn(
            PipelineTask {
                dialer,
                kind,
                calls: waiting,
                pause,
                unanswered_since: None,
            }
            .run(),
        );
        Self {
            calls,
            budget: Arc::new(Semaphore::new(limits::PEER_BYTES_MAX)),
        }
    }

    /// Sends a request. Requests go out in the order of these calls, regardless of when the returned futures are first polled.
    pub(crate) fn call(
        &self,
        request: Q,
    ) -> impl Future<Output = Result<A, PipelineError>> + use<Q, A> {
        let sent = self.send(request);
        async move {
            match sent {
                Some(answered) => answered.await.unwrap_or_else(|_| {
                    Err(PipelineError::Broken("this node is stopping".to_owned()))
                }),
                None => Err(PipelineError::NotSent(
                    "too many requests are waiting for it".to_owned(),
                )),
            }
        }
    }

    fn send(&self, request: Q) -> Option<oneshot::Receiver<Result<A, PipelineError>>> {
        let bytes = request.encoded_len().clamp(1, limits::PEER_BYTES_MAX);
        let bytes = u32::try_from(bytes).ok()?;
        let share = Arc::clone(&self.budget)
            .try_acquire_many_owned(bytes)
            .ok()?;
        let (answer, answered) = oneshot::channel();
        let waiting = Waiting {
            answer,
            _share: share,
        };
        self.calls.try_send(Call { request, waiting }).ok()?;
        Some(answered)
    }
}

struct PipelineTask<Q, A> {
    dialer: Arc<Dialer>,
    kind: Kind,
    calls: mpsc::Receiver<Call<Q, A>>,
    pause: Arc<Pause>,
    /// Since when the other side has been accepting connections and closing them without an answer.
    unanswered_since: Option<Instant>,
}

impl<Q: Message + 'static, A: Message + Default + 'static> PipelineTask<Q, A> {
    async fn run(mut self) {
        while let Some(first) = self.calls.recv().await {
            if let Some(why) = self.pause.blocks(Instant::now()) {
                self.refuse(first, &why);
                continue;
            }
            match in_time(wire::open(&self.dialer, self.kind)).await {
                Ok(stream) => {
                    self.pause.over();
                    match self.carry(first, stream).await {
                        true => self.unanswered_since = None,
                        false => self.unanswered(),
                    }
                }
                Err(error) => {
                    let why = error.to_string();
                    self.pause.failed(&why, Instant::now());
                    self.refuse(first, &why);
                }
            }
        }
    }

    /// Records a connection that closed without an answer. That is briefly normal for a peer that is about to enter the cluster.
    fn unanswered(&mut self) {
        let now = Instant::now();
        let since = *self.unanswered_since.get_or_insert(now);
        if self.kind == Kind::Entries && now - since >= limits::PEER_UNANSWERED_MAX {
            let why = "the process at that address closes the connection without an answer: another node, or one that is not a member of this cluster";
            self.pause.failed(why, now);
        }
    }

    /// Fails a request that cannot be sent, and all that wait behind it.
    fn refuse(&mut self, first: Call<Q, A>, why: &str) {
        let mut next = Some(first);
        while let Some(call) = next {
            call.waiting
                .answer(Err(PipelineError::NotSent(why.to_owned())));
            next = self.calls.try_recv().ok();
        }
    }

    /// Sends requests until the connection ends. Returns whether any was answered.
    async fn carry(&mut self, first: Call<Q, A>, stream: Dialled) -> bool {
        let (mut answers, mut requests) = wire::messages::<_, A, Q>(stream);
        let mut next = Some(first);
        let mut unanswered: VecDeque<Waiting<A>> = VecDeque::new();
        let mut answered = false;
        // An empty write buffer does not mean flushed: TLS may still hold bytes that the socket had no room for.
        let mut is_flushed = true;
        let why = loop {
            if let Some(Call { request, waiting }) = next.take() {
                unanswered.push_back(waiting);
                is_flushed = false;
                // This only buffers the request, which already has its share of the budget.
                if let Err(error) = requests.feed(request).await {
                    break error.to_string();
                }
            }
            let unsent = requests.write_buffer().len();
            let takes_more =
                unsent < limits::PEER_UNSENT_BYTES && unanswered.len() < limits::PEER_CALLS_MAX;
            tokio::select! {
                biased;
                answer = answers.next() => match answer {
                    Some(Ok(answer)) => match unanswered.pop_front() {
                        Some(waiting) => {
                            answered = true;
                            waiting.answer(Ok(answer));
                        }
                        None => break "an answer without a request".to_owned(),
                    },
                    None => break "the peer closed the connection".to_owned(),
                    Some(Err(error)) => break error.to_string(),
                },
                call = self.calls.recv(), if takes_more => match call {
                    // Skip a request whose caller no longer waits.
                    Some(call) if call.waiting.answer.is_closed() => {}
                    Some(call) => next = Some(call),
                    None => return answered,
                },
                sent = requests.flush(), if !is_flushed => match sent {
                    Ok(()) => {
                        is_flushed = true;
                        wire::shrink(&mut requests);
                    }
                    Err(error) => break error.to_string(),
                },
            }
        };
        for waiting in unanswered {
            waiting.answer(Err(PipelineError::Broken(why.clone())));
        }
        answered
    }
}

/// Formats a gRPC status as its code and message.
pub(crate) fn describe(status: &Status) -> String {
    format!("{:?}: {}", status.code(), status.message())
}

#[cfg(test)]
mod tests {
    use futures::future::join_all;
    use ticketrail_proto::peer::{ForwardRequest, ForwardResponse};
    use tokio::net::TcpListener;

    use super::*;
    use ticketrail_gateway::tls::Encryption;

    type Forwards = PeerPipeline<ForwardRequest, ForwardResponse>;

    /// A pipeline to a listener of this test.
    async fn pipeline() -> (Forwards, TcpListener) {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap().to_string();
        let dialer = Dialer::new(&address, Encryption::default());
        let pipeline = PeerPipeline::start(dialer, Kind::Forwards, Arc::new(Pause::new(&address)));
        (pipeline, listener)
    }

    fn request(request_id: u64, bytes: usize) -> ForwardRequest {
        ForwardRequest {
            request_id,
            commands: vec![vec![7; bytes].into()],
            ..Default::default()
        }
    }

    /// Answers `count` requests of the next connection in order, then closes it.
    async fn answer(listener: &TcpListener, count: usize) -> Vec<ForwardRequest> {
        let (mut stream, _) = listener.accept().await.unwrap();
        assert_eq!(Kind::accept(&mut stream).await.unwrap(), Kind::Forwards);
        let (mut requests, mut answers) = wire::messages::<_, ForwardRequest, _>(stream);
        let mut taken = Vec::new();
        while taken.len() < count {
            let request = requests.next().await.unwrap().unwrap();
            let answer = ForwardResponse {
                request_id: request.request_id,
                ..Default::default()
            };
            answers.send(answer).await.unwrap();
            taken.push(request);
        }
        taken
    }

    #[tokio::test]
    async fn requests_of_any_size_arrive_in_their_order_and_find_their_answers() {
        let (pipeline, listener) = pipeline().await;
        let sizes = [0, 3 << 20, 1, 70_000, 8_192];
        let requests = (1..).zip(sizes).map(|(id, bytes)| request(id, bytes));
        let requests: Vec<_> = requests.collect();
        let calls: Vec<_> = requests
            .iter()
            .cloned()
            .map(|one| pipeline.call(one))
            .collect();
        let (answers, taken) = tokio::join!(join_all(calls), answer(&listener, sizes.len()));
        assert_eq!(taken, requests);
        let ids = answers.into_iter().map(|answer| answer.unwrap().request_id);
        assert_eq!(ids.collect::<Vec<_>>(), [1, 2, 3, 4, 5]);
    }

    #[tokio::test]
    async fn what_is_under_way_when_the_peer_closes_is_in_doubt_and_the_next_goes_again() {
        let (pipeline, listener) = pipeline().await;
        let calls = [request(1, 10), request(2, 10)].map(|one| pipeline.call(one));
        let (answers, _) = tokio::join!(join_all(calls), answer(&listener, 1));
        assert!(answers[0].is_ok());
        assert!(
            matches!(answers[1], Err(PipelineError::Broken(_))),
            "{answers:?}"
        );
        let (again, _) = tokio::join!(pipeline.call(request(3, 10)), answer(&listener, 1));
        assert_eq!(again.unwrap().request_id, 3);
        drop(listener);
        let refused = pipeline.call(request(4, 10)).await;
        assert!(refused.is_err(), "{refused:?}");
    }
}
