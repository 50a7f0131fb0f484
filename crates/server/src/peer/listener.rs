//! Sorts the connections of the peer listener: pipelines are served here, all others speak gRPC.

use std::io;

use futures::stream::{self, BoxStream, Stream, StreamExt};
use tokio::task::JoinSet;

use super::PeerEndpoint;
use super::wire::{self, Kind};
use crate::listen::Accepted;
use crate::log_throttle::LogThrottle;

/// The connections that speak gRPC. Pipelines end when this is dropped.
pub(crate) fn without_pipelines(
    connections: impl Stream<Item = io::Result<Accepted>> + Send + 'static,
    endpoint: PeerEndpoint,
) -> impl Stream<Item = io::Result<Accepted>> {
    let demultiplexer = Demultiplexer {
        connections: connections.boxed(),
        pipelines: JoinSet::new(),
        told: LogThrottle::default(),
        endpoint,
    };
    stream::unfold(demultiplexer, |mut demultiplexer| async move {
        let next = demultiplexer.next().await?;
        Some((next, demultiplexer))
    })
}

struct Demultiplexer {
    connections: BoxStream<'static, io::Result<Accepted>>,
    pipelines: JoinSet<io::Result<()>>,
    told: LogThrottle,
    endpoint: PeerEndpoint,
}

impl Demultiplexer {
    /// Returns the next connection that is not a pipeline.
    async fn next(&mut self) -> Option<io::Result<Accepted>> {
        loop {
            tokio::select! {
                connection = self.connections.next() => match connection? {
                    Ok(connection) if connection.is_pipeline() => {
                        self.pipelines.spawn(serve(self.endpoint.clone(), connection));
                    }
                    other => return Some(other),
                },
                Some(ended) = self.pipelines.join_next(), if !self.pipelines.is_empty() => match ended {
                    Ok(Ok(())) => {}
                    Ok(Err(why)) => {
                        self.told.again(|| tracing::info!(%why, "a peer's pipeline was closed"));
                    }
                    Err(error) => tracing::error!(%error, "a peer's pipeline ended"),
                },
            }
        }
    }
}

async fn serve(endpoint: PeerEndpoint, mut connection: Accepted) -> io::Result<()> {
    wire::watch_over(connection.socket())?;
    match Kind::accept(&mut connection).await? {
        Kind::Entries => endpoint.append(connection).await,
        Kind::Forwards => endpoint.take_forwards(connection).await,
    }
}
