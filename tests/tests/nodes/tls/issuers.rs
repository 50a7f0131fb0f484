//! Certificates that others make. `openssl` makes them here as a company, cert-manager and certbot do.
//!
//! Each cluster has two nodes that require TLS, so a write proves that they accept each other.

use std::path::Path;
use std::process::Command;

use tempfile::TempDir;
use ticketrail_proto::v1::{CertificateInUse, CertificateUse, NodeTls};
use ticketrail_server::RawTls;
use ticketrail_tls::{Connector, HandshakeFailure, Pem, Trust};

use crate::support::Cluster;

/// `root NAME` and `intermediate NAME ROOT` write `NAME.pem` and `NAME.key`. `sign KEY SUBJECT CA EXTENSION...` prints a certificate.
const FUNCTIONS: &str = r#"
p256() { openssl genpkey -algorithm EC -pkeyopt ec_paramgen_curve:P-256 -out "$1"; }
sign() {
    key=$1 subject=$2 ca=$3
    shift 3
    printf '%s\n' "$@" > extensions
    openssl req -new -key "$key" -subj "$subject" -out request
    openssl x509 -req -in request -CA "$ca.pem" -CAkey "$ca.key" -CAcreateserial -days 90 -extfile extensions
}
root() {
    p256 "$1.key"
    openssl req -x509 -key "$1.key" -subj "/O=Example/CN=$1" -days 3650 -out "$1.pem"
}
intermediate() {
    p256 "$1.key"
    sign "$1.key" "/CN=$1" "$2" basicConstraints=critical,CA:true,pathlen:0 keyUsage=critical,keyCertSign > "$1.pem"
}
"#;

/// A folder in which `openssl` works.
struct Files(TempDir);

impl Files {
    fn made_by(script: &str) -> Self {
        let files = Self(tempfile::tempdir().unwrap());
        files.run(script);
        files
    }

    fn run(&self, script: &str) {
        let mut shell = Command::new("sh");
        shell.arg("-ec").arg(format!("{FUNCTIONS}{script}"));
        let output = shell.current_dir(&self.0).output().unwrap();
        let errors = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.success(), "{script}: {errors}");
    }

    /// The value of a setting.
    fn path(&self, name: impl AsRef<Path>) -> Option<String> {
        Some(self.0.path().join(name).display().to_string())
    }

    fn connector(&self, ca: &str, server_name: Option<&str>) -> Connector {
        let trust = Trust::read(&Pem::file(self.0.path().join(ca)).unwrap());
        Connector::new(trust.unwrap(), server_name).unwrap()
    }
}

async fn two_nodes(settings: RawTls, connector: Connector) -> Cluster {
    let settings = RawTls {
        require: Some(true),
        plain_loopback: Some(false),
        ..settings
    };
    let cluster = Cluster::start_with_tls(vec![settings; 2], connector).await;
    cluster.writes_through_each_node("before").await;
    cluster
}

fn in_use(tls: &NodeTls, used_for: CertificateUse) -> &CertificateInUse {
    let mut all = tls.certificates.iter();
    all.find(|one| one.used_for() == used_for).unwrap()
}

