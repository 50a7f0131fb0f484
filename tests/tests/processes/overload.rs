//! Ten times the load that the cluster sustains, with consumers that do not move and connections that
//! say nothing: what is taken is taken as fast as before, what is refused is refused at once, memory
//! stays in its bounds, and a lease that is extended in time lives.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use bytes::{BufMut as _, Bytes};
use http::uri::PathAndQuery;
use prost::{EncodeError, Message as _};
use ticketrail_proto::unary::{AnyCodec, Encode, Outgoing, Unary as _};
use ticketrail_proto::v1::consume_response::Frame as FromConsumer;
use ticketrail_proto::v1::publish_stream_request::Frame as ToPublisher;
use ticketrail_proto::v1::publish_stream_response::Frame as FromPublisher;
use ticketrail_proto::v1::{
    ConsumeOpen, PublishBatch, PublishOpen, PublishRequest, PublishStreamRequest, SettleKind,
    SettleOutcome,
};
use ticketrail_tests::cluster::consumer::{open, range, receive, settle};
use ticketrail_tests::cluster::producer::{batch, item, publish};
use ticketrail_tests::cluster::{
    Builder, Clients, Cluster, Consumer, Producer, Refused, WORKER_THREADS_VARIABLE, millis, secs,
    until, within,
};
use tokio::net::TcpStream;
use tokio::sync::{Mutex, Semaphore, mpsc};
use tokio::task::JoinSet;
use tokio::time::{MissedTickBehavior, interval, sleep, timeout};
use tokio_stream::wrappers::ReceiverStream;
use tonic::Code;
use tonic::client::Grpc;
use tonic::codec::EncodeBuf;

use crate::number;

/// Streams that the cluster is as fast with as it gets; under overload ten times as many.
const STREAMS: usize = 8;
/// Callers of the unary publish beside them; ten times as many are more than fit into the part of the
/// budget that is theirs. They wait as they are told, as the client library does; the probes do not.
const CALLERS: usize = 12;
const OVERLOAD: usize = 10;
const CONSUMERS: usize = 8;
const BODY_BYTES: usize = 1_024;
const FRAME_MESSAGES: usize = 50;
const WINDOW: usize = 500;
const MEMORY_BYTES_MAX: u64 = 1 << 30;
const STUCK_PER_CONNECTION: usize = 100;
/// Of the peak.
const GOODPUT_PERCENT_MIN: u64 = 90;
/// 99 of 100 refusals, as a client sees them that is not busy making the load.
const REFUSED_WITHIN: Duration = millis(50);
/// Callers of each node that see it, beside the load.
const PROBES: usize = 4;
/// Pause of a probe that was refused.
const PROBE_PAUSE: Duration = millis(20);
/// Of all that is confirmed, by unary calls: a quarter of the budget is theirs.
const CALLS_PERCENT_MIN: u64 = 15;
/// How long a new load runs before it is measured.
const WARM_UP: Duration = secs(1);
/// Leases that one client keeps by extending them.
const HELD: usize = 20;

/// How large a run is.
struct Form {
    /// How long each overload is measured.
    seconds: u64,
    /// The same load varies by 20 % between phases, so the goodput is the mean of many.
    rounds: usize,
    stuck: usize,
    idle: usize,
}

impl Form {
    /// `TICKETRAIL_OVERLOAD_SECONDS` replaces the seconds, and from 60 on chooses the long form.
    fn new(rounds: usize, seconds: usize) -> Self {
        let seconds = number("TICKETRAIL_OVERLOAD_SECONDS", seconds) as u64;
        Self {
            seconds,
            rounds: if seconds < 60 { rounds } else { 1 },
            // The larger numbers need a `ulimit -n` of 20,000.
            stuck: if seconds < 60 { 100 } else { 1_000 },
            idle: if seconds < 60 { 300 } else { 10_000 },
        }
    }
}

