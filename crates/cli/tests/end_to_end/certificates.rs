//! `init --secure` and `certificate`, in a folder and without a cluster.

mod compose;
pub(crate) mod operator;
mod replacing;

use std::fs;
use std::time::{Duration, SystemTime};

use serde_json::json;
use ticketrail_tls::{Ca, Issued, Reload};

use self::operator::Operator;

const DAY: Duration = Duration::from_secs(24 * 60 * 60);

/// A CA that is valid for `days` days, and a node certificate that it issued.
fn ca_and_node(days: u32) -> (Issued, Issued) {
    let valid = SystemTime::now() - DAY..SystemTime::now() + DAY * days;
    let (ca, of_ca) = Ca::create(valid.clone()).unwrap();
    let node = ca.issue("node", &["ticketrail-node", "a"], valid).unwrap();
    (of_ca, node)
}

/// A text without what its blocks of PEM contain.
fn around_blocks(text: &str) -> Vec<&str> {
    text.split("-----").step_by(4).collect()
}

#[test]
fn init_writes_a_ca_and_one_secret_file_for_each_node() {
    let operator = Operator::new();
    let said = operator.ok("init --secure --nodes 10.0.0.1,[fd00::2],localhost");
    for part in [
        "scp ticketrail-1.toml root@10.0.0.1:/etc/ticketrail/ticketrail.toml.new && ssh -n root@10.0.0.1",
        "ticketrail serve --config ticketrail-3.toml",
        "ticketrail context add 10.0.0.1 --endpoints '10.0.0.1:7400,[fd00::2]:7400,localhost:7400' --ca ticketrail-ca.pem --token-file admin.token --use\n",
    ] {
        assert!(said.contains(part), "{said}");
    }
    let files = operator.files();
    assert_eq!(files.len(), 7);
    let token = files["admin.token"].trim();
    assert!(token.starts_with("trk1_") && !said.contains(token));
    assert_eq!(operator.mode("admin.token"), 0o600);
    let secret = files["ticketrail-ca.key"].lines().nth(2).unwrap();
    assert_eq!(operator.mode("ticketrail-ca.key"), 0o600);
    let mut ends = Vec::new();
    for (id, host) in [(1, "10.0.0.1"), (2, "fd00::2"), (3, "localhost")] {
        let name = format!("ticketrail-{id}.toml");
        assert_eq!(operator.mode(&name), 0o600);
        assert!(!files[&name].contains(secret) && !files[&name].contains(token));
        assert!(
            operator
                .written(&name)
                .users
                .first_admin_token_sha256
                .is_some()
        );
        let tls = operator.written(&name).tls;
        assert_eq!(tls.require, Some(true));
        assert_eq!(tls.plain_loopback, (id == 3).then_some(false));
        let own = operator.shown(&name).remove(0);
        assert_eq!(own["names"], json!(["ticketrail", "ticketrail-node", host]));
        ends.push(own["expires_at"].as_str().unwrap()[..10].to_owned());
    }
    assert!(ends[0] < ends[1] && ends[1] < ends[2], "{ends:?}");

    let table =
        operator.ok("certificate show ticketrail-1.toml ticketrail-ca.key ticketrail-ca.pem");
    assert_eq!(table.lines().count(), 4, "{table}");
    assert!(table.contains("729 days left"), "{table}");
}

#[test]
fn a_second_cluster_gets_the_same_ca_only_if_that_is_asked_for() {
    let operator = Operator::new();
    operator.ok("init --secure --nodes a");
    operator.refused("init --secure --nodes b", "a CA of its own");
    operator.ok("init --secure --nodes a --to restored --ca-dir .");
    let issuer = |name| operator.shown(name)[0]["issuer"].clone();
    assert_eq!(
        issuer("restored/ticketrail-1.toml"),
        issuer("ticketrail-1.toml")
    );
    assert!(!operator.path("restored/ticketrail-ca.key").exists());
}

#[test]
fn all_files_are_written_or_none() {
    let operator = Operator::new();
    operator.write("ticketrail-2.toml", "mine");
    operator.write("ticketrail-2.pem", "mine");
    operator.refused(
        "init --secure --nodes a,b",
        "`ticketrail-2.toml` already exists",
    );
    operator.refused(
        "certificate create --nodes a,b",
        "`ticketrail-2.pem` already exists",
    );
    operator.refused("init --secure --nodes a,b!", "`b!` is not a DNS name");
}

