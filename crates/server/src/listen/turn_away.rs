//! The goodbye to a connection that has no place.

use std::io;
use std::sync::Arc;

use ticketrail_broker::Bound;
use ticketrail_tls::{Certificates, ClientProtocol, Stream, begins_with_tls};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::sync::Semaphore;

use super::Door;
use crate::limits;
use crate::tls::Party;

/// Says goodbye to a connection that has no place, in words that its client can show, and gives it
/// a moment to read them.
pub(super) fn turn_away(stream: TcpStream, why: &str, door: &Door, at_once: &Arc<Semaphore>) {
    door.counts.refuse();
    let Some(admission) = &door.admission else {
        return;
    };
    admission.count_refusal(Bound::Connections);
    let Ok(permit) = Arc::clone(at_once).try_acquire_owned() else {
        return;
    };
    let farewell = farewell(why);
    let certificates = door.encryption.certificates(Party::Client).cloned();
    tokio::spawn(async move {
        let said = async {
            let mut stream = opened(stream, certificates).await?;
            stream.write_all(&farewell).await?;
            stream.shutdown().await?;
            // Closing while something is unread would take the words back.
            let mut unread = [0; 1_024];
            while stream.read(&mut unread).await? > 0 {}
            io::Result::Ok(())
        };
        // Whoever does not listen, or is gone, needs no words.
        let _ = tokio::time::timeout(limits::TURN_AWAY_WAIT_MAX, said).await;
        drop(permit);
    });
}

/// A GOAWAY of ENHANCE_YOUR_CALM that says why. No settings come before it: to clients such as gRPC's C core a connection stands with these, and
/// they would come back at once instead of trying another node.
fn farewell(why: &str) -> Vec<u8> {
    const NO_STREAM_ENHANCE_YOUR_CALM: [u8; 8] = [0, 0, 0, 0, 0, 0, 0, 0xb];
    let length = u8::try_from(NO_STREAM_ENHANCE_YOUR_CALM.len() + why.len()).unwrap_or(u8::MAX);
    let why = &why.as_bytes()[..usize::from(length) - NO_STREAM_ENHANCE_YOUR_CALM.len()];
    let goaway = [0, 0, length, 7, 0, 0, 0, 0, 0];
    [&goaway[..], &NO_STREAM_ENHANCE_YOUR_CALM, why].concat()
}

/// The connection with TLS if its client begins a handshake.
async fn opened(
    stream: TcpStream,
    certificates: Option<Certificates>,
) -> io::Result<Stream<TcpStream>> {
    let mut byte = [0];
    if let Some(certificates) = certificates
        && stream.peek(&mut byte).await? == 1
        && begins_with_tls(byte[0])
    {
        let shaken = certificates
            .accept_client(stream, ClientProtocol::Grpc)
            .await;
        return shaken.map_err(io::Error::other);
    }
    Ok(Stream::plain(stream))
}