#[derive(Default)]
struct Counts {
    confirmed: AtomicU64,
    /// Of these, by unary calls.
    called: AtomicU64,
    consumed: AtomicU64,
    pauses: AtomicU64,
    extended: AtomicU64,
    /// What those saw who make the load: it holds their own waits for a processor, too.
    refused: Mutex<Vec<Duration>>,
    /// What a client saw that is not part of it.
    probed: Mutex<Vec<Duration>>,
    trouble: Mutex<Vec<String>>,
    /// The excess load and the probes stop sending.
    overload_ends: AtomicBool,
    stop: AtomicBool,
}

impl Counts {
    fn stopped(&self) -> bool {
        self.stop.load(Relaxed)
    }

    fn goes_on(&self, kind: ClientKind) -> bool {
        !self.stopped() && (matches!(kind, ClientKind::Base) || !self.overload_ends.load(Relaxed))
    }

    async fn trouble(&self, what: String) {
        if !self.stopped() {
            self.trouble.lock().await.push(what);
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs release nodes and a quiet machine"]
async fn ten_times_the_load_is_refused_at_once_and_the_goodput_holds() {
    // With more threads than cores, a refusal would measure the kernel's run queue.
    let one_thread = |builder: Builder, id| builder.environment(id, WORKER_THREADS_VARIABLE, 1);
    let builder = (1..=3).fold(Cluster::builder(), one_thread);
    let speed = survive_overloads(builder, Form::new(24, 6)).await;
    assert!(speed.goodput_percent >= GOODPUT_PERCENT_MIN);
    assert!(speed.refusal_p99 <= REFUSED_WITHIN);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs release nodes and a quiet machine"]
async fn memory_and_leases_survive_ten_times_the_load_with_both_schedulers() {
    survive_overloads(Cluster::builder(), Form::new(1, 20)).await;
}

struct Speed {
    /// Confirms and deliveries under overload, against those at the peak.
    goodput_percent: u64,
    refusal_p99: Duration,
}

/// Checks what holds at any speed: memory, leases, the share of unary calls, and that no client gets an error.
async fn survive_overloads(builder: Builder, form: Form) -> Speed {
    let limits = format!(
        "[limits]\nmemory_bytes_max = {MEMORY_BYTES_MAX}\nbody_bytes_max = 65536\n\
         batch_bytes_max = 262144\npublish_bytes_max = 5767168\n"
    );
    let cluster = builder.alone().config(&limits).start().await;
    for queue in ["work", "held", "stuck"] {
        cluster.queue(queue).lease(secs(3)).create().await;
    }
    let counts = Arc::new(Counts::default());
    let mut tasks = JoinSet::new();

    let before = resident(&cluster);
    let idle = idle(&cluster, form.idle).await;
    let each = resident(&cluster)
        .iter()
        .sum::<u64>()
        .saturating_sub(before.iter().sum());
    println!(
        "{} idle connections: {} bytes of resident memory each",
        idle.len(),
        each / idle.len() as u64
    );
    stuck(&cluster, form.stuck, &counts, &mut tasks).await;
    hold(&cluster, &counts, &mut tasks).await;
    for place in 0..CONSUMERS {
        tasks.spawn(consume(node(&cluster, place + 1), Arc::clone(&counts)));
    }
    for place in 0..STREAMS {
        let clients = node(&cluster, place);
        tasks.spawn(produce(clients, Arc::clone(&counts), ClientKind::Base));
    }
    for place in 0..CALLERS {
        let clients = node(&cluster, place);
        tasks.spawn(call(clients, Arc::clone(&counts), ClientKind::Base));
    }
    sleep(secs(2)).await;
    // The phases take turns, since the speed of a shared machine drifts by more than the margin.
    let peak_time = secs(form.seconds.div_ceil(3));
    let mut peaks = vec![measure("peak", &cluster, &counts, peak_time).await];
    let mut overloads = Vec::new();
    for _ in 0..form.rounds {
        overloads.push(overload(&cluster, &counts, secs(form.seconds)).await);
        peaks.push(measure("peak", &cluster, &counts, peak_time).await);
    }
    counts.stop.store(true, Relaxed);

    let goodput_percent = goodput_percent(&overloads, &peaks);
    let confirmed = mean(&overloads, |overload| overload.confirmed_per_second);
    let called = mean(&overloads, |overload| overload.called_per_second);
    println!("goodput: {goodput_percent} % of the peak");
    tell("by the load", &counts.refused).await;
    let probed_p99 = tell("by the probe", &counts.probed).await;
    println!(
        "{} pauses told; {} extensions",
        counts.pauses.load(Relaxed),
        counts.extended.load(Relaxed),
    );
    let trouble = counts.trouble.lock().await;
    assert!(trouble.is_empty(), "{trouble:?}");
    assert!(counts.extended.load(Relaxed) > 0);
    for overload in overloads {
        assert!(overload.resident_bytes_max <= MEMORY_BYTES_MAX / 10 * 11);
    }
    assert!(called * 100 >= confirmed * CALLS_PERCENT_MIN);
    assert!(
        cluster
            .ids()
            .iter()
            .all(|id| cluster.has_ended(*id).is_none())
    );
    tasks.shutdown().await;
    drop(idle);
    // And it goes on as if nothing had been.
    let nodes = [cluster.on(1)];
    let mut producer = Producer::open(&cluster, "").await;
    publish(&nodes, &producer.batch(vec![item("work", "after")])).await;
    Speed {
        goodput_percent,
        refusal_p99: probed_p99.expect("it was no overload"),
    }
}

/// Measures the cluster under ten times the load, and returns when it is back at its peak.
async fn overload(cluster: &Cluster, counts: &Arc<Counts>, time: Duration) -> Measured {
    counts.overload_ends.store(false, Relaxed);
    let mut excess = JoinSet::new();
    for place in STREAMS..STREAMS * OVERLOAD {
        let clients = node(cluster, place);
        excess.spawn(produce(clients, Arc::clone(counts), ClientKind::Excess));
    }
    for place in CALLERS..CALLERS * OVERLOAD {
        let clients = node(cluster, place);
        excess.spawn(call(clients, Arc::clone(counts), ClientKind::Excess));
    }
    let probe = probe(cluster, Arc::clone(counts));
    sleep(WARM_UP).await;
    let measured = measure("overload", cluster, counts, time).await;
    counts.overload_ends.store(true, Relaxed);
    probe.join().expect("the probe ends");
    // Each of them ends with its last confirm, so the nodes have nothing left to store for it.
    timeout(secs(60), excess.join_all())
        .await
        .expect("the excess load is confirmed");
    // A backlog would take CPU from the next peak, and so lower the bar.
    until("the consumers to catch up", time + secs(30), async || {
        let ready = cluster.stats("work").await.ready;
        (ready <= WINDOW as u64).then_some(()).ok_or(ready)
    })
    .await;
    measured
}

fn goodput_percent(overloads: &[Measured], peaks: &[Measured]) -> u64 {
    // Confirms alone would rise whenever the consumers fall behind.
    let goodput = |phase: &Measured| phase.confirmed_per_second + phase.consumed_per_second;
    mean(overloads, goodput) * 100 / mean(peaks, goodput)
}

fn mean(phases: &[Measured], figure: fn(&Measured) -> u64) -> u64 {
    phases.iter().map(figure).sum::<u64>() / phases.len() as u64
}

#[derive(Debug)]
#[allow(dead_code, reason = "printed")]
struct Measured {
    confirmed_per_second: u64,
    called_per_second: u64,
    consumed_per_second: u64,
    resident_bytes_max: u64,
    /// Of all nodes, a message.
    nodes_cpu_us: f64,
    /// Of this process, which makes the load on the same machine, in processors.
    load_cpus: f64,
}

async fn measure(phase: &str, cluster: &Cluster, counts: &Counts, time: Duration) -> Measured {
    let began = Instant::now();
    let before = [&counts.confirmed, &counts.called, &counts.consumed].map(|n| n.load(Relaxed));
    let cpu_before = cluster.cpu_times();
    let mut resident_bytes_max = 0;
    while began.elapsed() < time {
        sleep(millis(250)).await;
        resident_bytes_max = resident(cluster)
            .into_iter()
            .fold(resident_bytes_max, u64::max);
    }
    let per_second = |now: &AtomicU64, before| {
        let count = now.load(Relaxed) - before;
        (count as f64 / began.elapsed().as_secs_f64()) as u64
    };
    let confirmed = counts.confirmed.load(Relaxed) - before[0];
    let took = began.elapsed().as_secs_f64();
    let cpu = cluster.cpu_times();
    let [nodes, load] = [0, 1].map(|at| cpu[at].saturating_sub(cpu_before[at]).as_secs_f64());
    let measured = Measured {
        nodes_cpu_us: nodes * 1e6 / confirmed as f64,
        load_cpus: load / took,
        confirmed_per_second: per_second(&counts.confirmed, before[0]),
        called_per_second: per_second(&counts.called, before[1]),
        consumed_per_second: per_second(&counts.consumed, before[2]),
        resident_bytes_max,
    };
    println!("{phase}: {measured:?}");
    measured
}

/// Tells how long refusals took; gives what 99 of 100 did not exceed.
async fn tell(seen: &str, refused: &Mutex<Vec<Duration>>) -> Option<Duration> {
    let mut refused = refused.lock().await.clone();
    refused.sort_unstable();
    let at = |per_mille: usize| {
        let place = refused.len().saturating_sub(1) * per_mille / 1_000;
        refused.get(place).copied()
    };
    println!(
        "{} refusals seen {seen}: p50 {:?}, p99 {:?}, p99.9 {:?}",
        refused.len(),
        at(500),
        at(990),
        at(999),
    );
    at(990)
}

fn resident(cluster: &Cluster) -> Vec<u64> {
    cluster
        .ids()
        .into_iter()
        .map(|id| cluster.resident_bytes(id))
        .collect()
}

fn node(cluster: &Cluster, place: usize) -> Clients {
    let ids = cluster.ids();
    cluster.on(ids[place % ids.len()])
}

/// Connections that greet and then only answer pings.
async fn idle(cluster: &Cluster, count: usize) -> Vec<h2::client::SendRequest<Bytes>> {
    let mut connections = Vec::with_capacity(count);
    let ids = cluster.ids();
    for place in 0..count {
        let address = cluster.address(ids[place % ids.len()]);
        let stream = TcpStream::connect(address).await.unwrap();
        let (sender, connection) = h2::client::handshake(stream).await.unwrap();
        tokio::spawn(connection);
        connections.push(sender);
    }
    connections
}

/// Consumers that take what their credit allows and never settle anything.
async fn stuck(cluster: &Cluster, count: usize, counts: &Arc<Counts>, tasks: &mut JoinSet<()>) {
    let nodes = [cluster.on(1)];
    let mut producer = Producer::open(cluster, "").await;
    for _ in 0..count.div_ceil(20) {
        let items = (0..100).map(|_| item("stuck", body())).collect();
        publish(&nodes, &producer.batch(items)).await;
    }
    for first in (0..count).step_by(STUCK_PER_CONNECTION) {
        let clients = node(cluster, first / STUCK_PER_CONNECTION);
        for _ in first..count.min(first + STUCK_PER_CONNECTION) {
            let (clients, counts) = (clients.clone(), Arc::clone(counts));
            tasks.spawn(async move {
                let open = ConsumeOpen {
                    prefetch: Some(10),
                    ..open("stuck")
                };
                // Held and never read; that it stays open is all that is asked.
                match Consumer::open(&clients, open).await {
                    Ok(consumer) => {
                        std::future::pending::<()>().await;
                        drop(consumer);
                    }
                    Err(status) => counts.trouble(format!("stuck: {status}")).await,
                }
            });
        }
    }
}

/// Takes some messages and keeps them by extending their leases three times as often as needed.
async fn hold(cluster: &Cluster, counts: &Arc<Counts>, tasks: &mut JoinSet<()>) {
    let clients = cluster.on(1);
    let items = (0..HELD).map(|_| item("held", body())).collect();
    let mut producer = Producer::open(cluster, "").await;
    publish(std::slice::from_ref(&clients), &producer.batch(items)).await;
    let mut receipts = Vec::new();
    until("leases to be held", secs(10), async || {
        let deliveries = receive(&clients, "held", HELD as u32).await.unwrap();
        receipts.extend(deliveries.into_iter().map(|delivery| delivery.receipt));
        (receipts.len() == HELD).then_some(()).ok_or("too few")
    })
    .await;
    let counts = Arc::clone(counts);
    tasks.spawn(async move {
        let mut tick = interval(secs(1));
        tick.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            tick.tick().await;
            let began = Instant::now();
            match settle(&clients, "held", &receipts, SettleKind::Extend).await {
                Ok(outcomes) if outcomes.iter().all(|outcome| *outcome == SettleOutcome::Ok) => {
                    counts.extended.fetch_add(1, Relaxed);
                }
                other => {
                    let took = began.elapsed();
                    counts
                        .trouble(format!("an extension after {took:?}: {other:?}"))
                        .await;
                }
            }
        }
    });
}

fn body() -> Bytes {
    Bytes::from(vec![b'x'; BODY_BYTES])
}

async fn produce(mut clients: Clients, counts: Arc<Counts>, kind: ClientKind) {
    let (frames, requests) = mpsc::channel(4);
    let publish_frame = |frame| PublishStreamRequest { frame: Some(frame) };
    let open = publish_frame(ToPublisher::Open(PublishOpen::default()));
    frames.send(open).await.unwrap();
    let answers = clients
        .publisher
        .publish_stream(ReceiverStream::new(requests))
        .await;
    let mut answers = match answers {
        Ok(answers) => answers.into_inner(),
        Err(status) => return counts.trouble(format!("publish stream: {status}")).await,
    };
    let window = Arc::new(Semaphore::new(WINDOW));
    let (confirmed, counting) = (Arc::clone(&window), Arc::clone(&counts));
    let sender = tokio::spawn(async move {
        let mut first_sequence = 1;
        while let Ok(permits) = window.acquire_many(FRAME_MESSAGES as u32).await {
            permits.forget();
            let items = vec![item("work", body()); FRAME_MESSAGES];
            let batch = PublishBatch {
                first_sequence,
                items,
            };
            first_sequence += FRAME_MESSAGES as u64;
            if !counting.goes_on(kind)
                || frames
                    .send(publish_frame(ToPublisher::Batch(batch)))
                    .await
                    .is_err()
            {
                return;
            }
        }
    });
    let mut through = 0;
    loop {
        match answers.message().await {
            Ok(Some(answer)) => match answer.frame {
                Some(FromPublisher::Confirm(confirm)) => {
                    if !confirm.exceptions.is_empty() {
                        counts.trouble(format!("{:?}", confirm.exceptions)).await;
                    }
                    let count = confirm.through_sequence - through;
                    through = confirm.through_sequence;
                    counts.confirmed.fetch_add(count, Relaxed);
                    confirmed.add_permits(count as usize);
                }
                Some(FromPublisher::Flow(flow)) if flow.blocked => {
                    counts.pauses.fetch_add(1, Relaxed);
                }
                _ => {}
            },
            Ok(None) => break,
            Err(status) => {
                counts.trouble(format!("publish stream: {status}")).await;
                break;
            }
        }
    }
    sender.abort();
}

/// A request that is encoded once. Otherwise each refused call would take CPU from the nodes, on the same machine.
struct Encoded(Vec<u8>);

impl Encode for Encoded {
    fn encode_into(&self, buffer: &mut EncodeBuf<'_>) -> Result<(), EncodeError> {
        buffer.put_slice(&self.0);
        Ok(())
    }
}

#[derive(Clone, Copy)]
enum ClientKind {
    /// Runs all the time, and waits as it is told.
    Base,
    /// The same during an overload.
    Excess,
    /// Asks again a moment after each refusal, whatever it is told.
    Probe,
}

impl ClientKind {
    fn refused(self, counts: &Counts) -> &Mutex<Vec<Duration>> {
        match self {
            Self::Base | Self::Excess => &counts.refused,
            Self::Probe => &counts.probed,
        }
    }
}

async fn call(clients: Clients, counts: Arc<Counts>, caller: ClientKind) {
    let request = batch(vec![item("work", body()); FRAME_MESSAGES]);
    let request: Outgoing = Arc::new(Encoded(request.encode_to_vec()));
    let mut grpc = Grpc::new(clients.channel);
    while counts.goes_on(caller) {
        let began = Instant::now();
        grpc.ready().await.expect("the channel is open");
        let request = within(secs(20), Arc::clone(&request));
        let path = PathAndQuery::from_static(PublishRequest::PATH);
        match grpc.unary(request, path, AnyCodec).await {
            Ok(_) => {
                counts.confirmed.fetch_add(FRAME_MESSAGES as u64, Relaxed);
                counts.called.fetch_add(FRAME_MESSAGES as u64, Relaxed);
            }
            Err(status) if Refused::from(&status).is(Code::ResourceExhausted, "OVERLOADED") => {
                caller.refused(&counts).lock().await.push(began.elapsed());
                let Some(told) = Refused::from(&status).retry_after else {
                    let what = "a refusal without RetryInfo".to_owned();
                    return counts.trouble(what).await;
                };
                sleep(match caller {
                    ClientKind::Base | ClientKind::Excess => told,
                    ClientKind::Probe => PROBE_PAUSE,
                })
                .await;
            }
            Err(status) => counts.trouble(format!("publish: {status}")).await,
        }
    }
}

/// Callers that have a thread of their own, as those on another machine would: the load's tasks wait for
/// each other, which says nothing of the nodes.
fn probe(cluster: &Cluster, counts: Arc<Counts>) -> JoinHandle<()> {
    let addresses: Vec<_> = cluster
        .ids()
        .into_iter()
        .map(|id| cluster.address(id).to_owned())
        .collect();
    std::thread::spawn(move || {
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_all()
            .build()
            .expect("a runtime");
        runtime.block_on(async {
            let mut callers = JoinSet::new();
            for address in addresses.iter().cycle().take(addresses.len() * PROBES) {
                let (clients, counts) = (Clients::of(address), Arc::clone(&counts));
                callers.spawn(call(clients, counts, ClientKind::Probe));
            }
            callers.join_all().await;
        });
    })
}

async fn consume(clients: Clients, counts: Arc<Counts>) {
    let open = ConsumeOpen {
        prefetch: Some(1_000),
        ..open("work")
    };
    let mut consumer = match Consumer::open(&clients, open).await {
        Ok(consumer) => consumer,
        Err(status) => return counts.trouble(format!("consume: {status}")).await,
    };
    loop {
        let deliveries = match consumer.frame().await {
            Ok(Some(FromConsumer::Deliveries(deliveries))) => deliveries.deliveries,
            Ok(Some(_)) => continue,
            Ok(None) => return,
            Err(status) => return counts.trouble(format!("consume: {status}")).await,
        };
        let ids = deliveries.iter().map(|delivery| delivery.delivery_id);
        let (Some(first), Some(last)) = (ids.clone().min(), ids.max()) else {
            continue;
        };
        counts.consumed.fetch_add(last - first + 1, Relaxed);
        let acks = vec![range(first, last, SettleKind::Ack)];
        if consumer.settle(acks).await.is_err() {
            return;
        }
    }
}
