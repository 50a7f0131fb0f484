//! Who is trusted, what a refusal says, and which files a running node takes.
#![allow(clippy::unwrap_used, missing_docs)]

mod openssl;

use std::fs;
use std::ops::Range;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use ticketrail_tls::{
    CLUSTER_NAME, Ca, Certificates, ClientIdentity, ClientProtocol, Connector, HandshakeError,
    HandshakeFailure, Issued, KeyPair, NODE_NAME, NodeProtocol, Pem, Reload, Settings, Stream,
    Trust, Use, text,
};
use tokio::io::{AsyncReadExt, AsyncWriteExt, duplex};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;

const NAMES: [&str; 3] = [CLUSTER_NAME, NODE_NAME, "a.example"];

/// Days from now.
fn days(range: Range<i32>) -> Range<SystemTime> {
    let at = |days: i32| {
        let span = Duration::from_secs(u64::from(days.unsigned_abs()) * 24 * 3_600);
        let now = SystemTime::now();
        if days < 0 { now - span } else { now + span }
    };
    at(range.start)..at(range.end)
}

struct Authority {
    ca: Ca,
    pem: String,
}

impl Authority {
    fn new() -> Self {
        let (ca, own) = Ca::create(days(-100..1_000)).unwrap();
        Self {
            ca,
            pem: own.certificate,
        }
    }

    fn name(&self) -> &str {
        &self.ca.certificate().subject
    }

    fn issue(&self, names: &[&str], valid: Range<i32>) -> Issued {
        self.ca.issue("a node", names, days(valid)).unwrap()
    }

    fn node(&self) -> Issued {
        self.issue(&NAMES, -1..100)
    }

    fn trust(&self) -> Trust {
        Trust::read(&Pem::text("the CA file", &self.pem)).unwrap()
    }
}

fn settings(issued: &Issued, ca: &str) -> Settings {
    Settings {
        for_clients: issued.pair(),
        for_nodes: None,
        ca: Some(Pem::text("`tls.ca`", ca)),
        client_ca: None,
        node_name: Some(NODE_NAME.to_owned()),
    }
}

fn for_clients_alone(issued: &Issued) -> Certificates {
    Certificates::new(Settings {
        ca: None,
        node_name: None,
        ..settings(issued, "")
    })
    .unwrap()
}

/// What a client makes of a node at 127.0.0.1.
async fn connect(connector: &Connector, node: &Certificates) -> Result<(), HandshakeError> {
    shake_hands(connector, node).await.map(drop)
}

/// The node's end of the connection, or the client's error.
async fn shake_hands(
    connector: &Connector,
    node: &Certificates,
) -> Result<Stream<TcpStream>, HandshakeError> {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let accept = async {
        let (stream, _) = listener.accept().await.unwrap();
        node.accept_client(stream, ClientProtocol::Grpc).await
    };
    let (connected, accepted) = tokio::join!(connector.connect(&address), accept);
    connected.and(accepted)
}

/// Returns the handshake results of the connecting node and of the accepting node.
async fn meet(one: &Certificates, other: &Certificates) -> [Result<(), String>; 2] {
    let (here, there) = duplex(1 << 16);
    let (connected, accepted) = tokio::join!(
        one.connect_node(here, NodeProtocol::Calls),
        other.accept_node(there)
    );
    [connected.map(drop), accepted.map(drop)]
        .map(|result| result.map_err(|error| error.to_string()))
}

#[track_caller]
fn assert_says(result: Result<impl Sized, impl ToString>, parts: &[&str]) {
    let sentence = result.err().expect("it is refused").to_string();
    for part in parts {
        assert!(sentence.contains(part), "no `{part}` in: {sentence}");
    }
}