/// Waits until both nodes show clients another certificate than `before`. Then one restarts, so the two shake hands anew.
async fn is_renewed(cluster: &mut Cluster, before: &NodeTls) {
    let serial = |tls: &NodeTls| in_use(tls, CertificateUse::Clients).serial_number.clone();
    for place in 0..2 {
        let is_new = |tls: &NodeTls| serial(tls) != serial(before);
        // A node may have looked while only one of the files was new.
        let is_well = |tls: &NodeTls| is_new(tls) && tls.reload_failure.is_empty();
        cluster.tls_when(place, "a new certificate", is_well).await;
    }
    cluster.stop(1).await.unwrap();
    cluster.start_again(1).await;
    cluster.writes_through_each_node("after").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs openssl"]
async fn a_certificate_of_a_companys_ca_works() {
    // An RSA CA, a key with its parameters before it, a description before the certificate, and the line ends of Windows.
    let script = r"
        openssl req -x509 -newkey rsa:2048 -nodes -keyout company.key -subj '/O=Example/CN=Example Root' -days 3650 -out company.pem
        openssl ecparam -name secp384r1 -genkey -out node.key
        sign node.key /O=Example/CN=queue company subjectAltName=IP:127.0.0.1,DNS:ticketrail-node > signed.pem
        openssl x509 -in signed.pem -text | sed 's/$/\r/' > node.pem";
    let files = Files::made_by(script);
    let settings = RawTls {
        certificate: files.path("node.pem"),
        key: files.path("node.key"),
        ca: files.path("company.pem"),
        ..RawTls::default()
    };
    let cluster = two_nodes(settings, files.connector("company.pem", None)).await;
    let tls = cluster.tls_when(0, "certificates", |_| true).await;
    let own = in_use(&tls, CertificateUse::Clients);
    assert_eq!((&*own.subject, &*own.issuer), ("queue", "Example Root"));
    assert_eq!(own.names, ["127.0.0.1", "ticketrail-node"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs openssl"]
async fn a_secret_of_cert_manager_works_and_is_renewed() {
    // No subject, a key in PKCS #1, and only the usage of a server. The kubelet writes a new folder, and swaps the link `..data`.
    let issue = |folder: &str| {
        format!(
            "mkdir -p secret/{folder}
            openssl genrsa -out new.key 2048
            openssl rsa -in new.key -traditional -out secret/{folder}/tls.key || cp new.key secret/{folder}/tls.key
            grep -q 'BEGIN RSA PRIVATE KEY' secret/{folder}/tls.key
            sign new.key / issuing extendedKeyUsage=serverAuth \
                'subjectAltName=critical,DNS:*.queue.example.com,DNS:nodes.example.com' > leaf.pem
            cat leaf.pem issuing.pem > secret/{folder}/tls.crt
            cp company.pem secret/{folder}/ca.crt
            ln -s {folder} secret/..data_tmp
            mv -T secret/..data_tmp secret/..data"
        )
    };
    let script = format!(
        "root company
        intermediate issuing company
        {}
        for name in tls.crt tls.key ca.crt; do ln -s ..data/$name secret/$name; done",
        issue("..first")
    );
    let files = Files::made_by(&script);
    let settings = RawTls {
        certificate: files.path("secret/tls.crt"),
        key: files.path("secret/tls.key"),
        ca: files.path("secret/ca.crt"),
        node_name: Some("nodes.example.com".to_owned()),
        ..RawTls::default()
    };
    let connector = files.connector("company.pem", Some("first.queue.example.com"));
    let mut cluster = two_nodes(settings, connector).await;
    let before = cluster.tls_when(0, "certificates", |_| true).await;
    assert_eq!(in_use(&before, CertificateUse::Nodes).issuer, "issuing");
    assert_eq!(in_use(&before, CertificateUse::Ca).subject, "company");

    files.run(&format!("{}\nrm -r secret/..first", issue("..second")));
    is_renewed(&mut cluster, &before).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs openssl"]
async fn clients_see_a_certificate_of_certbot_and_nodes_their_own() {
    // Certbot numbers its files, and points two links at them, one after the other.
    let issue = |number: u32| {
        format!(
            "p256 archive/privkey{number}.pem
            sign archive/privkey{number}.pem /CN=queue.example.com public-e1 extendedKeyUsage=serverAuth \
                subjectAltName=DNS:queue.example.com > leaf.pem
            cat leaf.pem public-e1.pem > archive/fullchain{number}.pem
            ln -sf ../archive/privkey{number}.pem live/privkey.pem
            ln -sf ../archive/fullchain{number}.pem live/fullchain.pem"
        )
    };
    let script = format!(
        "mkdir archive live
        root public
        intermediate public-e1 public
        {}
        root own
        p256 node.key
        sign node.key /CN=node own subjectAltName=DNS:ticketrail,DNS:ticketrail-node > leaf.pem
        cat node.key leaf.pem > node.pem",
        issue(1)
    );
    let files = Files::made_by(&script);
    let settings = RawTls {
        certificate: files.path("live/fullchain.pem"),
        key: files.path("live/privkey.pem"),
        node_certificate: files.path("node.pem"),
        ca: files.path("own.pem"),
        ..RawTls::default()
    };
    let connector = files.connector("public.pem", Some("queue.example.com"));
    let mut cluster = two_nodes(settings, connector).await;
    let before = cluster.tls_when(0, "certificates", |_| true).await;
    assert_eq!(in_use(&before, CertificateUse::Clients).issuer, "public-e1");
    assert_eq!(in_use(&before, CertificateUse::Nodes).issuer, "own");

    let by_address = files.connector("public.pem", None);
    let refused = by_address.connect(&cluster.nodes[0].client_address).await;
    let refused = refused.unwrap_err();
    assert_eq!(refused.failure(), HandshakeFailure::Untrusted);
    assert_eq!(
        refused.to_string(),
        "its certificate is for `queue.example.com`, not for `127.0.0.1` or `ticketrail`"
    );

    files.run(&issue(2));
    is_renewed(&mut cluster, &before).await;
}

#[test]
fn the_manuals_hook_for_certbot_replaces_its_file_at_each_renewal() {
    let page = include_str!("../../../../docs/certificates.md");
    let (_, rest) = page.split_once("--deploy-hook").unwrap();
    let hook = rest.split('\'').nth(1).unwrap();
    let hook = hook
        .replace("-o ticketrail", "")
        .replace("/etc/ticketrail", ".");
    // The `install` of uutils cannot replace a file with what comes from a pipe.
    assert!(!hook.contains("/dev/stdin"));
    Files::made_by(&format!(
        "RENEWED_LINEAGE=.
        for round in 1 2; do
            echo key $round > privkey.pem; echo chain $round > fullchain.pem
            {hook}
            cat privkey.pem fullchain.pem | cmp - public.pem
            test $(stat -c %a public.pem) = 600
        done"
    ));
}
