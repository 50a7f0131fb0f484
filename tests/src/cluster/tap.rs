//! A TCP proxy that listens in: it tells what the network between two programs would see.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, MutexGuard};

use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::{JoinHandle, JoinSet};

/// The most bytes that are kept until somebody takes them.
const HEARD_BYTES_MAX: usize = 4 << 20;

/// A proxy before one port. Ends when dropped.
#[derive(Debug)]
pub struct Tap {
    address: String,
    seen: Arc<Mutex<Seen>>,
    task: JoinHandle<()>,
}

/// What went through a tap.
#[derive(Debug, Default)]
pub struct Heard {
    /// The first byte of each connection.
    pub first_bytes: Vec<u8>,
    /// The bytes of all connections, in both directions.
    pub bytes: Vec<u8>,
}

#[derive(Debug, Default)]
struct Seen {
    heard: Heard,
    open: BTreeSet<u64>,
}

impl Tap {
    /// Listens at `address`, and passes everything on to `target`. Both are `host:port`.
    ///
    /// # Panics
    /// When the port is taken.
    pub async fn open(address: &str, target: &str) -> Self {
        let listener = TcpListener::bind(address).await.expect("a free port");
        let seen = Arc::default();
        let task = tokio::spawn(accept(listener, target.to_owned(), Arc::clone(&seen)));
        Self {
            address: address.to_owned(),
            seen,
            task,
        }
    }

    /// Where it listens.
    #[must_use]
    pub fn address(&self) -> &str {
        &self.address
    }

    /// What went through since the last call.
    #[must_use]
    pub fn take(&self) -> Heard {
        std::mem::take(&mut lock(&self.seen).heard)
    }

    /// The numbers of the connections that are open. No number is used twice.
    #[must_use]
    pub fn connections(&self) -> BTreeSet<u64> {
        lock(&self.seen).open.clone()
    }
}

impl Heard {
    /// Whether these words went through as they are.
    #[must_use]
    pub fn has(&self, words: &str) -> bool {
        let mut places = self.bytes.windows(words.len());
        places.any(|place| place == words.as_bytes())
    }
}

impl Drop for Tap {
    fn drop(&mut self) {
        self.task.abort();
    }
}

fn lock(seen: &Mutex<Seen>) -> MutexGuard<'_, Seen> {
    seen.lock().expect("not poisoned")
}

async fn accept(listener: TcpListener, target: String, seen: Arc<Mutex<Seen>>) {
    let mut connections = JoinSet::new();
    for number in 0..u64::MAX {
        let Ok((client, _)) = listener.accept().await else {
            return;
        };
        while connections.try_join_next().is_some() {}
        let (target, seen) = (target.clone(), Arc::clone(&seen));
        connections.spawn(async move {
            lock(&seen).open.insert(number);
            // Either side may break it off, and that is its end.
            let _ = serve(client, &target, &seen).await;
            lock(&seen).open.remove(&number);
        });
    }
}

async fn serve(client: TcpStream, target: &str, seen: &Mutex<Seen>) -> std::io::Result<()> {
    let server = TcpStream::connect(target).await?;
    client.set_nodelay(true)?;
    server.set_nodelay(true)?;
    let (from_client, to_client) = client.into_split();
    let (from_server, to_server) = server.into_split();
    let there = async {
        let (mut from_client, mut first) = (from_client, [0]);
        if from_client.peek(&mut first).await? == 1 {
            lock(seen).heard.first_bytes.push(first[0]);
        }
        copy(from_client, to_server, seen).await
    };
    tokio::select! {
        ended = there => ended,
        ended = copy(from_server, to_client, seen) => ended,
    }
}

async fn copy(
    mut from: OwnedReadHalf,
    mut to: OwnedWriteHalf,
    seen: &Mutex<Seen>,
) -> std::io::Result<()> {
    let mut buffer = vec![0; 64 << 10];
    while let count @ 1.. = from.read(&mut buffer).await? {
        keep(&mut lock(seen).heard.bytes, &buffer[..count]);
        to.write_all(&buffer[..count]).await?;
    }
    Ok(())
}

fn keep(heard: &mut Vec<u8>, piece: &[u8]) {
    if heard.len() < HEARD_BYTES_MAX {
        heard.extend_from_slice(piece);
    }
}