#[tokio::test]
async fn a_client_trusts_the_host_or_the_name_of_the_cluster_and_says_what_it_found_instead() {
    let (ours, theirs) = (Authority::new(), Authority::new());
    let client = Connector::new(ours.trust(), None).unwrap();
    let shown = async |issued: Issued| connect(&client, &for_clients_alone(&issued)).await;
    shown(ours.issue(&[CLUSTER_NAME], -1..1)).await.unwrap();
    shown(ours.issue(&["127.0.0.1"], -1..1)).await.unwrap();
    let other_name = shown(ours.issue(&["b.example", "::1"], -1..1)).await;
    assert_says(
        other_name,
        &["is for `b.example`, `::1`, not for `127.0.0.1` or `ticketrail`"],
    );
    assert_says(
        shown(theirs.node()).await,
        &[theirs.name(), "the CA file trusts only", ours.name()],
    );
    assert_says(
        shown(ours.issue(&NAMES, -9..-1)).await,
        &["expired on 20", "clock says 20"],
    );
    assert_says(
        shown(ours.issue(&NAMES, 1..9)).await,
        &["is valid only from 20"],
    );

    let node = for_clients_alone(&ours.node());
    let by_name = |name| Connector::new(ours.trust(), Some(name));
    connect(&by_name("a.example").unwrap(), &node)
        .await
        .unwrap();
    assert_says(
        connect(&by_name("b.example").unwrap(), &node).await,
        &["not for `b.example`"],
    );
    assert_says(by_name("https://a.example"), &["not a DNS name"]);
    let of_system = Connector::new(Trust::system(), None).unwrap();
    assert_says(
        connect(&of_system, &node).await,
        &[ours.name(), "this machine's CAs"],
    );
}

#[tokio::test]
async fn a_client_tells_a_node_without_tls() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let client = Connector::new(Authority::new().trust(), None).unwrap();
    let (connected, _open) = tokio::join!(client.connect(&address), async {
        let (mut stream, _) = listener.accept().await.unwrap();
        let http2_settings = [0, 0, 0, 4, 0, 0, 0, 0, 0];
        stream.write_all(&http2_settings).await.unwrap();
        stream
    });
    assert_eq!(connected.unwrap_err().failure(), HandshakeFailure::NotTls);
}

#[tokio::test]
async fn a_client_follows_its_ca_file_to_a_new_ca() {
    let (old, new) = (Authority::new(), Authority::new());
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("ca.pem");
    fs::write(&file, &old.pem).unwrap();
    let client = Connector::new(Trust::read(&Pem::file(&file).unwrap()).unwrap(), None).unwrap();
    let node = for_clients_alone(&new.node());
    let failure = async || {
        connect(&client, &node)
            .await
            .err()
            .map(|error| error.failure())
    };
    assert_eq!(failure().await, Some(HandshakeFailure::Untrusted));
    fs::write(&file, old.pem + &new.pem).unwrap();
    assert_eq!(failure().await, Some(HandshakeFailure::Connection));
    assert_eq!(failure().await, None);
}

#[tokio::test]
async fn only_a_certificate_of_the_ca_with_exactly_the_name_of_nodes_is_a_node() {
    let (ours, theirs) = (Authority::new(), Authority::new());
    let named = |issued: &Issued, ca: &str, name: &str| {
        Certificates::new(Settings {
            node_name: Some(name.to_owned()),
            ..settings(issued, ca)
        })
    };
    let node = named(&ours.node(), &ours.pem, NODE_NAME).unwrap();
    assert_eq!(meet(&node, &node).await, [Ok(()), Ok(())]);

    // Each of these trusts our node, so that only our node's check is left.
    let of_another_ca =
        named(&theirs.node(), &(ours.pem.clone() + &theirs.pem), NODE_NAME).unwrap();
    let [connected, accepted] = meet(&of_another_ca, &node).await;
    assert_says(
        connected,
        &["does not accept this node's certificate", theirs.name()],
    );
    assert_says(accepted, &[theirs.name(), ours.name()]);
    assert_says(
        meet(&node, &of_another_ca).await[0].clone(),
        &[theirs.name()],
    );
    let of_a_client = named(&ours.issue(&["a.example"], -1..1), &ours.pem, "a.example").unwrap();
    let [connected, accepted] = meet(&of_a_client, &node).await;
    assert!(connected.is_err());
    assert_says(
        accepted,
        &["is not that of a node: it is for `a.example`", NODE_NAME],
    );
}

