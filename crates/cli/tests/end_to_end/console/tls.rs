//! The console of a node that requires TLS, and the console of the program with a certificate of its own.

use std::fs;
use std::net::TcpStream;
use std::path::Path;
use std::process::Stdio;
use std::time::{Duration, SystemTime};

use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;
use serde_json::{Value, json};
use ticketrail_tls::{CLUSTER_NAME, Ca, Issued, NODE_NAME};
use tokio::io::{AsyncBufReadExt, BufReader, Lines};
use tokio::process::{ChildStderr, Command};
use tokio::time::timeout;

use super::http::{HOST, JSON, Served};
use super::{PATIENCE, each, has, until};
use crate::dev::{PROGRAM, base_port};

const DAY: Duration = Duration::from_secs(24 * 60 * 60);

/// A cluster of one node, whose files are in a folder.
struct Secured<'a> {
    folder: &'a Path,
    port: u16,
    ca: Ca,
    ca_text: String,
}

#[tokio::test(flavor = "multi_thread")]
async fn the_console_is_a_client_of_an_encrypted_cluster_and_serves_https() {
    let folder = tempfile::tempdir().unwrap();
    let now = SystemTime::now();
    let (ca, own) = Ca::create(now - 800 * DAY..now + 800 * DAY).unwrap();
    let cluster = Secured {
        folder: folder.path(),
        port: base_port(),
        ca,
        ca_text: own.certificate,
    };
    let mut beside = cluster.start_node().await;
    beside.trust(Some(&cluster.ca_text));
    pages_show_the_tls_of_the_node(&beside);
    the_playground_plays(&beside, cluster.port);
    beside.trust(None);
    beside.get("console", &json!({})).json(200);

    a_key_that_is_missing_stops_the_program(&cluster).await;
    let (mut own, mut said) = cluster.start_console().await;
    own.trust(Some(&cluster.ca_text));
    https_has_its_own_cookie_and_origin(&own);
    a_renewed_certificate_is_used_and_half_a_file_is_not(&cluster, &own, &mut said).await;
    tokio::join!(own.stop(), beside.stop());
}

impl Secured<'_> {
    /// A certificate of two years, with 20 days left.
    fn issue(&self) -> Issued {
        let (names, now) = ([CLUSTER_NAME, NODE_NAME, "localhost"], SystemTime::now());
        self.ca
            .issue("node", &names, now - 710 * DAY..now + 20 * DAY)
            .unwrap()
    }

    fn write(&self, file: &str, text: &str) {
        fs::write(self.folder.join(file), text).unwrap();
    }

    fn command(&self, line: &str) -> Command {
        let mut command = Command::new(PROGRAM);
        command
            .args(line.split(' '))
            .current_dir(self.folder)
            .kill_on_drop(true);
        command
    }

    fn console(&self, more: &str) -> Command {
        let endpoint = format!("127.0.0.1:{}", self.port);
        self.command(&format!(
            "console -o json --endpoints {endpoint} --ca ca.pem {more}"
        ))
    }

    /// It takes no plain client, even on loopback.
    async fn start_node(&self) -> Served {
        let Issued { certificate, key } = self.issue();
        self.write("node.pem", &(certificate + &key));
        self.write("ca.pem", &self.ca_text);
        let [client, peer, console] =
            [0, 100, 1].map(|more| format!("127.0.0.1:{}", self.port + more));
        let settings = format!(
            "node_id = 1\nlisten = '{client}'\npeer_listen = '{peer}'\ndata_dir = 'data'\n\
             cluster_id = '{:032x}'\nbootstrap = '1={peer}@{client}'\n\
             [console]\nlisten = '{console}'\n\
             [log]\nfilter = 'error'\n\
             [tls]\ncertificate = 'node.pem'\nca = 'ca.pem'\nrequire = true\nplain_loopback = false\n",
            44
        );
        self.write("node.toml", &settings);
        let node = self.command("serve --config node.toml").spawn().unwrap();
        until("the console", async || TcpStream::connect(&console).is_ok()).await;
        Served::of(node, &console)
    }

    /// With a token, and its standard error.
    async fn start_console(&self) -> (Served, Lines<BufReader<ChildStderr>>) {
        let Issued { certificate, key } = self.issue();
        self.write("console.pem", &certificate);
        self.write("console.key", &key);
        let mut command =
            self.console("--listen 0.0.0.0:0 --tls-certificate console.pem --tls-key console.key");
        let mut process = command
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .unwrap();
        let said = BufReader::new(process.stderr.take().unwrap()).lines();
        let mut printed = BufReader::new(process.stdout.take().unwrap()).lines();
        let told: Value =
            serde_json::from_str(&printed.next_line().await.unwrap().unwrap()).unwrap();
        let address = told["address"].as_str().unwrap();
        assert!(address.starts_with("https://127.0.0.1:"), "{address}");
        (Served::of(process, address), said)
    }
}

