//! Refuses a connection for which there is no room.

use std::io;
use std::sync::Arc;

use ticketrail_broker::Bound;
use ticketrail_tls::{Certificates, ClientProtocol, Stream, begins_with_tls};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::sync::Semaphore;

use super::guarded::Remote;
use super::{ListenerConfig, Opening, proxy};
use crate::limits;
use crate::tls::Party;

/// Refuses a connection for which there is no room, with a reason that its client can show, and gives the client
/// a moment to read it.
pub(super) fn turn_away(
    mut stream: TcpStream,
    from: Remote,
    why: &str,
    opening: Opening,
    config: &ListenerConfig,
    at_once: &Arc<Semaphore>,
) {
    config.counts.refuse();
    let Some(rules) = &config.clients else {
        return;
    };
    rules.admission.count_refusal(Bound::Connections);
    let Ok(permit) = Arc::clone(at_once).try_acquire_owned() else {
        return;
    };
    let why = why.to_owned();
    let certificates = config.encryption.certificates(Party::Client).cloned();
    tokio::spawn(async move {
        let said = async {
            if from.is_proxied {
                let client = proxy::client_of(&mut stream, from.address, opening.protocol).await;
                client.ok_or(io::ErrorKind::InvalidData)?;
            }
            let mut stream = opened(stream, certificates, opening.alpn).await?;
            let mut goodbye = opening.goodbye;
            if let Some(second) = opening.second_goodbye {
                let mut greeting = vec![0; opening.greeting_bytes];
                stream.read_exact(&mut greeting).await?;
                if (second.is_second)(&greeting) {
                    goodbye = second.goodbye;
                }
            }
            stream.write_all(&goodbye(&why)).await?;
            stream.shutdown().await?;
            // Closing with unread input would discard the refusal.
            let mut unread = [0; 1_024];
            while stream.read(&mut unread).await? > 0 {}
            io::Result::Ok(())
        };
        // A client that does not read, or is gone, needs no refusal.
        let _ = tokio::time::timeout(limits::TURN_AWAY_WAIT_MAX, said).await;
        drop(permit);
    });
}

/// Wraps the connection in TLS if its client begins a handshake.
async fn opened(
    stream: TcpStream,
    certificates: Option<Certificates>,
    alpn: ClientProtocol,
) -> io::Result<Stream<TcpStream>> {
    let mut byte = [0];
    if let Some(certificates) = certificates
        && stream.peek(&mut byte).await? == 1
        && begins_with_tls(byte[0])
    {
        let shaken = certificates.accept_client(stream, alpn).await;
        return shaken.map_err(io::Error::other);
    }
    Ok(Stream::plain(stream))
}