#[tokio::test]
async fn nodes_accept_each_other_for_thirty_days_after_the_end() {
    let ours = Authority::new();
    let node = |valid| Certificates::new(settings(&ours.issue(&NAMES, valid), &ours.pem));
    let (fresh, forgotten) = (node(-1..1).unwrap(), node(-90..-29).unwrap());
    assert_eq!(meet(&fresh, &forgotten).await, [Ok(()), Ok(())]);
    assert_eq!(meet(&forgotten, &fresh).await, [Ok(()), Ok(())]);
    assert_says(node(-90..-31), &["expired on"]);
    assert_says(node(2..9), &["is valid only from"]);
}

#[tokio::test]
async fn a_node_with_a_public_certificate_shows_its_own_to_a_node_that_joins() {
    let (ours, public) = (Authority::new(), Authority::new());
    let node = Certificates::new(Settings {
        for_clients: public.issue(&["127.0.0.1"], -1..1).pair(),
        for_nodes: Some(ours.node().pair()),
        ..settings(&ours.node(), &ours.pem)
    });
    let node = node.unwrap();
    connect(&Connector::new(public.trust(), None).unwrap(), &node)
        .await
        .unwrap();
    connect(&node.connector(), &node).await.unwrap();
    let issuers: Vec<(Use, String)> = node
        .in_use()
        .into_iter()
        .map(|(used_for, one)| (used_for, one.issuer))
        .collect();
    let expected = [
        (Use::Clients, public.name()),
        (Use::Nodes, ours.name()),
        (Use::Ca, ours.name()),
    ];
    assert_eq!(
        issuers,
        expected.map(|(used_for, name)| (used_for, name.to_owned()))
    );
}

#[tokio::test]
async fn a_node_does_not_wait_behind_the_handshakes_of_relayed_clients() {
    const TUNNELS: usize = 300;
    let ours = Authority::new();
    let node = Arc::new(Certificates::new(settings(&ours.node(), &ours.pem)).unwrap());
    let (mut relays, mut accepted) = (JoinSet::new(), JoinSet::new());
    for _ in 0..TUNNELS {
        let ((here, there), relay, owner) = (duplex(1 << 16), node.clone(), node.clone());
        relays.spawn(async move { relay.connect_node(here, NodeProtocol::Tunnel).await });
        accepted.spawn(async move { owner.accept_node(there).await });
    }
    // By then all of them wait for their turn.
    let (_, protocol) = accepted.join_next().await.unwrap().unwrap().unwrap();
    assert_eq!(protocol, NodeProtocol::Tunnel);
    assert_eq!(meet(&node, &node).await, [Ok(()), Ok(())]);
    while accepted.try_join_next().is_some() {}
    assert!(accepted.len() > TUNNELS / 10, "{}", accepted.len());
}

#[tokio::test]
async fn much_passes_through_a_narrow_connection_unchanged() {
    let ours = Authority::new();
    let node = Certificates::new(settings(&ours.node(), &ours.pem)).unwrap();
    let (here, there) = duplex(70_000);
    let (sender, receiver) = tokio::join!(
        node.connect_node(here, NodeProtocol::Pipeline),
        node.accept_node(there)
    );
    let (mut sender, (mut receiver, protocol)) = (sender.unwrap(), receiver.unwrap());
    assert_eq!(protocol, NodeProtocol::Pipeline);
    let sent: Vec<u8> = (0..251).cycle().take(1 << 20).collect();
    let send = async {
        sender.write_all(&sent).await.unwrap();
        sender.flush().await.unwrap();
        drop(sender);
    };
    let mut received = Vec::new();
    tokio::join!(send, receiver.read_to_end(&mut received))
        .1
        .unwrap();
    assert!(received == sent);
}

