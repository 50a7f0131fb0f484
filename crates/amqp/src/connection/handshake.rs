//! Opens a connection: the protocol header, the login, the limits, and the virtual host.

use std::collections::BTreeMap;
use std::future::poll_fn;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};

use bytes::{Buf as _, Bytes};
use ticketrail_broker::CallKind;
use ticketrail_gateway::limits::{GOODBYE_WAIT_MAX, PROGRAM_CHARS_MAX};
use ticketrail_gateway::runtime::patiently_for;
use ticketrail_gateway::tls::Protection;
use ticketrail_gateway::{Call, Gateway, Route, Served};
use ticketrail_proto::peer::OpenConnection;
use tokio::time::timeout;

use super::socket::{End, Socket};
use crate::exception::{Code, Exception};
use crate::limits::{
    CHANNELS_MAX, FRAME_BYTES_MAX, FRAME_BYTES_MIN, HANDSHAKE_WAIT_MAX, HEARTBEAT_SECONDS,
    LOGIN_WAIT_MAX,
};
use crate::notices;
use crate::shared::{Capabilities, Gauge, Login, MECHANISMS, Shared, metric_name};
use crate::topology::Topology;
use crate::wire::method::{ConnectionOpenOk, ConnectionStart, ConnectionTune, ConnectionTuneOk};
use crate::wire::{
    FrameSize, Method, PROTOCOL_HEADER, Payload, ShortString, Table, Value, is_protocol_header,
};

/// RabbitMQ's extensions, which clients look for before they use them.
const CAPABILITIES: [&str; 9] = [
    "publisher_confirms",
    "exchange_exchange_bindings",
    "basic.nack",
    "consumer_cancel_notify",
    "connection.blocked",
    "consumer_priorities",
    "authentication_failure_close",
    "per_consumer_qos",
    "direct_reply_to",
];

/// The properties by which a client names itself.
const NAMES: [&str; 3] = ["connection_name", "product", "version"];

/// A connection after its handshake.
pub(super) struct Opened {
    pub(super) shared: Shared,
    /// The longest silence that the client accepts; zero if it wants no heartbeats.
    pub(super) heartbeat: Duration,
}

pub(super) async fn open(socket: &mut Socket, gateway: &Arc<Gateway>) -> Result<Opened, End> {
    read_protocol_header(socket).await?;
    let Method::ConnectionStartOk(start) = ask(socket, Some(start(gateway))).await? else {
        return Err(expected("connection.start-ok"));
    };
    let connection = socket.reader.connection();
    if let Some(client) = &connection.client {
        let program = program(&start.client_properties);
        client.introduce(|| program.as_bytes());
    }
    let login = Login::read(start.mechanism.text()?, &start.response.0)?;
    let method = metric_name("connection.open");
    // A client should try another node rather than wait for one that is cut off.
    gateway.admit_work(Route::Quorum)?;
    let counted = gateway.calls.begin(&method);
    let call = Call::new(&method, CallKind::Read, login.credentials());
    let admitted = patiently_for(LOGIN_WAIT_MAX, |_| gateway.admit(&connection, &call)).await;
    counted.end(admitted.as_ref().err());
    let broker = admitted?.broker;

    let tune = Method::ConnectionTune(ConnectionTune {
        channel_max: CHANNELS_MAX,
        frame_max: FRAME_BYTES_MAX,
        heartbeat: HEARTBEAT_SECONDS,
    });
    let Method::ConnectionTuneOk(tuned) = ask(socket, Some(tune)).await? else {
        return Err(expected("connection.tune-ok"));
    };
    socket.frame_size = frame_size(&tuned)?;
    socket.output.set_frame_size(socket.frame_size);
    let open = ask(socket, None).await?;
    let Method::ConnectionOpen(asked) = &open else {
        return Err(expected("connection.open"));
    };
    if gateway.has_shards() {
        let namespace = ticketrail_rabbitmq::namespace_of(asked.virtual_host.text()?);
        if gateway
            .hand_over(&mut socket.reader, None, namespace)
            .await?
            == Served::Elsewhere
        {
            return Err(End::Broken);
        }
    }
    let topology = Topology::open(
        Arc::clone(gateway),
        &broker,
        asked.virtual_host.text()?,
        connection.client_info(),
    );
    let topology = topology
        .await
        .map_err(|exception| exception.caused_by(open.ids()))?;
    if let Some(client) = &connection.client {
        let text = |end: Option<SocketAddr>| end.map(|end| end.to_string()).unwrap_or_default();
        client.set_details(OpenConnection {
            client_address: text(connection.from),
            node_address: text(connection.to),
            is_encrypted: connection.protection == Protection::Tls,
            user_id: broker.caller().user().0,
            user: broker.caller().name().to_owned(),
            namespace: topology.namespace().to_owned(),
            opened_at_ms: UNIX_EPOCH.elapsed().unwrap_or_default().as_millis() as u64,
            heartbeat_seconds: tuned.heartbeat.into(),
            client_properties: names(&start.client_properties),
            channels: Vec::new(),
            is_blocked: false,
        });
    }
    let shared = Shared {
        topology,
        gateway: Arc::clone(gateway),
        connection,
        login,
        caller: broker.caller().clone(),
        capabilities: capabilities(&start.client_properties),
        output: Arc::clone(&socket.output),
        backlog: Gauge::default(),
        unsettled: Gauge::default(),
        quota_waits: Default::default(),
        dismissed: false.into(),
    };
    shared
        .output
        .send(0, Method::ConnectionOpenOk(ConnectionOpenOk::default()));
    Ok(Opened {
        shared,
        heartbeat: Duration::from_secs(tuned.heartbeat.into()),
    })
}

