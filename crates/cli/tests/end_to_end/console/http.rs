//! A console in this process, and as much HTTP as it takes to ask it: 1.0, whose answers end with their connections.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::{Ipv4Addr, TcpStream};
use std::sync::Arc;
use std::time::Instant;

use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;
use rustls::{ClientConfig, ClientConnection, RootCertStore, StreamOwned};
use serde_json::Value;
use ticketrail_client::{CancellationToken, Client};
use ticketrail_console::{Console, NodeOrder, Options};
use tokio::net::TcpSocket;
use tokio::runtime::Handle;
use tokio::sync::mpsc;
use tokio::task::{JoinHandle, block_in_place};

use super::PATIENCE;

pub(super) const HOST: &str = "host: localhost";
pub(super) const JSON: &str = "content-type: application/json";

pub(super) struct Served {
    port: u16,
    /// Empty if the console needs no token.
    pub(super) token: String,
    /// Another loopback address, from which requests come as if from another browser.
    pub(super) from: Option<Ipv4Addr>,
    /// If set, requests use HTTPS.
    tls: Option<Arc<ClientConfig>>,
    stop: CancellationToken,
    task: JoinHandle<()>,
}

pub(super) struct Answer {
    pub(super) code: u16,
    /// The first line of the request.
    asked: String,
    head: String,
    body: BufReader<Box<dyn Wire>>,
}

trait Wire: Read + Write + Send + Sync {}

impl<T: Read + Write + Send + Sync> Wire for T {}

impl Served {
    pub(super) async fn start(
        client: &Client,
        listen: &str,
        nodes: Option<mpsc::Sender<NodeOrder>>,
    ) -> Self {
        let listen = listen.parse().unwrap();
        let console = Console::bind(client.clone(), Options { listen, nodes });
        let console = console.await.unwrap();
        let address = console.address();
        let (address, token) = address.split_once("/?token=").unwrap_or((&address, ""));
        let stop = CancellationToken::new();
        let serving = console.serve(stop.clone().cancelled_owned());
        Self {
            port: address.rsplit(':').next().unwrap().parse().unwrap(),
            token: token.to_owned(),
            from: None,
            tls: None,
            stop,
            task: tokio::spawn(async { serving.await.unwrap() }),
        }
    }

    /// The console that another process serves at this address of this machine. That process ends with this.
    pub(super) fn of(mut process: tokio::process::Child, address: &str) -> Self {
        let (address, token) = address.split_once("/?token=").unwrap_or((address, ""));
        let stop = CancellationToken::new();
        let stopped = stop.clone().cancelled_owned();
        Self {
            port: address.rsplit(':').next().unwrap().parse().unwrap(),
            token: token.to_owned(),
            from: None,
            tls: None,
            stop,
            task: tokio::spawn(async move {
                stopped.await;
                process.kill().await.unwrap();
            }),
        }
    }

    /// From now on it is asked by HTTPS, as `localhost` with a certificate of this CA; without a CA in plain.
    #[allow(deprecated, reason = "ring is what the program uses")]
    pub(super) fn trust(&mut self, ca: Option<&str>) {
        self.tls = ca.map(|ca| {
            let mut roots = RootCertStore::empty();
            roots
                .add(CertificateDer::from_pem_slice(ca.as_bytes()).unwrap())
                .unwrap();
            let provider = Arc::new(rustls::crypto::ring::default_provider());
            let config =
                ClientConfig::builder_with_provider(provider).with_safe_default_protocol_versions();
            Arc::new(
                config
                    .unwrap()
                    .with_root_certificates(roots)
                    .with_no_client_auth(),
            )
        });
    }

