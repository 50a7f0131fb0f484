//! Real handshakes with stand-ins for nodes, which answer every call with `NOT_FOUND`.

use std::time::{Duration, SystemTime};

use ticketrail_tls::{Ca, Certificates, ClientProtocol, Settings};
use tokio::io::AsyncWriteExt;
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;

use crate::{Client, ClientOptions, Error};

const DAY: Duration = Duration::from_secs(24 * 60 * 60);
/// A deadline far beyond the test's own timeout, so that the test fails if a call is retried until its deadline.
const FOR_LONG: Duration = Duration::from_secs(3_600);
const PATIENCE: Duration = Duration::from_secs(30);

struct Nodes {
    ca: Ca,
    ca_text: String,
    tasks: JoinSet<()>,
}

impl Nodes {
    fn new() -> Self {
        let now = SystemTime::now();
        let (ca, issued) = Ca::create(now - 10 * DAY..now + 10 * DAY).unwrap();
        Self {
            ca,
            ca_text: issued.certificate,
            tasks: JoinSet::new(),
        }
    }

    fn options(&self) -> ClientOptions {
        ClientOptions::new().ca_pem(&self.ca_text)
    }

    /// Starts a mock node with a certificate for `name`, and returns its address.
    async fn with_name(&mut self, name: &str) -> String {
        self.start(name, SystemTime::now() + DAY).await
    }

    async fn start(&mut self, name: &str, expires: SystemTime) -> String {
        let certificates = self.certificates(name, expires);
        self.listen(move |stream| answer(certificates.clone(), stream))
            .await
    }

    fn certificates(&self, name: &str, expires: SystemTime) -> Certificates {
        let valid = SystemTime::now() - 5 * DAY..expires;
        let settings = Settings {
            for_clients: self.ca.issue("node", &[name], valid).unwrap().pair(),
            for_nodes: None,
            ca: None,
            client_ca: None,
            node_name: None,
        };
        Certificates::new(settings).unwrap()
    }

    async fn plain(&mut self) -> String {
        self.listen(|mut stream| async move {
            // Send an empty SETTINGS frame, as an HTTP/2 server does at the start of a connection.
            let _ = stream.write_all(&[0, 0, 0, 4, 0, 0, 0, 0, 0]).await;
            let _ = tokio::io::copy(&mut stream, &mut tokio::io::sink()).await;
        })
        .await
    }

