//! Certificates and keys that `openssl` makes: each works, or its cause is named.

use std::process::{Command, Stdio};

use tempfile::TempDir;

use super::*;

/// `key NAME [CURVE]` writes `NAME.key`. `root` and `sign NAME CA EXTENSIONS` write `NAME.pem`, with the whole chain. A script
/// ends with a `leaf`.
const FUNCTIONS: &str = r#"
CA=basicConstraints=critical,CA:true
key() { openssl ecparam -genkey -name "${2:-prime256v1}" -out "$1.key"; }
root() { openssl req -x509 -key root.key -subj /CN=root -out root.pem; }
sign() {
    [ -e "$1.key" ] || key "$1"
    printf '%s\n' $3 '[company]' O=Example > extensions
    openssl req -new -key "$1.key" -subj "/O=Example/CN=$1" |
        openssl x509 -req -CA "$2.pem" -CAkey "$2.key" -set_serial 1 -extfile extensions $4 > "$1.pem"
    cat "$2.pem" >> "$1.pem"
}
leaf() { sign leaf "$1" "subjectAltName=DNS:ticketrail,DNS:ticketrail-node $2" "$3"; }
key root
root
"#;

struct Files(TempDir);

impl Files {
    fn made_by(script: &str) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let mut shell = Command::new("sh");
        shell.arg("-efc").arg(format!("{FUNCTIONS}{script}"));
        let output = shell.current_dir(&folder).output().unwrap();
        assert!(output.status.success(), "{script}: {output:?}");
        Self(folder)
    }

    fn text(&self, name: &str) -> String {
        fs::read_to_string(self.0.path().join(name)).unwrap()
    }

    fn leaf(&self) -> Issued {
        Issued {
            certificate: self.text("leaf.pem"),
            key: self.text("leaf.key"),
        }
    }

    fn as_node(&self) -> Result<Certificates, ticketrail_tls::Error> {
        Certificates::new(settings(&self.leaf(), &self.text("root.pem")))
    }

    /// What a node makes of a client that shows the leaf. `openssl` is the client, since it signs with any key.
    async fn as_client(&self, version: &str) -> ticketrail_tls::ShownCertificate {
        let ours = Authority::new();
        let cas = ours.pem.clone() + &self.text("root.pem");
        let node = Certificates::new(settings(&ours.node(), &cas)).unwrap();
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let arguments = format!(
            "s_client -connect {address} {version} -cipher DEFAULT@SECLEVEL=0 -cert leaf.pem -cert_chain leaf.pem -key leaf.key"
        );
        let mut client = tokio::process::Command::new("openssl");
        client
            .args(arguments.split(' '))
            .current_dir(&self.0)
            .kill_on_drop(true);
        client
            .stdin(Stdio::piped())
            .stdout(Stdio::null())
            .stderr(Stdio::null());
        let _client = client.spawn().unwrap();
        let accepted = tokio::time::timeout(Duration::from_secs(60), listener.accept());
        let (stream, _) = accepted.await.unwrap().unwrap();
        let stream = node.accept_client(stream, ClientProtocol::Grpc).await;
        node.shown_by(&stream.unwrap()).unwrap().0
    }
}

#[tokio::test]
#[ignore = "needs openssl"]
async fn what_is_wrong_with_a_chain_is_named_wherever_it_is_shown() {
    for (script, cause) in [
        (
            "key root secp521r1; root; leaf root",
            "`root`, which has a key that is not supported (ECDSA P-521)",
        ),
        (
            "openssl genrsa -out root.key 1024; root; leaf root",
            "(RSA with 1024 bits)",
        ),
        (
            "leaf root certificatePolicies=critical,1.2.3",
            "(Certificate Policies)",
        ),
        ("leaf root 1.2.3456=critical,ASN1:NULL", "(1.2.3456)"),
        ("leaf root '' -sha1", "(ecdsa-with-SHA1)"),
        ("leaf root $CA", "is that of a CA"),
        (
            "leaf root extendedKeyUsage=codeSigning",
            "authentication: issue it with that usage",
        ),
        ("leaf root; key root; root", "has another key"),
        (
            "sign ca root keyUsage=keyCertSign; leaf ca",
            "`ca`, which may not issue",
        ),
        (
            "sign a root $CA,pathlen:0; sign b a $CA; leaf b",
            "path length",
        ),
        (
            "sign ca root $CA; leaf ca; openssl x509 -in leaf.pem -out alone; mv alone leaf.pem",
            "an intermediate CA must follow",
        ),
        (
            r#"sign ca root "$CA certificatePolicies=critical,1.2.3"; leaf ca"#,
            "`ca`, which has a critical extension",
        ),
        (
            r#"sign ca root "$CA nameConstraints=permitted;dirName:company"; leaf ca"#,
            "`ca`, which has name constraints on directory names",
        ),
        (
            r#"sign ca root "$CA nameConstraints=permitted;DNS:example.com"; leaf ca"#,
            "constraints of `ca` do not allow",
        ),
    ] {
        println!("{script}");
        let files = Files::made_by(script);
        assert_says(files.as_node(), &[cause]);
        assert_says(files.as_client("-tls1_3").await.names, &[cause]);
        let trust = Trust::read(&Pem::text("the CA", &files.text("root.pem"))).unwrap();
        let client = Connector::new(trust, None).unwrap();
        assert_says(
            connect(&client, &for_clients_alone(&files.leaf())).await,
            &[cause],
        );
    }
}