#[test]
fn without_secure_init_says_what_anybody_can_do() {
    let operator = Operator::new();
    let said = operator.ok("init --nodes a");
    let as_ever = "ticketrail-1.toml: node 1 on a\n  scp ticketrail-1.toml root@a:/etc/ticketrail/ticketrail.toml\n";
    assert!(said.starts_with(as_ever), "{said}");
    assert!(said.contains("nothing is encrypted"), "{said}");
    assert_eq!(operator.files().len(), 1);
    operator.refused(
        "certificate renew ticketrail-1.toml",
        "has no `certificate`",
    );
}

#[test]
fn renew_changes_only_the_certificate_and_the_key() {
    let operator = Operator::new();
    operator.ok("init --secure --nodes [fd00::1]");
    let name = "ticketrail-1.toml";
    let before = format!("# Grüße\n{}# the end", operator.read(name)).replace('\n', "\r\n");
    operator.write(name, &before);
    let (old, node) = (operator.shown(name), operator.start(name));
    let old_key = operator.written(name).tls.key;

    let said = operator.ok("certificate renew ticketrail-1.toml ticketrail-ca.pem --days 90");
    assert!(said.contains("ssh -n root@fd00::1"), "{said}");
    let (after, new) = (operator.read(name), operator.shown(name));
    assert_eq!(around_blocks(&after), around_blocks(&before));
    assert_eq!(after.matches('\n').count(), after.matches("\r\n").count());
    assert_eq!((&new[0]["names"], &new[1]), (&old[0]["names"], &old[1]));
    assert_ne!(operator.written(name).tls.key, old_key);
    assert_eq!(operator.mode(name), 0o600);
    assert!(
        operator
            .ok("certificate show ticketrail-1.toml")
            .contains("89 days left")
    );
    operator.reload(&node, name);
}

#[test]
fn certificates_get_further_names_and_keep_them() {
    let operator = Operator::new();
    let hosts = |name: &str| json!(operator.shown(name)[0]["names"].as_array().unwrap()[2..]);
    operator.ok("init --secure --nodes a,b --names shop.example,SHOP.example,[fd00:0::9]");
    operator.ok("certificate create --nodes 3=c --names shop.example");
    let name = "ticketrail-1.toml";
    assert_eq!(hosts(name), json!(["a", "shop.example", "fd00::9"]));
    assert_eq!(hosts("ticketrail-3.pem"), json!(["c", "shop.example"]));

    let node = operator.start(name);
    let renew = "certificate renew ticketrail-1.toml";
    let said = operator.ok(&format!("{renew} --names 10.0.0.9,fd00::9"));
    assert!(said.contains("ssh -n root@a "), "{said}");
    operator.reload(&node, name);
    operator.ok(renew);
    assert_eq!(
        hosts(name),
        json!(["a", "shop.example", "fd00::9", "10.0.0.9"])
    );

    // A shared name does not hide that a file is another node's.
    operator.ok("certificate create --nodes 4=d --names a");
    for other in ["ticketrail-2.toml", "ticketrail-4.pem"] {
        let looks = [(); 2].map(|()| node.reload(Ok(operator.settings(other))));
        assert!(matches!(looks[1], Reload::Failed(_)), "{other}: {looks:?}");
    }

    operator.refused(&format!("{renew} --names a:1"), "`a:1` is not a DNS name");
    let many: Vec<String> = (0..100).map(|n| format!("host-{n}")).collect();
    operator.refused(
        &format!("{renew} --names {}", many.join(",")),
        "may have 100",
    );
    operator.refused("init --nodes a --to plain --names b", "--secure");
}

#[test]
fn renew_follows_paths_and_leaves_a_public_certificate_alone() {
    let operator = Operator::new();
    let said = operator.ok("certificate create --nodes 4=a");
    assert!(
        said.contains("certificate = \"/etc/ticketrail/node.pem\""),
        "{said}"
    );
    assert_eq!(operator.mode("ticketrail-4.pem"), 0o600);
    let (_, public) = ca_and_node(90);
    operator.write("public.pem", &(public.key + &public.certificate));
    operator.write(
        "node.toml",
        "tls = { certificate = 'public.pem', node_certificate = 'ticketrail-4.pem', ca = 'ticketrail-ca.pem' }",
    );
    operator.refused("certificate renew node.toml --names b", "from that CA");
    let mut before = operator.files();

    let said = operator.ok("certificate renew node.toml");
    assert!(said.contains("written to ticketrail-4.pem"), "{said}");
    assert!(
        said.contains("`tls.certificate` is left as it is"),
        "{said}"
    );
    let mut after = operator.files();
    assert!(before.remove("ticketrail-4.pem") != after.remove("ticketrail-4.pem"));
    assert!(before == after);
}