/// Reloads twice, as a node does.
fn reload(node: &Certificates, settings: &Settings) -> Result<(), String> {
    assert_eq!(
        node.reload(Ok(settings.clone())),
        Reload::Unchanged,
        "the first look"
    );
    match node.reload(Ok(settings.clone())) {
        Reload::Replaced => Ok(()),
        Reload::Failed(why) => Err(why.to_string()),
        Reload::Unchanged => panic!("the second look counts"),
    }
}

#[test]
fn a_running_node_keeps_its_certificate_until_a_good_one_comes() {
    let (ours, theirs) = (Authority::new(), Authority::new());
    let first = settings(&ours.node(), &ours.pem);
    let node = Certificates::new(first.clone()).unwrap();
    let before = node.in_use();
    let (good, other) = (ours.node(), ours.node());
    let half = good.certificate[..good.certificate.len() / 2].to_owned();
    let with = |certificate: &str, key: &str| Issued {
        certificate: certificate.to_owned(),
        key: key.to_owned(),
    };
    let cases = [
        (theirs.node(), &ours.pem, "trusts only"),
        (
            theirs.node(),
            &theirs.pem,
            "first give them all a bundle with both CAs",
        ),
        (
            ours.issue(&["a.example"], -1..1),
            &ours.pem,
            "is not that of a node",
        ),
        (
            ours.issue(&[CLUSTER_NAME, NODE_NAME, "b.example"], -1..1),
            &ours.pem,
            "clients know this node as `a.example`",
        ),
        (ours.issue(&NAMES, -9..-1), &ours.pem, "expired on"),
        (
            with(&good.certificate, &other.key),
            &ours.pem,
            "does not match the certificate",
        ),
        (
            with(&good.certificate, &good.certificate),
            &ours.pem,
            "has no private key, only `CERTIFICATE`",
        ),
        (with(&half, &good.key), &ours.pem, "is incomplete"),
        (with("", &good.key), &ours.pem, "is empty"),
    ];
    for (issued, ca, wanted) in cases {
        let bad = settings(&issued, ca);
        assert_says(reload(&node, &bad), &[wanted]);
        assert_eq!(node.reload(Ok(bad)), Reload::Unchanged, "it is told once");
        assert!(node.reload_failure().is_some());
        assert_eq!(node.in_use(), before);
    }
    assert_eq!(
        (node.reload(Ok(first)), node.reload_failure()),
        (Reload::Unchanged, None)
    );
    reload(&node, &settings(&good, &ours.pem)).unwrap();
    assert_ne!(node.in_use()[0].1.serial_number, before[0].1.serial_number);
}

#[test]
fn a_ca_is_replaced_in_three_steps() {
    let (old, new) = (Authority::new(), Authority::new());
    let (before, after, both) = (old.node(), new.node(), old.pem.clone() + &new.pem);
    let node = Certificates::new(settings(&before, &old.pem)).unwrap();
    for (issued, ca, issuer) in [
        (&before, &both, &old),
        (&after, &both, &new),
        (&after, &new.pem, &new),
    ] {
        reload(&node, &settings(issued, ca)).unwrap();
        assert_eq!(node.in_use()[2].1.subject, issuer.name());
    }
}

