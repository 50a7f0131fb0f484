//! The wire format of a pipeline: a TCP connection to the peer port that starts with an *opening* (magic bytes and the pipeline's
//! kind) instead of the HTTP/2 preface. The receiver echoes the opening. Length-prefixed `ticketrail.peer.v1` messages follow.
//!
//! Every log entry reaches each peer through a pipeline, and publish confirms wait for that. Without HTTP/2, sending, receiving and
//! answering an entry involves three tasks instead of nine.

use std::io;
use std::marker::PhantomData;

use bytes::{BufMut, BytesMut};
use prost::Message;
use socket2::{SockRef, TcpKeepalive};
use ticketrail_gateway::listen::PIPELINE_FIRST_BYTE;
use ticketrail_tls::NodeProtocol;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, ReadHalf, WriteHalf, split};
use tokio::net::TcpStream;
use tokio_util::codec::{Decoder, Encoder, FramedRead, FramedWrite, LengthDelimitedCodec};

use super::dial::{Dialer, Dialled};
use crate::limits;

/// The first bytes on a pipeline connection. The pipeline's kind follows them.
const MAGIC: [u8; 7] = *b"TRLANE1";
const _: () = assert!(MAGIC[0] == PIPELINE_FIRST_BYTE);

/// What a pipeline is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    /// `AppendEntriesRequest`, answered in order by `AppendEntriesResponse`.
    Entries = 1,
    /// `ForwardRequest`, answered in order by `ForwardResponse`.
    Forwards = 2,
    /// `TunnelRequest` and `TunnelResponse`, then the bytes of a relayed client.
    Tunnel = 3,
}

impl Kind {
    fn opening(self) -> [u8; 8] {
        let mut opening = [self as u8; 8];
        opening[..7].copy_from_slice(&MAGIC);
        opening
    }

    /// Reads a pipeline's opening bytes and echoes them, which tells the sender that the pipeline was accepted.
    pub(super) async fn accept(
        stream: &mut (impl AsyncRead + AsyncWrite + Unpin),
    ) -> io::Result<Self> {
        let mut opening = [0; 8];
        stream.read_exact(&mut opening).await?;
        let kinds = [Self::Entries, Self::Forwards, Self::Tunnel];
        let kind = kinds.into_iter().find(|kind| kind.opening() == opening);
        let kind = kind.ok_or_else(|| invalid("not the opening of a pipeline"))?;
        stream.write_all(&opening).await?;
        stream.flush().await?;
        Ok(kind)
    }
}

/// Opens a pipeline to a peer. An error means that nobody serves it.
pub(super) async fn open(dialer: &Dialer, kind: Kind) -> io::Result<Dialled> {
    let stream = dial(dialer, kind).await?;
    set_keepalive(stream.get_ref().get_ref())?;
    Ok(stream)
}

/// Like [`open`], without a limit on unread data: the client of a tunnel may pause for long.
pub(super) async fn dial(dialer: &Dialer, kind: Kind) -> io::Result<Dialled> {
    let protocol = match kind {
        Kind::Tunnel => NodeProtocol::Tunnel,
        Kind::Entries | Kind::Forwards => NodeProtocol::Pipeline,
    };
    let mut stream = dialer.dial(protocol).await?;
    probe_when_idle(stream.get_ref().get_ref())?;
    stream.write_all(&kind.opening()).await?;
    stream.flush().await?;
    let mut repeated = [0; 8];
    stream.read_exact(&mut repeated).await?;
    match repeated == kind.opening() {
        true => Ok(stream),
        false => Err(invalid("it does not serve pipelines")),
    }
}

/// Enables TCP keep-alive, so that the connection closes if the other machine silently disappears. gRPC uses HTTP/2 pings for that.
pub(super) fn set_keepalive(stream: &TcpStream) -> io::Result<()> {
    probe_when_idle(stream)?;
    // Also covers data in flight, where keep-alive alone would wait for the kernel's retries.
    #[cfg(target_os = "linux")]
    SockRef::from(stream).set_tcp_user_timeout(Some(2 * limits::PEER_KEEPALIVE))?;
    Ok(())
}

fn probe_when_idle(stream: &TcpStream) -> io::Result<()> {
    let keepalive = TcpKeepalive::new()
        .with_time(limits::PEER_KEEPALIVE)
        .with_interval(limits::PEER_KEEPALIVE);
    SockRef::from(stream).set_tcp_keepalive(&keepalive)
}

/// The incoming messages of a pipeline.
pub(super) type Incoming<S, M> = FramedRead<ReadHalf<S>, Messages<M>>;
/// The outgoing messages of a pipeline.
pub(super) type Outgoing<S, M> = FramedWrite<WriteHalf<S>, Messages<M>>;

/// Splits a pipeline connection into incoming and outgoing messages. The opening bytes must already have been exchanged.
pub(super) fn messages<S, I, O>(stream: S) -> (Incoming<S, I>, Outgoing<S, O>)
where
    S: AsyncRead + AsyncWrite,
    I: Message + Default,
    O: Message,
{
    let (read, write) = split(stream);
    let mut outgoing = FramedWrite::new(write, Messages::default());
    outgoing.set_backpressure_boundary(limits::PEER_UNSENT_BYTES);
    (FramedRead::new(read, Messages::default()), outgoing)
}

/// Gives back the memory that a large message took.
pub(super) fn shrink<S, M>(sent: &mut Outgoing<S, M>) {
    let buffer = sent.write_buffer_mut();
    if buffer.is_empty() && buffer.try_reclaim(2 * limits::PEER_UNSENT_BYTES + 1) {
        *buffer = BytesMut::new();
    }
}

/// The codec for length-prefixed messages. The length has 4 bytes, little-endian.
pub(super) struct Messages<M> {
    lengths: LengthDelimitedCodec,
    message: PhantomData<fn() -> M>,
}

impl<M> Default for Messages<M> {
    fn default() -> Self {
        let lengths = LengthDelimitedCodec::builder()
            .little_endian()
            .max_frame_length(limits::PEER_MESSAGE_BYTES_MAX)
            .new_codec();
        Self {
            lengths,
            message: PhantomData,
        }
    }
}

impl<M: Message + Default> Decoder for Messages<M> {
    type Item = M;
    type Error = io::Error;

    fn decode(&mut self, bytes: &mut BytesMut) -> io::Result<Option<M>> {
        let Some(message) = self.lengths.decode(bytes)? else {
            return Ok(None);
        };
        M::decode(message.freeze()).map(Some).map_err(invalid)
    }
}

impl<M: Message> Encoder<M> for Messages<M> {
    type Error = io::Error;

    fn encode(&mut self, message: M, bytes: &mut BytesMut) -> io::Result<()> {
        let length = message.encoded_len();
        if length > limits::PEER_MESSAGE_BYTES_MAX {
            return Err(invalid("larger than a message between nodes may be"));
        }
        bytes.reserve(4 + length);
        bytes.put_u32_le(u32::try_from(length).map_err(invalid)?);
        message.encode_raw(bytes);
        Ok(())
    }
}

fn invalid(error: impl Into<Box<dyn std::error::Error + Send + Sync>>) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, error)
}
