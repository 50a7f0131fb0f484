//! The bucket of `--archive`: as much of S3 as the nodes use, in the tester's memory. It checks no signature.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::{Arc, Mutex, MutexGuard};

use anyhow::{Context as _, Result, bail, ensure};
use bytes::Bytes;
use ticketrail_tests::cluster::millis;
use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;
use tokio::time::sleep;

/// What the nodes are told. Its bucket is the first part of each path.
pub(crate) const URL: &str = "s3://archive";
const ROOT: &str = "/archive";
/// Longer than the clients wait.
const DELAY_MS_MAX: u64 = 4_000;

/// How the bucket fails.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum BucketFault {
    /// Each connection is closed without an answer. Half of the requests have taken effect by then.
    Away,
    /// Requests wait before they take effect.
    Slow,
    /// A bit flips in each object that is read.
    Damaged,
}

/// It serves until it is dropped.
pub(super) struct Bucket {
    pub(super) address: SocketAddr,
    shared: Arc<Shared>,
    _listening: JoinSet<()>,
}

#[derive(Default)]
struct Shared(Mutex<State>);

#[derive(Default)]
struct State {
    objects: BTreeMap<String, Bytes>,
    faults: Vec<BucketFault>,
}

struct Request {
    method: String,
    target: String,
    /// The first and the last byte.
    range: Option<(usize, usize)>,
    body: Bytes,
}

impl Bucket {
    pub(super) async fn start(host: Ipv4Addr) -> Result<Self> {
        let listener = TcpListener::bind((host, 0)).await?;
        let (address, shared) = (listener.local_addr()?, Arc::<Shared>::default());
        let (mut listening, served) = (JoinSet::new(), Arc::clone(&shared));
        listening.spawn(async move {
            let mut connections = JoinSet::new();
            while let Ok((socket, _)) = listener.accept().await {
                // A connection ends with an error whenever its node dies.
                while connections.try_join_next().is_some() {}
                connections.spawn(serve(socket, Arc::clone(&served)));
            }
        });
        Ok(Self {
            address,
            shared,
            _listening: listening,
        })
    }

    pub(super) fn fail(&self, fault: BucketFault) {
        self.shared.lock().faults.push(fault);
    }

    pub(super) fn heal(&self) {
        self.shared.lock().faults.clear();
    }
}

impl Shared {
    fn lock(&self) -> MutexGuard<'_, State> {
        self.0.lock().expect("not poisoned")
    }
}

async fn serve(socket: TcpStream, shared: Arc<Shared>) -> Result<()> {
    socket.set_nodelay(true)?;
    let mut socket = BufReader::new(socket);
    loop {
        let request = read_request(&mut socket).await?;
        let faults = shared.lock().faults.clone();
        if faults.contains(&BucketFault::Slow) {
            sleep(millis(rand::random_range(0..DELAY_MS_MAX))).await;
        }
        if faults.contains(&BucketFault::Away) {
            if rand::random() {
                shared.lock().answer(request)?;
            }
            return Ok(());
        }
        let (head, body) = shared.lock().answer(request)?;
        let head = format!("HTTP/1.1 {head}\r\nContent-Length: {}\r\n\r\n", body.len());
        socket.write_all(head.as_bytes()).await?;
        socket.write_all(&body).await?;
    }
}

async fn read_request(socket: &mut BufReader<TcpStream>) -> Result<Request> {
    let mut head = String::new();
    while !head.ends_with("\r\n\r\n") {
        ensure!(socket.read_line(&mut head).await? > 0, "it is closed");
    }
    let header = |name| head.lines().find_map(|line| line.strip_prefix(name));
    let mut body = vec![0; header("content-length: ").map_or(Ok(0), str::parse)?];
    socket.read_exact(&mut body).await?;
    let range = header("range: bytes=").and_then(|range| {
        let (first, last) = range.split_once('-')?;
        first.parse().ok().zip(last.parse().ok())
    });
    let mut words = head.split(' ').map(str::to_owned);
    let (method, target) = words.next().zip(words.next()).context("it has no path")?;
    Ok(Request {
        method,
        target,
        range,
        body: body.into(),
    })
}

impl State {
    /// Returns the status with any headers, and the body.
    fn answer(&mut self, request: Request) -> Result<(String, Bytes)> {
        let target = request
            .target
            .strip_prefix(ROOT)
            .context("no such bucket")?;
        let (path, query) = target.split_once('?').unwrap_or((target, ""));
        let name = path.trim_start_matches('/');
        let head = match request.method.as_str() {
            "GET" if name.is_empty() => return Ok(("200 OK".to_owned(), self.list(query))),
            "GET" => match self.objects.get(name) {
                Some(object) => return Ok(self.read(object, request.range)),
                None => "404 Not Found",
            },
            "PUT" => {
                self.objects.insert(name.to_owned(), request.body);
                "200 OK\r\nETag: \"0\""
            }
            "DELETE" => {
                self.objects.remove(name);
                "204 No Content"
            }
            method => bail!("no node sends {method}"),
        };
        Ok((head.to_owned(), Bytes::new()))
    }

    fn read(&self, object: &Bytes, range: Option<(usize, usize)>) -> (String, Bytes) {
        let (head, mut bytes) = match range {
            None => ("200 OK".to_owned(), object.to_vec()),
            Some((first, last)) => (
                format!(
                    "206 Partial Content\r\nContent-Range: bytes {first}-{last}/{}",
                    object.len()
                ),
                object.get(first..=last).unwrap_or_default().to_vec(),
            ),
        };
        if self.faults.contains(&BucketFault::Damaged) && !bytes.is_empty() {
            let at = rand::random_range(0..bytes.len());
            bytes[at] ^= 1;
        }
        (head, bytes.into())
    }

    fn list(&self, query: &str) -> Bytes {
        let prefix = query.split('&').find_map(|it| it.strip_prefix("prefix="));
        let prefix = prefix.unwrap_or_default().replace("%2F", "/");
        let below = (self.objects.iter())
            .filter_map(|(name, object)| Some((name.strip_prefix(&prefix)?, object.len())));
        let entries = below.map(|(rest, size)| match rest.split_once('/') {
            Some((folder, _)) => format!("<CommonPrefixes><Prefix>{prefix}{folder}/</Prefix></CommonPrefixes>"),
            None => format!(
                "<Contents><Key>{prefix}{rest}</Key><Size>{size}</Size><LastModified>2000-01-01T00:00:00Z</LastModified></Contents>"
            ),
        });
        let entries = String::from_iter(BTreeSet::from_iter(entries));
        format!("<ListBucketResult>{entries}</ListBucketResult>").into()
    }
}
