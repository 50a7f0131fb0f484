//! The calls by which a fetch opens, reads and closes a peer's snapshot.

use std::pin::pin;
use std::sync::atomic::Ordering;
use std::time::Duration;

use futures::future::{Either, select};
use ticketrail_core::NodeId;
use ticketrail_proto::peer::{
    self, open_snapshot_response, read_snapshot_request::Place, read_snapshot_response,
};

use super::fetch::{FetchError, Fetcher};
use super::serving::{TOO_NEW, crc_of};
use crate::runtime::Runtime;
use crate::wire::transport::{PeerRequest, PeerResponse, TransportError};

/// The timeout for opening a snapshot or reading a piece. The request is then repeated; the peer keeps preparing the snapshot
/// meanwhile (see `serving`).
const PIECE_MAX: Duration = Duration::from_secs(3);
/// The pause before a request is retried after a broken connection.
const AGAIN_AFTER: Duration = Duration::from_millis(200);
/// The maximum number of retries for one piece of a snapshot.
const AGAIN_MAX: u32 = 25;
/// How often a node that is busy with its own disk tells the peer that it still needs the snapshot.
const KEEP_OPEN_EVERY: Duration = Duration::from_secs(1);

/// An open snapshot on the other side.
pub(super) struct Opened {
    pub(super) from: NodeId,
    pub(super) snapshot: peer::OpenedSnapshot,
}

impl Fetcher {
    pub(super) async fn open<R: Runtime>(
        &self,
        from: NodeId,
        last_index_min: u64,
        last_kept: Option<u64>,
    ) -> Result<Opened, FetchError> {
        let request = PeerRequest::OpenSnapshot(peer::OpenSnapshotRequest {
            header: self.peer_header.to(from),
            last_index_min,
            last_kept: last_kept.unwrap_or(0),
        });
        let result = match self.call_with_retries::<R>(from, request).await? {
            PeerResponse::OpenSnapshot(response) => response.result,
            _ => None,
        };
        match result {
            Some(open_snapshot_response::Result::Opened(snapshot)) => Ok(Opened { from, snapshot }),
            Some(open_snapshot_response::Result::Refused(refused)) => Err(refusal(from, refused)),
            None => Err(FetchError::Broken {
                from,
                what: "an empty answer".to_owned(),
            }),
        }
    }

    pub(super) async fn close<R: Runtime>(&self, opened: &Opened) {
        let from = opened.from;
        let close = PeerRequest::CloseSnapshot(peer::CloseSnapshotRequest {
            header: self.peer_header.to(from),
            snapshot_id: opened.snapshot.snapshot_id,
        });
        let _ = self.call::<R>(from, close).await;
    }

    /// Waits for `work`, unless this node stops. The peer closes a snapshot that nobody reads, so a slow disk would start over for ever.
    pub(super) async fn keeping_open<R: Runtime, T>(
        &self,
        opened: &Opened,
        work: impl Future<Output = T>,
    ) -> Result<T, FetchError> {
        let reading = async {
            while self.check_stop().is_ok() {
                R::sleep(KEEP_OPEN_EVERY).await;
                // The piece at the end of the file is empty. A lasting error shows at the next real read.
                let end = Place::FileOffset(opened.snapshot.file_bytes);
                let _ = self.read::<R>(opened, end).await;
            }
        };
        match select(pin!(work), pin!(reading)).await {
            Either::Left((done, _)) => Ok(done),
            Either::Right(_) => Err(FetchError::Stopped),
        }
    }

    /// Reads and checks the piece with the bodies from entry `from` on.
    pub(super) async fn read_bodies<R: Runtime>(
        &self,
        opened: &Opened,
        from: u64,
    ) -> Result<peer::BodyPiece, FetchError> {
        let piece = match self.read::<R>(opened, Place::BodyIndex(from)).await? {
            read_snapshot_response::Result::Bodies(piece) => piece,
            _ => return Err(opened.broken("not bodies".to_owned())),
        };
        if !piece.last {
            check_bodies(&piece, from).map_err(|what| opened.broken(what))?;
        }
        Ok(piece)
    }

