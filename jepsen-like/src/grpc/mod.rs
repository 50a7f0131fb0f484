//! A client of the public gRPC API that records each call. It uses the generated stubs, since a library would hide its retries.

pub(crate) mod body;
mod consume;
mod namespace;
mod publish;
mod queue;
mod status;

use std::collections::HashMap;
use std::error::Error as _;
use std::iter;
use std::sync::Arc;
use std::time::Duration;

pub(crate) use consume::{Lease, acknowledge, delivery};
pub(crate) use namespace::InNamespace;
pub(crate) use publish::Batch;
pub(crate) use queue::{Source, settings};
use rand::rngs::StdRng;
use rand::seq::IteratorRandom as _;
use rand::{RngExt as _, SeedableRng as _};
use ticketrail_checker::history::{Action, Micros, Operation, Outcome};
use ticketrail_proto::v1::{GetClusterRequest, GetClusterResponse};
use ticketrail_tests::cluster::{Authorization, Clients, NodeId, Refused, millis, secs};
use tokio::time::{sleep, timeout};
use tonic::{ConnectError, Status};

use crate::context::{Context, Phase};
use crate::shard::Shard;

/// The reasons for which `docs/errors.md` promises that nothing was done. Any other error leaves the outcome unknown.
const NO_EFFECT: [&str; 10] = [
    NOT_SENT,
    "NO_LEADER",
    "NOT_ALLOWED",
    "NOT_LOGGED_IN",
    "NOT_PROPOSED",
    "OVERLOADED",
    "POSITION_OUT_OF_RANGE",
    "QUEUE_FULL",
    "SHUTTING_DOWN",
    "TRANSACTION_REFUSED",
];
const NOT_SENT: &str = "no connection";
pub(crate) const CALL_TIMEOUT: Duration = secs(2);
/// What a node is told. It is shorter, so that the history has the node's own account of a call that took too long.
pub(crate) const DEADLINE: Duration = millis(1_800);
const RETRY_PAUSE: Duration = millis(20);

pub(crate) struct Client {
    pub(crate) context: Arc<Context>,
    pub(crate) rng: StdRng,
    /// The node for all calls. Without one, each call goes to a random member.
    pub(crate) pinned: Option<NodeId>,
    pub(crate) timeout: Duration,
    pub(crate) credentials: Authorization,
    /// The namespace of all calls, and the shard that is meant to have it.
    pub(crate) namespace: String,
    pub(crate) shard: Shard,
    number: u64,
    /// The node of the last failed call, which is chosen less often.
    suspect: NodeId,
    failures: u32,
    connections: HashMap<NodeId, Clients>,
}

/// A finished call.
pub(crate) struct Call<T> {
    node: NodeId,
    pub(crate) start: Micros,
    end: Micros,
    /// The answer, or the error's reason.
    pub(crate) result: Result<T, String>,
}

/// Makes one unary call, as in `rpc!(client, consumer.receive, request)`.
macro_rules! rpc {
    ($client:expr, $service:ident.$method:ident, $request:expr) => {{
        let request = $crate::grpc::InNamespace::in_namespace(&$request, &$client.namespace);
        let request = ticketrail_tests::cluster::within($crate::grpc::DEADLINE, request);
        $client
            .call(|mut node| async move { Ok(node.$service.$method(request).await?.into_inner()) })
            .await
    }};
}
pub(crate) use rpc;

/// Repeats a call until it succeeds or the run is over, and records each attempt as the optional action. The result is an `Option`.
macro_rules! rpc_until_ok {
    ($client:expr, $service:ident.$method:ident, $request:expr $(, $action:expr)?) => {
        loop {
            let call = $crate::grpc::rpc!($client, $service.$method, $request);
            $($client.record(&call, $action);)?
            if call.result.is_ok() || !$client.is_running() {
                break call.result.ok();
            }
        }
    };
}
pub(crate) use rpc_until_ok;

impl Client {
    pub(crate) fn new(context: &Arc<Context>, number: u64) -> Self {
        Self {
            context: Arc::clone(context),
            rng: StdRng::seed_from_u64(context.seed ^ (number << 32)),
            pinned: None,
            timeout: CALL_TIMEOUT,
            credentials: Authorization::default(),
            namespace: Shard::MAIN.namespace().to_owned(),
            shard: Shard::MAIN,
            number,
            suspect: 0,
            failures: 0,
            connections: HashMap::new(),
        }
    }