fn pages_show_the_tls_of_the_node(console: &Served) {
    let is_led = |look: &Value| look["cluster"]["leader"] == 1;
    let look = console
        .get("live", &json!({}))
        .event(|look| Some(look).filter(is_led));
    let tls = &look["cluster"]["nodes"][0]["tls"];
    has(
        tls,
        json!({ "policy": "require", "between_nodes": true, "plain_clients": 0 }),
    );
    assert_eq!(each(&tls["certificates"], "what"), ["certificate", "CA"]);
    assert_eq!(each(&tls["certificates"], "end"), ["soon", "far"]);
    let lines = look["needs"]["lines"].to_string();
    assert!(
        lines.contains("has a certificate that expires at"),
        "{lines}"
    );
}

fn the_playground_plays(console: &Served, port: u16) {
    let settings = json!({
        "exchange": "default", "rate": 50, "workers": [{ "ms": 0, "fails": 0 }], "ttl_ms": null,
        "limit": null, "overflow": "reject", "prefetch": 4,
    });
    let query = json!({ "settings": settings.to_string() });
    let received = |told: Value| {
        told["counts"]["received"]
            .as_u64()
            .filter(|count| *count > 0)
    };
    console.get("playground", &query).event(received);
    let code = console.get("playground/code", &query).json(200);
    for language in ["python", "shell"] {
        let text = code[language].as_str().unwrap();
        let endpoints = format!("TICKETRAIL_ENDPOINTS='https://127.0.0.1:{port}'");
        assert!(
            text.contains(&endpoints) && text.contains("TICKETRAIL_CA="),
            "{text}"
        );
    }
}

async fn a_key_that_is_missing_stops_the_program(cluster: &Secured<'_>) {
    cluster.write("keyless.pem", &cluster.issue().certificate);
    let mut command = cluster.console("--listen 127.0.0.1:0 --tls-certificate keyless.pem");
    let ended = timeout(PATIENCE, command.output()).await.unwrap().unwrap();
    let said = String::from_utf8_lossy(&ended.stderr);
    assert_eq!(ended.status.code(), Some(2), "{said}");
    assert!(
        said.contains("keyless.pem") && said.contains("private key"),
        "{said}"
    );
}

fn https_has_its_own_cookie_and_origin(console: &Served) {
    let entered = console.ask(&format!("GET /?token={}", console.token), &[HOST], "");
    let (cookie, rules) = entered.header("set-cookie").split_once("; ").unwrap();
    assert!(cookie.starts_with("__Host-ticketrail-"), "{cookie}");
    assert_eq!(rules, "Path=/; HttpOnly; SameSite=Strict; Secure");
    assert_eq!(console.get("console", &json!({})).code, 401);
    let cookie = format!("cookie: {cookie}");
    for (origin, code) in [
        ("origin: https://localhost", 200),
        ("origin: http://localhost", 403),
    ] {
        let headers = [HOST, JSON, &cookie, origin];
        console
            .ask("POST /api/leader", &headers, r#"{"node":1}"#)
            .json(code);
    }
}

async fn a_renewed_certificate_is_used_and_half_a_file_is_not(
    cluster: &Secured<'_>,
    console: &Served,
    said: &mut Lines<BufReader<ChildStderr>>,
) {
    let mut says = async |words: &str| {
        let line = timeout(PATIENCE, said.next_line())
            .await
            .unwrap()
            .unwrap()
            .unwrap();
        assert!(line.contains(words), "{line}");
    };
    let (old, Issued { certificate, key }) = (console.certificate(), cluster.issue());
    cluster.write("console.key", &key);
    cluster.write("console.pem", &certificate[..certificate.len() / 2]);
    says("the new certificates are not used").await;
    assert_eq!(console.certificate(), old);
    cluster.write("console.pem", &certificate);
    says("new certificates are in use").await;
    let new = CertificateDer::from_pem_slice(certificate.as_bytes()).unwrap();
    assert_eq!(console.certificate(), new);
}
