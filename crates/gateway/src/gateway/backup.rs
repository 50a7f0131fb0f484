//! A backup: a copy of this node, read from its disk as fast as the client takes it.

use std::sync::Arc;

use ticketrail_broker::{AuthorizedBroker, Export, Resource};
use ticketrail_core::Right;
use ticketrail_proto::error::Problem;
use ticketrail_proto::v1;
use ticketrail_proto::v1::backup_response::Frame;
use tokio::sync::{OwnedSemaphorePermit, mpsc};
use tokio::time::{Instant, timeout};

use super::Gateway;
use crate::limits;

/// Frames that wait to be sent: one is read while another is sent.
const WAITING_MAX: usize = 2;

impl Gateway {
    /// Starts a backup that includes everything confirmed so far. Requires the right `backup`, and a leader by `deadline`.
    pub async fn backup(
        self: &Arc<Self>,
        broker: AuthorizedBroker,
        deadline: Instant,
    ) -> Result<mpsc::Receiver<Result<v1::BackupResponse, Problem>>, Problem> {
        broker
            .caller()
            .require(Right::Backup, Resource::CLUSTER)
            .await?;
        self.check_serving()?;
        self.check_quorum()?;
        let slot = Arc::clone(&self.backups).try_acquire_owned();
        let slot =
            slot.map_err(|_| Problem::overloaded("backups at a time", limits::RETRY_AFTER))?;
        let (frames, sent) = mpsc::channel(WAITING_MAX);
        let sending = Sending {
            gateway: Arc::clone(self),
            broker,
            frames,
            _slot: slot,
        };
        self.streams.spawn(sending.run(deadline));
        Ok(sent)
    }
}

/// Why a backup ends early: a problem for its client, or `None` if the client is gone.
type End = Option<Problem>;

struct Sending {
    gateway: Arc<Gateway>,
    broker: AuthorizedBroker,
    frames: mpsc::Sender<Result<v1::BackupResponse, Problem>>,
    _slot: OwnedSemaphorePermit,
}

impl Sending {
    async fn run(self, deadline: Instant) {
        let ended = tokio::select! {
            ended = self.send_all(deadline) => ended,
            () = self.gateway.stopping.drains() => Err(self.gateway.shutting_down().into()),
            refusal = self.broker.caller().lost(Right::Backup, Resource::CLUSTER) => Err(refusal.into()),
            () = self.frames.closed() => Err(None),
        };
        match ended {
            Ok(()) => tracing::info!("a backup was sent"),
            Err(None) => tracing::info!("the client of a backup is gone, or does not read"),
            Err(Some(problem)) => {
                tracing::warn!(%problem, "a backup was not sent completely");
                let told = self.frames.send(Err(problem));
                // Ignore a timeout: a client that has stopped reading simply misses the error.
                let _ = timeout(limits::LAST_FRAMES_MAX, told).await;
            }
        }
    }

    async fn send_all(&self, deadline: Instant) -> Result<(), End> {
        let export = self.broker.export(deadline).await?;
        let begun = begun(&self.gateway, &export);
        tracing::info!(
            index = begun.last_index,
            state_bytes = begun.state_bytes,
            body_bytes_about = begun.body_bytes_about,
            "a backup begins"
        );
        self.send(Frame::Begun(begun)).await?;
        let state_bytes = self.send_state(&export).await?;
        let (body_count, body_bytes) = self.send_bodies(&export).await?;
        let ended = v1::BackupEnded {
            state_bytes,
            body_count,
            body_bytes,
        };
        self.send(Frame::Ended(ended)).await?;
        self.gateway.control.backup_sent();
        Ok(())
    }

    async fn send_state(&self, export: &Export) -> Result<u64, End> {
        let mut offset = 0;
        while offset < export.source().file_bytes() {
            let data = export
                .read_state(offset, limits::BACKUP_PIECE_BYTES)
                .await?;
            offset += data.len() as u64;
            self.send(Frame::State(v1::BackupState::of(data))).await?;
        }
        Ok(offset)
    }

    async fn send_bodies(&self, export: &Export) -> Result<(u64, u64), End> {
        let (mut next, mut count, mut bytes) = (Some(0), 0, 0);
        while let Some(from) = next {
            let found = export.read_bodies(from, limits::BACKUP_PIECE_BYTES).await?;
            next = found.next_index;
            let (mut bodies, mut piece, mut piece_bytes) =
                (found.bodies.into_iter().peekable(), Vec::new(), 0);
            while let Some((index, payload)) = bodies.next() {
                (count, bytes) = (count + 1, bytes + payload.len() as u64);
                piece_bytes += payload.len();
                piece.push(v1::BackupBody { index, payload });
                if bodies
                    .peek()
                    .is_none_or(|(_, it)| piece_bytes + it.len() > limits::BACKUP_PIECE_BYTES)
                {
                    piece_bytes = 0;
                    self.send(Frame::Bodies(v1::BackupBodies::of(std::mem::take(
                        &mut piece,
                    ))))
                    .await?;
                }
            }
        }
        Ok((count, bytes))
    }

    async fn send(&self, frame: Frame) -> Result<(), End> {
        let frame = Ok(v1::BackupResponse { frame: Some(frame) });
        match timeout(limits::SLOW_READER_MAX, self.frames.send(frame)).await {
            Ok(Ok(())) => Ok(()),
            Ok(Err(_)) | Err(_) => Err(None),
        }
    }
}

fn begun(gateway: &Gateway, export: &Export) -> v1::BackupBegun {
    let source = export.source();
    v1::BackupBegun {
        cluster_id: gateway.cluster_id.to_be_bytes().to_vec().into(),
        node_id: gateway.node_id.0,
        last_index: source.last_index(),
        last_term: source.last_term(),
        state_bytes: source.file_bytes(),
        body_bytes_about: export.body_bytes(),
    }
}
