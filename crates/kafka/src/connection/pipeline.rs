//! The Produce requests of a connection that are in flight.

use std::collections::VecDeque;
use std::sync::Arc;

use bytes::Bytes;
use futures::FutureExt;
use futures::future::BoxFuture;
use ticketrail_broker::{CallBudgets, CallKind, Share, WhenWoken};
use ticketrail_gateway::Gateway;
use ticketrail_gateway::metrics::OpenCall;
use tokio::time::timeout_at;

use super::dispatch::decode;
use super::table::refuse;
use super::{Close, Connection, Output};
use crate::addresses::Addresses;
use crate::call::NOTICES;
use crate::calls::produce::Producing;
use crate::error::{Error, Subject};
use crate::limits::{
    FREE_ITEMS_MAX, ITEM_BYTES, ITEMS_MAX, PIPELINED_BYTES_MAX, PIPELINED_REQUESTS_MAX,
};
use crate::wire::{Encode, Header, ProduceRequest, Request, Writer};

pub(super) struct Pipeline {
    producing: Producing,
    pending: VecDeque<Pending>,
    bytes: usize,
    gateway: Arc<Gateway>,
    /// `None` once the quorum was lost with requests in flight.
    quorum_loss: Option<WhenWoken<BoxFuture<'static, ()>>>,
}

struct Pending {
    header: Header,
    bytes: usize,
    open: OpenCall,
}

pub(super) struct Answer {
    frame: Option<Vec<Bytes>>,
    closes: bool,
}

impl Answer {
    pub(super) fn send(self, output: &mut Output) -> Result<(), Close> {
        if let Some(frame) = self.frame {
            output.push(frame);
        }
        if self.closes { Err(Close) } else { Ok(()) }
    }
}

impl Pipeline {
    pub(super) fn new(gateway: &Arc<Gateway>) -> Self {
        let loss = gateway.quorum_loss.clone();
        Self {
            producing: Producing::default(),
            pending: VecDeque::new(),
            bytes: 0,
            gateway: Arc::clone(gateway),
            quorum_loss: Some(WhenWoken::new(async move { loss.begins().await }.boxed())),
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.pending.is_empty()
    }

    pub(super) fn has_room(&self) -> bool {
        self.pending.len() < PIPELINED_REQUESTS_MAX && self.bytes < PIPELINED_BYTES_MAX
    }

    /// The answer to the oldest request. Cancel-safe.
    pub(super) async fn next(&mut self) -> Answer {
        let produced = match &mut self.quorum_loss {
            Some(loss) => tokio::select! {
                biased;
                produced = self.producing.next() => Some(produced),
                () = loss => None,
            },
            None => None,
        };
        let Pending {
            header,
            bytes,
            open,
        } = self.pending.pop_front().expect("a request is in flight");
        self.bytes -= bytes;
        let frame = |response: &dyn Encode| {
            Writer::frame(
                &ProduceRequest::API,
                header.version,
                header.correlation_id,
                response,
            )
        };
        if let Some(produced) = produced {
            open.end(produced.problem.as_ref());
            return Answer {
                frame: produced.response.map(|it| frame(&it)),
                closes: produced.closes,
            };
        }
        // The client repeats these requests on another node, so this one must stop trying.
        (self.quorum_loss, self.producing) = (None, Producing::default());
        let problem = self.gateway.lost_quorum();
        open.end(Some(&problem));
        let refusal =
            refuse::<ProduceRequest>(&header, &Error::of(&problem, Subject::Writing), ITEMS_MAX);
        Answer {
            frame: refusal.map(|it| frame(&*it)),
            closes: true,
        }
    }
}

impl Connection {
    pub(super) async fn produce(
        &mut self,
        header: Header,
        arriving: Option<Share>,
        open: OpenCall,
    ) -> Result<(), Close> {
        let api = &ProduceRequest::API;
        let call = match self
            .admit(api.method, CallKind::Publish, header.version)
            .await
        {
            Ok(call) => call,
            // The connection ends, so that no later request overtakes this one.
            Err(problem) => {
                open.end(Some(&problem));
                self.answer_all().await?;
                let error = Error::of(&problem, Subject::Writing);
                if let Some(refusal) = refuse::<ProduceRequest>(&header, &error, FREE_ITEMS_MAX) {
                    self.respond(api, &header, &*refusal);
                } else {
                    NOTICES.once(&format!(
                        "records with `acks=0` are lost: {}",
                        problem.message()
                    ));
                }
                return Err(Close);
            }
        };
        Addresses::note_arrived(call.gateway(), call.origin());
        let (admission, own) = (call.gateway().admission(), &call.session.connection.publish);
        // This kind waits for its share.
        let budgets = CallBudgets::new(admission, CallKind::PublishStream, Some(own));
        let prepared = async {
            let (request, items, items_share) =
                decode(&call, &admission.memory.waiting_calls, api, 0, |max| {
                    header.request::<ProduceRequest>(max)
                })
                .await?;
            let bytes = header.rest.len() + items * ITEM_BYTES;
            let share = timeout_at(call.deadline, budgets.take(bytes)).await;
            // From here on, the share of the publish covers the frame and its items.
            drop((arriving, items_share));
            Ok((request, bytes, share.map_err(|_| Close)?))
        };
        let (request, bytes, share) = self.while_answering(prepared).await?;
        if request.transactional_id.is_some() {
            call.note_whether_open(&self.input.reader);
        }
        self.pipeline.producing.start(call, request, share).await;
        self.pipeline.bytes += bytes;
        self.pipeline.pending.push_back(Pending {
            header,
            bytes,
            open,
        });
        Ok(())
    }

    /// Waits for memory, which this connection's own requests may hold until they are answered.
    async fn while_answering<T>(
        &mut self,
        wait: impl Future<Output = Result<T, Close>>,
    ) -> Result<T, Close> {
        let mut wait = std::pin::pin!(wait);
        loop {
            tokio::select! {
                biased;
                result = &mut wait => return result,
                answer = self.pipeline.next(), if !self.pipeline.is_empty() => answer.send(&mut self.output)?,
                written = self.output.flush(), if !self.output.is_flushed() => written?,
            }
        }
    }
}
