//! A *visit* is a connection to another shard, on which this node sends a client's commands one at a time.

use std::io;

use bytes::BytesMut;
use futures::FutureExt as _;
use ticketrail_gateway::cluster::Tunnel;
use ticketrail_gateway::limits::CALL_TIME_MAX;
use ticketrail_proto::error::Reason;
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::time::timeout;

use crate::error::Error;
use crate::session::{Login, Session};
use crate::wire::{Encoder, Version};

/// Its methods fail with the end of the client's connection if the tunnel breaks, as a direct one would have.
pub(super) struct Visit {
    tunnel: BufReader<Box<dyn Tunnel>>,
    database: u8,
    /// Whether it is between `MULTI` and its end.
    pub(super) is_in_transaction: bool,
    /// What is left of the current reply: whole items, and bytes of the string before them.
    items: usize,
    bytes: usize,
}

impl Visit {
    /// Repeats what the client has chosen for its own connection.
    pub(super) async fn begin(
        tunnel: Box<dyn Tunnel>,
        session: &Session,
        login: Option<&Login>,
    ) -> Result<Self, Error> {
        let mut visit = Self {
            tunnel: BufReader::new(tunnel),
            database: 0,
            is_in_transaction: false,
            items: 0,
            bytes: 0,
        };
        let version = (session.version as u8).to_string();
        let mut hello = vec!["HELLO", &version, "SETNAME", &session.name];
        hello.extend(login.iter().flat_map(|it| ["AUTH", &it.user, &it.password]));
        visit.ask(&hello).await?;
        Ok(visit)
    }

    /// Whether the other shard has closed it since its last reply.
    pub(super) fn has_ended(&mut self) -> bool {
        self.tunnel.fill_buf().now_or_never().is_some()
    }

    pub(super) async fn select(&mut self, database: u8) -> Result<(), Error> {
        if self.database != database {
            self.ask(&["SELECT", &database.to_string()]).await?;
            self.database = database;
        }
        Ok(())
    }

    /// Runs a command whose reply matters only if it is an error.
    pub(super) async fn ask(&mut self, words: &[&str]) -> Result<(), Error> {
        self.send(words).await?;
        if let Some(text) = self.next_piece().await?.strip_prefix(b"-") {
            return Err(Error {
                text: Some(String::from_utf8_lossy(text).trim_end().to_owned().into()),
                reason: Some(Reason::NotProposed),
            });
        }
        while self.has_more() {
            self.next_piece().await?;
        }
        Ok(())
    }

    pub(super) async fn send(&mut self, words: &[impl AsRef<[u8]>]) -> Result<(), Error> {
        let mut request = BytesMut::new();
        let (bytes, version) = (&mut request, Version::Resp2);
        let mut encoder = Encoder { bytes, version };
        encoder.array(words.len());
        words.iter().for_each(|it| encoder.bulk(it.as_ref()));
        self.items = 1;
        in_time(self.tunnel.write_all(&request)).await?;
        in_time(self.tunnel.flush()).await
    }

    /// Waits for the start of a reply, or the end of the tunnel, however long that takes. Cancel safe.
    pub(super) async fn answers(&mut self) {
        drop(self.tunnel.fill_buf().await);
    }

    /// Tells the other shard that the client has left, which ends a blocked command.
    pub(super) async fn leave(&mut self) -> Result<(), Error> {
        in_time(self.tunnel.shutdown()).await
    }

    pub(super) fn has_more(&self) -> bool {
        self.items > 0 || self.bytes > 0
    }

    /// The next line of the reply, or a part of a string.
    pub(super) async fn next_piece(&mut self) -> Result<Vec<u8>, Error> {
        let mut piece = Vec::new();
        if self.bytes > 0 {
            let arrived = in_time(self.tunnel.fill_buf()).await?;
            piece.extend_from_slice(&arrived[..arrived.len().min(self.bytes)]);
            self.tunnel.consume(piece.len());
            self.bytes -= piece.len();
            return (!piece.is_empty()).then_some(piece).ok_or(Error::GONE);
        }
        in_time(self.tunnel.read_until(b'\n', &mut piece)).await?;
        let line = piece.strip_suffix(b"\r\n").and_then(<[u8]>::split_first);
        let (kind, rest) = line.ok_or(Error::GONE)?;
        // A null has the length -1.
        let length = str::from_utf8(rest).ok().and_then(|it| it.parse().ok());
        self.items -= 1;
        match (kind, length.map(|it: u32| it as usize)) {
            (b'*' | b'~', Some(items)) => self.items += items,
            (b'%', Some(pairs)) => self.items += 2 * pairs,
            (b'$' | b'=', Some(bytes)) => self.bytes = bytes + 2,
            _ => {}
        }
        Ok(piece)
    }
}

async fn in_time<T>(step: impl Future<Output = io::Result<T>>) -> Result<T, Error> {
    let done = timeout(CALL_TIME_MAX, step).await;
    done.ok().and_then(Result::ok).ok_or(Error::GONE)
}