    async fn listen<F>(&mut self, serve: impl Fn(TcpStream) -> F + Send + 'static) -> String
    where
        F: Future<Output = ()> + Send + 'static,
    {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap().to_string();
        self.tasks.spawn(async move {
            let mut connections = JoinSet::new();
            while let Ok((stream, _)) = listener.accept().await {
                connections.spawn(serve(stream));
            }
        });
        address
    }
}

/// Serves one TLS connection. Every request gets `NOT_FOUND`, with the request's URI as the error message.
async fn answer(certificates: Certificates, stream: TcpStream) {
    let accepted = certificates.accept_client(stream, ClientProtocol::Grpc);
    let Ok(stream) = accepted.await else { return };
    let Ok(mut connection) = h2::server::handshake(stream).await else {
        return;
    };
    while let Some(Ok((request, mut respond))) = connection.accept().await {
        let status = tonic::Status::not_found(request.uri().to_string());
        let _ = respond.send_response(status.into_http::<()>(), true);
    }
}

async fn error_of(client: &Client) -> Error {
    let answer = tokio::time::timeout(PATIENCE, client.cluster()).await;
    answer
        .expect("the call ends before its deadline")
        .unwrap_err()
}

async fn asked(options: ClientOptions, endpoints: &str) -> Error {
    error_of(&options.timeout(FOR_LONG).connect_lazy(endpoints).unwrap()).await
}

#[track_caller]
fn assert_answered_by(error: &Error, address: &str) {
    assert_eq!(error.reason(), "NOTFOUND", "{error}");
    let uri = format!("https://{address}/ticketrail.v1.ClusterService/");
    assert!(error.message().contains(&uri), "{error}");
}

#[tokio::test]
async fn a_certificate_is_for_the_host_or_the_cluster_or_the_server_name() {
    let mut nodes = Nodes::new();
    for name in ["127.0.0.1", "ticketrail"] {
        let node = nodes.with_name(name).await;
        assert_answered_by(&asked(nodes.options(), &node).await, &node);
    }
    let node = nodes.with_name("queues.example").await;
    let named = nodes.options().server_name("queues.example");
    let first = named.connect_lazy(&node).unwrap();
    assert_answered_by(&error_of(&first).await, &node);
    let second = ClientOptions::new().tls_of(&first);
    assert_answered_by(&asked(second, &node).await, &node);
    assert!(first.is_encrypted());
    assert_eq!(first.endpoint_of("b:2"), "https://b:2");
}

#[tokio::test]
async fn a_failed_handshake_says_at_once_what_was_found_and_what_to_do() {
    let (mut nodes, mut strangers) = (Nodes::new(), Nodes::new());
    let expired = nodes.start("ticketrail", SystemTime::now() - DAY).await;
    let of_strangers = strangers.with_name("ticketrail").await;
    let misnamed = nodes.with_name("other.example").await;
    let plain = nodes.plain().await;
    for (node, cause, words) in [
        (
            &of_strangers,
            "ca",
            ["trusts only", "give this client the CA"],
        ),
        (&misnamed, "name", ["`other.example`", "server name"]),
        (&expired, "date", ["expired on", "renew"]),
        (&plain, "not_tls", ["does not speak TLS", "http://"]),
    ] {
        let error = asked(nodes.options(), node).await;
        assert_eq!(error.reason(), "TLS_FAILED", "{error}");
        assert_eq!(error.metadata("cause"), Some(cause), "{error}");
        let says = |word: &str| error.message().contains(word);
        assert!(says(node) && words.into_iter().all(says), "{error}");
        assert!(!error.is_outcome_unknown());
    }

    let bad = [of_strangers, misnamed, expired, plain].join(",");
    assert_eq!(asked(nodes.options(), &bad).await.reason(), "TLS_FAILED");
    let good = nodes.with_name("ticketrail").await;
    let error = asked(nodes.options(), &format!("{bad},{good}")).await;
    assert_answered_by(&error, &good);

    let client = nodes.options().connect_lazy(&bad).unwrap();
    let started = tokio::time::timeout(PATIENCE, client.consumer("orders").start()).await;
    assert_eq!(started.unwrap().unwrap_err().reason(), "TLS_FAILED");
}

#[tokio::test]
async fn a_failed_handshake_is_told_before_a_node_that_is_away() {
    let mut strangers = Nodes::new();
    let away = strangers.listen(|_| async {}).await;
    let untrusted = strangers.with_name("ticketrail").await;
    let options = Nodes::new().options().unreachable_max(Duration::ZERO);
    let error = asked(options, &format!("{away},{untrusted}")).await;
    assert_eq!(error.reason(), "TLS_FAILED", "{error}");
}

#[tokio::test]
async fn wrong_options_fail_before_anything_is_sent() {
    let (new, good) = (ClientOptions::new, Nodes::new().options());
    let half = "-----BEGIN PRIVATE KEY-----\nsecret";
    for (options, endpoints, reason, words) in [
        (new().ca_file("no/ca.pem"), "a:1", "INVALID_CA", "no/ca.pem"),
        (new().ca_pem(half), "a:1", "INVALID_CA", "incomplete"),
        (good.clone(), "http://a:1", "INVALID_ENDPOINT", "https://"),
        (good.server_name("a:1"), "a:1", "INVALID_ENDPOINT", "name"),
    ] {
        assert!(!format!("{options:?}").contains("secret"));
        let error = options.connect_lazy(endpoints).unwrap_err();
        assert_eq!(error.reason(), reason, "{error}");
        assert!(error.message().contains(words), "{error}");
    }
}

#[tokio::test]
async fn an_alert_just_after_the_handshake_is_no_outage() {
    let (mut nodes, now) = (Nodes::new(), SystemTime::now());
    let certificates = nodes.certificates("ticketrail", now + DAY);
    let refuse = move |stream: TcpStream| {
        let certificates = certificates.clone();
        async move {
            let mut raw = stream.into_std().unwrap();
            let stream = TcpStream::from_std(raw.try_clone().unwrap()).unwrap();
            let _open = certificates
                .accept_client(stream, ClientProtocol::Grpc)
                .await;
            // Send the fatal TLS alert `bad_certificate` (42).
            let _ = std::io::Write::write_all(&mut raw, &[21, 3, 3, 0, 2, 2, 42]);
            std::future::pending::<()>().await;
        }
    };
    let address = nodes.listen(refuse).await;
    let issued = nodes.ca.issue("ada", &["ada"], now..now + DAY).unwrap();
    let folder = tempfile::tempdir().unwrap();
    let [certificate, key] = ["ada.pem", "ada.key"].map(|name| folder.path().join(name));
    std::fs::write(&certificate, &issued.certificate).unwrap();
    std::fs::write(&key, &issued.key).unwrap();
    let login = crate::Login::Certificate { certificate, key };
    let error = asked(nodes.options().login(login), &address).await;
    assert_eq!(error.reason(), "TLS_FAILED", "{error}");
}