    pub(super) async fn read<R: Runtime>(
        &self,
        opened: &Opened,
        place: Place,
    ) -> Result<read_snapshot_response::Result, FetchError> {
        let request = PeerRequest::ReadSnapshot(peer::ReadSnapshotRequest {
            header: self.peer_header.to(opened.from),
            snapshot_id: opened.snapshot.snapshot_id,
            place: Some(place),
        });
        let result = match self.call_with_retries::<R>(opened.from, request).await? {
            PeerResponse::ReadSnapshot(response) => response.result,
            _ => None,
        };
        match result {
            Some(read_snapshot_response::Result::Refused(refused)) => {
                Err(refusal(opened.from, refused))
            }
            Some(result) => Ok(result),
            None => Err(opened.broken("an empty answer".to_owned())),
        }
    }

    /// Repeats a request while the connection is broken. That is safe, because each read names its own position.
    async fn call_with_retries<R: Runtime>(
        &self,
        from: NodeId,
        request: PeerRequest,
    ) -> Result<PeerResponse, FetchError> {
        let mut tries = 0;
        loop {
            self.check_stop()?;
            match self.call::<R>(from, request.clone()).await {
                Ok(response) => return Ok(response),
                Err(error @ TransportError::Refused { .. }) => return Err(error.into()),
                Err(error) if tries == AGAIN_MAX => return Err(error.into()),
                Err(error) => {
                    tracing::debug!(%from, %error, "a piece of a snapshot did not arrive");
                    self.counts.resumed.fetch_add(1, Ordering::Relaxed);
                    tries += 1;
                }
            }
            R::sleep(AGAIN_AFTER).await;
        }
    }

    async fn call<R: Runtime>(
        &self,
        from: NodeId,
        request: PeerRequest,
    ) -> Result<PeerResponse, TransportError> {
        let call = self.transport.call(from, request, PIECE_MAX);
        let response = match R::timeout(PIECE_MAX, call).await {
            Ok(response) => response?,
            Err(_) => return Err(TransportError::TimedOut { target: from }),
        };
        if !self.peer_header.accepts(response.header(), from) {
            let reason = "an answer from somebody else".to_owned();
            return Err(TransportError::Refused {
                target: from,
                reason,
            });
        }
        Ok(response)
    }
}

impl Opened {
    pub(super) fn broken(&self, what: String) -> FetchError {
        let from = self.from;
        FetchError::Broken { from, what }
    }
}

fn refusal(from: NodeId, refused: peer::SnapshotRefused) -> FetchError {
    if refused.reason == TOO_NEW {
        let message = refused.message;
        return FetchError::TooNew { from, message };
    }
    FetchError::Refused {
        from,
        reason: refused.reason,
        message: refused.message,
    }
}

/// Checks a piece that was requested from index `next` on.
fn check_bodies(piece: &peer::BodyPiece, next: u64) -> Result<(), String> {
    if crc_of(&piece.bodies) != piece.crc32c {
        return Err(format!("the bodies from {next} on fail their check"));
    }
    let mut at_least = next;
    for body in &piece.bodies {
        if body.index < at_least {
            return Err(format!("body {} is out of order", body.index));
        }
        at_least = body.index + 1;
    }
    if piece.bodies.is_empty() || piece.next_index < at_least {
        return Err(format!("the bodies from {next} on lead nowhere"));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;

    use super::*;

    fn piece(indexes: &[u64], next_index: u64) -> peer::BodyPiece {
        let body = |index: &u64| peer::SnapshotBody {
            index: *index,
            payload: Bytes::from_static(b"body"),
        };
        let bodies: Vec<_> = indexes.iter().map(body).collect();
        peer::BodyPiece {
            crc32c: crc_of(&bodies),
            bodies,
            next_index,
            last: false,
        }
    }

    #[test]
    fn bodies_must_continue_from_the_position_that_was_read() {
        assert_eq!(check_bodies(&piece(&[5, 9], 10), 5), Ok(()));
        assert!(check_bodies(&piece(&[5, 9], 10), 6).is_err());
        assert!(check_bodies(&piece(&[9, 5], 10), 5).is_err());
        assert!(check_bodies(&piece(&[5, 9], 9), 5).is_err());
        assert!(check_bodies(&piece(&[], 9), 5).is_err());
        let mut flipped = piece(&[5, 9], 10);
        flipped.bodies[1].payload = Bytes::from_static(b"bode");
        assert!(check_bodies(&flipped, 5).is_err());
    }
}