#[test]
fn files_are_read_as_people_save_them_or_the_cause_is_named() {
    let ours = Authority::new();
    let issued = ours.node();
    let folder = tempfile::tempdir().unwrap();
    let read = |bytes: &[u8]| {
        let file = folder.path().join("node.pem");
        fs::write(&file, bytes).unwrap();
        let pem = Pem::file(file)?;
        let for_clients = KeyPair {
            certificate: pem.clone(),
            key: pem,
        };
        Certificates::new(Settings {
            for_clients,
            ..settings(&issued, &ours.pem)
        })
    };
    // The CA first, and words between the blocks, as `openssl pkcs12` writes them.
    let text = format!(
        "{}Bag Attributes\n    friendlyName: ä\n{}{}",
        ours.pem, issued.key, issued.certificate
    );
    let windows = format!("\u{feff}{}", text.replace('\n', "\r\n"));
    let utf16: Vec<u8> = windows.encode_utf16().flat_map(u16::to_le_bytes).collect();
    for bytes in [
        text.as_bytes(),
        windows.as_bytes(),
        &utf16,
        &utf16[2..],
        &[ours.pem.as_bytes(), &utf16].concat(),
        &[b"caf\xe9\n", text.as_bytes()].concat(),
        text.replace('\n', " \r  ").as_bytes(),
    ] {
        assert_eq!(read(bytes).unwrap().in_use()[0].1.names, NAMES);
    }
    assert_says(
        read(&[0x30, 0x82, 0x01, 0xff]),
        &["node.pem` is binary", "openssl"],
    );
    let glued = issued.certificate.trim_end().to_owned() + &issued.key + "---\n";
    for text in [&glued, &glued.replace('\n', "\\n")] {
        read(text.as_bytes()).unwrap();
    }
    assert_says(
        read(glued.replace('\n', " ").as_bytes()),
        &["has lost its line breaks"],
    );
    let bare: String = issued
        .key
        .lines()
        .filter(|line| !line.starts_with('-'))
        .collect();
    let error = Pem::setting("tls.key", &bare).unwrap_err().to_string();
    assert!(
        error.contains("base64") && !error.contains(&bare[..20]),
        "{error}"
    );
    assert_says(read(b"\xfe\xed\xfe\xed\0"), &["Java keystore"]);
    assert_says(read(b"LS0tLS1CRUdJTiBDRVJU"), &["base64 -d"]);
    assert_says(
        read(ours.pem.replace("CERTIFICATE", "PKCS7").as_bytes()),
        &["openssl pkcs7"],
    );
    assert_says(read(b"<html>404</html>"), &["it is not PEM"]);
    assert_says(
        read(text.replace("PRIVATE", "ENCRYPTED PRIVATE").as_bytes()),
        &["a password"],
    );
    let cut_twice = issued
        .certificate
        .replacen(issued.certificate.lines().nth(2).unwrap(), "", 1)
        + &issued.key;
    assert_says(read(cut_twice.as_bytes()), &["damaged certificate"]);
}

#[test]
fn text_is_decoded_as_it_was_saved_or_the_line_is_named() {
    for saved in [
        &b"a\nb\n"[..],
        b"a\rb\r",
        b"\xef\xbb\xbfa\n\xef\xbb\xbfb\n",
        b"\xff\xfea\0\n\0b\0\n\0",
        b"\0a\0\n\0b\0\n",
    ] {
        assert_eq!(text::decode(saved).unwrap(), "a\nb\n");
    }
    assert_says(text::decode(b"a\ncaf\xe9"), &["line 2", "as UTF-8"]);
    assert_says(
        text::decode(b"a = 1\nb = 2\nc\0\n\0"),
        &["line 3", "appends UTF-16"],
    );
    assert_says(text::decode(b"\xff\xfe\0\0a\0\0\0"), &["UTF-32"]);
    assert_says(text::read(std::io::repeat(b'a'), 1), &["longer than 1 MiB"]);
}

#[tokio::test]
async fn the_verdict_on_a_client_is_outdated_when_its_ca_goes_but_not_by_a_renewal_of_the_node() {
    let (ours, of_clients) = (Authority::new(), Authority::new());
    let trusting = |ca: &Authority| Settings {
        client_ca: Some(Pem::text("`tls.client_ca`", &ca.pem)),
        ..settings(&ours.node(), &ours.pem)
    };
    let identity = ClientIdentity::read(&of_clients.node().pair()).unwrap();
    let client = Connector::new(ours.trust(), None)
        .unwrap()
        .with_identity(Some(identity));
    for (next, is_outdated) in [(&of_clients, false), (&ours, true)] {
        let node = Certificates::new(trusting(&of_clients)).unwrap();
        let accepted = shake_hands(&client, &node).await.unwrap();
        let (shown, outdated) = node.shown_by(&accepted).unwrap();
        assert!(shown.names.is_ok());
        reload(&node, &trusting(next)).unwrap();
        let at_once = tokio::time::timeout(Duration::ZERO, outdated).await;
        assert_eq!(at_once.is_ok(), is_outdated);
    }
}