    /// From now on it works in the namespace of this shard, through the nodes of all shards.
    pub(crate) fn enter(&mut self, shard: Shard) {
        (self.shard, self.namespace) = (shard, shard.namespace().to_owned());
    }

    pub(crate) fn is_running(&self) -> bool {
        self.context.state().phase != Phase::Done
    }

    pub(crate) fn is_loading(&self) -> bool {
        self.context.state().phase == Phase::Load
    }

    /// Waits for a random time with this mean. Returns whether producers should continue.
    pub(crate) async fn pace(&mut self, mean_ms: u64) -> bool {
        sleep(millis(self.rng.random_range(0..=2 * mean_ms))).await;
        self.is_loading()
    }

    /// The view of any node, unless the run ends before one answers.
    pub(crate) async fn view(&mut self) -> Option<GetClusterResponse> {
        rpc_until_ok!(self, cluster.get_cluster, GetClusterRequest {})
    }

    pub(crate) async fn call<T, F>(&mut self, call: impl FnOnce(Clients) -> F) -> Call<T>
    where
        F: Future<Output = Result<T, Status>>,
    {
        let (node, clients) = self.connect();
        let start = self.context.now();
        let result = match timeout(self.timeout, Box::pin(call(clients))).await {
            Ok(result) => result.map_err(|status| reason(&status)),
            Err(_) => Err("no answer".to_owned()),
        };
        let end = self.context.now();
        if result.is_ok() {
            self.failures = 0;
        } else {
            // The connection may lead to a machine that has vanished.
            if Duration::from_micros(end - start) >= DEADLINE {
                self.connections.remove(&node);
            }
            (self.suspect, self.failures) = (node, self.failures + 1);
            // Pinned clients measure the time without service, so they do not back off.
            sleep(RETRY_PAUSE * self.pinned.map_or(self.failures.min(20), |_| 1)).await;
        }
        Call {
            node,
            start,
            end,
            result,
        }
    }

    pub(crate) fn record<T>(&self, call: &Call<T>, action: Action) {
        let shard = match &action {
            Action::Status { .. } => self.context.state().shards[&call.node],
            Action::Publish { items, .. } => {
                let stored = items.iter().find(|item| item.id != 0);
                stored.map_or(self.shard, |item| Shard::of_message(item.id))
            }
            _ => self.shard,
        };
        self.context.record(&Operation {
            line: 0,
            client: self.number,
            node: call.node,
            shard: shard.0,
            start: call.start,
            end: call.end,
            outcome: match &call.result {
                Ok(_) => Outcome::Ok,
                Err(reason) if NO_EFFECT.contains(&reason.as_str()) => Outcome::Fail,
                Err(_) => Outcome::Info,
            },
            error: call.error().to_owned(),
            action,
        });
    }

    fn connect(&mut self) -> (NodeId, Clients) {
        let state = self.context.state();
        let avoided = if self.rng.random_bool(0.7) {
            self.suspect
        } else {
            0
        };
        let others = state.addresses.iter().filter(|(id, _)| **id != avoided);
        let pinned = self
            .pinned
            .and_then(|id| state.addresses.get_key_value(&id));
        let (node, address) = pinned
            .or_else(|| others.choose(&mut self.rng))
            .expect("a cluster keeps at least two members");
        self.connections
            .retain(|id, _| state.addresses.contains_key(id));
        let clients = self
            .connections
            .entry(*node)
            .or_insert_with(|| Clients::over_tls(address, self.context.connector.clone()));
        (*node, clients.logged_in(&self.credentials))
    }
}

impl<T> Call<T> {
    /// The error's reason, or an empty string.
    pub(crate) fn error(&self) -> &str {
        self.result.as_ref().err().map_or("", String::as_str)
    }
}

fn reason(status: &Status) -> String {
    let mut causes = iter::successors(status.source(), |cause| (*cause).source());
    if causes.any(|cause| cause.is::<ConnectError>()) {
        return NOT_SENT.to_owned();
    }
    match Refused::from(status).reason {
        reason if reason.is_empty() => format!("{:?}", status.code()),
        reason => reason,
    }
}