    /// The certificate that it shows now.
    pub(super) fn certificate(&self) -> CertificateDer<'static> {
        let mut connection = encrypted(self.tls.as_ref().unwrap());
        connection.complete_io(&mut self.connect()).unwrap();
        connection.peer_certificates().unwrap()[0].clone()
    }

    fn connect(&self) -> TcpStream {
        let to = (Ipv4Addr::LOCALHOST, self.port);
        let stream = match self.from {
            None => TcpStream::connect(to).unwrap(),
            Some(from) => {
                let socket = TcpSocket::new_v4().unwrap();
                socket.bind((from, 0).into()).unwrap();
                let made = block_in_place(|| Handle::current().block_on(socket.connect(to.into())));
                made.unwrap().into_std().unwrap()
            }
        };
        stream.set_nonblocking(false).unwrap();
        stream.set_read_timeout(Some(PATIENCE)).unwrap();
        stream
    }

    pub(super) async fn stop(self) {
        self.stop.cancel();
        self.task.await.unwrap();
    }

    pub(super) fn get(&self, path: &str, query: &Value) -> Answer {
        let pairs = query.as_object().unwrap().iter().map(|(name, value)| {
            let text = value.as_str().map_or(value.to_string(), str::to_owned);
            let bytes: Vec<_> = text.bytes().map(|byte| format!("%{byte:02x}")).collect();
            format!("{name}={}", bytes.concat())
        });
        let query = Vec::from_iter(pairs).join("&");
        self.ask(&format!("GET /api/{path}?{query}"), &[HOST], "")
    }

    pub(super) fn post(&self, path: &str, body: &Value) -> Answer {
        self.ask(
            &format!("POST /api/{path}"),
            &[HOST, JSON],
            &body.to_string(),
        )
    }

    pub(super) fn ask(&self, line: &str, headers: &[&str], body: &str) -> Answer {
        let mut stream: Box<dyn Wire> = match &self.tls {
            Some(config) => Box::new(StreamOwned::new(encrypted(config), self.connect())),
            None => Box::new(self.connect()),
        };
        let (headers, length) = (headers.join("\r\n"), body.len());
        let request =
            format!("{line} HTTP/1.0\r\n{headers}\r\ncontent-length: {length}\r\n\r\n{body}");
        stream.write_all(request.as_bytes()).unwrap();
        let (mut head, mut body) = (String::new(), BufReader::new(stream));
        while !head.ends_with("\r\n\r\n") {
            assert!(body.read_line(&mut head).unwrap() > 0, "{line}: {head}");
        }
        let code = head.split(' ').nth(1).unwrap().parse().unwrap();
        Answer {
            code,
            asked: line.to_owned(),
            head,
            body,
        }
    }
}

fn encrypted(config: &Arc<ClientConfig>) -> ClientConnection {
    // A resumed session would show the certificate of the one before.
    let mut config = ClientConfig::clone(config);
    config.resumption = rustls::client::Resumption::disabled();
    ClientConnection::new(Arc::new(config), "localhost".try_into().unwrap()).unwrap()
}

impl Answer {
    pub(super) fn header(&self, name: &str) -> &str {
        let mut lines = self.head.lines();
        let found = lines.find_map(|line| line.strip_prefix(name)?.strip_prefix(": "));
        found.unwrap_or_default()
    }

    /// The JSON of an answer that must have this code.
    pub(super) fn json(self, code: u16) -> Value {
        serde_json::from_str(&self.text(code)).unwrap()
    }

    /// The body of an answer that must have this code.
    pub(super) fn text(mut self, code: u16) -> String {
        let mut text = String::new();
        self.body.read_to_string(&mut text).unwrap();
        assert_eq!(self.code, code, "{}: {text}", self.asked);
        text
    }

    /// Reads a stream until the console ends it.
    #[track_caller]
    pub(super) fn ends(mut self) {
        let deadline = Instant::now() + PATIENCE;
        while self.body.read_line(&mut String::new()).unwrap() > 0 {
            assert!(Instant::now() < deadline, "{} goes on", self.asked);
        }
    }

    /// Reads events until something is found in one.
    #[track_caller]
    pub(super) fn event<T>(&mut self, mut find: impl FnMut(Value) -> Option<T>) -> T {
        let deadline = Instant::now() + PATIENCE;
        loop {
            let mut line = String::new();
            assert!(self.body.read_line(&mut line).unwrap() > 0, "{}", self.head);
            let Some(data) = line.strip_prefix("data: ") else {
                assert!(Instant::now() < deadline, "no such event came");
                continue;
            };
            if let Some(found) = find(serde_json::from_str(data).unwrap()) {
                return found;
            }
        }
    }
}