async fn read_protocol_header(socket: &mut Socket) -> Result<(), End> {
    let reader = &mut socket.reader;
    while reader.bytes.len() < PROTOCOL_HEADER.len() {
        poll_fn(|cx| reader.poll_read(cx, 0))
            .await
            .map_err(|_| End::Broken)?;
    }
    let mut header = [0; PROTOCOL_HEADER.len()];
    reader.bytes.copy_to_slice(&mut header);
    if is_protocol_header(&header) {
        return Ok(());
    }
    if header.starts_with(b"AMQP") {
        notices::once("refused: a client asked for another version than AMQP 0-9-1 or 1.0");
    }
    socket.output.send_bytes(&PROTOCOL_HEADER);
    socket.write().await?;
    let _ = timeout(GOODBYE_WAIT_MAX, socket.reader.shut_down(Duration::ZERO)).await;
    Err(End::Broken)
}

/// Sends a method, if there is one, and reads the client's next.
async fn ask(socket: &mut Socket, question: Option<Method>) -> Result<Method, End> {
    let asking = async {
        if let Some(method) = question {
            socket.output.send(0, method);
        }
        socket.write().await?;
        loop {
            let (frame, _) = poll_fn(|cx| socket.poll_frame(cx, 0)).await?;
            return match (frame.channel, frame.payload) {
                (_, Payload::Heartbeat) => continue,
                (0, Payload::Method(Method::ConnectionClose(_))) => Err(End::Closed),
                (0, Payload::Method(method)) => Ok(method),
                _ => Err(expected("a method on channel 0")),
            };
        }
    };
    timeout(HANDSHAKE_WAIT_MAX, asking)
        .await
        .unwrap_or(Err(End::Broken))
}

fn expected(what: &str) -> End {
    Exception::new(
        Code::CommandInvalid,
        format!("the connection is not open yet: expected {what}"),
    )
    .into()
}

fn start(gateway: &Gateway) -> Method {
    let text = |text: &str| Value::String(Bytes::copy_from_slice(text.as_bytes()));
    let capabilities = CAPABILITIES.map(|name| (ShortString::truncated(name), Value::Bool(true)));
    let properties = [
        (
            "capabilities",
            Value::Table(capabilities.into_iter().collect()),
        ),
        (
            "cluster_name",
            text(&format!("{:032x}", gateway.cluster_id)),
        ),
        ("platform", text("Rust")),
        ("product", text("Ticketrail")),
        ("product_version", text(env!("CARGO_PKG_VERSION"))),
        ("version", text(ticketrail_rabbitmq::VERSION)),
    ];
    let properties = properties.map(|(name, value)| (ShortString::truncated(name), value));
    Method::ConnectionStart(ConnectionStart {
        version_major: 0,
        version_minor: 9,
        server_properties: properties.into_iter().collect(),
        mechanisms: MECHANISMS.into(),
        locales: "en_US".into(),
    })
}

fn frame_size(tuned: &ConnectionTuneOk) -> Result<FrameSize, Exception> {
    FrameSize::new(tuned.frame_max).ok_or_else(|| {
        let text = format!(
            "`frame_max` must be {FRAME_BYTES_MIN} to {FRAME_BYTES_MAX}, it is {}",
            tuned.frame_max
        );
        Exception::new(Code::NotAllowed, text)
    })
}

fn capabilities(properties: &Table) -> Capabilities {
    let has = |name| matches!(find(properties, "capabilities"), Some(Value::Table(all)) if find(&all, name) == Some(Value::Bool(true)));
    Capabilities {
        understands_cancel: has("consumer_cancel_notify"),
        understands_blocked: has("connection.blocked"),
        qos_changes_running_consumers: word(properties, "product") == "py-amqp",
    }
}

/// The client's program, in the form of a user agent.
fn program(properties: &Table) -> String {
    let [name, product, version] = NAMES.map(|key| word(properties, key));
    format!("{name} {product}/{version}")
        .trim_matches([' ', '/'])
        .to_owned()
}

fn names(properties: &Table) -> BTreeMap<String, String> {
    let text = |key: &'static str| match find(properties, key)? {
        Value::String(text) => {
            let text = String::from_utf8_lossy(&text);
            Some((
                key.to_owned(),
                String::from_iter(text.chars().take(PROGRAM_CHARS_MAX)),
            ))
        }
        _ => None,
    };
    NAMES.into_iter().filter_map(text).collect()
}

fn word(table: &Table, name: &str) -> String {
    match find(table, name) {
        Some(Value::String(text)) => String::from_utf8_lossy(&text).replace(' ', "-"),
        _ => String::new(),
    }
}

fn find(table: &Table, name: &str) -> Option<Value> {
    Some(table.iter().find(|(key, _)| key.bytes() == name)?.1)
}