#[tokio::test]
#[ignore = "needs openssl"]
async fn a_client_whose_signature_cannot_be_verified_gets_the_cause_and_no_trust() {
    // From version 3.2 on, only `req` makes version 1, and only when asked.
    let version_1 = "key leaf; openssl req -x509v1 -config /dev/null -key leaf.key -subj /CN=leaf -out leaf.pem ||
        openssl req -new -key leaf.key -subj /CN=leaf | openssl x509 -req -signkey leaf.key -out leaf.pem";
    for (script, cause) in [
        (version_1, "X.509 version 1"),
        ("key leaf secp521r1; leaf root", "(ECDSA P-521)"),
        (
            "openssl genrsa -out leaf.key 1024; leaf root",
            "(RSA with 1024 bits)",
        ),
        (
            "leaf root 1.2.3=critical,ASN1:NULL; cp leaf.pem root.pem",
            "critical extension",
        ),
    ] {
        let files = Files::made_by(script);
        for version in ["-tls1_2", "-tls1_3"] {
            let shown = files.as_client(version).await;
            assert!(!shown.is_node, "{script}");
            assert_says(shown.names, &[cause]);
        }
    }
}

#[tokio::test]
#[ignore = "needs openssl"]
async fn keys_of_java_work_and_so_does_a_ca_that_is_trusted_in_place_of_its_root() {
    let as_java = "openssl ec -in leaf.key -no_public -out bare; openssl pkcs8 -topk8 -nocrypt -in bare -out leaf.key";
    for script in [
        &format!("leaf root; {as_java}"),
        &format!("key leaf secp384r1; leaf root; {as_java}; mv bare leaf.key"),
        r#"key root secp521r1; root; sign ca root "$CA certificatePolicies=critical,1.2.3"; leaf ca; cp ca.pem root.pem"#,
    ] {
        let node = Files::made_by(script).as_node().unwrap();
        assert_eq!(meet(&node, &node).await, [Ok(()), Ok(())]);
    }
    for (script, cause) in [
        (
            &*format!("leaf root; key leaf; {as_java}"),
            "does not match the certificate",
        ),
        ("key leaf secp521r1; leaf root", "(ECDSA P-521)"),
        (
            "openssl genpkey -algorithm ed448 -out leaf.key; leaf root",
            "(Ed448)",
        ),
    ] {
        assert_says(Files::made_by(script).as_node(), &[cause]);
    }
}

#[test]
#[ignore = "needs openssl"]
fn the_advised_command_converts_a_key_in_another_form() {
    let convert = "-param_enc named_curve -conv_form uncompressed";
    for form in ["-param_enc explicit", "-conv_form compressed"] {
        let odd = format!("key plain; openssl ec -in plain.key {form} -out odd.key");
        let files = Files::made_by(&format!("{odd}; cp odd.key leaf.key; leaf root"));
        assert_says(
            files.as_node(),
            &[&format!("`openssl ec -in FILE {convert} -out NEW`")],
        );
        let converted = format!("{odd}; openssl ec -in odd.key {convert} -out leaf.key; leaf root");
        Files::made_by(&converted).as_node().unwrap();
    }
}

#[tokio::test]
#[ignore = "needs openssl"]
async fn a_node_sends_only_the_renewed_copy_of_an_intermediate() {
    let files = Files::made_by(
        "sign ca root $CA '-days 1'; openssl x509 -in ca.pem -out old
        sign ca root $CA; openssl x509 -in ca.pem -out new
        leaf ca; openssl x509 -in leaf.pem -out alone; cat alone old new > leaf.pem",
    );
    let node = files.as_node().unwrap();
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let mut client = tokio::process::Command::new("openssl");
    client.args(["s_client", "-showcerts", "-connect", &address]);
    client.stdin(Stdio::null()).kill_on_drop(true);
    let accept = async {
        let (stream, _) = listener.accept().await.unwrap();
        node.accept_client(stream, ClientProtocol::Other).await
    };
    let both = async { tokio::join!(client.output(), accept) };
    let (output, _open) = tokio::time::timeout(Duration::from_secs(60), both)
        .await
        .unwrap();
    let shown = String::from_utf8(output.unwrap().stdout).unwrap();
    let is_sent = ["alone", "old", "new"].map(|name| shown.contains(&files.text(name)));
    assert_eq!(is_sent, [true, false, true], "{shown}");
}
