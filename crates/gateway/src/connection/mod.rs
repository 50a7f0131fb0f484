//! The bytes of a connection: reading and writing within the node's memory, and closing without a reset.
//!
//! | a client that | is |
//! | --- | --- |
//! | sends a large request | read only once that has a reservation |
//! | stalls in a large request, or does not read | closed after a minute, or after seconds while the memory that it holds is short |
//! | gets messages while the node's output buffers are full | served once they have room |

mod reader;
mod writer;

use std::io;
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll};

use ticketrail_broker::Admission;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::time::timeout;

pub use self::reader::{NoInput, Reader, stalled};
pub use self::writer::Writer;
use crate::limits::{GOODBYE_PAUSE, GOODBYE_WAIT_MAX, LAST_FRAMES_MAX};
use crate::listen::Accepted;

/// Both halves of a connection run in one task, so its lock is never contended.
#[derive(Clone)]
pub(crate) struct Socket(Arc<Mutex<Accepted>>);

impl Socket {
    fn lock(&self) -> MutexGuard<'_, Accepted> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl AsyncRead for Socket {
    fn poll_read(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut *self.lock()).poll_read(cx, buf)
    }
}

impl AsyncWrite for Socket {
    fn poll_write(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut *self.lock()).poll_write(cx, bytes)
    }

    fn poll_flush(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut *self.lock()).poll_flush(cx)
    }

    fn poll_shutdown(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut *self.lock()).poll_shutdown(cx)
    }
}

/// The two halves of a connection.
pub fn split(accepted: Accepted, admission: &Arc<Admission>) -> (Reader, Writer) {
    let socket = Socket(Arc::new(Mutex::new(accepted)));
    let writer = Writer::new(socket.clone(), &admission.memory.output);
    (Reader::new(socket, admission), writer)
}

/// Writes the last answers, and closes.
pub async fn close(reader: &mut Reader, writer: &mut Writer) {
    if matches!(timeout(LAST_FRAMES_MAX, writer.flush()).await, Ok(Ok(()))) {
        // The connection ends either way.
        let _ = timeout(GOODBYE_WAIT_MAX, reader.shut_down(GOODBYE_PAUSE)).await;
    }
}
