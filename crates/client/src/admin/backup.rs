//! A copy of everything that a cluster holds, as one of its nodes sends it.

use std::time::Duration;

use bytes::Bytes;
use ticketrail_api::v1;
use ticketrail_api::v1::backup_response::Frame;
use ticketrail_api::v1::cluster_service_client::ClusterServiceClient;
use tokio::time::Instant;
use tonic::{Code, Status, Streaming};

use crate::client::{Client, DECODE_BYTES_MAX};
use crate::error::{Error, Result};
use crate::transport::pool::Pick;

/// The longest wait for a backup frame. It is generous because the node writes its state to a file before sending the first frame.
const FRAME_WAIT_MAX: Duration = Duration::from_secs(120);

/// A backup in progress. It is complete only when [`Backup::next`] has reported its end.
#[derive(Debug)]
pub struct Backup {
    begun: v1::BackupBegun,
    frames: Streaming<v1::BackupResponse>,
    endpoint: String,
    received: v1::BackupEnded,
    last_index: Option<u64>,
}

/// A part of a backup.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum BackupPart {
    /// The next bytes of the state.
    State(Bytes),
    /// The next message bodies, as (log index, payload).
    Bodies(Vec<(u64, Bytes)>),
}

impl Client {
    /// Requests a backup of everything confirmed so far from a single node, without retries. To choose the node, give the client
    /// only that endpoint; a follower is less busy than the leader. With several shards, take one of each: see [`Client::with_shard`].
    ///
    /// # Errors
    /// `OVERLOADED` if the node is already creating a backup; no leader; no answer.
    pub async fn backup(&self) -> Result<Backup> {
        let pool = &self.shared.pool;
        let pick = pool.pick(Instant::now());
        match self.backup_at(pick.clone()).await {
            Err(error) if pool.has_new_login(&pick, &error).await => {
                self.backup_at(pool.pick(Instant::now())).await
            }
            answer => answer,
        }
    }

    async fn backup_at(&self, pick: Pick) -> Result<Backup> {
        let failed = |status| Error::from_status(&status, &pick.endpoint);
        let mut service = ClusterServiceClient::new(pick.channel.clone())
            .max_decoding_message_size(DECODE_BYTES_MAX);
        let mut request = pick.request(v1::BackupRequest {});
        self.name_shard(&mut request);
        let asked = in_time(service.backup(request)).await;
        let mut frames = asked.map_err(failed)?.into_inner();
        let first = in_time(frames.message()).await.map_err(failed)?;
        match first.and_then(|response| response.frame) {
            Some(Frame::Begun(begun)) => Ok(Backup {
                begun,
                frames,
                endpoint: pick.endpoint,
                received: v1::BackupEnded::default(),
                last_index: None,
            }),
            _ => Err(broken(&pick.endpoint, "it does not begin as it should")),
        }
    }
}

impl Backup {
    /// The first frame, which describes the backup.
    pub fn begun(&self) -> &v1::BackupBegun {
        &self.begun
    }

    /// Returns the next part, verified; `None` when the backup is complete.
    ///
    /// # Errors
    /// Any error that ended the backup early. The parts received so far are then useless.
    pub async fn next(&mut self) -> Result<Option<BackupPart>> {
        let next = in_time(self.frames.message()).await;
        let next = next.map_err(|status| Error::from_status(&status, &self.endpoint))?;
        match next.and_then(|response| response.frame) {
            Some(Frame::State(state)) if state.is_intact() => {
                self.received.state_bytes += state.data.len() as u64;
                Ok(Some(BackupPart::State(state.data)))
            }
            Some(Frame::Bodies(bodies)) if bodies.is_intact() => self.bodies(bodies).map(Some),
            Some(Frame::State(_) | Frame::Bodies(_)) => Err(self.broken("a frame fails its check")),
            Some(Frame::Ended(ended)) if ended == self.received => Ok(None),
            Some(Frame::Ended(_)) => Err(self.broken("frames are missing")),
            Some(Frame::Begun(_)) => Err(self.broken("it begins twice")),
            None => Err(self.broken("it ends early")),
        }
    }

    fn bodies(&mut self, bodies: v1::BackupBodies) -> Result<BackupPart> {
        let mut part = Vec::with_capacity(bodies.bodies.len());
        for body in bodies.bodies {
            if self.last_index.is_some_and(|last| last >= body.index) {
                return Err(self.broken("bodies are out of order"));
            }
            self.last_index = Some(body.index);
            self.received.body_count += 1;
            self.received.body_bytes += body.payload.len() as u64;
            part.push((body.index, body.payload));
        }
        Ok(BackupPart::Bodies(part))
    }

    fn broken(&self, what: &str) -> Error {
        broken(&self.endpoint, what)
    }
}

fn broken(endpoint: &str, what: &str) -> Error {
    let message = format!("{endpoint} sent an incomplete or damaged backup: {what}");
    Error::new(Code::DataLoss, "CORRUPT", message)
}

async fn in_time<T>(answer: impl Future<Output = Result<T, Status>>) -> Result<T, Status> {
    let answer = tokio::time::timeout(FRAME_WAIT_MAX, answer).await;
    answer.unwrap_or_else(|_| Err(Status::deadline_exceeded("no frame came")))
}