#[test]
fn renew_names_the_files_of_the_other_kind() {
    let operator = Operator::new();
    operator.ok("init --secure --nodes a");
    operator.ok("certificate create --nodes 2=b");
    operator.write("ticketrail-2.toml", "node_id = 2");
    operator.refused(
        "certificate renew ticketrail-1.toml ticketrail-2.toml",
        "name `ticketrail-2.pem` instead",
    );
    let said = operator.ok("certificate renew ticketrail-2.pem");
    assert!(said.contains("warning: ticketrail-1.toml has a"), "{said}");
    let said = operator.ok("certificate renew ticketrail-1.toml ticketrail-2.pem");
    assert!(!said.contains("was not named"), "{said}");
}

#[test]
fn renew_says_when_the_ca_ends_first() {
    let operator = Operator::new();
    let (ca, node) = ca_and_node(100);
    operator.write("ticketrail-ca.pem", &ca.certificate);
    operator.write("ticketrail-ca.key", &ca.key);
    operator.write("node.pem", &(node.certificate + &node.key));
    let warns = |line| operator.ok(line).contains("They expire with the CA");
    assert!(warns("certificate renew node.pem"));
    assert!(!warns("certificate renew node.pem --days 99"));
}

#[test]
fn one_wrong_file_leaves_all_as_they_are() {
    let operator = Operator::new();
    operator.ok("init --secure --nodes a");
    operator.ok("certificate create --nodes b");
    let (settings, pem) = (
        operator.read("ticketrail-1.toml"),
        operator.read("ticketrail-1.pem"),
    );
    let (_, foreign) = ca_and_node(90);
    let (_, certificate) = pem.split_once("-----END PRIVATE KEY-----").unwrap();
    let in_the_key = settings.find("-----END PRIVATE KEY").unwrap();
    for (name, text, wanted) in [
        (
            "a.pem",
            &*(foreign.key + &foreign.certificate),
            "that CA's own tools",
        ),
        ("a.pem", &pem[..pem.len() - 40], "is incomplete"),
        ("a.pem", certificate, "has no private key"),
        ("a.toml", &settings[..in_the_key], "this is not TOML"),
        (
            "a.toml",
            "[tls]\ncertificate = 1",
            "line 2: `tls.certificate` must be a string",
        ),
        (
            "a.toml",
            "[tls]\ncertificate = 'gone.pem'",
            "`gone.pem` cannot be read",
        ),
    ] {
        operator.write(name, text);
        operator.refused(
            &format!("certificate renew ticketrail-1.toml {name}"),
            wanted,
        );
    }
    let renew = "certificate renew ticketrail-1.toml";
    operator.refused(
        &format!("{renew} --ca-dir gone"),
        "there is no `gone/ticketrail-ca.pem`",
    );
    let both = operator.read("ticketrail-ca.pem") + &operator.read("ticketrail-ca.key");
    let bundle = operator.read("ticketrail-ca.pem");
    fs::remove_file(operator.path("ticketrail-ca.key")).unwrap();
    operator.write("ticketrail-ca.pem", &both);
    operator.refused("certificate create --nodes 2=c", "contains a private key");
    operator.write("ticketrail-ca.pem", &bundle);
    operator.refused(
        renew,
        "the private key of the CA is not in `ticketrail-ca.key`",
    );
}

/// `init` writes a file only after it has validated the text as a node does.
#[test]
fn each_form_of_address_gives_valid_settings() {
    let folder = tempfile::tempdir().unwrap();
    let output = std::process::Command::new(env!("CARGO_BIN_EXE_ticketrail"))
        .args(["init", "--nodes", "10.0.0.1, b,b:7410,[::1]:7420"])
        .current_dir(&folder)
        .output()
        .unwrap();
    assert!(output.status.success(), "{output:?}");
}
