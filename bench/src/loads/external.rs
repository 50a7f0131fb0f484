//! Loads whose client is a program of its own, in `clients/`. It reads a number of milliseconds, works that long, and prints its count of messages.

use std::process::Stdio;
use std::time::Duration;

use anyhow::{Context, Result};
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::process::Command;

use super::measured::Begun;
use super::{BODY_BYTES, Span};
use crate::drivers::{Broker, Ticketrail};
use crate::results::Figures;
use crate::servers::{Servers, activemq_class_path, grpc_endpoints};
use crate::system::System;

/// How long the JVM of a client runs under load before it is measured, so that it has compiled its code.
const JVM_WARM_UP: Duration = Duration::from_secs(15);

pub(super) async fn jms(servers: &Servers, span: Span) -> Result<Figures> {
    let url = format!("tcp://{}", servers.endpoints()[0]);
    let url = match servers.system {
        System::TicketrailJms => url,
        // This also waits for ActiveMQ to start.
        _ => format!("failover:({url})"),
    };
    let mut java = Command::new("java");
    java.args(["-cp", &activemq_class_path()]);
    java.args(["clients/JmsProducers.java", &url]);
    measure(java, servers, JVM_WARM_UP, span.measured).await
}

pub(super) async fn batches(servers: &Servers, span: Span) -> Result<Figures> {
    let protocol = match servers.system {
        System::TicketrailServiceBus => "service-bus",
        System::TicketrailStomp => "stomp",
        System::TicketrailMqtt => "mqtt",
        _ => "amqp1",
    };
    let broker = Ticketrail::connect(&grpc_endpoints()).await?;
    broker.create_queue("bench").await?;
    let mut python = Command::new("python3");
    python.args(["clients/batches.py", protocol, &servers.endpoints()[0]]);
    measure(python, servers, span.warm_up, span.measured).await
}

async fn measure(
    mut command: Command,
    servers: &Servers,
    warm_up: Duration,
    measured: Duration,
) -> Result<Figures> {
    command.stdin(Stdio::piped()).stdout(Stdio::piped());
    let spawned = command.kill_on_drop(true).spawn();
    let mut client =
        spawned.context("the client does not start: see README.md for what to install")?;
    let pid = client.id().context("the client has ended")?;
    let mut input = client.stdin.take().expect("it is piped");
    let mut output = BufReader::new(client.stdout.take().expect("it is piped")).lines();
    let mut work = async |time: Duration| -> Result<u64> {
        let line = format!("{}\n", time.as_millis());
        input.write_all(line.as_bytes()).await?;
        let count = output.next_line().await?.context("the client has failed")?;
        Ok(count.parse()?)
    };
    work(warm_up).await?;
    let begun = Begun::with_client(servers, Some(pid), 0);
    let messages = work(measured).await?;
    Ok(begun.end(servers, messages, BODY_BYTES))
}
